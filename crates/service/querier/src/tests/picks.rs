//! Pick tasks over rows with copies in all locations.

use skald_logql_engine::LogEntries;
use skald_model::Labels;
use skald_wire::pb::pick_task::Pick;

use super::{fakes::PAGE_BYTES, *};

#[tokio::test]
async fn picks_see_each_row_once_with_its_arrival() {
    let stored = (0..70).map(|i| (row("a", WINDOW, i as u64 + 1, &format!("n={i}")), mixed_locations(i)));
    let world = World::new(&stored.collect::<Vec<_>>()).await;
    let position =
        pb::LinePosition { stream: Labels::from_pairs([("app", "a")]).hash64(), timestamp: WINDOW, arrival: 31 };
    for (stages, pick, expect) in [
        ("| logfmt", Pick::Largest("n".into()), 62..70),
        ("|~ `n=1[0-7]`", Pick::HashedFrom(0), 10..18),
        ("|= `n=30`", Pick::Near(pb::NearPositions { positions: vec![position], before: 2, after: 9 }), 28..40),
    ] {
        let log = Some(pb::LogTask { query: format!("{{app=`a`}} {stages}"), ..log_task(false, 8) });
        let outcome = world.run(Task::Pick(pb::PickTask { log, pick: Some(pick), ..Default::default() })).await;
        let Outcome::Log(outcome) = outcome else { panic!("not a log outcome: {outcome:?}") };
        let entries = LogEntries::decode(&outcome.entries).unwrap();
        let lines: Vec<_> = entries.iter().map(|entry| String::from_utf8_lossy(entry.line())).collect();
        assert_eq!(lines, expect.map(|i| format!("n={i}")).collect::<Vec<_>>(), "{stages}");
    }
}

/// Returns a querier with these folded `lines` in many pages. Every `tied` lines share a timestamp.
async fn folded(lines: impl Iterator<Item = String>, tied: i64) -> World {
    PAGE_BYTES.set(16 << 10);
    let stored = (0..).zip(lines).map(|(i, line): (i64, _)| {
        (row(["a", "b", "c"][i as usize % 3], WINDOW + i / tied * SECOND, i as u64 + 1, &line), vec![Location::Folded])
    });
    World::new(&stored.collect::<Vec<_>>()).await
}

async fn entries(world: &World, task: Task, no_optimizations: bool) -> LogEntries {
    let task = Some(pb::QueryTask { task: Some(task) });
    let request = pb::ExecuteRequest { tenant: fakes::TENANT.into(), task, no_optimizations, ..Default::default() };
    let Some(Outcome::Log(outcome)) = world.send(request).await.outcome else { panic!("not a log outcome") };
    LogEntries::decode(&outcome.entries).unwrap()
}

fn ranking(log: pb::LogTask, label: &str, descending: bool, count: u32, per: &[&str]) -> Task {
    let per = per.iter().map(|&name| name.into()).collect();
    let log = Some(pb::LogTask { query: "{app=~`.+`} | json".into(), ..log });
    let pick = Some(Pick::Ranked(pb::Ranking { label: label.into(), descending, count, per }));
    Task::Pick(pb::PickTask { log, pick, ..Default::default() })
}

fn request_line(i: u64) -> String {
    let mixed = ["2", "1.5s", "3KB", "NaN", "", "-0", "0", "x", "1e3", "\\u0039000", "-Inf"][(i * 7 % 11) as usize];
    let (large, status, user) = ((1 << 60) + i * 77 % 200, 200 + i % 2, i * 13 % 700);
    let took = i * 7919 % 3000;
    format!(r#"{{"i":{i},"took":"{took}ms","large":{large},"status":{status},"mixed":"{mixed}","user":"u{user}"}}"#)
}

#[tokio::test]
async fn columns_choose_the_same_winners_among_ties_and_large_numbers() {
    for tied in [1, 500] {
        let world = folded((0..1500).map(request_line), tied).await;
        for label in ["", "took", "large", "status", "mixed"] {
            for (count, per, limit) in [(5, &[][..], 5), (2, &["status", "app"], 100), (1, &["user"], 20)] {
                for (descending, backward) in [(false, false), (true, false), (true, true)] {
                    let task = ranking(log_task(backward, limit), label, descending, count, per);
                    let expect = entries(&world, task.clone(), true).await;
                    assert!(expect.len() >= 5);
                    assert!(entries(&world, task.clone(), false).await.encode() == expect.encode(), "{task:?}");
                }
            }
        }
    }
}

#[tokio::test]
async fn a_ranking_counts_each_row_once_and_less_towards_its_size() {
    let world = folded((0..3000).map(request_line), 1).await;
    let task = |bytes_max| ranking(pb::LogTask { bytes_max, ..log_task(true, 3) }, "took", true, 3, &[]);
    let stats = world.stats(task(20_000)).await;
    assert_eq!((stats.rows, stats.rows_from_columns), (3000, 3000));
    assert!(matches!(world.run(task(2_000)).await, Outcome::Shards(_)));
    // Rows that a delete request may hide are restored, and the hidden ones displace no others.
    world.delete("{app=~`.+`} |~ `\"299.ms`", WINDOW, WINDOW + 3000 * SECOND);
    assert!(matches!(world.run(task(20_000)).await, Outcome::Shards(_)));
    let (winners, took) = (entries(&world, task(0), false).await, ["took".to_owned()]);
    let mut cells = Vec::from_iter(winners.iter().flat_map(|entry| entry.cells(&took)));
    cells.sort();
    assert_eq!(cells, ["2987ms", "2988ms", "2989ms"]);
    // Only the minutes of the ten matches are restored.
    let from_columns = world.stats(task(0)).await.rows_from_columns;
    assert!((2400..3000).contains(&from_columns), "{from_columns}");
}

#[tokio::test]
async fn cells_from_columns_keep_their_text_and_equal_ones_stay_apart() {
    let forms = [
        (r#"{"a":0.010,"b":"x\""}"#.to_owned(), ["0.010", "x\""]),
        (r#"{"a":[1,"two"],"b":""}"#.into(), ["1, two", ""]),
        (r#"{"a":"first","b":null,"a":"again"}"#.into(), ["first, again", ""]),
        (r#"{"b":"outer","log":"a=1 b=inner"}"#.into(), ["1", "outer, inner"]),
        (r#"{"a":"alone","a":["more"]}"#.into(), ["alone, more", ""]),
        ("a=007 b=\"y z\" a=8".into(), ["007, 8", "y z"]),
        ("no fields".into(), ["", ""]),
    ];
    let form = |i: usize| &forms[i / 9 % forms.len()];
    let line = |i| match form(i).0.strip_suffix('}') {
        Some(members) => format!("{members},\"i\":{i}}}"),
        None => format!("{} i={i}", form(i).0),
    };
    let world = folded((0..1800).map(line), 9).await;
    let columns = vec!["a".to_owned(), "b".to_owned()];
    let task = Task::Log(pb::LogTask { columns: columns.clone(), ..log_task(false, 5000) });
    let table = entries(&world, task, false).await;
    assert_eq!(table.len(), 1800);
    for (i, entry) in table.iter().enumerate() {
        assert_eq!(Vec::from_iter(entry.cells(&columns)), form(i).1, "{}", line(i));
        assert!(entry.stream().is_empty(), "{} was restored", line(i));
    }
}

#[tokio::test]
async fn a_table_restores_only_the_minutes_of_deleted_rows() {
    let world = folded((0..3000).map(request_line), 1).await;
    world.delete("{app=~`.+`} |= `\"i\":1500,`", WINDOW, WINDOW + 3000 * SECOND);
    let columns = vec!["i".to_owned()];
    let task = Task::Log(pb::LogTask { columns: columns.clone(), ..log_task(false, 5000) });
    let table = entries(&world, task, false).await;
    let cells = Vec::from_iter(table.iter().flat_map(|entry| entry.cells(&columns)));
    assert_eq!(cells, Vec::from_iter((0..3000).filter(|&i| i != 1500).map(|i| i.to_string())));
    let restored = table.iter().filter(|entry| !entry.stream().is_empty()).count();
    assert!(restored < 300, "{restored}");
}

#[tokio::test]
async fn a_count_that_needs_lines_restores_only_those_that_pass_its_filters() {
    let world = folded((0..3000).map(request_line), 1).await;
    let query =
        "sum by (u) (count_over_time({app=~`.+`} | json | i < 100 | label_format u=`{{__line__}}` [1h]))".to_owned();
    let at = WINDOW + 3000 * SECOND;
    let task = Task::Metric(pb::MetricTask { query, start_ns: at, end_ns: at, ..Default::default() });
    let Outcome::Metric(outcome) = world.run(task.clone()).await else { panic!("not a metric outcome") };
    assert_eq!(Vec::from_iter(outcome.series.iter().map(|series| series.values[0])), [1.0; 100]);
    let stats = world.stats(task).await;
    assert!(stats.rows_from_columns > 0 && stats.rows - stats.rows_from_columns == 100, "{stats:?}");
}
