//! The counts of a service since it last reported them.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use parking_lot::Mutex;
use skald_model::{Labels, TenantId};

use crate::{
    account::{ALL_STREAMS, Hours, Subject},
    refusal::{Amount, Refusal, TENANTS_MAX},
    table::{Kind, Table},
};

/// A meter of usage takes at most one part in this many of the process's memory, and at most this many bytes.
const MEMORY_PART: u64 = 128;
const MEMORY_BYTES_MAX: u64 = 32 << 20;

/// A tenant with fewer rows than this has not filled a meter of refusals.
const FEW_ROWS: usize = 256;

/// The part of a query in which selectors are looked for.
const QUERY_BYTES_MAX: usize = 4 << 10;

/// Counts usage or refusals. It knows no time: everything is in the first hour of its table.
#[derive(Debug)]
pub struct Meter {
    kind: Kind,
    counts: Mutex<Counts>,
    bytes_max: usize,
}

/// One number for each subject. That takes half the memory of a [`Table`], so reports are needed half as often.
#[derive(Debug, Default)]
struct Counts {
    tenants: BTreeMap<TenantId, HashMap<Subject, u64>>,
    without_tenant: HashMap<Subject, u64>,
    memory_bytes: usize,
}

impl Meter {
    /// An empty meter of usage for a process with this much memory.
    pub fn new(memory_limit: u64) -> Self {
        Self::of(Kind::Usage, memory_limit)
    }

    /// An empty meter of `kind` for a process with this much memory.
    pub fn of(kind: Kind, memory_limit: u64) -> Self {
        let bytes_max = kind.part_of((memory_limit / MEMORY_PART).min(MEMORY_BYTES_MAX));
        Self { kind, counts: Mutex::default(), bytes_max }
    }

    /// What the meter counts.
    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// Counts the bytes of each stream of an acknowledged push.
    pub fn received(&self, tenant: &TenantId, streams: impl IntoIterator<Item = (Labels, u64)>) {
        self.add(tenant, streams.into_iter().map(|(labels, bytes)| (Subject::Received(labels), bytes)));
    }

    /// Counts the bytes that `query` has read, in equal parts for its selectors.
    pub fn read(&self, tenant: &TenantId, query: &str, bytes: u64) {
        let selectors = selectors(query);
        let count = selectors.len() as u64;
        let parts = (0..count).map(|index| bytes / count + u64::from(index < bytes % count));
        self.add(tenant, selectors.into_iter().map(|selector| Subject::Read(selector.to_owned())).zip(parts));
    }

    /// Counts refused lines, by reason alone if there is no `tenant` to trust.
    ///
    /// A full meter gives up labels. A user with a selector sees no such row, so tenants with few rows keep theirs up to one
    /// and a half times its size. Rows without labels still add up with the number of tenants, so at twice its size it gives
    /// up tenants too.
    pub fn refused(&self, tenant: Option<&TenantId>, refusal: Refusal, amount: Amount) {
        let Some((unit, _)) = amount.counts().next() else { return };
        let Counts { tenants, without_tenant, memory_bytes } = &mut *self.counts.lock();
        let mut refusal = Arc::new(refusal);
        let known = tenant.and_then(|tenant| tenants.get(tenant));
        let has_row =
            |refusal: &Arc<Refusal>| known.is_some_and(|it| it.contains_key(&Subject::Refused(refusal.clone(), unit)));
        let has_few_rows = known.is_none_or(|rows| rows.len() < FEW_ROWS);
        let labelled_bytes_max = if has_few_rows { self.bytes_max / 2 * 3 } else { self.bytes_max };
        if *memory_bytes >= labelled_bytes_max && !has_row(&refusal) {
            refusal = Arc::new(refusal.with_labels(Labels::empty()));
        }
        let has_room = *memory_bytes < 2 * self.bytes_max && (known.is_some() || tenants.len() < TENANTS_MAX);
        let rows = match tenant {
            Some(tenant) if has_room || has_row(&refusal) => tenants.entry(tenant.clone()).or_default(),
            _ => {
                refusal = Arc::new(refusal.reason_alone());
                without_tenant
            }
        };
        for (unit, count) in amount.counts() {
            add_to(rows, Subject::Refused(Arc::clone(&refusal), unit), count, memory_bytes);
        }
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
        let mut table = Table::of(self.kind);
        let mut hours = Hours::default();
        for (tenant, rows) in counts.tenants {
            for (subject, bytes) in rows {
                hours[0] = bytes;
                table.add(&tenant, subject, &hours);
            }
        }
        for (subject, count) in counts.without_tenant {
            hours[0] = count;
            table.without_tenant.add(subject, &hours);
        }
        table
    }

    fn add(&self, tenant: &TenantId, counts: impl Iterator<Item = (Subject, u64)>) {
        let mut counts = counts.filter(|(_, bytes)| *bytes > 0).peekable();
        if counts.peek().is_none() {
            return;
        }
        let Counts { tenants, memory_bytes, .. } = &mut *self.counts.lock();
        let rows = tenants.entry(tenant.clone()).or_default();
        for (subject, bytes) in counts {
            let has_room = *memory_bytes < self.bytes_max || rows.contains_key(&subject);
            let subject = if has_room { subject } else { subject.anonymous() };
            add_to(rows, subject, bytes, memory_bytes);
        }
    }
}

fn add_to(rows: &mut HashMap<Subject, u64>, subject: Subject, count: u64, memory_bytes: &mut usize) {
    let sum = rows.entry(subject).or_insert_with_key(|subject| {
        *memory_bytes += subject.row_bytes::<u64>();
        0
    });
    *sum = sum.saturating_add(count);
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
