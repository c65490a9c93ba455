//! Queries on fields must give equal results for lines in memory, stored as text and stored as columns.

use skald_wire::pb;

use super::{
    counting::{MINUTE, run_query},
    fakes::{Location, Row, WINDOW, World, row},
    lines, log_task, mixed_locations,
};

/// Lines with fields, including irregular and malformed ones.
fn line(i: usize) -> (&'static str, String) {
    let n = i.wrapping_mul(7919) % 997;
    let status = [200, 200, 404, 500][n % 4];
    let json = match i / 3 % 23 {
        0 => format!(r#"{{"status":{status},"status":1,"path":"/dup"}}"#),
        1 => format!(r#"{{"status":{status},"path":"\u00e9\x","took":{n}}}"#),
        2 => format!(r#"{{"status":{status},"path":"/cut"#),
        3 => format!(r#"{{"status":"{status}","app":"inner","note":"n{}"}}"#, n % 3),
        4..8 => format!(r#"{{"status":{status},"nested":{{"status":{},"x":[1,2]}},"path":"/n"}}"#, n % 5),
        _ => format!(r#"{{"status":{status},"path":"/{}","took":{}.{:02}}}"#, n % 6, n % 9, n % 100),
    };
    let logfmt = match i / 3 % 19 {
        0 => format!("level=warn level=info took={n}ms"),
        1 => format!("level=\"a\\x\" level=info took={n}ms"),
        2 => "level= took=\"\" other=1".to_owned(),
        3 => format!("level=info took={n}ms took=1s app=inner"),
        _ => format!("level={} msg=\"request {}\" took={}ms", ["info", "warn", "error"][n % 3], n % 40, n * 3),
    };
    match i % 3 {
        0 => ("a", json),
        1 => ("b", logfmt),
        _ => ("c", if n.is_multiple_of(2) { json } else { logfmt }),
    }
}

fn rows(location: impl Fn(usize) -> Vec<Location>) -> Vec<(Row, Vec<Location>)> {
    let one = |i: usize| {
        let (app, line) = line(i);
        let time = WINDOW + MINUTE + i as i64 * 4_321_234_567;
        Row { note: ["", "", "x"][i % 3 * (i / 3 % 2)].into(), ..row(app, time, i as u64, &line) }
    };
    (0..2_400).map(|i| (one(i), location(i))).collect()
}

const QUERIES: [&str; 23] = [
    "sum by (detected_level) (count_over_time({app=~\".+\"} |= \"level=e\" or \":404\" [RANGE]))",
    "sum without (msg, took) (bytes_rate({app=\"b\"} != \"warn\" | logfmt [RANGE]))",
    "sum by (l) (count_over_time({app=\"b\"} | pattern \"level=<l> <_>\" [RANGE]))",
    "sum by (level, status) (count_over_time({app=\"c\"} | json | logfmt | drop __error__, __error_details__ [RANGE]))",
    "sum by (level) (bytes_over_time({app=\"b\"} | logfmt [RANGE])) / on () group_left sum(count_over_time({app=\"b\"} | logfmt [RANGE]))",
    "sum by (status) (count_over_time({app=\"a\"} | json | status >= 400 | __error__=\"\" [RANGE]))",
    "sum by (path, app) (rate({app=~\".+\"} | json | __error__=\"\" [RANGE]))",
    "sum by (path) (count_over_time({app=\"a\"} | json | drop __error__, __error_details__ [RANGE]))",
    "sum by (app_extracted, nested_status) (count_over_time({app=\"a\"} | json | __error__=\"\" [RANGE]))",
    "sum by (note) (count_over_time({app=\"a\"} | json | __error__=\"\" [RANGE]))",
    "sum by (note_extracted) (count_over_time({app=\"a\"} | json | __error__=\"\" [RANGE]))",
    "sum by (code) (count_over_time({app=\"a\"} | json code=\"nested.status\", p=\"path\" | p!=\"/1\" | __error__=\"\" [RANGE]))",
    "sum by (whole) (count_over_time({app=\"a\"} | json whole=\"nested\" [RANGE]))",
    "sum by (level) (count_over_time({app=\"b\"} | logfmt [RANGE]))",
    "sum by (level, other) (count_over_time({app=~\"b|c\"} | logfmt | keep level, other [RANGE]))",
    "sum by (l) (count_over_time({app=\"b\"} | logfmt l=\"level\" [RANGE]))",
    "sum by (level) (count_over_time({app=\"b\"} | logfmt --strict | __error__=\"\" [RANGE]))",
    "quantile_over_time(0.9, {app=\"b\"} | logfmt | unwrap duration(took) | __error__=\"\" [RANGE]) by (level)",
    "avg_over_time({app=\"a\"} | json | __error__=\"\" | unwrap took | __error__=\"\" [RANGE]) by (path)",
    "stddev_over_time({app=\"a\"} | json | __error__=\"\" | unwrap took | __error__=\"\" [RANGE]) by (status)",
    "last_over_time({app=\"b\"} | logfmt | unwrap duration(took) | __error__=\"\" [RANGE]) by (level)",
    "sum(bytes_over_time({app=\"a\"} | json | status=\"500\" | __error__=\"\" [RANGE]))",
    "sum by (level) (count_over_time({app=\"b\"} | logfmt | took > 1s | __error__=\"\" [RANGE])) / sum by (level) (count_over_time({app=\"b\"} | logfmt [RANGE]))",
];

/// Returns the same rows in memory, and in three other layouts: text, columns, and a mix with duplicates.
async fn worlds() -> (World, [World; 3]) {
    let only = async |location: Location| World::new(&rows(|_| vec![location])).await;
    let mixed = World::new(&rows(|i| if i < 2_000 { vec![Location::Folded] } else { mixed_locations(i) })).await;
    (only(Location::Memory(0)).await, [only(Location::Flushed(0)).await, only(Location::Folded).await, mixed])
}

#[tokio::test]
async fn columns_text_and_memory_give_the_same_answer() {
    let (in_memory, others) = worlds().await;
    let end = WINDOW + 175 * MINUTE;
    for query in QUERIES {
        for range in ["3h", "7m", "90s"] {
            let query = query.replace("RANGE", range);
            for params in [(end, end, 0), (WINDOW + 17, end, 10 * MINUTE)] {
                let (expect, _) = run_query(&in_memory, &query, params).await;
                for world in &others {
                    assert_eq!(run_query(world, &query, params).await.0, expect, "{query} {params:?}");
                }
            }
        }
    }
}

#[tokio::test]
async fn log_queries_find_the_same_lines_before_and_after_a_delete_request() {
    let (in_memory, others) = worlds().await;
    let stages = [
        "",
        r#"|= "level=error""#,
        r#"|~ "took=.5" != "warn""#,
        r#"| json | status >= 404 | detected_level="error" | line_format "{{.path}}""#,
        r#"| json | path != ip("10.0.0.1")"#,
        r#"| pattern "level=<l> <_>" | l=~"w.*""#,
    ];
    for is_deleted in [false, true] {
        for world in others.iter().chain([&in_memory]).filter(|_| is_deleted) {
            world.delete(r#"{app=~".+"} |= "3""#, WINDOW, WINDOW + 60 * MINUTE);
        }
        for stages in stages {
            for (backward, limit) in [(true, 1), (true, 150), (false, 40), (false, 20_000)] {
                let task = pb::LogTask { query: format!(r#"{{app=~".+"}} {stages}"#), ..log_task(backward, limit) };
                let expect = lines(&in_memory, task.clone()).await;
                assert!(!expect.is_empty(), "{stages}");
                for world in &others {
                    assert!(lines(world, task.clone()).await == expect, "{task:?}, deleted: {is_deleted}");
                }
            }
        }
        let (query, end) = (QUERIES[0].replace("RANGE", "3h"), WINDOW + 175 * MINUTE);
        assert_eq!(
            run_query(&others[1], &query, (end, end, 0)).await.0,
            run_query(&in_memory, &query, (end, end, 0)).await.0
        );
    }
}
