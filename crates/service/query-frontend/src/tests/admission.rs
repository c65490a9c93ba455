//! The tickets of queries, and their refusal by a scheduler.

use super::*;

const GRAPH: &str = "/loki/api/v1/query_range?query=rate({app=%22x%22}[1m])&since=5h&step=60";
const LINES: &str = "/loki/api/v1/query_range?query={app=%22x%22}|=%22y%22&since=50h";

fn take_tickets(world: &World) -> Vec<pb::QueryTicket> {
    std::mem::take(&mut *world.scheduler.tickets.lock()).into_iter().flatten().collect()
}

#[tokio::test]
async fn the_tasks_of_a_query_share_a_ticket_that_remembers_its_begin() {
    let world = World::new(Limits { max_query_parallelism: 1, ..Limits::default() }, hourly);
    let mut ids = Vec::new();
    for tags in ["", "source=ruler"] {
        let (status, body) = world.get(LINES, &[("x-request-id", "same"), ("x-query-tags", tags)]).await;
        assert_eq!(status, 200, "{body}");
        let tickets = take_tickets(&world);
        let (first, later) = tickets.split_first().unwrap();
        assert!(!first.has_begun && !later.is_empty(), "{tickets:?}");
        assert!(later.iter().all(|ticket| ticket.has_begun && ticket.id == first.id), "{tickets:?}");
        assert_eq!(first.refuse_after_ms.map(|ms| ms <= 30_000), tags.is_empty().then_some(true));
        ids.push(first.id);
    }
    assert_ne!(ids[0], ids[1]);
}

#[tokio::test]
async fn a_refused_query_gets_429_and_its_cache_validators_wait_for_no_place() {
    let world = World::new(Limits::default(), |task| match task {
        Task::Freshness(_) => Ok(Outcome::Freshness(Default::default())),
        _ => Ok(Outcome::Error(pb::TaskError { status: 429, message: "busy".into(), code: "overloaded".into() })),
    });
    assert_eq!(world.header(GRAPH, &[], "retry-after").await, (429, "5".to_owned()));
    let are_checks: Vec<_> = world.take_tasks().iter().map(|task| matches!(task, Task::Freshness(_))).collect();
    assert!(are_checks.contains(&true));
    assert_eq!(world.scheduler.tickets.lock().iter().map(Option::is_none).collect::<Vec<_>>(), are_checks);

    let export = "/loki/api/v1/export?query={app=%22x%22}&since=1m";
    assert_eq!(world.header(export, &[], "x-skald-error-code").await, (429, "overloaded".to_owned()));
    assert_eq!(world.take_tasks().len(), 1, "smaller pages would not help");
}
