//! The lifecycle of a process: service states, readiness and the order of shutdown.
//!
//! Services register once and then report their state. Shutdown has three steps:
//!
//! 1. Mark the process as stopping, so that `/ready` fails and load balancers stop sending traffic.
//! 2. Run the drain steps in reverse order of registration.
//! 3. Cancel the token that all background loops hold.

use std::{
    fmt,
    future::Future,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::Mutex;
use skald_runtime::{catch_panic, essential, report_failed_task};
use tokio_util::sync::CancellationToken;

/// State of a service, as shown by `/services`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ServiceState {
    /// Registered.
    New,
    /// Starting up.
    Starting,
    /// Serving.
    Running,
    /// Stopped with an error.
    Failed,
}

impl fmt::Display for ServiceState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The variant names are the displayed text.
        fmt::Debug::fmt(self, f)
    }
}

/// Readiness check of one service. `/ready` shows the error message.
type ReadyCheck = Box<dyn Fn() -> Result<(), String> + Send + Sync>;

/// Health check of an optional external dependency.
type DependencyCheck = Box<dyn Fn() -> Result<(), String> + Send + Sync>;

/// One step of the shutdown.
type DrainStep = Box<dyn FnOnce() -> Pin<Box<dyn Future<Output = ()> + Send>> + Send>;

/// The lifecycle of this process. Clones share it.
#[derive(Clone, Default)]
pub struct Lifecycle {
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    services: Mutex<Vec<(String, ServiceState)>>,
    dependencies: Mutex<Vec<(String, DependencyCheck)>>,
    checks: Mutex<Vec<ReadyCheck>>,
    steps: Mutex<Vec<(String, DrainStep)>>,
    /// Cancelled when shutdown is requested.
    stop_requested: CancellationToken,
    /// Cancelled after the drain steps, to stop background loops.
    shutdown: CancellationToken,
}

impl Lifecycle {
    /// Creates a lifecycle without services.
    pub fn new() -> Self {
        Self::default()
    }

    /// Registers the service `name` and returns the handle for reporting its state.
    pub fn register(&self, name: impl Into<String>) -> ServiceHandle {
        let mut services = self.shared.services.lock();
        services.push((name.into(), ServiceState::New));
        ServiceHandle { shared: Arc::clone(&self.shared), index: services.len() - 1 }
    }

    /// Registers an optional external dependency, such as a shared cache. `/services` shows the result of `check`,
    /// and `/ready` ignores it.
    pub fn add_dependency(
        &self,
        name: impl Into<String>,
        check: impl Fn() -> Result<(), String> + Send + Sync + 'static,
    ) {
        self.shared.dependencies.lock().push((name.into(), Box::new(check)));
    }

    /// The external dependencies and the results of their checks.
    pub(crate) fn dependencies(&self) -> Vec<(String, Result<(), String>)> {
        self.shared.dependencies.lock().iter().map(|(name, check)| (name.clone(), check())).collect()
    }

    /// Adds a condition to `/ready`. It runs on every request, so keep it cheap. Its error message is shown verbatim,
    /// for example `Ingester not ready: waiting for 15s after being ready`.
    pub fn add_ready_check(&self, check: impl Fn() -> Result<(), String> + Send + Sync + 'static) {
        self.shared.checks.lock().push(Box::new(check));
    }

    /// Adds a startup condition to `/ready`. Unlike [`Lifecycle::add_ready_check`], it is not checked again once it
    /// has passed.
    pub fn add_start_check(&self, check: impl Fn() -> Result<(), String> + Send + Sync + 'static) {
        let passed = AtomicBool::new(false);
        self.add_ready_check(move || {
            if !passed.load(Ordering::Relaxed) {
                check()?;
                passed.store(true, Ordering::Relaxed);
            }
            Ok(())
        });
    }

    /// Adds a shutdown step. Steps run sequentially in reverse order of registration, so a service stops before the
    /// services that it depends on.
    pub fn add_drain_step<F>(&self, name: impl Into<String>, step: impl FnOnce() -> F + Send + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.shared.steps.lock().push((name.into(), Box::new(move || Box::pin(step()))));
    }

    /// The services and their states, in the order of registration.
    pub fn services(&self) -> Vec<(String, ServiceState)> {
        self.shared.services.lock().clone()
    }

    /// Checks whether the process is ready.
    ///
    /// # Errors
    /// The body of the 503 response of `/ready`.
    pub fn ready(&self) -> Result<(), String> {
        if self.is_stopping() {
            return Err("Application is stopping".to_owned());
        }
        let mut counts: Vec<(ServiceState, usize)> = Vec::new();
        for (_, state) in self.shared.services.lock().iter().filter(|(_, state)| *state != ServiceState::Running) {
            match counts.iter_mut().find(|(counted, _)| counted == state) {
                Some((_, count)) => *count += 1,
                None => counts.push((*state, 1)),
            }
        }
        if !counts.is_empty() {
            counts.sort();
            let lines: String = counts.iter().map(|(state, count)| format!("{state}: {count}\n")).collect();
            return Err(format!("Some services are not Running:\n{lines}"));
        }
        self.shared.checks.lock().iter().try_for_each(|check| check())
    }

    /// Requests shutdown without waiting for it.
    pub fn request_stop(&self) {
        self.shared.stop_requested.cancel();
    }

    /// Whether shutdown has been requested.
    pub fn is_stopping(&self) -> bool {
        self.shared.stop_requested.is_cancelled()
    }

    /// A token that is cancelled when shutdown is requested.
    pub(crate) fn stop_token(&self) -> CancellationToken {
        self.shared.stop_requested.clone()
    }

    /// Waits until shutdown is requested.
    pub async fn stop_requested(&self) {
        self.shared.stop_requested.cancelled().await;
    }

    /// The token for background loops. It is cancelled after the last drain step.
    pub fn shutdown_token(&self) -> CancellationToken {
        self.shared.shutdown.clone()
    }

    /// Runs the drain steps, then cancels [`Lifecycle::shutdown_token`]. A second call runs no steps. A step that
    /// panics counts as a [failed task](skald_runtime::failed_task).
    pub async fn drain(&self) {
        self.request_stop();
        let steps = std::mem::take(&mut *self.shared.steps.lock());
        for (name, step) in steps.into_iter().rev() {
            tracing::info!(step = %name, "draining");
            // The later steps still run, such as the one that closes the write-ahead log.
            if catch_panic(async { step().await }).await.is_err() {
                report_failed_task(&name);
            }
        }
        self.shared.shutdown.cancel();
    }

    /// Handles SIGTERM and SIGINT. The first signal requests shutdown. A second one exits immediately with status 130.
    pub fn watch_signals(&self) -> std::io::Result<()> {
        use tokio::signal::unix::{SignalKind, signal};
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let lifecycle = self.clone();
        tokio::spawn(essential("signals", async move {
            loop {
                // Both branches are cancel safe.
                let name = tokio::select! {
                    _ = terminate.recv() => "SIGTERM",
                    _ = interrupt.recv() => "SIGINT",
                };
                if lifecycle.is_stopping() {
                    tracing::warn!(
                        signal = name,
                        "received a second signal; exiting at once, without finishing requests or flushes"
                    );
                    std::process::exit(130);
                }
                tracing::info!(signal = name, "stopping, send the signal again to leave at once");
                lifecycle.request_stop();
            }
        }));
        Ok(())
    }
}

/// The handle through which a service reports its state.
#[derive(Clone)]
pub struct ServiceHandle {
    shared: Arc<Shared>,
    index: usize,
}

impl ServiceHandle {
    /// Reports the state of the service.
    pub fn set(&self, state: ServiceState) {
        self.shared.services.lock()[self.index].1 = state;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readiness_texts() {
        let lifecycle = Lifecycle::new();
        assert_eq!(lifecycle.ready(), Ok(()));
        let (a, b) = (lifecycle.register("ingester"), lifecycle.register("querier"));
        assert_eq!(lifecycle.ready().unwrap_err(), "Some services are not Running:\nNew: 2\n");
        a.set(ServiceState::Starting);
        b.set(ServiceState::Failed);
        assert_eq!(lifecycle.ready().unwrap_err(), "Some services are not Running:\nStarting: 1\nFailed: 1\n");
        a.set(ServiceState::Running);
        b.set(ServiceState::Running);
        let connected = Arc::new(AtomicBool::new(false));
        let check = Arc::clone(&connected);
        lifecycle.add_start_check(move || match check.load(Ordering::Relaxed) {
            true => Ok(()),
            false => Err("nobody is there yet".to_owned()),
        });
        assert_eq!(lifecycle.ready().unwrap_err(), "nobody is there yet");
        for now in [true, false] {
            connected.store(now, Ordering::Relaxed);
            assert_eq!(lifecycle.ready(), Ok(()));
        }
        lifecycle.add_ready_check(|| Err("Ingester not ready: replaying".to_owned()));
        assert_eq!(lifecycle.ready().unwrap_err(), "Ingester not ready: replaying");
        lifecycle.request_stop();
        assert_eq!(lifecycle.ready().unwrap_err(), "Application is stopping");
    }

    #[tokio::test]
    async fn a_drain_step_that_panics_is_a_failure_and_skips_no_other() {
        let lifecycle = Lifecycle::new();
        let (closed, is_closed) = tokio::sync::oneshot::channel();
        lifecycle.add_drain_step("log", move || async move { closed.send(()).unwrap() });
        lifecycle.add_drain_step("broken", || async { panic!("a bug") });
        lifecycle.drain().await;
        assert_eq!(is_closed.await, Ok(()));
        assert_eq!(skald_runtime::failed_task().as_deref(), Some("broken"));
    }

    #[tokio::test]
    async fn drain_steps_run_last_first_and_before_the_token() {
        let lifecycle = Lifecycle::new();
        let log = Arc::new(Mutex::new(Vec::new()));
        for name in ["ring", "flush", "listeners"] {
            let (log, token) = (Arc::clone(&log), lifecycle.shutdown_token());
            lifecycle.add_drain_step(name, move || async move {
                assert!(!token.is_cancelled());
                log.lock().push(name);
            });
        }
        lifecycle.drain().await;
        assert_eq!(*log.lock(), ["listeners", "flush", "ring"]);
        assert!(lifecycle.shutdown_token().is_cancelled());
        lifecycle.drain().await;
        assert_eq!(log.lock().len(), 3);
    }
}
