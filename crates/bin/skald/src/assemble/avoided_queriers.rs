//! The metric from which `SkaldQuerierIsAvoided` takes the names of queriers.

use std::fmt;

use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{family::Family, gauge::Gauge},
};

use crate::process::AvoidedQueriers;

/// Lists the queriers at each scrape, so that a series ends with the ejection.
pub(super) struct AvoidedCollector(pub(super) AvoidedQueriers);

impl fmt::Debug for AvoidedCollector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AvoidedCollector").finish_non_exhaustive()
    }
}

impl Collector for AvoidedCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let ejected: Family<[(&str, String); 1], Gauge> = Family::default();
        for (querier, _) in (self.0)() {
            ejected.get_or_create(&[("querier", querier)]).set(1);
        }
        let help = "1 for each querier that a scheduler avoids until it passes probes";
        let name = "skald_query_scheduler_ejected_querier";
        ejected.encode(encoder.encode_descriptor(name, help, None, ejected.metric_type())?)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use skald_server::Metrics;

    use super::*;

    #[test]
    fn a_querier_is_named_while_it_is_avoided() {
        let avoided = Arc::new(Mutex::new(vec![("querier-1".to_owned(), false)]));
        let (metrics, asked) = (Metrics::default(), Arc::clone(&avoided));
        let collector = AvoidedCollector(Arc::new(move || asked.lock().unwrap().clone()));
        metrics.register(|registry| registry.register_collector(Box::new(collector)));
        assert!(metrics.encode().contains("\nskald_query_scheduler_ejected_querier{querier=\"querier-1\"} 1\n"));
        avoided.lock().unwrap().clear();
        assert!(!metrics.encode().contains("querier-1"));
    }
}
