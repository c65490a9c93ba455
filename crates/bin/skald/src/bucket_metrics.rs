//! Metrics of the requests to the bucket, under the names and operations that Loki's dashboards use.

use std::{sync::Arc, time::Duration};

use prometheus_client::{
    metrics::{counter::Counter, family::Family, histogram::Histogram},
    registry::Registry,
};
use skald_blob::{BlobStore, MeteredStore, Operation, OperationStats};
use skald_server::{MetricRegistry, Metrics, duration_histogram};

type ByOperation<M> = Family<[(&'static str, &'static str); 1], M>;

/// Wraps `store`, and exports its requests to `metrics`.
pub(crate) fn metered(store: Arc<dyn BlobStore>, metrics: &Metrics) -> MeteredStore {
    let series = metrics.register(register);
    let observer = move |operation: Operation, call, duration| series[operation as usize].record(call, duration);
    MeteredStore::new(store).with_observer(observer)
}

/// The series of one operation.
struct Series {
    requests: Counter,
    failures: Counter,
    bytes: Counter,
    seconds: Histogram,
}

impl Series {
    fn record(&self, call: OperationStats, duration: Duration) {
        self.requests.inc_by(call.requests);
        self.failures.inc_by(call.errors);
        self.bytes.inc_by(call.bytes);
        self.seconds.observe(duration.as_secs_f64());
    }
}

/// Creates all series at once, so that `increase()` sees the first failure.
fn register(registry: &mut Registry) -> [Series; Operation::ALL.len()] {
    let requests: ByOperation<Counter> = registry.metric("loki_objstore_bucket_operations", "Requests to the bucket");
    let failures: ByOperation<Counter> = registry.metric(
        "loki_objstore_bucket_operation_failures",
        "Requests to the bucket that failed; a missing or an existing object is no failure",
    );
    let fetched: ByOperation<Counter> =
        registry.metric("loki_objstore_bucket_operation_fetched_bytes", "Bytes read from the bucket");
    let uploaded: Counter = registry.metric("skald_bucket_uploaded_bytes", "Bytes written to the bucket");
    let seconds: ByOperation<Histogram> = registry.add(
        "loki_objstore_bucket_operation_duration_seconds",
        "Duration of requests to the bucket, also of failed and abandoned ones",
        Family::new_with_constructor(duration_histogram as fn() -> Histogram),
    );
    Operation::ALL.map(|operation| {
        let labels = [("operation", label(operation))];
        let is_upload = matches!(operation, Operation::Create | Operation::Put);
        Series {
            requests: requests.get_or_create_owned(&labels),
            failures: failures.get_or_create_owned(&labels),
            bytes: if is_upload { uploaded.clone() } else { fetched.get_or_create_owned(&labels) },
            seconds: seconds.get_or_create_owned(&labels),
        }
    })
}

/// Loki's name of `operation`.
fn label(operation: Operation) -> &'static str {
    match operation {
        Operation::Create | Operation::Put => "upload",
        Operation::Get => "get",
        Operation::GetRange | Operation::GetSuffix => "get_range",
        Operation::Head => "attributes",
        Operation::List => "iter",
        Operation::Delete => "delete",
    }
}

#[cfg(test)]
mod tests {
    use skald_blob::{FaultStore, MemoryStore};
    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn requests_failures_and_durations_are_exported_by_operation() {
        let (metrics, bucket) = (Metrics::default(), Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 1)));
        let store = metered(bucket.clone(), &metrics);
        store.create("a", "hello".into()).await.unwrap();
        store.put("b", "hi".into()).await.unwrap();
        store.get("missing").await.unwrap_err();
        store.get_range("a", 1..4).await.unwrap();
        bucket.reject_next(1);
        store.list("", None, 10).await.unwrap_err();
        bucket.set_hook(|_, _| Box::pin(sleep(Duration::from_secs(60))));
        timeout(Duration::from_secs(7), store.head("a")).await.unwrap_err();

        let text = metrics.encode();
        for line in [
            r#"loki_objstore_bucket_operations_total{operation="upload"} 2"#,
            r#"loki_objstore_bucket_operations_total{operation="get"} 1"#,
            r#"loki_objstore_bucket_operations_total{operation="delete"} 0"#,
            r#"loki_objstore_bucket_operation_failures_total{operation="get"} 0"#,
            r#"loki_objstore_bucket_operation_failures_total{operation="iter"} 1"#,
            r#"loki_objstore_bucket_operation_fetched_bytes_total{operation="get_range"} 3"#,
            r#"loki_objstore_bucket_operation_duration_seconds_sum{operation="attributes"} 7.0"#,
            "skald_bucket_uploaded_bytes_total 7",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} in\n{text}");
        }
    }
}
