//! Statistics count each row once, and read little of folded data.

use std::{collections::BTreeMap, ops::Range};

use skald_model::Labels;
use skald_wire::{
    labels_from_bytes,
    pb::{self, query_task::Task, task_outcome::Outcome},
};

use super::{
    fakes::{Location, Row, SECOND, WINDOW, World, row, to_rows},
    mixed_locations, rows,
};

pub(super) const ALL: Range<i64> = WINDOW..WINDOW + 14_400 * SECOND;

/// Rows and bytes by stream.
type Sizes = BTreeMap<Labels, (u64, u64)>;

/// Returns the sizes, and the number of pages that were read.
pub(super) async fn counted(world: &World, matchers: &str, range: Range<i64>) -> (Sizes, u64) {
    let Range { start: from_ns, end: to_ns } = range;
    let selection = pb::Selection { matchers: matchers.into(), from_ns, to_ns, counts: true, ..Default::default() };
    let pb::TaskOutcome { outcome, stats, .. } = world.outcome(Task::Streams(selection.clone())).await;
    let Some(Outcome::Streams(outcome)) = outcome else { panic!("{outcome:?}") };
    let sizes = outcome.streams.iter().map(|s| (labels_from_bytes(&s.labels).unwrap(), (s.rows, s.bytes)));
    let sizes = sizes.collect();
    check_totals(world, selection, &sizes).await;
    (sizes, stats.unwrap().pages_read)
}

/// Checks that the totals of a selection are the sums of its `sizes`.
async fn check_totals(world: &World, selection: pb::Selection, sizes: &Sizes) {
    let outcome = world.run(Task::Streams(pb::Selection { sums: Some(pb::SumsRequest::default()), ..selection })).await;
    let Outcome::Streams(outcome) = outcome else { panic!("{outcome:?}") };
    assert!(outcome.streams.is_empty());
    let mut totals = outcome.totals.unwrap_or_default();
    totals.hashes.sort_unstable();
    let mut hashes: Vec<u64> = sizes.keys().map(|labels| skald_wire::stream_hash(labels.iter())).collect();
    hashes.sort_unstable();
    let (rows, bytes) = sizes.values().fold((0, 0), |sum, size| (sum.0 + size.0, sum.1 + size.1));
    assert_eq!(totals, pb::StreamTotals { hashes, rows, bytes });
}

pub(super) fn sizes(rows: &[(Row, Vec<Location>)], range: Range<i64>) -> Sizes {
    let rows = to_rows(rows.iter().map(|(row, _)| row).filter(|row| range.contains(&row.time)));
    rows.streams().map(|(labels, own)| (labels.clone(), (own.len() as u64, rows.slice(own).raw_bytes()))).collect()
}

#[tokio::test]
async fn each_row_counts_once_at_every_stage() {
    use Location::{Flushed, Folded, Memory};
    let stages: [fn(usize) -> Vec<Location>; 6] = [
        |i| vec![Memory(i % 3), Memory((i + 1) % 3)],
        |i| vec![Flushed(i / 100 % 3)],
        |_| vec![Folded, Flushed(1), Flushed(2)],
        |i| if (900..1000).contains(&i) { vec![Folded, Flushed(1), Memory(2)] } else { vec![Folded] },
        |_| vec![Folded],
        mixed_locations,
    ];
    for (stage, locations) in stages.into_iter().enumerate() {
        let rows = rows(locations);
        let world = World::new(&rows).await;
        for range in [ALL, WINDOW + 1234 * SECOND..WINDOW + 9500 * SECOND, WINDOW + 1..WINDOW + 2] {
            assert_eq!(counted(&world, "{}", range.clone()).await.0, sizes(&rows, range), "stage {stage}");
        }
    }
}

#[tokio::test]
async fn folded_data_needs_pages_only_where_the_range_cuts_a_stream() {
    // Each row fills a page, and together they are too large to be measured. Their times are uneven.
    let line = "x".repeat(100_000);
    let rows: Vec<_> = (0..100).map(|i| (row("a", WINDOW + i * i, 0, &line), vec![Location::Folded])).collect();
    let world = World::new(&rows).await;
    assert_eq!(counted(&world, "{}", ALL).await, (sizes(&rows, ALL), 0));
    let cut = WINDOW + 30..WINDOW + 9500;
    let (found, pages) = counted(&world, "{}", cut.clone()).await;
    assert_eq!(found, sizes(&rows, cut));
    assert!(pages <= 2, "{pages}");
}

#[tokio::test]
async fn many_cut_streams_are_estimated_without_pages() {
    let long = "x".repeat(20_000);
    for (streams, is_estimated) in [(500, false), (600, true)] {
        // Each stream fills one page, of which the range has the second row.
        let pairs = (0..streams).flat_map(|app| [(0, "x"), (1, &*long)].map(|(at, line)| (app.to_string(), at, line)));
        let rows: Vec<_> =
            pairs.map(|(app, at, line)| (row(&app, WINDOW + at, 0, line), vec![Location::Folded])).collect();
        let (found, pages) = counted(&World::new(&rows).await, "{}", WINDOW + 1..ALL.end).await;
        assert_eq!(found.values().map(|(rows, _)| rows).sum::<u64>(), streams);
        assert_eq!(pages == 0, is_estimated);
    }
}
