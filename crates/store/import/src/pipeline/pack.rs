//! Writes decoded slices into a segment object, with the columns, filters and histograms that compactors write.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use skald_catalog::{Entry, KeepClass};
use skald_model::{CommitVector, LogPosition, Rows, TenantId};
use skald_retention::Keep;
use skald_segment::{Arrivals, Level, ObjectWriter, SectionEntry, SectionKey, WriterOptions};

use super::decode::Decoded;
use crate::{context::Context, error::Result, journal::Record, report::LineCounts, snapshot::Target};

/// A pack also ends after this many times its size in decoded input. Input that is all dropped would never fill it.
const INPUT_FACTOR: u64 = 16;

/// Chunk parts in a pack. Bounds its journal record, and the table of streams that the writer holds.
const PARTS_MAX: usize = 50_000;

/// A pack that is being written. `push` and `finish` block.
pub(super) struct OpenPack {
    context: Arc<Context>,
    writer: ObjectWriter<Vec<u8>>,
    /// Window and retention period of the open section.
    section: Option<(SectionKey, Keep)>,
    /// The run for windows without a shared one.
    own_run: u128,
    input_bytes: u64,
    parts: usize,
    pack: Pack,
}

/// A finished segment object, with everything that its commit needs.
pub(super) struct Pack {
    /// The source that its sections name. A new source invalidates cached query results.
    pub(super) position: LogPosition,
    pub(super) object: Bytes,
    /// Empty if all rows were dropped.
    pub(super) sections: Vec<SectionEntry>,
    pub(super) targets: BTreeMap<SectionKey, Arc<Target>>,
    /// Window and longest period of the sections in which metadata may give some rows a shorter one.
    mixed: BTreeSet<(SectionKey, Keep)>,
    pub(super) record: Record,
    pub(super) counts: BTreeMap<TenantId, LineCounts>,
}

impl OpenPack {
    pub(super) fn new(context: Arc<Context>, position: LogPosition) -> Result<Self> {
        let options =
            WriterOptions { keep_arrivals: Arrivals::EqualTimestamps, ..context.destination.writer_options() };
        // Growing the buffer would copy it. The headroom is for the last slice, the filters and the indexes.
        let buffer = Vec::with_capacity(context.settings.budgets.pack_bytes as usize * 3 / 2);
        let (object, sections, targets, mixed, record, counts) = Default::default();
        let pack = Pack { position, object, sections, targets, mixed, record, counts };
        let (writer, own_run) = (ObjectWriter::new(buffer, options)?, context.new_id());
        Ok(Self { context, writer, section: None, own_run, input_bytes: 0, parts: 0, pack })
    }

    pub(super) fn push(&mut self, decoded: Decoded) -> Result<()> {
        let Decoded { target, keep, rows, parts, lasting, mut counts, .. } = decoded;
        let tenant = target.key.tenant.clone();
        if rows.iter().flat_map(Rows::streams).any(|(labels, _)| target.retention.possible(labels).len() > 1) {
            self.pack.mixed.insert((target.key.clone(), keep));
        }
        let section = Some((target.key.clone(), keep));
        if self.section != section {
            self.section = section;
            self.begin_section(target)?;
        }
        for rows in rows.into_iter().filter(|rows| !rows.is_empty()) {
            self.writer.push(&rows)?;
            counts.written += rows.len() as u64;
        }
        self.input_bytes += parts.iter().map(|part| part.bytes).sum::<u64>();
        self.parts += parts.len();
        *self.pack.counts.entry(tenant.clone()).or_default() += counts;
        if !lasting.is_empty() {
            self.pack.record.entry(tenant).or_default().extend(lasting);
        }
        Ok(())
    }

    pub(super) fn is_full(&self) -> bool {
        let pack_bytes = self.context.settings.budgets.pack_bytes;
        self.writer.is_full(pack_bytes) || self.input_bytes >= pack_bytes * INPUT_FACTOR || self.parts >= PARTS_MAX
    }

    pub(super) fn finish(self) -> Result<Pack> {
        let (object, directory) = self.writer.finish(None)?;
        Ok(Pack { object: object.into(), sections: directory.sections, ..self.pack })
    }

    fn begin_section(&mut self, target: Arc<Target>) -> Result<()> {
        let LogPosition { writer, seq } = &self.pack.position;
        let sources = CommitVector::from_iter([(writer.clone(), *seq)]);
        let run = target.shared_run.unwrap_or(self.own_run);
        self.writer.begin_section(target.key.clone(), Level::FOLDED, run, sources)?;
        self.writer.set_codec(self.context.destination.codec(&target.key.tenant));
        self.pack.targets.insert(target.key.clone(), target);
        Ok(())
    }
}

impl Pack {
    /// The catalog entries of the pack, if it is stored under `object`.
    pub(super) fn entries(&self, object: &Arc<str>) -> Vec<Entry> {
        let entry = |section: &SectionEntry| {
            let Target { retention, deletes_applied, .. } = &*self.targets[&section.key];
            let longest = retention.of(&section.first);
            let seconds = match longest {
                Keep::For(period) => period.as_secs().max(1),
                Keep::Forever => 0,
            };
            // With a class, compactors would not look at the section before its longest period has passed.
            let is_mixed = self.mixed.contains(&(section.key.clone(), longest));
            let keep = (!is_mixed).then_some(KeepClass { seconds, rules: retention.fingerprint() as u32 });
            Entry { object: object.clone(), section: section.clone(), keep, deletes: *deletes_applied }
        };
        self.sections.iter().map(entry).collect()
    }
}
