//! Metrics of the links to the stores, computed from their status at every scrape.

use std::{fmt, sync::Arc};

use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
    registry::Registry,
};

use crate::{Requests, RingStores, StoreStatus};

/// A metric's name after `skald_ring_store_`, its help text and its value.
type Definition<From, Value> = (&'static str, &'static str, fn(&From) -> Value);

const GAUGES: [Definition<StoreStatus, f64>; 4] = [
    ("up", "1 if the ring's store can be read and written", |status| f64::from(status.problem.is_none())),
    ("keys", "Skald's keys in the ring's store", |status| status.keys as f64),
    ("bridge", "1 if this process is the bridge in a migration of the ring", |status| f64::from(status.is_bridge)),
    ("silent_seconds", "Time since the ring's store delivered a change", |status| status.silent_seconds),
];

const COUNTERS: [Definition<Requests, u64>; 4] = [
    ("listings", "Reads of all keys, one for each start of a watch", |requests| requests.listings),
    ("writes", "Keys written or deleted", |requests| requests.writes),
    ("conflicts", "Writes that lost to another process", |requests| requests.conflicts),
    ("failures", "Failed requests and broken watches", |requests| requests.failures),
];

/// Adds the metrics of `stores` to a registry.
pub fn register_metrics(registry: &mut Registry, stores: &Arc<RingStores>) {
    registry.sub_registry_with_prefix("skald_ring_store").register_collector(Box::new(Stores(Arc::clone(stores))));
}

struct Stores(Arc<RingStores>);

impl fmt::Debug for Stores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Stores")
    }
}

impl Collector for Stores {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let stores = self.0.status();
        for (name, help, value) in GAUGES {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for status in &stores {
                ConstGauge::new(value(status)).encode(family.encode_family(&[("store", status.store)])?)?;
            }
        }
        for (name, help, value) in COUNTERS {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
            for status in &stores {
                let counter = ConstCounter::new(value(&status.requests));
                counter.encode(family.encode_family(&[("store", status.store)])?)?;
            }
        }
        Ok(())
    }
}
