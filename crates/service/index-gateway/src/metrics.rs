//! Metrics of the index gateway.

use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};

/// Handles of the metrics. Cheap to clone; clones share their values.
#[derive(Clone, Default)]
pub(crate) struct GatewayMetrics {
    pub(crate) views: Counter,
    pub(crate) view_failures: Counter,
    pub(crate) sections: Counter,
    pub(crate) footer_reads: Counter,
    pub(crate) left_out_reads: Counter,
    pub(crate) root_refreshes: Counter,
    pub(crate) background_failures: Counter,
    pub(crate) damaged_objects: Counter,
    pub(crate) generation: Gauge,
    unfolded_objects: Gauge,
    unfolded_sections: Gauge,
}

impl GatewayMetrics {
    /// Registers the metrics with the prefix `skald_index_gateway_`.
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let registry = registry.sub_registry_with_prefix("skald_index_gateway");
        registry.register("views", "Requests for a view", metrics.views.clone());
        registry.register("view_failures", "Requests for a view that failed", metrics.view_failures.clone());
        registry.register("sections", "Sections named in answers", metrics.sections.clone());
        registry.register(
            "footer_reads",
            "Directories fetched because nobody had pushed them",
            metrics.footer_reads.clone(),
        );
        let help = "Catalog pages and directories read for a query, because memory has no room for them";
        registry.register("left_out_reads", help, metrics.left_out_reads.clone());
        registry.register("root_refreshes", "Checks for a newer catalog root", metrics.root_refreshes.clone());
        let help = "Background catch-ups and probes that failed";
        registry.register("background_failures", help, metrics.background_failures.clone());
        let help = "Missing or corrupt objects that this gateway or its queriers found first";
        registry.register("damaged_objects", help, metrics.damaged_objects.clone());
        registry.register("generation", "Root generation of the view", metrics.generation.clone());
        registry.register("tail_objects", "Flushed objects held above the root", metrics.unfolded_objects.clone());
        registry.register(
            "tail_sections",
            "Sections of flushed objects held above the root",
            metrics.unfolded_sections.clone(),
        );
        metrics
    }

    pub(crate) fn unfolded(&self, (objects, sections): (usize, usize)) {
        self.unfolded_objects.set(objects as i64);
        self.unfolded_sections.set(sections as i64);
    }
}
