//! Outlines: the tenants and windows of a writer's recent objects, kept in its registration.
//!
//! They say which queries an object concerns when its own directory is unreadable. Successive objects mostly have the
//! same outline, so the registration is rarely written.

use std::collections::BTreeSet;

use bytes::Bytes;
use skald_blob::BlobError;
use skald_model::{LogPosition, Timestamp, Writer, varint};
use skald_segment::{Directory, SectionEntry};

use crate::{
    client::Catalog,
    error::CatalogError,
    keys,
    state::{Envelope, Extent},
};

const ENVELOPE: Envelope = Envelope { kind: "registration", magic: b"SKALDREG", version: 1 };

/// Outlines with more extents keep the tenants that pause within a window. Among many tenants some always do, and each
/// flush would otherwise write the registration.
const EXACT_EXTENTS_MAX: usize = 16;

/// Limits of a registration, which drops its oldest outlines beyond them. Their objects were folded long before.
const OUTLINES_MAX: usize = 256;
const EXTENTS_MAX: usize = 16_384;

/// The outline of the objects from `first_seq` up to the next outline.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Outline {
    first_seq: u64,
    extents: Vec<Extent>,
}

/// A writer's registration as it is in the bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registration {
    writer: Writer,
    /// Oldest first.
    outlines: Vec<Outline>,
}

impl Registration {
    /// The first object of the newest outline, or 0 without one.
    pub(super) fn last_outline_seq(&self) -> u64 {
        self.outlines.last().map_or(0, |outline| outline.first_seq)
    }

    fn extents_at(&self, seq: u64) -> Option<&[Extent]> {
        self.outlines.iter().rfind(|outline| outline.first_seq <= seq).map(|outline| &outline.extents[..])
    }

    /// Notes that object `seq` has these sections. Returns whether the registration changed.
    fn note(&mut self, seq: u64, sections: &[SectionEntry]) -> bool {
        let mut extents: BTreeSet<Extent> = sections.iter().map(window_of).collect();
        let current = self.extents_at(seq);
        if extents.len() > EXACT_EXTENTS_MAX {
            let windows: BTreeSet<Timestamp> = extents.iter().map(|extent| extent.from).collect();
            extents.extend(current.into_iter().flatten().filter(|extent| windows.contains(&extent.from)).cloned());
        }
        // A writer whose log has gone on without it is about to be fenced, and must not describe those objects.
        let is_behind = self.outlines.last().is_some_and(|last| last.first_seq > seq);
        if is_behind || current.is_some_and(|current| current.iter().eq(&extents)) {
            return false;
        }
        if let Some(earlier_attempt) = self.outlines.pop_if(|last| last.first_seq == seq) {
            extents.extend(earlier_attempt.extents);
        }
        self.outlines.push(Outline { first_seq: seq, extents: extents.into_iter().collect() });
        while self.outlines.len() > 1 && self.is_too_large() {
            self.outlines.remove(0);
        }
        true
    }

    fn is_too_large(&self) -> bool {
        let extents: usize = self.outlines.iter().map(|outline| outline.extents.len()).sum();
        self.outlines.len() > OUTLINES_MAX || extents > EXTENTS_MAX
    }

    fn encode(&self) -> Bytes {
        let sealed = ENVELOPE.seal(|out| {
            varint::put_u64(out, self.outlines.len() as u64);
            for outline in &self.outlines {
                varint::put_u64(out, outline.first_seq);
                Extent::encode_all(&outline.extents, out);
            }
        });
        sealed.into()
    }
}

/// Returns `None` for a registration that is corrupt or has no outlines.
fn decode(bytes: &[u8]) -> Option<Vec<Outline>> {
    let mut reader = ENVELOPE.open(bytes).ok()?;
    (0..reader.count()?)
        .map(|_| Some(Outline { first_seq: reader.u64()?, extents: Extent::decode_all(&mut reader)? }))
        .collect()
}

fn window_of(section: &SectionEntry) -> Extent {
    let key = &section.key;
    let through = Timestamp(key.window_start.0.saturating_add_unsigned(key.window_len.saturating_sub(1)));
    Extent { tenant: Some(key.tenant.clone()), from: key.window_start, through, rows: None }
}

impl Catalog {
    /// Registers the writer of `position` with the outline of `directory`. Must precede the creation of that object.
    /// `previous` is the result of the last call. With it, an unchanged outline costs no request.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn register_flush(
        &self,
        previous: Option<Registration>,
        position: &LogPosition,
        directory: &Directory,
    ) -> Result<Registration, CatalogError> {
        let mut registration = match previous {
            Some(previous) if previous.writer == position.writer => previous,
            _ => self.registration(&position.writer).await?,
        };
        if registration.note(position.seq, &directory.sections) {
            self.store().put(&keys::writer_key(&position.writer), registration.encode()).await?;
        }
        Ok(registration)
    }

    /// Extents that include all rows of the flushed object at `position`, without reading it. They are
    /// [`Extent::UNKNOWN`] if its writer left no outline, or the store may have forgotten it.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn outline(&self, position: &LogPosition) -> Result<Vec<Extent>, CatalogError> {
        // Read first, so that a concurrent flush cannot put it ahead of the registration.
        let watermark = self.watermark_record(&position.writer).await?;
        let registration = self.registration(&position.writer).await?;
        // The newest outline has no end, so only the watermark record shows that no later one is missing.
        let last = registration.last_outline_seq();
        let is_known =
            position.seq <= last || watermark.is_some_and(|it| position.seq <= it.seq && it.outline_seq <= last);
        Ok(match registration.extents_at(position.seq) {
            Some(extents) if is_known => extents.to_vec(),
            _ => vec![Extent::UNKNOWN],
        })
    }

    async fn registration(&self, writer: &Writer) -> Result<Registration, CatalogError> {
        let outlines = match self.store().get(&keys::writer_key(writer)).await {
            Ok(bytes) => decode(&bytes).unwrap_or_default(),
            Err(BlobError::NotFound { .. } | BlobError::NotServed { .. }) => Vec::new(),
            Err(error) => return Err(error.into()),
        };
        Ok(Registration { writer: writer.clone(), outlines })
    }
}

#[cfg(test)]
mod tests;
