//! Tasks that follow their blocking work from thread to thread.
//!
//! A query alternates between short jobs and the asynchronous code that starts the next one. On the runtime that code costs two
//! changes of threads for each job. So a blocking thread that ends a job takes a *turn*: it polls the roaming tasks that
//! this wakes, and those that they wake, and goes on with the first job that one of them starts.
//!
//! Jobs never run inside a poll, and all other wake-ups go to the runtime. So a task sees its timeouts and its cancellation
//! while a job runs, however long that takes.

use std::{
    cell::RefCell,
    collections::VecDeque,
    panic::{AssertUnwindSafe, catch_unwind},
    pin::Pin,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    task::{Context, Poll, Wake, Waker, ready},
    thread,
};

use tokio::{
    runtime::{self, Handle},
    sync::oneshot,
};

use crate::panics::catch_panic;

/// Maximum number of polls in a turn. Tasks that keep waking each other would otherwise hold up the next job for ever.
const POLLS_MAX: usize = 64;

/// Blocking work, which returns the step that hands over its result.
pub(crate) type Job = Box<dyn FnOnce() -> Box<dyn FnOnce()> + Send>;

type BoxedFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

thread_local! {
    /// `None` on the runtime's threads, and during a job.
    static TURN: RefCell<Option<Turn>> = const { RefCell::new(None) };
}

struct Turn {
    /// The runtime of this thread. A task of another one would put its timers and jobs here, and lose them at a shutdown.
    runtime: runtime::Id,
    woken: VecDeque<Arc<Task>>,
    next_job: Option<Job>,
}

/// Starts `job` on this thread if it is between two jobs and has no next one yet, and otherwise on tokio's blocking pool.
#[allow(clippy::disallowed_methods, reason = "this is the wrapper that the lint points to")]
pub(crate) fn start(job: Job) {
    let mut job = Some(job);
    TURN.with_borrow_mut(|turn| {
        if let Some(Turn { next_job: next_job @ None, .. }) = turn {
            *next_job = job.take();
        }
    });
    if job.is_some() {
        tokio::task::spawn_blocking(move || {
            while let Some(current) = job {
                job = take_turn(current());
            }
        });
    }
}

/// Runs `hand_over` and polls the tasks that are woken meanwhile. Returns the next job of this thread.
fn take_turn(hand_over: Box<dyn FnOnce()>) -> Option<Job> {
    TURN.set(Some(Turn { runtime: Handle::current().id(), woken: VecDeque::new(), next_job: None }));
    // A destructor may panic. A turn that was left open would swallow the wake-ups of this thread.
    drop(catch_unwind(AssertUnwindSafe(hand_over)));
    let woken = std::iter::from_fn(|| TURN.with_borrow_mut(|turn| turn.as_mut()?.woken.pop_front()));
    woken.take(POLLS_MAX).for_each(|task| drop(catch_unwind(AssertUnwindSafe(|| task.poll()))));
    let Turn { woken, next_job, .. } = TURN.take()?;
    woken.into_iter().for_each(Task::schedule);
    next_job
}

/// Like [`tokio::spawn`], for a task that goes on in the thread that has done its [blocking](crate::blocking()) work.
/// It must not block, as on the runtime.
pub fn spawn_roaming<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> RoamingTask<T> {
    let (sender, output) = oneshot::channel();
    // Boxed first, because each enclosing future would hold a copy of it.
    let future = Box::pin(future);
    let future: BoxedFuture = Box::pin(async move { drop(sender.send(catch_panic(future).await)) });
    let task = Task { future: Mutex::new(Some(future)), wakes: AtomicUsize::new(0), runtime: Handle::current() };
    let task = Arc::new(task);
    task.wake_by_ref();
    RoamingTask { task, output }
}

/// The owner of a task from [`spawn_roaming`]. Awaiting it gives the task's output or resumes its panic, and dropping it
/// drops the task.
#[must_use = "dropping it cancels the task"]
pub struct RoamingTask<T> {
    task: Arc<Task>,
    output: oneshot::Receiver<thread::Result<T>>,
}

impl<T> Future for RoamingTask<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let output = ready!(Pin::new(&mut self.output).poll(context)).expect("only its owner drops a task");
        Poll::Ready(output.unwrap_or_else(|payload| std::panic::resume_unwind(payload)))
    }
}

impl<T> Drop for RoamingTask<T> {
    fn drop(&mut self) {
        // This waits for at most one poll.
        let future = self.task.future().take();
        drop(future);
    }
}

struct Task {
    /// `None` once it has ended or is cancelled.
    future: Mutex<Option<BoxedFuture>>,
    /// Wake-ups that no poll has answered. Only the first schedules the task, so two threads never want to poll it at once.
    wakes: AtomicUsize,
    runtime: Handle,
}

impl Task {
    fn future(&self) -> MutexGuard<'_, Option<BoxedFuture>> {
        self.future.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn schedule(self: Arc<Self>) {
        let queue = |turn: &RefCell<Option<Turn>>| {
            let mut turn = turn.borrow_mut();
            turn.as_mut().filter(|it| it.runtime == self.runtime.id()).map(|it| it.woken.push_back(self.clone()))
        };
        // The destructor of another thread-local value may wake a task.
        if !matches!(TURN.try_with(queue), Ok(Some(()))) {
            self.runtime.clone().spawn(async move { self.poll() });
        }
    }

    fn poll(self: Arc<Self>) {
        let wakes = self.wakes.load(SeqCst);
        let waker = Waker::from(self.clone());
        let mut future = self.future();
        if future.as_mut().is_none_or(|future| future.as_mut().poll(&mut Context::from_waker(&waker)).is_ready()) {
            // Its wake-ups stay unanswered, so further ones do nothing.
            *future = None;
            return;
        }
        drop(future);
        if self.wakes.fetch_sub(wakes, SeqCst) > wakes {
            self.schedule();
        }
    }
}

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        if self.wakes.fetch_add(1, SeqCst) == 0 {
            self.schedule();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        future::poll_fn,
        pin::pin,
        sync::{atomic::AtomicBool, mpsc},
        thread::ThreadId,
    };

    use super::*;
    use crate::{InlineBlocking, blocking};

    fn this_thread() -> ThreadId {
        thread::current().id()
    }

    /// Runs a job that ends only after the poll that starts it, so that its thread goes on with the calling task.
    async fn leave_the_runtime() -> ThreadId {
        let (end, ended) = mpsc::channel();
        // The runtime has one thread, so this task runs after the current poll.
        tokio::spawn(async move { end.send(()) });
        blocking(move || ended.recv().map(|()| this_thread())).await.unwrap().unwrap()
    }

    #[tokio::test]
    async fn consecutive_jobs_and_the_tasks_between_them_stay_on_one_thread() {
        let task = spawn_roaming(async {
            let mut threads = vec![leave_the_runtime().await];
            for _ in 0..2 * POLLS_MAX {
                threads.extend([this_thread(), spawn_roaming(blocking(this_thread)).await.unwrap()]);
            }
            threads
        });
        let threads = task.await;
        assert!(threads.iter().all(|thread| *thread == threads[0] && *thread != this_thread()), "{threads:?}");
    }

    #[tokio::test]
    async fn a_task_and_its_other_jobs_go_on_beside_a_long_job() {
        let (begin, begun) = oneshot::channel();
        let (end, ended) = mpsc::channel();
        let task = spawn_roaming(async move {
            leave_the_runtime().await;
            let long = blocking(move || {
                begin.send(()).unwrap();
                ended.recv().unwrap()
            });
            let beside = async {
                begun.await.unwrap();
                blocking(move || end.send(7).unwrap()).await
            };
            tokio::join!(long, beside).0.unwrap()
        });
        assert_eq!(task.await, 7);
    }

    #[tokio::test]
    async fn a_task_that_is_always_ready_does_not_hold_up_a_job() {
        let task = spawn_roaming(async {
            leave_the_runtime().await;
            let mut job = pin!(blocking(|| 7));
            let restless = poll_fn(|context| {
                context.waker().wake_by_ref();
                job.as_mut().poll(context)
            });
            restless.await.unwrap()
        });
        assert_eq!(task.await, 7);
    }

    #[tokio::test]
    async fn dropping_its_owner_drops_a_task_while_its_job_runs() {
        let (begin, begun) = oneshot::channel();
        let (end, ended) = mpsc::channel::<()>();
        let has_gone_on = Arc::new(AtomicBool::new(false));
        let flag = has_gone_on.clone();
        let task = spawn_roaming(async move {
            leave_the_runtime().await;
            let job = blocking(move || {
                begin.send(()).unwrap();
                ended.recv().unwrap_err()
            });
            job.await.unwrap();
            flag.store(true, SeqCst);
        });
        begun.await.unwrap();
        drop(task);
        assert!(Arc::strong_count(&has_gone_on) == 1 && !has_gone_on.load(SeqCst));
        drop(end);
    }

    #[tokio::test]
    async fn a_panic_goes_on_in_the_owner() {
        let task = spawn_roaming(async {
            leave_the_runtime().await;
            panic!("a bug")
        });
        let result: thread::Result<()> = catch_panic(task).await;
        assert_eq!(result.unwrap_err().downcast_ref(), Some(&"a bug"));
    }

    #[test]
    fn a_task_stays_in_its_runtime_when_a_task_of_another_wakes_it() {
        let [own, other] = [(); 2].map(|()| runtime::Builder::new_current_thread().build().unwrap());
        let (wake, woken) = oneshot::channel();
        let (begin, begun) = oneshot::channel();
        let task = {
            let _entered = own.enter();
            spawn_roaming(async move {
                begin.send(()).unwrap();
                woken.await.unwrap();
                Handle::current().id()
            })
        };
        own.block_on(begun).unwrap();
        let waking = async move {
            leave_the_runtime().await;
            wake.send(()).unwrap();
        };
        other.block_on(async { spawn_roaming(waking).await });
        // This waits for the end of the turn.
        drop(other);
        assert_eq!(own.block_on(task), own.handle().id());
    }

    #[tokio::test]
    async fn in_a_simulation_a_task_stays_on_the_runtime() {
        let _guard = InlineBlocking::enter();
        let task = spawn_roaming(async { [blocking(this_thread).await.unwrap(), this_thread()] });
        assert_eq!(task.await, [this_thread(); 2]);
    }
}
