//! Reports of refused and dropped lines, from the record that an index gateway has.

use std::ops::Range;

use skald_http_formats::params::Params;
use skald_logql::Budget;
use skald_usage::{DAY_HOURS, HOUR_NS, RefusalReport, Refusals, Table, first_day_of_refusals};
use skald_wire::api::read_refusals;

use super::usage::{BY_STREAM, ROWS_DEFAULT, selections, tests_metadata, whole_hours};
use crate::{
    engine::Engine,
    error::QueryError,
    request::{self, Scope},
};

/// It is given even if there are no such refusals, because they may belong to hidden streams.
const UNKNOWN_STREAMS: &str = "only a user without a selector sees the refusals whose streams are unknown, such as pushes \
                               that were too large or unreadable";

/// Parameters of a report of refusals.
pub(crate) struct RefusalsRequest {
    hours: Range<i64>,
    limit: usize,
    /// Whether the range is one of timestamps rather than of arrival.
    is_of_query: bool,
}

impl RefusalsRequest {
    /// Parses the parameters. The range starts no earlier than `earliest_ns` or the record, and is widened to whole hours.
    pub(crate) fn parse(params: &Params, now_ns: i64, earliest_ns: i64) -> Result<Self, QueryError> {
        let (start_ns, end_ns) = request::time_range(params, now_ns)?;
        let hours = whole_hours(start_ns.max(earliest_ns).max(start_of_record(now_ns)), end_ns);
        Ok(Self { hours, limit: request::positive(params, "limit", ROWS_DEFAULT)? as usize, is_of_query: false })
    }

    /// The request for the sums that may explain a query of this range.
    pub(super) fn of_query(start_ns: i64, end_ns: i64) -> Self {
        Self { hours: whole_hours(start_ns, end_ns), limit: 0, is_of_query: true }
    }
}

/// Returns the first time that the record covers at `now_ns`.
pub(super) fn start_of_record(now_ns: i64) -> i64 {
    i64::from(first_day_of_refusals(now_ns)) * DAY_HOURS * HOUR_NS
}

/// Returns the refusals of the streams that a selector selects in a scope, or else those of all tenants, with warnings.
pub(crate) async fn report_refusals(
    engine: &Engine,
    selected: Option<(Scope, String)>,
    RefusalsRequest { hours, limit, is_of_query }: RefusalsRequest,
    memory: &Budget,
) -> Result<(Refusals, Vec<String>), QueryError> {
    let sources = selected.as_ref().map_or(&[][..], |(scope, _)| scope.sources());
    let tenants = sources.iter().map(|source| source.tenant.to_string()).collect();
    let tables = read_refusals(&engine.gateways, tenants).await;
    let tables = tables
        .map_err(|error| QueryError::new(503, format!("cannot fetch the refusals from any index gateway: {error}")))?;
    let memory = memory.clone();
    let reporting = move || {
        let mut warnings = Vec::new();
        let mut of_tenants = None;
        if let Some((scope, selector)) = selected {
            let selections = of_tenants.insert(selections(&scope, &selector)?);
            warnings.extend(tests_metadata(&scope, selections).then(|| format!("the record of refusals {BY_STREAM}")));
            warnings.extend(scope.hides_streams().then(|| UNKNOWN_STREAMS.to_owned()));
        }
        let report = RefusalReport::new(hours, of_tenants);
        let mut report = if is_of_query { report.of_timestamps() } else { report };
        let mut unreadable = tables.unreadable;
        for table in tables.days {
            // Twice, because the report copies the rows.
            memory.charge(Table::decoding_bytes(&table.encoded).saturating_mul(2))?;
            if !report.add_day(table.day, &table.encoded) {
                unreadable.push(format!("refusals/{:06}/", table.day));
            }
        }
        warnings.extend(unreadable.iter().map(|key| format!("{key} is unreadable, so its refusals are missing")));
        Ok((report.finish(limit), warnings))
    };
    engine.dispatcher.work(reporting).await
}
