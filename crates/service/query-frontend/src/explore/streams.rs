//! Requests that read mostly indexes: streams, labels and their totals.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use skald_logql::{MatchOp, Matcher, nameable};
use skald_model::{LabelTexts, Labels, is_label_name};
use skald_wire::task::{Listing, StreamsTask, requested_range};

use super::metadata_values::{list_values_in_lines, too_many_values};
use crate::{
    dispatch::{Dispatcher, IndexStats, check_size, run_listings},
    error::QueryError,
    merge::label_set,
    request::{RequestContext, StreamsRequest},
};

/// Rows and bytes by stream.
pub(crate) type StreamSizes = BTreeMap<Labels, (u64, u64)>;

/// Distinct values by label name.
pub(crate) type AllValues = BTreeMap<String, HashSet<String>>;

/// Returns the streams that match any selector.
pub(crate) async fn list_streams(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
) -> Result<StreamSizes, QueryError> {
    let outcomes = run_listings(dispatcher, request, selections(parameters, &Listing::Streams)).await?;
    dispatcher
        .work(move || {
            let streams = outcomes.into_iter().flat_map(|outcome| outcome.streams);
            streams.map(|stream| Ok((label_set(&stream.labels)?, (stream.rows, stream.bytes)))).collect()
        })
        .await
}

/// Returns the distinct values of each label of the matching streams.
pub(crate) async fn list_all_values(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
) -> Result<AllValues, QueryError> {
    let outcomes = run_listings(dispatcher, request, selections(parameters, &Listing::AllValues)).await?;
    dispatcher
        .work(move || {
            let mut all = AllValues::new();
            for label in outcomes.into_iter().flat_map(|outcome| outcome.values) {
                all.entry(label.name).or_default().extend(label.values);
            }
            Ok(all)
        })
        .await
}

/// Estimates the rows and bytes of the matching streams, without listing them or testing the metadata of their lines.
pub(crate) async fn estimated_size(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
) -> Result<(u64, u64), QueryError> {
    let request = &RequestContext { sizes_whole_streams: true, ..request.clone() };
    let outcomes = run_listings(dispatcher, request, selections(parameters, &Listing::Sums(Vec::new()))).await?;
    let sums = outcomes.iter().flat_map(|outcome| &outcome.streams);
    Ok(sums.fold((0, 0), |(rows, bytes), sum| (rows + sum.rows, bytes + sum.bytes)))
}

/// Counts the matching streams, and each of their rows once.
pub(crate) async fn count_index_stats(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
) -> Result<IndexStats, QueryError> {
    let selections = selections(parameters, &Listing::Totals);
    // Only counts from indexes are exempt from the read limit.
    if request.optimizations.are_off() {
        check_size(dispatcher, request, selections.clone()).await?;
    }
    let outcomes = run_listings(dispatcher, request, selections).await?;
    dispatcher.work(move || Ok(IndexStats::of(outcomes))).await
}

/// Returns the sorted values of the label `name` in the matching streams, or all label names if `name` is empty.
pub(crate) async fn list_labels(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
    name: &str,
) -> Result<Vec<String>, QueryError> {
    Ok(list_in_indexes(dispatcher, request, parameters, name).await?.texts)
}

/// Like [`list_labels`], with the values of the structured metadata of that name in the streams that lack the label. A list
/// that was cut comes with a warning.
pub(crate) async fn list_labels_or_metadata(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
    name: &str,
) -> Result<(Vec<String>, Option<String>), QueryError> {
    let Listed { texts, is_cut, has_all_values } = list_in_indexes(dispatcher, request, parameters, name).await?;
    let may_be_metadata = is_label_name(name) && !name.starts_with("__") && request.limits.list_metadata_values;
    if has_all_values || is_cut || !may_be_metadata {
        return Ok((texts, is_cut.then(|| too_many_values(name))));
    }
    let selector = parameters.selectors.first().map_or("{}", String::as_str).to_owned();
    // If matchers test this metadata, this one would select the lines without it.
    let lacks_label = Matcher::new(name, MatchOp::Eq, "").ok().filter(|_| !request.scope.tests_metadata(name));
    let query = dispatcher.work(move || {
        let mut log = skald_logql::parse_log_selector_allow_empty(&selector)?;
        // No selector can name a keyword.
        log.matchers.extend(lacks_label.filter(|matcher| nameable(matcher.name()).1.is_none()));
        Ok(log.to_string())
    });
    let range = requested_range(parameters.start_ns, parameters.end_ns);
    let (more, warning) = list_values_in_lines(dispatcher, request, &query.await?, range, name).await?;
    dispatcher.work(move || Ok((Vec::from_iter(BTreeSet::from_iter(texts.into_iter().chain(more))), warning))).await
}

/// Label names or values from indexes. The flags are those of [`skald_wire::pb::StreamsOutcome`].
struct Listed {
    /// Sorted.
    texts: Vec<String>,
    is_cut: bool,
    has_all_values: bool,
}

async fn list_in_indexes(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
    name: &str,
) -> Result<Listed, QueryError> {
    let outcomes = run_listings(dispatcher, request, selections(parameters, &Listing::labels(name.to_owned()))).await?;
    let is_cut = outcomes.iter().any(|outcome| outcome.is_cut);
    let has_all_values = outcomes.iter().all(|outcome| outcome.has_all_values);
    let mut texts = LabelTexts::of(name);
    dispatcher
        .work(move || {
            for outcome in outcomes {
                outcome.labels.iter().for_each(|text| texts.add_text(text));
            }
            Ok(Listed { texts: texts.into_sorted(), is_cut, has_all_values })
        })
        .await
}

/// Builds one streams task per selector.
fn selections(parameters: &StreamsRequest, listing: &Listing) -> Vec<StreamsTask> {
    let selectors = if parameters.selectors.is_empty() { vec!["{}".to_owned()] } else { parameters.selectors.clone() };
    let range = requested_range(parameters.start_ns, parameters.end_ns);
    selectors
        .into_iter()
        .map(|selector| StreamsTask { selector, range, listing: listing.clone(), divisible: false })
        .collect()
}
