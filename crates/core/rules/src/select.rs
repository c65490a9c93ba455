//! Filtering of rules by label, for `match[]` in Prometheus' rules API.

use std::collections::BTreeMap;

use skald_logql::{Matcher, parse_matchers_allow_empty};

/// A union of selectors such as `{severity="page"}`. With no selectors, every rule matches.
#[derive(Clone, Debug, Default)]
pub struct RuleSelector {
    any: Vec<Vec<Matcher>>,
}

impl RuleSelector {
    /// Adds a selector to the union.
    ///
    /// # Errors
    /// The selector is invalid.
    pub fn add(&mut self, selector: &str) -> Result<(), String> {
        self.any.push(parse_matchers_allow_empty(selector).map_err(|error| error.to_string())?);
        Ok(())
    }

    /// Returns whether a rule defined with these labels matches. Templates are compared unrendered.
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        let value = |matcher: &Matcher| labels.get(matcher.name()).map_or("", String::as_str);
        self.any.is_empty()
            || self.any.iter().any(|all| all.iter().all(|matcher| matcher.matches_value(value(matcher))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_selector_may_match() {
        let labels = BTreeMap::from([("severity".to_owned(), "page".to_owned())]);
        for (selectors, expect) in [
            (&[][..], true),
            (&[r#"{severity="page"}"#], true),
            (&[r#"{severity="page", team="a"}"#], false),
            (&[r#"{severity="page", team=""}"#], true),
            (&[r#"{severity="mail"}"#, r#"{severity=~"p.*"}"#], true),
            (&[r#"{severity!="page"}"#], false),
        ] {
            let mut selector = RuleSelector::default();
            selectors.iter().for_each(|text| selector.add(text).unwrap());
            assert_eq!(selector.matches(&labels), expect, "{selectors:?}");
        }
        assert!(RuleSelector::default().add("{a=").is_err());
    }
}
