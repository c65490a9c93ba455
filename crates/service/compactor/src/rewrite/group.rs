//! The input of a rewrite: groups of sections, as selected by a job.

use std::sync::Arc;

use skald_catalog::Entry;
use skald_segment::{Level, SectionEntry, SectionKey};

/// One section to read.
#[derive(Clone, Debug)]
pub(crate) struct Input {
    /// Key of its object.
    pub(crate) object: Arc<str>,
    /// Location and metadata of the section.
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
    /// Tenant and window of the output.
    pub(crate) key: SectionKey,
    pub(crate) inputs: Vec<Input>,
    /// The existing run that the output joins. `None` starts a new run.
    pub(crate) target_run: Option<TargetRun>,
    /// Sections of the target run. Input rows that they already hold are dropped.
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

/// An existing run that new sections join.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TargetRun {
    pub(crate) run_id: u128,
    /// Whether the rows arrived after the run was written.
    pub(crate) late: bool,
}
