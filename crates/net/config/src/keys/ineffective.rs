//! Turns keys without effect into errors, warnings, or harmless notes that a summary counts.

use yaml_serde::Value;

use crate::{
    Problem,
    keys::foreign::{Condition, Foreign, Severity},
};

/// An occurrence of a key without effect, in a file or a flag.
pub(crate) struct Ineffective {
    pub(crate) entry: &'static Foreign,
    pub(crate) location: String,
    /// The path as written.
    pub(crate) written: String,
    pub(crate) value: Value,
}

impl Ineffective {
    /// Whether the value requests behaviour that Skald lacks.
    pub(crate) fn is_unsupported(&self) -> bool {
        self.entry.is_unsupported(&self.value)
    }
}

/// The facts that decide whether a dangerous key prevents startup.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Context {
    /// A supported setting selects the object store.
    pub(crate) has_store: bool,
    /// There are neither members to join nor a ring store.
    pub(crate) is_standalone: bool,
    /// Gossip is encrypted.
    pub(crate) has_gossip_keys: bool,
    /// The process has some roles, but not all.
    pub(crate) needs_other_roles: bool,
}

/// Keys without effect, grouped by outcome.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) problems: Vec<Problem>,
    pub(crate) warnings: Vec<Problem>,
    pub(crate) harmless: Vec<Problem>,
}

/// Groups `keys` by outcome.
pub(crate) fn classify(keys: &[Ineffective], context: Context) -> Findings {
    let mut findings = Findings::default();
    let mut reported: Vec<&Foreign> = Vec::new();
    for key in keys.iter().filter(|key| key.is_unsupported()) {
        let Foreign { text, weight, .. } = key.entry;
        let problem = |text: String| Problem::new(key.location.clone(), text);
        // Report a block only once, however many of its keys are set.
        let is_reported = reported.iter().any(|entry| std::ptr::eq(*entry, key.entry));
        match weight {
            Severity::Dangerous(Condition::NoStore) | Severity::Replaced if is_reported => {}
            Severity::Dangerous(when) if when.applies(context) => {
                reported.push(key.entry);
                findings.problems.push(problem(format!("{} cannot be honoured: {text}{}", key.written, when.remark())));
            }
            Severity::Harmless | Severity::Dangerous(_) => {
                findings.harmless.push(problem(format!("{}: {text}", key.written)));
            }
            Severity::Replaced => {
                reported.push(key.entry);
                findings.warnings.push(problem(format!("{} has no effect: {text}", key.written)));
            }
        }
    }
    findings
}

impl Condition {
    fn applies(self, context: Context) -> bool {
        match self {
            Self::Always => true,
            Self::ClearGossip => !context.has_gossip_keys,
            Self::NoStore => !context.has_store,
            Self::Incomplete => context.is_standalone && context.needs_other_roles,
        }
    }

    /// The suffix of the error message.
    const fn remark(self) -> &'static str {
        match self {
            Self::Always | Self::NoStore | Self::ClearGossip => "",
            Self::Incomplete => "; set one of them, or this process cannot find the roles that run in other processes",
        }
    }
}
