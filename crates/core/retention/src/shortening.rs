//! Compares a rule set with an earlier one, without looking at any row.

use crate::{Keep, Retention, RuleSet, rule_set::larger_size};

impl RuleSet {
    /// Returns true if these settings may remove a row that the `earlier` ones keep.
    pub(crate) fn may_shorten(&self, earlier: &Self) -> bool {
        (earlier.keeps_deleted && !self.keeps_deleted)
            || self.lowers_size(earlier)
            || self.shortened_period(earlier).is_some()
    }

    /// Returns true if the size is below the `earlier` one.
    pub fn lowers_size(&self, earlier: &Self) -> bool {
        larger_size(self.size, earlier.size) != self.size
    }

    /// Returns the shortest period that these settings may give a row to which the `earlier` ones give a longer one.
    pub fn shortened_period(&self, earlier: &Self) -> Option<Keep> {
        match (Retention::of_rule_set(self), Retention::of_rule_set(earlier)) {
            (Ok(later), Ok(earlier)) => later.shortened_period(&earlier),
            // A selector that a later release rejects may have kept any row.
            (Ok(later), Err(_)) => Some(later.shortest()).filter(|keep| *keep != Keep::Forever),
            (Err(_), _) => Some(Keep::SHORTEST),
        }
    }
}
