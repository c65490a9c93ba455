//! Decodes a push, applies the limits, and encodes the WAL record of what remains. CPU-bound.

use std::sync::Arc;

use bytes::Bytes;
use skald_model::{BatchId, StreamBatch, TenantId, Timestamp};
use skald_replica::{Frame, FrameId};
use skald_wal::record::{EncodedRecord, Record};
use skald_wire::{RpcError, pb};

use crate::{shared::Shared, streams::StreamLimit};

/// Maximum size of a row. Two such rows fit in one object even if they are incompressible.
const ROW_BYTES_MAX: usize = (skald_blob::OBJECT_BYTES_MAX / 2) as usize;

/// The source of a push. Only a distributor's rows are new: all others have passed the limits and the live tails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sender {
    Distributor,
    /// A hand-over.
    Standby,
    /// A takeover.
    Itself,
}

/// A push that has passed all checks.
pub(super) struct Prepared {
    pub(super) tenant: TenantId,
    pub(super) id: BatchId,
    pub(super) sender: Sender,
    /// `None` if there is nothing to store.
    pub(super) record: Option<EncodedRecord>,
    /// The earliest and latest timestamp in the record.
    pub(super) times: (Timestamp, Timestamp),
    /// The batches for the memtable.
    pub(super) batches: Vec<StreamBatch>,
    /// The frames that are wholly among them.
    pub(super) owned: Vec<FrameId>,
    pub(super) standby: Vec<Frame>,
    /// A distributor's frames that add nothing to `batches`.
    pub(super) undecoded: Vec<Frame>,
    pub(super) rejected: Vec<pb::RejectedStream>,
}

/// A push while it is checked.
pub(super) struct PushBuilder {
    shared: Arc<Shared>,
    stream_limit: Option<StreamLimit>,
    record: Record,
    push: Prepared,
}

impl PushBuilder {
    pub(super) fn new(shared: Arc<Shared>, tenant: TenantId, id: BatchId, sender: Sender) -> Self {
        let stream_limit = if sender == Sender::Distributor { shared.stream_limit(&tenant) } else { None };
        let record = Record::of_batches(tenant.clone(), id.clone(), Vec::new());
        let push = Prepared {
            tenant,
            id,
            sender,
            record: None,
            times: (Timestamp::MAX, Timestamp::MIN),
            batches: Vec::new(),
            owned: Vec::new(),
            standby: Vec::new(),
            undecoded: Vec::new(),
            rejected: Vec::new(),
        };
        Self { shared, stream_limit, record, push }
    }

    pub(super) fn with_batches(mut self, encoded: Vec<Bytes>) -> Result<Prepared, RpcError> {
        let decoded = encoded.into_iter().map(StreamBatch::decode).collect::<Result<_, _>>().map_err(invalid)?;
        self.push.batches = self.admit(decoded, 0)?;
        self.record.batches = self.push.batches.iter().map(|batch| batch.bytes().clone()).collect();
        self.finish()
    }

    pub(super) fn with_frames(mut self, frames: Vec<Frame>) -> Result<Prepared, RpcError> {
        let mut first_batch = 0;
        for frame in frames {
            let batches = frame.streams().len();
            let is_owned = self.shared.tables.receipts().contains(frame.id());
            match self.push.sender {
                Sender::Standby if is_owned => {}
                Sender::Distributor if is_owned || self.shared.replication.stands_by_for(frame.id()) => {
                    self.shared.metrics.repeated_pushes.inc();
                    self.push.undecoded.push(frame);
                }
                Sender::Distributor if self.admit_as_standby(&frame) => {
                    self.record.standby.push(frame.bytes().clone());
                    self.push.standby.push(frame.clone());
                    self.push.undecoded.push(frame);
                }
                _ => self.own(&frame, first_batch)?,
            }
            first_batch += batches;
        }
        self.finish()
    }

    /// Returns false if this ingester is the owner, or must decode the frame to apply a limit.
    fn admit_as_standby(&self, frame: &Frame) -> bool {
        !self.shared.replication.must_own(frame)
            && frame.batch_bytes() <= ROW_BYTES_MAX
            && self.shared.admit_standby_streams(&self.push.tenant, frame.streams(), self.stream_limit.as_ref())
    }

    fn own(&mut self, frame: &Frame, first_batch: usize) -> Result<(), RpcError> {
        let admitted = self.admit(frame.batches().map_err(invalid)?, first_batch)?;
        if admitted.len() == frame.streams().len() {
            self.record.owned.push(frame.bytes().clone());
            self.push.owned.push(frame.id());
        } else {
            // Standbys may have taken the rejected streams, so the frame must get no receipt.
            self.record.batches.extend(admitted.iter().map(|batch| batch.bytes().clone()));
        }
        self.push.batches.extend(admitted);
        Ok(())
    }

    /// Returns the batches within the stream limit, and notes the others. `first_batch` is their place in the push.
    fn admit(&mut self, decoded: Vec<StreamBatch>, first_batch: usize) -> Result<Vec<StreamBatch>, RpcError> {
        if decoded.iter().any(has_row_too_large) {
            return Err(RpcError::Invalid(format!("a row of more than {ROW_BYTES_MAX} bytes cannot be stored")));
        }
        let verdicts = self.shared.admit_streams(&self.push.tenant, &decoded, self.stream_limit.as_ref());
        let mut admitted = Vec::with_capacity(decoded.len());
        for (place, (batch, is_admitted)) in (first_batch..).zip(decoded.into_iter().zip(verdicts)) {
            if is_admitted {
                admitted.push(batch);
            } else {
                self.reject(place, &batch);
            }
        }
        Ok(admitted)
    }

    fn reject(&mut self, place: usize, batch: &StreamBatch) {
        let tenant = &self.push.tenant;
        let (local, global) = self.stream_limit.as_ref().map_or((0, 0), |limit| (limit.local(), limit.global));
        let message = format!(
            "maximum active stream limit exceeded when trying to create stream {}, reduce the number of active streams \
             (reduce labels or reduce label values), or contact your Skald administrator to see if the limit can be \
             increased, user: '{tenant}' (active on this ingester: {local}, its share of \
             limits_config.max_global_streams_per_user: {global})",
            batch.labels(),
        );
        let reason = "stream_limit".to_owned();
        self.push.rejected.push(pb::RejectedStream { batch: place as u32, reason, message, status: 429 });
    }

    fn finish(self) -> Result<Prepared, RpcError> {
        let Self { record, mut push, .. } = self;
        let times = push.batches.iter().map(StreamBatch::time_range).chain(push.standby.iter().map(Frame::time_range));
        if let Some((from, through)) = times.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1))) {
            push.times = (from, through);
            push.record = Some(record.encode().map_err(invalid)?.within(from, through));
        }
        Ok(push)
    }
}

pub(super) fn invalid(error: impl ToString) -> RpcError {
    RpcError::Invalid(error.to_string())
}

/// Returns true if a row exceeds [`ROW_BYTES_MAX`]. Only batches above that size are decoded.
fn has_row_too_large(batch: &StreamBatch) -> bool {
    batch.raw_bytes() > ROW_BYTES_MAX && {
        let rows = batch.rows();
        let metadata = |i| rows.metadata.row(i).map(|(name, value)| name.len() + value.len()).sum::<usize>();
        (0..rows.len()).any(|i| rows.lines.get(i).len() + metadata(i) > ROW_BYTES_MAX)
    }
}
