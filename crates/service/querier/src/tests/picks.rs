//! Pick tasks over rows with copies in all locations.

use skald_logql_engine::LogEntries;
use skald_model::Labels;
use skald_wire::pb::pick_task::Pick;

use super::*;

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
