//! The counts of a service since it last reported them.

use std::collections::{BTreeMap, HashMap};

use parking_lot::Mutex;
use skald_model::{Labels, TenantId};

use crate::{
    account::{ALL_STREAMS, Hours, Subject},
    table::Table,
};

/// A meter takes at most one part in this many of the process's memory, and at most this many bytes.
const MEMORY_PART: u64 = 128;
const MEMORY_BYTES_MAX: u64 = 32 << 20;

/// The part of a query in which selectors are looked for.
const QUERY_BYTES_MAX: usize = 4 << 10;

/// Counts bytes. It knows no time: everything is in the first hour of its table.
#[derive(Debug)]
pub struct Meter {
    counts: Mutex<Counts>,
    bytes_max: usize,
}

/// One number for each subject. That takes half the memory of a [`Table`], so reports are needed half as often.
#[derive(Debug, Default)]
struct Counts {
    tenants: BTreeMap<TenantId, HashMap<Subject, u64>>,
    memory_bytes: usize,
}

impl Meter {
    /// An empty meter for a process with this much memory.
    pub fn new(memory_limit: u64) -> Self {
        Self { counts: Mutex::default(), bytes_max: (memory_limit / MEMORY_PART).min(MEMORY_BYTES_MAX) as usize }
    }

    /// Counts the bytes of each stream of an acknowledged push.
    pub fn received(&self, tenant: &TenantId, streams: Vec<(Labels, u64)>) {
        self.add(tenant, streams.into_iter().map(|(labels, bytes)| (Subject::Received(labels), bytes)));
    }

    /// Counts the bytes that `query` has read, in equal parts for its selectors.
    pub fn read(&self, tenant: &TenantId, query: &str, bytes: u64) {
        let selectors = selectors(query);
        let count = selectors.len() as u64;
        let parts = (0..count).map(|index| bytes / count + u64::from(index < bytes % count));
        self.add(tenant, selectors.into_iter().map(|selector| Subject::Read(selector.to_owned())).zip(parts));
    }

    /// Estimated size of the counts in memory; 0 if there are none.
    pub fn memory_bytes(&self) -> usize {
        self.counts.lock().memory_bytes
    }

    /// Whether the counts should be taken soon. A full meter counts new streams without their labels.
    pub fn is_half_full(&self) -> bool {
        self.memory_bytes() > self.bytes_max / 2
    }

    /// Returns the counts, and starts again from zero. CPU-bound.
    pub fn take(&self) -> Table {
        let counts = std::mem::take(&mut *self.counts.lock());
        let mut table = Table::default();
        let mut hours = Hours::default();
        for (tenant, rows) in counts.tenants {
            for (subject, bytes) in rows {
                hours[0] = bytes;
                table.add(&tenant, subject, &hours);
            }
        }
        table
    }

    fn add(&self, tenant: &TenantId, counts: impl Iterator<Item = (Subject, u64)>) {
        let mut counts = counts.filter(|(_, bytes)| *bytes > 0).peekable();
        if counts.peek().is_none() {
            return;
        }
        let Counts { tenants, memory_bytes } = &mut *self.counts.lock();
        let rows = tenants.entry(tenant.clone()).or_default();
        for (subject, bytes) in counts {
            let has_room = *memory_bytes < self.bytes_max || rows.contains_key(&subject);
            let subject = if has_room { subject } else { subject.anonymous() };
            let sum = rows.entry(subject).or_insert_with_key(|subject| {
                *memory_bytes += subject.row_bytes::<u64>();
                0
            });
            *sum = sum.saturating_add(bytes);
        }
    }
}

/// Returns the stream selectors of a valid query, at least one. This runs for each task, for which the parser would be
/// too slow, because it compiles regular expressions.
pub(crate) fn selectors(query: &str) -> Vec<&str> {
    let mut found = Vec::new();
    let mut start = 0;
    // The byte that ends the current string or comment.
    let mut closing = None;
    let mut bytes = query.bytes().take(QUERY_BYTES_MAX).enumerate();
    while let Some((at, byte)) = bytes.next() {
        match (closing, byte) {
            (Some(b'"'), b'\\') => _ = bytes.next(),
            (Some(end), _) if end == byte => closing = None,
            (None, b'"' | b'`') => closing = Some(byte),
            (None, b'#') => closing = Some(b'\n'),
            (None, b'{') => start = at,
            (None, b'}') => found.push(&query[start..=at]),
            _ => {}
        }
    }
    if found.is_empty() { vec![ALL_STREAMS] } else { found }
}
