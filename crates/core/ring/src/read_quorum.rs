//! The decision whether the ingesters' responses to one read contain every acknowledged row.
//!
//! A *witness* is a member that responded and still has all rows that it acknowledged. A read is complete if every
//! write quorum contains a witness, or if all members responded and so no further copy can exist. A new member is in no
//! write quorum yet, so it does not count.

use crate::{Member, Progress, ReadSet, ReadTracker, State};
use skald_model::Writer;
use std::collections::BTreeSet;

/// Number of silent members that an error describes.
const NAMED_MAX: usize = 8;

/// The responses to one read. A member counts as silent until it has answered.
#[derive(Clone, Debug)]
pub struct ReadQuorum {
    replicas: Vec<Replica>,
    /// Logs that lack rows and belong to no member of the read.
    other_losses: BTreeSet<Writer>,
    tolerated: usize,
    by_zone: bool,
}

#[derive(Clone, Debug)]
struct Replica {
    member: Member,
    response: Response,
    /// Explains why it may lack rows, as a phrase that its name completes.
    doubt: Option<&'static str>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Response {
    Outstanding,
    Answered,
    Failed(String),
}

/// Too few witnesses responded. The text names the missing ones and the remedy, and clients see it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "too many ingesters failed to answer: {0}. Start the missing ingesters with their WAL disks, or forget those that \
     are gone for good on the page /ring, which discards the lines that only they had"
)]
pub struct NoQuorum(String);

impl ReadSet {
    /// Starts counting the members' responses.
    pub fn quorum(&self) -> ReadQuorum {
        let replicas = self.members.iter().map(Replica::new).collect();
        ReadQuorum { replicas, other_losses: BTreeSet::new(), tolerated: self.tolerated, by_zone: self.by_zone }
    }
}

impl Replica {
    fn new(member: &Member) -> Self {
        let doubt = match member.instance.state {
            _ if member.lost_rows => Some("with the disk of"),
            // It answers only after its replay, and this record is too old to show what the replay found.
            State::Pending if !member.instance.is_new() => Some("in the restart of"),
            _ => None,
        };
        Self { member: member.clone(), response: Response::Outstanding, doubt }
    }

    fn counts(&self) -> bool {
        !self.member.instance.is_new() || self.doubt.is_some()
    }

    fn has_written(&self, writer: &Writer) -> bool {
        let instance = &self.member.instance;
        instance.writer.as_ref() == Some(writer) || instance.earlier.as_ref().is_some_and(|log| log.writer == *writer)
    }
}

impl ReadQuorum {
    /// Records a new call to the member `id`, which voids its earlier answer.
    pub fn asked(&mut self, id: &str) {
        self.record(id, Response::Outstanding);
    }

    /// Records the answer of the member `id`.
    pub fn answered(&mut self, id: &str) {
        self.record(id, Response::Answered);
    }

    /// Records that the call to the member `id` failed.
    pub fn failed(&mut self, id: &str, reason: impl ToString) {
        self.record(id, Response::Failed(reason.to_string()));
    }

    /// Records that the log of `writer` has lost a flushed object, so that its ingester is no witness.
    pub fn discount(&mut self, writer: &Writer) {
        match self.replicas.iter_mut().find(|replica| replica.has_written(writer)) {
            Some(replica) => replica.doubt = Some("with a flushed object of"),
            None => _ = self.other_losses.insert(writer.clone()),
        }
    }

    /// True if the read is complete even without further responses.
    pub fn is_certain(&self) -> bool {
        self.holds_without(|replica| replica.response != Response::Answered)
    }

    /// True if the read is complete even without the answer of the member `id`.
    pub fn is_certain_without(&self, id: &str) -> bool {
        self.holds_without(|replica| replica.response != Response::Answered || replica.member.instance.id == id)
    }

    /// True if no further response can complete the read.
    pub fn is_lost(&self) -> bool {
        !self.holds_without(|replica| matches!(replica.response, Response::Failed(_)))
    }

    /// Checks that the answers so far contain every acknowledged row that still exists.
    ///
    /// # Errors
    /// If a silent member may hold the last copy of one.
    pub fn check(&self) -> Result<(), NoQuorum> {
        if self.is_certain() {
            return Ok(());
        }
        let mut text = self.describe_silent();
        let doubted = self.replicas.iter().filter(|replica| !matches!(replica.response, Response::Failed(_)));
        let mut losses: Vec<String> =
            doubted.filter_map(|replica| Some(format!("{} {}", replica.doubt?, replica.member.instance.id))).collect();
        losses.extend(self.other_losses.iter().map(|writer| format!("with a flushed object of {writer}")));
        if !losses.is_empty() {
            text += "; they may have the last copies of what was lost ";
            text += &losses.join(" and ");
        }
        Err(NoQuorum(text))
    }

    fn record(&mut self, id: &str, response: Response) {
        if let Some(replica) = self.replicas.iter_mut().find(|replica| replica.member.instance.id == id) {
            replica.response = response;
        }
    }

    fn holds_without(&self, is_silent: impl Fn(&Replica) -> bool) -> bool {
        let mut tracker = ReadTracker::new(self.replicas.len(), self.tolerated, self.by_zone);
        for replica in self.replicas.iter().filter(|replica| replica.counts()) {
            let zone = &replica.member.instance.zone;
            if is_silent(replica) {
                tracker.failure(zone);
            } else if replica.doubt.is_some() {
                tracker.incomplete(zone);
            }
        }
        // The zone of such a log is unknown, so each counts as a zone of its own.
        for writer in &self.other_losses {
            tracker.incomplete(writer.as_str());
        }
        tracker.progress() != Progress::Lost
    }

    fn describe_silent(&self) -> String {
        let is_lost = self.is_lost();
        let mut silent = Vec::new();
        for Replica { member, response, .. } in self.replicas.iter().filter(|replica| replica.counts()) {
            let reason = match response {
                Response::Answered => continue,
                _ if !member.healthy => "no heartbeat",
                Response::Failed(reason) => reason,
                // The read ended before it had the time to answer.
                Response::Outstanding if is_lost => continue,
                Response::Outstanding => "too slow",
            };
            silent.push(format!("{} ({reason})", member.instance.id));
        }
        let unnamed = silent.len().saturating_sub(NAMED_MAX);
        if unnamed > 0 {
            silent.truncate(NAMED_MAX);
            silent.push(format!("and {unnamed} more"));
        }
        silent.join(", ")
    }
}
