//! Queriers of earlier releases.

use super::*;

#[tokio::test]
async fn the_result_of_a_querier_of_1_3_is_never_returned() {
    let world = World::new(Limits::default(), hourly);
    let uri = "/loki/api/v1/query_range?query={app=%22x%22}";
    world.scheduler.old_queriers.store(1, Ordering::Relaxed);
    assert_eq!(world.get(uri, &[]).await.0, 200);
    assert_eq!(*world.scheduler.last_avoided.lock(), ["q0"]);
    world.scheduler.old_queriers.store(usize::MAX, Ordering::Relaxed);
    let (status, body) = world.get(&uri.replace("%22x", "%22y"), &[]).await;
    assert!(status == 503 && body.contains("older than Skald 1.4.0"), "{status} {body}");
}

#[tokio::test]
async fn the_result_of_a_querier_of_1_4_is_refused_only_if_its_query_has_another_meaning() {
    let world = World::new(Limits::default(), hourly);
    let uri = |stages: &str| format!("/loki/api/v1/query_range?query={{app=%22x%22}}{stages}");
    // `|> "a<_>"`, `| drop a | json` and `|> "<_>a"`.
    let (pattern, freed, same) = ("%7C%3E%22a%3C_%3E%22", "%7Cdrop+a%7Cjson", "%7C%3E%22%3C_%3Ea%22");
    *world.scheduler.old_version.lock() = 11;
    world.scheduler.old_queriers.store(1, Ordering::Relaxed);
    assert_eq!(world.get(&uri(pattern), &[]).await.0, 200);
    assert_eq!(*world.scheduler.last_avoided.lock(), ["q0"]);
    world.scheduler.old_queriers.store(usize::MAX, Ordering::Relaxed);
    assert_eq!(world.get(&uri(same), &[]).await.0, 200);
    let (status, body) = world.get(&uri(freed), &[]).await;
    assert!(status == 503 && body.contains("another meaning"), "{status} {body}");
}

#[tokio::test]
async fn a_task_that_a_querier_does_not_know_goes_to_another() {
    for (old_queriers, expect) in [(1, 200), (usize::MAX, 503)] {
        let calls = AtomicUsize::new(0);
        let world = World::new(Limits::default(), move |task| {
            if calls.fetch_add(1, Ordering::Relaxed) >= old_queriers {
                return hourly(task);
            }
            let (message, code) = ("a request without a task".to_owned(), "unknown_task".to_owned());
            Ok(Outcome::Error(pb::TaskError { status: 400, message, code }))
        });
        let (status, body) = world.get("/loki/api/v1/query_range?query={app=%22x%22}", &[]).await;
        assert!(status == expect && body.contains("too old for this request") == (expect == 503), "{status} {body}");
        assert_eq!(world.scheduler.last_avoided.lock().first().map(String::as_str), Some("q0"));
    }
}
