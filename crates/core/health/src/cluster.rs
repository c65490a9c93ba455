//! The state of the whole cluster as one process sees it, for `/status` and `skaldctl status`.
//!
//! `members` finds the processes in the rings. The caller asks each for its [`Description`]. `rows` gives each process its
//! problems. `verdict` names the one that is most likely the cause of the others, with the `consequences` for users.

mod consequences;
mod fault;
mod members;
mod rows;
#[cfg(test)]
mod tests;
mod verdict;

use serde::{Deserialize, Serialize};
use skald_ring::{Incarnation, RingConfig};

pub use self::members::Member;
use crate::{Timing, roles::Roles};

/// A process's description of its own health.
#[derive(Clone, Debug, Default)]
pub struct Description {
    /// The text of `/ready`, unless the process is ready.
    pub unready: Option<String>,
    /// True once the process has been asked to stop.
    pub is_stopping: bool,
    /// The name of each failing dependency, with the cause.
    pub failures: Vec<(String, String)>,
    /// The files whose last change could not be loaded.
    pub rejected_files: Option<String>,
    /// The last error of an ingester whose flushes keep failing.
    pub flush_failure: Option<String>,
    /// The queriers that a scheduler avoids, each with `true` if it has failed and is not merely slow.
    pub avoided: Vec<(String, bool)>,
}

/// All that a process knows about its cluster.
#[derive(Clone, Debug)]
pub struct Observations {
    /// The process that observes.
    pub own: Incarnation,
    /// The processes in the rings, each with its description if it has answered.
    pub members: Vec<(Member, Option<Description>)>,
    /// The settings of the ingesters' ring.
    pub ring: RingConfig,
    /// The description of a lack of zones.
    pub zone_problem: Option<String>,
}

/// The overall state of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClusterState {
    /// Nothing is wrong.
    Ok,
    /// Processes start or stop, and none has taken too long.
    Changing,
    /// Something fails.
    Failing,
}

/// The verdict on a cluster, and its processes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// The verdict for programs.
    pub state: ClusterState,
    /// The verdict for people, in one sentence.
    pub verdict: String,
    /// The section of the runbooks that the verdict names.
    pub runbook: Option<String>,
    /// The roles that a cluster needs and no process runs.
    pub missing_roles: Vec<String>,
    /// Those with a fault come first.
    pub processes: Vec<ProcessStatus>,
}

/// One row of the table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessStatus {
    /// `unknown` for a process of version 1.4 that is in no ring.
    pub name: String,
    /// As in `-target`.
    pub roles: Vec<String>,
    /// Empty if there is none.
    pub zone: String,
    /// Empty if it is unknown.
    pub version: String,
    /// `ready`, `not ready`, `starting`, `stopping`, `stopped`, `silent` or `unreachable`.
    pub readiness: String,
    /// True if a problem needs an operator. The others are remarks.
    pub is_failing: bool,
    /// From the most likely cause to its consequences.
    pub problems: Vec<String>,
}

impl Observations {
    /// Judges the cluster.
    pub fn status(&self) -> ClusterStatus {
        let timing = Timing::new(self.ring.heartbeat_timeout);
        verdict::of(self, &rows::of(self, &timing), &timing)
    }
}

impl ProcessStatus {
    /// The headings of [`ProcessStatus::cells`].
    pub const HEADINGS: [&str; 6] = ["Name", "Roles", "Zone", "Version", "Readiness", "Problem"];

    /// The texts of the row.
    pub fn cells(&self) -> [String; 6] {
        let roles = if Roles::named(self.roles.iter().map(String::as_str)) == Roles::ALL {
            "all".to_owned()
        } else {
            self.roles.join(", ")
        };
        let cells = [
            self.name.clone(),
            roles,
            self.zone.clone(),
            self.version.clone(),
            self.readiness.clone(),
            self.problems.join("; "),
        ];
        cells.map(|text| if text.is_empty() { "-".to_owned() } else { text })
    }
}

impl ClusterStatus {
    /// The sentence below the table that names the missing roles, if there are any.
    pub fn missing_roles_text(&self) -> Option<String> {
        (!self.missing_roles.is_empty()).then(|| format!("Missing roles: {}.", self.missing_roles.join(", ")))
    }
}

/// Fits `text`, which may be anything that a peer or the object store has sent, into a sentence.
fn one_line(text: &str) -> String {
    const CHARS_MAX: usize = 300;
    let words = text.split(|character: char| character.is_whitespace() || character.is_control());
    let line = Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ");
    match line.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.trim_end_matches('.').to_owned(),
    }
}
