//! Counts from the full-text index are those of a search of every line.

use std::assert_matches;

use skald_bench_corpus::Random;
use skald_blob::BlobStore;
use skald_segment::{Directory, DirectoryRead, SectionIndex};
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    fakes::{Location, PAGE_BYTES, Row, SECOND, WINDOW, World, row},
    unoptimized::unoptimized,
};

const ROWS: usize = 1500;
const WORDS: [&str; 8] = ["error", "Error", "timeout", "task", "kelvin", "oom", "retry", "shop"];

/// Text in which a search finds a word in another way than a line filter, or in which the index cannot see it.
const AWKWARD: [&str; 12] = [
    r"\u0065rror",
    r"\\u0074ask",
    r"time\nout",
    r"\task",
    "err\u{1b}[0mor",
    "\u{1b}[31merror\u{1b}[0m",
    "\u{212a}elvin",
    "ta\u{17f}k",
    "x7Q2timeoutB9k4Zp1w3",
    "q1W2oomE3r4T5",
    "érror retryé",
    "9f3decade07b",
];

/// The stream `shop` has a word in its label, and some rows have one in their metadata.
fn rows(random: &mut Random) -> Vec<(Row, Vec<Location>)> {
    let placed = |i: usize| {
        let mut text = String::new();
        for _ in 0..random.below(4) {
            let pieces = if random.below(60) == 0 { &AWKWARD[..] } else { &WORDS[..7] };
            text += *random.pick(pieces);
            text += *random.pick(&[" ", " ", " ", "_", "7", "s ", ".", ""]);
        }
        let line = match i % 3 {
            0 => format!("{text} {:016x}", random.below(u64::MAX)),
            _ => format!(r#"{{"status":{},"msg":"{text}","id":"{:016x}"}}"#, 200 + i % 4, random.below(u64::MAX)),
        };
        let row = row(["plain", "shop", "till"][i % 3], WINDOW + (1 + i as i64) * SECOND, i as u64, &line);
        let note =
            (i / 300 == 2 && i.is_multiple_of(7)).then(|| ("note".to_owned(), random.pick(&WORDS).as_bytes().to_vec()));
        (Row { metadata: Some(Vec::from_iter(note)), ..row }, vec![Location::Folded])
    };
    (0..ROWS).map(placed).collect()
}

async fn world(seed: u64) -> World {
    PAGE_BYTES.set(4 << 10);
    World::new(&rows(&mut Random::new(seed))).await
}

fn stage(random: &mut Random) -> String {
    const FORMS: [&str; 20] = [
        "|= `A`",
        "!= `A`",
        "|= `A` or `B`",
        "|~ `(?i)A`",
        "!~ `(?i)(A|B)`",
        r"|~ `(?i)\bA\b`",
        r"!~ `\bA`",
        r"|~ `A\b|B`",
        "|~ `[Ee]rror`",
        "|~ `A.*B`",
        "| search `A`",
        "| search `A B`",
        "| search `A -B`",
        "| search `A OR -B`",
        "| search `-(A B)`",
        r#"| search `"A" OR decade`"#,
        "| search `A status:201`",
        "| search `A OR msg:B`",
        "| decolorize |= `A`",
        "| json | drop __error__, __error_details__ | status > 201",
    ];
    let form = *random.pick(&FORMS);
    let [a, b] = [(); 2].map(|()| *random.pick(&WORDS));
    form.replace('A', a).replace('B', b)
}

/// Its ends cut through pages.
fn task(query: &str) -> Task {
    let (start_ns, end_ns) = (WINDOW + 333 * SECOND, WINDOW + 1333 * SECOND);
    let query = query.replace('X', "{app=~`.+`}");
    Task::Metric(pb::MetricTask { query, start_ns, end_ns, step_ns: 250 * SECOND, ..Default::default() })
}

/// Compares the answer with that of the same task without optimisations.
async fn checked(world: &World, query: &str) -> pb::TaskStats {
    let (expect, plain) = unoptimized(world, task(query)).await;
    assert_eq!(plain.pages_selected_by_index + plain.pages_skipped_by_index, 0, "{query}");
    let outcome = world.outcome(task(query)).await;
    assert_matches!(expect, Outcome::Metric(_), "{query}: {expect:?}");
    assert_eq!(outcome.outcome.unwrap(), expect, "{query}");
    outcome.stats.unwrap()
}

#[tokio::test]
async fn counts_agree_with_a_search_of_every_line() {
    let (mut selected, mut skipped) = (0, 0);
    for seed in skald_effort::seeds(3) {
        let (world, random) = (world(seed).await, &mut Random::new(seed));
        for _ in 0..80 {
            let mut range = || {
                let stages = Vec::from_iter((0..1 + random.below(2)).map(|_| stage(random))).join(" ");
                let function = random.pick(&["count", "count", "count", "bytes"]);
                format!("sum by (app) ({function}_over_time(X {stages} [250s]))")
            };
            let (first, second) = (range(), range());
            let query = if random.below(5) == 0 { format!("{first} + {second}") } else { first };
            let stats = checked(&world, &query).await;
            selected += u64::from(stats.pages_selected_by_index > 0);
            skipped += u64::from(stats.pages_skipped_by_index > 0);
        }
    }
    assert!(
        selected > 120 && skipped > 10,
        "the index selected rows for {selected} queries, and skipped pages for {skipped}"
    );
}

const ERRORS: &str = "sum(count_over_time(X |= `error` [250s]))";

#[tokio::test]
async fn a_word_is_counted_without_lines_and_a_phrase_is_not_looked_up() {
    PAGE_BYTES.set(4 << 10);
    let placed = |i: usize| {
        let line = format!("{} after {i} ms", ["upstream error", "all is well", "no errors"][i % 3]);
        (row("a", WINDOW + (1 + i as i64) * SECOND, i as u64, &line), vec![Location::Folded])
    };
    let world = World::new(&Vec::from_iter((0..ROWS).map(placed))).await;
    let stats = checked(&world, ERRORS).await;
    assert!(stats.pages_read > 0 && stats.pages_selected_by_index == stats.pages_read, "{stats:?}");
    assert_eq!(stats.rows_from_columns, stats.rows);
    assert_eq!(checked(&world, &ERRORS.replace("error", "upstream error")).await.pages_selected_by_index, 0);
}

#[tokio::test]
async fn the_index_is_used_only_where_it_is_smaller_than_the_searched_columns() {
    // Cases: random numbers in the messages, line filter, expected use of the index.
    let cases = [
        (false, "|= `timeout`", false),
        (false, "!= `timeout` | logfmt | level = `info`", false),
        (false, "| search `timeout`", false),
        (false, r"|~ `\btimeout\b`", true),
        (true, "|= `timeout`", true),
        (true, "| search `timeout`", true),
    ];
    for (has_numbers, filter, uses_index) in cases {
        PAGE_BYTES.set(64 << 10);
        let random = &mut Random::new(1);
        let placed = |i: usize| {
            let (level, zone) = (random.pick(&["info", "warn"]), random.pick(&["north", "south", "east", "west"]));
            let mut message = random.pick(&["upstream timeout", "all is well"]).to_string();
            for _ in 0..u64::from(has_numbers) * random.below(12) {
                message += &format!("{}{}", random.pick(&[" ", "/", ", ", "#"]), random.below(100_000));
            }
            let line = format!(r#"level={level} zone={zone} msg="{message}" id={:016x}"#, random.below(u64::MAX));
            (row("a", WINDOW + (1 + i as i64) * SECOND, i as u64, &line), vec![Location::Folded])
        };
        let mut world = World::new(&Vec::from_iter((0..ROWS).map(placed))).await;
        let query = ERRORS.replace("|= `error`", filter);
        assert!(checked(&world, &query).await.pages_selected_by_index > 0, "the index can decide {filter}");
        world.restart_querier();
        assert_eq!(checked(&world, &query).await.pages_selected_by_index > 0, uses_index, "{has_numbers} {filter}");
    }
}

#[tokio::test]
async fn deleted_rows_are_not_counted() {
    let world = world(2).await;
    let before = world.run(task(ERRORS)).await;
    world.delete("{app=`shop`} |= `timeout`", WINDOW + 400 * SECOND, WINDOW + 900 * SECOND);
    assert!(checked(&world, ERRORS).await.pages_selected_by_index > 0);
    assert_ne!(world.run(task(ERRORS)).await, before);
}

#[tokio::test]
async fn a_damaged_index_is_not_used() {
    // The vocabulary, and the codes of a page within the range.
    for from_end in [None, Some(4)] {
        let world = world(3).await;
        let key = world.bucket.list("", None, 1).await.unwrap().remove(0).key;
        let object = world.bucket.get(&key).await.unwrap();
        let Ok(DirectoryRead::Directory(directory)) = Directory::locate(&object, object.len() as u64) else { panic!() };
        let entry = &directory.sections[0];
        let index = SectionIndex::decode(entry, &object.slice(entry.index.start as usize..entry.index.end as usize));
        let parts = Vec::from_iter(index.unwrap().full_text().unwrap().ranges());
        let mut damaged = object.to_vec();
        damaged[parts[from_end.map_or(0, |back| parts.len() - back)].start as usize] ^= 1;
        world.bucket.put(&key, damaged.into()).await.unwrap();
        let stats = checked(&world, ERRORS).await;
        assert!(stats.pages_selected_by_index == 0 && stats.pages_read > 0, "{stats:?}");
    }
}
