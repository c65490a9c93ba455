//! The root: the state of a shard after one commit.
//!
//! Each root is one object, and the key of a generation can be created only once. Creating generation `g + 1` is
//! therefore the commit, and failing to create it changes nothing. A root references everything: pages of entries, the
//! entries not yet in pages, and the consumed position of each log.

use bytes::Bytes;
use skald_model::{
    CommitVector, Timestamp, Writer,
    varint::{self, Reader},
};
use std::collections::BTreeSet;

use crate::{
    Shard,
    content::Content,
    deletes::{self, DeleteChange, DeleteRequest},
    entry::{self, Entry, EntryKey},
    frame::{FormatError, Frame},
    page::PageRef,
};

const FRAME: Frame = Frame { what: "catalog root", magic: b"SKALDROO", version: 1 };

/// First tag of the fields that a reader may skip if it does not know them.
const OPTIONAL_TAGS: u64 = 64;

/// Id of one commit attempt. Identifies the committer's own root after an ambiguous response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct CommitId(pub u128);

/// The time through which windows of one length are closed. Rows that arrive for them afterwards are late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Closed {
    /// Length of the windows in nanoseconds.
    pub window_ns: u64,
    /// Windows that end at or before this are closed.
    pub through: Timestamp,
}

/// One generation of a shard's state. [`Root::genesis`] describes an empty bucket and is never stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Root {
    /// The shard.
    pub shard: Shard,
    /// 0 for the genesis, incremented by each commit.
    pub generation: u64,
    /// Commit id of the previous generation.
    pub parent: CommitId,
    /// Commit id of this generation.
    pub commit: CommitId,
    /// Creation time by the committer's clock. Informational only.
    pub created_at: Timestamp,
    /// Per writer, the position up to which the log is folded. Never decreases.
    pub consumed: CommitVector,
    /// Writers whose SEAL is consumed: their logs have ended.
    pub ended: BTreeSet<Writer>,
    /// Pages in the order of their keys; their key ranges do not overlap.
    pub pages: Vec<PageRef>,
    /// Entries that are in no page yet, in the order of their keys.
    pub added: Vec<Entry>,
    /// Sorted keys of the entries that are still in pages but have been removed.
    pub removed: Vec<EntryKey>,
    /// Unreferenced objects created before this may be deleted. Commits prepared before it was raised lose.
    pub orphan_floor: Timestamp,
    /// Version of the retention rules that has been applied.
    pub retention_version: u64,
    /// Per window length, the time through which windows are closed.
    pub closed_through: Vec<Closed>,
    /// Per writer, the position up to which garbage collection has deleted the log. Never decreases.
    pub collected: CommitVector,
    /// Delete requests, ordered by number. Finished ones stay for a while.
    pub deletes: Vec<DeleteRequest>,
    /// Tag and content of optional fields from newer releases, preserved unparsed.
    pub unknown: Vec<(u64, Bytes)>,
}

/// The changes that one commit makes.
#[derive(Clone, Debug, Default)]
pub struct Change {
    /// New consumed positions. Other writers keep theirs.
    pub consumed: CommitVector,
    /// Writers whose SEAL lies within `consumed`.
    pub ended: Vec<Writer>,
    /// Entries to add.
    pub added: Vec<Entry>,
    /// Entries to remove.
    pub removed: Vec<EntryKey>,
    /// New orphan floor. Older unreferenced objects are about to be deleted.
    pub orphan_floor: Option<Timestamp>,
    /// Positions up to which the logs have been deleted.
    pub collected: CommitVector,
    /// Changes to the delete requests, applied in order.
    pub deletes: Vec<DeleteChange>,
}

impl Change {
    /// Whether this change, prepared on `prepared`, may be committed on `newest`.
    ///
    /// It may if the commits in between took none of its inputs, cancelled no delete request that it applied, and ran
    /// no garbage collection, which could have deleted its unreferenced output.
    pub fn still_fits(&self, prepared: &Root, newest: &Content) -> bool {
        let root = newest.root();
        // A finished request matches fewer rows than a pending one, so the state must be unchanged.
        let state = |root: &Root, number| root.deletes.iter().find(|r| r.number == number).map(|r| r.is_pending());
        let holds = |change: &DeleteChange| match change {
            DeleteChange::Removed { number, .. } => state(root, *number) == state(prepared, *number),
            // The check that no rows are left held only for the sections of `prepared`.
            DeleteChange::Finish { .. } => false,
            DeleteChange::Add(_) | DeleteChange::Forget(_) => true,
        };
        root.orphan_floor == prepared.orphan_floor
            && self.deletes.iter().all(holds)
            && self.consumed.iter().all(|(writer, _)| root.consumed.get(writer) == prepared.consumed.get(writer))
            && self.removed.iter().all(|key| newest.contains(key))
    }
}

impl Root {
    /// Generation 0: the state of a shard before its first commit.
    pub fn genesis(shard: Shard) -> Self {
        Self {
            shard,
            generation: 0,
            parent: CommitId::default(),
            commit: CommitId::default(),
            created_at: Timestamp(0),
            consumed: CommitVector::new(),
            ended: BTreeSet::new(),
            pages: Vec::new(),
            added: Vec::new(),
            removed: Vec::new(),
            orphan_floor: Timestamp(0),
            retention_version: 0,
            closed_through: Vec::new(),
            collected: CommitVector::new(),
            deletes: Vec::new(),
            unknown: Vec::new(),
        }
    }

    /// Applies `change` and returns the next generation.
    pub fn successor(&self, commit: CommitId, created_at: Timestamp, change: Change) -> Self {
        let mut next = self.clone();
        next.generation += 1;
        next.parent = self.commit;
        next.commit = commit;
        next.created_at = created_at;
        next.consumed.merge(&change.consumed);
        next.ended.extend(change.ended);
        if let Some(floor) = change.orphan_floor {
            // Raise it even if the clock went back, because commits prepared earlier must see a change.
            next.orphan_floor = floor.max(next.orphan_floor.saturating_add(1));
        }
        next.collected.merge(&change.collected);
        deletes::apply(&mut next.deletes, change.deletes, next.generation);
        for key in change.removed {
            match next.added.binary_search_by(|entry| entry.key().cmp(&key)) {
                Ok(at) => {
                    next.added.remove(at);
                }
                Err(_) => next.removed.push(key),
            }
        }
        next.added.extend(change.added);
        next.added.sort_by_cached_key(Entry::key);
        next.removed.sort();
        next
    }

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

#[cfg(test)]
mod tests;
