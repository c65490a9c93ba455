//! Encoding of a root, as specified in `docs/format/catalog.md`.
//!
//! Fields are tagged. An unknown tag below [`OPTIONAL_TAGS`] is rejected, because ignoring it would change the root's
//! meaning. Other unknown fields are preserved.

use bytes::Bytes;
use skald_model::{
    CommitVector, TenantId, Timestamp, Writer,
    varint::{self, Reader},
};

use super::{Closed, CommitId, Cutoffs, HarmlessRise, Root};
use crate::state::{
    deletes::{DeleteHistory, DeleteRequest},
    entry::{self, EntryKey},
    envelope::{Envelope, FormatError},
    loss::LossRecord,
    page::PageRef,
};

const ENVELOPE: Envelope = Envelope { kind: "catalog root", magic: b"SKALDROO", version: 1 };

/// First tag of the fields that a reader may skip if it does not know them.
const OPTIONAL_TAGS: u64 = 64;

impl Root {
    /// The approximate size of the references to pages, which is the only part of a root that grows with the catalog.
    pub fn page_list_bytes(&self) -> u64 {
        let mut last = Vec::new();
        self.pages.last().inspect(|page| page.encode(&mut last));
        (last.len() * self.pages.len()) as u64
    }

    /// Encodes the root object.
    pub fn encode(&self) -> Bytes {
        let sealed = ENVELOPE.seal(|out| {
            put_field(out, tag::SHARD, |out| varint::put_u64(out, u64::from(self.shard)));
            put_field(out, tag::GENERATION, |out| varint::put_u64(out, self.generation));
            put_field(out, tag::PARENT, |out| out.extend_from_slice(&self.parent.0.to_le_bytes()));
            put_field(out, tag::COMMIT, |out| out.extend_from_slice(&self.commit.0.to_le_bytes()));
            put_field(out, tag::CREATED_AT, |out| varint::put_i64(out, self.created_at.0));
            put_field(out, tag::CONSUMED, |out| put_vector(out, &self.consumed));
            put_field(out, tag::ENDED, |out| {
                varint::put_u64(out, self.ended.len() as u64);
                for writer in &self.ended {
                    varint::put_bytes(out, writer.as_str().as_bytes());
                }
            });
            put_field(out, tag::PAGES, |out| {
                varint::put_u64(out, self.pages.len() as u64);
                for page in &self.pages {
                    page.encode(out);
                }
            });
            put_field(out, tag::ADDED, |out| entry::encode_entries(out, &self.added));
            put_field(out, tag::REMOVED, |out| {
                varint::put_u64(out, self.removed.len() as u64);
                for key in &self.removed {
                    key.encode(out);
                }
            });
            put_field(out, tag::ORPHAN_FLOOR, |out| varint::put_i64(out, self.orphan_floor.0));
            put_field(out, tag::RETENTION_VERSION, |out| varint::put_u64(out, self.retention_version));
            put_field(out, tag::CLOSED_THROUGH, |out| {
                varint::put_u64(out, self.closed_through.len() as u64);
                for closed in &self.closed_through {
                    varint::put_u64(out, closed.window_ns);
                    varint::put_i64(out, closed.through.0);
                }
            });
            put_field(out, tag::COLLECTED, |out| put_vector(out, &self.collected));
            if !self.delete_history.is_empty() {
                put_field(out, tag::DELETE_HISTORY, |out| self.delete_history.encode(out));
            }
            // Omitted when empty, so that releases without delete requests can read the root.
            if !self.deletes.is_empty() {
                put_field(out, tag::DELETES, |out| {
                    varint::put_u64(out, self.deletes.len() as u64);
                    self.deletes.iter().for_each(|request| request.encode(out));
                });
            }
            if !self.losses.is_empty() {
                put_field(out, tag::LOSSES, |out| {
                    varint::put_u64(out, self.losses.len() as u64);
                    self.losses.iter().for_each(|record| record.put(out));
                });
            }
            if let Some(rise) = self.harmless_rise {
                put_field(out, tag::HARMLESS_RISE, |out| {
                    varint::put_i64(out, rise.from.0);
                    varint::put_i64(out, rise.to.0);
                });
            }
            for (tag, cutoffs) in [(tag::CUTOFFS, &self.cutoffs), (tag::PENDING_CUTOFFS, &self.pending_cutoffs)] {
                if !cutoffs.is_empty() {
                    put_field(out, tag, |out| put_cutoffs(out, cutoffs));
                }
            }
            for (tag, content) in &self.unknown {
                put_field(out, *tag, |out| out.extend_from_slice(content));
            }
        });
        sealed.into()
    }

    /// Decodes the output of [`Root::encode`].
    ///
    /// # Errors
    /// If the bytes are not a valid root, or have mandatory fields of a newer release.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        let mut reader = ENVELOPE.open(bytes)?;
        let mut root = Self::genesis(0);
        while reader.remaining() > 0 {
            let (tag, content) = reader.u64().zip(reader.bytes()).ok_or_else(|| ENVELOPE.malformed("field length"))?;
            let mut field = Reader::new(content);
            let part = match root.read_field(tag, &mut field) {
                Some(()) if field.remaining() == 0 => continue,
                Some(()) => "field longer than its content",
                None if tag::NAMES.iter().all(|&(listed, _)| listed != tag) => {
                    if tag < OPTIONAL_TAGS {
                        return Err(FormatError::Newer { kind: ENVELOPE.kind, number: tag });
                    }
                    root.unknown.push((tag, Bytes::copy_from_slice(content)));
                    continue;
                }
                None => tag::NAMES.iter().find(|&&(listed, _)| listed == tag).map_or("field", |&(_, name)| name),
            };
            return Err(ENVELOPE.malformed(part));
        }
        if root.generation == 0 {
            return Err(ENVELOPE.malformed("generation"));
        }
        let ordered = root.added.windows(2).all(|w| w[0].key() < w[1].key())
            && root.pages.windows(2).all(|w| w[0].last < w[1].first);
        if !ordered {
            return Err(ENVELOPE.malformed("order of entries"));
        }
        Ok(root)
    }

    /// Decodes one field into `self`. Returns `None` if the tag is unknown or the content is malformed.
    fn read_field(&mut self, tag: u64, reader: &mut Reader<'_>) -> Option<()> {
        match tag {
            tag::SHARD => self.shard = reader.u32()?,
            tag::GENERATION => self.generation = reader.u64()?,
            tag::PARENT => self.parent = read_commit_id(reader)?,
            tag::COMMIT => self.commit = read_commit_id(reader)?,
            tag::CREATED_AT => self.created_at = Timestamp(reader.i64()?),
            tag::CONSUMED => self.consumed = read_vector(reader)?,
            tag::COLLECTED => self.collected = read_vector(reader)?,
            tag::DELETE_HISTORY => self.delete_history = DeleteHistory::decode(reader)?,
            tag::DELETES => {
                for _ in 0..reader.count()? {
                    self.deletes.push(DeleteRequest::decode(reader)?);
                }
            }
            tag::LOSSES => {
                for _ in 0..reader.count()? {
                    self.losses.push(LossRecord::take(reader)?);
                }
            }
            tag::ENDED => {
                for _ in 0..reader.count()? {
                    self.ended.insert(Writer::new(reader.str()?)?);
                }
            }
            tag::PAGES => {
                for _ in 0..reader.count()? {
                    self.pages.push(PageRef::decode(reader)?);
                }
            }
            tag::ADDED => self.added = entry::decode_entries(reader)?,
            tag::REMOVED => {
                for _ in 0..reader.count()? {
                    self.removed.push(EntryKey::decode(reader)?);
                }
            }
            tag::ORPHAN_FLOOR => self.orphan_floor = Timestamp(reader.i64()?),
            tag::HARMLESS_RISE => {
                self.harmless_rise =
                    Some(HarmlessRise { from: Timestamp(reader.i64()?), to: Timestamp(reader.i64()?) });
            }
            tag::CUTOFFS => self.cutoffs = read_cutoffs(reader)?,
            tag::PENDING_CUTOFFS => self.pending_cutoffs = read_cutoffs(reader)?,
            tag::RETENTION_VERSION => self.retention_version = reader.u64()?,
            tag::CLOSED_THROUGH => {
                for _ in 0..reader.count()? {
                    self.closed_through.push(Closed { window_ns: reader.u64()?, through: Timestamp(reader.i64()?) });
                }
            }
            _ => return None,
        }
        Some(())
    }
}

/// Appends a field: its tag, then the length and bytes of the body that `write` produces.
fn put_field(out: &mut Vec<u8>, tag: u64, write: impl FnOnce(&mut Vec<u8>)) {
    let mut body = Vec::new();
    write(&mut body);
    varint::put_u64(out, tag);
    varint::put_bytes(out, &body);
}

fn put_vector(out: &mut Vec<u8>, vector: &CommitVector) {
    varint::put_u64(out, vector.len() as u64);
    for (writer, seq) in vector.iter() {
        varint::put_bytes(out, writer.as_str().as_bytes());
        varint::put_u64(out, seq);
    }
}

fn read_vector(reader: &mut Reader<'_>) -> Option<CommitVector> {
    (0..reader.count()?).map(|_| Some((Writer::new(reader.str()?)?, reader.u64()?))).collect()
}

fn put_cutoffs(out: &mut Vec<u8>, cutoffs: &Cutoffs) {
    varint::put_u64(out, cutoffs.len() as u64);
    for (tenant, cutoff) in cutoffs {
        varint::put_bytes(out, tenant.as_str().as_bytes());
        varint::put_i64(out, cutoff.0);
    }
}

fn read_cutoffs(reader: &mut Reader<'_>) -> Option<Cutoffs> {
    (0..reader.count()?).map(|_| Some((TenantId::new(reader.str()?).ok()?, Timestamp(reader.i64()?)))).collect()
}

fn read_commit_id(reader: &mut Reader<'_>) -> Option<CommitId> {
    let bytes: [u8; 16] = reader.take(16)?.try_into().ok()?;
    Some(CommitId(u128::from_le_bytes(bytes)))
}

mod tag {
    pub(super) const SHARD: u64 = 1;
    pub(super) const GENERATION: u64 = 2;
    pub(super) const PARENT: u64 = 3;
    pub(super) const COMMIT: u64 = 4;
    pub(super) const CREATED_AT: u64 = 5;
    pub(super) const CONSUMED: u64 = 6;
    pub(super) const ENDED: u64 = 7;
    pub(super) const PAGES: u64 = 8;
    pub(super) const ADDED: u64 = 9;
    pub(super) const REMOVED: u64 = 10;
    pub(super) const ORPHAN_FLOOR: u64 = 11;
    pub(super) const RETENTION_VERSION: u64 = 12;
    pub(super) const CLOSED_THROUGH: u64 = 13;
    pub(super) const COLLECTED: u64 = 14;
    pub(super) const DELETES: u64 = 15;
    pub(super) const DELETE_HISTORY: u64 = 70;
    pub(super) const LOSSES: u64 = 65;
    pub(super) const HARMLESS_RISE: u64 = 72;
    pub(super) const CUTOFFS: u64 = 73;
    pub(super) const PENDING_CUTOFFS: u64 = 74;

    /// Every tag with its name, for errors.
    pub(super) const NAMES: &[(u64, &str)] = &[
        (SHARD, "shard"),
        (GENERATION, "generation"),
        (PARENT, "parent"),
        (COMMIT, "commit id"),
        (CREATED_AT, "creation time"),
        (CONSUMED, "consumed positions"),
        (ENDED, "ended writers"),
        (PAGES, "pages"),
        (ADDED, "added entries"),
        (REMOVED, "removed entries"),
        (ORPHAN_FLOOR, "orphan floor"),
        (RETENTION_VERSION, "retention version"),
        (CLOSED_THROUGH, "closed windows"),
        (COLLECTED, "collected positions"),
        (DELETE_HISTORY, "history of delete requests"),
        (DELETES, "delete requests"),
        (LOSSES, "losses"),
        (HARMLESS_RISE, "harmless rise"),
        (CUTOFFS, "cutoffs"),
        (PENDING_CUTOFFS, "pending cutoffs"),
    ];
}
