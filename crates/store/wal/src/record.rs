//! Records. Each is one push as the ingester received it, after a header with which a reader can detect damage and find
//! the next record. See `docs/format/wal.md` for the layout and sample bytes.
//!
//! Encoding does not copy the batches: [`EncodedRecord`] shares them and adds a header and a prefix. The header's
//! checksum includes the salt of the file, which clients do not know, so a log line that looks like a record is never
//! mistaken for one.

use bytes::Bytes;
use skald_model::{
    BatchId, TenantId, Timestamp,
    varint::{self, Reader},
};

use crate::index::Summary;

/// First bytes of every record. A reader searches for them to resume after damage.
pub const MARKER: [u8; 4] = [0xa5, b'S', b'K', 0x5a];
/// Version of the header and body format that this code writes.
pub const VERSION: u8 = 1;
/// Size of the header that precedes the body.
pub const HEADER_BYTES: usize = 20;
/// Maximum size of a body: the largest internal message plus space for names. A larger length in a file is damage.
pub const BODY_BYTES_MAX: usize = 160 << 20;
const _: () = assert!(BODY_BYTES_MAX > skald_model::MESSAGE_BYTES_MAX);

/// Type byte of a push without frames, which every release reads.
const TYPE_PUSH: u8 = 1;
/// Type byte of a push with frames.
const TYPE_FRAMES: u8 = 2;

/// The smallest unit that a disk writes or fails to write.
const SECTOR_BYTES: usize = 512;

/// One push.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Tenant of the rows.
    pub tenant: TenantId,
    /// Id of the push.
    pub id: BatchId,
    /// Encoded `skald_model::StreamBatch`es, which this crate does not interpret.
    pub batches: Vec<Bytes>,
    /// Encoded frames whose rows belong to the memtable, like those of `batches`.
    pub owned: Vec<Bytes>,
    /// Encoded frames that another ingester flushes. Their file is kept until it is released.
    pub standby: Vec<Bytes>,
}

/// The place of a record. Later records have greater locations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Location {
    /// Number of its file.
    pub file: u64,
    pub(crate) offset: u64,
    pub(crate) len: usize,
}

/// A record ready to be written to any file.
#[derive(Clone, Debug)]
pub struct EncodedRecord {
    prefix: Vec<u8>,
    items: Vec<Bytes>,
    has_frames: bool,
    pub(crate) has_standby: bool,
    body_len: u32,
    body_crc: u32,
    pub(crate) summary: Summary,
}

/// Error for a record whose body exceeds [`BODY_BYTES_MAX`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a push of {0} bytes does not fit into a record of the write-ahead log")]
pub struct TooLong(pub usize);

/// Reason why there is no valid record at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The marker is missing or the header's checksum is wrong, so no record of this file starts here.
    #[error("no record")]
    NoHeader,
    /// The header is valid, but the body is truncated.
    #[error("record is cut")]
    Cut,
    /// The header is valid, but the body's checksum is wrong.
    #[error("checksum of a record is wrong")]
    BadBody,
    /// The record is intact, but has an unknown version or type.
    #[error("record of version {version} and type {kind} is not known")]
    Unknown {
        /// Version byte.
        version: u8,
        /// Type byte.
        kind: u8,
    },
    /// The checksums are valid, but the body does not parse.
    #[error("malformed record")]
    Malformed,
}

impl Record {
    /// A push without frames.
    pub fn of_batches(tenant: TenantId, id: BatchId, batches: Vec<Bytes>) -> Self {
        Self { tenant, id, batches, owned: Vec::new(), standby: Vec::new() }
    }

    /// Encodes the record. CPU-bound, because it computes the checksum of all batches.
    ///
    /// # Errors
    /// If the body would be too long.
    pub fn encode(&self) -> Result<EncodedRecord, TooLong> {
        let mut prefix = Vec::with_capacity(48 + 4 * self.batches.len());
        varint::put_bytes(&mut prefix, self.tenant.as_str().as_bytes());
        varint::put_bytes(&mut prefix, self.id.distributor.as_bytes());
        varint::put_u64(&mut prefix, self.id.number);
        put_lens(&mut prefix, &self.batches);
        let has_frames = self.has_frames();
        if has_frames {
            put_lens(&mut prefix, &self.owned);
            put_lens(&mut prefix, &self.standby);
        }
        let items: Vec<Bytes> = self.batches.iter().chain(&self.owned).chain(&self.standby).cloned().collect();
        let body_len = prefix.len() + items.iter().map(Bytes::len).sum::<usize>();
        if body_len > BODY_BYTES_MAX {
            return Err(TooLong(body_len));
        }
        let mut crc = crc32fast::Hasher::new();
        crc.update(&prefix);
        items.iter().for_each(|b| crc.update(b));
        Ok(EncodedRecord {
            prefix,
            items,
            has_frames,
            has_standby: !self.standby.is_empty(),
            body_len: u32::try_from(body_len).expect("at most BODY_BYTES_MAX"),
            body_crc: crc.finalize(),
            summary: Summary { tenant: self.tenant.clone(), from: Timestamp::MIN, through: Timestamp::MAX },
        })
    }

    fn has_frames(&self) -> bool {
        !self.owned.is_empty() || !self.standby.is_empty()
    }
}

impl EncodedRecord {
    /// States the times of the earliest and the latest row, which are reported if the record is lost.
    #[must_use]
    pub fn within(mut self, from: Timestamp, through: Timestamp) -> Self {
        self.summary.from = from;
        self.summary.through = through;
        self
    }

    /// The header for a file with `salt`, to be written before [`EncodedRecord::pieces`].
    pub fn header(&self, salt: u32) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        header[..4].copy_from_slice(&MARKER);
        header[4] = VERSION;
        header[5] = self.kind();
        header[8..12].copy_from_slice(&self.body_len.to_le_bytes());
        header[12..16].copy_from_slice(&self.body_crc.to_le_bytes());
        let crc = header_crc(&header, salt);
        header[16..].copy_from_slice(&crc.to_le_bytes());
        header
    }

    /// The body, as slices to write in order.
    pub fn pieces(&self) -> impl Iterator<Item = &[u8]> {
        std::iter::once(&self.prefix[..]).chain(self.items.iter().map(|b| &b[..]))
    }

    /// Size of the header and the body.
    pub fn written_len(&self) -> usize {
        HEADER_BYTES + self.body_len as usize
    }

    fn kind(&self) -> u8 {
        if self.has_frames { TYPE_FRAMES } else { TYPE_PUSH }
    }
}

/// Decodes the record at offset `at` of a file with `salt`. Returns the record, whose batches share `bytes`, and its
/// end offset.
///
/// # Errors
/// If there is no valid record, see [`DecodeError`].
pub fn decode(bytes: &Bytes, at: usize, salt: u32) -> Result<(Record, usize), DecodeError> {
    let header: &[u8; HEADER_BYTES] =
        bytes.get(at..at.saturating_add(HEADER_BYTES)).and_then(|f| f.try_into().ok()).ok_or(DecodeError::NoHeader)?;
    let body_len = u32_at(header, 8) as usize;
    if header[..4] != MARKER || u32_at(header, 16) != header_crc(header, salt) || body_len > BODY_BYTES_MAX {
        return Err(DecodeError::NoHeader);
    }
    let start = at + HEADER_BYTES;
    let end = start + body_len;
    let body = bytes.get(start..end).ok_or(DecodeError::Cut)?;
    if crc32fast::hash(body) != u32_at(header, 12) {
        return Err(DecodeError::BadBody);
    }
    if header[4] != VERSION || !matches!(header[5], TYPE_PUSH | TYPE_FRAMES) {
        return Err(DecodeError::Unknown { version: header[4], kind: header[5] });
    }
    let record = decode_body(&bytes.slice(start..end), header[5]).ok_or(DecodeError::Malformed)?;
    Ok((record, end))
}

/// Whether the invalid bytes from `at` on were once a whole record. A torn write is short, or has sectors of zeros.
pub(crate) fn was_whole(file: &[u8], at: usize) -> bool {
    let Some((header, body)) = file[at..].split_first_chunk::<HEADER_BYTES>() else { return false };
    let mut sectors = file.chunks(SECTOR_BYTES).skip(at.div_ceil(SECTOR_BYTES));
    if body.is_empty() || sectors.any(|sector| sector.iter().all(|&byte| byte == 0)) {
        return false;
    }
    // The damage may have hit either field.
    u32_at(header, 8) as usize == body.len() || u32_at(header, 12) == crc32fast::hash(body)
}

/// Fuzz target: decodes `data` as a record and as a body. Must neither panic nor allocate without bound.
pub fn fuzz(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    let _ = decode(&bytes, 0, 0);
    for record in [TYPE_PUSH, TYPE_FRAMES].into_iter().filter_map(|kind| decode_body(&bytes, kind)) {
        let again = record.encode().map(|e| decode_body(&e.pieces().collect::<Vec<_>>().concat().into(), e.kind()));
        assert_eq!(again, Ok(Some(record)));
    }
}

fn decode_body(body: &Bytes, kind: u8) -> Option<Record> {
    let mut reader = Reader::new(body);
    let tenant = TenantId::new(reader.str()?).ok()?;
    let distributor = reader.str()?.to_owned();
    let number = reader.u64()?;
    let batch_lens = read_lens(&mut reader)?;
    let owned_lens = if kind == TYPE_FRAMES { read_lens(&mut reader)? } else { Vec::new() };
    let standby_lens = if kind == TYPE_FRAMES { read_lens(&mut reader)? } else { Vec::new() };
    let mut rest = body.slice(reader.position()..);
    let batches = take_items(&mut rest, &batch_lens)?;
    let owned = take_items(&mut rest, &owned_lens)?;
    let standby = take_items(&mut rest, &standby_lens)?;
    rest.is_empty().then_some(Record { tenant, id: BatchId { distributor, number }, batches, owned, standby })
}

fn put_lens(out: &mut Vec<u8>, items: &[Bytes]) {
    varint::put_u64(out, items.len() as u64);
    for item in items {
        varint::put_u64(out, item.len() as u64);
    }
}

fn read_lens(reader: &mut Reader<'_>) -> Option<Vec<usize>> {
    (0..reader.count()?).map(|_| reader.usize()).collect()
}

fn take_items(rest: &mut Bytes, lens: &[usize]) -> Option<Vec<Bytes>> {
    lens.iter().map(|&len| (len <= rest.len()).then(|| rest.split_to(len))).collect()
}

fn header_crc(header: &[u8; HEADER_BYTES], salt: u32) -> u32 {
    let mut crc = crc32fast::Hasher::new();
    crc.update(&salt.to_le_bytes());
    crc.update(&header[..16]);
    crc.finalize()
}

fn u32_at(header: &[u8; HEADER_BYTES], at: usize) -> u32 {
    u32::from_le_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]])
}

#[cfg(test)]
pub(crate) fn sample(number: u64, batches: &[&'static [u8]]) -> Record {
    Record {
        tenant: TenantId::new("acme").unwrap(),
        id: BatchId { distributor: "dist-0".to_owned(), number },
        batches: batches.iter().map(|b| Bytes::from_static(b)).collect(),
        owned: Vec::new(),
        standby: Vec::new(),
    }
}

#[cfg(test)]
pub(crate) fn written(record: &Record, salt: u32) -> Vec<u8> {
    let encoded = record.encode().unwrap();
    let mut out = encoded.header(salt).to_vec();
    encoded.pieces().for_each(|p| out.extend_from_slice(p));
    assert_eq!(out.len(), encoded.written_len());
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const SALT: u32 = 0x1234_5678;

    #[test]
    fn round_trips() {
        let framed = Record { owned: vec!["a".into()], standby: vec!["bc".into(), "d".into()], ..sample(2, &[b"e"]) };
        for record in [sample(1, &[b"one", b"", b"three"]), sample(u64::MAX, &[]), framed] {
            let bytes = Bytes::from(written(&record, SALT));
            assert_eq!(decode(&bytes, 0, SALT), Ok((record, bytes.len())));
        }
    }

    #[test]
    fn the_salt_of_another_file_is_rejected() {
        let bytes = Bytes::from(written(&sample(1, &[b"x"]), SALT));
        assert_eq!(decode(&bytes, 0, SALT + 1), Err(DecodeError::NoHeader));
    }

    #[test]
    fn every_cut_and_every_flipped_bit_is_noticed() {
        let bytes = Bytes::from(written(&sample(7, &[b"one", b"three"]), SALT));
        for end in 0..bytes.len() {
            let expect = if end < HEADER_BYTES { DecodeError::NoHeader } else { DecodeError::Cut };
            assert_eq!(decode(&bytes.slice(..end), 0, SALT), Err(expect), "cut at {end}");
        }
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(decode(&damaged.into(), 0, SALT).is_err(), "bit {bit}");
        }
    }

    #[test]
    fn mutated_bodies_never_panic() {
        let record = sample(300, &[b"one", b"three"]);
        let body: Vec<u8> = record.encode().unwrap().pieces().collect::<Vec<_>>().concat();
        for at in 0..body.len() {
            for value in [0, 1, 0x7f, 0x80, 0xff] {
                let mut damaged = body.clone();
                damaged[at] = value;
                fuzz(&damaged);
                damaged.truncate(at);
                fuzz(&damaged);
            }
        }
    }
}
