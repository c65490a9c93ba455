//! Clusters in which something happens, each with its verdict.

use std::{collections::BTreeMap, time::Duration};

use skald_ring::{COMPACTOR_RING, HEALTH_RING, INGESTER_RING, Incarnation, Instance, RingConfig, Rings, State};

use super::{
    ClusterState::{Changing, Failing, Ok},
    fault::{CAUSES_FIRST, Fault},
    *,
};
use crate::{Dependency, ProcessHealth, ProcessIdentity, Work};

const NAMES: [&str; 11] = [
    "query-frontend-0",
    "distributor-0",
    "distributor-1",
    "ingester-0",
    "ingester-1",
    "ingester-2",
    "querier-0",
    "querier-1",
    "query-scheduler-0",
    "index-gateway-0",
    "compactor-0",
];

struct Running {
    records: Vec<(&'static str, Instance)>,
    description: Option<Description>,
}

/// The first of [`NAMES`] observes.
struct Cluster {
    rings: Rings,
    running: BTreeMap<String, Running>,
    now_ms: u64,
    runs: u64,
}

impl Cluster {
    fn new() -> Self {
        let mut cluster = Self { rings: Rings::new(), running: BTreeMap::new(), now_ms: 1_000_000, runs: 0 };
        NAMES.iter().for_each(|name| cluster.start(name));
        cluster.pass(600);
        cluster
    }

    fn start(&mut self, name: &str) {
        self.runs += 1;
        let (run, role) =
            (Incarnation { started_ms: self.now_ms, random: self.runs }, name.rsplit_once('-').unwrap().0);
        let (addr, version) = ("a:1".to_owned(), "1.5.0".to_owned());
        let identity =
            ProcessIdentity { name: name.to_owned(), roles: Roles::named([role]), addr, zone: String::new(), version };
        let mut health = ProcessHealth::new(Timing::new(Duration::from_secs(60)));
        if role == "querier" {
            health.add_work(Work::Tasks, &[]);
        }
        let mut records = vec![(HEALTH_RING, health.report(true).to_record(run, &identity))];
        for (_, ring) in [("ingester", INGESTER_RING), ("compactor", COMPACTOR_RING)].iter().filter(|it| it.0 == role) {
            records.push((
                ring,
                Instance { incarnation: Some(run), state: State::Active, ..Instance::new(ring, name, "a:1") },
            ));
        }
        self.running.insert(name.to_owned(), Running { records, description: Some(Description::default()) });
        self.pass(1);
    }

    fn pass(&mut self, seconds: u64) {
        self.now_ms += seconds * 1000;
        for (ring, record) in self.running.values().flat_map(|running| &running.records) {
            self.rings.update(ring, record.clone(), self.now_ms).unwrap();
        }
    }

    fn kill(&mut self, name: &str) -> Running {
        self.running.remove(name).unwrap()
    }

    fn stop(&mut self, name: &str) {
        for (ring, record) in self.kill(name).records {
            let state = if ring == INGESTER_RING { State::Leaving } else { State::Left };
            self.rings.update(ring, Instance { state, ..record }, self.now_ms).unwrap();
        }
    }

    fn describe(&mut self, name: &str) -> &mut Description {
        self.running.get_mut(name).unwrap().description.as_mut().unwrap()
    }

    fn fail(&mut self, names: &[&str], dependency: Dependency) {
        names
            .iter()
            .for_each(|name| self.describe(name).failures.push((dependency.name().to_owned(), "why".to_owned())));
    }

    fn status(&self) -> ClusterStatus {
        let own = self.running[NAMES[0]].records[0].1.clone();
        let own_run = own.incarnation.unwrap();
        let members = Member::all(&self.rings, own, self.now_ms).into_iter().map(|member| {
            let running = self.running.values().find(|it| it.records[0].1.incarnation == member.instance.incarnation);
            (member, running.and_then(|running| running.description.clone()))
        });
        let ring =
            RingConfig { replication_factor: 3, heartbeat_timeout: Duration::from_secs(60), zone_awareness: false };
        Observations { own: own_run, members: members.collect(), ring, zone_problem: None }.status()
    }

    #[track_caller]
    fn expect(&self, state: ClusterState, verdict: &str) {
        let status = self.status();
        assert_eq!((status.state, &*status.verdict), (state, verdict));
    }

    #[track_caller]
    fn expect_ok(&self) {
        self.expect(Ok, "All 11 processes are ready, and none reports a problem.");
    }
}

#[test]
fn a_crash_is_named_until_the_process_is_back() {
    let mut cluster = Cluster::new();
    cluster.expect_ok();
    cluster.kill("ingester-1");
    cluster.pass(20);
    cluster.expect(Changing, "Nothing fails so far, but ingester-1 is silent.");
    cluster.pass(11);
    cluster.expect(
        Failing,
        "ingester-1 cannot be reached (no heartbeat for 31 s), so some lines have fewer replicas, which users do not notice \
         yet; see SkaldIngesterUnhealthy in the runbooks.",
    );
    assert_eq!(cluster.status().processes[0].name, "ingester-1");
    cluster.start("ingester-1");
    cluster.expect_ok();
}

#[test]
fn a_new_name_replaces_one_process_without_a_wal() {
    let mut cluster = Cluster::new();
    for name in ["querier-0", "querier-1", "ingester-0"] {
        cluster.kill(name);
    }
    cluster.pass(40);
    cluster.start("querier-7");
    cluster.start("ingester-7");
    let failing = cluster.status().processes.into_iter().filter(|row| row.is_failing).map(|row| row.roles.concat());
    assert_eq!(Vec::from_iter(failing), ["ingester", "querier"]);
    cluster.start("querier-8");
    cluster.rings.forget(INGESTER_RING, "ingester-0", cluster.now_ms);
    cluster.expect_ok();
}

#[test]
fn a_replaced_process_stays_replaced() {
    for is_surge in [false, true] {
        let mut cluster = Cluster::new();
        if is_surge {
            cluster.start("querier-7");
            cluster.pass(30);
        }
        cluster.kill("querier-0");
        cluster.pass(10);
        if !is_surge {
            cluster.start("querier-7");
        }
        cluster.pass(40);
        cluster.expect_ok();
        cluster.stop("querier-7");
        cluster.pass(1);
        assert_eq!(cluster.status().state, Ok);
        cluster.start("querier-7");
        cluster.expect_ok();
    }
}

#[test]
fn a_process_that_has_closed_its_ports_to_stop_is_no_fault() {
    let mut cluster = Cluster::new();
    let running = cluster.running.get_mut("distributor-0").unwrap();
    (running.records[0].1.token, running.description) = (0, None);
    cluster.pass(1);
    cluster.expect(Changing, "Nothing fails so far, but distributor-0 is not ready.");
}

#[test]
fn a_crash_loop_is_a_fault_until_the_process_keeps_running() {
    let mut cluster = Cluster::new();
    for _ in 0..3 {
        assert_eq!(cluster.status().state, Ok);
        cluster.kill("compactor-0");
        cluster.pass(5);
        cluster.start("compactor-0");
    }
    assert!(cluster.status().verdict.starts_with("compactor-0 cannot stay running (3 crashes within 5 min)"));
    cluster.pass(60);
    cluster.expect_ok();
}

#[test]
fn symptoms_lead_to_a_process_that_has_just_gone() {
    let mut cluster = Cluster::new();
    cluster.kill("query-scheduler-0");
    cluster.pass(10);
    cluster.fail(&["query-frontend-0"], Dependency::Schedulers);
    assert!(
        cluster
            .status()
            .verdict
            .starts_with("query-scheduler-0 cannot be reached (no heartbeat for 10 s), so queries fail")
    );
    cluster.start("query-scheduler-0");
    cluster.stop("query-scheduler-0");
    assert!(cluster.status().verdict.starts_with("No process runs the query-scheduler, so queries fail"));
}

#[test]
fn unready_processes_take_no_requests() {
    let mut cluster = Cluster::new();
    for name in ["distributor-0", "distributor-1"] {
        cluster.fail(&[name], Dependency::BucketReads);
        cluster.describe(name).unready = Some("no bucket".to_owned());
    }
    assert!(cluster.status().verdict.contains("(why), so pushes fail; "));
}

#[test]
fn a_name_stays_one_line_of_text() {
    let mut cluster = Cluster::new();
    cluster.running.get_mut("querier-0").unwrap().records[0].1.process.as_mut().unwrap().name =
        "q\u{1b}[31m\nfine".to_owned();
    cluster.fail(&["querier-0"], Dependency::Ingesters);
    cluster.pass(1);
    assert!(cluster.status().verdict.starts_with("q [31m fine cannot "));
}

#[test]
fn the_restart_of_a_peer_replaces_nobody() {
    let mut cluster = Cluster::new();
    cluster.kill("querier-0");
    cluster.pass(40);
    cluster.stop("querier-1");
    cluster.start("querier-1");
    assert!(cluster.status().verdict.starts_with("querier-0 cannot be reached"));
}

#[test]
fn a_restart_is_no_fault_until_it_takes_too_long() {
    for name in &NAMES[1..] {
        let mut cluster = Cluster::new();
        cluster.stop(name);
        cluster.pass(55);
        assert_ne!(cluster.status().state, Failing, "{name}");
        cluster.start(name);
        cluster.describe(name).unready = Some("waiting\n".to_owned());
        cluster.pass(55);
        cluster.expect(Changing, &format!("Nothing fails so far, but {name} is starting."));
        cluster.pass(10);
        assert!(cluster.status().verdict.starts_with(&format!("{name} cannot become ready (waiting), so ")));
    }
}

#[test]
fn a_stopped_role_is_missed() {
    let mut cluster = Cluster::new();
    cluster.stop("compactor-0");
    cluster.pass(1);
    cluster.expect(Changing, "Nothing fails so far, but no process runs the compactor at the moment.");
    cluster.pass(60);
    cluster
        .expect(Failing, "No process runs the compactor, so compaction waits; see SkaldComponentDown in the runbooks.");
    assert_eq!(cluster.status().missing_roles, ["compactor"]);
}

#[test]
fn an_ingester_that_left_with_everything_flushed_is_missed() {
    let mut cluster = Cluster::new();
    for (ring, record) in cluster.kill("ingester-2").records {
        cluster.rings.update(ring, Instance { state: State::Left, ..record }, cluster.now_ms).unwrap();
    }
    cluster.pass(55);
    assert_eq!(cluster.status().state, Changing);
    cluster.pass(10);
    cluster.expect(
        Failing,
        "The ring has 2 of the 3 ingesters that common.replication_factor needs since ingester-2 left, so some lines have \
         fewer replicas, which users do not notice yet; see SkaldIngesterUnhealthy in the runbooks.",
    );
    cluster.start("ingester-2");
    cluster.expect_ok();
}

#[test]
fn an_ingester_that_stopped_with_unflushed_lines_is_missed() {
    let mut cluster = Cluster::new();
    cluster.stop("ingester-2");
    cluster.pass(61);
    assert!(
        cluster
            .status()
            .verdict
            .starts_with("ingester-2 cannot be reached (it stopped 61 s ago, and has not come back)")
    );
}

#[test]
fn a_crashed_role_is_still_missed_when_its_process_is_forgotten() {
    let mut cluster = Cluster::new();
    let records = cluster.kill("compactor-0").records;
    cluster.pass(600);
    records.iter().for_each(|(ring, record)| _ = cluster.rings.forget(ring, &record.id, cluster.now_ms));
    assert!(cluster.status().verdict.starts_with("No process runs the compactor"));
}

#[test]
fn the_verdict_names_the_cause_and_not_its_consequences() {
    let mut cluster = Cluster::new();
    cluster.fail(&["query-frontend-0"], Dependency::Schedulers);
    cluster.fail(&["querier-0", "querier-1"], Dependency::IndexGateways);
    cluster.fail(&["ingester-0", "ingester-1", "ingester-2", "compactor-0"], Dependency::BucketWrites);
    cluster.fail(&["querier-0", "querier-1", "index-gateway-0", "compactor-0"], Dependency::BucketReads);
    cluster.expect(
        Failing,
        "compactor-0, index-gateway-0, querier-0 and 1 more cannot read the object store (why), and there are further \
         faults, so queries fail, compaction waits and new lines stay in the WAL until its disk is full; see \
         SkaldDependencyFails in the runbooks.",
    );
}

#[test]
fn a_mild_fault_does_not_hide_an_outage() {
    let mild: [fn(&mut Cluster); 5] = [
        |cluster| _ = cluster.kill("querier-0"),
        |cluster| _ = cluster.kill("compactor-0"),
        |cluster| cluster.stop("compactor-0"),
        |cluster| cluster.fail(&["querier-0"], Dependency::Clock),
        |cluster| cluster.fail(&["ingester-1"], Dependency::WalDisk),
    ];
    for (names, dependency) in [
        (&["index-gateway-0"][..], Dependency::BucketReads),
        (&["ingester-0", "ingester-2"], Dependency::WalDisk),
        (&["distributor-0", "distributor-1"], Dependency::Ingesters),
        (&["query-frontend-0"], Dependency::Schedulers),
    ] {
        for cause in mild {
            let mut cluster = Cluster::new();
            cause(&mut cluster);
            cluster.pass(70);
            cluster.fail(names, dependency);
            let verdict = cluster.status().verdict;
            let predicate = Fault::Dependency(dependency).predicate();
            assert!(verdict.starts_with(names[0]) && verdict.contains(predicate), "{verdict}");
        }
    }
}

#[test]
fn a_fault_is_not_blamed_for_the_consequences_of_another() {
    let mut cluster = Cluster::new();
    cluster.fail(&["querier-0"], Dependency::Clock);
    cluster.fail(&["compactor-0"], Dependency::BucketWrites);
    assert!(cluster.status().verdict.contains("the time (why), and there are further faults, so compaction waits; "));
}

#[test]
fn what_users_notice_depends_on_the_peers() {
    for (names, dependency, consequence) in [
        (&["distributor-0"][..], Dependency::Ingesters, "other processes do the work, and users should notice little"),
        (&["distributor-0", "distributor-1"], Dependency::Ingesters, "pushes fail"),
        (&["ingester-0"], Dependency::WalDisk, "some lines have fewer replicas, which users do not notice yet"),
        (&["ingester-0", "ingester-2"], Dependency::WalDisk, "pushes can fail"),
        (&["query-frontend-0"], Dependency::Schedulers, "queries fail"),
        (&["index-gateway-0"], Dependency::BucketReads, "queries of flushed lines fail"),
    ] {
        let mut cluster = Cluster::new();
        cluster.fail(names, dependency);
        let verdict = cluster.status().verdict;
        assert!(verdict.contains(&format!("(why), so {consequence}; see ")), "{verdict}");
    }
}

#[test]
fn failing_flushes_are_a_fault_unless_a_dependency_explains_them() {
    let mut cluster = Cluster::new();
    cluster.describe("ingester-1").flush_failure = Some("it is full".to_owned());
    let verdict = cluster.status().verdict;
    let start = "ingester-1 cannot flush (it is full), so new lines stay in the WAL until its disk is full; see ";
    assert!(verdict.starts_with(start) && verdict.to_lowercase().contains("skaldingesterflushesfail"), "{verdict}");
    cluster.fail(&["ingester-1"], Dependency::BucketWrites);
    assert_eq!(cluster.status().processes[0].problems, ["cannot write to the object store (why)"]);
}

#[test]
fn every_dependency_has_a_verdict_that_names_its_process() {
    for dependency in Dependency::ALL {
        let mut cluster = Cluster::new();
        cluster.fail(&["querier-1"], dependency);
        let status = cluster.status();
        assert!(status.state == Failing && status.verdict.starts_with("querier-1 cannot "), "{status:?}");
    }
}

#[test]
fn every_section_is_in_the_runbooks() {
    let runbooks = include_str!("../../../../../docs/runbooks.md");
    for (fault, roles) in CAUSES_FIRST.iter().flat_map(|fault| [(fault, Roles::ALL), (fault, Roles::QUERIER)]) {
        assert!(runbooks.contains(&format!("\n### {}\n", fault.runbook(roles))), "{fault:?}");
    }
}

#[test]
fn a_querier_that_is_only_slow_is_no_fault() {
    let mut cluster = Cluster::new();
    cluster.describe("query-scheduler-0").avoided = vec![("querier-1".to_owned(), false)];
    cluster.expect_ok();
    assert!(cluster.status().processes.iter().any(|row| row.name == "querier-1" && row.problems.len() == 1));
    cluster.describe("query-scheduler-0").avoided = vec![("querier-1".to_owned(), true)];
    assert_eq!(cluster.status().runbook.as_deref(), Some("SkaldQuerierIsAvoided"));
}

#[test]
fn a_process_that_reaches_nobody_suspects_itself() {
    let mut cluster = Cluster::new();
    NAMES[1..].iter().for_each(|name| _ = cluster.kill(name));
    cluster.pass(40);
    assert!(cluster.status().verdict.starts_with("query-frontend-0, which serves this page, reaches no other process"));
}

#[test]
fn processes_of_the_last_release_have_rows() {
    let mut cluster = Cluster::new();
    for name in ["querier-0", "compactor-0"] {
        let running = cluster.running.get_mut(name).unwrap();
        let record = &mut running.records[0].1;
        (record.process, record.addr, record.version, running.description) = (None, String::new(), String::new(), None);
    }
    cluster.pass(1);
    cluster.expect_ok();
    let rows = cluster.status().processes;
    for (name, role) in [("unknown", "querier"), ("compactor-0", "compactor")] {
        assert!(rows.iter().any(|row| row.name == name && row.roles == [role] && row.problems.is_empty()), "{rows:?}");
    }
}
