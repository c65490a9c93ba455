//! Usage reports. An index gateway has the received and read bytes of each day, and the stored bytes of each tenant.
//! Queriers count the volumes by which the stored bytes are divided.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use futures::{StreamExt, TryStreamExt, stream};
use skald_http_formats::params::{self, Params};
use skald_logql::{Budget, MatchOp, Matcher};
use skald_model::{Labels, TenantId, Timestamp, is_label_name};
use skald_usage::{DAY_HOURS, Grouping, HOUR_NS, Report, Selection, Summary, Table};
use skald_wire::{
    RpcError,
    api::UsageApi,
    pb,
    task::{Listing, StreamsTask},
};

use crate::{
    dispatch::{Dispatcher, run_listing},
    engine::Engine,
    error::QueryError,
    merge::label_set,
    request::{self, RequestContext, Scope},
};

pub(super) const ROWS_DEFAULT: i64 = 100;
const LABELS_MAX: usize = 16;

/// Tables that are fetched at the same time.
const READS_MAX: usize = 8;

/// The longest time whose volumes one task counts.
const VOLUME_HOURS_MAX: i64 = 31 * DAY_HOURS;

pub(super) const BY_STREAM: &str = "is kept by stream, so it leaves out the streams in which a matcher of the query or of the \
                         user's selector would test structured metadata";

pub(super) type Selections = BTreeMap<TenantId, Selection>;

/// Parameters of a usage report.
pub(crate) struct UsageRequest {
    grouping: Grouping,
    limit: usize,
}

impl UsageRequest {
    /// Parses the parameters. The range starts no earlier than `earliest_ns`, and is widened to whole hours.
    pub(crate) fn parse(params: &Params, now_ns: i64, earliest_ns: i64) -> Result<Self, QueryError> {
        let (start_ns, end_ns) = request::time_range(params, now_ns)?;
        let hours = whole_hours(start_ns.max(earliest_ns), end_ns);
        let step_hours = match params.get("step") {
            "" => None,
            text => Some(hours_up(params::seconds_or_duration(text).map_err(QueryError::bad_request)?).max(1)),
        };
        let names = params.get("by").split(',').filter(|name| !name.is_empty());
        let by: Vec<String> = names.take(LABELS_MAX + 1).map(str::to_owned).collect();
        if by.len() > LABELS_MAX || !by.iter().all(|name| is_label_name(name)) {
            return Err(QueryError::bad_request(format!(
                "by must be up to {LABELS_MAX} label names, separated by commas"
            )));
        }
        let limit = request::positive(params, "limit", ROWS_DEFAULT)? as usize;
        Ok(Self { grouping: Grouping { hours, step_hours, by }, limit })
    }
}

/// Returns the hours since the epoch that a range touches.
pub(super) fn whole_hours(start_ns: i64, end_ns: i64) -> Range<i64> {
    let end = hours_up(end_ns);
    (start_ns.max(0) / HOUR_NS).min(end)..end
}

fn hours_up(ns: i64) -> i64 {
    ns.max(0).saturating_add(HOUR_NS - 1) / HOUR_NS
}

/// A report that lacks the stored bytes, and the gateway that has answered.
struct Recorded {
    report: Report,
    warnings: Vec<String>,
    gateway: Arc<dyn UsageApi>,
}

/// Returns the body with the usage of the streams of `selector`.
pub(crate) async fn report_usage(
    engine: &Engine,
    request: &RequestContext,
    selector: String,
    UsageRequest { grouping, limit }: UsageRequest,
) -> Result<Vec<u8>, QueryError> {
    let scope = request.scope.clone();
    let selections = engine.dispatcher.work(move || selections(&scope, &selector)).await?;
    let mut recorded = read_recorded(engine, &grouping, Some(selections.clone()), &request.memory).await?;
    recorded.warnings.extend(tests_metadata(&request.scope, &selections).then(|| format!("usage {BY_STREAM}")));
    let mut oldest_ns = Vec::new();
    for source in request.scope.sources() {
        let tenant = &source.tenant;
        let Some(selection) = selections.get(tenant).filter(|selection| !selection.hides_streams) else { continue };
        let all_times = pb::StoredRequest { tenant: tenant.to_string(), ..Default::default() };
        let all_times = recorded.gateway.stored(all_times).await?;
        oldest_ns.extend(all_times.first().and_then(|stored| stored.oldest_ns));
        let mut names: BTreeSet<String> = grouping.by.iter().cloned().collect();
        names.extend(selection.matchers.iter().map(|matcher| matcher.name().to_owned()));
        let request = RequestContext { scope: source.unbounded(), ..request.clone() };
        let mut ranges = vec![grouping.hours.clone()];
        while let Some(hours) = ranges.pop() {
            let Some(stored) = recorded.gateway.stored(stored_request(tenant.as_str(), &hours)).await?.pop() else {
                continue;
            };
            // Halving skips years without lines in a few calls.
            if hours.end - hours.start > VOLUME_HOURS_MAX && !names.is_empty() {
                let middle = hours.start.midpoint(hours.end);
                ranges.extend([hours.start..middle, middle..hours.end]);
                continue;
            }
            let volumes = count_volumes(&engine.dispatcher, &request, &names, hours).await?;
            let tenant = tenant.clone();
            let adding = engine.dispatcher.work(move || {
                recorded.report.add_stored(&tenant, stored.bytes, volumes);
                Ok(recorded)
            });
            recorded = adding.await?;
        }
    }
    let oldest = oldest_ns.into_iter().min().map(|ns: i64| ns / 1_000_000_000);
    engine
        .dispatcher
        .work(move || usage_body(&Summary { oldest, ..recorded.report.finish(limit) }, &recorded.warnings))
        .await
}

/// Returns the body with the usage of every tenant.
pub(crate) async fn report_usage_of_tenants(
    engine: &Engine,
    UsageRequest { grouping, limit }: UsageRequest,
    memory: &Budget,
) -> Result<Vec<u8>, QueryError> {
    if !grouping.by.is_empty() {
        return Err(QueryError::bad_request("labels need the right to query a tenant: use /loki/api/v1/usage"));
    }
    let mut recorded = read_recorded(engine, &grouping, None, memory).await?;
    let tenants = recorded.gateway.stored(stored_request("", &grouping.hours)).await?;
    engine
        .dispatcher
        .work(move || {
            for stored in tenants {
                let tenant = TenantId::new(&stored.tenant).map_err(|error| QueryError::internal(error.to_string()))?;
                recorded.report.add_stored(&tenant, stored.bytes, Vec::new());
            }
            usage_body(&recorded.report.finish(limit), &recorded.warnings)
        })
        .await
}

/// Adds up the received and read bytes of the selected tenants, or of all.
async fn read_recorded(
    engine: &Engine,
    grouping: &Grouping,
    selections: Option<Selections>,
    memory: &Budget,
) -> Result<Recorded, QueryError> {
    match add_up_days(engine, grouping, selections.clone(), memory).await {
        // A merge may have deleted a table since it was listed.
        Err(error) if error.status >= 500 => add_up_days(engine, grouping, selections, memory).await,
        result => result,
    }
}

/// One day at a time is in memory.
async fn add_up_days(
    engine: &Engine,
    grouping: &Grouping,
    selections: Option<Selections>,
    memory: &Budget,
) -> Result<Recorded, QueryError> {
    let (gateway, objects) = usage_objects(engine, &grouping.hours).await?;
    let mut report = Report::new(grouping.clone(), selections.clone().unwrap_or_default());
    let selections = Arc::new(selections);
    let mut warnings = Vec::new();
    let before = memory.used();
    let reads: Vec<_> = objects.iter().map(|object| gateway.read(*object)).collect();
    let mut reads = stream::iter(reads).buffered(READS_MAX);
    let mut table = Table::default();
    for (index, &pb::UsageObject { day, id }) in objects.iter().enumerate() {
        let encoded = reads.try_next().await?.unwrap_or_default().encoded;
        let ends_day = objects.get(index + 1).is_none_or(|next| next.day != day);
        let selections = Arc::clone(&selections);
        let memory = memory.clone();
        let adding = engine.dispatcher.work_cancellable(move |time_slice| {
            memory.charge(encoded.len().saturating_add(Table::decoding_bytes(&encoded)))?;
            match Table::decode(&encoded, |tenant| selections.iter().all(|only| only.contains_key(tenant))) {
                Some(part) => table.merge(part, 0),
                None => warnings.push(format!("usage/{day:06}/{id:016x} is unreadable, so its bytes are missing")),
            }
            table.shrink_to(Table::bytes_max(u64::MAX));
            if ends_day {
                report.add_day(day.into(), &std::mem::take(&mut table), || time_slice.check())?;
            }
            memory.release(memory.used().saturating_sub(before) as usize);
            memory.charge(report.memory_bytes() + table.memory_bytes())?;
            Ok((report, table, warnings))
        });
        (report, table, warnings) = adding.await?;
    }
    Ok(Recorded { report, warnings, gateway: Arc::clone(&gateway) })
}

/// Lists the tables of `hours` at the first gateway that answers, which also has the counts that are not saved yet.
async fn usage_objects(
    engine: &Engine,
    hours: &Range<i64>,
) -> Result<(Arc<dyn UsageApi>, Vec<pb::UsageObject>), QueryError> {
    let days = pb::UsageDays { first: (hours.start / DAY_HOURS) as u32, last: ((hours.end - 1) / DAY_HOURS) as u32 };
    let mut failure = RpcError::Unavailable("none is in the ring".into());
    for gateway in (engine.gateways)() {
        match gateway.list(days).await {
            Ok(objects) => return Ok((gateway, objects)),
            Err(error) => failure = error,
        }
    }
    Err(QueryError::new(503, format!("cannot fetch the usage from any index gateway: {failure}")))
}

/// Returns the bytes of all lines and their metadata in `hours`, by the labels with these `names`. Without names there is nothing to divide.
async fn count_volumes(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    names: &BTreeSet<String>,
    hours: Range<i64>,
) -> Result<Vec<(Labels, f64)>, QueryError> {
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let range = (Timestamp(hours.start * HOUR_NS), Timestamp(hours.end * HOUR_NS));
    let task = StreamsTask {
        selector: "{}".into(),
        range,
        listing: Listing::Sums(names.iter().cloned().collect()),
        divisible: false,
    };
    let streams = run_listing(dispatcher, request, task).await?.streams;
    dispatcher.work(move || streams.iter().map(|one| Ok((label_set(&one.labels)?, one.bytes as f64))).collect()).await
}

/// Returns the matchers of `selector` for each tenant that it includes, with the user's bound.
pub(super) fn selections(scope: &Scope, selector: &str) -> Result<Selections, QueryError> {
    skald_logql::parse_matchers_allow_empty(selector)?;
    let mut selections = Selections::new();
    for (index, source) in scope.sources().iter().enumerate() {
        let Some(rewritten) = scope.rewrite(index, selector)? else { continue };
        let log = skald_logql::parse_log_task(&rewritten.text)?;
        let mut matchers = log.matchers.clone();
        // Usage is kept by stream. As for a demoted label, a stream is left out if the metadata of its lines would decide.
        for filter in log.leading_filters() {
            matchers
                .extend([filter.clone(), Matcher::new(filter.name(), MatchOp::Ne, "").map_err(QueryError::internal)?]);
        }
        selections.insert(source.tenant.clone(), Selection { matchers, hides_streams: !source.bound.is_open() });
    }
    Ok(selections)
}

/// Returns whether a matcher of `selections` would test structured metadata.
pub(super) fn tests_metadata(scope: &Scope, selections: &Selections) -> bool {
    selections.values().flat_map(|selection| &selection.matchers).any(|matcher| scope.tests_metadata(matcher.name()))
}

fn stored_request(tenant: &str, hours: &Range<i64>) -> pb::StoredRequest {
    pb::StoredRequest {
        tenant: tenant.to_owned(),
        from_ns: Some(hours.start * HOUR_NS),
        to_ns: Some(hours.end * HOUR_NS),
        need: None,
    }
}

/// Encodes a successful response.
pub(crate) fn usage_body<T: serde::Serialize>(data: &T, warnings: &[String]) -> Result<Vec<u8>, QueryError> {
    #[derive(serde::Serialize)]
    struct Body<'a, T> {
        status: &'static str,
        data: &'a T,
        warnings: &'a [String],
    }
    let body = Body { status: "success", data, warnings };
    serde_json::to_vec(&body).map_err(|error| QueryError::internal(error.to_string()))
}
