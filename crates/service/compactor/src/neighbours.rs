//! A compactor's input from gossip: its share of the work, the ingesters' writers, and the gateways to notify.

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use skald_model::{CommitVector, Timestamp, Writer};
use skald_ring::{
    COMPACTOR_RING, INDEX_GATEWAY_RING, INGESTER_RING, Instance, MissingLog, RingConfig, RingView, Rings, State,
};
use tokio::sync::watch;

use crate::division::Division;

/// The cluster as one compactor sees it.
#[derive(Clone)]
pub(crate) struct Neighbours {
    pub(crate) rings: watch::Receiver<Arc<Rings>>,
    pub(crate) config: RingConfig,
    pub(crate) instance_id: String,
}

impl Neighbours {
    /// This compactor's share of the work.
    pub(crate) fn division(&self, now_ms: u64) -> Division {
        let rings = self.rings.borrow();
        let compactors = RingView::new(&rings, COMPACTOR_RING, now_ms, &self.config);
        Division::new(&rings, &compactors, &self.instance_id)
    }

    /// The healthy index gateways.
    pub(crate) fn gateways(&self, now_ms: u64) -> Vec<Arc<Instance>> {
        let ring = RingView::new(&self.rings.borrow(), INDEX_GATEWAY_RING, now_ms, &self.config);
        ring.members().iter().filter(|member| member.healthy).map(|member| member.instance.clone()).collect()
    }

    /// The index gateways, healthy or not.
    pub(crate) fn all_gateways(&self) -> Vec<Arc<Instance>> {
        let rings = self.rings.borrow();
        let registered = rings.records(INDEX_GATEWAY_RING).map(|record| &record.instance);
        registered.filter(|instance| instance.state != State::Left).cloned().collect()
    }

    /// Writers whose ingesters are in the ring, healthy or not. Returns `None` if the ring has no ingester records,
    /// since that more likely means that this process is isolated.
    pub(crate) fn writers(&self) -> Option<BTreeSet<Writer>> {
        let rings = self.rings.borrow();
        let mut registered = rings.records(INGESTER_RING).map(|record| &record.instance).peekable();
        registered.peek()?;
        let present = registered.filter(|instance| instance.state != State::Left);
        Some(present.filter_map(|instance| instance.writer.clone()).collect())
    }

    /// Writers that any record of the ring names, even a tombstone. Returns `None` while stored records may be missing.
    pub(crate) fn named_writers(&self) -> Option<BTreeSet<Writer>> {
        let rings = self.rings.borrow();
        let named = rings.records(INGESTER_RING).filter_map(|record| record.instance.writer.clone());
        (!rings.awaits_restore()).then(|| named.collect())
    }

    /// See [`Rings::supports_archives`].
    pub(crate) fn supports_archives(&self) -> bool {
        self.rings.borrow().supports_archives()
    }

    /// The log watermark of every writer seen in gossip.
    pub(crate) fn watermarks(&self) -> CommitVector {
        self.rings.borrow().watermarks().clone()
    }

    /// Number of replicas that an acknowledged row can lose.
    pub(crate) fn spare_replicas(&self) -> usize {
        self.config.quorum() - 1
    }

    /// The watermarks of all logs but that of `except`, once they have every row that was acknowledged before `time`.
    /// Returns `None` until then, and while the ring says nothing about one of the `open` logs.
    pub(crate) fn flushed_past<'a>(
        &self,
        time: Timestamp,
        except: &Writer,
        mut open: impl Iterator<Item = &'a Writer>,
    ) -> Option<CommitVector> {
        // The timeout allows for clock skew.
        let time_ms = millis(time.later_by(self.config.heartbeat_timeout));
        let rings = self.rings.borrow();
        let mut known = BTreeSet::from([except]);
        let mut watermarks = CommitVector::new();
        for instance in rings.records(INGESTER_RING).map(|record| &record.instance) {
            known.extend(instance.earlier.as_ref().map(|position| &position.writer));
            let Some(writer) = instance.writer.as_ref().filter(|writer| *writer != except) else { continue };
            let is_gone = instance.state == State::Left && !instance.has_unsealed_log();
            if !is_gone && instance.flushed_ms <= time_ms {
                return None;
            }
            known.insert(writer);
            watermarks.raise(writer, instance.last_seq);
        }
        (known.len() > 1 && open.all(|writer| known.contains(writer))).then_some(watermarks)
    }

    /// Number of ingesters, other than that of `except`, that lost unflushed rows of the time `span` with their disks.
    pub(crate) fn disks_lost(&self, except: &Writer, span: &Range<Timestamp>) -> usize {
        let rings = self.rings.borrow();
        let others = rings.records(INGESTER_RING).map(|record| &record.instance).filter(|instance| {
            let earlier = instance.earlier.as_ref().map(|position| &position.writer);
            instance.writer.as_ref() != Some(except) && earlier != Some(except)
        });
        let losses = others.filter_map(|instance| match instance.sealed {
            true => Some((instance.flushed_ms, instance.heartbeat_ms)),
            false => instance.lost.map(|lost| (lost.flushed_ms, lost.ended_ms)),
        });
        losses.filter(|&(from_ms, to_ms)| from_ms <= millis(span.end) && to_ms >= millis(span.start)).count()
    }

    /// Number of ingesters that have lost unflushed rows since about `time`, or have never returned with theirs.
    pub(crate) fn disks_lost_since(&self, time: Timestamp) -> usize {
        let since_ms = millis(time.earlier_by(self.config.heartbeat_timeout));
        let rings = self.rings.borrow();
        let ingesters = rings.records(INGESTER_RING).map(|record| &record.instance);
        ingesters
            .filter(|instance| instance.sealed || instance.lost.is_some_and(|lost| lost.ended_ms >= since_ms))
            .count()
    }

    /// Whether the ring shows at least `count` volumes that were lost since about `time`, one after the other, and no
    /// ingester that has never returned.
    pub(crate) fn were_lost_in_turn(&self, count: usize, time: Timestamp) -> bool {
        let rings = self.rings.borrow();
        let since_ms = millis(time.earlier_by(self.config.heartbeat_timeout));
        let has_sealed = rings.records(INGESTER_RING).any(|record| record.instance.sealed);
        !has_sealed && rings.volumes_lost_in_turn(since_ms, &self.config).is_some_and(|lost| lost >= count)
    }

    /// See [`Rings::missing_logs`]. Ingesters without a heartbeat count as silent.
    pub(crate) fn missing_logs(&self, now: Timestamp) -> Vec<MissingLog> {
        let rings = self.rings.borrow();
        let ring = RingView::new(&rings, INGESTER_RING, millis(now), &self.config);
        rings.missing_logs(millis(now), &self.config, |it| ring.unhealthy().any(|member| member.instance.id == it.id))
    }

    /// Whether a running ingester has replayed the log of `writer`.
    pub(crate) fn is_running(&self, writer: &Writer, now: Timestamp) -> bool {
        let ring = RingView::new(&self.rings.borrow(), INGESTER_RING, millis(now), &self.config);
        let mut running =
            ring.members().iter().filter(|member| member.healthy && member.instance.state == State::Active);
        running.any(|member| member.instance.writer.as_ref() == Some(writer))
    }

    /// Forgotten ingesters whose logs count as open: id and writer, and the stamp of the ring record.
    pub(crate) fn missed(&self) -> Vec<((String, Writer), u64)> {
        let rings = self.rings.borrow();
        let missed =
            rings.records(INGESTER_RING).map(|record| &record.instance).filter(|instance| instance.has_unsealed_log());
        missed.filter_map(|instance| Some(((instance.id.clone(), instance.writer.clone()?), instance.stamp))).collect()
    }
}

fn millis(time: Timestamp) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(0)
}
