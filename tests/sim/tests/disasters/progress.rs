//! The check of progress: every ready process answers pushes and queries soon, and every rule group alerts.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Result, ensure};

use crate::{
    alerting::{ALERTED_TENANT, GROUPS},
    cluster::Cluster,
    environment::{Environment, Role, SECOND},
    fault::Fault,
    http::Server,
    line::{Label, Line, Stream, TENANTS},
    partition::{Partition, Shape},
    question::{Kind, Metric, Question},
    scenario::Scenario,
};

/// Time that the cluster has to adapt to a fault.
const SETTLED_AFTER: Duration = Duration::from_secs(20);

/// The first seconds of that time, in each of which the frontends get queries.
const SETTLING_ROUNDS: u64 = 8;

/// Time for a round of pushes and queries. It is less than one call over a cut link takes.
const ANSWER_DUE: Duration = Duration::from_millis(1_900);

/// Enough rounds to meet a caller that tries a failed peer again every ten seconds.
pub(crate) const ROUNDS: usize = 6;

/// Time from a line to its alerts. The first one after a fault waits ten seconds for Alertmanager before it is relayed.
const ALERTS_DUE: Duration = Duration::from_secs(25);

/// The processes that get requests.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Balancer {
    Ready,
    /// A broken variant, as if no process noticed its faults.
    All,
}

/// Checks a cluster without faults. Each ruler must have a group, or its faults would not matter.
pub(crate) fn check_start(cluster: &mut Cluster) -> Result<()> {
    let senders = check(cluster, Balancer::Ready, 1)?;
    ensure!(senders.len() == cluster.environment.scenario.zones, "only {senders:?} have groups");
    Ok(())
}

/// Lets the cluster adapt to a fault that has just begun. Only a call starts probes, so each frontend gets a query for each
/// scheduler. A querier chooses its index gateway at random, so it takes several rounds until each has called each.
pub(crate) fn settle(cluster: &mut Cluster) -> Result<()> {
    for _ in 0..SETTLING_ROUNDS {
        for (_, server) in listed(cluster, Balancer::All, Role::Frontend)? {
            for _ in 0..cluster.environment.scenario.zones {
                cluster.client.ask_in_background(&server, any_question(&cluster.environment));
            }
        }
        cluster.run_for(Duration::from_secs(1))?;
    }
    cluster.run_for(SETTLED_AFTER.saturating_sub(Duration::from_secs(SETTLING_ROUNDS)))
}

/// A cheap query that needs the ingesters, an index gateway and the bucket.
fn any_question(environment: &Environment) -> Question {
    let kind = Kind::Graph(Metric::Count, Label::Pod, 10 * SECOND);
    Question::unfiltered(environment, environment.choose(&TENANTS), kind).uncached()
}

/// Fails with all that is late. Returns the rulers that have delivered alerts.
pub(crate) fn check(cluster: &mut Cluster, balancer: Balancer, rounds: usize) -> Result<BTreeSet<Role>> {
    let began = cluster.environment.elapsed();
    let stream = Stream { tenant: ALERTED_TENANT, app: format!("at-{}", began.as_millis()), pod: "p0".to_owned() };
    let mut stalls = Vec::new();
    for _ in 0..rounds {
        stalls.extend(round(cluster, balancer, &stream)?);
    }
    let missing = |cluster: &Cluster| GROUPS - cluster.alerting.senders(&stream.app).len();
    cluster
        .run_until("alerts", |cluster| missing(cluster) == 0 || cluster.environment.elapsed() >= began + ALERTS_DUE)?;
    if missing(cluster) > 0 {
        stalls.push(format!("{} alerts are late", missing(cluster)));
    }
    ensure!(stalls.is_empty(), "no progress from {began:?} on: {}", stalls.join("; "));
    Ok(cluster.alerting.senders(&stream.app).into_iter().collect())
}

/// Sends a push to each distributor and a query to each frontend. Returns what has not succeeded in time.
fn round(cluster: &mut Cluster, balancer: Balancer, stream: &Stream) -> Result<Vec<String>> {
    let environment = cluster.environment.clone();
    let (mut pushes, mut queries, mut stalls) = (Vec::new(), Vec::new(), Vec::new());
    for (role, server) in listed(cluster, balancer, Role::Distributor)? {
        let line = Line::new(&environment, cluster.client.reference.len(), stream, environment.clock.now_ns(), 1);
        pushes.push((role, line.number));
        cluster.client.push_lines(&server, vec![line]);
    }
    for (role, server) in listed(cluster, balancer, Role::Frontend)? {
        queries.push((role, cluster.client.ask(&server, any_question(&environment))));
    }
    cluster.run_for(ANSWER_DUE)?;
    let now = environment.elapsed();
    for (role, number) in pushes {
        if !cluster.client.reference.is_acknowledged(number) {
            stalls.push(format!("a push to {role:?} is not acknowledged at {now:?}"));
        }
    }
    for (role, query) in queries {
        let answer = if query.is_finished() { cluster.client.check(query)? } else { Err("it still runs".to_owned()) };
        stalls.extend(answer.err().map(|reason| format!("a query to {role:?} has no answer at {now:?}: {reason}")));
    }
    Ok(stalls)
}

/// The processes of a role that get requests. Those of the connected quorum must be among them.
fn listed(cluster: &Cluster, balancer: Balancer, role: fn(usize) -> Role) -> Result<Vec<(Role, Server)>> {
    let all = (0..cluster.environment.scenario.zones).map(role);
    let (listed, others): (Vec<_>, Vec<_>) = all.partition(|role| balancer == Balancer::All || cluster.is_ready(*role));
    ensure!(others.len() <= 1, "{others:?} are not ready at {:?}", cluster.environment.elapsed());
    Ok(listed.into_iter().filter_map(|role| Some((role, cluster.server(role)?))).collect())
}

/// Shows that each part of the check can fail.
#[test]
fn stalled_pushes_queries_and_alerts_are_caught() -> Result<()> {
    let mut cluster = Cluster::start(0, Scenario::with_zones(0))?;
    Partition { shape: Shape::CutOff, zone: 2 }.begin(&mut cluster)?;
    (0..3).for_each(|zone| cluster.environment.begin(Fault::NoAlertmanager(Role::Ruler(zone))));
    settle(&mut cluster)?;
    let verdict = check(&mut cluster, Balancer::All, 1).err().map(|error| format!("{error:#}")).unwrap_or_default();
    for stall in ["a push to Distributor(2)", "a query to Frontend(2)", "alerts are late"] {
        ensure!(verdict.contains(stall), "{verdict}");
    }
    ensure!(!verdict.contains("(0)") && !verdict.contains("(1)"), "the connected zones stall too: {verdict}");
    Ok(())
}
