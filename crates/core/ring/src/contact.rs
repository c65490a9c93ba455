//! Signs that a copy of the state is, or is not, in contact with other copies.

use crate::{HEALTH_RING, INGESTER_RING, Incarnation, RingConfig, Rings, State};

impl Rings {
    /// Time since the process `own` saw a heartbeat of another one. 0 if its own ingester is a quorum.
    pub fn silence_ms(&self, own: Incarnation, now_ms: u64, config: &RingConfig) -> u64 {
        let is_ingester = self.records(INGESTER_RING).any(|record| record.instance.incarnation == Some(own));
        if is_ingester && config.quorum() == 1 {
            return 0;
        }
        // Queriers that hear only each other get no news of the ingesters.
        let records = self.names().filter(|ring| *ring != HEALTH_RING).flat_map(|ring| self.records(ring));
        // This process may have written tombstones and restored records itself.
        let heartbeats =
            records.filter(|record| record.instance.state != State::Left && !record.instance.is_restored());
        let others = heartbeats.filter(|record| record.instance.incarnation != Some(own));
        now_ms.saturating_sub(others.map(|record| record.seen_ms).max().unwrap_or(0))
    }

    /// True if both states have a record of the same process or log. These names are random, so both copies then belong
    /// to one cluster.
    pub fn shares_a_member_with(&self, other: &Self) -> bool {
        let mut theirs = other.names().flat_map(|ring| other.records(ring).map(move |record| (ring, &record.instance)));
        theirs.any(|(ring, theirs)| {
            self.get(ring, &theirs.id).is_some_and(|mine| {
                let same_process = theirs.incarnation.is_some() && theirs.incarnation == mine.instance.incarnation;
                same_process || (theirs.writer.is_some() && theirs.writer == mine.instance.writer)
            })
        })
    }
}
