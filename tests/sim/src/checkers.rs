//! The invariants, one file per invariant or family, named as in `docs/format/catalog.md`.
//!
//! `logs`, `roots`, `swap`, `live` and `fence` see every change of the bucket as it takes effect ([`Watch`]). `reads`
//! and `covers` see every response. `quiet` and `cleanup` check the final state.

mod cleanup;
mod covers;
mod fence;
mod live;
mod logs;
mod objects;
mod quiet;
mod reads;
mod roots;
mod swap;
mod watch;

use std::collections::BTreeMap;

pub(crate) use cleanup::check_cleanup;
pub(crate) use reads::QueryResult;
pub(crate) use watch::Watch;

use self::{covers::Covers, quiet::Quiet, reads::Reads};

/// The checkers that observe from outside the bucket.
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

/// The invariants that a history violated, each with its first violation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Violations(BTreeMap<&'static str, String>);

impl Violations {
    /// Records a violation of `invariant`.
    pub(crate) fn add(&mut self, invariant: &'static str, detail: impl FnOnce() -> String) {
        self.0.entry(invariant).or_insert_with(detail);
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (invariant, detail) in &other.0 {
            self.add(invariant, || detail.clone());
        }
    }

    /// Whether all invariants hold.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The names of the violated invariants, each with its details.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.0.iter().map(|(&invariant, detail)| (invariant, detail.as_str()))
    }
}
