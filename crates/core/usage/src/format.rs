//! The encoding of a table, see `docs/format/usage.md` and `docs/format/refusals.md`.

use std::sync::Arc;

use skald_model::{
    Labels, TenantId,
    varint::{self, Reader},
};

use crate::{
    account::{Hours, Subject},
    refusal::{Refusal, Unit},
    table::{Kind, Table},
};

/// The magic and the version.
fn header(kind: Kind) -> &'static [u8] {
    match kind {
        Kind::Usage => b"SKALDUSE\x01",
        Kind::Refusals => b"SKALDREF\x01",
    }
}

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
        let without_tenant = (!self.without_tenant.rows.is_empty()).then_some(("", &self.without_tenant));
        for (tenant, account) in self.accounts.iter().map(|(id, account)| (id.as_str(), account)).chain(without_tenant)
        {
            let mut rows = Vec::new();
            for (subject, hours) in &account.rows {
                put_row(&mut rows, subject, hours);
            }
            varint::put_bytes(&mut body, tenant.as_bytes());
            varint::put_bytes(&mut body, &rows);
        }
        let mut out = header(self.kind).to_vec();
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

    /// [`Table::decode_as`] for usage.
    pub fn decode(encoded: &[u8], wanted: impl Fn(&TenantId) -> bool) -> Option<Self> {
        Self::decode_as(Kind::Usage, encoded, wanted)
    }

    /// Decodes the accounts of the `wanted` tenants. Returns `None` if the bytes are damaged, of another kind or of a
    /// newer version.
    pub fn decode_as(kind: Kind, encoded: &[u8], wanted: impl Fn(&TenantId) -> bool) -> Option<Self> {
        let envelope = open(encoded).filter(|envelope| envelope.kind == kind)?;
        let body = zstd::bulk::decompress(envelope.compressed, envelope.body_bytes).ok()?;
        let mut body = Reader::new(&body);
        let mut table = Self::of(kind);
        while body.remaining() > 0 {
            let tenant = match body.str()? {
                "" if kind == Kind::Refusals => None,
                id => Some(TenantId::new(id).ok()?),
            };
            let mut rows = Reader::new(body.bytes()?);
            if tenant.as_ref().is_some_and(|tenant| !wanted(tenant)) {
                continue;
            }
            while rows.remaining() > 0 {
                let (subject, hours) = read_row(kind, &mut rows)?;
                match &tenant {
                    Some(tenant) => table.add(tenant, subject, &hours),
                    None => table.without_tenant.add(subject, &hours),
                }
            }
        }
        Some(table)
    }
}

struct Envelope<'a> {
    kind: Kind,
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
    let kind = [Kind::Usage, Kind::Refusals].into_iter().find(|kind| covered.starts_with(header(*kind)))?;
    let mut reader = Reader::new(&covered[header(kind).len()..]);
    let body_bytes = reader.usize().filter(|bytes| *bytes <= BODY_BYTES_MAX)?;
    let memory_bytes = reader.usize()?;
    let compressed = reader.bytes()?;
    Some(Envelope { kind, body_bytes, memory_bytes, compressed, contained: reader.take(reader.remaining())? })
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
        Subject::Refused(refusal, unit) => {
            out.extend([*unit as u8, u8::from(refusal.is_retryable)]);
            varint::put_bytes(out, refusal.reason.as_bytes());
            varint::put_bytes(out, refusal.rule.as_bytes());
            refusal.labels.encode(out);
        }
    }
    for bytes in hours {
        varint::put_u64(out, *bytes);
    }
}

fn read_row(kind: Kind, reader: &mut Reader<'_>) -> Option<(Subject, Hours)> {
    let subject = match (kind, reader.u8()?) {
        (Kind::Usage, RECEIVED) => Subject::Received(Labels::decode(reader)?),
        (Kind::Usage, READ) => Subject::Read(reader.str()?.to_owned()),
        (Kind::Usage, _) => return None,
        (Kind::Refusals, unit) => {
            let is_retryable = reader.u8()? != 0;
            let (reason, rule) = (reader.str()?.to_owned().into(), reader.str()?.to_owned());
            let refusal = Refusal { labels: Labels::decode(reader)?, reason, rule, is_retryable };
            Subject::Refused(Arc::new(refusal), *Unit::ALL.get(usize::from(unit))?)
        }
    };
    let mut hours = Hours::default();
    for bytes in &mut hours {
        *bytes = reader.u64()?;
    }
    Some((subject, hours))
}
