//! Entries: the sections that a root references.
//!
//! An entry is a section's metadata from the segment format plus the key of its object. Each is encoded with a length
//! prefix, so that later releases can append fields.

use std::{collections::HashMap, sync::Arc};

use skald_model::{
    TenantId, Timestamp, WINDOW_NS, WriterLists,
    varint::{self, Reader},
};
use skald_segment::{SectionEntry, SectionKey};

use crate::keys;

/// Length of the longest window, to which the windows of a day are promoted. Entries are ordered by day first.
pub(crate) const DAY_NS: i64 = 86_400 * 1_000_000_000;
const _: () = assert!(DAY_NS % WINDOW_NS == 0);

/// A section that a root references.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Key of its object, shared by all sections of that object.
    pub object: Arc<str>,
    /// Location and metadata of the section.
    pub section: SectionEntry,
    /// Retention period of its rows, if they all had the same one when they were written.
    pub keep: Option<KeepClass>,
    /// Delete requests up to this number have been applied to its rows.
    pub deletes: u64,
}

/// A retention class. Sections are split by class, so that each expires as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeepClass {
    /// Retention period in seconds. 0 means forever.
    pub seconds: u64,
    /// Fingerprint of the rules that gave this period. The class is meaningless under other rules. Its bits are
    /// inverted if only some rows expire after the period, because of their metadata.
    pub rules: u32,
}

/// Unique key and sort order of an entry.
///
/// The day comes first, so that commits of today touch the last pages only and old pages never change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryKey {
    /// Day of the window's start, in days since the epoch.
    pub day: i64,
    /// Owner of the rows.
    pub tenant: TenantId,
    /// Start of the window.
    pub window_start: Timestamp,
    /// Key of the object.
    pub object: Arc<str>,
    /// Byte offset of the section in the object.
    pub offset: u64,
}

impl Entry {
    /// Creates an entry without a retention class or applied delete requests.
    pub fn new(object: Arc<str>, section: SectionEntry) -> Self {
        Self { object, section, keep: None, deletes: 0 }
    }

    /// Creates an entry for a section of the flushed `object`, with that object among its sources.
    pub fn flushed(object: &Arc<str>, section: &SectionEntry) -> Self {
        let mut entry = Self::new(object.clone(), section.clone());
        if let Some((writer, seq)) = keys::parse_log_key(object) {
            entry.section.sources.raise(&writer, seq);
        }
        entry
    }

    /// Whether all rows belong to the tenant and window of `key`.
    pub fn fits(&self, key: &SectionKey) -> bool {
        *self.tenant() == key.tenant && key.contains(self.section.tmin.0) && key.contains(self.section.tmax.0)
    }

    /// Owner of the rows.
    pub fn tenant(&self) -> &TenantId {
        &self.section.key.tenant
    }

    /// The entry's key.
    pub fn key(&self) -> EntryKey {
        let key = &self.section.key;
        EntryKey {
            day: key.window_start.0.div_euclid(DAY_NS),
            tenant: key.tenant.clone(),
            window_start: key.window_start,
            object: self.object.clone(),
            offset: self.section.data.start,
        }
    }
}

impl EntryKey {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        varint::put_i64(out, self.day);
        varint::put_bytes(out, self.tenant.as_str().as_bytes());
        varint::put_i64(out, self.window_start.0);
        varint::put_bytes(out, self.object.as_bytes());
        varint::put_u64(out, self.offset);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            day: reader.i64()?,
            tenant: TenantId::new(reader.str()?).ok()?,
            window_start: Timestamp(reader.i64()?),
            object: reader.str()?.into(),
            offset: reader.u64()?,
        })
    }
}

/// Appends a list of entries: the object keys once each, then the entries.
pub(crate) fn encode_entries(out: &mut Vec<u8>, entries: &[Entry]) {
    let mut index: HashMap<&str, u64> = HashMap::new();
    let mut objects: Vec<&str> = Vec::new();
    for entry in entries {
        index.entry(&entry.object).or_insert_with(|| {
            objects.push(&entry.object);
            objects.len() as u64 - 1
        });
    }
    varint::put_u64(out, objects.len() as u64);
    for object in objects {
        varint::put_bytes(out, object.as_bytes());
    }
    varint::put_u64(out, entries.len() as u64);
    let mut record = Vec::new();
    for entry in entries {
        record.clear();
        varint::put_u64(&mut record, index[&*entry.object]);
        varint::put_bytes(&mut record, &entry.section.encode());
        varint::put_u64(&mut record, entry.deletes);
        if let Some(class) = entry.keep {
            varint::put_u64(&mut record, class.seconds);
            varint::put_u64(&mut record, class.rules.into());
        }
        varint::put_bytes(out, &record);
    }
}

/// Decodes the output of [`encode_entries`]. Returns `None` if it is malformed.
pub(crate) fn decode_entries(reader: &mut Reader<'_>) -> Option<Vec<Entry>> {
    let objects: Vec<Arc<str>> = (0..reader.count()?).map(|_| reader.str().map(Arc::from)).collect::<Option<_>>()?;
    // The names of the writers are most of an entry, so they are shared before the next entry is decoded.
    let mut writers = WriterLists::default();
    (0..reader.count()?)
        .map(|_| {
            let mut record = Reader::new(reader.bytes()?);
            let object = objects.get(record.usize()?)?.clone();
            let mut section = SectionEntry::decode(record.bytes()?).ok()?;
            writers.share(&mut section.sources);
            let deletes = if record.remaining() == 0 { 0 } else { record.u64()? };
            let keep = match record.remaining() {
                0 => None,
                _ => Some(KeepClass { seconds: record.u64()?, rules: record.u32()? }),
            };
            Some(Entry { object, section, keep, deletes })
        })
        .collect()
}
