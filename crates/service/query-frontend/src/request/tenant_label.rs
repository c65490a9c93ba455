//! The tenant label of multi-tenant queries. Each task runs once per tenant, and [`crate::dispatch`] joins the outputs.
//!
//! Queriers never see `__tenant_id__`: it is removed from the query here and added to the results. Queries can select
//! and group by it, but pipeline stages cannot see it, as in Loki.

use skald_logql::{
    Expr, MatchOp, Matcher, MetricExpr,
    syntax::ast::{Grouping, RangeOp},
};
use skald_logql_engine::distribute::Distribution;
use skald_model::{Labels, TenantId};

use crate::error::QueryError;

/// Name of the tenant label, and the name to which a stream's own label of that name is renamed.
pub(crate) const TENANT: &str = "__tenant_id__";
pub(crate) const ORIGINAL: &str = "original___tenant_id__";

/// The tenant label to add to one tenant's streams or series.
pub(crate) struct TenantLabel {
    /// Value of the label; `None` if the query aggregates it away.
    pub(crate) value: Option<String>,
    /// True for `absent_over_time`, which has a value only if it has one for every tenant.
    pub(crate) is_absence: bool,
}

impl TenantLabel {
    /// Rewrites `expr` for `tenant` alone. Returns `None` if its matchers exclude that tenant.
    ///
    /// # Errors
    /// If a metric query is more than one leaf of a [`Distribution`], because its results could not be joined.
    pub(crate) fn take(expr: &mut Expr, tenant: &TenantId) -> Result<Option<Self>, QueryError> {
        let mut label = Self { value: Some(tenant.to_string()), is_absence: false };
        let metric = match expr {
            Expr::Log(log) => return Ok(select(&mut log.matchers, tenant)?.then_some(label)),
            Expr::Metric(metric) => metric,
        };
        if !matches!(Distribution::of(metric).leaves(), [leaf] if leaf.expr == *metric) {
            return Err(QueryError::bad_request("this query cannot be asked of several tenants"));
        }
        if let MetricExpr::Vector(vector) = metric {
            let keeps = |by: &Grouping| by.labels.iter().any(|name| name == TENANT) != by.without;
            label.value = label.value.filter(|_| vector.grouping.as_ref().is_some_and(keeps));
            vector.grouping.iter_mut().for_each(regroup);
            // The parser reads `by ()` as no grouping.
            vector.grouping.take_if(|grouping| !grouping.without && grouping.labels.is_empty());
        }
        let mut selected = Ok(false);
        metric.for_each_range_mut(&mut |range| {
            range.grouping.iter_mut().for_each(regroup);
            let matchers = &mut range.range.selector.matchers;
            if range.op == RangeOp::AbsentOverTime {
                label.is_absence = true;
                label.value = match matchers.iter().filter(|matcher| matcher.name() == TENANT).collect::<Vec<_>>()[..] {
                    [only] if only.op() == MatchOp::Eq => Some(only.value().to_owned()),
                    _ => None,
                };
            }
            selected = select(matchers, tenant).and_then(|is_selected| {
                // Absence has a value even where no tenant is selected.
                if label.is_absence && !is_selected {
                    matchers.push(matcher("__no_tenant__", MatchOp::NotRe, ".*")?);
                }
                Ok(is_selected || label.is_absence)
            });
        });
        Ok(selected?.then_some(label))
    }

    pub(crate) fn put_on(&self, labels: &Labels) -> Labels {
        let own = labels.iter().map(|(name, value)| (if name == TENANT { ORIGINAL } else { name }, value));
        let value = self.value.as_deref().filter(|value| !value.is_empty());
        Labels::from_all_pairs(own.chain(value.map(|value| (TENANT, value))))
    }
}

/// Removes the matchers for the tenant label, and returns whether `tenant` matches them.
fn select(matchers: &mut Vec<Matcher>, tenant: &TenantId) -> Result<bool, QueryError> {
    let passes = matchers.iter().all(|matcher| matcher.name() != TENANT || matcher.matches_value(tenant.as_str()));
    matchers.retain(|matcher| matcher.name() != TENANT);
    for original in matchers.iter_mut().filter(|matcher| matcher.name() == ORIGINAL) {
        *original = matcher(TENANT, original.op(), original.value())?;
    }
    Ok(passes)
}

fn regroup(grouping: &mut Grouping) {
    grouping.labels.retain(|name| name != TENANT);
    grouping.labels.iter_mut().filter(|name| *name == ORIGINAL).for_each(|name| TENANT.clone_into(name));
}

fn matcher(name: &str, op: MatchOp, value: &str) -> Result<Matcher, QueryError> {
    Matcher::new(name, op, value).map_err(QueryError::bad_request)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_label_leaves_the_query_and_comes_back_on_results() {
        let stored = Labels::from_pairs([(TENANT, "own")]);
        let (kept, dropped) =
            (r#"{__tenant_id__="a", original___tenant_id__="own"}"#, r#"{original___tenant_id__="own"}"#);
        for (query, expect) in [
            (r#"{__tenant_id__=~"a|b", x="y"}"#, Some((r#"{x="y"}"#, kept))),
            (r#"{__tenant_id__="b"}"#, None),
            (r#"{original___tenant_id__="own"}"#, Some((r#"{__tenant_id__="own"}"#, kept))),
            (r#"sum by (__tenant_id__, x) (rate({x="y"}[1m]))"#, Some((r#"sum by (x) (rate({x="y"}[1m]))"#, kept))),
            (r#"sum without (x) (rate({x="y"}[1m]))"#, Some((r#"sum without (x) (rate({x="y"}[1m]))"#, kept))),
            (r#"sum(rate({x="y"}[1m]))"#, Some((r#"sum(rate({x="y"}[1m]))"#, dropped))),
            (
                r#"absent_over_time({__tenant_id__!="a"}[1m])"#,
                Some((r#"absent_over_time({__no_tenant__!~".*"}[1m])"#, dropped)),
            ),
        ] {
            let tree = |text| skald_logql::parse_allow_empty(text).unwrap();
            let mut expr = tree(query);
            let label = TenantLabel::take(&mut expr, &TenantId::new("a").unwrap()).unwrap();
            let got = label.map(|label| (expr, label.put_on(&stored).to_string()));
            assert_eq!(got, expect.map(|(sent, labels)| (tree(sent), labels.to_owned())), "{query}");
        }
    }
}
