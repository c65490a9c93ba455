//! Scripts and properties of processes that probe, and exchange reports, once a second.

use std::{collections::BTreeSet, time::Duration};

use proptest::prelude::*;
use skald_ring::{
    HEALTH_RING,
    Health::{Sick, Unknown, Well},
    INGESTER_RING, Incarnation, Instance, RingConfig, Rings, State, decode,
};

use crate::{
    ClockFault,
    Dependency::{
        self, BucketReads, BucketWrites, Clock, Frontends, Gossip, Ingesters, Kafka, Receivers, Relay, WalDisk,
    },
    ProcessHealth, Replicas, Report, Timing, Work,
    dependency::Dependencies,
};

fn timing() -> Timing {
    Timing::new(Duration::from_secs(60))
}

struct Cluster {
    processes: [ProcessHealth; 3],
    now: Duration,
}

impl Cluster {
    fn new() -> Self {
        let process = |()| {
            let mut process = ProcessHealth::new(timing());
            process.add_work(Work::Flushes, &[BucketWrites]);
            process.add_work(Work::Tasks, &[Gossip, Ingesters, BucketReads]);
            process.add_work(Work::Rules, &[Gossip, Ingesters, BucketReads, Frontends, Relay]);
            process
        };
        Self { processes: [(); 3].map(process), now: Duration::ZERO }
    }

    /// Reports take a second to arrive.
    fn run(&mut self, seconds: u64, faults: [&[Dependency]; 3]) {
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            let reports = self.processes.each_ref().map(|process| process.report(process.ready().is_ok()));
            for (index, process) in self.processes.iter_mut().enumerate() {
                for dependency in Dependency::ALL {
                    let result = if faults[index].contains(&dependency) { Err("down".to_owned()) } else { Ok(()) };
                    process.record(dependency, result, self.now);
                }
                process.compare(&[reports[(index + 1) % 3], reports[(index + 2) % 3]], self.now);
            }
        }
    }

    fn ready(&self) -> [bool; 3] {
        self.processes.each_ref().map(|process| process.ready().is_ok())
    }
}

#[test]
fn work_goes_to_those_that_are_best_off() {
    // The faults, who is ready, and the health for tasks and for rules.
    let cases: [([&[Dependency]; 3], _, _, _); 8] = [
        ([&[Ingesters], &[], &[]], [false, true, true], [Sick, Well, Well], [Sick, Well, Well]),
        ([&[BucketWrites], &[], &[]], [false, true, true], [Well; 3], [Well; 3]),
        ([&[BucketReads]; 3], [true; 3], [Sick; 3], [Unknown; 3]),
        (
            [&[BucketReads, Ingesters], &[BucketReads], &[BucketReads]],
            [false, true, true],
            [Sick, Well, Well],
            [Sick, Well, Well],
        ),
        ([&[Ingesters], &[BucketReads], &[]], [false, false, true], [Sick, Sick, Well], [Sick, Sick, Well]),
        ([&[Gossip]; 3], [false; 3], [Sick; 3], [Sick; 3]),
        ([&[Receivers], &[], &[]], [true; 3], [Well; 3], [Well; 3]),
        ([&[Receivers, Relay], &[Frontends], &[]], [true; 3], [Well; 3], [Sick, Sick, Well]),
    ];
    for (faults, ready, tasks, rules) in cases {
        let mut cluster = Cluster::new();
        cluster.run(15, faults);
        let health = |work| cluster.processes.each_ref().map(|process| process.health(work));
        assert_eq!((cluster.ready(), health(Work::Tasks), health(Work::Rules)), (ready, tasks, rules), "{faults:?}");
    }
}

#[test]
fn only_a_ready_peer_with_the_same_roles_takes_requests() {
    let equal = Cluster::new().processes[0].report(true);
    for (peers, expect) in [
        (vec![], Ok(())),
        (vec![Report { is_ready: false, ..equal }], Ok(())),
        (vec![Report { works: Work::Tasks.bit(), ..equal }], Ok(())),
        (vec![equal], Err("calls to the ingesters fail: down\nObject store not ready: down".to_owned())),
    ] {
        let [mut process, ..] = Cluster::new().processes;
        for now in (0..20).map(Duration::from_secs) {
            for dependency in [Ingesters, BucketReads, BucketWrites] {
                process.record(dependency, Err("down".to_owned()), now);
            }
            process.compare(&peers, now);
        }
        assert_eq!(process.ready(), expect, "{peers:?}");
    }
}

#[test]
fn each_relapse_doubles_the_time_to_recover() {
    let mut cluster = Cluster::new();
    for (quiet, recovery) in [(0, 10), (0, 20), (200, 40), (0, 80), (0, 120), (0, 120), (300, 10)] {
        cluster.run(quiet, [&[]; 3]);
        cluster.run(15, [&[Ingesters], &[], &[]]);
        cluster.run(recovery, [&[]; 3]);
        assert!(!cluster.ready()[0] && cluster.processes[0].next_probe(Ingesters).is_some(), "{recovery}");
        cluster.run(1, [&[]; 3]);
        assert!(cluster.ready()[0] && cluster.processes[0].next_probe(Ingesters).is_none(), "{recovery}");
    }
}

#[test]
fn relapses_do_not_lengthen_an_outage_of_all_processes() {
    for (others, recoveries) in [(&[Gossip][..], [10, 10, 10]), (&[], [10, 20, 40])] {
        let mut cluster = Cluster::new();
        for recovery in recoveries {
            cluster.run(15, [&[Gossip], others, others]);
            cluster.run(recovery, [&[]; 3]);
            assert!(!cluster.ready()[0], "{others:?}");
            cluster.run(1, [&[]; 3]);
            assert_eq!(cluster.ready(), [true; 3], "{others:?}");
        }
    }
}

#[test]
fn short_failures_move_nothing_in_either_direction() {
    let mut cluster = Cluster::new();
    cluster.run(15, [&[Ingesters], &[], &[]]);
    for second in 0..100 {
        let others: &[Dependency] = if second % 8 == 7 { &[] } else { &[Ingesters] };
        cluster.run(1, [&[Ingesters], others, others]);
        assert_eq!(cluster.ready(), [false, true, true]);
    }
}

#[test]
fn only_a_peer_without_recent_trouble_takes_the_work_of_the_bucket() {
    let mut cluster = Cluster::new();
    cluster.run(1, [&[BucketReads]; 3]);
    for second in 0..200 {
        // One peer passes its probes with retries, and the other fails one now and then.
        cluster.processes[1].record_trouble(BucketReads, cluster.now);
        cluster.run(1, [&[BucketReads], &[], if second % 50 == 49 { &[BucketReads] } else { &[] }]);
        assert_eq!(cluster.ready(), [true; 3]);
        assert_ne!(cluster.processes[0].health(Work::Rules), Sick);
    }
    cluster.run(70, [&[BucketReads], &[], &[]]);
    assert_eq!(cluster.ready(), [false, true, true]);
}

#[test]
fn failed_calls_move_no_work_while_most_gateways_suspect_the_bucket() {
    let report = |work: Work, is_suspecting: bool| {
        let mut process = ProcessHealth::new(timing());
        process.add_work(work, &[BucketReads]);
        if is_suspecting {
            process.record_trouble(BucketReads, Duration::ZERO);
        }
        process.report(true)
    };
    for (suspecting, is_ready) in [(0, false), (1, false), (2, true), (3, true)] {
        let mut peers = Vec::from_iter((0..3).map(|number| report(Work::Views, number < suspecting)));
        peers.push(report(Work::Queries, false));
        let mut frontend = ProcessHealth::new(timing());
        frontend.add_work(Work::Queries, &[Dependency::Schedulers]);
        for now in (0..30).map(Duration::from_secs) {
            frontend.record(Dependency::Schedulers, Err("down".to_owned()), now);
            frontend.compare(&peers, now);
        }
        assert_eq!(frontend.ready().is_ok(), is_ready, "{suspecting} of 3 gateways");
    }
}

#[test]
fn only_distributors_and_rulers_yield_for_a_clock_and_only_to_a_clear_majority() {
    use Work::{Flushes, Pushes, Rules, Tasks};
    // The work, whether a clear majority disagrees, whether the process stays ready, and the health for its last work.
    for case @ (works, is_outvoted, is_ready, health) in [
        (&[Pushes][..], true, false, Sick),
        (&[Pushes], false, true, Well),
        (&[Tasks, Rules], true, true, Sick),
        (&[Rules], false, true, Well),
        (&[Pushes, Flushes], true, true, Well),
        (&[Flushes, Pushes, Rules], true, true, Sick),
        (&[Tasks], true, true, Well),
    ] {
        let mut process = ProcessHealth::new(timing());
        for &work in works {
            process.add_work(work, if matches!(work, Pushes | Rules) { &[Clock] } else { &[BucketReads] });
        }
        // This is also how a peer of 1.4 looks, whatever its clock.
        let peer = process.report(true);
        for now in (0..70).map(Duration::from_secs) {
            process.record_clock(Err(ClockFault { others: 2, offset_ms: 720_000, is_outvoted }), now);
            process.record(WalDisk, Err("full".to_owned()), now);
            process.record(Kafka, Err("down".to_owned()), now);
            process.compare(&[peer], now);
        }
        assert_eq!((process.ready().is_ok(), process.health(works[works.len() - 1])), (is_ready, health), "{case:?}");
        assert_eq!(process.report(true).failing, Dependencies::of([Clock, WalDisk, Kafka]), "{case:?}");
    }
}

#[test]
fn a_majority_that_is_lost_for_a_moment_still_counts() {
    let mut process = ProcessHealth::new(timing());
    process.add_work(Work::Pushes, &[Clock]);
    let peer = process.report(true);
    for second in 0..40 {
        let now = Duration::from_secs(second);
        process.record_clock(Err(ClockFault { others: 2, offset_ms: 720_000, is_outvoted: second <= 20 }), now);
        process.compare(&[peer], now);
        assert_eq!(process.ready().is_err(), (13..28).contains(&second), "{second}");
    }
}

#[test]
fn a_rebalance_is_no_failure_of_kafka() {
    let mut process = ProcessHealth::new(timing());
    for second in 0..70 {
        process.record(Kafka, Err("not a member".to_owned()), Duration::from_secs(second));
        assert_eq!(process.failure(Kafka).is_some(), second >= 60);
    }
}

#[test]
fn the_dependencies_that_1_4_ignores_rank_lowest() {
    assert!(Dependency::ALL.is_sorted());
    assert!(Dependencies::of([Kafka, WalDisk, Clock]) < Dependencies::of([Receivers]));
}

fn faults() -> impl Strategy<Value = [Vec<Dependency>; 3]> {
    proptest::array::uniform3(proptest::sample::subsequence(vec![Ingesters, BucketReads, BucketWrites], 0..=3))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(skald_effort::cases(128)))]

    #[test]
    fn after_any_history_exactly_the_best_are_ready(history in proptest::collection::vec((1..25u64, faults()), 0..12), last in faults()) {
        let mut cluster = Cluster::new();
        for (seconds, faults) in &history {
            for _ in 0..*seconds {
                cluster.run(1, faults.each_ref().map(Vec::as_slice));
                prop_assert!(cluster.ready().contains(&true));
            }
        }
        cluster.run(130, last.each_ref().map(Vec::as_slice));
        // The lists begin with their worst fault.
        prop_assert_eq!(cluster.ready(), last.each_ref().map(|own| Some(own) == last.iter().min()));
    }

    #[test]
    fn a_common_outage_of_the_quorum_moves_no_rules(noticed in proptest::array::uniform3((0..4u64, 40..44u64))) {
        let mut cluster = Cluster::new();
        let health = |cluster: &Cluster| cluster.processes.each_ref().map(|process| process.health(Work::Rules));
        for second in 0..70 {
            cluster.run(1, noticed.map(|(from, to)| if (from..to).contains(&second) { &[Gossip][..] } else { &[] }));
            prop_assert!(!(health(&cluster).contains(&Sick) && health(&cluster).contains(&Well)), "{}", second);
        }
        prop_assert_eq!(health(&cluster), [Well; 3]);
    }

    #[test]
    fn a_common_outage_moves_neither_requests_nor_rules(noticed in proptest::array::uniform3((0..10u64, 40..50u64))) {
        let mut cluster = Cluster::new();
        for second in 0..80 {
            cluster.run(1, noticed.map(|(from, to)| if (from..to).contains(&second) { &[BucketReads][..] } else { &[] }));
            prop_assert_eq!(cluster.ready(), [true; 3]);
            prop_assert!(cluster.processes.iter().all(|process| process.health(Work::Rules) != Sick));
        }
    }
}

#[test]
fn reports_pass_through_the_ring_and_expire() {
    let mut cluster = Cluster::new();
    cluster.run(10, [&[BucketReads, Gossip]; 3]);
    cluster.run(1, [&[Ingesters]; 3]);
    let report = cluster.processes[0].report(true);
    let [author, reader] = [1, 2].map(|random| Incarnation { started_ms: 1, random });
    assert_eq!(report.to_record(author, &Default::default()).token, 0x0841_04ca, "other versions read these bits");
    for (state, own, age_ms, expect) in [
        (State::Active, reader, 30_000, vec![report]),
        (State::Active, reader, 30_001, vec![]),
        (State::Active, author, 0, vec![]),
        (State::Left, reader, 0, vec![]),
    ] {
        let sent = Rings::new()
            .update(HEALTH_RING, Instance { state, ..report.to_record(author, &Default::default()) }, 1)
            .unwrap();
        let mut rings = Rings::new();
        rings.merge(&decode(&sent.encode()).unwrap(), 1);
        assert_eq!(Report::of_peers(&rings, own, 1 + age_ms, &timing()), expect);
    }
}

#[test]
fn one_failed_replica_or_zone_is_no_failure() {
    // Ingesters are fine (+), unreachable (u), also silent (s), or also read-only (r). They take turns in three zones.
    for case @ (replication_factor, zone_awareness, ingesters, is_cut_off, fails) in [
        (3, false, "+", false, false),
        (3, false, "++s", false, false),
        (3, false, "+us", false, true),
        (3, false, "+ss", true, true),
        (3, false, "++++ss", false, false),
        (3, false, "++++uu", false, true),
        (3, false, "+ss+ss+ss", true, true),
        (3, true, "++u++u++s", false, false),
        (3, true, "+ss+ss", true, true),
        (3, false, "+++rrrr", false, false),
        (2, false, "+s", false, false),
        (2, false, "+u", false, true),
        (2, false, "ss", true, true),
        (2, true, "+ss", true, true),
        (1, false, "+ss", false, false),
        (1, false, "++u", false, true),
        (1, false, "s", true, true),
    ] {
        let (mut rings, ids) = (Rings::new(), ["0", "1", "2", "3", "4", "5", "6", "7", "8"]);
        let mut unreachable = BTreeSet::new();
        for (index, kind) in ingesters.chars().enumerate() {
            let instance = Instance::new(INGESTER_RING, ids[index], "");
            let read_only_since_ms = (kind == 'r').then_some(1);
            let instance =
                Instance { zone: ids[index % 3].to_owned(), registered_ms: 1, read_only_since_ms, ..instance };
            rings.update(INGESTER_RING, instance, if matches!(kind, 's' | 'r') { 1 } else { 30_000 }).unwrap();
            unreachable.extend((kind != '+').then_some(ids[index]));
        }
        let replicas =
            Replicas::new(&rings, 30_000, RingConfig { replication_factor, zone_awareness, ..RingConfig::default() });
        let silent = replicas.silent(timing().silence);
        let found = (replicas.lack_quorum_without(&silent), replicas.fail_without(&unreachable, &silent));
        assert_eq!(found, (is_cut_off, fails), "{case:?}");
    }
}
