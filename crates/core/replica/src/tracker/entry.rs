//! What a standby knows of one frame.

use std::collections::VecDeque;

use skald_model::TenantId;

use crate::{Progress, ReplicaId};

/// An owner's word that it has a frame.
#[derive(Clone, Copy, Debug)]
pub(super) struct Confirmed {
    pub(super) progress: Progress,
    /// The owner's WAL file.
    pub(super) file: u64,
}

#[derive(Debug)]
pub(super) struct Entry<T> {
    pub(super) tenant: TenantId,
    /// The owner and its successors: the frame's replicas before this one that have not been passed over. All replicas
    /// have the same order, so they agree on a successor and never wait for each other.
    pub(super) owners: VecDeque<ReplicaId>,
    pub(super) confirmed: Option<Confirmed>,
    pub(super) arrived_ms: u64,
    /// The time at which the owner is passed over, even if it answers.
    pub(super) deadline_ms: u64,
    /// Whether the owner is asked to flush now.
    pub(super) is_urgent: bool,
    pub(super) value: T,
}

impl<T> Entry<T> {
    /// `None` if this replica must take the frame over.
    pub(super) fn owner(&self) -> Option<ReplicaId> {
        self.owners.front().copied()
    }
}
