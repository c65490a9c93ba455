//! What must be true whatever happens: one file per invariant or family of them, by the names of
//! `docs/format/catalog.md`.
//!
//! `logs`, `roots`, `swap`, `live` and `fence` see every change of the bucket as it takes effect ([`Watch`]);
//! `reads` and `covers` see every answer; `quiet` and `forgotten` look at what is left when nothing happens any more.

mod covers;
mod fence;
mod forgotten;
mod live;
mod logs;
mod quiet;
mod reads;
mod roots;
mod swap;
mod watch;

use std::collections::BTreeMap;

pub(crate) use forgotten::forgotten;
pub(crate) use reads::Answer;
pub(crate) use watch::Watch;

use self::{covers::Covers, quiet::Quiet, reads::Reads};

/// What is watched from outside of the bucket.
#[derive(Default)]
pub(crate) struct Checks {
    pub(crate) reads: Reads,
    pub(crate) covers: Covers,
    pub(crate) quiet: Quiet,
    /// Flushes that found their log sealed.
    pub(crate) fenced: usize,
}

impl Checks {
    pub(crate) fn violations(&self) -> impl Iterator<Item = &Violations> {
        [&self.reads.violations, &self.covers.violations, &self.quiet.violations].into_iter()
    }
}

/// The invariants that a history broke, of each what was seen first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Violations(BTreeMap<&'static str, String>);

impl Violations {
    /// Notes that `invariant` does not hold.
    pub(crate) fn add(&mut self, invariant: &'static str, detail: impl FnOnce() -> String) {
        self.0.entry(invariant).or_insert_with(detail);
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (invariant, detail) in &other.0 {
            self.add(invariant, || detail.clone());
        }
    }

    /// True when all invariants hold.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The names of the broken invariants, each with what was seen.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.0.iter().map(|(&invariant, detail)| (invariant, detail.as_str()))
    }
}
