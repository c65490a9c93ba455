//! Window filters and ranges of numbers spare reads, and change no result.

use skald_blob::BlobStore;
use skald_wire::pb::{self, query_task::Task};
use xxhash_rust::xxh3::xxh3_128;

use super::{
    fakes::{Location, PAGE_BYTES, Row, SECOND, WINDOW, World, row, shown_of},
    log_task,
};

const SECTIONS: usize = 12;
const SECTION_ROWS: usize = 240;
/// A run that no section has, and that of the late rows.
const NO_RUN: u8 = 9;
const LATE_RUN: u8 = 1;

fn identifier(number: usize) -> String {
    format!("{:032x}", xxh3_128(&number.to_le_bytes()))
}

/// Rows with an identifier in the line and another in the metadata. Some have copies that are late, flushed or in memory.
fn rows() -> Vec<(Row, Vec<Location>)> {
    // Shorter lines would have more keys than their tables keep.
    let message = "the request is done ".repeat(5);
    let one = |number: usize| {
        let section = number / SECTION_ROWS;
        let line = format!(r#"{{"id":"{}","msg":"{message}","took":{number}}}"#, identifier(number));
        let mut row = row("a", WINDOW + number as i64 * SECOND, number as u64, &line);
        row.note = identifier(number + 10_000).into_bytes();
        row.labels = vec![("pod", format!("web-{}", identifier(section + 20_000)))];
        let folded = Location::Run(0, section as u8);
        let locations = match number {
            500 => vec![folded, Location::Run(LATE_RUN, 0)],
            501 => vec![Location::Run(LATE_RUN, 0)],
            502 => vec![folded, Location::Flushed(0), Location::Flushed(1)],
            503 => vec![Location::Memory(0), Location::Memory(1)],
            _ => vec![folded],
        };
        (row, locations)
    };
    (0..SECTIONS * SECTION_ROWS).map(one).collect()
}

async fn world(rows: &[(Row, Vec<Location>)]) -> World {
    // The lines of a section fill four pages.
    PAGE_BYTES.set(10 << 10);
    World::new(rows).await
}

/// Returns the numbers of the rows that pass `stages`, and the cost.
async fn search(world: &World, stages: &str) -> (Vec<i64>, pb::TaskStats) {
    let task = pb::LogTask { query: format!(r#"{{app="a"}} {stages}"#), ..log_task(false, 1000) };
    let pb::TaskOutcome { outcome, stats, .. } = world.outcome(Task::Log(task)).await;
    let mut numbers: Vec<i64> =
        shown_of(outcome.unwrap()).iter().map(|(_, time, _)| (time - WINDOW) / SECOND).collect();
    numbers.sort_unstable();
    (numbers, stats.unwrap())
}

/// Stages with the rows that they find.
fn cases() -> Vec<(String, Vec<i64>)> {
    let id = identifier;
    let mut cases = vec![
        (format!("|= `{}`", id(99_999)), vec![]),
        (format!("|= `{}` or `{}`", id(7), &id(2000)[3..]), vec![7, 2000]),
        (format!("|~ `(?i){}`", id(1000).to_uppercase()), vec![1000]),
        (format!("| json | id=`{}`", id(1500)), vec![1500]),
        (format!("| note=`{}`", id(11_700)), vec![1700]),
        (format!("| json | note=~`{}.*`", &id(11_800)[..30]), vec![1800]),
        (format!("| search `{}`", id(1900)), vec![1900]),
        (format!("| search `{}`", id(12_100)), vec![2100]),
        (format!("| search `{} {}`", id(20_009), id(2200)), vec![2200]),
        (format!("| pod=`web-{}` |= `{}`", id(20_009), id(2201)), vec![2201]),
    ];
    cases.extend((500..504).map(|number| (format!("|= `{}`", id(number)), vec![number as i64])));
    cases
}

#[tokio::test]
async fn searches_open_only_the_sections_that_can_match() {
    let rows = rows();
    for left_out in [NO_RUN, LATE_RUN] {
        let world = world(&rows).await;
        world.write_window_filters(left_out).await;
        for (stages, expected) in cases() {
            let (found, stats) = search(&world, &stages).await;
            assert_eq!(found, expected, "{stages}");
            // Of the 15 sections, up to two have a match, the late and two flushed ones are always opened, and one may pass falsely.
            assert!(stats.sections <= 2 + 3 + 1, "{stages}: {} sections", stats.sections);
        }
        let (_, again) = search(&world, &cases()[0].0).await;
        assert_eq!(again.bucket_requests, 0);
        world.delete(&format!(r#"{{app="a"}} |= `{}`"#, identifier(7)), WINDOW, WINDOW + 100 * SECOND);
        assert_eq!(search(&world, &cases()[1].0).await.0, [2000]);
    }
}

#[tokio::test]
async fn a_plain_search_takes_no_more_requests_than_a_line_filter() {
    let mut requests = Vec::new();
    for stage in ["|=", "| search"] {
        let world = world(&rows()).await;
        world.write_window_filters(NO_RUN).await;
        let (found, stats) = search(&world, &format!("{stage} `{}`", identifier(1900))).await;
        assert_eq!(found, [1900]);
        requests.push(stats.bucket_requests);
    }
    assert_eq!(requests[0], requests[1]);
}

#[tokio::test]
async fn a_word_in_the_labels_of_another_stream_costs_no_page() {
    let mut rows = rows();
    let word = identifier(30_000);
    rows.push((row(&word, WINDOW + 2000 * SECOND, 9999, "x"), rows[2000].1.clone()));
    let world = world(&rows).await;
    world.write_window_filters(NO_RUN).await;
    let (_, absent) = search(&world, &format!("| search `{}`", identifier(99_999))).await;
    let (found, stats) = search(&world, &format!("| search `{word}`")).await;
    assert_eq!((found, stats.sections, stats.pages_read), (vec![], absent.sections + 1, absent.pages_read));
}

#[tokio::test]
async fn missing_and_damaged_filters_change_no_result() {
    let rows = rows();
    for (object, is_deleted) in [(0, true), (0, false), (1, true), (1, false)] {
        let world = world(&rows).await;
        let key = &world.write_window_filters(NO_RUN).await[object];
        if is_deleted {
            world.bucket.delete(std::slice::from_ref(key)).await.unwrap();
        } else {
            let damaged: Vec<u8> = world.bucket.get(key).await.unwrap().iter().map(|byte| !byte).collect();
            world.bucket.put(key, damaged.into()).await.unwrap();
        }
        for (stages, expected) in cases() {
            assert_eq!(search(&world, &stages).await.0, expected, "{key}: {stages}");
        }
    }
}

#[tokio::test]
async fn a_replaced_unit_is_found_at_once() {
    let world = world(&rows()).await;
    world.write_window_filters(LATE_RUN).await;
    search(&world, "|= `a text that no line has`").await;
    world.write_window_filters(NO_RUN).await;
    let (found, stats) = search(&world, &format!("|= `{}`", identifier(2000))).await;
    assert!(found == [2000] && stats.sections <= 4, "{found:?} in {} sections", stats.sections);
}

#[tokio::test]
async fn numbers_in_metadata_skip_pages_by_their_range() {
    for suffix in ["", ".5"] {
        let one = |number: i64| {
            let note = if number == 300 { "many".to_owned() } else { format!("{}{suffix}", number - 100) };
            let note = if (350..400).contains(&number) { Vec::new() } else { note.into_bytes() };
            (Row { note, ..row("a", WINDOW + number * SECOND, 0, &"x".repeat(50)) }, vec![Location::Folded])
        };
        let world = World::new(&Vec::from_iter((0..400).map(one))).await;
        // A value that is no number passes every comparison, with an error.
        for (stages, expected) in [
            ("| note >= 248", vec![300, 348, 349]),
            ("| note < -98.7", vec![0, 1, 300]),
            ("|= `x` | note > 9.7 and note < 11.7", vec![110, 111, 300]),
            (&*format!("| note == 50{suffix}"), vec![150, 300]),
            ("| other > 1", vec![]),
        ] {
            let (found, stats) = search(&world, stages).await;
            assert_eq!(found, expected, "{stages}");
            assert!(stats.pages_read <= 3, "{stages}: {} pages", stats.pages_read);
        }
        assert_eq!(search(&world, "| note > 248.7 or note < -99.7").await.0, [0, 300, 349]);
        assert_eq!(search(&world, "| note != 0").await.0.len(), 350 - usize::from(suffix.is_empty()));
    }
}
