//! Restriction of a user's streams, by matchers that are added to every selector.
//!
//! A bounded query is plain LogQL, so the services that run it need no knowledge of users.

use std::{fmt, sync::Arc};

use skald_limits::DemoteLabels;
use skald_logql::{Expr, LogExpr, MatchOp, Matcher, ParseError, syntax::ast::RangeOp};
use skald_model::DETECTED_LEVEL;

/// Label of the matcher that matches no stream.
const HIDDEN: &str = "__hidden__";

/// Matchers that a stream must satisfy to be visible. The default is empty and hides nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bound(Arc<[Matcher]>);

impl Bound {
    /// Reads a selector such as `{env="prod", app=~"web|shop"}`.
    ///
    /// # Errors
    /// When `selector` is invalid or empty.
    pub fn parse(selector: &str) -> Result<Self, String> {
        let matchers = skald_logql::parse_matchers_allow_empty(selector).map_err(|error| error.to_string())?;
        if matchers.is_empty() {
            return Err("it names no label; leave it out to show all streams".to_owned());
        }
        Ok(Self(matchers.into()))
    }

    /// True when it hides nothing.
    pub fn is_open(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the matchers that test structured metadata for a tenant with these `settings`.
    pub fn on_metadata<'a>(&'a self, settings: &'a DemoteLabels) -> impl Iterator<Item = &'a Matcher> {
        self.0.iter().filter(|matcher| settings.tests_metadata(matcher.name()))
    }

    /// Returns why a tenant with these `settings` cannot be read with this bound, if so.
    ///
    /// Nearly every line has a level as metadata. So a matcher that needs a level shows far more than the streams with such a
    /// label, for which it may have been written. The tenant's settings must confirm that this is meant.
    pub fn refusal(&self, settings: &DemoteLabels) -> Option<String> {
        let widens = |matcher: &&Matcher| matcher.name() == DETECTED_LEVEL && !matcher.matches_empty();
        let matcher = self.0.iter().find(widens)?;
        if settings.lists_metadata(DETECTED_LEVEL) {
            return None;
        }
        Some(format!(
            "{matcher} in a user's selector shows every line of that level, and not only streams with such a label; if that \
             is meant, add {DETECTED_LEVEL} to the tenant's demote_labels.metadata, or else select by another label"
        ))
    }

    /// Returns a warning if the bound of `user` is [refused](Bound::refusal), or tests metadata that `settings` list.
    pub fn metadata_warning(&self, user: &str, settings: &DemoteLabels) -> Option<String> {
        if let Some(refusal) = self.refusal(settings) {
            return Some(format!("the requests of {user:?} get 403: {refusal}"));
        }
        let name = self.0.iter().map(Matcher::name).find(|name| settings.lists_metadata(name))?;
        Some(format!(
            "the selector of {user:?} names {name}, which demote_labels.metadata takes from structured metadata: an \
             application that sets this metadata chooses who may read its lines"
        ))
    }

    /// Returns the intersection of both bounds.
    #[must_use]
    pub fn and(&self, other: &Self) -> Self {
        Self(self.0.iter().chain(other.0.iter()).cloned().collect())
    }

    /// Returns `query` with the bound applied.
    ///
    /// # Errors
    /// When `query` does not parse.
    pub fn query(&self, query: &str) -> Result<String, ParseError> {
        let mut expr = skald_logql::parse_allow_empty(query)?;
        self.apply(&mut expr);
        Ok(expr.to_string())
    }

    /// Applies the bound to every selector of `expr`, also those of inner queries. Idempotent.
    pub fn apply(&self, expr: &mut Expr) {
        match expr {
            Expr::Log(log) => self.narrow(&mut log.matchers, false),
            Expr::Metric(metric) => metric.for_each_range_mut(&mut |range| {
                self.narrow(&mut range.range.selector.matchers, range.op == RangeOp::AbsentOverTime);
            }),
        }
        expr.for_each_inner_mut(&mut |inner| self.narrow(&mut inner.matchers, false));
    }

    /// Like [`Bound::apply`], for a log query.
    pub fn apply_to(&self, log: &mut LogExpr) {
        self.narrow(&mut log.matchers, false);
        log.for_each_inner_mut(&mut |inner| self.narrow(&mut inner.matchers, false));
    }

    /// True if the matchers of `expr` prove that it reads no hidden stream. After [`Bound::apply`] it is false only for
    /// a query that selects hidden streams explicitly.
    pub fn covers(&self, expr: &Expr) -> bool {
        let implies =
            |requested: &[Matcher], own: &Matcher| requested.contains(own) || decided(requested, own) == Some(true);
        expr.all_selectors().iter().all(|log| self.0.iter().all(|own| implies(&log.matchers, own)))
    }

    /// Adds the bound's matchers to a selector. `absent_over_time` labels its series with the labels that have exactly
    /// one matcher, an equality. These labels must not change, so no matcher is added to such a label, and with
    /// `names_series` ours never form a single equality.
    fn narrow(&self, matchers: &mut Vec<Matcher>, names_series: bool) {
        let requested = matchers.len();
        for own in self.0.iter() {
            let more = match decided(&matchers[..requested], own) {
                Some(true) => continue,
                Some(false) => vec![plain(HIDDEN, MatchOp::NotRe, ".*")],
                None if names_series && own.op() == MatchOp::Eq && !own.value().is_empty() => {
                    vec![own.clone(), plain(own.name(), MatchOp::Ne, "")]
                }
                None => vec![own.clone()],
            };
            for matcher in more {
                if !matchers.contains(&matcher) {
                    matchers.push(matcher);
                }
            }
        }
    }
}

/// Returns whether `own` matches the streams that `requested` selects, if `requested` fixes the value of its label.
fn decided(requested: &[Matcher], own: &Matcher) -> Option<bool> {
    let fixed = requested.iter().find(|requested| requested.op() == MatchOp::Eq && requested.name() == own.name());
    fixed.map(|fixed| own.matches_value(fixed.value()))
}

fn plain(name: &str, op: MatchOp, value: &str) -> Matcher {
    Matcher::new(name, op, value).expect("the value is a valid pattern")
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{}}}", self.0.iter().map(Matcher::to_string).collect::<Vec<_>>().join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_selector_is_bounded() {
        let bound = Bound::parse(r#"{env="prod", app=~"a|b"}"#).unwrap();
        // A query, its bounded form, and whether the bound covers each of the two.
        for (query, expect, covered) in [
            ("{}", r#"{env="prod", app=~"a|b"}"#, (false, true)),
            (r#"{app="a"} |= "x" # }"#, r#"{app="a", env="prod"} |= "x""#, (false, true)),
            (r#"{app="a", env="prod"}"#, r#"{app="a", env="prod"}"#, (true, true)),
            (r#"{app="c"}"#, r#"{app="c", env="prod", __hidden__!~".*"}"#, (false, false)),
            (r#"{app=~".+", env!="prod"}"#, r#"{app=~".+", env!="prod", env="prod", app=~"a|b"}"#, (false, true)),
            (
                r#"label_replace(rate({app="a"}[1m]),"a","b","c","d") / sum(rate({app="b"}[1m]))"#,
                r#"(label_replace(rate({app="a", env="prod"}[1m]),"a","b","c","d") / sum(rate({app="b", env="prod"}[1m])))"#,
                (false, true),
            ),
            (
                r#"{app="a", env="prod"} | a="1" or id in ({app="b"} | id not in ({app="a"}))"#,
                r#"{app="a", env="prod"} | a="1" or id in ({app="b", env="prod"} | id not in ({app="a", env="prod"}))"#,
                (false, true),
            ),
            (
                r#"sum_over_time({app="a", env="prod"} | unwrap n | id in ({app="c"}) [1m])"#,
                r#"sum_over_time({app="a", env="prod"} | unwrap n | id in ({app="c", env="prod", __hidden__!~".*"}) [1m])"#,
                (false, false),
            ),
            (
                r#"{app="a", env="prod"} | __in__=`id in ({app="b"})`"#,
                r#"{app="a", env="prod"} | id in ({app="b", env="prod"})"#,
                (false, true),
            ),
            (
                r#"absent_over_time({app="a"}[1m])"#,
                r#"absent_over_time({app="a", env="prod", env!=""}[1m])"#,
                (false, true),
            ),
        ] {
            let bounded = bound.query(query).unwrap();
            let tree = |text: &str| skald_logql::parse_allow_empty(text).unwrap();
            assert_eq!(tree(&bounded), tree(expect), "{query}");
            assert_eq!(bound.query(&bounded).unwrap(), bounded, "{query} twice");
            assert_eq!((bound.covers(&tree(query)), bound.covers(&tree(&bounded))), covered, "{query}");
        }
    }

    #[test]
    fn a_bound_that_needs_a_level_is_refused_until_the_tenant_lists_it() {
        let listed = DemoteLabels { metadata: vec![DETECTED_LEVEL.into()], ..DemoteLabels::default() };
        for (selector, is_refused) in [
            (r#"{detected_level="error"}"#, true),
            (r#"{app="a", detected_level=~"warn|error"}"#, true),
            (r#"{detected_level!=""}"#, true),
            (r#"{detected_level!="debug"}"#, false),
            (r#"{detected_level=~"error|"}"#, false),
            (r#"{level="error"}"#, false),
        ] {
            let bound = Bound::parse(selector).unwrap();
            assert_eq!(bound.refusal(&DemoteLabels::default()).is_some(), is_refused, "{selector}");
            assert_eq!(bound.refusal(&listed), None, "{selector}");
        }
    }

    #[test]
    fn values_stay_text() {
        let bound = Bound::parse(r#"{team="a\"} or {b=\\"}"#).unwrap();
        let Expr::Log(log) = skald_logql::parse(&bound.query(r#"{a="b"}"#).unwrap()).unwrap() else { panic!() };
        assert_eq!(log.matchers[1].value(), r#"a"} or {b=\"#);
        assert_eq!(Bound::parse(&bound.to_string()), Ok(bound));
    }

    #[test]
    fn only_selectors_are_bounds() {
        for text in ["", "{}", r#"{a="b"} |= "c""#, r#"rate({a="b"}[1m])"#, r#"{a=~"("}"#] {
            assert!(Bound::parse(text).is_err(), "{text}");
        }
    }
}
