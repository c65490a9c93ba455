//! The sharing of one querier among tenants, queries and rules.

mod admission;

use pb::scheduler_message::Message;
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
}

impl Rig {
    fn new(admission_permits: u32) -> Self {
        let mut state =
            State::new(1000, Outliers::new(Nobody, Default::default()), Metrics::new(&mut Registry::default()));
        let (sender, messages) = mpsc::channel(MESSAGES_MAX);
        let (worker, now) = (state.connect(sender, Arc::default()).unwrap(), Instant::now());
        state.ready(worker, pb::WorkerReady { slots: 2, admission_permits, ..Default::default() }, now);
        Self { state, worker, messages, running: BTreeMap::new(), now }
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
        let states = pb::TaskStates { waiting: all_if(are_waiting), long: all_if(are_long) };
        self.state.update(self.worker, &states, self.now);
        self.events()
    }

    fn finish(&mut self, name: &str) -> String {
        self.finish_with(name, Default::default())
    }

    fn finish_with(&mut self, name: &str, outcome: pb::TaskOutcome) -> String {
        let (&id, _) = self.running.iter().find(|(_, other)| *other == name).unwrap();
        self.running.remove(&id);
        self.state.done(self.worker, pb::TaskDone { id, outcome: Some(outcome) }, self.now);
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
    assert_eq!(rig.add("d1 d1 e1"), "d1", "only a preemptible task is admitted");
    assert_eq!(rig.add("a-rule a-rule"), "a-rule a-rule");
}

#[test]
fn a_small_query_starts_beside_its_tenants_dashboard() {
    let mut rig = Rig::new(4);
    assert_eq!(rig.add("a1 a2 a3 a4 a5 a-small"), "a1 a2 a3");
    assert_eq!(rig.report(false, true), "-a3");
    assert_eq!(rig.report(false, true), "");
    assert_eq!(rig.finish("a3"), "a-small");
    assert_eq!(rig.finish("a-small"), "a5");
    assert_eq!(rig.finish("a5"), "a4");
    assert_eq!(rig.report(false, true), "", "a preempted query preempts no other");
    assert_eq!(rig.finish("a1"), "a3");
}

#[test]
fn a_preempted_task_starts_again_only_once_it_has_stopped() {
    let mut rig = Rig::new(4);
    rig.add("a1 a2 a3 a4");
    assert_eq!(rig.report(false, true), "-a3");
    assert_eq!([rig.finish("a1"), rig.finish("a2"), rig.finish("a3")], ["a4", "", "a3"]);
}

#[test]
fn a_querier_without_admission_permits_gets_one_task_for_each_slot() {
    let mut rig = Rig::new(0);
    assert_eq!(rig.add("a1 a2 b1 b-rule"), "a1 a2");
}

#[tokio::test]
async fn tenants_get_equal_time() {
    let mut rig = Rig::new(0);
    rig.add("c1 a1");
    rig.add(&"a1 b1 ".repeat(100));
    let (mut name, mut order) = ("a1".to_owned(), String::new());
    for _ in 0..12 {
        rig.now += Duration::from_secs(if name == "a1" { 5 } else { 1 });
        name = rig.finish(&name);
        order += &name[..1];
    }
    assert_eq!(order, "bbbbbabbbbba");
}
