//! Errors of clients, queriers and schedulers, and client disconnects.

use super::*;
use skald_runtime::Clock;

#[tokio::test]
async fn errors_as_clients_know_them() {
    let limits = Limits { max_query_length: Period::hours(24), ..Limits::default() };
    let world = World::new(limits, |task| match task {
        Task::Streams(_) => Err(RpcError::Exhausted("too many outstanding requests".into())),
        Task::Metric(_) => {
            Ok(Outcome::Error(pb::TaskError { status: 504, message: "deadline exceeded".into(), ..Default::default() }))
        }
        _ => Err(RpcError::Unavailable("down".into())),
    });
    let app = "query={app=%22x%22}";
    let table: &[(String, u16, &str)] = &[
        (format!("/loki/api/v1/query?{app}"), 400, "log queries are not supported as an instant query type"),
        (format!("/loki/api/v1/query_range?{app}&limit=5001"), 400, "max entries limit per query exceeded"),
        (format!("/loki/api/v1/query_range?{app}&start=1&end=999999&step=1"), 400, "exceeded maximum resolution"),
        (
            format!("/loki/api/v1/query_range?{app}&since=25h"),
            400,
            "the query time range exceeds the limit (query length: 1d1h, limit: 1d)",
        ),
        ("/loki/api/v1/query_range?query={app".into(), 400, "parse error at line 1, col"),
        (format!("/loki/api/v1/query_range?{app}&limit=0"), 400, "limit must be a positive value"),
        (format!("/loki/api/v1/query_range?{app}"), 503, "down; the call was to query scheduler s"),
        ("/loki/api/v1/labels".into(), 429, "too many outstanding requests"),
        (
            "/loki/api/v1/query?query=rate({app=%22x%22}[1m])".into(),
            504,
            "request timed out, decrease the duration of the request or add more label matchers (prefer exact match over \
             regex match) to reduce the amount of data processed; limits_config.query_timeout is 1m",
        ),
        (
            "/api/prom/query?query=rate({app=%22x%22}[1m])".into(),
            400,
            "legacy endpoints only support streams result type",
        ),
    ];
    for (uri, status, text) in table {
        let (got, body) = world.get(uri, &[]).await;
        assert_eq!(got, *status, "{uri}: {body}");
        assert!(body.starts_with(text) && !body.ends_with('\n'), "{uri}: {body}");
    }
    let request = Request::get("/loki/api/v1/labels").body(Body::empty()).unwrap();
    let (status, body) = world.send(request).await;
    assert!(status == 401 && body.starts_with("no org id: "), "{status} {body}");
}

#[tokio::test]
async fn server_errors_are_retried() {
    let failures = AtomicUsize::new(0);
    let world = World::new(Limits::default(), move |task| {
        if failures.fetch_add(1, Ordering::Relaxed) < 2 {
            Err(RpcError::Unavailable("down".into()))
        } else {
            hourly(task)
        }
    });
    let (status, body) = world.get("/loki/api/v1/query_range?query={app=%22x%22}&since=30m", &[]).await;
    assert_eq!(status, 200, "{body}");
}

fn without_bucket(_: &Task) -> Result<Outcome, RpcError> {
    Ok(Outcome::Error(pb::TaskError {
        status: 500,
        message: "object store denies access".into(),
        ..Default::default()
    }))
}

#[tokio::test]
async fn retries_name_the_queriers_that_failed_and_the_client_gets_the_cause() {
    let world = World::new(Limits::default(), without_bucket);
    let answer = world.get("/loki/api/v1/query_range?query={app=%22x%22}&since=30m", &[]).await;
    assert_eq!(answer, (500, "object store denies access".to_owned()));
    assert_eq!(*world.scheduler.last_avoided.lock(), ["q0", "q1"]);
}

#[tokio::test]
async fn a_retry_goes_to_the_scheduler_of_another_process() {
    let (world, other) = (World::new(Limits::default(), without_bucket), World::new(Limits::default(), hourly));
    world.spares.lock().push(("other".to_owned(), other.scheduler.clone()));
    let (status, body) = world.get("/loki/api/v1/query_range?query={app=%22x%22}&since=30m", &[]).await;
    assert_eq!(status, 200, "{body}");
}

#[tokio::test]
async fn a_retry_that_hangs_ends_with_the_first_error() {
    struct Hanging;
    #[async_trait]
    impl SchedulerApi for Hanging {
        async fn execute(&self, _: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
            std::future::pending().await
        }
        async fn work(&self, _: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
            Err(RpcError::Cancelled)
        }
    }
    let world = World::new(Limits { query_timeout: Period::secs(2), ..Limits::default() }, without_bucket);
    world.spares.lock().push(("other".to_owned(), Arc::new(Hanging)));
    let (status, body) = world.get("/loki/api/v1/query_range?query={app=%22x%22}&since=30m", &[]).await;
    assert!(status == 500 && body.starts_with("object store denies access; a retry"), "{status} {body}");
}

/// While a rollout replaces the only scheduler, queries wait for the new one within their timeout.
#[tokio::test]
async fn without_a_scheduler_queries_wait_for_one() {
    let limits = Limits { query_timeout: Period::secs(1), ..Limits::default() };
    let world = World::new(limits, hourly);
    for (absences, status) in [(3, 200), (usize::MAX, 503)] {
        world.absences.store(absences, Ordering::Relaxed);
        let (got, body) = world.get("/loki/api/v1/query_range?query={app=%22x%22}&since=30m", &[]).await;
        assert_eq!(got, status, "{body}");
        assert!(got == 200 || body.starts_with("no query scheduler is connected"), "{body}");
    }
}

#[tokio::test]
async fn a_dropped_request_drops_its_tasks() {
    struct Never {
        begun: Arc<AtomicUsize>,
        dropped: Arc<AtomicUsize>,
    }
    struct Count(Arc<AtomicUsize>);
    impl Drop for Count {
        fn drop(&mut self) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }
    #[async_trait]
    impl SchedulerApi for Never {
        async fn execute(&self, _: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
            let _count = Count(self.dropped.clone());
            self.begun.fetch_add(1, Ordering::Relaxed);
            std::future::pending().await
        }
        async fn work(&self, _: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
            Err(RpcError::Cancelled)
        }
    }
    let (begun, dropped) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    let api: Arc<dyn SchedulerApi> = Arc::new(Never { begun: begun.clone(), dropped: dropped.clone() });
    let frontend = QueryFrontend::start(QueryFrontendParts {
        spare_schedulers: Arc::new(Vec::new),
        gateways: Arc::new(Vec::new),
        schedulers: Arc::new(move || vec![("s".to_owned(), api.clone())]),
        limits: LimitsHandle::default(),
        cache: None,
        workers: Workers::new(2),
        rulers: Default::default(),
        max_retries: 2,
        history_age: None,
        align_queries_with_step: false,
        log_queries_longer_than: std::time::Duration::ZERO,
        tail_proxy_url: String::new(),
        dialer: skald_server::Dialer::default(),
        memory: Memory::unlimited(),
        clock: Clock::fixed(NOW),
        registry: &mut Registry::default(),
    });
    let uri = "/loki/api/v1/query_range?query={app=%22x%22}|=%22y%22&since=50h";
    let request = Request::get(uri).header("x-scope-orgid", "t").body(Body::empty()).unwrap();
    let mut answer = Box::pin(frontend.router().oneshot(request));
    while begun.load(Ordering::Relaxed) < 3 {
        assert!(futures::poll!(&mut answer).is_pending());
        tokio::task::yield_now().await;
    }
    drop(answer);
    assert_eq!(dropped.load(Ordering::Relaxed), 3);
}
