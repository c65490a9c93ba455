//! The replicas of a stream.
//!
//! If each replica were chosen on its own, nearly every stream of a push would have a replica set of its own, and so a frame
//! of its own. So only the first replica, the owner, is chosen by [rendezvous hashing](crate::placement). The standbys follow
//! from the owner's rank among the members in the order of their names:
//!
//! - With zones, they have the same rank in their zones. Equal zones thus form disjoint sets, such as `a-2`, `b-2` and `c-2`.
//! - Without zones, they are the next members in that order, such as `ingester-3` and `ingester-4` for `ingester-2`.
//!
//! Either way, the members of a zone get equal shares. Readers never compute a replica set. They rely only on a quorum within
//! the tenant's shard and in distinct zones, so distributors need not agree on a set, and may replace its members.

use std::{cmp::Reverse, sync::Arc};

use smallvec::SmallVec;

use crate::{
    Instance, Member, QuorumTracker, RingView,
    placement::{jump, score, spread},
    view::Best,
};

type Members<'a> = SmallVec<&'a Member, 5>;

/// Error from selecting replicas.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RingError {
    /// No member takes part in placement.
    #[error("empty ring")]
    Empty,
    /// Too few members of the replica set can take the write. The text is Loki's, clients see it.
    #[error("at least {required} live replicas required, could only find {found}{}", unhealthy_text(.unhealthy))]
    TooFewReplicas {
        /// The quorum.
        required: usize,
        /// Number of replicas that can accept the write.
        found: usize,
        /// The addresses of those that cannot.
        unhealthy: Vec<String>,
    },
}

fn unhealthy_text(unhealthy: &[String]) -> String {
    if unhealthy.is_empty() { String::new() } else { format!(" - unhealthy instances: {}", unhealthy.join(",")) }
}

/// The write targets of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaSet {
    /// The members that can take it, best-placed first; at least [`ReplicaSet::quorum`] of them.
    pub targets: SmallVec<Arc<Instance>, 5>,
    /// Number of targets that must acknowledge.
    pub quorum: usize,
}

impl ReplicaSet {
    /// Returns a tracker for the targets' responses.
    pub fn tracker(&self) -> QuorumTracker {
        QuorumTracker::new(self.targets.len(), self.quorum)
    }
}

impl RingView {
    /// The replicas of the stream with this ring token.
    ///
    /// # Errors
    /// When fewer than a quorum of them can take a write.
    pub fn replicas_for_write(&self, token: u32) -> Result<ReplicaSet, RingError> {
        self.replicas_despite(token, |_| false)
    }

    /// Like [`Self::replicas_for_write`], for a caller whose calls to some members fail although they send heartbeats.
    ///
    /// # Errors
    /// When fewer than a quorum of the replicas can take a write.
    pub fn replicas_despite(&self, token: u32, fails: impl Fn(&Instance) -> bool) -> Result<ReplicaSet, RingError> {
        let key = spread(token);
        let mut set = self.placed(key);
        if set.is_empty() {
            return Err(RingError::Empty);
        }
        self.replace_missing(&mut set, key, |member| member.takes_writes() && !fails(&member.instance));
        let targets: SmallVec<Arc<Instance>, 5> =
            set.iter().filter(|m| m.takes_writes()).map(|m| m.instance.clone()).collect();
        let quorum = self.config.quorum();
        if targets.len() < quorum {
            let unhealthy = set.iter().filter(|m| !m.takes_writes()).map(|m| m.instance.addr.clone()).collect();
            return Err(RingError::TooFewReplicas { required: quorum, found: targets.len(), unhealthy });
        }
        Ok(ReplicaSet { targets, quorum })
    }

    /// A value that changes whenever streams may move between members.
    pub fn placement_version(&self) -> u64 {
        self.in_placement().fold(1, |version, member| score(member.seed, version))
    }

    /// Whether the member `id` is a replica of the stream with this ring token, other than as a substitute.
    pub fn places_on(&self, token: u32, id: &str) -> bool {
        self.placed(spread(token)).iter().any(|member| member.instance.id == id)
    }

    /// The fraction of all streams for which [`Self::places_on`] holds. It is an upper bound if the zones are unequal and
    /// outnumber the replicas.
    pub fn share_of(&self, id: &str) -> f64 {
        let Some(member) = self.in_placement().find(|member| member.instance.id == id) else { return 0.0 };
        let (replicas, mut left) = (self.config.replication_factor, self.placed_count());
        if !self.config.zone_awareness {
            return f64::min(replicas as f64 / left as f64, 1.0);
        }
        let own_size = self.column_of(member).len();
        let others = self.columns().iter().enumerate().filter(|(zone, _)| *zone != member.zone as usize);
        let mut sizes: Vec<usize> = others.map(|(_, column)| column.len()).collect();
        sizes.sort_unstable();
        // Each replica goes to a random member of the zones that have none yet. At worst, the largest were drawn first.
        let mut missed = 1.0;
        for _ in 0..replicas {
            missed *= 1.0 - own_size as f64 / left as f64;
            left -= sizes.pop().unwrap_or(0);
        }
        (1.0 - missed) / own_size as f64
    }

    /// The number of members that streams are placed on, up or not.
    pub fn placed_count(&self) -> usize {
        self.in_placement().count()
    }

    fn in_placement(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.has_place)
    }

    /// The members that make up the replica set of a key, up or not. The owner comes first.
    fn placed(&self, key: u64) -> Members<'_> {
        let mut best = Best::new(self.config.replication_factor);
        for member in self.in_placement() {
            best.offer(score(member.seed, key), member, self.config.zone_awareness);
        }
        let mut set: Members<'_> = best.members().collect();
        let Some((owner, standbys)) = set.split_first_mut() else { return set };
        let own = self.column_of(owner);
        let rank = own.iter().position(|&at| std::ptr::eq(&self.members[at], *owner)).unwrap_or_default();
        for (place, standby) in (1..).zip(&mut *standbys) {
            let column = self.column_of(standby);
            let rank = match self.config.zone_awareness {
                true => partner(rank, own.len(), column.len(), key),
                false => (rank + place) % column.len(),
            };
            *standby = &self.members[column[rank]];
        }
        // The first standby takes the place of a failed owner, so the standbys share that work.
        standbys.sort_by_key(|member| Reverse(score(member.seed, key)));
        set
    }

    /// The entry of [`Self::columns`] for the zone of `member`.
    fn column_of(&self, member: &Member) -> &[usize] {
        &self.columns()[self.zone_of(member)]
    }

    /// For each zone, the positions of its members in placement, in the order of their names. Shorter names come first,
    /// so that the pod that a StatefulSet adds is the last.
    fn columns(&self) -> &[Vec<usize>] {
        self.columns.get_or_init(|| {
            let zones = self.members.iter().map(|member| self.zone_of(member)).max().map_or(0, |last| last + 1);
            let mut columns = vec![Vec::new(); zones];
            for (at, member) in self.members.iter().enumerate().filter(|(_, member)| member.has_place) {
                columns[self.zone_of(member)].push(at);
            }
            columns.iter_mut().for_each(|column| column.sort_by_key(|&at| self.members[at].instance.id.len()));
            columns
        })
    }

    const fn zone_of(&self, member: &Member) -> usize {
        if self.config.zone_awareness { member.zone as usize } else { 0 }
    }

    /// Replaces missing members of `set` by others of their zones, until a quorum `works`.
    ///
    /// At least one missing member stays, so that a caller notices its return. Without replication, a stream stays on its
    /// member, since queries of the stream fail without that member anyway.
    fn replace_missing<'a>(&'a self, set: &mut Members<'a>, key: u64, works: impl Fn(&Member) -> bool) {
        let quorum = self.config.quorum();
        let lacks_quorum = |set: &Members<'_>| set.iter().filter(|member| works(member)).count() < quorum;
        if quorum == 1 || !lacks_quorum(set) {
            return;
        }
        // On the smaller side of a partition, a few members would get all streams, and no query could read them.
        if self.in_placement().filter(|member| works(member)).count() * 2 < self.placed_count() {
            return;
        }
        let mut missing: Members<'a> = set.iter().copied().filter(|member| !works(member)).collect();
        // Only a member that takes writes gets the calls that show its return.
        missing.sort_by_key(|member| member.takes_writes());
        for member in missing {
            let is_apart = |other: &&Member| !set.iter().any(|taken| std::ptr::eq(*taken, *other));
            let others = self.column_of(member).iter().map(|&at| &self.members[at]).filter(is_apart);
            let substitute = others.filter(|other| works(other)).max_by_key(|other| score(other.seed, key));
            if let Some(substitute) = substitute
                && lacks_quorum(set)
            {
                // The substitute goes last, so that a surviving member of the set is the owner.
                set.retain(|taken| !std::ptr::eq(*taken, member));
                set.push(substitute);
            }
        }
    }
}

/// The rank of the standby in a zone of `size` members, for an owner of this `rank` in a zone of `own_size`.
///
/// Members without a counterpart in the owner's zone get their share from all ranks, and an owner without a counterpart
/// spreads its streams over the whole zone.
fn partner(rank: usize, own_size: usize, size: usize, key: u64) -> usize {
    let any = jump(key, size);
    if rank >= size || any >= own_size { any } else { rank }
}
