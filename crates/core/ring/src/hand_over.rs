//! The members that do the work of sick ones.
//!
//! A sick member stays ACTIVE, and its work moves only to a member that says it is well. So nothing moves while all are
//! sick. The work of other members stays in place.

use crate::{Health, Instance, RingView};
use std::sync::Arc;

impl RingView {
    /// The member that does the work of a key: its owner, or the best-placed well member while the owner is sick.
    pub fn assignee(&self, token: u32) -> Option<Arc<Instance>> {
        let owner = self.owners(token, 1).pop()?;
        if owner.health != Health::Sick {
            return Some(owner);
        }
        let ranked = self.owners(token, self.members.len());
        Some(ranked.into_iter().find(|member| member.health == Health::Well).unwrap_or(owner))
    }

    /// The healthy ACTIVE members other than `id` that say they are well.
    pub fn well_peers(&self, id: &str) -> Vec<Arc<Instance>> {
        let live = self.members.iter().filter(|member| member.takes_writes()).map(|member| &member.instance);
        live.filter(|member| member.health == Health::Well && member.id != id).cloned().collect()
    }

    /// Whether the member `id` is sick, and has a well peer to do its work.
    pub fn has_yielded(&self, id: &str) -> bool {
        let own = self.members.iter().find(|member| member.instance.id == id);
        own.is_some_and(|own| own.instance.health == Health::Sick) && !self.well_peers(id).is_empty()
    }
}
