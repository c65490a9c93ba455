//! The input of a rewrite: groups of sections, as selected by a job.

use std::sync::Arc;

use skald_catalog::Entry;
use skald_segment::{Level, SectionEntry, SectionKey};

/// One section to read.
#[derive(Clone, Debug)]
pub(crate) struct Input {
    /// Key of its object.
    pub(crate) object: Arc<str>,
    /// What it holds.
    pub(crate) section: SectionEntry,
}

impl From<Entry> for Input {
    fn from(entry: Entry) -> Self {
        Self { object: entry.object, section: entry.section }
    }
}

/// Sections of one tenant that become part of one run of one window.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    /// Whose, and the window of the result.
    pub(crate) key: SectionKey,
    pub(crate) inputs: Vec<Input>,
    /// The run that the result becomes part of; `None`: one of its own.
    pub(crate) target_run: Option<TargetRun>,
    /// Sections of that run whose rows the inputs may repeat: such rows are dropped.
    pub(crate) existing: Vec<Input>,
}

impl Group {
    /// A group that rewrites one section, keeping its run and level.
    pub(crate) fn single(entry: &Entry) -> Self {
        let run = TargetRun { run_id: entry.section.run_id, late: entry.section.level == Level::LATE };
        let inputs = vec![Input::from(entry.clone())];
        Self { key: entry.section.key.clone(), inputs, target_run: Some(run), existing: Vec::new() }
    }
}

/// A run that others join.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TargetRun {
    pub(crate) run_id: u128,
    /// The rows came after the run was made.
    pub(crate) late: bool,
}
