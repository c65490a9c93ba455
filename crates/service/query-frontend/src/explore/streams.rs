//! Requests that read mostly indexes: streams, labels and their totals.

use std::collections::{BTreeMap, HashSet};

use skald_model::{LabelTexts, Labels, is_label_name};
use skald_wire::task::{Listing, StreamsTask, requested_range};

use super::metadata_values::{list_metadata_values, too_many_values};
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

/// Estimates the rows and bytes of the matching streams, without listing them.
pub(crate) async fn estimated_size(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
) -> Result<(u64, u64), QueryError> {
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
    Ok(list_labels_with_warning(dispatcher, request, parameters, name).await?.0)
}

/// Like [`list_labels`]. If no stream has the label, returns the values of the structured metadata of that name. A list that
/// was cut comes with a warning.
pub(crate) async fn list_labels_or_metadata(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
    name: &str,
) -> Result<(Vec<String>, Option<String>), QueryError> {
    // Only the answers of all tasks and tenants together show that no stream has the label.
    let listed = list_labels_with_warning(dispatcher, request, parameters, name).await?;
    let may_be_metadata = is_label_name(name) && !name.starts_with("__") && request.limits.list_metadata_values;
    if may_be_metadata && listed.0.is_empty() {
        return list_metadata_values(dispatcher, request, parameters, name).await;
    }
    Ok(listed)
}

async fn list_labels_with_warning(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    parameters: &StreamsRequest,
    name: &str,
) -> Result<(Vec<String>, Option<String>), QueryError> {
    let outcomes = run_listings(dispatcher, request, selections(parameters, &Listing::labels(name.to_owned()))).await?;
    let warning = outcomes.iter().any(|outcome| outcome.is_cut).then(|| too_many_values(name));
    let mut texts = LabelTexts::of(name);
    dispatcher
        .work(move || {
            for outcome in outcomes {
                outcome.labels.iter().for_each(|text| texts.add_text(text));
            }
            Ok((texts.into_sorted(), warning))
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
