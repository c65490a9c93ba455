//! The sharing of one querier among tenants, queries and rules.

mod overload;

use prometheus_client::registry::Registry;

use super::*;

/// A detector with nobody to probe.
struct Nobody;

#[async_trait::async_trait]
impl skald_outliers::Peers for Nobody {
    fn role(&self) -> &'static str {
        "querier"
    }

    fn names(&self) -> std::collections::BTreeSet<String> {
        Default::default()
    }

    async fn probe(&self, _: &str) -> Result<(), RpcError> {
        Ok(())
    }
}

/// A scheduler with one querier of two slots. A task has the name of its query, whose first letter is the tenant.
struct Rig {
    state: State,
    worker: u64,
    messages: mpsc::Receiver<pb::SchedulerMessage>,
    running: BTreeMap<u64, String>,
    now: Instant,
    is_full: bool,
}

impl Rig {
    fn new(admission_permits: u32) -> Self {
        let mut state =
            State::new(1000, Outliers::new(Nobody, Default::default()), Metrics::new(&mut Registry::default()));
        let (sender, messages) = mpsc::channel(MESSAGES_MAX);
        let (worker, now) = (state.connect(sender, Arc::default()).unwrap(), Instant::now());
        state.ready(worker, pb::WorkerReady { slots: 2, admission_permits, ..Default::default() }, now);
        Self { state, worker, messages, running: BTreeMap::new(), now, is_full: false }
    }

    fn add(&mut self, names: &str) -> String {
        for name in names.split_whitespace() {
            let (tenant, request_id, is_rule) = (name[..1].into(), name.into(), name.ends_with("rule"));
            let request = pb::ExecuteRequest { tenant, request_id, is_rule, ..Default::default() };
            self.state.add(request, oneshot::channel().0, self.now).unwrap();
        }
        self.events()
    }

    /// Reports the same state for all running tasks.
    fn report(&mut self, are_waiting: bool, are_long: bool) -> String {
        let all_if = |holds: bool| self.running.keys().copied().filter(|_| holds).collect();
        let cpu_ns = self.running.keys().map(|&id| (id, 0)).collect();
        let states =
            pb::TaskStates { waiting: all_if(are_waiting), long: all_if(are_long), cpu_ns, is_full: self.is_full };
        self.state.update(self.worker, &states, self.now);
        self.events()
    }

    fn finish(&mut self, name: &str) -> String {
        self.finish_after(name, 0)
    }

    fn finish_after(&mut self, name: &str, cpu_seconds: u64) -> String {
        let (&id, _) = self.running.iter().find(|(_, other)| *other == name).unwrap();
        self.running.remove(&id);
        let done = pb::TaskDone { id, outcome: Some(Default::default()), cpu_ns: cpu_seconds * 1_000_000_000 };
        self.state.done(self.worker, done, self.now);
        self.events()
    }

    /// Returns the started tasks, and the cancelled ones with a minus.
    fn events(&mut self) -> String {
        let messages = std::iter::from_fn(|| self.messages.try_recv().ok()?.message);
        let events = messages.map(|message| match message {
            Message::Start(start) => {
                assert_eq!(self.running.insert(start.id, start.request.unwrap().request_id), None);
                self.running[&start.id].clone()
            }
            Message::Cancel(cancel) => format!("-{}", self.running[&cancel.id]),
            Message::Paused(paused) => panic!("a task without a ticket is paused: {paused:?}"),
        });
        events.collect::<Vec<_>>().join(" ")
    }
}

#[test]
fn waiting_tasks_free_their_slots_and_a_tenant_gets_half_of_the_permits() {
    let mut rig = Rig::new(8);
    assert_eq!(rig.add("a1 a1 a1 a2 a3 a3 a4"), "a1 a1 a2");
    assert_eq!(rig.report(true, false), "a3 a3");
    assert_eq!(rig.report(true, false), "");
    assert_eq!(rig.add("b1 b1"), "b1 b1");
    rig.report(true, false);
    assert_eq!(rig.add("c1 c1"), "c1 c1");
    rig.report(true, false);
    assert_eq!(rig.add("d1 d1 e1"), "d1", "only a reserved permit is left");
    assert_eq!(rig.add("a-rule a-rule"), "a-rule a-rule");
}

#[test]
fn a_small_query_starts_once_the_task_with_its_tenants_reserved_permit_turns_out_long() {
    let mut rig = Rig::new(4);
    assert_eq!(rig.add("a1 a2 a3 a4 a5 a-small"), "a1 a2 a3");
    assert_eq!(rig.report(false, true), "a-small");
    assert_eq!(rig.finish("a-small"), "a5");
    assert_eq!(rig.finish("a1"), "", "the long task has taken the slot");
    assert_eq!(rig.finish("a2"), "a4");
}

#[test]
fn a_full_querier_starts_a_task_of_each_tenant_and_no_more() {
    let mut rig = Rig { is_full: true, ..Rig::new(4) };
    assert_eq!(rig.add("a1 a2 a3 a4 b1 b2 c1"), "a1 a2 a3 b1");
    assert_eq!([(); 2].map(|()| rig.report(false, true)), ["c1", ""]);
}

#[test]
fn tenants_get_equal_cpu_time() {
    let mut rig = Rig::new(16);
    // Each tenant keeps a task running, so that the others need the one free slot.
    assert_eq!(rig.add("c1 a1 a1 b1"), "c1 a1 b1");
    rig.add(&"a1 b1 ".repeat(100));
    let mut started = rig.finish("c1");
    let mut used = BTreeMap::<String, u64>::new();
    for _ in 0..60 {
        let seconds = if started == "a1" { 5 } else { 1 };
        *used.entry(started.clone()).or_default() += seconds;
        // The newest task of that name is the one in the slot.
        let (id, _) = rig.running.iter().rfind(|(_, name)| **name == started).unwrap();
        let id = *id;
        rig.running.insert(id, "last".into());
        started = rig.finish_after("last", seconds);
    }
    assert!(used["a1"].abs_diff(used["b1"]) <= 10, "{used:?}");
}
