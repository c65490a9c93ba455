//! Sickness: a member that sends heartbeats, but cannot do its work.
//!
//! A sick member stays ACTIVE, and its work moves only to a member that says it is well. So nothing moves while all are
//! sick, or to an older version, which says nothing and would not take it. The work of other members stays in place.

use crate::{Instance, RingView};
use std::sync::Arc;

/// A member's own report of whether it can do its work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Health {
    /// No report: an older version, or a role that hands no work over.
    #[default]
    Unknown,
    /// It can, as far as it knows.
    Well,
    /// It cannot, for example because it has lost access to the bucket.
    Sick,
}

/// Returns the current health of a service. It is polled, so it must be cheap.
pub type HealthCheck = Arc<dyn Fn() -> Health + Send + Sync>;

impl Health {
    /// The health of a member that has checked itself.
    pub const fn well_if(is_well: bool) -> Self {
        if is_well { Self::Well } else { Self::Sick }
    }

    /// The name on status pages and in ring records; empty if unknown.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unknown => "",
            Self::Well => "well",
            Self::Sick => "sick",
        }
    }
}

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
