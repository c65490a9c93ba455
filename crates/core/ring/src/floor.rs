//! Floors: the oldest root generation from which a tenant's queries may be answered.
//!
//! A tenant's floor is the generation of its last delete request or cutoff, so an older root would show hidden rows.
//! Tenants share a fixed number of slots, which bounds the gossiped state. A shared slot only ever asks for a newer
//! root than needed. Floors travel as named generations, which older versions pass on and store.

use crate::{Rings, tenant_key};
use std::{collections::BTreeMap, time::Duration};

/// Time allowed for a floor, or for the record of a new index gateway, to reach every member: at least ten rounds of gossip.
pub const SPREAD_TIME: Duration = Duration::from_secs(2);

/// Number of slots. All of them take about 20 kB in a gossip message.
pub const FLOOR_SLOTS: u32 = 1024;

/// Returns the slot of a tenant.
pub fn floor_slot(tenant: &str) -> u32 {
    (tenant_key(tenant) % u64::from(FLOOR_SLOTS)) as u32
}

/// Returns the name of a slot among the gossiped generations.
pub fn floor_name(slot: u32) -> String {
    format!("floor-{slot}")
}

/// The floors that one process has noted. They only rise.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Floors(BTreeMap<u32, u64>);

impl Floors {
    /// Raises the floor of `slot`, and returns whether that is a change. Ignores a slot that does not exist.
    pub fn raise(&mut self, slot: u32, generation: u64) -> bool {
        let is_higher = slot < FLOOR_SLOTS && generation > self.0.get(&slot).copied().unwrap_or(0);
        if is_higher {
            self.0.insert(slot, generation);
        }
        is_higher
    }

    /// The floor of a tenant, or 0.
    pub fn of(&self, tenant: &str) -> u64 {
        self.0.get(&floor_slot(tenant)).copied().unwrap_or(0)
    }

    /// All slots that have a floor, with its generation.
    pub fn iter(&self) -> impl Iterator<Item = (u32, u64)> {
        self.0.iter().map(|(&slot, &generation)| (slot, generation))
    }
}

impl Rings {
    /// The gossiped floor of a tenant, or 0.
    pub fn floor(&self, tenant: &str) -> u64 {
        self.generation(&floor_name(floor_slot(tenant)))
    }
}
