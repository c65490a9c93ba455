//! The work that the queries of dashboards take.

use skald_wire::pb::{self, pick_task::Pick, query_task::Task};

use super::{
    counting::{MINUTE, run_query},
    fakes::{Location, SECOND, WINDOW, World, row, shown_of},
    lines, log_task,
};

const ROWS: u64 = 60;
const INSTANT: (i64, i64, i64) = (WINDOW + 60 * MINUTE, WINDOW + 60 * MINUTE, 0);

async fn folded(line: impl Fn(u64) -> String) -> World {
    let rows: Vec<_> =
        (1..=ROWS).map(|i| (row("a", WINDOW + i as i64 * SECOND, i, &line(i)), vec![Location::Folded])).collect();
    World::new(&rows).await
}

fn count(stages: &str) -> String {
    format!("sum(count_over_time({{app=`a`}} {stages} [1h]))")
}

fn identifier(number: u64) -> String {
    format!("{:032x}", u128::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835))
}

#[tokio::test]
async fn each_row_is_read_at_most_once_and_in_the_cheapest_form() {
    let world = folded(|i| format!(r#"{{"status":{},"took":{i}}}"#, if i.is_multiple_of(4) { 500 } else { 200 })).await;
    // The value, the rows counted in indexes, the rows read, and whether most of these came from columns.
    let cases = [
        (count("|= `` | json | status=~`.*` | line_format `{{.took}}`"), "60", ROWS, 0, false),
        (format!("{} / {}", count("| json | status=`500`"), count("| json | __error__=``")), "0.25", 0, ROWS, true),
        (format!("{} / {}", count("!= `500`"), count("|= `500`")), "3", 0, ROWS, true),
        (format!("{} / {}", count("| json | status >= 500"), count("")), "0.25", ROWS, ROWS, true),
        ("max(max_over_time({app=`a`} | json | unwrap took [1h]))".to_owned(), "60", 0, ROWS, true),
        (count("| unpack"), "60", 0, ROWS, false),
    ];
    for (query, value, counted, read, has_columns) in cases {
        let (series, stats) = run_query(&world, &query, INSTANT).await;
        assert_eq!(series[0].1[0].1, value, "{query}");
        assert_eq!(
            (stats.rows_counted, stats.rows, 2 * stats.rows_from_columns > ROWS),
            (counted, read, has_columns),
            "{query}"
        );
    }
}

#[tokio::test]
async fn a_field_prunes_like_a_line_filter_unless_an_escape_may_hide_it() {
    // Smaller pages have no text filters. The escapes hide no identifier.
    let padding = r"text \u003c\n".repeat(400);
    let by_field = count(&format!("| json | id=`x{}`", identifier(7)));
    let world = folded(|i| format!(r#"{{"id":"x{}","text":"{padding}"}}"#, identifier(i))).await;
    let (expect, by_text) = run_query(&world, &count(&format!("|= `x{}`", identifier(7))), INSTANT).await;
    let (series, stats) = run_query(&world, &by_field, INSTANT).await;
    assert!(by_text.pages_skipped_by_text > ROWS / 2 && expect.len() == 1, "{by_text:?}");
    assert_eq!((&series, stats.pages_skipped_by_text), (&expect, by_text.pages_skipped_by_text));

    let escaped = folded(|i| format!(r#"{{"id":"\u0078{}","text":"{padding}"}}"#, identifier(i))).await;
    assert_eq!(run_query(&escaped, &by_field, INSTANT).await.0, expect);
}

#[tokio::test]
async fn metadata_with_the_name_of_a_field_keeps_only_its_own_pages() {
    let mut rows = Vec::new();
    for i in 1..=ROWS {
        let line = format!(r#"{{"note":"{}","text":"{}"}}"#, identifier(i), "text ".repeat(1000));
        rows.push((row("a", WINDOW + i as i64 * SECOND, i, &line), vec![Location::Folded]));
    }
    rows[30].0.note = identifier(7).into_bytes();
    let query = count(&format!("| json | note=`{}`", identifier(7)));
    let (series, stats) = run_query(&World::new(&rows).await, &query, INSTANT).await;
    assert_eq!(series[0].1[0].1, "2");
    assert!(stats.pages_skipped_by_text > ROWS / 2, "{stats:?}");
}

#[tokio::test]
async fn a_stream_label_that_keep_has_removed_frees_its_name() {
    let world = folded(|_| r#"{"app":"inner","_entry":"x"}"#.to_owned()).await;
    for parser in ["json", "json app", "fields", "unpack", "regexp `(?P<app>inner)`"] {
        for grouping in ["by (app, app_extracted)", "without (_entry)"] {
            let query = format!("sum {grouping} (count_over_time({{app=`a`}} | keep none | {parser} [1h]))");
            let (series, _) = run_query(&world, &query, INSTANT).await;
            assert_eq!((&series[0].0[..], &series[0].1[0].1[..]), (r#"{app="inner"}"#, "60"), "{query}");
        }
    }
}

#[tokio::test]
async fn ip_tests_a_line_that_is_cut_after_its_address_in_every_kind_of_query() {
    let world = folded(|i| format!(r#"{{"n":{i},"a":"10.0.0.{i}","b":"{}"#, if i == 9 { "cut" } else { "\"}" })).await;
    let stages = "| json | a=ip(`10.0.0.8/31`)";
    let log = pb::LogTask { query: format!("{{app=`a`}} {stages}"), ..log_task(false, 5) };
    assert_eq!(lines(&world, log.clone()).await.len(), 2);
    let other = pb::LogTask { query: "{app=`a`} | json | a=ip(`10.0.0.1`)".into(), ..log.clone() };
    assert_eq!(lines(&world, other).await.len(), 1);
    let top = Task::Pick(pb::PickTask { log: Some(log), pick: Some(Pick::Largest("n".into())), ..Default::default() });
    assert_eq!(shown_of(world.run(top).await).len(), 2);
    // Where its error would fail the query, the parser stops before it.
    for (errors, expect) in [("| drop __error__", "2"), ("| __error__=``", "1"), ("", "2")] {
        let (series, _) = run_query(&world, &count(&format!("{stages} {errors}")), INSTANT).await;
        assert_eq!(series[0].1[0].1, expect, "{errors}");
    }
}
