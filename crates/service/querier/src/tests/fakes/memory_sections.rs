//! The memory sections of fake ingesters.

use bytes::Bytes;
use skald_model::{TenantId, Timestamp};
use skald_segment::{Level, ObjectWriter, SectionKey, WriterOptions};
use skald_wire::{RpcError, pb};

use super::{TENANT, WINDOW, WINDOW_LEN, World, writer};

/// The outcome of reading a memory section.
#[derive(Clone, Copy, Debug)]
pub(in crate::tests) enum Reads {
    Succeed,
    /// The section is dropped after this many.
    FailAfter(usize),
    ReturnZeros,
    ReturnNothing,
}

pub(super) struct MemoryObject {
    pub(super) sections: Vec<pb::MemorySection>,
    bytes: Bytes,
    reads: Reads,
    read_count: usize,
}

impl MemoryObject {
    pub(super) fn read(&mut self, request: &pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        self.read_count += 1;
        let found = request.ranges.iter().map(|range| self.bytes.slice(range.start as usize..range.end as usize));
        let ranges = match self.reads {
            Reads::FailAfter(count) if self.read_count > count => return Err(RpcError::Unavailable("dropped".into())),
            Reads::Succeed | Reads::FailAfter(_) => found.collect(),
            Reads::ReturnZeros => found.map(|bytes| vec![0; bytes.len()].into()).collect(),
            Reads::ReturnNothing => Vec::new(),
        };
        Ok(pb::SectionBytes { ranges })
    }
}

impl World {
    /// Makes an ingester offer its rows as memory sections of the flush `flush_id`. All flushed objects have the id 1.
    pub(in crate::tests) fn encode_memory(&self, ingester: usize, flush_id: u128, reads: Reads) {
        let rows = self.ingesters[ingester].rows.lock().clone();
        let options = WriterOptions { page_bytes: super::PAGE_BYTES.get(), ..WriterOptions::complete(true) };
        let mut object = ObjectWriter::new(Vec::new(), options).unwrap();
        for window_start in [WINDOW, WINDOW + WINDOW_LEN].map(Timestamp) {
            let key = SectionKey {
                shard: 0,
                tenant: TenantId::new(TENANT).unwrap(),
                window_start,
                window_len: WINDOW_LEN as u64,
            };
            let within: Vec<u32> =
                (0..rows.len() as u32).filter(|&row| key.contains(rows.timestamps[row as usize])).collect();
            object.begin_section(key, Level::FLUSHED, 9, [(writer(ingester), 2)].into_iter().collect()).unwrap();
            object.push(&rows.gather(&within)).unwrap();
        }
        let (bytes, directory) = object.finish(None).unwrap();
        let sections = directory.sections.iter().map(|entry| pb::MemorySection {
            object: format!("memory/{ingester}"),
            entry: entry.encode().into(),
            flush_id: flush_id.to_le_bytes().to_vec().into(),
        });
        let object = MemoryObject { sections: sections.collect(), bytes: bytes.into(), reads, read_count: 0 };
        *self.ingesters[ingester].encoded.lock() = Some(object);
    }

    /// Number of requests for an ingester's memory sections.
    pub(in crate::tests) fn section_reads(&self, ingester: usize) -> usize {
        self.ingesters[ingester].encoded.lock().as_ref().unwrap().read_count
    }
}
