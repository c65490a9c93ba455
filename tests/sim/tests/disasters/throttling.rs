//! A bucket that limits the rate of requests, and a tenant that asks for far more than it serves.

use std::{future::ready, sync::Arc, time::Duration};

use anyhow::{Result, ensure};
use parking_lot::Mutex;
use skald_blob::{BlobError, Pacer};
use tokio::time::Instant;

use crate::{
    client::Query,
    cluster::Cluster,
    coverage::Coverage,
    environment::{COLLECTED_AFTER, Role},
    fault::Fault,
    line::TENANTS,
    process::TICK,
    question::Question,
    scenario::Scenario,
};

/// The bucket serves one request in this time.
const REQUEST_INTERVAL: Duration = Duration::from_millis(100);
const REFUSAL: &str = "throttled requests";

/// Several times the slots of a querier.
const GREEDY_QUERIES: usize = 20;
const RULE_DUE: Duration = Duration::from_secs(3);

/// The limit, behind the pacer that the program has in front of every real bucket.
#[derive(Clone, Default)]
pub(crate) struct RateLimit {
    pacer: Pacer,
    served_at: Arc<Mutex<Option<Instant>>>,
}

impl RateLimit {
    /// Returns when the bucket takes a request.
    pub(crate) async fn pass(self, coverage: Coverage) {
        let Self { pacer, served_at } = self;
        let request = move |_, _| {
            let mut served_at = served_at.lock();
            if served_at.is_some_and(|at| at.elapsed() < REQUEST_INTERVAL) {
                coverage.note(REFUSAL);
                return ready(Err(BlobError::Throttled { key: String::new(), reason: "SlowDown".to_owned() }));
            }
            *served_at = Some(Instant::now());
            ready(Ok(()))
        };
        pacer.read("", None, request).await.expect("a throttled read waits");
    }
}

#[test]
fn rules_are_on_time_beside_a_greedy_tenant() -> Result<()> {
    let [greedy, modest] = TENANTS;
    let mut cluster = Cluster::start(0, Scenario::plain())?;
    let environment = cluster.environment.clone();
    cluster.client.tenants = vec![greedy];
    for _ in 0..5 {
        cluster.client.push_many_days_next();
        cluster.run_for(Duration::from_secs(3))?;
    }
    cluster.client.tenants = vec![modest];
    cluster.run_for(Duration::from_secs(2))?;
    cluster.rest(COLLECTED_AFTER)?;
    // It has nothing cached then.
    cluster.restart(Role::Querier(0))?;
    cluster.client.allow_failures(false);

    environment.begin(Fault::Throttling);
    let flood = (0..GREEDY_QUERIES).map(|_| cluster.ask(Question::all_lines(&environment, greedy)));
    let flood = flood.collect::<Result<Vec<_>>>()?;
    cluster.rest(REQUEST_INTERVAL * 5)?;
    let rule = cluster.ask(Question::rule(&environment, modest))?;
    let due = environment.elapsed() + RULE_DUE;
    while !rule.is_finished() {
        ensure!(environment.elapsed() < due, "the rule is late");
        cluster.rest(TICK)?;
    }
    ensure!(cluster.client.check(rule)?.is_ok_and(|series| series > 0), "the rule sees no lines");
    ensure!(!flood.iter().any(Query::is_finished), "the rule has waited for the other tenant");

    environment.end(Fault::Throttling);
    cluster.run_until("the greedy tenant's answers", |_| flood.iter().all(Query::is_finished))?;
    flood.into_iter().try_for_each(|query| cluster.client.check(query).map(drop))?;
    ensure!(environment.coverage.finish().contains_key(REFUSAL), "nothing was throttled");
    Ok(())
}
