//! Repairs what an [`Audit`](crate::Audit) has found: plans one step per object, and applies the steps.
//!
//! Every change is an ordinary commit, and is checked against the newest root. So servers may run meanwhile, and an
//! interrupted repair can be repeated. Rows that have a copy are never given up: a compactor heals them.

mod apply;
mod plan;
mod salvage;

use std::sync::Arc;

use skald_runtime::Clock;

use crate::{
    client::Catalog,
    recover::Flaw,
    state::{Extent, LossRecord, LossState},
};

/// Dependencies and settings of a repair.
pub struct Repair {
    /// The catalog to repair.
    pub catalog: Catalog,
    /// Dates records and objects.
    pub clock: Clock,
    /// Random numbers for keys and commits.
    pub ids: Arc<dyn Fn() -> u128 + Send + Sync>,
    /// Number of replicas that an acknowledged row can lose: the write quorum less one.
    pub spare_replicas: usize,
    /// Whether rewritten sections store structured lines as columns.
    pub field_columns: bool,
}

/// One step of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// Key of the object that it concerns.
    pub key: String,
    /// What it does.
    pub action: Action,
}

/// What a step does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Commits a root that is made from the readable parts of the catalog and the directories of the objects.
    Rebuild,
    /// Rewrites or removes an object of the catalog.
    Fix(Flaw),
    /// Rewrites the corrupt and missing records of delete requests from the other records and the root.
    FixLedger,
    /// Records that delete requests are lost, so that audits no longer report them.
    Forget(LossRecord),
    /// Records corruption that costs no rows and that garbage collection removes.
    Note(LossRecord),
    /// Reports the object to the compactors, which have a copy to heal it from.
    Refer(LossRecord),
    /// Moves the readable rows of a folded object into a new one, and gives up the others.
    Salvage(LossRecord),
    /// Gives up rows that are in no folded object. A compactor folds the readable pages of a flushed one.
    GiveUp(LossRecord),
    /// Moves flushed objects that no reader looks at into a new log.
    Requeue(Vec<String>),
}

impl Step {
    /// The rows that the step gives up.
    pub fn given_up(&self) -> &[Extent] {
        match &self.action {
            Action::Salvage(record) | Action::GiveUp(record) if record.state == LossState::GivenUp => &record.extents,
            _ => &[],
        }
    }
}
