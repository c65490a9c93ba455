//! Endpoints for plain search: its LogQL, and the reasons for an empty result.

use bytes::Bytes;
use serde_json::json;
use skald_logql::{Hint, PlainSearch};
use skald_model::SERVICE_NAME_LABEL;

use super::{Call, parsed};
use crate::{
    engine::Engine,
    error::QueryError,
    explore::{Inquiry, Suggestion, list_labels},
    request::{self, StreamsRequest, check},
};

/// Number of other labels that are tried if some streams lack `service_name`.
const LABELS_TRIED_MAX: usize = 8;

/// Serves the LogQL of a plain search. LogQL is returned as it is. Either may come with the query that was probably meant.
pub(super) async fn query(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let text = call.params.get("query").to_owned();
    let typed = text.clone();
    let selects =
        engine.dispatcher.work(move || Ok(PlainSearch::of(&typed).map(|plain| plain.selector.is_some()))).await?;
    let common = if selects == Some(false) { common_label(engine, call).await? } else { Some(String::new()) };
    let warning = common.is_none().then(|| {
        format!("streams without the label {SERVICE_NAME_LABEL} are not searched: begin with a selector to search them")
    });
    let label = common.unwrap_or_else(|| SERVICE_NAME_LABEL.to_owned());
    let translate = move || {
        let (query, hint, warnings) = match PlainSearch::of(&text) {
            Some(plain) => {
                let hint = Hint::of_search(plain, &label);
                let message = hint.as_ref().map(|hint| hint.message.clone());
                (plain.to_logql(&label), hint, Vec::from_iter(warning.into_iter().chain(message)))
            }
            None => (text.clone(), Hint::of_invalid(&text, SERVICE_NAME_LABEL), Hint::warnings(&text)),
        };
        let mut data = json!({"query": query, "plain": selects.is_some()});
        if let Some(Hint { query: Some(query), search, .. }) = hint {
            data["suggestion"] = json!(Suggestion { query, search });
        }
        Ok(json!({"status": "success", "data": data, "warnings": warnings}).to_string().into())
    };
    engine.dispatcher.work(translate).await
}

/// Returns a label that all visible streams of the range have, since a selector cannot be empty.
async fn common_label(engine: &Engine, call: &Call) -> Result<Option<String>, QueryError> {
    let (start_ns, end_ns) = request::time_range(&call.params, call.now_ns)?;
    let Some((start_ns, end_ns)) = check::time_range(start_ns, end_ns, call.now_ns, &call.request.limits)? else {
        return Ok(Some(SERVICE_NAME_LABEL.to_owned()));
    };
    let without = |name: &str| StreamsRequest { selectors: vec![format!(r#"{{{name}=""}}"#)], start_ns, end_ns };
    let others = list_labels(&engine.dispatcher, &call.request, &without(SERVICE_NAME_LABEL), "").await?;
    if others.is_empty() {
        return Ok(Some(SERVICE_NAME_LABEL.to_owned()));
    }
    for name in others.into_iter().filter(|name| !name.starts_with("__")).take(LABELS_TRIED_MAX) {
        if list_labels(&engine.dispatcher, &call.request, &without(&name), "").await?.is_empty() {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// Serves the reasons why a query finds nothing, or groups by a label that no line has.
pub(super) async fn reasons(engine: &Engine, call: &Call) -> Result<Bytes, QueryError> {
    let range = request::time_range(&call.params, call.now_ns)?;
    let expr = parsed(engine, call, &mut call.params.get("query").to_owned()).await?;
    let reasons = Inquiry::new(engine, &call.request, call.now_ns, range).reasons(expr).await?;
    Ok(json!({"status": "success", "data": reasons}).to_string().into())
}
