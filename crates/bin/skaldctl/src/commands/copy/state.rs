//! The file from which a copy resumes.

use std::{fs, io, io::Write, path::Path};

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};

use super::source::Position;
use crate::{error::Usage, table::counted, time::Range};

/// The progress of a copy.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct State {
    /// The query, the range as it was given, the source and the target.
    job: String,
    /// The end of the range. It is fixed at the first start, because `now` moves.
    pub(super) end_ns: i64,
    /// The target has answered the pushes of all lines before this position.
    pub(super) position: Position,
    /// The time of that position, for the progress.
    pub(super) reached_ns: i64,
    pub(super) lines: u64,
    pub(super) bytes: u64,
    pub(super) refused_pushes: u64,
    pub(super) changed_lines: u64,
    /// Whether the source has warned that it may lack lines.
    pub(super) has_gaps: bool,
}

impl State {
    pub(super) fn new(job: String, range: Range) -> Self {
        Self { job, end_ns: range.end, position: Position::at(range.start), reached_ns: range.start, ..Self::default() }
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
        let state: Self =
            serde_json::from_slice(&text).with_context(|| format!("{name} is not the state of a copy"))?;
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

    /// Describes the ways in which the copy may differ from the source.
    pub(super) fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        if self.refused_pushes > 0 {
            faults.push(format!("the target refused lines of {}", counted(self.refused_pushes, "request")));
        }
        if self.changed_lines > 0 {
            faults.push(format!("invalid UTF-8 was replaced in {}", counted(self.changed_lines, "line")));
        }
        if self.has_gaps {
            faults.push("the source has warned that it may lack lines".to_owned());
        }
        faults
    }
}
