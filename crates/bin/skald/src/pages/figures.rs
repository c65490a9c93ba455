//! The figures of status pages: those of the bucket from an index gateway, and those of this process from its metrics.

use std::{collections::BTreeMap, time::Duration};

use skald_wire::pb::TenantStored;
use tokio::time::timeout;

use crate::{shared::Shared, usage};

/// Timeout per gateway, and the number of gateways to try.
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(5);
const GATEWAYS_MAX: usize = 2;

/// Returns the content of the bucket, or the reason why it is unknown.
pub(super) async fn stored(shared: &Shared) -> Result<Vec<TenantStored>, String> {
    let mut reason = "no index gateway is in the ring.".to_owned();
    for gateway in usage::live_gateways(shared).iter().take(GATEWAYS_MAX) {
        let addr = &gateway.addr;
        reason = match timeout(GATEWAY_TIMEOUT, usage::client(shared, gateway).stored(Default::default())).await {
            Ok(Ok(all)) => return Ok(all),
            Ok(Err(error)) => format!("the index gateway {addr} has failed. {error}"),
            Err(_) => format!("the index gateway {addr} does not answer in time."),
        };
    }
    Err(reason)
}

/// Sums the series of `metric` in the text of `/metrics` by the values of `label`.
pub(super) fn sums_by<'a>(metrics: &'a str, metric: &str, label: &str) -> BTreeMap<&'a str, f64> {
    let sample = |line: &'a str| {
        let (labels, number) = line.strip_prefix(metric)?.strip_prefix('{')?.rsplit_once("} ")?;
        let value =
            labels.split(',').find_map(|pair| pair.strip_prefix(label)?.strip_prefix("=\"")?.strip_suffix('"'))?;
        Some((value, number.parse::<f64>().ok()?))
    };
    let mut sums = BTreeMap::new();
    for (value, number) in metrics.lines().filter_map(sample) {
        *sums.entry(value).or_default() += number;
    }
    sums
}

pub(super) fn size(bytes: f64) -> String {
    match [(1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "KB")].into_iter().find(|(unit, _)| bytes >= *unit) {
        Some((unit, name)) => format!("{:.1} {name}", bytes / unit),
        None => format!("{bytes} B"),
    }
}
