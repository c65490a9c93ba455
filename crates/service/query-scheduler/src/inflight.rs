//! The gauge of the tasks that wait or run, with the quantile by which Loki's users scale their queriers.

use std::{collections::VecDeque, fmt, sync::Arc, time::Duration};

use parking_lot::Mutex;
use prometheus_client::{
    encoding::{EncodeMetric, MetricEncoder},
    metrics::MetricType,
};
use tokio::time::Instant;

/// The quantile is of samples at this interval.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

/// The samples of one minute.
const SAMPLES: usize = 240;

/// A gauge with two series: its value without labels, and the 0.75 quantile of the last minute. Clones share the value.
#[derive(Clone, Debug)]
pub(crate) struct InflightGauge(Arc<Mutex<History>>);

#[derive(Debug)]
struct History {
    value: i64,
    /// Oldest first.
    samples: VecDeque<i64>,
    sampled_at: Instant,
}

impl Default for InflightGauge {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(History { value: 0, samples: vec![0; SAMPLES].into(), sampled_at: Instant::now() })))
    }
}

impl InflightGauge {
    pub(crate) fn set(&self, value: i64) {
        let mut history = self.0.lock();
        history.catch_up();
        history.value = value;
    }
}

impl History {
    /// Takes the samples that have been due since the last call. The value has not changed meanwhile, so no timer is needed.
    fn catch_up(&mut self) {
        let due = self.sampled_at.elapsed().div_duration_f64(SAMPLE_INTERVAL) as u32;
        self.sampled_at += SAMPLE_INTERVAL * due;
        self.samples.drain(..SAMPLES.min(due as usize));
        self.samples.resize(SAMPLES, self.value);
    }
}

impl EncodeMetric for InflightGauge {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let (value, mut samples) = {
            let mut history = self.0.lock();
            history.catch_up();
            (history.value, Vec::from(history.samples.clone()))
        };
        samples.sort_unstable();
        encoder.encode_gauge(&value)?;
        encoder.encode_family(&[("quantile", "0.75")])?.encode_gauge(&samples[SAMPLES * 3 / 4])
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Gauge
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::{encoding::text, registry::Registry};
    use skald_server::MetricRegistry;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_quantile_ignores_short_peaks_and_falls_to_zero() {
        let mut registry = Registry::default();
        let gauge: InflightGauge = registry.metric("tasks", "Tasks");
        // (the new value, the seconds for which it holds, the quantile afterwards)
        for (value, seconds, quantile) in
            [(0, 0, 0), (90, 14, 0), (8, 2, 8), (8, 3600, 8), (20, 16, 20), (0, 44, 20), (0, 2, 0), (0, 86_400, 0)]
        {
            gauge.set(value);
            tokio::time::advance(Duration::from_secs(seconds)).await;
            let mut found = String::new();
            text::encode(&mut found, &registry).unwrap();
            let expect = format!("# TYPE tasks gauge\ntasks {value}\ntasks{{quantile=\"0.75\"}} {quantile}\n");
            assert!(found.contains(&expect), "{value} for {seconds} s: {found}");
        }
    }
}
