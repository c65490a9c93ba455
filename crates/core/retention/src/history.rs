//! The rule sets by which rows may be removed.
//!
//! Any change of the settings may be a mistake. So queries hide rows by the new settings at once, but a row is removed
//! only if each rule set of the last [`RETENTION_DELAY`] lets it go.

use std::time::Duration;

use skald_model::Timestamp;

use crate::{Keep, Retention, RuleSet, SelectorError, rule_set::larger_size};

/// Time for which a rule set still keeps its rows after it is replaced.
pub const RETENTION_DELAY: Duration = Duration::from_hours(24);

/// Limit on the replaced rule sets of a history. Beyond it, the two oldest become one that keeps the rows of both.
const REPLACED_MAX: usize = 16;

/// The times at which a history is brought up to date.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// The time by which delays end.
    pub trusted: Timestamp,
    /// The end of a delay that begins now.
    pub delay_end: Timestamp,
}

/// The reason for which a rule set has ended, from the most alarming on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Other settings have replaced it, perhaps by mistake.
    Changed,
    /// It stands for settings of which there is no record, and so keeps everything.
    Unrecorded,
    /// The settings before it are back within the delay.
    Undone,
    /// The next settings keep all its rows, so it delays nothing. It is remembered only to recognise its return.
    Lengthened,
}

impl Cause {
    /// All causes, by their numbers in the record.
    pub(crate) const ALL: [Self; 4] = [Self::Changed, Self::Unrecorded, Self::Undone, Self::Lengthened];

    /// The name in responses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Changed => "changed",
            Self::Unrecorded => "unrecorded",
            Self::Undone => "undone",
            Self::Lengthened => "lengthened",
        }
    }
}

/// A rule set that is no longer configured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replaced {
    /// The settings.
    pub rules: RuleSet,
    /// The trusted time from which they keep nothing.
    pub until: Timestamp,
    /// The reason for their end.
    pub cause: Cause,
}

/// The recent rule sets of a tenant. The default stands for an unknown past, in which everything was kept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    pub(crate) current: Option<RuleSet>,
    /// Oldest first.
    pub(crate) replaced: Vec<Replaced>,
}

impl History {
    /// The history of settings that have been in force for longer than the delay.
    pub fn settled(rules: RuleSet) -> Self {
        Self { current: Some(rules), replaced: Vec::new() }
    }

    /// Notes that `configured` is set `now`, and forgets the rule sets whose delay is over.
    pub fn observe(&mut self, configured: &RuleSet, now: Moment) {
        if self.current.as_ref() != Some(configured) {
            let previous = self.current.replace(configured.clone());
            let cause = if previous.is_some() { Cause::Changed } else { Cause::Unrecorded };
            self.replaced.push(Replaced { rules: previous.unwrap_or_default(), until: now.delay_end, cause });
            // An undone set cannot return. Otherwise compactors that disagree during a rollout would hide a change.
            let is_back = |earlier: &Replaced| {
                matches!(earlier.cause, Cause::Changed | Cause::Lengthened) && earlier.rules == *configured
            };
            if let Some(position) = self.replaced.iter().position(is_back) {
                self.replaced[position..].iter_mut().for_each(|later| later.cause = Cause::Undone);
            }
            self.replaced.retain_mut(|earlier| {
                // Once `configured` is replaced, it keeps the rows of such a set for longer than that set would have.
                let is_covered = !configured.may_shorten(&earlier.rules);
                if is_covered && earlier.cause == Cause::Changed {
                    earlier.cause = Cause::Lengthened;
                }
                !is_covered || earlier.cause == Cause::Lengthened
            });
        }
        for replaced in &mut self.replaced {
            // A clock that was ahead must not delay a change for years.
            replaced.until = replaced.until.min(now.delay_end);
        }
        self.replaced.retain(|replaced| replaced.until > now.trusted);
        if self.replaced.len() > REPLACED_MAX {
            let oldest = self.replaced.remove(0);
            let next = &mut self.replaced[0];
            next.rules = next.rules.covering(&oldest.rules);
            (next.until, next.cause) = (next.until.max(oldest.until), next.cause.min(oldest.cause));
        }
    }

    /// The rule set that was last observed.
    pub fn current(&self) -> Option<&RuleSet> {
        self.current.as_ref()
    }

    /// The rule sets that delay the current one, oldest first.
    pub fn replaced(&self) -> impl Iterator<Item = &Replaced> {
        self.replaced.iter().filter(|replaced| replaced.cause != Cause::Lengthened)
    }

    /// Returns true if a recent rule set lets delete requests only hide their rows, or if none is observed yet. Unknown
    /// settings do not count, since a request has a deadline.
    pub fn keeps_deleted(&self) -> bool {
        self.counting(&RuleSet { keeps_deleted: true, ..RuleSet::default() }).any(|rules| rules.keeps_deleted)
    }

    /// The periods by which rows may be removed while `configured` is set, even if that is not observed yet. Earlier
    /// rule sets keep no row beyond `age_max`.
    ///
    /// # Errors
    /// The first selector of `configured` that does not parse.
    pub fn for_removal(&self, configured: &RuleSet, age_max: Keep) -> Result<Retention, SelectorError> {
        let unknown = RuleSet::default();
        let earlier = self.counting(&unknown).filter(|rules| *rules != configured);
        Retention::with_earlier(configured, earlier, age_max)
    }

    /// The age from which `configured` may hide a row that an earlier rule set keeps.
    pub fn waiting_after(&self, configured: &RuleSet) -> Keep {
        let unknown = RuleSet::default();
        let earlier = self.counting(&unknown).filter(|rules| *rules != configured);
        earlier.filter_map(|rules| configured.shortened_period(rules)).fold(Keep::Forever, Keep::min)
    }

    /// The size beyond which rows may be removed while the size `configured` is set. 0 sets no limit.
    pub fn size_for_removal(&self, configured: u64) -> u64 {
        self.counting(&RuleSet::default()).map(|rules| rules.size).fold(configured, larger_size)
    }

    /// The longest `retention_period` among the recent rule sets.
    pub fn longest_period(&self) -> Keep {
        let unknown = RuleSet::default();
        self.counting(&unknown).map(|rules| Keep::from_period(rules.period.0)).fold(Keep::SHORTEST, Keep::max)
    }

    fn counting<'a>(&'a self, unknown: &'a RuleSet) -> impl Iterator<Item = &'a RuleSet> {
        self.replaced().map(|replaced| &replaced.rules).chain([self.current.as_ref().unwrap_or(unknown)])
    }
}
