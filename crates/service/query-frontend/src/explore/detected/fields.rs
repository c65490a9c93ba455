//! Detected fields: those of the newest lines, plus those that a survey finds in the whole range.

use std::collections::BTreeMap;

use skald_logql::{
    FieldParser, LogExpr,
    field_names::{self, Naming},
    syntax::ast::Stage,
};
use skald_model::{Distinct, HyperLogLog, TimeRange};
use skald_patterns::fields::{Field, FieldDetector, Fields, Kind};
use skald_wire::task::{SampleRatio, SurveyKind};

use crate::{
    engine::Engine,
    error::QueryError,
    explore::{
        matching::matching_size,
        survey::{self, run_surveys},
    },
    log_query::run_log_query,
    request::{FieldsRequest, RequestContext},
};

const SAMPLED: &str = "not every line of the range was read: fields may have more values; a shorter range has all";

/// The fields of a selection's lines.
#[derive(Debug, Default)]
pub(crate) struct Detected {
    pub(crate) fields: BTreeMap<String, Field>,
    /// Requested maximum number of fields or values.
    pub(crate) limit: u64,
    pub(crate) warnings: Vec<String>,
}

/// Detects the fields in a log query's lines. With `name`, returns only that field and its values.
pub(crate) async fn detect_fields(
    engine: &Engine,
    request: &RequestContext,
    FieldsRequest { lines, limit, all }: FieldsRequest,
    expr: &LogExpr,
    name: Option<String>,
) -> Result<Detected, QueryError> {
    // Loki's clients filter by the names that they get, so those must be labels.
    let own_names = all && name.as_ref().is_none_or(|name| !name.is_ascii());
    let naming = if own_names { Naming::Own } else { Naming::Labels };
    let name = name.map(|name| if own_names { field_names::of_key(&name) } else { name });
    let all = all || expr.stages.contains(&Stage::ALL_FIELDS);
    // Also read the newest lines, because a survey may miss the few matches of a selective filter.
    let (newest, stats) = run_log_query(&engine.dispatcher, request, &lines, expr).await?;
    let outcomes = if stats.entries < lines.limit {
        Vec::new()
    } else {
        let kind = SurveyKind::Fields { name: name.clone(), limit, all, own_names };
        let sample = sample_for_fields(engine, request, expr, lines.times()).await?;
        run_surveys(&engine.dispatcher, request, &lines.query, &survey::parts(&lines), sample, kind).await?
    };
    let is_sampled = outcomes.iter().any(|outcome| outcome.sampled);
    engine
        .dispatcher
        .work_cancellable(move |time_slice| {
            let mut detector = FieldDetector::new(Fields::new(name, limit, all).named(naming), u64::MAX);
            newest.iter().for_each(|entries| detector.add_entries(entries));
            let mut fields = detector.fields;
            for found in outcomes.into_iter().flat_map(|outcome| outcome.fields) {
                time_slice.check()?;
                let estimated = HyperLogLog::decode(&found.hyper_log_log).map(Distinct::Estimated);
                let field = Field {
                    kind: Kind::from_code(found.kind),
                    parsers: FieldParser::STAGES
                        .into_iter()
                        .filter(|parser| found.parsers.iter().any(|name| name == parser))
                        .collect(),
                    json_path: found.json_path,
                    distinct: estimated.unwrap_or(Distinct::Exact(found.least_hashes)),
                    values: found.values.into_iter().collect(),
                };
                fields.merge(&found.name, field);
            }
            Ok(Detected {
                fields: fields.finish(),
                limit,
                warnings: Vec::from_iter(is_sampled.then(|| SAMPLED.to_owned())),
            })
        })
        .await
}

async fn sample_for_fields(
    engine: &Engine,
    request: &RequestContext,
    expr: &LogExpr,
    range: TimeRange,
) -> Result<Option<SampleRatio>, QueryError> {
    // With filters, the byte limits of one tenant's tasks are a tighter bound, and a count would cost more than they do.
    if request.scope.sources().len() == 1 && expr.stages.iter().any(Stage::is_filter) {
        return Ok(None);
    }
    Ok(matching_size(engine, request, &[(expr, range)]).await?.sample())
}
