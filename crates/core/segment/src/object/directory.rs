//! The directory at the end of an object, which locates all other parts.
//!
//! It is also used on its own: an ingester pushes it to the index gateways after each flush, and the catalog stores it.

use std::ops::{Range, RangeInclusive};

use skald_model::{
    LogPosition, Writer,
    varint::{self, Reader},
};

use super::entry::SectionEntry;
use crate::{
    encoding::format::{self, HEADER, TRAILER_BYTES, TRAILER_MAGIC, VERSION},
    error::{Fault, SegmentError},
};

const SECTIONS: u64 = 1;
const COMMIT: u64 = 2;

/// The pushes of one distributor that an object covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The distributor, as in `skald_model::BatchId`.
    pub distributor: String,
    /// Numbers of its pushes, as ascending, disjoint ranges.
    pub batches: Vec<RangeInclusive<u64>>,
}

/// Commit record of a flushed object, which makes the object its own commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitInfo {
    /// Position of the object in its writer's log.
    pub position: LogPosition,
    /// Random ID chosen when the memtable was frozen. A writer uses it to recognise its own object after an ambiguous
    /// upload.
    pub flush_id: u128,
    /// Hash of all rows in objects of earlier versions, otherwise 0. No reader uses it.
    pub row_hash: u64,
    /// The pushes that the object covers.
    pub receipts: Vec<Receipt>,
}

/// The sections of an object, and the commit record of a flushed one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directory {
    /// The sections, in the order they were written.
    pub sections: Vec<SectionEntry>,
    /// Present in flushed objects.
    pub commit: Option<CommitInfo>,
}

/// Result of [`Directory::locate`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DirectoryRead {
    /// The given bytes contain the directory.
    Directory(Directory),
    /// The caller must fetch this range, which extends to the end of the object.
    NeedMore(Range<u64>),
}

impl Directory {
    /// Encodes the directory, including its checksum.
    pub fn encode(&self) -> Vec<u8> {
        let mut sections = Vec::new();
        varint::put_u64(&mut sections, self.sections.len() as u64);
        self.sections.iter().for_each(|entry| varint::put_bytes(&mut sections, &entry.encode()));
        let mut out = vec![VERSION];
        varint::put_u64(&mut out, 1 + u64::from(self.commit.is_some()));
        format::put_block(&mut out, SECTIONS, &sections);
        if let Some(commit) = &self.commit {
            format::put_block(&mut out, COMMIT, &encode_commit(commit));
        }
        format::seal(&mut out);
        out
    }

    /// Decodes the output of [`Directory::encode`].
    ///
    /// # Errors
    /// If the bytes are corrupt, or have an unknown version or an unknown mandatory block.
    pub fn decode(bytes: &[u8]) -> Result<Self, SegmentError> {
        decode(bytes).map_err(|fault| fault.at("directory", 0))
    }

    /// Finds the directory in `suffix`, the last bytes of an object of `object_len` bytes.
    ///
    /// # Errors
    /// If the object is not a segment, is corrupt at its end, or has a later version.
    pub fn locate(suffix: &[u8], object_len: u64) -> Result<DirectoryRead, SegmentError> {
        let trailer_at = object_len.saturating_sub(TRAILER_BYTES);
        if object_len < HEADER.len() as u64 + TRAILER_BYTES || suffix.len() as u64 > object_len {
            return Err(Fault::NotASegment.at("trailer", trailer_at));
        }
        let Some(rest) = suffix.len().checked_sub(TRAILER_BYTES as usize) else {
            return Ok(DirectoryRead::NeedMore(trailer_at..object_len));
        };
        let range = trailer(&suffix[rest..], trailer_at).map_err(|fault| fault.at("trailer", trailer_at))?;
        let suffix_at = object_len - suffix.len() as u64;
        if range.start < suffix_at {
            return Ok(DirectoryRead::NeedMore(range.start..object_len));
        }
        let bytes = &suffix[(range.start - suffix_at) as usize..(range.end - suffix_at) as usize];
        let directory = decode(bytes).map_err(|fault| fault.at("directory", range.start))?;
        for region in directory.sections.iter().flat_map(|entry| [&entry.data, &entry.index]) {
            if region.start < HEADER.len() as u64 || region.end > range.start {
                return Err(Fault::Malformed("a section lies outside the object").at("directory", range.start));
            }
        }
        Ok(DirectoryRead::Directory(directory))
    }
}

/// Encodes the trailer of an object whose `directory` begins at `offset`.
pub(crate) fn encode_trailer(offset: u64, directory: &[u8]) -> [u8; TRAILER_BYTES as usize] {
    let mut out = [0; TRAILER_BYTES as usize];
    out[..8].copy_from_slice(&offset.to_le_bytes());
    out[8..12].copy_from_slice(&(directory.len() as u32).to_le_bytes());
    let crc = crc32fast::hash(&out[..12]);
    out[12..16].copy_from_slice(&crc.to_le_bytes());
    out[16..].copy_from_slice(&TRAILER_MAGIC);
    out
}

/// Parses the trailer at offset `trailer_at` and returns the range of the directory.
fn trailer(bytes: &[u8], trailer_at: u64) -> Result<Range<u64>, Fault> {
    let (sealed, magic) = bytes.split_at(16);
    if magic[..7] != TRAILER_MAGIC[..7] {
        return Err(Fault::NotASegment);
    }
    if magic[7] != TRAILER_MAGIC[7] {
        return Err(Fault::UnknownVersion(magic[7].into()));
    }
    let mut reader = Reader::new(format::unseal(sealed)?);
    let wrong = Fault::Malformed("directory outside the object");
    let offset = format::take_fixed_u64(&mut reader).ok_or(wrong)?;
    let len = format::take_fixed_u32(&mut reader).ok_or(wrong)?;
    let end = offset.checked_add(len.into()).filter(|&end| end == trailer_at && offset >= HEADER.len() as u64);
    Ok(offset..end.ok_or(wrong)?)
}

fn decode(bytes: &[u8]) -> Result<Directory, Fault> {
    // Check the version first, because a later version may move the checksum.
    match bytes.first() {
        Some(&VERSION) => {}
        Some(&other) => {
            return Err(if format::unseal(bytes).is_ok() {
                Fault::UnknownVersion(other.into())
            } else {
                Fault::Checksum
            });
        }
        None => return Err(Fault::Malformed("empty")),
    }
    let mut reader = Reader::new(&format::unseal(bytes)?[1..]);
    let mut directory = Directory::default();
    let cut = Fault::Malformed("ends early");
    for _ in 0..reader.count().ok_or(cut)? {
        let (tag, content) = format::take_block(&mut reader).ok_or(cut)?;
        let mut content = Reader::new(content);
        match tag {
            SECTIONS => {
                for _ in 0..content.count().ok_or(cut)? {
                    let entry = SectionEntry::decode(content.bytes().ok_or(cut)?).map_err(|e| e.fault)?;
                    directory.sections.push(entry);
                }
            }
            COMMIT => directory.commit = Some(decode_commit(&mut content).ok_or(Fault::Malformed("commit"))?),
            other => format::unknown_block(other)?,
        }
    }
    Ok(directory)
}

fn encode_commit(commit: &CommitInfo) -> Vec<u8> {
    let mut out = Vec::new();
    varint::put_bytes(&mut out, commit.position.writer.as_str().as_bytes());
    varint::put_u64(&mut out, commit.position.seq);
    out.extend_from_slice(&commit.flush_id.to_le_bytes());
    format::put_fixed_u64(&mut out, commit.row_hash);
    varint::put_u64(&mut out, commit.receipts.len() as u64);
    for receipt in &commit.receipts {
        varint::put_bytes(&mut out, receipt.distributor.as_bytes());
        varint::put_u64(&mut out, receipt.batches.len() as u64);
        let mut last = 0u64;
        for range in &receipt.batches {
            varint::put_u64(&mut out, range.start().wrapping_sub(last));
            varint::put_u64(&mut out, range.end().wrapping_sub(*range.start()));
            last = *range.end();
        }
    }
    out
}

fn decode_commit(reader: &mut Reader<'_>) -> Option<CommitInfo> {
    let position = LogPosition { writer: Writer::new(reader.str()?)?, seq: reader.u64()? };
    let flush_id = u128::from_le_bytes(reader.take(16)?.try_into().ok()?);
    let row_hash = format::take_fixed_u64(reader)?;
    let mut receipts = Vec::new();
    for _ in 0..reader.count()? {
        let distributor = reader.str()?.to_owned();
        let mut batches = Vec::new();
        let mut last = 0u64;
        for _ in 0..reader.count()? {
            let start = last.wrapping_add(reader.u64()?);
            last = start.wrapping_add(reader.u64()?);
            batches.push(start..=last);
        }
        receipts.push(Receipt { distributor, batches });
    }
    Some(CommitInfo { position, flush_id, row_hash, receipts })
}

#[cfg(test)]
mod tests;
