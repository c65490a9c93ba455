//! Pages: entries that roots share.
//!
//! A page is immutable and keyed by the hash of its bytes, so a root keeps an unchanged page by referencing it again. A
//! page includes the generation that wrote it, so the key of a garbage-collected page is never reused. In memory a page
//! is an [`EntryTable`].

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
};

use bytes::Bytes;
use skald_model::{
    Labels, TenantId, Timestamp, WriterLists,
    varint::{self, Reader},
};
use xxhash_rust::xxh3::xxh3_128;

use super::{
    entry::{self, Entry, EntryKey},
    envelope::{Envelope, FormatError},
};

const ENVELOPE: Envelope = Envelope { kind: "catalog page", magic: b"SKALDPAG", version: 1 };

/// A root's reference to a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageRef {
    /// Hash of the page's bytes, which is its key.
    pub hash: u128,
    /// Its size in bytes.
    pub bytes: u64,
    /// Number of entries.
    pub entries: u64,
    /// Its first key.
    pub first: EntryKey,
    /// Its last key.
    pub last: EntryKey,
    /// Earliest timestamp of any row.
    pub min: Timestamp,
    /// Latest timestamp of any row.
    pub max: Timestamp,
}

impl PageRef {
    /// Whether it may have entries of `tenant` with rows of `range`.
    pub(crate) fn may_hold(&self, tenant: &TenantId, range: &Range<Timestamp>) -> bool {
        // Entries are sorted by tenant only within a day.
        let of_tenant = self.first.day != self.last.day || (&self.first.tenant..=&self.last.tenant).contains(&tenant);
        of_tenant && self.min <= range.end && self.max >= range.start
    }

    /// Whether `key` lies in its range of keys.
    pub(crate) fn spans(&self, key: &EntryKey) -> bool {
        (&self.first..=&self.last).contains(&key)
    }

    /// Whether `bytes` are this page.
    pub(crate) fn matches(&self, bytes: &[u8]) -> bool {
        xxh3_128(bytes) == self.hash
    }

    /// Fails unless `bytes` are this page.
    pub(crate) fn verify(&self, bytes: &[u8]) -> Result<(), FormatError> {
        if self.matches(bytes) { Ok(()) } else { Err(FormatError::Corrupt { kind: ENVELOPE.kind }) }
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.hash.to_le_bytes());
        varint::put_u64(out, self.bytes);
        varint::put_u64(out, self.entries);
        self.first.encode(out);
        self.last.encode(out);
        varint::put_i64(out, self.min.0);
        varint::put_i64(out, self.max.0);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        let hash = u128::from_le_bytes(reader.take(16)?.try_into().ok()?);
        Some(Self {
            hash,
            bytes: reader.u64()?,
            entries: reader.u64()?,
            first: EntryKey::decode(reader)?,
            last: EntryKey::decode(reader)?,
            min: Timestamp(reader.i64()?),
            max: Timestamp(reader.i64()?),
        })
    }
}

/// Encodes `entries` as a page for root `generation`. They must be sorted by key and not empty.
pub fn encode_page(generation: u64, entries: &[Entry]) -> (PageRef, Bytes) {
    let (first, last) = entries.first().zip(entries.last()).expect("a page has entries");
    let bytes = ENVELOPE.seal(|out| {
        varint::put_u64(out, generation);
        entry::encode_entries(out, entries);
    });
    let bytes = Bytes::from(bytes);
    let page = PageRef {
        hash: xxh3_128(&bytes),
        bytes: bytes.len() as u64,
        entries: entries.len() as u64,
        first: first.key(),
        last: last.key(),
        min: entries.iter().map(|entry| entry.section.tmin).min().unwrap_or_default(),
        max: entries.iter().map(|entry| entry.section.tmax).max().unwrap_or_default(),
    };
    (page, bytes)
}

/// Verifies and decodes the page `expected`.
///
/// # Errors
/// If the bytes are not that page.
pub fn decode_page(expected: &PageRef, bytes: &[u8]) -> Result<EntryTable, FormatError> {
    expected.verify(bytes)?;
    read_page(bytes).map(|(generation, entries)| EntryTable { generation, ..EntryTable::new(entries) })
}

/// Decodes a page without checking its hash. Returns the generation that wrote it, and its sorted entries.
///
/// # Errors
/// If the bytes are not a valid page.
pub fn read_page(bytes: &[u8]) -> Result<(u64, Vec<Entry>), FormatError> {
    let mut reader = ENVELOPE.open(bytes)?;
    let generation = reader.u64().ok_or_else(|| ENVELOPE.malformed("generation"))?;
    let entries = entry::decode_entries(&mut reader).ok_or_else(|| ENVELOPE.malformed("entries"))?;
    let ordered = entries.windows(2).all(|w| w[0].key() < w[1].key());
    if reader.remaining() > 0 || !ordered {
        return Err(ENVELOPE.malformed("order of entries"));
    }
    Ok((generation, entries))
}

/// Entries in memory, indexed by tenant.
#[derive(Clone, Debug, Default)]
pub struct EntryTable {
    entries: Vec<Entry>,
    by_tenant: HashMap<TenantId, Vec<u32>>,
    /// The generation that wrote the page, if the table was read from one.
    generation: u64,
    memory_bytes: u64,
}

/// Approximate memory of an entry's key of its object, its place in the index, and the headers of its allocations.
const ENTRY_EXTRA_BYTES: usize = 96;
/// Approximate memory of a label set apart from its text, and of a tenant in the index.
const LABELS_BYTES: usize = 144;
const TENANT_BYTES: usize = 144;

impl EntryTable {
    /// Indexes `entries`, which are in the order of their keys. Equal tenants, writers and labels are kept once.
    pub fn new(mut entries: Vec<Entry>) -> Self {
        entries.shrink_to_fit();
        let mut by_tenant: HashMap<TenantId, Vec<u32>> = HashMap::new();
        let (mut writers, mut streams) = (WriterLists::default(), HashSet::<Labels>::new());
        let mut bytes = entries.len() * (size_of::<Entry>() + ENTRY_EXTRA_BYTES);
        for (number, Entry { section, .. }) in (0..).zip(&mut entries) {
            let tenant = by_tenant.entry(section.key.tenant.clone());
            section.key.tenant = tenant.key().clone();
            tenant.or_default().push(number);
            bytes += writers.share(&mut section.sources) + section.labels.as_bytes().len();
            for labels in [&mut section.first, &mut section.last] {
                if let Some(known) = streams.get(labels) {
                    *labels = known.clone();
                } else {
                    bytes += LABELS_BYTES + labels.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
                    streams.insert(labels.clone());
                }
            }
        }
        bytes += by_tenant.len() * TENANT_BYTES;
        Self { entries, by_tenant, generation: 0, memory_bytes: bytes as u64 }
    }

    /// Approximate memory of the table.
    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }

    /// The bytes of `page`, from which the table was read. `None` if they had fields of a newer release.
    pub(crate) fn encode_as(&self, page: &PageRef) -> Option<Bytes> {
        let (encoded, bytes) = encode_page(self.generation, &self.entries);
        (encoded.hash == page.hash).then_some(bytes)
    }

    /// All entries in the order of their keys.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Whether an entry with this key exists.
    pub fn contains(&self, key: &EntryKey) -> bool {
        self.entries.binary_search_by(|entry| entry.key().cmp(key)).is_ok()
    }

    /// The entries of `tenant` that may hold rows of `range` (nanoseconds).
    pub fn find<'a>(&'a self, tenant: &TenantId, range: Range<Timestamp>) -> impl Iterator<Item = &'a Entry> {
        let of_tenant = self.by_tenant.get(tenant).map(Vec::as_slice).unwrap_or_default();
        of_tenant
            .iter()
            .map(|&i| &self.entries[i as usize])
            .filter(move |entry| entry.section.overlaps(range.start, range.end))
    }
}
