//! Threads for CPU-bound query work.
//!
//! - Work runs off the runtime's threads, so that pushes and probes are served however expensive a query is.
//! - At most one job per core runs at a time, so that a push gets a core quickly.
//! - Jobs run in time slices, so that a short query does not wait for a long one to finish.
//!
//! Cancelled work stops at its next [`TimeSlice::check`]. Each job is also the current one of [`skald_job`], through which
//! pipelines, templates and regular expressions yield, stop and reserve memory by themselves.

use std::{
    any::Any,
    cell::{Cell, RefCell},
    pin::pin,
    rc::Rc,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll, Wake, Waker},
    thread::Thread,
    time::{Duration, Instant},
};

use skald_job::{Host, Interrupt};
use skald_memory::Memory;
use skald_runtime::{BlockingError, InlineBlocking, blocking};
use tokio::{
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore},
};
use tokio_util::task::AbortOnDropHandle;

/// Length of a time slice: long compared to a thread switch, short compared to a query.
const TIME_SLICE: Duration = Duration::from_millis(20);

/// Longest pause at a checkpoint of [`skald_job`]. The job may hold a lock that the running jobs wait for, so it then
/// takes one time slice without a permit.
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// Work without its types, so that tokio's task implementation is not compiled again for each caller.
type BoxedWork = Box<dyn FnOnce(&TimeSlice) -> Box<dyn Any + Send> + Send>;

type JobResult = Result<Result<Box<dyn Any + Send>, Interrupt>, BlockingError>;

/// A process's pool for CPU-bound work. Clones share it.
#[derive(Clone, Debug)]
pub struct Workers {
    permits: Arc<Semaphore>,
    concurrency: usize,
    memory: Memory,
}

/// The failure of a job.
#[derive(Debug, thiserror::Error)]
pub enum JobError {
    /// It panicked, or the runtime shuts down.
    #[error(transparent)]
    Blocking(#[from] BlockingError),
    /// It needs too much memory.
    #[error(transparent)]
    Interrupted(#[from] Interrupt),
}

impl JobError {
    /// Returns the HTTP status for the request that the job served.
    pub fn status(&self) -> u16 {
        match self {
            Self::Interrupted(Interrupt::TooCostly(_)) => 400,
            Self::Interrupted(Interrupt::Shortage(_)) => 429,
            Self::Interrupted(Interrupt::Cancelled) => 499,
            Self::Blocking(_) => 500,
        }
    }
}

impl Workers {
    /// Creates a pool that runs one job per core.
    pub fn for_each_core() -> Self {
        Self::new(std::thread::available_parallelism().map_or(1, usize::from))
    }

    /// Creates a pool that runs up to `concurrency` jobs at a time.
    pub fn new(concurrency: usize) -> Self {
        let concurrency = concurrency.max(1);
        Self { permits: Arc::new(Semaphore::new(concurrency)), concurrency, memory: Memory::unlimited() }
    }

    /// Returns the number of jobs that run at a time.
    pub fn concurrency(&self) -> usize {
        self.concurrency
    }

    /// Makes jobs reserve their working memory from `memory`.
    #[must_use]
    pub fn with_memory(self, memory: Memory) -> Self {
        Self { memory, ..self }
    }

    /// Runs `work` once a permit is free. Dropping the future cancels it: queued work never starts, and running work
    /// gets an error from [`TimeSlice::check`].
    ///
    /// # Errors
    /// If `work` panics or finds no memory, or the runtime shuts down.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&TimeSlice) -> T + Send + 'static,
    ) -> Result<T, JobError> {
        let output = self.run_boxed(Box::new(|slice| Box::new(work(slice)))).await??;
        Ok(*output.downcast().expect("the output is that of `work`"))
    }

    /// Starts `work` from within a job, if a permit is free. Dropping the handle cancels it. Nobody learns of its failure,
    /// so the caller must be able to do that work itself.
    pub fn run_if_free(&self, work: impl FnOnce(&TimeSlice) + Send + 'static) -> Option<AbortOnDropHandle<()>> {
        // A simulation runs one job at a time, on its runtime's thread.
        let permit = self.permits.clone().try_acquire_owned().ok().filter(|_| !InlineBlocking::is_entered())?;
        let work: BoxedWork = Box::new(|slice| {
            work(slice);
            Box::new(())
        });
        let job = self.clone().start(permit, work);
        Some(AbortOnDropHandle::new(tokio::spawn(async { drop(job.await) })))
    }

    /// Runs `work` with a `permit`. Dropping the future cancels it.
    async fn start(self, permit: OwnedSemaphorePermit, work: BoxedWork) -> JobResult {
        let cancelled = Arc::new(AtomicBool::new(false));
        let _guard = CancelOnDrop(cancelled.clone());
        let job = blocking(move || {
            let (permit, resumed_at) = (RefCell::new(Some(permit)), Cell::new(Instant::now()));
            let slice = Rc::new(TimeSlice { workers: self, cancelled, permit, resumed_at });
            skald_job::run(slice.clone(), || work(&slice))
        });
        job.await
    }

    async fn run_boxed(&self, work: BoxedWork) -> JobResult {
        let workers = self.clone();
        let start = move |permit| workers.start(permit, work);
        let permits = Arc::clone(&self.permits);
        // A query runs a dozen short jobs in a row, so the extra task below would be a large part of its cost.
        if let Ok(permit) = Arc::clone(&permits).try_acquire_owned() {
            return start(permit).await;
        }
        // A separate task acquires the permit and uses it immediately. The caller may stop polling this future while it
        // awaits other work. A permit granted to this future would then sit idle, and that other work could starve.
        let task = async move { start(permits.acquire_owned().await.expect("the semaphore is never closed")).await };
        AbortOnDropHandle::new(tokio::spawn(task)).await?
    }

    /// Runs the blocking call `wait` from within a job, releasing the job's permit meanwhile. Blocking a worker thread
    /// without this call can deadlock.
    pub fn wait<T>(&self, wait: impl FnOnce() -> T) -> T {
        self.permits.add_permits(1);
        let _reacquire = Reacquire(&self.permits);
        wait()
    }
}

/// Reacquires a released permit on drop.
struct Reacquire<'a>(&'a Semaphore);

impl Drop for Reacquire<'_> {
    fn drop(&mut self) {
        // A simulation runs jobs on its runtime's thread, which must not block.
        let permit = self.0.try_acquire().or_else(|_| Handle::current().block_on(self.0.acquire()));
        permit.expect("the semaphore is never closed").forget();
    }
}

/// Cancels the work on drop.
struct CancelOnDrop(Arc<AtomicBool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

/// The time slice of a running job.
#[derive(Debug)]
pub struct TimeSlice {
    workers: Workers,
    cancelled: Arc<AtomicBool>,
    /// `None` after a pause that ended without a permit.
    permit: RefCell<Option<OwnedSemaphorePermit>>,
    /// Time at which the job started or last resumed.
    resumed_at: Cell<Instant>,
}

/// The error of cancelled work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("nobody waits for the result")]
pub struct Cancelled;

impl TimeSlice {
    /// Yields to other jobs if the time slice is used up. Call it every few milliseconds.
    ///
    /// # Errors
    /// If the work has been cancelled.
    pub fn check(&self) -> Result<(), Cancelled> {
        if self.resumed_at.get().elapsed() >= TIME_SLICE {
            self.wait(|| ());
        }
        if self.cancelled.load(Relaxed) { Err(Cancelled) } else { Ok(()) }
    }

    /// Like [`TimeSlice::check`], for a job that only takes what is free. Returns false if it must end, because it is
    /// cancelled or another job has waited for its permit.
    pub fn stays_free(&self) -> bool {
        if self.resumed_at.get().elapsed() >= TIME_SLICE {
            drop(self.permit.take());
            self.permit.replace(self.workers.permits.clone().try_acquire_owned().ok());
            self.resumed_at.set(Instant::now());
        }
        self.permit.borrow().is_some() && !self.cancelled.load(Relaxed)
    }

    /// Calls [`Workers::wait`] and starts a new time slice.
    pub fn wait<T>(&self, wait: impl FnOnce() -> T) -> T {
        let done = self.workers.wait(wait);
        self.resumed_at.set(Instant::now());
        done
    }
}

impl Host for TimeSlice {
    fn memory(&self) -> &Memory {
        &self.workers.memory
    }

    fn proceed(&self) -> bool {
        let is_used_up = self.resumed_at.get().elapsed() >= TIME_SLICE;
        // A simulation runs jobs on its runtime's thread, which must not block.
        if is_used_up && !self.cancelled.load(Relaxed) && !InlineBlocking::is_entered() {
            drop(self.permit.take());
            self.permit.replace(acquire_within(&self.workers.permits, PAUSE_MAX));
            self.resumed_at.set(Instant::now());
        }
        !self.cancelled.load(Relaxed)
    }
}

/// Blocks until a permit is free or `timeout` has passed. It uses no timer of the runtime, which may be shutting down.
fn acquire_within(permits: &Arc<Semaphore>, timeout: Duration) -> Option<OwnedSemaphorePermit> {
    let started = Instant::now();
    let waker = Waker::from(Arc::new(Unpark(std::thread::current())));
    let mut acquire = pin!(permits.clone().acquire_owned());
    loop {
        if let Poll::Ready(permit) = acquire.as_mut().poll(&mut Context::from_waker(&waker)) {
            return permit.ok();
        }
        std::thread::park_timeout(timeout.checked_sub(started.elapsed())?);
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{atomic::AtomicUsize, mpsc};

    use futures::future::join_all;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn concurrency_is_limited() {
        let workers = Workers::new(2);
        let (now, most) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        let work = (0..50).map(|_| {
            let (now, most) = (now.clone(), most.clone());
            workers.run(move |turn| {
                for _ in 0..10 {
                    most.fetch_max(now.fetch_add(1, Relaxed) + 1, Relaxed);
                    std::thread::yield_now();
                    now.fetch_sub(1, Relaxed);
                    turn.wait(std::thread::yield_now);
                }
            })
        });
        assert!(join_all(work).await.into_iter().all(|done| done.is_ok()));
        assert!(most.load(Relaxed) <= 2, "{most:?}");
    }

    #[tokio::test]
    async fn waiting_and_long_jobs_yield() {
        let workers = Workers::new(1);
        let (send, receive) = mpsc::channel();
        let waiting = workers.run(move |turn| turn.wait(|| receive.recv().unwrap()));
        let (end, mut ended) = oneshot::channel::<()>();
        let lasting = workers.run(move |turn| {
            while ended.try_recv().is_err() {
                turn.check().unwrap();
            }
        });
        let short = async {
            // This job runs although one job is waiting for it and another spins until it is done.
            workers.run(move |_| send.send(7).unwrap()).await.unwrap();
            end.send(()).unwrap();
        };
        let (waited, lasted, ()) = tokio::join!(waiting, lasting, short);
        assert_eq!((waited.unwrap(), lasted.is_ok()), (7, true));
    }

    #[tokio::test]
    async fn spare_work_takes_only_a_free_permit_and_gives_it_up_to_a_job() {
        let workers = Workers::new(1);
        let (begin, begun) = oneshot::channel();
        let spare = workers.run_if_free(move |time_slice| {
            begin.send(()).unwrap();
            while time_slice.stays_free() {}
        });
        begun.await.unwrap();
        assert!(workers.run_if_free(|_| ()).is_none());
        // This job keeps the permit until the spare work has ended.
        let handle = Handle::current();
        workers.run(move |_| handle.block_on(spare.unwrap()).unwrap()).await.unwrap();
        assert_eq!(workers.permits.available_permits(), 1);
    }

    #[tokio::test]
    async fn unpolled_work_does_not_hold_a_permit() {
        let workers = Workers::new(1);
        let (send, receive) = mpsc::channel();
        let mut first = Box::pin(workers.run(move |_| receive.recv().unwrap()));
        let mut second = Box::pin(workers.run(|_| 2));
        assert!(futures::poll!(&mut first).is_pending() && futures::poll!(&mut second).is_pending());
        send.send(1).unwrap();
        let third = tokio::time::timeout(Duration::from_secs(60), workers.run(|_| 3));
        assert_eq!(third.await.expect("the second job has released its permit").unwrap(), 3);
        assert_eq!((first.await.unwrap(), second.await.unwrap()), (1, 2));
    }

    #[tokio::test]
    async fn a_panic_is_an_error_and_releases_the_permit() {
        let workers = Workers::new(1);
        let error = workers.run(|_| panic!("a bug")).await.unwrap_err();
        assert!(error.to_string().ends_with(r#"panicked with message "a bug""#), "{error}");
        assert_eq!(workers.run(|_| 1).await.unwrap(), 1);
    }

    #[tokio::test]
    async fn reported_work_yields_even_under_a_lock_and_is_cancelled() {
        let workers = Workers::new(1);
        let lock = Arc::new(tokio::sync::Mutex::new(()));
        let guard = lock.clone().lock_owned().await;
        let mut endless = Box::pin(workers.run(move |_| {
            let _guard = guard;
            (0..u64::MAX).for_each(|_| skald_job::spend(1000));
        }));
        assert!(futures::poll!(&mut endless).is_pending());
        let (begin, begun) = oneshot::channel();
        let blocked = workers.run(move |_| {
            begin.send(()).unwrap();
            drop(lock.blocking_lock());
        });
        let cancel = async move {
            begun.await.unwrap();
            drop(endless);
        };
        assert!(tokio::join!(blocked, cancel).0.is_ok());
        assert_eq!(workers.permits.available_permits(), 1);
    }

    #[tokio::test]
    async fn dropped_work_is_cancelled() {
        let workers = Workers::new(1);
        let (begin, begun) = oneshot::channel();
        let (end, ended) = oneshot::channel();
        let work = workers.run(move |turn| {
            begin.send(()).unwrap();
            while turn.check().is_ok() {}
            end.send(()).unwrap();
        });
        let mut queued = Box::pin(workers.run(|_| panic!("dropped work must not start")));
        tokio::select! {
            // Poll in order, so that the jobs queue in this order.
            biased;
            _ = work => panic!("it ended by itself"),
            _ = &mut queued => panic!("queued work started too early"),
            begun = begun => begun.unwrap(),
        }
        drop(queued);
        ended.await.unwrap();
        assert!(workers.run(|_| ()).await.is_ok(), "its permit is released");
    }
}
