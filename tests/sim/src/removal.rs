//! The model of retention and delete requests. Each is expressed twice: as limits and queries for the production code,
//! and as plain tables for the checkers.

use std::time::Duration;

use skald_limits::{Limits, LimitsTable, Period, StreamRetention};
use skald_model::TenantId;

use crate::rows::{Row, TENANTS};

/// Rows arrive whole hours late, and are kept a few seconds longer than whole hours. So many of them expire during a
/// history.
const HOUR_S: u64 = 3600;

/// Period in which a delete request can be cancelled.
pub(crate) const CANCEL_PERIOD: Duration = Duration::from_secs(2);

/// Minimum age at which a delete request finishes. Some ingesters stall for longer.
pub(crate) const DELETE_SETTLE: Duration = Duration::from_secs(6);

/// Time after the last push by which every row that expires during a history has done so.
pub(crate) const EXPIRY_MAX: Duration = Duration::from_secs(11);

/// Retention period of a stream in seconds. `None` means forever.
fn kept_s(tenant: usize, stream: u8) -> Option<u64> {
    match (tenant, stream) {
        (0, 3) => Some(5 * HOUR_S + 6),
        (0, _) => None,
        (_, 1) => Some(HOUR_S + 7),
        _ => Some(3 * HOUR_S + 9),
    }
}

/// The periods of [`kept_s`] as a tenant's limits, shortened by `less_s`.
pub(crate) fn limits(tenant: usize, less_s: u64) -> Limits {
    let period = |stream| kept_s(tenant, stream).map_or(Period::ZERO, |seconds| Period::secs(seconds - less_s));
    let rule =
        |stream: u8| StreamRetention { selector: format!("{{app=\"{stream}\"}}"), priority: 1, period: period(stream) };
    let retention_stream = vec![rule(if tenant == 0 { 3 } else { 1 })];
    Limits { retention_period: period(0), retention_stream, ..Limits::default() }
}

/// The [`limits`] of all tenants.
pub(crate) fn limits_table(less_s: u64) -> LimitsTable {
    let id = |tenant: usize| TenantId::new(TENANTS[tenant]).expect("the names are valid");
    LimitsTable::with_tenants(Limits::default(), (0..TENANTS.len()).map(|tenant| (id(tenant), limits(tenant, less_s))))
}

/// Whether `row` has expired at `now_ns`.
pub(crate) fn is_expired(row: &Row, now_ns: i64) -> bool {
    let kept = kept_s(row.tenant, row.stream).map(|seconds| seconds as i64 * 1_000_000_000);
    kept.is_some_and(|kept| now_ns - row.timestamp > kept)
}

/// The retention class of `row`.
pub(crate) fn class(row: &Row) -> Option<u64> {
    kept_s(row.tenant, row.stream)
}

/// The rows that a delete request matches: those of one stream, optionally only with ids that end in `digit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DeleteFilter {
    pub(crate) stream: u8,
    pub(crate) digit: Option<u8>,
}

impl DeleteFilter {
    /// Formats the filter as a LogQL query.
    pub(crate) fn query(self) -> String {
        let selector = format!("{{app=\"{}\"}}", self.stream);
        match self.digit {
            Some(digit) => format!("{selector} |= \"with {digit}\""),
            None => selector,
        }
    }

    /// Parses the output of [`DeleteFilter::query`].
    pub(crate) fn parse(query: &str) -> Self {
        let mut digits = query.bytes().filter(u8::is_ascii_digit).map(|digit| digit - b'0');
        Self { stream: digits.next().expect("a stream has a number"), digit: digits.next() }
    }

    pub(crate) fn matches(self, row: &Row) -> bool {
        row.stream == self.stream && self.digit.is_none_or(|digit| row.id % 10 == u64::from(digit))
    }
}

/// A delete request as its client sees it. Times are in ns since the epoch.
#[derive(Clone, Debug)]
pub(crate) struct DeleteRecord {
    pub(crate) tenant: usize,
    pub(crate) filter: DeleteFilter,
    /// Start of its time range.
    pub(crate) from: i64,
    /// Time at which the request was sent. It cannot have had an effect earlier.
    pub(crate) sent_at: i64,
    /// The request id. `None` until a response arrives.
    pub(crate) id: Option<String>,
    /// Time at which acceptance was confirmed. Stays `None` if no response arrives.
    pub(crate) accepted_at: Option<i64>,
    /// Time at which a cancellation was sent. It cannot have had an effect earlier.
    pub(crate) cancel_sent_at: Option<i64>,
    /// Time at which a cancellation was confirmed within the cancel period.
    pub(crate) cancelled_at: Option<i64>,
}

impl DeleteRecord {
    fn matches(&self, row: &Row) -> bool {
        row.tenant == self.tenant && row.timestamp >= self.from && self.filter.matches(row)
    }

    /// Whether the request may hide `row` from a query that runs during `from..to`. Views may be up to `lag` old.
    pub(crate) fn may_hide(&self, row: &Row, from: i64, to: i64, lag: i64) -> bool {
        self.matches(row)
            && self.sent_at <= to
            && self.cancelled_at.is_none_or(|cancelled_at| cancelled_at + lag > from)
    }

    /// Whether the request must hide `row` from a query that starts at `now`. It need not hide rows pushed later.
    pub(crate) fn must_hide(&self, row: &Row, now: i64, lag: i64) -> bool {
        let is_in_effect =
            self.accepted_at.is_some_and(|accepted_at| accepted_at + lag <= now) && self.cancel_sent_at.is_none();
        is_in_effect && self.matches(row) && row.arrival as i64 <= self.sent_at
    }
}
