//! The file from which a copy resumes.

use std::{fs, io, io::Write, path::Path};

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};

use super::check::Tally;
use crate::{
    error::Usage,
    table::{self, counted},
    time::Range,
};

/// The progress of a copy.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct State {
    /// Identifies the copy: the query, the range as the user wrote it, the source and the target.
    job: String,
    /// The end of the range. The first start fixes the end, because `now` moves.
    pub(super) end_ns: i64,
    /// The target has answered the pushes of all lines before this time. Progress is a time, and no
    /// position, because the order of stored lines changes with every merge.
    pub(super) reached_ns: i64,
    /// Counts of all lines before `reached_ns`, for the check at the end of the copy.
    pub(super) tallies: Vec<Tally>,
    /// Lines in pushes that the target accepted, and the size of these lines.
    pub(super) lines: u64,
    pub(super) bytes: u64,
    /// Lines in pushes that the target rejected. The target may have stored some of these lines.
    pub(super) refused_lines: u64,
    pub(super) changed_lines: u64,
    /// True after a warning of the source that a response may lack lines.
    pub(super) has_gaps: bool,
}

impl State {
    pub(super) fn new(job: String, range: Range) -> Self {
        Self { job, end_ns: range.end, reached_ns: range.start, ..Self::default() }
    }

    /// Returns the state in `path`, if there is one.
    ///
    /// # Errors
    /// If the file is unreadable, or belongs to another job.
    pub(super) fn load(path: &Path, job: &str) -> anyhow::Result<Option<Self>> {
        let name = path.display();
        let text = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.with_context(|| format!("cannot read {name}"))?,
        };
        let state: Self = serde_json::from_slice(&text).with_context(|| {
            format!("{name} is not the state of a copy by this version; remove it, or choose another --state")
        })?;
        let other =
            format!("{name} belongs to an unfinished copy with other options; remove it, or choose another --state");
        ensure!(state.job == job, Usage(other));
        Ok(Some(state))
    }

    /// Replaces the file as a whole, so that a kill leaves the old state or the new one.
    pub(super) fn save(&self, path: &Path) -> anyhow::Result<()> {
        let write = || {
            let mut draft = path.as_os_str().to_owned();
            draft.push(".new");
            let mut file = fs::File::create(&draft)?;
            file.write_all(&serde_json::to_vec(self)?)?;
            file.sync_all()?;
            fs::rename(draft, path)
        };
        write().with_context(|| format!("cannot write {}; see --state", path.display()))
    }

    pub(super) fn remove(path: &Path) -> anyhow::Result<()> {
        fs::remove_file(path).with_context(|| format!("cannot remove {}", path.display()))
    }

    pub(super) fn summary(&self) -> String {
        let sent = format!("sent {} ({})", counted(self.lines, "line"), table::bytes(self.bytes));
        match self.refused_lines {
            0 => sent,
            lines => format!("{sent}; the target refused some or all of {}", counted(lines, "other line")),
        }
    }

    /// Describes the ways in which the lines that were read may differ from the source.
    pub(super) fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        if self.changed_lines > 0 {
            faults.push(format!("invalid UTF-8 was replaced in {}", counted(self.changed_lines, "line")));
        }
        if self.has_gaps {
            faults.push("the source has warned that it may lack lines".to_owned());
        }
        faults
    }
}
