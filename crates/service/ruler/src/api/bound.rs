//! Access control for users that are restricted by a selector.
//!
//! The selector is added to a group's queries before the group is stored, so rulers of any version evaluate it like any
//! other group. Such a user can see, replace and delete only groups whose queries stay within the selector.

use axum::http::StatusCode;
use skald_access::Bound;
use skald_model::TenantId;
use skald_rules::AlertTemplate;
use skald_rules::RuleGroup;
use skald_server::ApiError;

use super::error::{job_error, store_error};
use crate::{
    rules::{GroupKey, RuleSet, RuleStoreError},
    shared::Shared,
};

/// The groups of `tenant` that are within `bound`.
pub(super) async fn visible(shared: &Shared, tenant: &TenantId, bound: &Bound) -> Result<RuleSet, RuleStoreError> {
    within(shared, shared.rules.load(Some(tenant)).await?.rules, bound).await
}

/// Those of `groups` that are within `bound`.
pub(super) async fn within(shared: &Shared, mut groups: RuleSet, bound: &Bound) -> Result<RuleSet, RuleStoreError> {
    if bound.is_open() {
        return Ok(groups);
    }
    let bound = bound.clone();
    let retained = shared.workers.run(move |_| {
        groups.retain(|_, group| check(group, &bound).is_ok());
        groups
    });
    Ok(retained.await?)
}

/// Restricts `group` to `bound`, and checks that the user may store it at `key`.
pub(super) async fn confine(
    shared: &Shared,
    key: &GroupKey,
    group: RuleGroup,
    bound: &Bound,
) -> Result<RuleGroup, ApiError> {
    if bound.is_open() {
        return Ok(group);
    }
    let mut loaded = shared.rules.load(Some(&key.tenant)).await.map_err(store_error)?;
    let before = loaded.rules.remove(key);
    if before.is_none() && loaded.broken_groups.contains(key) {
        return Err(ApiError::push(StatusCode::FORBIDDEN, "a group of this name exists, and cannot be read"));
    }
    let bound = bound.clone();
    let confined = shared.workers.run(move |_| match before {
        Some(before) if check(&before, &bound).is_err() => {
            Err(format!("a group of this name exists, and is not within the user's selector {bound}"))
        }
        _ => bounded(group, &bound),
    });
    let confined = confined.await.map_err(job_error)?;
    confined.map_err(|reason| ApiError::push(StatusCode::FORBIDDEN, reason))
}

/// Adds `bound` to the group's queries. Queries that are already within it keep their text.
fn bounded(mut group: RuleGroup, bound: &Bound) -> Result<RuleGroup, String> {
    for rule in group.rules.iter_mut().filter(|rule| !covers(bound, &rule.expr).0) {
        rule.expr = bound.query(&rule.expr).map_err(|error| error.to_string())?;
    }
    check(&group, bound).map(|()| group)
}

/// Checks that `group` is within `bound`. The error is the reason why it is not.
fn check(group: &RuleGroup, bound: &Bound) -> Result<(), String> {
    let mut selectors = 0;
    for rule in &group.rules {
        let (is_covered, count) = covers(bound, &rule.expr);
        if !is_covered {
            return Err(format!("the rule {:?} asks for streams outside of the user's selector {bound}", rule.name()));
        }
        // Templates build their queries at run time, so those cannot be checked.
        let mut templates = [&group.labels, &rule.labels, &rule.annotations].into_iter().flat_map(|map| map.values());
        if templates.any(|text| AlertTemplate::calls(text, "query")) {
            return Err(format!(
                "the rule {:?} calls `query` in a template; users with a selector cannot",
                rule.name()
            ));
        }
        selectors += count;
    }
    // A group that reads no streams, such as a heartbeat, would be within every user's bound.
    if selectors == 0 { Err(format!("the group reads no streams of the user's selector {bound}")) } else { Ok(()) }
}

/// Returns whether `query` is within `bound`, and its number of selectors.
fn covers(bound: &Bound, query: &str) -> (bool, usize) {
    skald_logql::parse_allow_empty(query).map_or((false, 0), |expr| (bound.covers(&expr), expr.all_selectors().len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_bounded_or_rejected() {
        let bound = Bound::parse(r#"{env="prod"}"#).unwrap();
        let own = r#"rate({env="prod"}  [1m])"#;
        for (expr, annotation, expect) in [
            (r#"rate({a="b"}[1m])"#, "", Ok(r#"rate({a="b", env="prod"}[1m])"#)),
            (own, r#"{{ $labels.query }} query {{ "query" }}"#, Ok(own)),
            (own, r#"{{ "}}" }}{{ with "x" | query }}{{ . }}{{ end }}"#, Err("calls `query`")),
            (r#"rate({env="dev"}[1m])"#, "", Err("outside of the user's selector {env=\"prod\"}")),
            ("vector(1)", "", Err("reads no streams")),
        ] {
            let text =
                format!("{{name: g, rules: [{{alert: A, expr: '{expr}', annotations: {{a: '{annotation}'}}}}]}}");
            let group = RuleGroup::parse(&text).unwrap();
            assert_eq!(check(&group, &bound).is_ok(), expect == Ok(expr), "{text}");
            match (bounded(group, &bound), expect) {
                (Ok(group), Ok(expect)) => assert_eq!(group.rules[0].expr, expect),
                (Err(reason), Err(expect)) => assert!(reason.contains(expect), "{reason}"),
                (got, _) => panic!("{text}: {got:?}"),
            }
        }
    }
}
