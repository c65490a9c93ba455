//! Shuffle sharding: each tenant uses a few instances, and reads query only those.
//!
//! A shard is the best-placed members for the tenant's name: `size` of them, at least RF, spread
//! evenly over the zones when zone-aware. One join or departure changes at most one member of a shard.
//!
//! A read must query every instance that was in the tenant's shard at any time within the look-back. Members are ranked
//! per tenant. An instance was in the shard at time t if fewer than `size` of the members in placement at t rank before
//! it. Only "settled" members count towards `size`: they registered before the look-back and are not read-only, so they
//! were in placement throughout. Other members that rank before the cutoff are queried but not counted.
//! [`Instance::registered_ms`] is the start of uninterrupted placement, which is why leaving read-only mode resets it.

use crate::{
    Instance, Member, RingView,
    placement::{score, tenant_key},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

impl RingView {
    /// Returns the part of the ring that accepts `tenant`'s writes: `size` members in placement, at least RF, rounded
    /// up to a multiple of the zone count when zone-aware. A `size` of 0 selects the whole ring.
    pub fn shuffle_shard(&self, tenant: &str, size: usize) -> Self {
        if size == 0 {
            return self.clone();
        }
        let candidates = self.members.iter().filter(|m| m.has_place);
        self.shard(tenant, size, candidates, |_| true)
    }

    /// Returns the members that distributors send `tenant`'s streams to: its shard, or all of a ring that is no larger.
    pub fn for_writes(self: Arc<Self>, tenant: &str, size: usize) -> Arc<Self> {
        if size == 0 || self.members.len() <= size {
            return self;
        }
        Arc::new(self.shuffle_shard(tenant, size))
    }

    /// Returns the part of the ring that may hold rows that `tenant` wrote within `lookback` before `now_ms`: the
    /// current shard, plus its members from before a join, departure or switch to read-only. `lookback` must cover the
    /// longest time a row stays in an ingester, plus clock skew. If the tenant's `size` changed, pass the largest size
    /// of that period. A `size` of 0 selects the whole ring.
    pub fn shuffle_shard_with_lookback(&self, tenant: &str, size: usize, lookback: Duration, now_ms: u64) -> Self {
        let since_ms = now_ms.saturating_sub(lookback.as_millis() as u64);
        let is_settled = |m: &Member| m.has_place && m.instance.registered_ms < since_ms;
        // A small ring takes writes as a whole, even if one zone has more than its part of the shard.
        if size == 0 || self.members.iter().filter(|m| is_settled(m)).count() <= size {
            return self.clone();
        }
        self.shard(tenant, size, self.members.iter(), is_settled)
    }

    /// Whether a member that has fallen silent may hold unflushed rows of `tenant`, whose shard has `size` members by the
    /// settings with the hash `shard_sizes`. The rows stay however the ring and the settings change afterwards.
    pub fn may_have_left_rows(
        &self,
        silent: &Instance,
        tenant: &str,
        size: usize,
        shard_sizes: u32,
        lookback: Duration,
    ) -> bool {
        let shard = self.shuffle_shard_with_lookback(tenant, size, lookback, silent.flushed_ms);
        silent.shard_sizes != shard_sizes || shard.members.iter().any(|member| member.instance.id == silent.id)
    }

    /// Ranks `candidates` and takes them in each zone until enough of them satisfy `counts`.
    fn shard<'a>(
        &'a self,
        tenant: &str,
        size: usize,
        candidates: impl Iterator<Item = &'a Member>,
        counts: impl Fn(&Member) -> bool,
    ) -> Self {
        let key = tenant_key(tenant);
        let zone_of = |m: &'a Member| if self.config.zone_awareness { &*m.instance.zone } else { "" };
        let mut zones: BTreeMap<&str, Vec<(u64, &Member)>> = BTreeMap::new();
        let mut settled_zones = BTreeSet::new();
        for member in candidates {
            zones.entry(zone_of(member)).or_default().push((score(member.seed, key), member));
            if counts(member) {
                settled_zones.insert(zone_of(member));
            }
        }
        // A zone added within the look-back reduced the share per zone, so the older, larger share is used.
        let per_zone = size.max(self.config.replication_factor).div_ceil(settled_zones.len().max(1));
        let mut taken = Vec::new();
        for ranked in zones.values_mut() {
            ranked.sort_unstable_by_key(|&(score, _)| std::cmp::Reverse(score));
            let mut counted = 0;
            for &(_, member) in ranked.iter() {
                if counted == per_zone {
                    break;
                }
                counted += usize::from(counts(member));
                taken.push(member.clone());
            }
        }
        taken.sort_unstable_by(|a, b| a.instance.id.cmp(&b.instance.id));
        self.with_members(taken)
    }
}
