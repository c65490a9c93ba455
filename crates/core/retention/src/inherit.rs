//! The common `retention_stream` rules that a tenant with its own list keeps.
//!
//! A tenant's first rule, such as two days for `{namespace="dev"}`, must not end the year for which a common rule keeps
//! audit lines. So the common rules follow the tenant's own, and only lengthen its `retention_period`.

use std::{cmp::Reverse, collections::HashSet};

use skald_limits::{Period, StreamRetention};

use crate::{Keep, rule_set::longer_period};

/// The `retention_stream` of a block of limits, and the rules that the block has inherited.
#[derive(Clone, Debug, Default)]
pub struct StreamRules {
    own: Vec<StreamRetention>,
    /// In the order in which they are tried.
    inherited: Vec<StreamRetention>,
}

impl StreamRules {
    /// Returns the rules of a block that replaces these with its `own` list. An empty list inherits nothing.
    #[must_use]
    pub fn replaced_by(&self, own: Vec<StreamRetention>) -> Self {
        if own.is_empty() {
            return Self::default();
        }
        let mut inherited = self.own.clone();
        inherited.sort_by_key(|rule| (Reverse(rule.priority), Keep::from_period(rule.period.0)));
        inherited.extend_from_slice(&self.inherited);
        let repeated: HashSet<&str> = own.iter().map(|rule| rule.selector.as_str()).collect();
        inherited.retain(|rule| !repeated.contains(rule.selector.as_str()));
        Self { own, inherited }
    }

    /// Returns one list with the same effect, for a block whose `retention_period` is `period`.
    pub fn merged(&self, period: Period) -> Vec<StreamRetention> {
        // A rule that lengthens nothing still matters if it precedes one that does.
        let last = self.inherited.iter().rposition(|rule| longer_period(period, rule.period) != period);
        let inherited = &self.inherited[..last.map_or(0, |last| last + 1)];
        let mut rules = self.own.clone();
        for rule in &mut rules {
            rule.priority = rule.priority.max(i64::MIN + inherited.len() as i64);
        }
        let mut priority = rules.iter().map(|rule| rule.priority).min().unwrap_or_default();
        for rule in inherited {
            priority -= 1;
            let period = longer_period(period, rule.period);
            rules.push(StreamRetention { selector: rule.selector.clone(), priority, period });
        }
        rules
    }
}
