//! Encoding of a root, as specified in `docs/format/catalog.md`.
//!
//! Fields are tagged. An unknown tag below [`OPTIONAL_TAGS`] is rejected, because ignoring it would change the root's
//! meaning. Other unknown fields are preserved.

use bytes::Bytes;
use skald_model::{
    CommitVector, Timestamp, Writer,
    varint::{self, Reader},
};

use super::{Closed, CommitId, Root};
use crate::{
    deletes::DeleteRequest,
    entry::{self, EntryKey},
    frame::{FormatError, Frame},
    page::PageRef,
};

const FRAME: Frame = Frame { what: "catalog root", magic: b"SKALDROO", version: 1 };

/// First tag of the fields that a reader may skip if it does not know them.
const OPTIONAL_TAGS: u64 = 64;

impl Root {
    /// Encodes the root object.
    pub fn encode(&self) -> Bytes {
        let sealed = FRAME.seal(|out| {
            let mut field = |tag: u64, write: &dyn Fn(&mut Vec<u8>)| {
                let mut body = Vec::new();
                write(&mut body);
                varint::put_u64(out, tag);
                varint::put_bytes(out, &body);
            };
            field(tag::SHARD, &|o| varint::put_u64(o, u64::from(self.shard)));
            field(tag::GENERATION, &|o| varint::put_u64(o, self.generation));
            field(tag::PARENT, &|o| o.extend_from_slice(&self.parent.0.to_le_bytes()));
            field(tag::COMMIT, &|o| o.extend_from_slice(&self.commit.0.to_le_bytes()));
            field(tag::CREATED_AT, &|o| varint::put_i64(o, self.created_at.0));
            field(tag::CONSUMED, &|o| put_vector(o, &self.consumed));
            field(tag::ENDED, &|o| {
                varint::put_u64(o, self.ended.len() as u64);
                for writer in &self.ended {
                    varint::put_bytes(o, writer.as_str().as_bytes());
                }
            });
            field(tag::PAGES, &|o| {
                varint::put_u64(o, self.pages.len() as u64);
                for page in &self.pages {
                    page.encode(o);
                }
            });
            field(tag::ADDED, &|o| entry::encode_entries(o, &self.added));
            field(tag::REMOVED, &|o| {
                varint::put_u64(o, self.removed.len() as u64);
                for key in &self.removed {
                    key.encode(o);
                }
            });
            field(tag::ORPHAN_FLOOR, &|o| varint::put_i64(o, self.orphan_floor.0));
            field(tag::RETENTION_VERSION, &|o| varint::put_u64(o, self.retention_version));
            field(tag::CLOSED_THROUGH, &|o| {
                varint::put_u64(o, self.closed_through.len() as u64);
                for closed in &self.closed_through {
                    varint::put_u64(o, closed.window_ns);
                    varint::put_i64(o, closed.through.0);
                }
            });
            field(tag::COLLECTED, &|o| put_vector(o, &self.collected));
            // Omitted when empty, so that releases without delete requests can read the root.
            if !self.deletes.is_empty() {
                field(tag::DELETES, &|o| {
                    varint::put_u64(o, self.deletes.len() as u64);
                    self.deletes.iter().for_each(|request| request.encode(o));
                });
            }
            for (tag, content) in &self.unknown {
                field(*tag, &|o| o.extend_from_slice(content));
            }
        });
        sealed.into()
    }

    /// Decodes the output of [`Root::encode`].
    ///
    /// # Errors
    /// If the bytes are not a valid root, or have mandatory fields of a newer release.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        let mut reader = FRAME.open(bytes)?;
        let mut root = Self::genesis(0);
        while reader.remaining() > 0 {
            let (tag, content) = reader.u64().zip(reader.bytes()).ok_or_else(|| FRAME.malformed("field length"))?;
            let mut field = Reader::new(content);
            let part = match root.read_field(tag, &mut field) {
                Some(()) if field.remaining() == 0 => continue,
                Some(()) => "field longer than its content",
                None if tag::NAMES.iter().all(|&(known, _)| known != tag) => {
                    if tag < OPTIONAL_TAGS {
                        return Err(FormatError::Newer { what: FRAME.what, number: tag });
                    }
                    root.unknown.push((tag, Bytes::copy_from_slice(content)));
                    continue;
                }
                None => tag::NAMES.iter().find(|&&(known, _)| known == tag).map_or("field", |&(_, name)| name),
            };
            return Err(FRAME.malformed(part));
        }
        if root.generation == 0 {
            return Err(FRAME.malformed("generation"));
        }
        let ordered = root.added.windows(2).all(|w| w[0].key() < w[1].key())
            && root.pages.windows(2).all(|w| w[0].last < w[1].first);
        if !ordered {
            return Err(FRAME.malformed("order of entries"));
        }
        Ok(root)
    }

    /// Decodes one field into `self`. Returns `None` if the tag is unknown or the content is malformed.
    fn read_field(&mut self, tag: u64, r: &mut Reader<'_>) -> Option<()> {
        match tag {
            tag::SHARD => self.shard = r.u32()?,
            tag::GENERATION => self.generation = r.u64()?,
            tag::PARENT => self.parent = read_commit_id(r)?,
            tag::COMMIT => self.commit = read_commit_id(r)?,
            tag::CREATED_AT => self.created_at = Timestamp(r.i64()?),
            tag::CONSUMED => self.consumed = read_vector(r)?,
            tag::COLLECTED => self.collected = read_vector(r)?,
            tag::DELETES => {
                for _ in 0..r.count()? {
                    self.deletes.push(DeleteRequest::decode(r)?);
                }
            }
            tag::ENDED => {
                for _ in 0..r.count()? {
                    self.ended.insert(Writer::new(r.str()?)?);
                }
            }
            tag::PAGES => {
                for _ in 0..r.count()? {
                    self.pages.push(PageRef::decode(r)?);
                }
            }
            tag::ADDED => self.added = entry::decode_entries(r)?,
            tag::REMOVED => {
                for _ in 0..r.count()? {
                    self.removed.push(EntryKey::decode(r)?);
                }
            }
            tag::ORPHAN_FLOOR => self.orphan_floor = Timestamp(r.i64()?),
            tag::RETENTION_VERSION => self.retention_version = r.u64()?,
            tag::CLOSED_THROUGH => {
                for _ in 0..r.count()? {
                    self.closed_through.push(Closed { window_ns: r.u64()?, through: Timestamp(r.i64()?) });
                }
            }
            _ => return None,
        }
        Some(())
    }
}

fn put_vector(out: &mut Vec<u8>, vector: &CommitVector) {
    varint::put_u64(out, vector.len() as u64);
    for (writer, seq) in vector.iter() {
        varint::put_bytes(out, writer.as_str().as_bytes());
        varint::put_u64(out, seq);
    }
}

fn read_vector(r: &mut Reader<'_>) -> Option<CommitVector> {
    (0..r.count()?).map(|_| Some((Writer::new(r.str()?)?, r.u64()?))).collect()
}

fn read_commit_id(r: &mut Reader<'_>) -> Option<CommitId> {
    let bytes: [u8; 16] = r.take(16)?.try_into().ok()?;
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
        (DELETES, "delete requests"),
    ];
}
