//! The tenants that a request reads, and the streams that it may see in each.
//!
//! [`Scope::rewrite`] adds the user's selector to a query, and then turns its matchers on metadata into filters. It does so
//! once for each tenant and query of a request, and the dispatcher sends no task without it, regardless of the endpoint.
//! Queriers receive plain LogQL for one tenant, so they need no knowledge of users.

use std::{
    collections::HashMap,
    sync::{Arc, atomic::AtomicU64},
};

use parking_lot::Mutex;
use skald_access::Bound;
use skald_limits::{DemoteLabels, Limits};
use skald_logql::{
    Expr, LogExpr, MatchOp, Matcher,
    syntax::ast::{LabelFilter, Stage},
};
use skald_model::{DETECTED_LEVEL, TenantId};
use skald_wire::pb;

use super::tenant_label::{TENANT, TenantLabel};
use crate::error::QueryError;

/// Number of rewritten queries cached per request and tenant. Most requests have one query in many tasks.
const REWRITTEN_MAX: usize = 16;

/// The tenants of a request, in order. Never empty.
#[derive(Clone)]
pub(crate) struct Scope {
    sources: Arc<[TenantScope]>,
    is_multi_tenant: bool,
}

/// One tenant of a request.
pub(crate) struct TenantScope {
    pub(crate) tenant: TenantId,
    pub(crate) bound: Bound,
    /// The tenant's limits when the request began. All of its tasks must test the same metadata.
    limits: Arc<Limits>,
    /// Bytes that the request has read from this tenant so far.
    pub(crate) bytes_read: AtomicU64,
    rewritten: Mutex<HashMap<String, Option<Arc<Rewritten>>>>,
}

/// A query rewritten for one tenant.
pub(crate) struct Rewritten {
    pub(crate) text: String,
    /// The selector of a log query, without any stage.
    pub(crate) streams: Option<String>,
    /// Each selector with its stages, as (rewritten, original).
    selectors: Vec<(String, String)>,
    /// Set for a multi-tenant request.
    pub(crate) label: Option<TenantLabel>,
}

impl TenantScope {
    /// The settings that name the metadata which matchers test.
    pub(crate) fn settings(&self) -> &DemoteLabels {
        &self.limits.demote_labels
    }

    /// Returns `query` for this tenant, if it has been rewritten before.
    pub(crate) fn rewritten(&self, query: &str) -> Option<Option<Arc<Rewritten>>> {
        self.rewritten.lock().get(query).cloned()
    }

    /// Returns a scope with all streams of this tenant.
    pub(crate) fn unbounded(&self) -> Scope {
        Scope::new(vec![(self.tenant.clone(), Bound::default())], |_| self.limits.clone())
    }
}

impl Scope {
    pub(crate) fn new(tenants: Vec<(TenantId, Bound)>, limits: impl Fn(&TenantId) -> Arc<Limits>) -> Self {
        Self { is_multi_tenant: tenants.len() > 1, ..Self::labelled(tenants, limits) }
    }

    /// Creates a scope whose results have the tenant's label, even if there is only one tenant.
    pub(crate) fn labelled(tenants: Vec<(TenantId, Bound)>, limits: impl Fn(&TenantId) -> Arc<Limits>) -> Self {
        let sources = tenants.into_iter().map(|(tenant, bound)| TenantScope {
            limits: limits(&tenant),
            tenant,
            bound,
            bytes_read: 0.into(),
            rewritten: Mutex::default(),
        });
        Self { sources: sources.collect(), is_multi_tenant: true }
    }

    pub(crate) fn sources(&self) -> &[TenantScope] {
        &self.sources
    }

    pub(crate) fn is_multi_tenant(&self) -> bool {
        self.is_multi_tenant
    }

    /// Whether any tenant has a bound.
    pub(crate) fn hides_streams(&self) -> bool {
        self.sources.iter().any(|source| !source.bound.is_open())
    }

    /// Returns whether a matcher on `name` tests metadata for any tenant.
    pub(crate) fn tests_metadata(&self, name: &str) -> bool {
        self.sources.iter().any(|source| source.settings().tests_metadata(name))
    }

    /// Returns the filters that test the lines of a result against those of each tenant's `matchers` that test metadata.
    pub(crate) fn metadata_filters(&self, matchers: impl Fn(&TenantScope) -> Vec<Matcher>) -> Vec<Stage> {
        let mut stages = Vec::new();
        for source in self.sources.iter() {
            let of_others =
                Matcher::new(TENANT, MatchOp::Ne, source.tenant.as_str()).ok().filter(|_| self.is_multi_tenant);
            for matcher in matchers(source).into_iter().filter(|it| source.settings().tests_metadata(it.name())) {
                let passing = of_others.iter().cloned().chain([matcher]).map(LabelFilter::Matcher);
                stages.extend(passing.reduce(LabelFilter::or).map(Stage::LabelFilter));
            }
        }
        stages
    }

    /// Whether a bound hides some lines of a stream.
    pub(crate) fn hides_lines(&self) -> bool {
        self.sources.iter().any(|source| source.bound.on_metadata(source.settings()).next().is_some())
    }

    /// Formats the tenants as in the request header.
    pub(crate) fn name(&self) -> String {
        self.sources.iter().map(|source| source.tenant.as_str()).collect::<Vec<_>>().join("|")
    }

    /// Formats the bound of each tenant that has one.
    pub(crate) fn bounds(&self) -> Vec<String> {
        let bounded = self.sources.iter().filter(|source| !source.bound.is_open());
        bounded.map(|source| format!("{} of {}", source.bound, source.tenant)).collect()
    }

    /// Returns the text under which results of `query` are cached. Unless the scope is a single tenant without a bound
    /// or listed metadata, it is prefixed with a list of these. No query starts with a bracket, so the two forms cannot
    /// collide.
    pub(crate) fn cached_as(&self, query: &str) -> String {
        match &*self.sources {
            [only] if only.bound.is_open() && only.settings().metadata.is_empty() && !self.is_multi_tenant => {
                query.to_owned()
            }
            all => {
                let all: Vec<_> =
                    all.iter().map(|it| (it.tenant.as_str(), it.bound.to_string(), &it.settings().metadata)).collect();
                // A single tenant has other results with its label than without it.
                let mark = if all.len() == 1 && self.is_multi_tenant { "[]" } else { "" };
                format!("{mark}{all:?}{query}")
            }
        }
    }

    /// Returns the tenant's limits. For several tenants, each limit has its strictest value.
    pub(crate) fn limits(&self) -> Arc<Limits> {
        let all = self.sources.iter().map(|source| source.limits.clone());
        all.reduce(|a, b| Arc::new(strictest(&a, &b))).expect("a request has a tenant")
    }

    /// Returns false only if [`Scope::rewrite`] would change nothing in `query`. It does not parse the query.
    pub(crate) fn may_rewrite(&self, query: &str) -> bool {
        let mut listed = self.sources.iter().flat_map(|source| &source.settings().metadata);
        self.is_multi_tenant
            || self.hides_streams()
            || query.contains(DETECTED_LEVEL)
            || listed.any(|name| query.contains(name))
    }

    /// Rewrites `query` for the tenant at index `source`. Returns `None` if its matchers exclude that tenant. CPU-bound.
    pub(crate) fn rewrite(&self, source: usize, query: &str) -> Result<Option<Arc<Rewritten>>, QueryError> {
        let TenantScope { tenant, bound, limits, rewritten, .. } = &self.sources[source];
        let mut expr = skald_logql::parse_task(query)?;
        let texts = |expr: &Expr| expr.selectors().iter().map(ToString::to_string).collect::<Vec<_>>();
        let original = texts(&self.as_explained(expr.clone()));
        let label = if self.is_multi_tenant() { TenantLabel::take(&mut expr, tenant)? } else { None };
        let result = (label.is_some() || !self.is_multi_tenant()).then(|| {
            bound.apply(&mut expr);
            expr.test_metadata(&|name| limits.demote_labels.tests_metadata(name));
            let selectors = texts(&expr).into_iter().zip(original).collect();
            let text = expr.to_string();
            let streams = match expr {
                Expr::Log(log) => Some(LogExpr { stages: Vec::new(), ..log }.to_string()),
                Expr::Metric(_) => None,
            };
            Arc::new(Rewritten { text, streams, selectors, label })
        });
        let mut rewritten = rewritten.lock();
        if rewritten.len() < REWRITTEN_MAX {
            rewritten.insert(query.to_owned(), result.clone());
        }
        Ok(result)
    }

    /// Returns `expr` with the stages that queriers run and count rows for, apart from those of bounds. CPU-bound.
    pub(crate) fn as_explained(&self, mut expr: Expr) -> Expr {
        expr.test_metadata(&|name| self.tests_metadata(name));
        expr
    }

    /// Returns `log` with filters in place of the matchers that test metadata for any tenant. For example,
    /// `{app="a", pod="b"}` becomes `{app="a"} | pod="b"`. The result is for texts and suggestions: it adds no bound.
    pub(crate) fn with_label_matchers(&self, mut log: LogExpr) -> LogExpr {
        log.move_to_filters(&|name| self.tests_metadata(name));
        log
    }
}

impl Rewritten {
    /// Replaces the rewritten selectors in the row counts with the original ones.
    pub(crate) fn restore(&self, stats: &mut pb::TaskStats) {
        for rows in &mut stats.pipelines {
            if let Some((_, original)) = self.selectors.iter().find(|(sent, _)| *sent == rows.selector) {
                rows.selector.clone_from(original);
            }
        }
    }
}

/// Takes the smaller value of each limit, where zero means unlimited, as in Loki.
fn strictest(a: &Limits, b: &Limits) -> Limits {
    fn least<T: Copy + Default + Ord>(a: T, b: T) -> T {
        [a, b].into_iter().filter(|limit| *limit != T::default()).min().unwrap_or_default()
    }
    let more_labels = b.required_labels.iter().filter(|name| !a.required_labels.contains(name));
    Limits {
        max_entries_limit_per_query: least(a.max_entries_limit_per_query, b.max_entries_limit_per_query),
        max_query_series: least(a.max_query_series, b.max_query_series),
        max_instant_query_series: least(a.max_instant_query_series, b.max_instant_query_series),
        max_query_length: least(a.max_query_length, b.max_query_length),
        max_query_lookback: least(a.max_query_lookback, b.max_query_lookback),
        max_query_range: least(a.max_query_range, b.max_query_range),
        query_timeout: least(a.query_timeout, b.query_timeout),
        max_query_bytes_read: least(a.max_query_bytes_read, b.max_query_bytes_read),
        max_query_memory: least(a.max_query_memory, b.max_query_memory),
        split_queries_by_interval: least(a.split_queries_by_interval, b.split_queries_by_interval),
        max_query_parallelism: least(a.max_query_parallelism, b.max_query_parallelism),
        tsdb_max_bytes_per_shard: least(a.tsdb_max_bytes_per_shard, b.tsdb_max_bytes_per_shard),
        required_labels: a.required_labels.iter().chain(more_labels).cloned().collect(),
        minimum_labels_number: a.minimum_labels_number.max(b.minimum_labels_number),
        blocked_queries: a.blocked_queries.iter().chain(&b.blocked_queries).cloned().collect(),
        list_metadata_values: a.list_metadata_values && b.list_metadata_values,
        ..a.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use skald_limits::Period;

    use super::*;

    #[test]
    fn cache_keys_differ_by_tenant_bound_and_listed_metadata() {
        let listing = |tenants: &[(&str, &str)], listed: &str| {
            let source =
                |(id, bound): &(&str, &str)| (TenantId::new(id).unwrap(), Bound::parse(bound).unwrap_or_default());
            let limits = |_: &TenantId| {
                let metadata = listed.split_whitespace().map(str::to_owned).collect();
                Arc::new(Limits { demote_labels: DemoteLabels { metadata, ..Default::default() }, ..Limits::default() })
            };
            Scope::new(tenants.iter().map(source).collect(), limits).cached_as("q")
        };
        let scope = |tenants: &[(&str, &str)]| listing(tenants, "");
        let (x, y) = (r#"{l="x"}"#, r#"{l="y"}"#);
        let all = [
            scope(&[("a", "")]),
            scope(&[("a", x)]),
            scope(&[("a", y)]),
            scope(&[("a", ""), ("b", "")]),
            scope(&[("a", ""), ("c", "")]),
            scope(&[("a", x), ("b", "")]),
            scope(&[("a", ""), ("b", x)]),
            listing(&[("a", "")], "pod"),
            listing(&[("a", x)], "pod"),
            listing(&[("a", x)], "l"),
        ];
        assert_eq!(all[0], "q");
        assert_eq!(all.iter().collect::<HashSet<_>>().len(), all.len());
    }

    #[test]
    fn a_query_is_sent_as_written_only_if_rewriting_changes_nothing() {
        let mut skipped = 0;
        for tenants in [&["a"][..], &["a", "b"]] {
            for (bound, listed) in [("", ""), ("", "pod"), (r#"{team="x"}"#, ""), (r#"{pod="x"}"#, "pod")] {
                let demote_labels = DemoteLabels {
                    metadata: listed.split_whitespace().map(Into::into).collect(),
                    ..Default::default()
                };
                let limits = Arc::new(Limits { demote_labels, ..Limits::default() });
                let source = |id: &&str| (TenantId::new(id).unwrap(), Bound::parse(bound).unwrap_or_default());
                let scope = Scope::new(tenants.iter().map(source).collect(), |_| limits.clone());
                for query in [r#"{app="a"}"#, r#"{app="a", pod="b"}"#, r#"{app="a", detected_level="info"}"#] {
                    let rewritten = scope.rewrite(0, query).unwrap().unwrap();
                    let is_unchanged = rewritten.text == query && rewritten.label.is_none();
                    assert_eq!(scope.may_rewrite(query), !is_unchanged, "{tenants:?} {bound} {listed} {query}");
                    skipped += usize::from(is_unchanged);
                }
            }
        }
        assert_eq!(skipped, 3);
    }

    #[test]
    fn of_two_limits_the_stricter_one_holds() {
        let limits = |max_query_series, hours, label: &str| Limits {
            max_query_series,
            max_query_lookback: Period::hours(hours),
            required_labels: vec![label.to_owned()],
            ..Limits::default()
        };
        let both = strictest(&limits(5, 0, "a"), &limits(7, 2, "b"));
        assert_eq!((both.max_query_series, both.max_query_lookback), (5, Period::hours(2)));
        assert_eq!(both.required_labels, ["a", "b"]);
    }
}
