//! The permits to use a core, and the order in which jobs get them.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    task::{Context, Poll, Wake, Waker},
    thread::Thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use skald_pace::{Caller, FairQueue, Level, Order};
use tokio::sync::oneshot;

/// The lead in microseconds, times their price, that the queue remembers.
const LEAD_MAX: u64 = 4_000_000;

/// The jobs of one task, or of other work with one caller. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Jobs(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    caller: Caller,
    /// The number of tasks that may compute at once, if these jobs are a task's.
    slots: Option<usize>,
    /// Permits that are held or awaited.
    wanted: AtomicUsize,
    /// Permits that are held. Written under the pool's lock.
    held: AtomicUsize,
    /// The time for which permits were held.
    used_ns: AtomicU64,
    /// Paused jobs get no permits.
    is_paused: AtomicBool,
    /// The number of [`NoPauseGuard`]s.
    pause_guards: AtomicUsize,
}

impl Jobs {
    /// Work for `caller` that takes no CPU slot.
    pub fn of(caller: impl Into<Caller>) -> Self {
        Self(Arc::new(Counts { caller: caller.into(), ..Counts::default() }))
    }

    /// A task of `caller`. It holds one of the CPU `slots` while any of its jobs is on a core.
    pub fn of_task(caller: Caller, slots: usize) -> Self {
        Self(Arc::new(Counts { caller, slots: Some(slots.max(1)), ..Counts::default() }))
    }

    /// The owner of the work.
    pub fn caller(&self) -> Caller {
        self.0.caller
    }

    /// True if no job is on a core or waits for one.
    pub fn are_idle(&self) -> bool {
        self.0.wanted.load(Relaxed) == 0
    }

    /// The time that the jobs have spent on cores, without their current time slices.
    pub fn cpu_ns(&self) -> u64 {
        self.0.used_ns.load(Relaxed)
    }

    pub(super) fn are_paused(&self) -> bool {
        self.0.is_paused.load(Relaxed) && self.0.pause_guards.load(Relaxed) == 0
    }
}

/// The cores of a process.
#[derive(Debug)]
pub(super) struct Pool(Mutex<State>);

#[derive(Debug)]
struct State {
    free: usize,
    /// Pushes that are being decoded. They take no permits, because they never wait.
    pushes: usize,
    /// Tasks that hold permits.
    computing: usize,
    queue: FairQueue<Level, Waiter, 3>,
    last_number: u64,
}

#[derive(Debug)]
struct Waiter {
    jobs: Jobs,
    gives_way_to_pushes: bool,
    grant: oneshot::Sender<()>,
}

impl Pool {
    pub(super) fn new(permits: usize) -> Arc<Self> {
        let state = State { free: permits, pushes: 0, computing: 0, queue: FairQueue::new(LEAD_MAX), last_number: 0 };
        Arc::new(Self(Mutex::new(state)))
    }

    /// Takes a permit if one is free and only paused jobs wait.
    pub(super) fn try_acquire(self: &Arc<Self>, jobs: &Jobs) -> Option<Permit> {
        let mut state = self.0.lock();
        let is_ready = |waiter: &Waiter| !waiter.jobs.are_paused();
        if state.free == 0
            || jobs.are_paused()
            || !state.has_slot_for(jobs)
            || state.queue.find(Order::OldestFirst, |_| true, is_ready).is_some()
        {
            return None;
        }
        state.take(jobs);
        Some(self.permit(&mut state, jobs))
    }

    /// Joins the queue for a permit.
    pub(super) fn request(self: &Arc<Self>, jobs: &Jobs, gives_way_to_pushes: bool) -> Request {
        let (grant, granted) = oneshot::channel();
        let mut state = self.0.lock();
        let permit = self.permit(&mut state, jobs);
        let waiter = Waiter { jobs: jobs.clone(), gives_way_to_pushes, grant };
        state.queue.push(jobs.caller().path(), permit.number, waiter);
        state.grant();
        Request { permit, granted }
    }

    fn permit(self: &Arc<Self>, state: &mut State, jobs: &Jobs) -> Permit {
        jobs.0.wanted.fetch_add(1, Relaxed);
        state.last_number += 1;
        Permit { pool: self.clone(), jobs: jobs.clone(), number: state.last_number, since: Instant::now() }
    }

    pub(super) fn set_paused(&self, jobs: &Jobs, is_paused: bool) {
        if jobs.0.is_paused.swap(is_paused, Relaxed) != is_paused {
            self.0.lock().grant();
        }
    }

    pub(super) fn prevent_pause(&self, jobs: &Jobs) -> NoPauseGuard {
        jobs.0.pause_guards.fetch_add(1, Relaxed);
        self.0.lock().grant();
        NoPauseGuard(jobs.clone())
    }

    pub(super) fn begin_push(self: &Arc<Self>) -> PushGuard {
        self.0.lock().pushes += 1;
        PushGuard(self.clone())
    }
}

impl State {
    fn has_slot_for(&self, jobs: &Jobs) -> bool {
        jobs.0.slots.is_none_or(|slots| self.computing < slots || jobs.0.held.load(Relaxed) > 0)
    }

    fn take(&mut self, jobs: &Jobs) {
        self.free -= 1;
        let is_first = jobs.0.held.fetch_add(1, Relaxed) == 0;
        self.computing += usize::from(is_first && jobs.0.slots.is_some());
    }

    fn give_back(&mut self, jobs: &Jobs, used: Duration) {
        self.free += 1;
        let is_last = jobs.0.held.fetch_sub(1, Relaxed) == 1;
        self.computing -= usize::from(is_last && jobs.0.slots.is_some());
        jobs.0.used_ns.fetch_add(used.as_nanos() as u64, Relaxed);
        let caller = jobs.caller();
        self.queue.charge(&caller.path(), used.as_micros() as u64 * caller.class.price());
    }

    /// Gives the free permits to the next jobs of the fair queue.
    fn grant(&mut self) {
        // While the next task lacks a slot, other tasks get no permits either. So one of them soon frees its slot.
        let mut are_tasks_held = false;
        while self.free > 0 {
            let is_ready = |waiter: &Waiter| match waiter.jobs.0.slots {
                Some(_) => !are_tasks_held && !waiter.jobs.are_paused(),
                None => !waiter.gives_way_to_pushes || self.free > self.pushes,
            };
            let Some((number, waiter)) = self.queue.find(Order::OldestFirst, |_| true, is_ready) else { return };
            if !self.has_slot_for(&waiter.jobs) {
                are_tasks_held = true;
                continue;
            }
            let waiter = self.queue.remove(number).expect("it has just been found");
            self.take(&waiter.jobs);
            // A request that has just been dropped gives the permit back itself.
            let _ = waiter.grant.send(());
        }
    }
}

/// The use of a core, until it is dropped.
#[derive(Debug)]
pub(super) struct Permit {
    pool: Arc<Pool>,
    jobs: Jobs,
    number: u64,
    since: Instant,
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut state = self.pool.0.lock();
        if state.queue.remove(self.number).is_none() {
            state.give_back(&self.jobs, self.since.elapsed());
        }
        self.jobs.0.wanted.fetch_sub(1, Relaxed);
        state.grant();
    }
}

/// A queued request for a permit.
pub(super) struct Request {
    permit: Permit,
    granted: oneshot::Receiver<()>,
}

impl Request {
    pub(super) async fn granted(mut self) -> Permit {
        // A job of a simulation polls this within a task, whose budget must not make it wait.
        tokio::task::unconstrained(self.granted).await.expect("the sender stays queued while its permit exists");
        self.permit.since = Instant::now();
        self.permit
    }

    /// Blocks until it is granted or `timeout` has passed. It uses no timer of the runtime, which may be shutting down.
    pub(super) fn granted_within(self, timeout: Duration) -> Option<Permit> {
        let started = Instant::now();
        let waker = Waker::from(Arc::new(Unpark(std::thread::current())));
        let mut granted = pin!(self.granted());
        loop {
            if let Poll::Ready(permit) = granted.as_mut().poll(&mut Context::from_waker(&waker)) {
                return Some(permit);
            }
            std::thread::park_timeout(timeout.checked_sub(started.elapsed())?);
        }
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Keeps the jobs of a task running, until it is dropped.
#[derive(Debug)]
pub struct NoPauseGuard(Jobs);

impl Drop for NoPauseGuard {
    fn drop(&mut self) {
        self.0.0.pause_guards.fetch_sub(1, Relaxed);
    }
}

/// Keeps background work off one core, until it is dropped.
#[derive(Debug)]
pub struct PushGuard(Arc<Pool>);

impl Drop for PushGuard {
    fn drop(&mut self) {
        let mut state = self.0.0.lock();
        state.pushes -= 1;
        state.grant();
    }
}

#[cfg(test)]
mod tests {
    use skald_pace::Class;

    use super::*;

    fn is_granted(request: &Request) -> bool {
        !request.granted.is_empty()
    }

    #[test]
    fn tenants_share_a_core_by_time_and_background_work_gets_a_little() {
        let query = |tenant, id| Jobs::of(Caller::new(Class::Query, tenant, id));
        // The jobs, the milliseconds of each time slice, and their percent of the time.
        let table = [
            (query("a", "1"), 40, 21),
            (query("a", "2"), 40, 21),
            (query("b", "3"), 10, 43),
            (Jobs::of(Class::Background), 20, 14),
        ];
        let pool = Pool::new(1);
        let mut requests = table.each_ref().map(|(jobs, ..)| pool.request(jobs, false));
        let mut used = [0; 4];
        while used.iter().sum::<u64>() < 100_000 {
            let granted = requests.iter().position(is_granted).unwrap();
            let (jobs, ms, _) = &table[granted];
            let mut ended = std::mem::replace(&mut requests[granted], pool.request(jobs, false));
            ended.permit.since = Instant::now() - Duration::from_millis(*ms);
            used[granted] += ms;
        }
        assert!(table.iter().zip(used).all(|((.., percent), ms)| (ms / 1000).abs_diff(*percent) <= 3), "{used:?}");
    }

    #[test]
    fn a_task_holds_a_slot_only_while_it_computes() {
        let pool = Pool::new(8);
        let [first, second] = ["a", "b"].map(|tenant| Jobs::of_task(Caller::new(Class::Query, tenant, ""), 1));
        let held = [(); 2].map(|()| pool.try_acquire(&first).unwrap());
        let requests = [&second, &first, &Jobs::default()].map(|jobs| pool.request(jobs, false));
        assert_eq!(requests.each_ref().map(is_granted), [false, false, true]);
        drop(held);
        assert_eq!(requests.each_ref().map(is_granted), [true, false, true]);
        assert!(!first.are_idle());
        drop(requests);
        assert!(first.are_idle() && second.are_idle());
    }

    #[test]
    fn a_paused_task_gets_no_core_and_keeps_none_from_others() {
        let pool = Pool::new(2);
        let [paused, other] = ["a", "b"].map(|tenant| Jobs::of_task(Caller::new(Class::Query, tenant, ""), 2));
        let mut held = pool.try_acquire(&paused).unwrap();
        held.since -= Duration::from_secs(1);
        pool.set_paused(&paused, true);
        let request = pool.request(&paused, false);
        drop(held);
        assert!(!is_granted(&request) && pool.try_acquire(&paused).is_none() && !paused.are_idle());
        assert!(paused.cpu_ns() >= 1_000_000_000);
        assert!(pool.try_acquire(&other).is_some());
        let guard = pool.prevent_pause(&paused);
        assert!(is_granted(&request));
        drop((request, guard));
        let request = pool.request(&paused, false);
        assert!(!is_granted(&request));
        pool.set_paused(&paused, false);
        assert!(is_granted(&request));
    }

    #[test]
    fn only_background_work_leaves_a_core_to_a_push() {
        let pool = Pool::new(1);
        let push = pool.begin_push();
        let background = pool.request(&Jobs::of(Class::Background), true);
        assert!(is_granted(&pool.request(&Jobs::default(), false)));
        assert!(!is_granted(&background));
        drop(push);
        assert!(is_granted(&background));
    }
}
