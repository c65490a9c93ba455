//! Joins the index with the journal stream by stream, and sorts the pending streams by labels. All functions block.

use std::{
    collections::BTreeMap,
    io::{self, BufWriter},
    sync::Arc,
};

use skald_catalog::Content;
use skald_loki_bucket::ChunkRef;
use skald_model::{Labels, TenantId, TimeRange, TimeSet, Timestamp, varint::Reader};
use skald_retention::{Keep, Retention};

use super::{
    Plan, SPOOL_MEMORY_BYTES, TenantPlan,
    piece::Piece,
    scan::{LABELLED_TAG, UNLABELLED_TAG},
};
use crate::{
    context::Context,
    error::Result,
    journal::IMPORTED_TAG,
    part::{ChunkPart, day_range, intersect},
    records::{corrupt, key_tenant, tenant_key, write_record},
    report::{Amount, ChunkCounts},
    sort::{Group, Sorted, Sorter},
};

/// Streams without labels that [`Join::advance`] returns at a time.
const UNLABELLED_MAX: usize = 256;

/// Assumed size of a chunk whose index records none.
const UNKNOWN_CHUNK_BYTES: u64 = 256 << 10;

/// Assumed size of a chunk whose size the index rounds to 0 KiB. Without it, such chunks would show no progress.
const TINY_CHUNK_BYTES: u64 = 256;

/// A stream of the index, compared with the journal and the requested time.
pub(super) struct ListedStream {
    pub(super) tenant: TenantId,
    /// `None` for a boltdb-shipper stream, until a chunk has been read.
    pub(super) labels: Option<Labels>,
    pub(super) index: Amount,
    /// The skipped chunks.
    pub(super) chunk_counts: ChunkCounts,
    /// The part of each chunk within the day and the requested time, whether or not it is imported.
    pub(super) requested: Vec<ChunkPart>,
    /// The missing parts, ordered by chunk. Retention is not yet applied.
    pub(super) pending: Vec<ChunkPart>,
    /// Those of `requested` that only Loki may keep, depending on the labels. Set only if the labels are unknown.
    pub(super) in_doubt: Vec<ChunkPart>,
}

pub(super) struct Join {
    context: Arc<Context>,
    /// Skald's catalog, for the cutoffs of retention by size.
    content: Arc<Content>,
    day: TimeRange,
    by_fingerprint: Sorted,
    by_labels: Sorter,
    tenants: BTreeMap<TenantId, TenantPlan>,
    /// The most recent tenant, with Skald's configured retention, its rules for removal, and Loki's retention.
    retention: Option<(TenantId, [Retention; 3])>,
}

impl Join {
    pub(super) fn new(
        context: Arc<Context>,
        content: Arc<Content>,
        day: i64,
        by_fingerprint: Sorter,
    ) -> io::Result<Self> {
        let (by_fingerprint, by_labels) = (by_fingerprint.finish()?, context.sorter());
        Ok(Self {
            context,
            content,
            day: day_range(day),
            by_fingerprint,
            by_labels,
            tenants: BTreeMap::new(),
            retention: None,
        })
    }

    /// Adds `labelled` and continues. Returns streams whose labels the caller must fetch, or none at the end.
    pub(super) fn advance(&mut self, labelled: Vec<ListedStream>) -> Result<Vec<ListedStream>> {
        labelled.into_iter().try_for_each(|stream| self.add(stream))?;
        let mut unlabelled = Vec::new();
        while unlabelled.len() < UNLABELLED_MAX
            && let Some(group) = self.by_fingerprint.next_group()?
        {
            for mut stream in self.streams_of(&group)? {
                if stream.labels.is_none() {
                    let [own, _, of_loki] = self.retention(&stream.tenant)?;
                    let times = self.only_in_loki(&stream.tenant, own.shortest(), of_loki.longest());
                    stream.in_doubt = stream.requested.iter().filter_map(|part| part.clip(times)).collect();
                }
                if stream.labels.is_none() && !(stream.pending.is_empty() && stream.in_doubt.is_empty()) {
                    unlabelled.push(stream);
                } else {
                    self.add(stream)?;
                }
            }
        }
        Ok(unlabelled)
    }

    /// Writes the pending streams to the plan's file.
    pub(super) fn finish(self, indexed_at: Timestamp) -> Result<Plan> {
        let Self { context, by_labels, mut tenants, .. } = self;
        let mut file = BufWriter::new(tempfile::spooled_tempfile_in(SPOOL_MEMORY_BYTES, &context.settings.temp_dir));
        let (mut sorted, mut offset) = (by_labels.finish()?, 0);
        while let Some((key, values)) = sorted.next_group()? {
            // One label set may have several fingerprints.
            let mut stream = Piece::decode(&values[0]).ok_or_else(corrupt)?;
            for value in &values[1..] {
                stream.parts.extend(Piece::decode(value).ok_or_else(corrupt)?.parts);
            }
            let tenant = tenants.entry(key_tenant(&key)?).or_default();
            if tenant.pending_streams == 0 {
                tenant.offset = offset;
            }
            tenant.pending_streams += 1;
            offset += write_record(&mut file, &stream.encode())?;
        }
        Ok(Plan { tenants, indexed_at, file: file.into_inner().map_err(io::IntoInnerError::into_error)? })
    }

    /// The streams with one fingerprint. There are several only after a hash collision in Loki.
    fn streams_of(&self, (key, values): &Group) -> io::Result<Vec<ListedStream>> {
        let mut imported: BTreeMap<ChunkRef, Vec<TimeRange>> = BTreeMap::new();
        let mut listed: BTreeMap<Option<Labels>, BTreeMap<ChunkRef, ChunkPart>> = BTreeMap::new();
        for value in values {
            let mut reader = Reader::new(value);
            let tag = reader.u8();
            let labels = if tag == Some(LABELLED_TAG) { Labels::decode(&mut reader) } else { None };
            let parts = ChunkPart::decode_all(&mut reader).ok_or_else(corrupt)?.into_iter();
            match tag {
                Some(IMPORTED_TAG) => parts.for_each(|part| imported.entry(part.chunk).or_default().push(part.times)),
                Some(LABELLED_TAG | UNLABELLED_TAG) => {
                    listed.entry(labels).or_default().extend(parts.map(|part| (part.chunk, part)));
                }
                _ => return Err(corrupt()),
            }
        }
        let tenant = key_tenant(key)?;
        let streams = listed.into_iter().map(|(labels, chunks)| self.compare(&tenant, labels, chunks, &imported));
        Ok(streams.collect())
    }

    fn compare(
        &self,
        tenant: &TenantId,
        labels: Option<Labels>,
        chunks: BTreeMap<ChunkRef, ChunkPart>,
        imported: &BTreeMap<ChunkRef, Vec<TimeRange>>,
    ) -> ListedStream {
        let (mut index, mut chunk_counts) = (Amount { streams: 1, ..Amount::default() }, ChunkCounts::default());
        let (mut requested, mut pending) = (Vec::new(), Vec::new());
        for mut whole in chunks.into_values() {
            if whole.times.0 >= self.day.0 {
                index += Amount { streams: 0, lines: whole.lines, bytes: whole.bytes };
            }
            whole.bytes = if labels.is_some() { whole.bytes.max(TINY_CHUNK_BYTES) } else { UNKNOWN_CHUNK_BYTES };
            let of_day = intersect(whole.times, self.day);
            let Some(times) = of_day.and_then(|times| intersect(times, self.context.settings.times)) else {
                chunk_counts.out_of_range += 1;
                continue;
            };
            requested.extend(whole.clip(times));
            let imported = TimeSet::union(imported.get(&whole.chunk).into_iter().flatten().copied());
            let missing = TimeSet::union([times]).without(&imported);
            chunk_counts.imported_before += u64::from(missing.is_empty());
            pending.extend(missing.ranges().iter().filter_map(|&times| whole.clip(times)));
        }
        ListedStream { tenant: tenant.clone(), labels, index, chunk_counts, requested, pending, in_doubt: Vec::new() }
    }

    /// Applies selector and retention to a stream, counts it, and sorts it in if parts remain.
    fn add(&mut self, stream: ListedStream) -> Result<()> {
        let ListedStream { tenant, labels, index, mut chunk_counts, requested, pending, .. } = stream;
        if let Some(labels) = labels {
            if !self.context.settings.selector.iter().all(|matcher| matcher.matches(&labels)) {
                return Ok(());
            }
            let now = self.context.settings.started_at;
            let [own, for_removal, of_loki] = self.retention(&tenant)?;
            // No line is read yet, so each gets the longest period that its metadata could give it.
            let (keep, loki_keep) = (own.of(&labels), of_loki.of_labels_alone(&labels));
            // Lines that a recent change of Skald's retention only hides are imported, since the change may be undone.
            // They are counted all the same: unless it is undone, Skald removes them within a day.
            let retained = (for_removal.of(&labels).min(loki_keep).since(now), Timestamp::MAX);
            let only_in_loki = self.only_in_loki(&tenant, keep, loki_keep);
            chunk_counts.past_skald_retention =
                requested.iter().filter_map(|part| part.clip(only_in_loki)).count() as u64;
            let mut parts = Vec::new();
            for of_chunk in pending.chunk_by(|a, b| a.chunk == b.chunk) {
                let before = parts.len();
                parts.extend(of_chunk.iter().filter_map(|part| part.clip(retained)));
                let end = of_chunk[0].chunk.span().1.min(self.context.settings.times.1);
                chunk_counts.expired += u64::from(of_chunk.iter().all(|part| part.times.1 <= loki_keep.since(now)));
                chunk_counts.pending += u64::from(parts.len() > before && end <= self.day.1);
            }
            chunk_counts.pending_bytes = parts.iter().map(|part| part.bytes).sum();
            if !parts.is_empty() {
                let key = sort_key(&tenant, keep, &labels);
                self.by_labels.push(key, Piece { labels, parts }.encode())?;
            }
        }
        let plan = self.tenants.entry(tenant).or_default();
        plan.index += index;
        plan.chunk_counts += chunk_counts;
        Ok(())
    }

    /// The times that Loki keeps and Skald does not, under these periods.
    fn only_in_loki(&self, tenant: &TenantId, keep: Keep, loki_keep: Keep) -> TimeRange {
        let (now, cutoff) = (self.context.settings.started_at, self.content.root().hidden_before(tenant));
        (loki_keep.since(now), keep.since(now).max(cutoff.unwrap_or(Timestamp::MIN)))
    }

    fn retention(&mut self, tenant: &TenantId) -> Result<[Retention; 3]> {
        if let Some((_, rules)) = self.retention.as_ref().filter(|(cached, _)| cached == tenant) {
            return Ok(rules.clone());
        }
        let skald = &self.context.destination;
        let rules =
            [skald.configured_retention(tenant)?, skald.retention(tenant)?, self.context.loki_retention(tenant)?];
        self.retention = Some((tenant.clone(), rules.clone()));
        Ok(rules)
    }
}

/// Orders streams by retention period first, because a section holds only rows that expire together.
fn sort_key(tenant: &TenantId, keep: Keep, labels: &Labels) -> Vec<u8> {
    let mut key = tenant_key(tenant, &keep.since(Timestamp(0)).0.to_be_bytes());
    labels.sort_key(&mut key);
    key
}
