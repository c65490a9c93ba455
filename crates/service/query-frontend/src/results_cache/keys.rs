//! The keys of cache entries. Pure.

use skald_cache::cache_key;
use skald_logql::SEMANTICS_VERSION;
use skald_model::TenantId;
use xxhash_rust::xxh3::xxh3_128;

use crate::{
    dispatch::split::StepSplit,
    request::{QueryGroup, RequestContext},
};

/// Keeps entries apart from those of versions that do not check the read state.
const KEY_VERSION: u32 = 2;

/// Hash of a query's text, which keeps cache keys independent of its length and characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QueryHash(u128);

impl QueryHash {
    pub(crate) fn of(query: &str) -> Self {
        Self(xxh3_128(query.as_bytes()))
    }
}

/// Returns the key that tells which partial aggregates of a query were too large. The key changes every hour, so that
/// a granularity that was too large is tried again.
pub(crate) fn granularity_key(request: &RequestContext, query: &str, now_ns: i64) -> String {
    const HOUR_NS: i64 = 3600 * 1_000_000_000;
    let hash = QueryHash::of(&format!("detail of {}", request.scope.cached_as(query)));
    key(&request.scope.sources()[0].tenant, hash, 1, HOUR_NS, StepSplit { start_ns: now_ns, end_ns: now_ns })
}

/// Returns the key of a result that the requests of `group` share. Users share it only if their selectors are equal, and
/// so are the limits that change or refuse the result.
pub(super) fn group_key(request: &RequestContext, group: &QueryGroup, subject: &str) -> String {
    let limits = &request.limits;
    let limits =
        (limits.max_query_lookback.as_nanos(), limits.max_entries_limit_per_query, limits.max_query_bytes_read.bytes());
    let hash = QueryHash::of(&format!("group {:?} {limits:?} of {}", group.named_ns, request.scope.cached_as(subject)));
    key(&request.scope.sources()[0].tenant, hash, 1, 0, StepSplit { start_ns: 0, end_ns: 0 })
}

/// Returns the cache key of a split, a hash of everything that affects the result. The tenant is prefixed with its
/// length so that fields cannot run together.
pub(super) fn key(tenant: &TenantId, query: QueryHash, step_ns: i64, interval_ns: i64, split: StepSplit) -> String {
    let phase = split.start_ns.rem_euclid(step_ns);
    let cut = if interval_ns > 0 { split.start_ns.div_euclid(interval_ns) } else { 0 };
    let (tenant, QueryHash(query)) = (tenant.as_str(), query);
    let version = format_args!("{KEY_VERSION}.{SEMANTICS_VERSION}");
    let text = format!("{version}/{}:{tenant}:{query:032x}:{step_ns}:{phase}:{interval_ns}:{cut}", tenant.len());
    cache_key("result", tenant, &format!("{:032x}", xxh3_128(text.as_bytes())), "")
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn keys_differ_where_results_do() {
        let key = |tenant: &str, query: &str, step, interval, start| {
            let split = StepSplit { start_ns: start, end_ns: start + 50 };
            key(&TenantId::new(tenant).unwrap(), QueryHash::of(query), step, interval, split)
        };
        let all = [
            key("a", "q", 10, 100, 0),
            key("b", "q", 10, 100, 0),
            key("a", "r", 10, 100, 0),
            key("a", "q", 20, 100, 0),
            key("a", "q", 10, 200, 0),
            key("a", "q", 10, 100, 100),
            key("a", "q", 10, 100, 5),
        ];
        assert_eq!(all.iter().collect::<HashSet<_>>().len(), all.len());
        assert_eq!(key("a", "q", 10, 100, 10), key("a", "q", 10, 100, 90));
    }
}
