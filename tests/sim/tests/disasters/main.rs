//! Seeded simulation of the real services. Every kind of query gets the answer of a plain list of lines, or fails and
//! says why.
//!
//! Unlike the simulation of the protocol in this crate's library, it models no service. Lines enter through a real
//! distributor's push route, pass real WALs on simulated disks, and leave through a real frontend's query routes. That
//! costs more time per history, so each has a single disaster, or a single period of faults.
//!
//! - `scenario`: retention rules, deletes, demoted labels, retries, memory sections, summaries, the results cache,
//!   the thresholds for fetching, and distributors that send only a quorum of copies.
//! - `disaster`: volumes and buckets that are put back, damaged files, damaged and unreadable objects, and reused addresses.
//! - `fault`: sick processes, wrong clocks and full disks. `history`: the steps around either. `seeded`: the tests.
//! - `partition`: three zones whose links fail. `progress`: what must still succeed, and how soon.
//!   `alerting`: the rulers' connections, and their Alertmanager.
//! - `throttling`: a bucket with a rate limit, and a greedy tenant. `brownout`: one that is slow or fails at random.
//! - `large_ring`: nine to twelve ingesters in unequal zones, which join, fail in pairs and leave.
//! - `forgetting`: a bucket that loses its last writes in a power cut.
//! - `omissions`: the situations in which an answer may lack lines, and must warn.
//! - `refreshes`: pushes, flushes and removals during the lookups of the results cache.
//! - `mistakes`: changes of retention that are taken back.
//! - `client`: pushes, deletes and queries. `question` checks each answer against the `reference`, a list of `line`s.
//! - `cluster`: starts, kills and runs the processes. `roles` assembles their services from an `environment`.
//! - `process`, `network`, `http`, `storage`: the simulated infrastructure. `coverage`: what the histories have reached.
//!
//! A failure prints its seed, and `SKALD_SIM_SEED=<seed>` reruns that history alone with the services' logs. Queriers,
//! frontends and rulers work on real threads, so a failure may need several runs to appear again.

mod alerting;
mod brownout;
mod client;
mod cluster;
mod coverage;
mod disaster;
mod environment;
mod fault;
mod forgetting;
mod history;
mod http;
mod large_ring;
mod line;
mod mistakes;
mod network;
mod omissions;
mod partition;
mod process;
mod progress;
mod question;
mod reference;
mod refreshes;
mod roles;
mod scenario;
mod seeded;
mod storage;
mod throttling;

use std::time::Duration;

use anyhow::{Result, ensure};

use crate::{
    cluster::Cluster,
    disaster::Disaster,
    environment::FLUSHED_AFTER,
    line::{Filter, TENANTS},
    question::{Kind, Question},
    reference::Removal,
    scenario::Scenario,
};

/// The program's allocator for small blocks. The C library's would take a tenth of these tests' time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Shows that the check of answers can fail.
#[test]
fn calls_that_name_nobody_are_caught() -> Result<()> {
    let mut cluster = Cluster::start(0, Scenario::plain())?;
    cluster.environment.network.ignore_callees();
    let verdict = format!("{:?}", Disaster::AddressReused.strike(&mut cluster));
    ensure!(verdict.contains("lacks acknowledged lines"), "{verdict}");
    Ok(())
}

/// Shows that it can fail for every kind of query: the cluster never hears of a delete request that the reference has.
#[test]
fn every_kind_of_query_notices_hidden_lines() -> Result<()> {
    let mut cluster = Cluster::start(0, Scenario::plain())?;
    cluster.run_for(Duration::from_secs(15))?;
    cluster.rest(FLUSHED_AFTER * 4)?;
    let environment = cluster.environment.clone();
    let (tenant, now) = (TENANTS[0], environment.clock.now_ns());
    let removal = Removal { tenant, filter: Filter::default(), times: 0..now, is_cutoff: false };
    let number = cluster.client.reference.add_removal(removal, now);
    cluster.client.reference.acknowledge_removal(number, now);
    for kind in Kind::all(&environment) {
        let verdict = format!("{:?}", cluster.ask_at_rest(vec![Question::unfiltered(&environment, tenant, kind)]));
        ensure!(verdict.contains("it has hidden lines"), "{kind:?}: {verdict}");
    }
    Ok(())
}
