//! Turns keys without effect into errors, warnings, or harmless notes that a summary counts.

use crate::{
    Problem,
    keys::foreign::{Foreign, Weight, When},
};

/// An occurrence of a key without effect, in a file or a flag.
pub(crate) struct Ineffective {
    pub(crate) entry: &'static Foreign,
    pub(crate) place: String,
    /// The path as written.
    pub(crate) written: String,
    /// Whether the value requests behaviour that Skald lacks.
    pub(crate) missed: bool,
}

/// The facts that decide whether a dangerous key prevents startup.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Situation {
    /// A supported setting selects the object store.
    pub(crate) has_store: bool,
    /// `memberlist.join_members` is empty.
    pub(crate) is_alone: bool,
    /// The file has an in-memory ring, so it is meant for one process regardless of the settings of other rings.
    pub(crate) has_own_ring: bool,
    /// Gossip is encrypted.
    pub(crate) has_gossip_keys: bool,
    /// The process has all roles.
    pub(crate) is_complete: bool,
}

/// Keys without effect, grouped by outcome.
#[derive(Debug, Default)]
pub(crate) struct Verdict {
    pub(crate) problems: Vec<Problem>,
    pub(crate) warnings: Vec<Problem>,
    pub(crate) harmless: Vec<Problem>,
}

/// Groups `keys` by outcome.
pub(crate) fn judge(keys: &[Ineffective], situation: Situation) -> Verdict {
    let mut verdict = Verdict::default();
    let mut warned: Vec<&Foreign> = Vec::new();
    for key in keys.iter().filter(|key| key.missed) {
        let Foreign { text, weight, .. } = key.entry;
        let problem = |text: String| Problem::new(key.place.clone(), text);
        // Report a block only once, however many of its keys are set.
        let is_known = warned.iter().any(|entry| std::ptr::eq(*entry, key.entry));
        match weight {
            Weight::Dangerous(When::NoStore) | Weight::Replaced if is_known => {}
            Weight::Dangerous(when) if when.holds(situation) => {
                warned.push(key.entry);
                verdict.problems.push(problem(format!("{} cannot be honoured: {text}{}", key.written, when.remark())));
            }
            Weight::Harmless | Weight::Dangerous(_) => {
                verdict.harmless.push(problem(format!("{}: {text}", key.written)));
            }
            Weight::Replaced => {
                warned.push(key.entry);
                verdict.warnings.push(problem(format!("{} has no effect: {text}", key.written)));
            }
        }
    }
    verdict
}

impl When {
    fn holds(self, situation: Situation) -> bool {
        match self {
            Self::Always => true,
            Self::ClearGossip => !situation.has_gossip_keys,
            Self::NoStore => !situation.has_store,
            Self::Alone => situation.is_alone && !situation.has_own_ring,
            Self::Incomplete => situation.is_alone && !situation.is_complete,
        }
    }

    /// The suffix of the error message.
    const fn remark(self) -> &'static str {
        match self {
            Self::Always | Self::NoStore | Self::ClearGossip => "",
            Self::Alone => {
                ", which names nobody, so that each process would be a cluster of its own; \
                 a single process has the store 'inmemory'"
            }
            Self::Incomplete => ", which names nobody, so that this process would not find those whose roles it lacks",
        }
    }
}
