//! Encoding of a loss record, as specified in `docs/format/losses.md`.

use bytes::Bytes;
use skald_model::{
    Timestamp, Writer,
    varint::{self, Reader},
};
use xxhash_rust::xxh3::xxh3_128;

use super::{Extent, LossRecord, LossState, LossSubject};
use crate::{
    keys,
    state::envelope::{Envelope, FormatError},
};

const ENVELOPE: Envelope = Envelope { kind: "loss record", magic: b"SKALDLOS", version: 1 };

const OBJECT: u8 = 1;
const GAP: u8 = 2;
const WAL: u8 = 3;

/// A bit in the optional byte of flags.
const DISMISSED: u8 = 1;

impl LossRecord {
    /// Key of the record's own object.
    pub fn key(&self) -> String {
        let mut subject = Vec::new();
        put_subject(&mut subject, &self.subject);
        keys::loss_key(xxh3_128(&subject))
    }

    /// Encodes the record's own object.
    pub fn encode(&self) -> Bytes {
        ENVELOPE.seal(|out| self.put(out)).into()
    }

    /// Decodes the output of [`LossRecord::encode`].
    ///
    /// # Errors
    /// If the bytes are not a valid record.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        Self::take(&mut ENVELOPE.open(bytes)?).ok_or_else(|| ENVELOPE.malformed("fields"))
    }

    /// Appends the fields behind their length, so that later releases can add more.
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        let mut fields = Vec::new();
        put_subject(&mut fields, &self.subject);
        varint::put_bytes(&mut fields, self.cause.as_bytes());
        fields.push(self.state as u8);
        varint::put_i64(&mut fields, self.found_at.0);
        varint::put_i64(&mut fields, self.changed_at.0);
        Extent::encode_all(&self.extents, &mut fields);
        if self.is_dismissed {
            fields.push(DISMISSED);
        }
        varint::put_bytes(out, &fields);
    }

    pub(crate) fn take(reader: &mut Reader<'_>) -> Option<Self> {
        let mut fields = Reader::new(reader.bytes()?);
        Some(Self {
            subject: take_subject(&mut fields)?,
            cause: fields.str()?.to_owned(),
            state: *LossState::ALL.get(usize::from(fields.u8()?))?,
            found_at: Timestamp(fields.i64()?),
            changed_at: Timestamp(fields.i64()?),
            extents: Extent::decode_all(&mut fields)?,
            is_dismissed: fields.u8().is_some_and(|flags| flags & DISMISSED != 0),
        })
    }
}

fn put_subject(out: &mut Vec<u8>, subject: &LossSubject) {
    match subject {
        LossSubject::Object(key) => {
            out.push(OBJECT);
            varint::put_bytes(out, key.as_bytes());
        }
        LossSubject::Gap { writer, seqs } => {
            out.push(GAP);
            varint::put_bytes(out, writer.as_str().as_bytes());
            varint::put_u64(out, *seqs.start());
            varint::put_u64(out, *seqs.end());
        }
        LossSubject::Wal { writer, part } => {
            out.push(WAL);
            varint::put_bytes(out, writer.as_str().as_bytes());
            varint::put_bytes(out, part.as_bytes());
        }
    }
}

fn take_subject(reader: &mut Reader<'_>) -> Option<LossSubject> {
    match reader.u8()? {
        OBJECT => Some(LossSubject::Object(reader.str()?.to_owned())),
        GAP => Some(LossSubject::Gap { writer: Writer::new(reader.str()?)?, seqs: reader.u64()?..=reader.u64()? }),
        WAL => Some(LossSubject::Wal { writer: Writer::new(reader.str()?)?, part: reader.str()?.to_owned() }),
        _ => None,
    }
}
