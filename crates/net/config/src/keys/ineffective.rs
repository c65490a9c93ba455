//! What comes of the keys without effect: an error, a warning, or one of many that a summary counts.

use crate::{
    Problem,
    keys::foreign::{Foreign, Weight, When},
};

/// A key without effect, as a file or a flag has it.
pub(crate) struct Ineffective {
    pub(crate) entry: &'static Foreign,
    pub(crate) place: String,
    /// The path as it was written.
    pub(crate) written: String,
    /// Whether its value asks for something that does not happen.
    pub(crate) missed: bool,
}

/// What decides whether a dangerous key stops the start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Situation {
    /// Something that has a meaning here says which store to use.
    pub(crate) has_store: bool,
    /// `memberlist.join_members` names nobody.
    pub(crate) is_alone: bool,
    /// The file keeps a ring in memory, so that it is for one process, whatever stands in the blocks of other rings.
    pub(crate) has_own_ring: bool,
    /// Gossip is encrypted.
    pub(crate) has_gossip_keys: bool,
    /// The process plays every role.
    pub(crate) is_complete: bool,
}

/// Keys without effect by what comes of them.
#[derive(Debug, Default)]
pub(crate) struct Verdict {
    pub(crate) problems: Vec<Problem>,
    pub(crate) warnings: Vec<Problem>,
    pub(crate) harmless: Vec<Problem>,
}

/// Sorts `keys` by what comes of them.
pub(crate) fn judge(keys: &[Ineffective], situation: Situation) -> Verdict {
    let mut verdict = Verdict::default();
    let mut warned: Vec<&Foreign> = Vec::new();
    for key in keys.iter().filter(|key| key.missed) {
        let Foreign { text, weight, .. } = key.entry;
        let problem = |text: String| Problem::new(key.place.clone(), text);
        // One word for all the keys of a block.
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

    /// What is to be added to the text of an error.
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
