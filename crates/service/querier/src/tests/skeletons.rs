//! The examples of stored pages are their skeletons, which stand for exactly the selected lines.

use std::collections::BTreeMap;

use skald_logql::PatternFilter;
use skald_wire::pb::{self, survey_task::Question};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    detected_fields::{Generator, containers, message, nested, prose, request},
    fakes::{Location, PAGE_BYTES, Row, SECOND, WINDOW, World, row},
    sketches::{survey, task},
};

const ROWS: u64 = 400;
const SELECTED: &str = "{app=\"a\"}";

/// Returns rows of which every fifth is in a stream that is not selected, and ends in a word of its own.
fn rows(line: Generator, seed: u64) -> Vec<Row> {
    let one = |i: u64| {
        let (app, end) = if i % 5 == 4 { ("b", " foreign") } else { ("a", "") };
        row(app, WINDOW + i as i64 * SECOND, i, &(line(i, xxh3_64_with_seed(&i.to_le_bytes(), seed)) + end))
    };
    (0..ROWS).map(one).collect()
}

async fn examples(rows: &[Row], location: Location, query: &str) -> Vec<pb::ExampleLine> {
    examples_for(Question::Examples(3000), rows, location, query).await
}

async fn examples_for(question: Question, rows: &[Row], location: Location, query: &str) -> Vec<pb::ExampleLine> {
    PAGE_BYTES.set(64 << 10);
    let world = World::new(&Vec::from_iter(rows.iter().map(|row| (row.clone(), vec![location])))).await;
    let task = pb::SurveyTask { question: Some(question), ..task(query, None) };
    survey(&world, &task).await.0.examples
}

fn counts_by_level(examples: &[pb::ExampleLine]) -> BTreeMap<&str, u32> {
    let mut counts = BTreeMap::new();
    examples.iter().for_each(|example| *counts.entry(&*example.level).or_default() += example.count);
    counts
}

fn job(i: u64, n: u64) -> String {
    format!("ts={} msg=\"{}\" took={}ms v=2", 1_700_000_000 + i, ["job done", "job failed"][i as usize % 2], n % 90_000)
}

#[tokio::test]
async fn rows_that_differ_only_in_numbers_are_one_example() {
    let found = examples(&rows(job, 0), Location::Folded, SELECTED).await;
    let mut counts = BTreeMap::<&str, u32>::new();
    found.iter().for_each(|it| *counts.entry(str::from_utf8(&it.line).unwrap()).or_default() += it.count);
    let expect =
        [("ts=0000 msg=\"job done\" took=0000ms v=2", 160), ("ts=0000 msg=\"job failed\" took=0000ms v=2", 160)];
    assert_eq!(counts, BTreeMap::from(expect));
    assert_eq!(found.len(), 6, "one for each message and level");
}

#[tokio::test]
async fn skeletons_fit_the_lines_that_they_count() {
    let generators: [Generator; 6] = [job, request, prose, message, nested, containers];
    for (line, seed) in generators.into_iter().zip(1..) {
        let rows = rows(line, seed);
        for query in [SELECTED, "{app=\"a\"} |= \"7\""] {
            let lines = examples(&rows, Location::Memory(0), query).await;
            let skeletons = examples(&rows, Location::Folded, query).await;
            assert!(lines.len() > 20 && lines.iter().all(|line| line.count == 1), "{query}, seed {seed}");
            assert_eq!(counts_by_level(&skeletons), counts_by_level(&lines), "{query}, seed {seed}");

            let mut is_covered = vec![false; lines.len()];
            for skeleton in &skeletons {
                let pattern = with_gaps(str::from_utf8(&skeleton.line).unwrap());
                let filter = PatternFilter::compile(&pattern).unwrap();
                let fits = |&index: &usize| lines[index].level == skeleton.level && filter.matches(&lines[index].line);
                let fitting: Vec<usize> = (0..lines.len()).filter(fits).collect();
                assert!(fitting.len() >= skeleton.count as usize, "{pattern} has {} lines", fitting.len());
                fitting.into_iter().for_each(|index| is_covered[index] = true);
            }
            assert!(!is_covered.contains(&false), "{query}, seed {seed}");
        }
    }
}

fn dated(i: u64, n: u64) -> String {
    let time = format!("10:{:02}:{:02}", i / 60, i % 60);
    format!("2026-03-01 {time},{:03} [01/Mar/2026:{time} +0100] Mar  1 {time} sha256:{n:016x} at {time}", n % 1000)
}

#[tokio::test]
async fn masked_examples_do_not_depend_on_how_lines_are_stored() {
    let generators: [Generator; 7] = [dated, job, request, prose, message, nested, containers];
    for (line, seed) in generators.into_iter().zip(1..) {
        let rows = rows(line, seed);
        for query in [SELECTED, "{app=\"a\"} |= \"7\""] {
            let masked = async |location| examples_for(Question::MaskedExamples(60), &rows, location, query).await;
            let expect = masked(Location::Memory(0)).await;
            assert!(!expect.is_empty());
            assert_eq!(masked(Location::Folded).await, expect, "{query}, seed {seed}");
        }
    }
}

#[tokio::test]
async fn all_distinct_masked_lines_follow_the_examples_or_none_does() {
    // Sixty-four lines of 200 bytes, each in several levels.
    let rows =
        rows(|i, n| format!("{} {n}", format!("{:06b} ", i % 64).replace('0', "x").replace('1', "y").repeat(28)), 0);
    for (limit, expect) in [(1, 0), (60, 320)] {
        let found = examples_for(Question::MaskedExamples(limit), &rows, Location::Folded, SELECTED).await;
        let (listed, examples): (Vec<_>, Vec<_>) = found.iter().partition(|line| line.weight == 0);
        assert!((1..=limit as usize).contains(&examples.len()));
        assert_eq!(listed.iter().map(|line| line.count).sum::<u32>(), expect);
    }
}

/// Turns each run of four or more zeros into a gap.
fn with_gaps(skeleton: &str) -> String {
    let mut pattern = skeleton.to_owned();
    while pattern.contains("00000") {
        pattern = pattern.replace("00000", "0000");
    }
    pattern.replace("0000", "<_>")
}
