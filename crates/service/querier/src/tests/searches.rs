//! A plain search skips pages as a line filter does, but none whose labels or metadata have its words.

use skald_wire::pb::{self, query_task::Task};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    counting::run_query,
    fakes::{self, Location, PAGE_BYTES, Row, SECOND, WINDOW, World, row},
    log_task, mixed_locations,
};

const ROWS: usize = 1500;

fn word(number: usize) -> String {
    format!("w{:016x}", xxh3_64(&number.to_le_bytes()))
}

/// Each row has a word of its own in its line. Some also have one in metadata, in a label, or in a demoted label.
fn record(i: usize, has_notes: bool) -> Row {
    // Distinct lines make pages cost more than their filters.
    let padding: String = word(i).bytes().map(|digit| char::from(b'g' + digit % 20)).collect();
    let line = format!("id={} {}", word(i), padding.repeat(15));
    let mut row = row("a", WINDOW + i as i64 * SECOND, 4 * i as u64, &line);
    match i {
        700 => row.labels = vec![("pod", word(ROWS + i))],
        900 => (row.labels, row.demoted) = (vec![("pod", word(ROWS + i))], vec!["pod"]),
        _ if has_notes => row.note = format!("see {}!", word(ROWS + i).to_uppercase()).into(),
        _ => {}
    }
    row
}

async fn world(has_notes: bool, locations: fn(usize) -> Vec<Location>) -> World {
    // Small pages have no text filters.
    PAGE_BYTES.set(16 << 10);
    World::new(&(0..ROWS).map(|i| (record(i, has_notes), locations(i))).collect::<Vec<_>>()).await
}

/// Returns the numbers of the rows that pass `stage`.
async fn found(world: &World, stage: &str) -> (Vec<usize>, pb::TaskStats) {
    let query = format!("{{app=`a`}} {stage}");
    let outcome = world.outcome(Task::Log(pb::LogTask { query, ..log_task(true, 10) })).await;
    let lines = fakes::shown_of(outcome.outcome.unwrap());
    let mut numbers: Vec<usize> = lines.iter().map(|(_, time, _)| ((time - WINDOW) / SECOND) as usize).collect();
    numbers.sort_unstable();
    (numbers, outcome.stats.unwrap())
}

fn cases() -> Vec<(String, Vec<usize>)> {
    vec![
        (word(5), vec![5]),
        (word(ROWS + 1234), vec![1234]),
        (word(ROWS + 700), vec![700]),
        (word(ROWS + 900), vec![900]),
        (format!("{} {}", word(300), word(ROWS + 300)), vec![300]),
        (format!("{} {}", word(300), word(ROWS + 301)), vec![]),
        (format!("id:{} OR note:{} OR pod:{}", word(1), word(ROWS + 1400), word(ROWS + 900)), vec![1, 900, 1400]),
    ]
}

#[tokio::test]
async fn words_are_found_in_each_part_of_a_record_by_reading_few_pages() {
    let world = world(true, |_| vec![Location::Folded]).await;
    for (text, expect) in cases() {
        let (rows, stats) = found(&world, &format!("| search `{text}`")).await;
        assert_eq!(rows, expect, "{text}");
        assert!(stats.pages_skipped_by_text > stats.pages_read, "{text}: {stats:?}");
    }
}

#[tokio::test]
async fn without_metadata_a_search_reads_what_a_line_filter_reads() {
    let world = world(false, |_| vec![Location::Folded]).await;
    let (expect, by_filter) = found(&world, &format!("|~ `(?i){}`", word(77))).await;
    let (rows, stats) = found(&world, &format!("| search `{}`", word(77))).await;
    assert!(expect == [77] && by_filter.pages_skipped_by_text > 0, "{by_filter:?}");
    assert_eq!(
        (rows, stats.pages_read, stats.pages_skipped_by_text),
        (expect, by_filter.pages_read, by_filter.pages_skipped_by_text)
    );
}

#[tokio::test]
async fn copies_are_found_once() {
    let world = world(true, mixed_locations).await;
    for (text, expect) in cases() {
        assert_eq!(found(&world, &format!("| search `{text}`")).await.0, expect, "{text}");
    }
}

/// Rows 0, 200, … have failed, and each of them spells the key in another way.
fn order(i: usize) -> Row {
    let result = if i.is_multiple_of(200) { "실패" } else { "성공" };
    let (id, padding) = (word(i), word(i).repeat(9));
    let line = match i / 200 % 6 {
        0 => format!(r#"{{"지역":"{id}","결과":"{result}","pad":"{padding}"}}"#),
        1 => format!(r#"{{"\uc9c0\uc5ed":"{id}","\uacb0\uacfc":"{result}","pad":"{padding}"}}"#),
        2 => format!("지역={id} 결과={result} pad={padding}"),
        3 => format!(r#"{{"log":"지역={id} \uacb0\uacfc={result} {padding}\n"}}"#),
        4 => format!(r#"INFO {padding} {{"지역":"{id}","\uacb0과":"{result}"}}"#),
        _ => format!("지역={id} {padding}"),
    };
    let metadata = Vec::from_iter((i / 200 == 5).then(|| ("결과".to_owned(), result.into())));
    Row { metadata: Some(metadata), ..row("a", WINDOW + i as i64 * SECOND, 4 * i as u64, &line) }
}

#[tokio::test]
async fn a_field_is_found_by_its_own_name_wherever_rows_are() {
    PAGE_BYTES.set(16 << 10);
    let all: [fn(usize) -> Vec<Location>; 2] = [|_| vec![Location::Folded], mixed_locations];
    for (number, locations) in all.into_iter().enumerate() {
        let world = World::new(&Vec::from_iter((0..1200).map(|i| (order(i), locations(i))))).await;
        for stage in ["| search `결과:실패`", "| search `-결과:성공`", "| fields r=`결과` | r=`실패`"] {
            assert_eq!(found(&world, stage).await.0, [0, 200, 400, 600, 800, 1000], "{stage}");
            let query = format!("sum(count_over_time({{app=`a`}} {stage} [1h]))");
            let end_ns = WINDOW + 3599 * SECOND;
            let (series, _) = run_query(&world, &query, (end_ns, end_ns, 0)).await;
            assert_eq!(
                Vec::from_iter(series.iter().flat_map(|(_, points)| points).map(|(_, lines)| &**lines)),
                ["6"],
                "{stage}"
            );
        }
        assert!(found(&world, "| search `지역:실패`").await.0.is_empty());
        for i in [77, 277, 477, 677, 877, 1077] {
            let (rows, stats) = found(&world, &format!("| search `지역:{}`", word(i))).await;
            assert_eq!(rows, [i]);
            assert!(number > 0 || stats.pages_skipped_by_text > stats.pages_read, "{stats:?}");
        }
    }
}

#[tokio::test]
async fn a_word_may_be_in_a_column_that_no_label_filter_reads() {
    PAGE_BYTES.set(1 << 20);
    let rows = (0..600).map(|i| {
        let line = format!("path=/{} client=10.0.{}.{}", ["cart", "home"][i % 2], i % 3, i * 7 % 251);
        let row = row("a", WINDOW + (1 + i as i64) * SECOND, i as u64, &line);
        (Row { metadata: Some(Vec::new()), ..row }, vec![Location::Folded])
    });
    let world = World::new(&Vec::from_iter(rows)).await;
    for parser in ["logfmt", "fields", "pattern `<_> client=<client>`", r"regexp `client=(?P<client>\S+)`"] {
        for filter in ["client=~`10.0.1.*`", "label_format net=`{{trunc 6 .client}}` | net=`10.0.1`"] {
            let stages = format!("| search `cart` | {parser} | {filter}");
            assert_eq!(found(&world, &stages).await.0, Vec::from_iter((545..600).step_by(6)), "{stages}");
            let (query, end) = (format!("sum(count_over_time({{app=`a`}} {stages} [1h]))"), WINDOW + 3600 * SECOND);
            assert_eq!(run_query(&world, &query, (end, end, 0)).await.0[0].1[0].1, "100", "{stages}");
        }
    }
}
