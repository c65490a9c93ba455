//! Checks of a tenant's limits themselves, and of a query against them.

use crate::{AlertmanagerConfig, BlockedQuery, Limits, Period};

impl Limits {
    /// Returns Loki's error message if a selector whose matchers have these `names` exceeds a limit.
    pub fn selector_error(&self, names: &[&str]) -> Option<String> {
        /// Each matcher is compared with every stream. The limit is Loki's.
        const MATCHERS_MAX: usize = 1000;
        let count = names.len();
        if count > MATCHERS_MAX {
            return Some(format!(
                "max streams matchers per query exceeded, matchers-count > limit ({count} > {MATCHERS_MAX})"
            ));
        }
        if count < self.minimum_labels_number as usize {
            return Some(format!(
                "stream selector has less label matchers than required: (present: [{}], number_present: {count}, \
                 required_number_label_matchers: {}), see limits_config.minimum_labels_number",
                names.join(", "),
                self.minimum_labels_number,
            ));
        }
        let missing: Vec<&str> =
            self.required_labels.iter().map(String::as_str).filter(|name| !names.contains(name)).collect();
        (!missing.is_empty()).then(|| {
            format!(
                "stream selector is missing required matchers [{}], labels present in the query were [{}] \
                 (limits_config.required_labels)",
                missing.join(", "),
                names.join(", "),
            )
        })
    }

    /// Returns Loki's error message if a query that reads `bytes` exceeds the limit.
    pub fn query_bytes_error(&self, bytes: u64) -> Option<String> {
        let max = self.max_query_bytes_read.bytes();
        (max > 0 && bytes > max).then(|| {
            format!(
                "the query would read too many bytes (query: {}, limit: {}); consider adding more specific stream \
                 selectors or reduce the time range of the query; the limit is limits_config.max_query_bytes_read",
                human(bytes),
                human(max),
            )
        })
    }

    /// Validates the limits. Returns one message per problem, each naming its key.
    pub fn problems(&self) -> Vec<String> {
        let mut problems: Vec<String> = self.blocked_queries.iter().filter_map(BlockedQuery::problem).collect();
        let mut check = |ok: bool, text: &str| {
            if !ok {
                problems.push(text.to_owned());
            }
        };
        check(
            self.ingestion_rate_mb.is_finite() && self.ingestion_rate_mb > 0.0,
            "ingestion_rate_mb must be greater than 0; to block a tenant's pushes, set block_ingestion_until",
        );
        check(
            self.ingestion_burst_size_mb.is_finite() && self.ingestion_burst_size_mb > 0.0,
            "ingestion_burst_size_mb must be greater than 0",
        );
        check(
            self.catch_up.rate_factor.is_finite() && self.catch_up.rate_factor > 0.0,
            "catch_up.rate_factor must be greater than 0; to turn catch-up off, set catch_up.enabled to false",
        );
        check(!self.catch_up.min_age.is_zero(), "catch_up.min_age must be greater than 0");
        check(self.max_query_parallelism > 0, "max_query_parallelism must be greater than 0");
        check(!self.query_timeout.is_zero(), "query_timeout must be greater than 0");
        for (i, stream) in self.retention_stream.iter().enumerate() {
            check(
                stream.period >= STREAM_PERIOD_MIN,
                &format!("retention_stream[{i}].period must be at least 24h, was {}", stream.period),
            );
        }
        let alertmanager = self.ruler_alertmanager_config.as_ref();
        check(
            !alertmanager.is_some_and(AlertmanagerConfig::has_foreign_server_name),
            "ruler_alertmanager_config.alertmanager_client.tls_server_name must be the host of alertmanager_url",
        );
        problems.extend(self.demote_labels.problems(&self.enforced_labels));
        problems.extend(self.otlp_config.problems());
        problems
    }
}

/// Minimum period of a `retention_stream` rule, as in Loki, so that a mistyped unit cannot empty a stream.
const STREAM_PERIOD_MIN: Period = Period::hours(24);

/// Bytes with one decimal and a unit of 1024, as `1.5GiB`.
fn human(bytes: u64) -> String {
    const UNITS: [&str; 6] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
    let mut value = bytes as f64;
    let mut unit = 0;
    while value >= 1024.0 && unit + 1 < UNITS.len() {
        value /= 1024.0;
        unit += 1;
    }
    if unit == 0 { format!("{bytes}B") } else { format!("{value:.1}{}", UNITS[unit]) }
}

#[cfg(test)]
mod tests {
    use crate::{ByteSize, Limits, Period, StreamRetention};

    #[test]
    fn both_sets_of_defaults_are_sound() {
        assert!(Limits::default().problems().is_empty());
        assert!(Limits::unconfigured().problems().is_empty());
        assert_eq!(Limits::default().ingestion_rate_bytes(), 4_194_304.0);
    }

    #[test]
    fn every_problem_is_named_at_once() {
        let limits = Limits {
            ingestion_rate_mb: f64::NAN,
            max_query_parallelism: 0,
            retention_stream: vec![StreamRetention { period: Period::hours(23), ..StreamRetention::default() }],
            ..Limits::default()
        };
        let problems = limits.problems();
        assert_eq!(problems.len(), 3, "{problems:?}");
        for key in
            ["ingestion_rate_mb", "max_query_parallelism", "retention_stream[0].period must be at least 24h, was 23h"]
        {
            assert!(problems.iter().any(|p| p.contains(key)), "{key}");
        }
    }

    #[test]
    fn too_many_bytes() {
        let limits = Limits { max_query_bytes_read: ByteSize::mib(1), ..Limits::default() };
        assert_eq!(limits.query_bytes_error(1 << 20), None);
        let text = limits.query_bytes_error(3 << 19).unwrap();
        assert!(text.starts_with("the query would read too many bytes (query: 1.5MiB, limit: 1.0MiB);"), "{text}");
        assert_eq!(Limits::default().query_bytes_error(u64::MAX), None);
    }
}
