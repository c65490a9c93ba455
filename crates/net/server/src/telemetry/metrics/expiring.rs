//! Metrics whose series are removed when their subject, such as a tenant, is gone.
//!
//! The families of one [`Subjects`] keep all series of a subject as long as any of them is used. A rare counter of an
//! active tenant therefore stays, and `increase()` sees its next step.

use std::{
    collections::HashMap,
    fmt,
    hash::Hash,
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use parking_lot::Mutex;
use prometheus_client::{
    encoding::{EncodeLabelSet, EncodeMetric, MetricEncoder},
    metrics::{MetricType, TypedMetric, counter::Counter, gauge::Gauge},
};
use tokio::time::Instant;

/// Time without use after which a subject is gone. It exceeds a day, so that a nightly job keeps its series.
const IDLE_MAX: Duration = Duration::from_hours(25);
/// Minimum time between two searches for gone subjects in one table.
const SWEEP_INTERVAL: Duration = Duration::from_mins(1);

/// Labels that name a subject.
pub trait SubjectLabels: Clone + Hash + Eq {
    /// The name of the subject.
    fn subject(&self) -> &str;
}

impl SubjectLabels for [(&'static str, String); 1] {
    fn subject(&self) -> &str {
        &self[0].1
    }
}

/// A metric that an [`ExpiringFamily`] can hold.
pub trait Expiring: Clone + Default {
    /// Whether the series must stay even if its subject is gone.
    fn is_in_use(&self) -> bool {
        false
    }
}

impl Expiring for Counter {}

impl Expiring for Counter<f64, AtomicU64> {}

impl Expiring for Gauge {
    /// What the gauge counts still exists, and will be subtracted from it.
    fn is_in_use(&self) -> bool {
        self.get() != 0
    }
}

/// A map from which entries expire.
#[derive(Debug)]
struct Table<K, V> {
    entries: HashMap<K, V>,
    swept: Instant,
}

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self { entries: HashMap::new(), swept: Instant::now() }
    }
}

impl<K: Hash + Eq, V> Table<K, V> {
    /// Removes the entries that fail `stays`, unless that was done recently.
    fn sweep(&mut self, stays: impl FnMut(&K, &mut V) -> bool) {
        if self.swept.elapsed() >= SWEEP_INTERVAL {
            self.swept = Instant::now();
            self.entries.retain(stays);
            self.entries.shrink_to(2 * self.entries.len());
        }
    }
}

/// The last use of each subject of a service's metrics. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Subjects(Arc<Mutex<Table<String, Instant>>>);

impl Subjects {
    /// Creates a family whose labels name these subjects.
    pub fn family<S, M>(&self) -> ExpiringFamily<S, M> {
        ExpiringFamily { series: Arc::default(), subjects: self.clone() }
    }

    /// Records that `subject` is still there.
    pub fn touch(&self, subject: &str) {
        let mut table = self.0.lock();
        if let Some(used) = table.entries.get_mut(subject) {
            *used = Instant::now();
            return;
        }
        table.sweep(|_, used| used.elapsed() < IDLE_MAX);
        table.entries.insert(subject.to_owned(), Instant::now());
    }

    /// The subjects that are not gone, in no order.
    pub fn present(&self) -> Vec<String> {
        let table = self.0.lock();
        table.entries.iter().filter(|(_, used)| used.elapsed() < IDLE_MAX).map(|(name, _)| name.clone()).collect()
    }

    /// Whether `subject` was touched, or one of its series used, within `period`.
    pub fn is_used_within(&self, subject: &str, period: Duration) -> bool {
        self.0.lock().entries.get(subject).is_some_and(|used| used.elapsed() < period)
    }
}

/// A family of series that expire. Clones share it.
#[derive(Clone, Debug)]
pub struct ExpiringFamily<S, M> {
    series: Arc<Mutex<Table<S, M>>>,
    subjects: Subjects,
}

impl<S, M> Default for ExpiringFamily<S, M> {
    /// A family with subjects of its own.
    fn default() -> Self {
        Subjects::default().family()
    }
}

impl<S: SubjectLabels, M: Expiring> ExpiringFamily<S, M> {
    /// Returns the series with `labels`. A caller that keeps it must [touch](Subjects::touch) its subject.
    pub fn get_or_create(&self, labels: &S) -> M {
        self.subjects.touch(labels.subject());
        let mut series = self.series.lock();
        if let Some(metric) = series.entries.get(labels) {
            return metric.clone();
        }
        // This bounds a family that nobody scrapes.
        self.sweep(&mut series);
        series.entries.entry(labels.clone()).or_default().clone()
    }

    fn sweep(&self, series: &mut Table<S, M>) {
        series.sweep(|labels, metric| metric.is_in_use() || self.subjects.is_used_within(labels.subject(), IDLE_MAX));
    }
}

impl<S, M> EncodeMetric for ExpiringFamily<S, M>
where
    S: SubjectLabels + EncodeLabelSet,
    M: Expiring + EncodeMetric + TypedMetric,
{
    fn encode(&self, mut encoder: MetricEncoder) -> fmt::Result {
        let mut series = self.series.lock();
        self.sweep(&mut series);
        // Pushes must not wait while the text is written.
        let entries = series.entries.clone();
        drop(series);
        for (labels, metric) in &entries {
            metric.encode(encoder.encode_family(labels)?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        M::TYPE
    }

    fn is_empty(&self) -> bool {
        self.series.lock().entries.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;
    use crate::{MetricRegistry, Metrics};

    const DAY: Duration = Duration::from_hours(24);

    type Labels = [(&'static str, String); 1];

    fn tenant(name: &str) -> Labels {
        [("tenant", name.to_owned())]
    }

    fn tenant_series(metrics: &Metrics) -> Vec<String> {
        let text = metrics.encode();
        let mut lines: Vec<String> = text.lines().filter(|line| line.contains("tenant=")).map(str::to_owned).collect();
        lines.sort();
        lines
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_series_of_gone_tenants_are_removed() {
        let (metrics, tenants) = (Metrics::default(), Subjects::default());
        let [lines, errors]: [ExpiringFamily<Labels, Counter>; 2] =
            ["lines", "errors"].map(|name| metrics.register(|registry| registry.add(name, "Help", tenants.family())));
        let queued: ExpiringFamily<Labels, Gauge> =
            metrics.register(|registry| registry.add("queued", "Help", tenants.family()));
        for name in ["gone", "nightly"] {
            errors.get_or_create(&tenant(name)).inc();
            queued.get_or_create(&tenant(name)).set(0);
        }
        queued.get_or_create(&tenant("stuck")).set(3);
        for _ in 0..3 {
            advance(DAY).await;
            assert!(tenant_series(&metrics).contains(&r#"errors_total{tenant="nightly"} 1"#.to_owned()));
            lines.get_or_create(&tenant("nightly")).inc();
        }
        let expected = [
            r#"errors_total{tenant="nightly"} 1"#,
            r#"lines_total{tenant="nightly"} 3"#,
            r#"queued{tenant="nightly"} 0"#,
            r#"queued{tenant="stuck"} 3"#,
        ];
        assert_eq!(tenant_series(&metrics), expected);
        assert_eq!(tenants.present(), ["nightly"]);
    }

    #[tokio::test(start_paused = true)]
    async fn memory_is_bounded_without_scrapes() {
        let tenants = Subjects::default();
        let lines: ExpiringFamily<Labels, Counter> = tenants.family();
        for day in 0..100 {
            advance(DAY).await;
            lines.get_or_create(&tenant(&day.to_string())).inc();
        }
        assert_eq!((lines.series.lock().entries.len(), tenants.0.lock().entries.len()), (2, 2));
    }
}
