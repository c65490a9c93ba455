//! Counts by a nested field come from path indexes, wherever the rows are.

use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::{
    fakes::{Location, PAGE_BYTES, Reads, SECOND, WINDOW, World, row},
    unoptimized::unoptimized,
};

const ROWS: u64 = 1200;

async fn world(location: impl Fn(u64) -> Location) -> World {
    PAGE_BYTES.set(1 << 20);
    let line = |i: u64| {
        let (plan, random) =
            (["free", "team", "firm"][(i * i % 7 % 3) as usize], i.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        format!(r#"{{"n":{i},"order":{{"doc":{{"k{}":"{random:x}","account":{{"plan":"{plan}"}}}}}}}}"#, random % 300)
    };
    let rows = (1..=ROWS).map(|i| (row("a", WINDOW + i as i64 * SECOND, i, &line(i)), vec![location(i)]));
    World::new(&Vec::from_iter(rows)).await
}

/// Compares answers with those of the same tasks without optimisations. Returns the pages that each has read by paths.
async fn pages_by_paths(world: &World) -> Vec<u64> {
    let mut pages = Vec::new();
    for stages in ["| json", "|= `k1` | json | logfmt", "| fields", "| search `order.doc.account.plan:team`"] {
        let query = format!("sum by (order_doc_account_plan) (count_over_time({{app=`a`}} {stages} [5m]))");
        let (start_ns, end_ns, step_ns) = (WINDOW + 300 * SECOND, WINDOW + 1200 * SECOND, 300 * SECOND);
        let task = Task::Metric(pb::MetricTask { query, start_ns, end_ns, step_ns, ..Default::default() });
        let (expect, plain) = unoptimized(world, task.clone()).await;
        assert!(matches!(expect, Outcome::Metric(_)) && plain.pages_read_by_paths == 0, "{stages}: {expect:?}");
        let outcome = world.outcome(task).await;
        assert_eq!(outcome.outcome.unwrap(), expect, "{stages}");
        pages.push(outcome.stats.unwrap().pages_read_by_paths);
    }
    assert_eq!(world.executor.metrics.missed_columns.get(), 0);
    pages.truncate(3);
    pages
}

#[tokio::test]
async fn folded_flushed_and_memory_sections_have_path_indexes() {
    assert_eq!(pages_by_paths(&world(|_| Location::Folded).await).await, [1; 3]);
    assert_eq!(pages_by_paths(&world(|_| Location::Flushed(0)).await).await, [1; 3]);
    let in_memory = world(|i| Location::Memory(usize::from(i > 1000))).await;
    in_memory.encode_memory(0, 2, Reads::Succeed);
    assert_eq!(pages_by_paths(&in_memory).await, [1; 3]);
}

#[tokio::test]
async fn a_pending_delete_request_hides_the_extracted_columns_of_its_rows() {
    let world = world(|_| Location::Folded).await;
    world.delete("{app=`a`} |= `team`", WINDOW, WINDOW + 2000 * SECOND);
    assert_eq!(pages_by_paths(&world).await, [0; 3]);
}
