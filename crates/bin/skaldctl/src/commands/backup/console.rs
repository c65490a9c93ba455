//! Output of the backup commands, around their progress bar.

use serde::Serialize;
use skald_backup::Fault;

use crate::{
    notes::{self, Notes},
    printout::Printout,
    progress::Progress,
    values::Mode,
};

pub(super) struct Console {
    progress: Progress,
    notes: Notes,
    mode: Mode,
}

impl Console {
    pub(super) fn new(notes: Notes, mode: Mode) -> Self {
        let progress = Progress::new(notes, false);
        progress.begin("listing", 0);
        Self { progress, notes, mode }
    }

    /// Prints a result on stdout, as `text` or as its `records`.
    pub(super) fn result(&self, records: impl IntoIterator<Item: Serialize>, text: String) -> anyhow::Result<()> {
        let printout = Printout::new(self.mode, records, text);
        self.progress.suspend(|| printout.print())
    }

    /// Prints a line on stderr, unless quiet.
    pub(super) fn summary(&self, text: &str) {
        self.progress.suspend(|| self.notes.print(text));
    }

    /// Prints a line on stderr.
    pub(super) fn warning(&self, text: &str) {
        self.progress.suspend(|| notes::print(text));
    }

    pub(super) fn faults(&self, faults: &[Fault]) {
        for Fault { key, reason } in faults {
            self.warning(&format!("{key}: {reason}"));
        }
    }
}

impl skald_backup::Progress for Console {
    fn begin(&self, step: &str, bytes: u64) {
        self.progress.begin(step, bytes);
    }

    fn advance(&self, bytes: u64) {
        self.progress.advance(bytes);
    }

    fn note(&self, text: &str) {
        self.summary(text);
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        self.progress.finish();
    }
}
