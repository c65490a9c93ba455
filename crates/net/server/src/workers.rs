//! Threads for CPU-bound query work.
//!
//! - Work runs off the runtime's threads, so that pushes and probes are served however expensive a query is.
//! - At most one job per core runs at a time, so that a push gets a core quickly.
//! - Jobs run in time slices, so that a short query does not wait for a long one to finish.
//! - Classes, tenants and queries share the cores by the time that they use. `permits` has the fair queue.
//! - The consecutive jobs of a [roaming task](spawn_roaming) run on one thread. Each still takes its own permit.
//!
//! Cancelled work stops at its next [`TimeSlice::check`]. Each job is also the current one of [`skald_job`], through which
//! pipelines, templates and regular expressions yield, stop and reserve memory by themselves.

mod permits;

use std::{
    any::Any,
    cell::{Cell, RefCell},
    mem::DropGuard,
    rc::{Rc, Weak},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use skald_job::{Host, Interrupt};
use skald_memory::Memory;
use skald_pace::Class;
use skald_runtime::{BlockingError, InlineBlocking, blocking_and_release, spawn_roaming};
use tokio_util::task::AbortOnDropHandle;

pub use permits::{Jobs, NoPauseGuard, PushGuard};
use permits::{Permit, Pool};

/// Length of a time slice: long compared to a thread switch, short compared to a query.
const TIME_SLICE: Duration = Duration::from_millis(20);

/// Longest pause at a checkpoint of [`skald_job`]. The job may hold a lock that the running jobs wait for, so it then
/// takes one time slice without a permit.
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// Length of that time slice while the job's task is paused. With whole slices, a dozen paused jobs would fill a core.
const PAUSED_TIME_SLICE: Duration = Duration::from_millis(2);

/// Work without its types, so that tokio's task implementation is not compiled again for each caller.
type BoxedWork = Box<dyn FnOnce(&TimeSlice) -> Box<dyn Any + Send> + Send>;

type JobResult = Result<Result<Box<dyn Any + Send>, Interrupt>, BlockingError>;

thread_local! {
    /// The job that this thread runs.
    static CURRENT: RefCell<Weak<TimeSlice>> = const { RefCell::new(Weak::new()) };
}

/// A process's pool for CPU-bound work. Clones share it.
#[derive(Clone, Debug)]
pub struct Workers {
    pool: Arc<Pool>,
    /// The owner of the jobs that this handle runs.
    jobs: Jobs,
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
        Self { pool: Pool::new(concurrency), jobs: Jobs::default(), concurrency, memory: Memory::unlimited() }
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

    /// Returns a handle whose work counts among `jobs`.
    #[must_use]
    pub fn for_jobs(&self, jobs: Jobs) -> Self {
        Self { jobs, ..self.clone() }
    }

    /// Pauses or resumes the jobs of a task. A running job pauses within its time slice, and keeps its thread.
    /// Even a cancelled job ends only once it is resumed.
    pub fn set_paused(&self, jobs: &Jobs, is_paused: bool) {
        self.pool.set_paused(jobs, is_paused);
    }

    /// Keeps this handle's jobs running while their task holds or awaits a lock that other tasks need.
    pub fn prevent_pause(&self) -> NoPauseGuard {
        self.pool.prevent_pause(&self.jobs)
    }

    /// Announces that a push uses a core outside the pool.
    pub fn begin_push(&self) -> PushGuard {
        self.pool.begin_push()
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
        if InlineBlocking::is_entered() {
            return None;
        }
        let permit = self.try_acquire()?;
        let work: BoxedWork = Box::new(|slice| {
            work(slice);
            Box::new(())
        });
        let job = self.clone().start(permit, work);
        Some(AbortOnDropHandle::new(tokio::spawn(async { drop(job.await) })))
    }

    /// Runs `work` with a `permit`. Dropping the future cancels it.
    async fn start(self, permit: Permit, work: BoxedWork) -> JobResult {
        let cancelled = Arc::new(AtomicBool::new(false));
        let _cancel = DropGuard::new(cancelled.clone(), |cancelled| cancelled.store(true, Relaxed));
        let job = blocking_and_release(move || {
            let (permit, resumed_at) = (RefCell::new(Some(permit)), Cell::new(Instant::now()));
            let slice = Rc::new(TimeSlice { workers: self, cancelled, permit, resumed_at });
            CURRENT.set(Rc::downgrade(&slice));
            (skald_job::run(slice.clone(), || work(&slice)), slice)
        });
        job.await
    }

    async fn run_boxed(&self, work: BoxedWork) -> JobResult {
        let workers = self.clone();
        // A query runs a dozen short jobs in a row, so the extra task below would be a large part of its cost.
        if let Some(permit) = self.try_acquire() {
            return workers.start(permit, work).await;
        }
        // A separate task acquires the permit and uses it immediately. The caller may stop polling this future while it
        // awaits other work. A permit granted to this future would then sit idle, and that other work could starve.
        let request = self.pool.request(&self.jobs, false);
        spawn_roaming(async move { workers.start(request.granted().await, work).await }).await
    }

    fn try_acquire(&self) -> Option<Permit> {
        self.pool.try_acquire(&self.jobs)
    }

    /// Calls [`TimeSlice::wait`] for the job that this thread runs, if any.
    pub fn wait<T>(&self, wait: impl FnOnce() -> T) -> T {
        match CURRENT.with_borrow(Weak::upgrade) {
            Some(time_slice) => time_slice.wait(wait),
            None => wait(),
        }
    }
}

/// The time slice of a running job.
#[derive(Debug)]
pub struct TimeSlice {
    workers: Workers,
    cancelled: Arc<AtomicBool>,
    /// `None` after a pause that ended without a permit.
    permit: RefCell<Option<Permit>>,
    /// Time at which the job started or last resumed.
    resumed_at: Cell<Instant>,
}

/// The error of cancelled work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the request was cancelled before its work finished")]
pub struct Cancelled;

impl TimeSlice {
    /// Yields to other jobs if the time slice is used up. Call it every few milliseconds.
    ///
    /// # Errors
    /// If the work has been cancelled.
    pub fn check(&self) -> Result<(), Cancelled> {
        // After `PAUSE_MAX` the job has gone on without a permit. Here it holds no lock, and can wait for one.
        if self.resumed_at.get().elapsed() >= TIME_SLICE || self.permit.borrow().is_none() {
            self.yield_permit(false, Duration::MAX);
        }
        if self.cancelled.load(Relaxed) { Err(Cancelled) } else { Ok(()) }
    }

    /// Like [`TimeSlice::check`], for a job that only takes what is free. Returns false if it must end, because it is
    /// cancelled or another job has waited for its permit.
    pub fn stays_free(&self) -> bool {
        if self.resumed_at.get().elapsed() >= TIME_SLICE {
            drop(self.permit.take());
            self.permit.replace(self.workers.try_acquire());
            self.resumed_at.set(Instant::now());
        }
        self.permit.borrow().is_some() && !self.cancelled.load(Relaxed)
    }

    /// Runs the blocking call `wait` without the job's permit, and then starts a new time slice. Blocking a worker thread
    /// without this call can deadlock.
    pub fn wait<T>(&self, wait: impl FnOnce() -> T) -> T {
        drop(self.permit.take());
        let done = wait();
        self.yield_permit(false, Duration::MAX);
        done
    }

    /// Lets the jobs run that are ahead in the fair queue, for at most `pause_max`.
    fn yield_permit(&self, gives_way_to_pushes: bool, pause_max: Duration) {
        // It queues before it lets go, because it may be the next job again.
        let request = self.workers.pool.request(&self.workers.jobs, gives_way_to_pushes);
        drop(self.permit.take());
        self.permit.replace(request.granted_within(pause_max));
        self.resumed_at.set(Instant::now());
    }
}

impl Host for TimeSlice {
    fn memory(&self) -> &Memory {
        &self.workers.memory
    }

    fn proceed(&self) -> bool {
        let length = if self.workers.jobs.are_paused() { PAUSED_TIME_SLICE } else { TIME_SLICE };
        let is_used_up = self.resumed_at.get().elapsed() >= length;
        // A simulation runs jobs on its runtime's thread, which must not block.
        if is_used_up && !self.cancelled.load(Relaxed) && !InlineBlocking::is_entered() {
            self.yield_permit(self.workers.jobs.caller().class == Class::Background, PAUSE_MAX);
        }
        !self.cancelled.load(Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{atomic::AtomicUsize, mpsc};

    use futures::future::join_all;
    use tokio::{runtime::Handle, sync::oneshot};

    use super::*;

    #[tokio::test]
    async fn concurrency_is_limited() {
        let workers = Workers::new(2);
        let (now, most) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        let work = (0..50).map(|_| {
            let (now, most) = (now.clone(), most.clone());
            workers.run(move |time_slice| {
                for _ in 0..10 {
                    most.fetch_max(now.fetch_add(1, Relaxed) + 1, Relaxed);
                    std::thread::yield_now();
                    now.fetch_sub(1, Relaxed);
                    time_slice.wait(std::thread::yield_now);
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
        let waiting = workers.run(move |time_slice| time_slice.wait(|| receive.recv().unwrap()));
        let (end, mut ended) = oneshot::channel::<()>();
        let lasting = workers.run(move |time_slice| {
            while ended.try_recv().is_err() {
                time_slice.check().unwrap();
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
        assert_eq!(std::iter::from_fn(|| workers.try_acquire()).collect::<Vec<_>>().len(), 1);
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
    async fn a_queued_job_runs_on_the_thread_that_frees_its_permit() {
        let workers = Workers::new(1);
        let (send, receive) = mpsc::channel();
        let first = workers.run(move |_| receive.recv().map(|()| std::thread::current().id()));
        let second = workers.run(|_| std::thread::current().id());
        // The runtime has one thread, so this task runs once the second job waits for its permit.
        let release = async { tokio::spawn(async move { send.send(()) }).await };
        let (first, second, _) = tokio::join!(biased; first, second, release);
        assert_eq!(first.unwrap().unwrap(), second.unwrap());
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
        assert_eq!(std::iter::from_fn(|| workers.try_acquire()).collect::<Vec<_>>().len(), 1);
    }

    #[tokio::test]
    async fn dropped_work_is_cancelled() {
        let workers = Workers::new(1);
        let (begin, begun) = oneshot::channel();
        let (end, ended) = oneshot::channel();
        let work = workers.run(move |time_slice| {
            begin.send(()).unwrap();
            while time_slice.check().is_ok() {}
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
