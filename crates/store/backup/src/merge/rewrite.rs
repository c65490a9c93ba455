//! Writes the rows of one backed-up object that the cluster lacks into new packs, and commits them.
//!
//! Each new section is a run of its own. Queries and merges therefore drop any copies that the comparison could not see,
//! such as rows in ingesters.

use bytes::Bytes;
use skald_catalog::{Content, DeleteRequest, Entry, Root};
use skald_copies::Origin;
use skald_import::{Destination, Existing, ImportError, deletes_applied};
use skald_model::{CommitVector, LogPosition, Rows, TimeRange, Timestamp, imported};
use skald_retention::Visible;
use skald_runtime::blocking;
use skald_segment::{Level, ObjectWriter, PACK_BYTES, SectionEntry, WriteError};

use super::{live::Live, reader::SectionReader, selection::Merged};
use crate::{error::Result, manifest::Fault};

/// Restores objects into the cluster as it was last refreshed.
pub(super) struct Rewrite<'a> {
    destination: &'a Destination,
    live: &'a mut Live,
    /// This process as a source of sections, and its last section. A new position invalidates cached results.
    position: &'a mut LogPosition,
    times: TimeRange,
    requests: Vec<DeleteRequest>,
    existing: Existing,
    pack: Option<ObjectWriter<Vec<u8>>>,
    /// Whether the pack has a section for the rows that are being read.
    is_section_open: bool,
    merged: Merged,
}

impl<'a> Rewrite<'a> {
    pub(super) fn new(
        destination: &'a Destination,
        live: &'a mut Live,
        position: &'a mut LogPosition,
        times: TimeRange,
    ) -> Self {
        Self {
            requests: live.requests_to_apply(),
            destination,
            live,
            position,
            times,
            existing: Existing::default(),
            pack: None,
            is_section_open: false,
            merged: Merged::default(),
        }
    }

    /// Restores the `sections` of the object `key`, whose bytes are `body`.
    pub(super) async fn run(mut self, key: &str, body: &Bytes, sections: &[&SectionEntry]) -> Result<Merged> {
        for section in sections {
            self.restore_section(key, body, section).await?;
        }
        self.commit().await?;
        Ok(self.merged)
    }

    async fn restore_section(&mut self, key: &str, body: &Bytes, section: &SectionEntry) -> Result<()> {
        let overlapping = self.live.overlapping(section);
        let mut reader = self.open(body.clone(), section.clone()).await?;
        self.is_section_open = false;
        while reader.has_more() {
            let batch;
            (batch, reader) = blocking(move || (reader.next_batch(), reader)).await?;
            let (mut new, present) =
                self.existing.drop_present(&self.destination.catalog, &overlapping, Origin::Any, batch?).await?;
            new.retain(|rows| !rows.is_empty());
            reader.lines.present += present;
            reader.lines.restored += new.iter().map(|rows| rows.len() as u64).sum::<u64>();
            if !new.is_empty() {
                self.write(section, new).await?;
            }
        }
        self.merged.add(Merged {
            lines: [(section.key.tenant.clone(), reader.lines)].into(),
            deletes: reader.applied_requests().map(|request| (request.id(), request.clone())).collect(),
            faults: reader
                .damage
                .iter()
                .map(|damage| Fault { key: key.to_owned(), reason: damage.to_string() })
                .collect(),
            ..Merged::default()
        });
        Ok(())
    }

    async fn open(&self, body: Bytes, section: SectionEntry) -> Result<SectionReader> {
        let tenant = &section.key.tenant;
        let of_tenant = self.requests.iter().filter(|request| request.tenant == *tenant);
        let requests = of_tenant.filter(|request| request.overlaps(section.tmin, section.tmax)).cloned().collect();
        let now = Timestamp(self.destination.clock.now_ns());
        let retained = Visible::new(self.destination.retention(tenant)?, now, Vec::new());
        let times = self.times;
        blocking(move || SectionReader::open(body, &section, times, requests, retained)).await?
    }

    async fn write(&mut self, section: &SectionEntry, batch: Vec<Rows>) -> Result<()> {
        let mut pack = match self.pack.take() {
            Some(pack) => pack,
            None => ObjectWriter::new(Vec::new(), self.destination.writer_options()).map_err(ImportError::from)?,
        };
        let begin = (!self.is_section_open)
            .then(|| (section.key.clone(), self.live.appender.new_id(), self.next_sources(section)));
        self.is_section_open = true;
        let codec = self.destination.codec(&section.key.tenant);
        let written = blocking(move || {
            if let Some((key, run, sources)) = begin {
                pack.begin_section(key, Level::FOLDED, run, sources)?;
                pack.set_codec(codec);
            }
            batch.iter().try_for_each(|rows| pack.push(rows))?;
            Ok::<_, WriteError>(pack)
        });
        let pack = self.pack.insert(written.await?.map_err(ImportError::from)?);
        if pack.is_full(PACK_BYTES) {
            self.commit().await?;
        }
        Ok(())
    }

    /// The sources of a new section with rows of `original`. They name no log, as it may have only some of their rows.
    fn next_sources(&mut self, original: &SectionEntry) -> CommitVector {
        self.position.seq += 1;
        let mut sources = CommitVector::from_iter([(self.position.writer.clone(), self.position.seq)]);
        // Only sections that name an import are searched for the pushed copies of imported rows.
        if imported::has_imported(&original.sources) {
            sources.raise(&imported::source(0), 1);
        }
        sources
    }

    async fn commit(&mut self) -> Result<()> {
        let Some(pack) = self.pack.take() else { return Ok(()) };
        self.is_section_open = false;
        let (object, directory) = blocking(move || pack.finish(None)).await?.map_err(ImportError::from)?;
        let root = self.live.content.root();
        let object = Bytes::from(object);
        let published = self.live.appender.publish(
            &object,
            |key| {
                let entries = directory.sections.iter().map(|section| Entry::new(key.clone(), section.clone()));
                entries.map(|entry| Entry { deletes: deletes_applied(root, entry.tenant()), ..entry }).collect()
            },
            |newest| check_deletes(root, newest),
        );
        Ok(published.await?)
    }
}

/// Fails if a request has finished since `prepared`, because nothing would remove its rows from the pack.
fn check_deletes(prepared: &Root, newest: &Content) -> Result<(), ImportError> {
    for finished in newest.root().deletes.iter().filter(|request| !request.is_pending()) {
        if !prepared.deletes.iter().any(|request| request.number == finished.number && !request.is_pending()) {
            return Err(ImportError::Stale("a delete request finished during the restore"));
        }
    }
    Ok(())
}
