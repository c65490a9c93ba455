//! Blocking and CPU-bound work, run off the runtime's threads.

use std::{
    any::Any,
    cell::Cell,
    fmt, io,
    marker::PhantomData,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{Mutex, PoisonError},
};

use tokio::{sync::oneshot, task::JoinError};

use crate::roaming;

thread_local! {
    static IS_INLINE: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` on tokio's blocking pool. Once started, it runs to its end even if the future is dropped.
///
/// # Errors
/// If `work` panics, or the runtime shuts down before it starts.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, BlockingError> {
    blocking_and_release(|| (work(), ())).await
}

/// Like [`blocking()`], for work that also returns a guard, such as a permit. The guard is dropped before the output is handed over,
/// and the [roaming](crate::spawn_roaming) tasks that wait for it go on in the same thread.
///
/// # Errors
/// As for [`blocking()`].
pub async fn blocking_and_release<T: Send + 'static, Guard: 'static>(
    work: impl FnOnce() -> (T, Guard) + Send + 'static,
) -> Result<T, BlockingError> {
    let work: BoxedWork = Box::new(|| {
        let (output, guard) = work();
        (Box::new(output) as Box<dyn Any + Send>, Box::new(guard) as Box<dyn Any>)
    });
    Ok(*run(work).await?.downcast().expect("the output is that of `work`"))
}

/// Work without its types, which would make every caller add to the build time. It returns its output and its guard.
type BoxedWork = Box<dyn FnOnce() -> (Box<dyn Any + Send>, Box<dyn Any>) + Send>;

async fn run(work: BoxedWork) -> Result<Box<dyn Any + Send>, BlockingError> {
    if IS_INLINE.get() {
        return catch_unwind(AssertUnwindSafe(|| work().0)).map_err(BlockingError::panicked);
    }
    let (sender, output) = oneshot::channel();
    roaming::start(Box::new(move || {
        let result = catch_unwind(AssertUnwindSafe(work));
        Box::new(move || {
            let output = result.map(|(output, _guard)| output);
            drop(sender.send(output));
        })
    }));
    // A runtime that shuts down drops the jobs that it has not started.
    output.await.map_err(|_| BlockingError { panic: None })?.map_err(BlockingError::panicked)
}

/// A guard that makes [`blocking()`] run its work on the calling thread, until the guard is dropped.
///
/// Simulations hold one on their current-thread runtime, so that the order of events depends only on the seed.
#[derive(Debug)]
pub struct InlineBlocking {
    was_inline: bool,
    /// Keeps the guard on the thread whose flag it set.
    _not_send: PhantomData<*const ()>,
}

impl InlineBlocking {
    /// Enables inline work on this thread.
    #[must_use = "work is inline only while the guard lives"]
    pub fn enter() -> Self {
        Self { was_inline: IS_INLINE.replace(true), _not_send: PhantomData }
    }

    /// Whether this thread holds a guard. Work that has a thread of its own must then run as a task.
    pub fn is_entered() -> bool {
        IS_INLINE.get()
    }
}

impl Drop for InlineBlocking {
    fn drop(&mut self) {
        IS_INLINE.set(self.was_inline);
    }
}

/// Failure of blocking work: a panic, or the shutdown of the runtime.
#[derive(Debug, thiserror::Error)]
pub struct BlockingError {
    /// Payload of the panic; `None` for a shutdown. The mutex only makes the error `Sync`.
    panic: Option<Mutex<Box<dyn Any + Send>>>,
}

impl BlockingError {
    fn panicked(payload: Box<dyn Any + Send>) -> Self {
        Self { panic: Some(Mutex::new(payload)) }
    }

    /// Resumes the panic of the work in the caller. Returns only if the cause was a shutdown.
    pub fn resume_panic(self) {
        if let Some(payload) = self.panic {
            resume_unwind(payload.into_inner().unwrap_or_else(PoisonError::into_inner));
        }
    }
}

impl fmt::Display for BlockingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(payload) = &self.panic else { return f.write_str("the process is shutting down") };
        let payload = payload.lock().unwrap_or_else(PoisonError::into_inner);
        match payload.downcast_ref::<String>().map(String::as_str).or(payload.downcast_ref::<&str>().copied()) {
            Some(message) => write!(f, "task panicked with message {message:?}"),
            None => f.write_str("task panicked"),
        }
    }
}

impl From<JoinError> for BlockingError {
    fn from(error: JoinError) -> Self {
        error.try_into_panic().map_or(Self { panic: None }, Self::panicked)
    }
}

impl From<BlockingError> for io::Error {
    fn from(error: BlockingError) -> Self {
        Self::other(error)
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[tokio::test]
    async fn work_leaves_the_thread_unless_it_is_inline() {
        let (own, thread_of_work) = (thread::current().id(), || blocking(|| thread::current().id()));
        let guard = InlineBlocking::enter();
        assert_eq!(thread_of_work().await.unwrap(), own);
        drop(guard);
        assert_ne!(thread_of_work().await.unwrap(), own);
    }

    #[tokio::test]
    async fn panic_is_an_error_that_can_be_resumed() {
        for is_inline in [false, true] {
            let _guard = is_inline.then(InlineBlocking::enter);
            let error = blocking(|| panic!("page {}", 7)).await.unwrap_err();
            assert_eq!(error.to_string(), r#"task panicked with message "page 7""#);
            assert!(catch_unwind(AssertUnwindSafe(|| error.resume_panic())).is_err());
        }
    }

    #[test]
    fn shutdown_is_an_error() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let handle = runtime.handle().clone();
        drop(runtime);
        let error = handle.block_on(blocking(|| ())).unwrap_err();
        assert_eq!(error.to_string(), "the process is shutting down");
        error.resume_panic();
    }
}
