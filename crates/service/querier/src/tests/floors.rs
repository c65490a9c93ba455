//! Views below the tenant's floor are refused, and outcomes say what they were computed from.

use std::sync::Arc;

use skald_limits::{Limits, LimitsTable, Period};
use skald_ring::{floor_name, floor_slot};

use super::*;

async fn world() -> World {
    World::new(&[(row("a", WINDOW, 1, "one"), vec![Location::Folded])]).await
}

fn tasks() -> [Task; 4] {
    let (from_ns, to_ns) = (WINDOW, WINDOW + SECOND);
    let query = "count_over_time({app=\"a\"}[1h])".to_owned();
    [
        Task::Log(log_task(false, 10)),
        Task::Metric(pb::MetricTask { query, start_ns: to_ns, end_ns: to_ns, ..Default::default() }),
        Task::Streams(pb::Selection { matchers: "{}".into(), from_ns, to_ns, ..Default::default() }),
        Task::Freshness(pb::FreshnessTask { from_ns, to_ns, ..Default::default() }),
    ]
}

/// The fake gateway ignores floors. Its root has the generation 1.
#[tokio::test]
async fn no_task_accepts_a_view_below_its_tenants_floor() {
    for (tenant, floor, is_refused) in [("t", 1, false), ("t", 2, true), ("other", 2, false)] {
        let world = world().await;
        let name = floor_name(floor_slot(tenant));
        world.rings.send_modify(|rings| _ = Arc::make_mut(rings).raise_generation(&name, floor, 0));
        for task in tasks() {
            match world.run(task).await {
                Outcome::Error(error) => assert!(is_refused && error.message.contains("delete request"), "{error:?}"),
                outcome => assert!(!is_refused, "{outcome:?}"),
            }
        }
    }
}

#[tokio::test]
async fn the_basis_is_the_same_for_all_tasks_and_follows_all_that_hides_rows() {
    fn set_limits(world: &World, limits: Limits) {
        world.executor.cluster.limits.replace(LimitsTable::new(limits));
    }
    let changes: [(&str, fn(&World)); 3] = [
        ("a delete request", |world| world.delete("{app=\"b\"}", 0, WINDOW)),
        ("a period", |world| set_limits(world, Limits { retention_period: Period::days(9), ..Limits::default() })),
        ("a lookback", |world| set_limits(world, Limits { max_query_lookback: Period::days(9), ..Limits::default() })),
    ];
    for (name, change) in changes {
        let world = world().await;
        let before = world.outcome(Task::Log(log_task(false, 10))).await.basis.unwrap();
        assert_eq!(before.view.unwrap().generation, 1);
        change(&world);
        let mut after = Vec::new();
        for task in tasks() {
            after.push(world.outcome(task).await.basis.unwrap());
        }
        assert!(after.iter().all(|basis| *basis == after[0] && *basis != before), "{name}: {after:?}");
    }
}
