//! Reads the rows of a committed object from its WAL files, with their timestamps and arrival numbers. Blocking.

use bytes::Bytes;
use skald_memtable::Memtable;
use skald_model::{StreamBatch, TenantId};
use skald_replica::Frame;
use skald_segment::{CommitInfo, Directory};
use skald_wal::{ArrivalRange, Damage, FlushedObject, Record, WalDir, WalError};

use crate::encoding::{Encoding, SectionInput, WindowRows};

/// The ingester's own rows in the files of one object. If its memtable was split, they include those of the other parts.
pub(crate) struct Rows {
    /// The batches of each record.
    pub(crate) pushes: Vec<(TenantId, Vec<StreamBatch>)>,
    /// Names the rows that are missing.
    pub(super) damage: Vec<Damage>,
}

impl Rows {
    pub(super) fn read(dir: &WalDir, object: &FlushedObject) -> Result<Self, WalError> {
        let mut rows = Self { pushes: Vec::new(), damage: Vec::new() };
        for file in object.numbers() {
            let (records, damage) = dir.read_file(file)?;
            rows.damage.extend(damage);
            for record in records {
                match batches_of(&record) {
                    Some(batches) if batches.is_empty() => {}
                    Some(batches) => rows.pushes.push((record.tenant, batches)),
                    None => {
                        rows.damage.push(Damage { file: file.to_string(), cause: "a batch is malformed", lost: None });
                    }
                }
            }
        }
        Ok(rows)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.pushes.iter().flat_map(|(_, batches)| batches).map(|batch| batch.bytes().len() as u64).sum()
    }

    /// Encodes `object`. Returns `None` if rows are missing, or take more than `bytes_max`. CPU-bound.
    ///
    /// The bytes differ from those of the first flush, so `run_id` must be new: queriers cache sections by it.
    pub(super) fn encode(self, object: &FlushedObject, run_id: u128, bytes_max: u64) -> Option<(Bytes, Directory)> {
        if self.damage.iter().any(|damage| damage.lost.as_ref().is_none_or(|lost| !lost.is_empty())) {
            return None;
        }
        let mut memtable = Memtable::new();
        for (tenant, batches) in self.pushes {
            memtable.insert(&tenant, batches, 0);
        }
        if object.part != ArrivalRange::ALL {
            memtable = memtable.part(object.part.first, object.part.last);
        }
        let windows =
            |tenant: &TenantId| WindowRows::of(&memtable, tenant, 0..memtable.tenant_size(tenant.as_str()).bytes);
        let inputs = memtable.tenants().iter().flat_map(windows).map(SectionInput::Draft).collect();
        let position = object.position.clone();
        let encoding = Encoding { position: position.clone(), run_id, field_columns: false, bytes_max };
        let commit = CommitInfo { position, flush_id: object.flush_id, row_hash: 0, receipts: Vec::new() };
        let encoded = encoding.write_in_memory(inputs, Some(commit));
        encoded.inspect_err(|error| tracing::warn!(%error, "a flushed object that the store has lost could not be encoded again, so its lines go into a new object")).ok()
    }
}

fn batches_of(record: &Record) -> Option<Vec<StreamBatch>> {
    let mut batches: Vec<_> = record.batches.iter().cloned().map(StreamBatch::decode).collect::<Result<_, _>>().ok()?;
    for frame in &record.owned {
        batches.extend(Frame::decode(frame.clone()).ok()?.batches().ok()?);
    }
    Some(batches)
}
