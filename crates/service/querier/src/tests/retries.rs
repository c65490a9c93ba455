//! A retry that another distributor has stored under other labels appears once, wherever the two attempts are.

use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    cancel::{attempt_with, storage},
    count, expected,
    fakes::{Location, Row, SECOND, WINDOW, World, row},
    imports::{PUSHED, pattern_count},
    lines, log_task,
    statistics::{ALL, counted, sizes},
};
use crate::exec;

const LINES: usize = 90;

fn demote(row: &mut Row) {
    row.demoted.push("pod");
}

fn shard(row: &mut Row) {
    row.labels.push(("__stream_shard__", (row.time / SECOND % 2).to_string()));
}

/// A third of the lines is only `plain`, a third only `altered`, and a third both. Returns the stored rows, and each
/// line once as it was pushed.
fn stored(plain: Location, altered: Location, alter: fn(&mut Row)) -> [Vec<(Row, Vec<Location>)>; 2] {
    let mut all = Vec::new();
    let mut once = Vec::new();
    for i in 0..LINES {
        // The values sort before and after that of a demoted label.
        let labels = vec![("pod", ["1", "z"][i % 2].into()), ("service_name", (i % 5).to_string())];
        let first = Row { labels, ..row("a", WINDOW + i as i64 * 101 * SECOND, PUSHED + 1, &format!("line {i}")) };
        let mut retry = Row { arrival: first.arrival + 12, ..first.clone() };
        alter(&mut retry);
        let attempts = [(first, vec![plain]), (retry, vec![altered])];
        all.extend_from_slice([&attempts[..1], &attempts[1..], &attempts[..]][i % 3]);
        once.push(attempts[0].clone());
    }
    [all, once]
}

fn locations() -> impl Iterator<Item = (Location, Location)> {
    use Location::{Flushed, Folded, Memory};
    let pairs = [Memory(0), Flushed(0), Folded]
        .into_iter()
        .flat_map(|plain| [Memory(0), Memory(1), Flushed(0), Flushed(1), Folded].map(|altered| (plain, altered)));
    // A run never has both.
    pairs.filter(|pair| *pair != (Folded, Folded))
}

#[tokio::test]
async fn lines_are_returned_and_counted_once() {
    for (plain, altered) in locations() {
        for alter in [demote, shard] {
            let [all, once] = stored(plain, altered, alter);
            let world = World::new(&all).await;
            assert_eq!([count(&world).await, pattern_count(&world).await], [LINES as f64; 2], "{plain:?} {altered:?}");
            let expect = expected(&once);
            for (backward, first) in [(false, &expect[..]), (false, &expect[..20]), (true, &expect[LINES - 20..])] {
                let mut found = lines(&world, log_task(backward, first.len() as u64)).await;
                found.sort();
                assert_eq!(found, first, "{plain:?} {altered:?}");
            }
        }
    }
}

#[tokio::test]
async fn statistics_are_those_of_the_pushed_streams() {
    for (plain, altered) in locations() {
        let [all, once] = stored(plain, altered, demote);
        let world = World::new(&all).await;
        let mut expect = sizes(&once, ALL);
        assert_eq!(counted(&world, "{}", ALL).await.0, expect, "{plain:?} {altered:?}");
        expect.retain(|labels, _| labels.get("pod") == Some("z"));
        assert_eq!(counted(&world, r#"{pod="z"}"#, ALL).await.0, expect, "{plain:?} {altered:?}");
    }
}

#[tokio::test]
async fn stored_shard_labels_can_be_selected() {
    let [all, _] = stored(Location::Memory(0), Location::Folded, shard);
    let world = World::new(&all).await;
    for (value, expect) in [("0", 30), ("1", 30), ("", 60)] {
        let query = format!(r#"{{app="a", __stream_shard__="{value}"}}"#);
        assert_eq!(lines(&world, pb::LogTask { query, ..log_task(false, 1000) }).await.len(), expect, "{value}");
    }
}

#[tokio::test]
async fn the_shards_of_a_large_query_keep_variants_together() {
    let [all, _] = stored(Location::Folded, Location::Flushed(0), demote);
    let world = World::new(&all).await;
    let query = r#"sum(count_over_time({app="a"} |= "line" [4h]))"#.to_owned();
    let task = pb::MetricTask { query, start_ns: ALL.end - 1, end_ns: ALL.end - 1, ..Default::default() };
    let outcome = world.run(Task::Metric(pb::MetricTask { bytes_max: 1, ..task.clone() })).await;
    let Outcome::Shards(pb::ShardsOutcome { streams: shards, .. }) = outcome else { panic!("{outcome:?}") };
    assert_eq!(shards.len(), 5);
    let mut sum = 0.0;
    for shard in shards {
        let outcome =
            world.run(Task::Leaf(pb::LeafTask { metric: Some(task.clone()), streams: Some(shard), kept: None })).await;
        let Outcome::Metric(metric) = outcome else { panic!("{outcome:?}") };
        sum += metric.series[0].values[0];
    }
    assert_eq!(sum, LINES as f64);
}

#[tokio::test]
/// An attempt is not repeated without an executor, so it shows whether the first plan was right.
async fn one_attempt_is_enough() {
    let end_ns = ALL.end - 1;
    // With the padding, the ingesters' answers are too large to be received before the plan is made.
    for (stages, padding) in [("", 0), ("|= \"line\"", 150_000)] {
        for (plain, altered) in [(Location::Memory(0), Location::Memory(1)), (Location::Memory(0), Location::Folded)] {
            let [mut all, _] = stored(plain, altered, demote);
            all.iter_mut().for_each(|(row, _)| row.line = [&row.line[..], &vec![b' '; padding]].concat());
            let world = World::new(&all).await;
            let query = format!(r#"sum(count_over_time({{app="a"}} {stages} [4h]))"#);
            let task = pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() };
            let attempt = attempt_with(storage(&world), skald_model::Timestamp(end_ns), 2);
            let count = exec::metric(&attempt, &task.into()).await.map(|outcome| outcome.series[0].values[0]);
            assert_eq!(count, Ok(LINES as f64), "{padding} {altered:?}");
        }
    }
}
