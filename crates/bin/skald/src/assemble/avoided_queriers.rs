//! The metric from which `SkaldQuerierIsAvoided` takes the names of queriers.

use std::fmt;

use prometheus_client::metrics::gauge::ConstGauge;
use skald_server::Scrape;

/// Lists the `avoided` queriers. It runs at each scrape, so that a series ends with the ejection.
pub(super) fn collect(avoided: &[(String, bool)], scrape: &mut Scrape<'_>) -> fmt::Result {
    let help = "1 for each querier that a scheduler avoids until it passes probes";
    let series = avoided.iter().map(|(querier, _)| (querier.as_str(), ConstGauge::new(1_i64)));
    scrape.family("skald_query_scheduler_ejected_querier", help, "querier", series)
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use skald_server::{MetricRegistry, Metrics};

    use super::*;

    #[test]
    fn a_querier_is_named_while_it_is_avoided() {
        let avoided = Arc::new(Mutex::new(vec![("querier-1".to_owned(), false)]));
        let (metrics, asked) = (Metrics::default(), Arc::clone(&avoided));
        metrics.register(|registry| registry.on_scrape(move |scrape| collect(&asked.lock().unwrap(), scrape)));
        assert!(metrics.encode().contains("\nskald_query_scheduler_ejected_querier{querier=\"querier-1\"} 1\n"));
        avoided.lock().unwrap().clear();
        assert!(!metrics.encode().contains("querier-1"));
    }
}
