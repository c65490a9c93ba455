//! What follows from a panic.
//!
//! A task for one request or connection just ends, and its caller gets an error. A task or thread that the process needs
//! is either [restarted](restarting) or [essential]. [`count_panics`] counts the panics of all of them.

use std::{
    future::poll_fn,
    panic::{self, AssertUnwindSafe, catch_unwind, resume_unwind},
    pin::{Pin, pin},
    sync::{
        LazyLock, Once,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::Poll,
    thread,
    time::Duration,
};

use tokio::sync::watch;

use crate::Backoff;

/// Delay before the first restart of a task. Each further one doubles.
const RESTART_DELAY_MIN: Duration = Duration::from_millis(100);
/// Maximum delay before a restart. A shutdown may have to wait for it.
const RESTART_DELAY_MAX: Duration = Duration::from_secs(5);

static PANICS: AtomicU64 = AtomicU64::new(0);
/// Name of the first essential task that has failed.
static FAILED_TASK: LazyLock<watch::Sender<Option<String>>> = LazyLock::new(|| watch::Sender::new(None));

type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Counts the panics of all threads from now on, also those in libraries. They are still printed.
pub fn count_panics() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            PANICS.fetch_add(1, Relaxed);
            print(info);
        }));
    });
}

/// Number of panics since [`count_panics`].
pub fn panic_count() -> u64 {
    PANICS.load(Relaxed)
}

/// Runs `work`.
///
/// # Errors
/// The payload of its panic.
pub async fn catch_panic<T>(work: impl Future<Output = T>) -> thread::Result<T> {
    let mut work = pin!(work);
    poll_fn(|context| match catch_unwind(AssertUnwindSafe(|| work.as_mut().poll(context))) {
        Ok(poll) => poll.map(Ok),
        Err(payload) => Poll::Ready(Err(payload)),
    })
    .await
}

/// Runs the task that `start` makes of `state`, and starts it again after every panic. The next run finds `state` as the
/// panic has left it.
///
/// This is the choice for every task that acts on what peers or clients send, because they may send the same to all
/// replicas.
pub fn restarting<S, T, F>(name: &'static str, mut state: S, mut start: F) -> BoxFuture<'static, T>
where
    S: Send + 'static,
    T: Send + 'static,
    F: for<'a> FnMut(&'a mut S) -> BoxFuture<'a, T> + Send + 'static,
{
    Box::pin(async move {
        let mut backoff = Backoff::new(RESTART_DELAY_MIN, RESTART_DELAY_MAX);
        loop {
            if let Ok(output) = catch_panic(async { start(&mut state).await }).await {
                return output;
            }
            tokio::time::sleep(announce_restart(name, &mut backoff)).await;
        }
    })
}

/// Like [`restarting`], for the work of a thread.
pub fn restarting_thread<T>(name: &'static str, mut work: impl FnMut() -> T) -> T {
    let mut backoff = Backoff::new(RESTART_DELAY_MIN, RESTART_DELAY_MAX);
    loop {
        match catch_unwind(AssertUnwindSafe(&mut work)) {
            Ok(output) => return output,
            Err(_) => thread::sleep(announce_restart(name, &mut backoff)),
        }
    }
}

/// Logs a restart, and returns its delay.
fn announce_restart(task: &str, backoff: &mut Backoff) -> Duration {
    let delay = backoff.next_delay();
    tracing::error!(
        task, restart_in = ?delay,
        "a task has panicked, and will be restarted; this is a bug, please report it"
    );
    delay
}

/// Runs a task whose state only a start of the process can rebuild. A panic is [reported](report_failed_task), and then
/// goes on unwinding.
pub async fn essential<T>(name: &str, task: impl Future<Output = T>) -> T {
    catch_panic(task).await.unwrap_or_else(|payload| {
        report_failed_task(name);
        resume_unwind(payload)
    })
}

/// Reports that the process cannot go on, because it has lost the task `name`.
pub fn report_failed_task(name: &str) {
    tracing::error!(
        task = name,
        "an essential task has failed, so the process shuts down; please report this with the preceding errors"
    );
    FAILED_TASK.send_modify(|failed| _ = failed.get_or_insert_with(|| name.to_owned()));
}

/// Name of the first essential task that has failed, if any.
pub fn failed_task() -> Option<String> {
    FAILED_TASK.borrow().clone()
}

/// Waits until an essential task has failed. The program then stops the process.
pub async fn task_failure() {
    // Cannot fail, because the sender is never dropped.
    let _ = FAILED_TASK.subscribe().wait_for(Option::is_some).await;
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    /// Panics in the first `panics` runs, and then returns the number of runs.
    fn run(runs: &mut u32, panics: u32) -> u32 {
        *runs += 1;
        assert!(*runs > panics, "a bug");
        *runs
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_restarts_with_its_state_after_growing_delays() {
        count_panics();
        for (panics, delays_ms) in [(0, 0), (1, 100), (3, 700), (8, 16_300)] {
            let (began, counted) = (Instant::now(), panic_count());
            let task = restarting("test", 0, move |runs| Box::pin(async move { run(runs, panics) }));
            assert_eq!(tokio::spawn(task).await.unwrap(), panics + 1);
            assert_eq!(began.elapsed(), Duration::from_millis(delays_ms));
            // Other tests panic at the same time.
            assert!(panic_count() >= counted + u64::from(panics));
        }
    }

    #[test]
    fn a_thread_restarts() {
        let mut runs = 0;
        assert_eq!(restarting_thread("test", || run(&mut runs, 1)), 2);
    }

    #[tokio::test]
    async fn only_the_first_panic_of_an_essential_task_is_a_failure() {
        assert_eq!(essential("returns", async { 7 }).await, 7);
        let aborted = tokio::spawn(essential("aborted", std::future::pending::<()>()));
        tokio::task::yield_now().await;
        aborted.abort();
        assert!(aborted.await.unwrap_err().is_cancelled());
        assert_eq!(failed_task(), None);

        let waiting = tokio::spawn(task_failure());
        for name in ["first", "second"] {
            let task = tokio::spawn(essential(name, async { run(&mut 0, 1) }));
            assert!(task.await.unwrap_err().is_panic());
        }
        waiting.await.unwrap();
        assert_eq!(failed_task().as_deref(), Some("first"));
    }
}
