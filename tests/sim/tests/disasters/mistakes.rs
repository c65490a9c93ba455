//! Random changes of retention that are taken back within a day. They hide lines at once, and cost none.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use futures::FutureExt;
use skald_catalog::{Catalog, SHARD_ZERO};
use skald_limits::LimitsTable;
use skald_retention::{Configured, RETENTION_DELAY, RetentionRecord};

use crate::{
    cluster::Cluster,
    coverage::Counts,
    disaster::Outlook,
    environment::{GRACE, Role},
    history,
    line::{Label, TENANTS},
    scenario::{Mistake, Scenario},
    seeded::run_all,
};

const HISTORIES: u64 = 6;
const MISTAKES_PER_HISTORY: usize = 2;

const HIDDEN: &str = "mistakes that hid lines";

#[test]
fn a_change_of_retention_that_is_taken_back_costs_no_line() {
    let history = |seed| with_mistakes(seed, RETENTION_DELAY, any_mistake);
    let Some(counts) = run_all(skald_effort::seeds(HISTORIES), history) else { return };
    assert!(counts.get(HIDDEN).is_some_and(|count| *count >= HISTORIES / 2), "{counts:?}");
}

/// Shows that the check can fail.
#[test]
fn without_the_delay_each_kind_of_mistake_costs_lines() {
    let mistakes: [fn(&Cluster) -> Mistake; 2] = [|_| Mistake::Period(Duration::from_secs(60)), |_| Mistake::Size(500)];
    for mistake in mistakes {
        let verdict = format!("{:?}", with_mistakes(1, Duration::ZERO, mistake));
        assert!(verdict.contains("lacks acknowledged lines"), "{verdict}");
    }
}

fn any_mistake(cluster: &Cluster) -> Mistake {
    let environment = &cluster.environment;
    let period = Duration::from_secs(environment.choose(&[3, 60, 3600, 24 * 3600]));
    let (label, value) = environment.choose(&[(Label::App, "a0"), (Label::App, "a1"), (Label::Pod, "p0")]);
    environment.choose(&[
        Mistake::Period(period),
        Mistake::Rule(label, value, period),
        Mistake::Size(environment.choose(&[1, 500, 1_500])),
        Mistake::NoRules(period),
    ])
}

fn with_mistakes(seed: u64, retention_delay: Duration, choose: fn(&Cluster) -> Mistake) -> Result<Counts> {
    let has_size_limit = seed % 3 == 2;
    let scenario = Scenario { retention_delay, has_size_limit, ..Scenario::for_faults(seed) };
    let mut cluster = history::warm_up(seed, scenario)?;
    skip_first_day(&mut cluster)?;
    for _ in 0..MISTAKES_PER_HISTORY {
        let mistake = choose(&cluster);
        make_and_undo(&mut cluster, mistake).with_context(|| format!("{mistake:?} in {scenario:?}"))?;
    }
    history::recover(cluster, Outlook::Heals).with_context(|| format!("{scenario:?}"))
}

/// A new cluster removes nothing for a day, whatever its settings are.
fn skip_first_day(cluster: &mut Cluster) -> Result<()> {
    let limits = LimitsTable::new(cluster.environment.scenario.limits(false));
    let record = RetentionRecord::settled(&Configured::new(&limits, 0)).encode();
    let catalog = Catalog::new(Arc::clone(&cluster.environment.bucket.0) as _, SHARD_ZERO);
    catalog.store_retention_record(&record).now_or_never().context("a bucket in memory")??;
    roll_out(cluster, None)
}

fn make_and_undo(cluster: &mut Cluster, mistake: Mistake) -> Result<()> {
    let before = count_lines(cluster)?;
    cluster.client.reference.begin_mistake(mistake, cluster.environment.clock.now_ns());
    roll_out(cluster, Some(mistake))?;
    // Long enough for an expiry, a cut, folds and a garbage collection.
    cluster.run_for(GRACE * 2)?;
    cluster.client.reference.settle_mistake(cluster.environment.clock.now_ns());
    if count_lines(cluster)? < before {
        cluster.environment.coverage.note(HIDDEN);
    }
    cluster.client.reference.undo_mistake(cluster.environment.clock.now_ns());
    roll_out(cluster, None)?;
    // The compactors lift the pending cutoffs, and the gateways learn of that.
    cluster.run_for(GRACE)?;
    cluster.client.reference.end_mistake(cluster.environment.clock.now_ns());
    count_lines(cluster).map(drop)
}

/// Restarts the processes that apply retention, one by one and in a random order. Their settings differ meanwhile.
fn roll_out(cluster: &mut Cluster, mistake: Option<Mistake>) -> Result<()> {
    cluster.environment.scenario.mistake = mistake;
    let mut roles = cluster.roles();
    roles.retain(|role| matches!(role, Role::Compactor(_) | Role::Querier(_) | Role::Frontend(_)));
    while !roles.is_empty() {
        cluster.restart(roles.swap_remove(cluster.environment.below(roles.len())))?;
        cluster.run_for(Duration::from_millis(cluster.environment.choose(&[0, 0, 1_500])))?;
    }
    Ok(())
}

/// Queries all lines, and checks them.
fn count_lines(cluster: &mut Cluster) -> Result<usize> {
    let mut count = 0;
    for tenant in TENANTS {
        let answer = cluster.all_lines(tenant)?;
        ensure!(answer.is_ok(), "{tenant} gets {answer:?}");
        count += answer.unwrap_or_default();
    }
    Ok(count)
}
