//! The admission of queries that have tickets. The rig's two slots give four places, and 17 waiting queries are a crowd.

use pb::task_outcome::Outcome;
use xxhash_rust::xxh3::xxh3_64;

use super::*;
use crate::places::KEPT_FOR;

/// A task's number, and its response.
type Call = (u64, oneshot::Receiver<Response>);

impl Rig {
    /// Adds a task. A name such as `a1@ann` has a login.
    fn call(&mut self, name: &str, has_begun: bool) -> Call {
        let request = pb::ExecuteRequest {
            tenant: name[..1].into(),
            request_id: name.into(),
            actors: name.split('@').skip(1).map(String::from).collect(),
            ticket: Some(pb::QueryTicket { id: xxh3_64(name.as_bytes()), has_begun, refuse_after_ms: None }),
            ..Default::default()
        };
        let (response, outcome) = oneshot::channel();
        (self.state.add(request, response, self.now).unwrap(), outcome)
    }

    fn ask(&mut self, names: &str) -> String {
        names.split_whitespace().for_each(|name| drop(self.call(name, false)));
        self.events()
    }

    /// Returns a rig in which four queries of the tenant `a` have all places, and one task each that is being divided.
    fn full() -> Self {
        let mut rig = Self::new(16);
        for name in ["a1", "a2", "a3", "a4"] {
            assert_eq!(rig.ask(name), name);
            rig.divide(name);
        }
        rig
    }

    fn divide(&mut self, name: &str) -> String {
        let outcome = Some(Outcome::Shards(Default::default()));
        self.finish_with(name, pb::TaskOutcome { outcome, ..Default::default() })
    }

    /// Makes the waiting queries a crowd.
    fn crowded(mut self) -> Self {
        self.state.queries.note_refusal(self.now);
        self
    }

    /// Uses up the trials of a crowd, with queries that turn out large.
    fn without_trials(mut self) -> Self {
        for name in ["a-large", "a-larger"] {
            assert_eq!(self.ask(name), name);
            self.divide(name);
        }
        self
    }

    /// Lets the time to begin pass, and returns whether the task is refused.
    fn is_refused(&mut self, (number, outcome): &mut Call) -> bool {
        self.state.refuse_if_waiting(*number, self.now);
        let Ok(response) = outcome.try_recv() else { return false };
        matches!(response.unwrap().outcome, Some(Outcome::Error(error)) if (error.status, &*error.code) == (429, "overloaded"))
    }
}

#[test]
fn a_place_is_kept_for_the_parts_of_a_task_but_not_for_ever() {
    let mut rig = Rig::full().crowded().without_trials();
    assert_eq!(rig.ask("a5 a6"), "");
    let _part = rig.call("a1", true);
    assert_eq!(rig.events(), "a1");
    rig.now += KEPT_FOR;
    rig.state.dispatch(rig.now);
    assert_eq!(rig.events(), "a5 a6");
}

#[test]
fn other_tenants_and_users_and_rules_start_although_all_places_are_taken() {
    let rig = || Rig::full().crowded().without_trials();
    assert_eq!(rig().ask("a5 b1 b2 b3"), "b1 b2", "two tenants have two places each");
    assert_eq!(rig().ask("a5 a6@ann a7@ann"), "a6@ann");
    assert_eq!(rig().add("a-rule a-without-ticket"), "a-rule a-without-ticket");
}

#[test]
fn a_small_query_is_tried_without_a_place_until_large_ones_of_a_crowd_use_up_the_trials() {
    let mut rig = Rig::full();
    let (_, mut outcome) = rig.call("a5", false);
    assert_eq!(rig.ask("a6"), "a5");
    assert_eq!(rig.finish("a5"), "a6");
    assert!(!outcome.try_recv().unwrap().unwrap().has_begun);
    let crowd: Vec<_> = (10..27).map(|number| format!("a{number}")).collect();
    assert_eq!(rig.ask(&crowd.join(" ")), "");
    assert_eq!(rig.report(false, true), "", "nothing is preempted");
    assert_eq!([rig.divide("a6"), rig.divide("a26")], ["a26", ""]);
    let _part = rig.call("a6", false);
    assert_eq!(rig.events(), "a6", "its trial goes on");
}

#[test]
fn a_crowd_of_small_queries_passes_the_long_queries_of_its_user() {
    let mut rig = Rig::new(16);
    assert_eq!(rig.ask("a1 a2 a1 a2"), "a1 a2");
    let panels: Vec<_> = (10..70).map(|number| format!("a{number}")).collect();
    let (mut started, mut finished) = (rig.ask(&panels.join(" ")), Vec::new());
    while !started.is_empty() {
        let next = rig.finish(&started);
        finished.push(std::mem::replace(&mut started, next));
    }
    finished.sort();
    assert_eq!(finished, panels);
}

#[test]
fn only_a_query_that_is_alone_preempts_in_a_crowd() {
    let mut rig = Rig::new(16).crowded();
    assert_eq!(rig.ask("a1 a2 a3 b1 a4 b2 c1 c2"), "a1 a2 a3 b1");
    assert_eq!(rig.report(false, true), "");
    assert_eq!(rig.ask("d1"), "-b1");
}

#[test]
fn queries_that_wait_for_the_bucket_hold_no_place() {
    let mut rig = Rig::new(32).crowded();
    assert_eq!(rig.ask("a1 a2 a3 a4 a5 a6 a7 a8 a9"), "a1 a2 a3");
    let rounds = [(); 3].map(|()| rig.report(true, false));
    assert_eq!(rounds, ["a4 a5", "a6 a7", "a8 a9"]);
}

#[test]
fn only_a_query_that_has_not_begun_is_refused_and_only_while_a_querier_works() {
    let mut rig = Rig::full();
    let [mut tried, mut first, mut second, mut last] = ["a5", "a6", "a6", "a7"].map(|name| rig.call(name, false));
    let mut returning = ["a8"; 3].map(|name| rig.call(name, true));
    assert_eq!(rig.events(), "a5 a8 a8");
    assert!(!rig.is_refused(&mut tried) && !rig.is_refused(&mut returning[2]));
    assert!(rig.is_refused(&mut first) && rig.is_refused(&mut second));
    assert_eq!(rig.state.metrics.discarded.get_or_create(&user("a")).get(), 1);

    let sick = pb::WorkerReady { slots: 2, admission_permits: 16, is_well: Some(false), ..Default::default() };
    rig.state.ready(rig.worker, sick, rig.now);
    assert!(!rig.is_refused(&mut last) && rig.state.waits_to_begin(last.0));
    rig.finish("a5");
    assert!(tried.1.try_recv().unwrap().unwrap().has_begun);
}

#[test]
fn a_cancelled_query_passes_its_place_on() {
    let mut rig = Rig::new(16).crowded();
    assert_eq!(rig.ask("a1 a2 a3"), "a1 a2 a3");
    let (queued, _) = rig.call("a4", true);
    assert_eq!(rig.ask("a5"), "");
    let may_begin = |rig: &Rig| rig.state.queue.get(queued + 1).unwrap().query.is_admitted();
    assert!(!may_begin(&rig));
    rig.state.cancel("a", queued, rig.now);
    assert!(may_begin(&rig));
}

/// Each query has a task that is too large, and then four parts. The parts come only after the next task has ended.
#[test]
fn few_queries_of_a_dashboard_or_a_crowd_are_under_way_and_all_end() {
    for queries in [5, 30, 200] {
        let mut rig = Rig::new(16);
        let mut calls: Vec<_> = (0..queries).map(|n| (format!("a{n}"), rig.call(&format!("a{n}"), false))).collect();
        let (mut finished, mut dividing) = (BTreeMap::<String, u32>::new(), None::<(String, bool)>);
        loop {
            rig.events();
            let divided = dividing.take();
            if let Some((&number, name)) = rig.running.first_key_value() {
                let name = name.clone();
                let count = finished.entry(name.clone()).or_default();
                *count += 1;
                if *count == 1 {
                    rig.divide(&name);
                    let (_, (_, outcome)) = calls.iter_mut().find(|(_, call)| call.0 == number).unwrap();
                    dividing = Some((name, outcome.try_recv().unwrap().unwrap().has_begun));
                } else {
                    rig.finish(&name);
                }
            } else if divided.is_none() {
                break;
            }
            if let Some((name, has_begun)) = divided {
                (0..4).for_each(|_| drop(rig.call(&name, has_begun)));
            }
            // The last few are no crowd, and are tried too.
            if queries - finished.len() > 16 {
                let under_way = finished.values().filter(|&&count| count < 5).count();
                assert!(under_way <= 6, "{under_way} of {queries} for four places and two trials");
            }
        }
        assert_eq!(finished.into_values().collect::<Vec<_>>(), vec![5; queries]);
    }
}
