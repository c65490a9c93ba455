//! The situations in which an answer may lack acknowledged lines. In each, it must say so.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use futures::FutureExt;
use skald_catalog::{Catalog, CommitId, LossRecord, SHARD_ZERO};
use skald_disk::SimDisk;
use skald_model::Timestamp;
use skald_ring::INGESTER_RING;

use crate::{
    client::Warnings,
    cluster::Cluster,
    disaster::Disaster,
    environment::{COLLECTED_AFTER, FLUSHED_AFTER, GRACE, HOUR, Role},
    fault::Fault,
    http::FROM_RULER,
    line::{Label, Line, Stream, TENANTS},
    question::{Kind, Metric, Question},
    scenario::Scenario,
    storage::Volume,
};

const TENANT: &str = TENANTS[0];

/// Longer than the heartbeat timeout, after which reads stop asking a forgotten ingester.
const SILENT_AFTER: Duration = Duration::from_secs(5);

const FORGOTTEN: Option<&str> = Some("only forgotten ingesters had");
const GIVEN_UP: Option<&str> = Some("have been given up");
const DOWN: Option<&str> = Some("too many ingesters are down");

fn start(history_age: Option<Duration>) -> Result<Cluster> {
    let mut cluster = Cluster::start(0, Scenario { caches_results: true, history_age, ..Scenario::plain() })?;
    cluster.run_for(FLUSHED_AFTER * 2)?;
    Ok(cluster)
}

/// Pushes a line of `age` that only the first two ingesters get, and kills the first `count`.
fn kill_after_push(cluster: &mut Cluster, count: usize, age: i64) -> Result<()> {
    let environment = cluster.environment.clone();
    environment.network.lose_pushes_to(Some(Role::Ingester(2).address()));
    let stream = Stream { tenant: TENANT, app: "a0".to_owned(), pod: "p0".to_owned() };
    let number = cluster.client.reference.len();
    let line = Line::new(&environment, number, &stream, environment.clock.now_ns() - age, 1);
    cluster.client.push_lines(&cluster.server(Role::Distributor(0)).context("a distributor")?, vec![line]);
    cluster.rest(Duration::from_millis(100))?;
    ensure!(cluster.client.reference.is_acknowledged(number), "the push has failed");
    (0..count).for_each(|number| cluster.kill(Role::Ingester(number)));
    cluster.rest(SILENT_AFTER)
}

fn forget(cluster: &Cluster, count: usize) {
    (0..count)
        .for_each(|number| assert!(cluster.environment.gossip.forget(INGESTER_RING, &Role::Ingester(number).id())));
}

/// Returns the warning of a right answer to `question`, or the reason why the query failed.
fn ask(cluster: &mut Cluster, question: Question) -> Result<Result<Option<String>, String>> {
    let query = cluster.ask(question)?;
    while !query.is_finished() {
        cluster.rest(Duration::from_millis(10))?;
    }
    Ok(cluster.client.check_with_warning(query)?.map(|(_, warning)| warning))
}

/// Checks that every kind of query, and a dashboard from the results cache, has the `expected` warning or none.
fn expect_everywhere(cluster: &mut Cluster, expected: Option<&str>) -> Result<()> {
    let environment = cluster.environment.clone();
    let kinds = Kind::all(&environment).into_iter().filter(|kind| *kind != Kind::Tail);
    let questions = kinds.map(|kind| Question::unfiltered(&environment, TENANT, kind));
    let panels = Question::panels(&environment, TENANT);
    questions.chain(panels.clone()).chain(panels).try_for_each(|question| expect(cluster, question, expected))
}

fn expect(cluster: &mut Cluster, question: Question, expected: Option<&str>) -> Result<()> {
    match (ask(cluster, question.clone())?, expected) {
        (Ok(None), None) => Ok(()),
        (Ok(Some(warning)), Some(expected)) if warning.contains(expected) => Ok(()),
        (other, _) => bail!("{question:?} gets {other:?} instead of {expected:?}"),
    }
}

fn catalog(cluster: &Cluster) -> Catalog {
    Catalog::new(Arc::clone(&cluster.environment.bucket.0) as _, SHARD_ZERO)
}

/// The losses of which queries warn.
fn given_up(cluster: &Cluster) -> Result<Vec<LossRecord>> {
    let root = cluster.environment.bucket.newer_root(&mut None)?.context("a root")?;
    Ok(root.losses.into_iter().filter(LossRecord::warns).collect())
}

#[test]
fn forgetting_within_what_replication_tolerates_gives_no_warning() -> Result<()> {
    let mut cluster = start(None)?;
    kill_after_push(&mut cluster, 1, 0)?;
    forget(&cluster, 1);
    expect_everywhere(&mut cluster, None)?;
    cluster.run_for(COLLECTED_AFTER)?;
    expect_everywhere(&mut cluster, None)
}

#[test]
fn forgotten_ingesters_give_a_warning_until_they_return() -> Result<()> {
    // A second ingester is forgotten too, or is only down. They return before their logs are sealed, or afterwards.
    for (forgotten, away) in [(2, GRACE / 2), (1, GRACE / 2), (2, GRACE * 5)] {
        let mut cluster = start(None)?;
        kill_after_push(&mut cluster, 2, 0)?;
        cluster.client.warnings = Warnings::Excusing;
        // The warning must not wait for a compactor.
        cluster.kill(Role::Compactor(0));
        forget(&cluster, forgotten);
        expect_everywhere(&mut cluster, FORGOTTEN).context("without a loss record")?;
        let later =
            Question::unfiltered(&cluster.environment, TENANT, Kind::Graph(Metric::Count, Label::Pod, HOUR / 60));
        expect(&mut cluster, later.ending_ago(-HOUR), None).context("after the loss")?;

        cluster.restart(Role::Compactor(0))?;
        cluster.rest(away)?;
        ensure!(given_up(&cluster)?.len() == 2, "{:?}", given_up(&cluster));
        cluster.start_stopped()?;
        cluster.rest(GRACE * 2)?;
        ensure!(given_up(&cluster)?.is_empty(), "{forgotten} {away:?}: {:?}", given_up(&cluster));
        expect_everywhere(&mut cluster, None).context("after their return")?;
    }
    Ok(())
}

#[test]
fn the_warning_outlasts_the_ring_until_it_is_dismissed() -> Result<()> {
    let mut cluster = start(None)?;
    kill_after_push(&mut cluster, 2, 0)?;
    cluster.client.warnings = Warnings::Excusing;
    forget(&cluster, 2);
    cluster.rest(GRACE * 5)?;
    cluster.cut_power();
    (0..2).for_each(|number| cluster.volumes[number] = Volume(SimDisk::new(0)));
    cluster.start_stopped()?;
    cluster.rest(GRACE * 2)?;
    expect_everywhere(&mut cluster, FORGOTTEN)?;

    let (losses, now) = (given_up(&cluster)?, Timestamp(cluster.environment.clock.now_ns()));
    let catalog = catalog(&cluster);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    runtime.block_on(catalog.dismiss_losses(&losses, CommitId(1), now).boxed())?;
    cluster.client.reference.give_up_since(0);
    cluster.rest(GRACE)?;
    expect_everywhere(&mut cluster, None)
}

#[test]
fn lines_that_were_given_up_give_a_warning() -> Result<()> {
    let mut cluster = start(None)?;
    Disaster::BucketRolledBack.strike(&mut cluster)?;
    cluster.rest(GRACE)?;
    expect_everywhere(&mut cluster, GIVEN_UP)
}

#[test]
fn volumes_that_are_lost_at_once_give_a_warning_without_a_compactor() -> Result<()> {
    let mut cluster = start(None)?;
    kill_after_push(&mut cluster, 2, 0)?;
    cluster.client.warnings = Warnings::Excusing;
    cluster.kill(Role::Compactor(0));
    for number in 0..2 {
        cluster.volumes[number] = Volume(SimDisk::new(0));
        cluster.restart(Role::Ingester(number))?;
    }
    expect_everywhere(&mut cluster, GIVEN_UP)
}

#[test]
fn history_is_read_from_the_bucket_only_with_the_setting() -> Result<()> {
    for history_age in [None, Some(Duration::from_hours(2))] {
        let mut cluster = start(history_age)?;
        let environment = cluster.environment.clone();
        let question = |kind, age| Question::unfiltered(&environment, TENANT, kind).ending_ago(age);
        let graph = Kind::Graph(Metric::Count, Label::Pod, HOUR / 6);
        expect(&mut cluster, question(graph, 3 * HOUR), None)?;
        kill_after_push(&mut cluster, 2, 5 * HOUR)?;
        cluster.client.warnings = Warnings::Excusing;

        let mut failing = vec![question(graph, HOUR), question(graph, 3 * HOUR).with_header(FROM_RULER)];
        failing.push(question(graph, 3 * HOUR).with_header(("X-Query-Tags", "source=copy")));
        for kind in Kind::all(&environment).into_iter().filter(|kind| *kind != Kind::Tail) {
            if history_age.is_some() && kind != Kind::Export {
                expect(&mut cluster, question(kind, 3 * HOUR), DOWN)?;
            } else if matches!(kind, Kind::Export | Kind::Series) {
                failing.push(question(kind, 3 * HOUR));
            }
        }
        if history_age.is_some() {
            expect(&mut cluster, question(graph, 3 * HOUR), DOWN)?;
        }
        for question in failing {
            let answer = ask(&mut cluster, question.clone())?;
            ensure!(answer.as_ref().is_err_and(|text| text.contains("too many ingesters")), "{question:?}: {answer:?}");
        }
        // A cached answer would lack the last line.
        cluster.start_stopped()?;
        expect(&mut cluster, question(graph, 3 * HOUR), None)?;
    }
    Ok(())
}

#[test]
fn a_cold_start_lacks_no_line_of_ingesters_that_never_reached_the_bucket() -> Result<()> {
    let mut cluster = start(None)?;
    cluster.environment.begin(Fault::FullBucket);
    cluster.add_ingesters(3)?;
    let first = cluster.client.reference.len();
    cluster.run_for(SILENT_AFTER)?;
    cluster.rest(Duration::from_secs(2))?;
    let mut pushed = first..cluster.client.reference.len();
    ensure!(pushed.all(|number| cluster.client.reference.is_acknowledged(number)), "a push has failed");
    cluster.cut_power();
    cluster.volumes.truncate(3);
    cluster.environment.end(Fault::FullBucket);
    cluster.start_stopped()?;
    expect_everywhere(&mut cluster, None)
}
