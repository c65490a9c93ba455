//! A list of a metadata key's values takes them from dictionaries, and still shows no value of a hidden row.

use std::collections::BTreeSet;

use skald_bench_corpus::Random;
use skald_limits::{Limits, Period, StreamRetention};
use skald_model::Timestamp;
use skald_retention::Retention;
use skald_wire::{
    labels_from_bytes,
    pb::{self, query_task::Task, task_outcome::Outcome},
};

use super::{
    cancel::{attempt_with, storage},
    fakes::{Location, PAGE_BYTES, Row, SECOND, WINDOW, World, row},
    mixed_locations,
};
use crate::{exec, snapshot::Storage};

const LINES: i64 = 1200;
const NOW: i64 = WINDOW + LINES * SECOND;

/// A line for each second. Each value of `node` belongs to one stream and to a short time, so any hidden row can hide it.
fn line(number: i64, random: &mut Random) -> Row {
    let app = *random.pick(&["a", "b", "labelled", "demoted"]);
    let team = *random.pick(&["shop", "audit"]);
    let node = if random.below(9) == 0 { String::new() } else { format!("{app}-{team}-{}", number / 100) };
    let mut row = row(app, WINDOW + number * SECOND + 1, number as u64, &format!("line of {team} {number}"));
    let mut metadata = vec![("team".to_owned(), team.into())];
    if app == "demoted" {
        (row.labels, row.demoted) = (vec![("node", node)], vec!["node"]);
    } else {
        row.labels.extend((app == "labelled").then(|| ("node", "label".to_owned())));
        metadata.push(("node".to_owned(), node.into()));
    }
    Row { metadata: Some(metadata), ..row }
}

fn value(row: &Row, name: &str) -> String {
    let label = row.labels.iter().find(|(label, _)| *label == name).map(|(_, value)| value.clone());
    let metadata = row.metadata.iter().flatten().find(|(key, _)| key == name);
    label.or(metadata.map(|(_, value)| String::from_utf8(value.clone()).unwrap())).unwrap_or_default()
}

fn task(selector: &str, (from, to): (i64, i64)) -> pb::MetricTask {
    let query = format!("sum by (node) (count_over_time({selector} [{}s]))", to - from);
    let at = WINDOW + to * SECOND;
    pb::MetricTask { query, start_ns: at, end_ns: at, enough_series: 10_000, ..Default::default() }
}

type Test = fn(&Row) -> bool;

/// Returns a retention of a day, and of `minutes` for the rows of `selector`.
fn retention(selector: &str, minutes: u64) -> Retention {
    let rule = StreamRetention { selector: selector.into(), priority: 1, period: Period::minutes(minutes) };
    let mut limits = Limits { retention_period: Period::days(1), retention_stream: vec![rule], ..Limits::default() };
    limits.demote_labels.metadata = vec!["team".to_owned()];
    Retention::new(&limits).unwrap()
}

#[tokio::test]
async fn a_list_has_exactly_the_values_of_selected_and_visible_rows() {
    // A user's selector comes as matchers, or as a filter if it tests metadata.
    let selectors: [(&str, Test); 6] = [
        ("{app=~`.+`}", |_| true),
        ("{app=`b`}", |row| row.app == "b"),
        ("{app=~`.+`, node=``}", |row| matches!(&*row.app, "a" | "b") || value(row, "node").is_empty()),
        ("{app=`demoted`, node=~`.*shop.*`}", |row| row.app == "demoted" && value(row, "node").contains("shop")),
        ("{app=~`.+`} | team=`shop`", |row| value(row, "team") == "shop"),
        ("{app=~`.+`} | node=~`.*audit.*`", |row| value(row, "node").contains("audit")),
    ];
    // A rule that keeps rows for ten minutes or a delete request for the first ten minutes, and the rows that it covers.
    let hidings: [(Option<&str>, Option<&str>, Test); 6] = [
        (None, None, |_| false),
        (Some("{app=`a`}"), None, |row| row.app == "a"),
        (Some("{team=`audit`}"), None, |row| value(row, "team") == "audit"),
        (None, Some("{app=`b`}"), |row| row.app == "b"),
        (None, Some("{app=~`.+`} |= `audit`"), |row| value(row, "team") == "audit"),
        (None, Some("{app=~`.+`} | team=`shop`"), |row| value(row, "team") == "shop"),
    ];
    let middle = NOW - 600 * SECOND;
    let mut random = Random::new(skald_effort::seeds(1).start);
    let rows = Vec::from_iter((0..LINES).map(|number| line(number, &mut random)));
    let mut from_dictionaries = 0;
    for (page_bytes, is_folded) in [(1 << 20, true), (3 << 10, true), (3 << 10, false)] {
        PAGE_BYTES.set(page_bytes);
        let place = |at| if is_folded { vec![Location::Folded] } else { mixed_locations(at) };
        for (rule, request, is_covered) in hidings {
            let world = World::new(&Vec::from_iter(rows.iter().cloned().zip((0..).map(place)))).await;
            request.iter().for_each(|request| world.delete(request, 0, middle));
            for (selector, is_selected) in selectors {
                for (from, to) in [(0, LINES), (random.below(600) as i64, 601 + random.below(600) as i64)] {
                    let times = WINDOW + from * SECOND..WINDOW + to * SECOND;
                    let listed = rows.iter().filter(|row| is_selected(row) && times.contains(&row.time));
                    let listed = Vec::from_iter(listed.filter(|row| row.time > middle || !is_covered(row)));
                    let expect = BTreeSet::from_iter(listed.iter().map(|row| value(row, "node")));

                    let retention = rule.map_or_else(Retention::forever, |rule| retention(rule, 10));
                    let attempt = attempt_with(Storage { retention, ..storage(&world) }, Timestamp(NOW), 2);
                    let series = exec::metric(&attempt, &task(selector, (from, to)).into()).await.unwrap().series;
                    let node = |series: &pb::MetricSeries| {
                        labels_from_bytes(&series.labels).unwrap().get("node").unwrap_or_default().to_owned()
                    };
                    let got = BTreeSet::from_iter(series.iter().map(node));
                    assert_eq!(got, expect, "{selector} {from}..{to} {rule:?} {request:?} {page_bytes} {is_folded}");
                    let counted: f64 = series.iter().map(|series| series.values[0]).sum();
                    from_dictionaries += usize::from((counted as usize) < listed.len());
                }
            }
        }
    }
    assert!(from_dictionaries > 10, "{from_dictionaries}");
}

#[tokio::test]
async fn only_pages_whose_dictionaries_answer_count_less_towards_the_size_of_a_task() {
    PAGE_BYTES.set(1 << 20);
    let mut random = Random::new(1);
    let world = World::new(&Vec::from_iter((0..LINES).map(|at| (line(at, &mut random), vec![Location::Folded])))).await;
    let is_divided = async |selector, times| {
        let task = pb::MetricTask { bytes_max: 4_000, divisible: true, ..task(selector, times) };
        matches!(world.run(Task::Metric(task)).await, Outcome::Shards(_))
    };
    assert!(!is_divided("{app=~`.+`}", (0, LINES)).await);
    assert!(is_divided("{app=~`.+`}", (100, LINES)).await);
    assert!(is_divided("{app=~`.+`} | team=`shop`", (0, LINES)).await);
    world.delete("{app=~`.+`} |= `audit`", 0, NOW);
    assert!(is_divided("{app=~`.+`}", (0, LINES)).await);
}
