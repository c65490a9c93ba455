//! The encoding of a table, see `docs/format/usage.md`.

use skald_model::{
    Labels, TenantId,
    varint::{self, Reader},
};

use crate::{
    account::{Hours, Subject},
    table::Table,
};

/// The magic and the version.
const HEADER: &[u8] = b"SKALDUSE\x01";

const RECEIVED: u8 = 0;
const READ: u8 = 1;

/// Limit on the uncompressed body. No table that a process keeps comes near it.
const BODY_BYTES_MAX: usize = 256 << 20;

impl Table {
    /// Encodes the table.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_merged(&[])
    }

    /// Encodes a merged table, which has the counts of the increments with the ids `contained`.
    pub fn encode_merged(&self, contained: &[u64]) -> Vec<u8> {
        let mut body = Vec::new();
        for (tenant, account) in &self.accounts {
            let mut rows = Vec::new();
            for (subject, hours) in &account.rows {
                put_row(&mut rows, subject, hours);
            }
            varint::put_bytes(&mut body, tenant.as_str().as_bytes());
            varint::put_bytes(&mut body, &rows);
        }
        let mut out = HEADER.to_vec();
        varint::put_u64(&mut out, body.len() as u64);
        varint::put_u64(&mut out, self.memory_bytes() as u64);
        varint::put_bytes(&mut out, &zstd::bulk::compress(&body, 1).expect("compression in memory succeeds"));
        out.extend(contained.iter().flat_map(|id| id.to_le_bytes()));
        let crc = crc32fast::hash(&out);
        out.extend_from_slice(&crc.to_le_bytes());
        out
    }

    /// The ids of the increments that an `encoded` table contains, and its [marks](Table::marks), ascending. Empty if
    /// it cannot be read.
    pub fn contained(encoded: &[u8]) -> Vec<u64> {
        let (ids, _) = open(encoded).map_or(&[][..], |envelope| envelope.contained).as_chunks();
        let mut ids: Vec<u64> = ids.iter().map(|id| u64::from_le_bytes(*id)).collect();
        ids.sort_unstable();
        ids
    }

    /// The memory that [`Table::decode`] needs at most.
    pub fn decoding_bytes(encoded: &[u8]) -> usize {
        open(encoded).map_or(0, |envelope| envelope.body_bytes.saturating_add(envelope.memory_bytes))
    }

    /// Decodes the accounts of the `wanted` tenants. Returns `None` if the bytes are damaged or of a newer version.
    pub fn decode(encoded: &[u8], wanted: impl Fn(&TenantId) -> bool) -> Option<Self> {
        let envelope = open(encoded)?;
        let body = zstd::bulk::decompress(envelope.compressed, envelope.body_bytes).ok()?;
        let mut body = Reader::new(&body);
        let mut table = Self::default();
        while body.remaining() > 0 {
            let tenant = TenantId::new(body.str()?).ok()?;
            let mut rows = Reader::new(body.bytes()?);
            if !wanted(&tenant) {
                continue;
            }
            while rows.remaining() > 0 {
                let (subject, hours) = read_row(&mut rows)?;
                table.add(&tenant, subject, &hours);
            }
        }
        Some(table)
    }
}

struct Envelope<'a> {
    body_bytes: usize,
    memory_bytes: usize,
    compressed: &'a [u8],
    contained: &'a [u8],
}

fn open(encoded: &[u8]) -> Option<Envelope<'_>> {
    let (covered, crc) = encoded.split_last_chunk::<4>()?;
    if crc32fast::hash(covered) != u32::from_le_bytes(*crc) {
        return None;
    }
    let mut reader = Reader::new(covered.strip_prefix(HEADER)?);
    let body_bytes = reader.usize().filter(|bytes| *bytes <= BODY_BYTES_MAX)?;
    let memory_bytes = reader.usize()?;
    let compressed = reader.bytes()?;
    Some(Envelope { body_bytes, memory_bytes, compressed, contained: reader.take(reader.remaining())? })
}

fn put_row(out: &mut Vec<u8>, subject: &Subject, hours: &Hours) {
    match subject {
        Subject::Received(labels) => {
            out.push(RECEIVED);
            labels.encode(out);
        }
        Subject::Read(selector) => {
            out.push(READ);
            varint::put_bytes(out, selector.as_bytes());
        }
    }
    for bytes in hours {
        varint::put_u64(out, *bytes);
    }
}

fn read_row(reader: &mut Reader<'_>) -> Option<(Subject, Hours)> {
    let subject = match reader.u8()? {
        RECEIVED => Subject::Received(Labels::decode(reader)?),
        READ => Subject::Read(reader.str()?.to_owned()),
        _ => return None,
    };
    let mut hours = Hours::default();
    for bytes in &mut hours {
        *bytes = reader.u64()?;
    }
    Some((subject, hours))
}
