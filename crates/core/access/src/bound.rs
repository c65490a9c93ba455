//! The streams that a user may see, as matchers that are added to every selector.
//!
//! A bounded query is plain LogQL, so whoever runs it needs to know nothing of users.

use std::{fmt, sync::Arc};

use skald_logql::{Expr, LogExpr, MatchOp, Matcher, ParseError, syntax::ast::RangeOp};

/// The label of the matcher that no stream passes.
const HIDDEN: &str = "__hidden__";

/// Matchers that a stream must pass to be seen. The default has none, and hides nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bound(Arc<[Matcher]>);

impl Bound {
    /// Reads a selector such as `{env="prod", app=~"web|shop"}`.
    ///
    /// # Errors
    /// The reason why it is none.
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

    /// The streams that both let through.
    #[must_use]
    pub fn and(&self, other: &Self) -> Self {
        Self(self.0.iter().chain(other.0.iter()).cloned().collect())
    }

    /// The text of `query`, bounded.
    ///
    /// # Errors
    /// When it is no query.
    pub fn query(&self, query: &str) -> Result<String, ParseError> {
        let mut expr = skald_logql::parse_allow_empty(query)?;
        self.apply(&mut expr);
        Ok(expr.to_string())
    }

    /// Bounds every selector of `expr`. Doing so twice changes nothing more.
    pub fn apply(&self, expr: &mut Expr) {
        match expr {
            Expr::Log(log) => self.apply_to(log),
            Expr::Metric(metric) => metric.for_each_range_mut(&mut |range| {
                self.narrow(&mut range.range.selector.matchers, range.op == RangeOp::AbsentOverTime);
            }),
        }
    }

    /// As [`Bound::apply`] for a log query.
    pub fn apply_to(&self, log: &mut LogExpr) {
        self.narrow(&mut log.matchers, false);
    }

    /// True when the matchers of `expr` alone show that it reads nothing hidden. After [`Bound::apply`] it is false only
    /// for a query that asks for hidden streams by name.
    pub fn covers(&self, expr: &Expr) -> bool {
        let implies =
            |requested: &[Matcher], own: &Matcher| requested.contains(own) || decided(requested, own) == Some(true);
        expr.selectors().iter().all(|log| self.0.iter().all(|own| implies(&log.matchers, own)))
    }

    /// The series of `absent_over_time` has the labels that its selector compares once, for equality. They must stay those
    /// of the user's selector: so no matcher joins one of these, and with `names_series` none of ours is such a one.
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

/// The verdict of `own` on all streams that `requested` selects, where that fixes the value of its label.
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
        // A query, what becomes of it, and whether the bound covers the query and the result.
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
