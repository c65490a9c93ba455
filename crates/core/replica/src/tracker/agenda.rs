//! The frames and files of the next round, kept up to date so that it need not visit the many confirmed frames.

use std::collections::{BTreeMap, BTreeSet};

use super::entry::Entry;
use crate::{FrameId, ReplicaId};

/// An owner's WAL file that has confirmed frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OwnerFile {
    pub(super) owner: ReplicaId,
    pub(super) file: u64,
    pub(super) is_urgent: bool,
}

#[derive(Debug, Default)]
pub(super) struct Agenda {
    /// Includes the frames without an owner.
    pub(super) unconfirmed: BTreeSet<FrameId>,
    /// The number of frames in each file.
    pub(super) files: BTreeMap<OwnerFile, usize>,
    /// The number of urgent frames.
    pub(super) urgent: usize,
    /// No frame has an earlier deadline.
    pub(super) deadline_ms: u64,
}

impl Agenda {
    pub(super) fn add<T>(&mut self, frame: FrameId, entry: &Entry<T>) {
        self.urgent += usize::from(entry.is_urgent);
        self.deadline_ms = self.deadline_ms.min(entry.deadline_ms);
        if let Some(file) = file_of(entry) {
            *self.files.entry(file).or_default() += 1;
        } else {
            self.unconfirmed.insert(frame);
        }
    }

    pub(super) fn remove<T>(&mut self, frame: FrameId, entry: &Entry<T>) {
        self.urgent -= usize::from(entry.is_urgent);
        let Some(file) = file_of(entry) else {
            self.unconfirmed.remove(&frame);
            return;
        };
        let frames = self.files.get_mut(&file).expect("every entry is on the agenda");
        *frames -= 1;
        if *frames == 0 {
            self.files.remove(&file);
        }
    }
}

fn file_of<T>(entry: &Entry<T>) -> Option<OwnerFile> {
    Some(OwnerFile { owner: entry.owner()?, file: entry.confirmed?.file, is_urgent: entry.is_urgent })
}
