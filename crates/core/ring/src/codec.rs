//! Wire format of gossip messages. Deltas and full states share one layout.
//!
//! ```text
//! message    := 0x01 count record* count watermark* count generation*
//! record     := len { ring id addr http_addr zone state:u8 flags:u8 token:u32le registered stamp heartbeat
//!                     [read_only_since] [writer last_seq] version protocol [earlier writer and seq]
//!                     [flushed] [lost flushed and ended] [login:32 bytes] wal_position [more_flags:u8]
//!                     [shard_sizes] unknown* }
//! watermark  := writer seq            generation := shard number
//! ```
//! Strings are length-prefixed and numbers are LEB128. Unknown bytes at the end of a record are ignored, so a newer
//! version may add fields. A record's bounds are checked both when it is sent and when it is received.
//!
//! The watermark `cluster-<id>` with number 0 names the sender's cluster.

use crate::{
    ClusterTag, Record, Rings, Sender,
    record_codec::{decode_record, encode_record},
    state::SHARD_BYTES_MAX,
};
use skald_model::{
    Writer,
    varint::{Reader, put_bytes, put_u64},
};
use std::sync::Arc;

/// First byte of every message.
const VERSION: u8 = 1;
/// Version byte and three counts.
pub(crate) const HEADER_BYTES_MAX: usize = 1 + 3 * 5;

/// Start of the watermark that names the sender's cluster.
const SENDER_PREFIX: &str = "cluster-";
/// Bytes that naming the sender adds to a message.
pub const SENDER_BYTES_MAX: usize = SENDER_PREFIX.len() + 32 + 2;

/// Error from decoding a gossip message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The first byte names a layout this version does not know.
    #[error("unknown gossip message version {0}")]
    Version(u8),
    /// The message is truncated or invalid.
    #[error("malformed gossip message at byte {0}")]
    Malformed(usize),
}

impl Rings {
    /// Encodes the replicated content.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_from(Sender::Unnamed)
    }

    /// Encodes the replicated content as a message of `sender`.
    pub fn encode_from(&self, sender: Sender) -> Vec<u8> {
        let mut out = vec![VERSION];
        put_u64(&mut out, self.rings.values().map(|records| records.len() as u64).sum());
        for (ring, records) in &self.rings {
            for record in records.values() {
                put_bytes(&mut out, &encode_record(ring, &record.instance));
            }
        }
        put_u64(&mut out, self.watermarks.len() as u64 + u64::from(sender != Sender::Unnamed));
        if let Sender::Of(cluster) = sender {
            let id = cluster.map(|cluster| cluster.to_string()).unwrap_or_default();
            put_bytes(&mut out, format!("{SENDER_PREFIX}{id}").as_bytes());
            put_u64(&mut out, 0);
        }
        for (writer, seq) in self.watermarks.iter() {
            put_bytes(&mut out, writer.as_str().as_bytes());
            put_u64(&mut out, seq);
        }
        put_u64(&mut out, self.generations.len() as u64);
        for (shard, &generation) in &self.generations {
            put_bytes(&mut out, shard.as_bytes());
            put_u64(&mut out, generation);
        }
        out
    }
}

/// Decodes a state. Its records count as never seen until they are merged. Never panics.
///
/// # Errors
/// When the bytes are no message of a known version, or a record breaks its bounds.
pub fn decode(bytes: &[u8]) -> Result<Rings, DecodeError> {
    decode_message(bytes).map(|(_, rings)| rings)
}

/// Like [`decode`], but also returns the sender.
///
/// # Errors
/// As for [`decode`].
pub fn decode_message(bytes: &[u8]) -> Result<(Sender, Rings), DecodeError> {
    let mut reader = Reader::new(bytes);
    let version = reader.u8().ok_or(DecodeError::Malformed(0))?;
    if version != VERSION {
        return Err(DecodeError::Version(version));
    }
    let mut rings = Rings::new();
    let sender = decode_body(&mut reader, &mut rings).ok_or(DecodeError::Malformed(reader.position()))?;
    Ok((sender, rings))
}

fn decode_body(reader: &mut Reader<'_>, rings: &mut Rings) -> Option<Sender> {
    let mut sender = Sender::Unnamed;
    for _ in 0..reader.count()? {
        let (ring, instance) = decode_record(reader.bytes()?)?;
        rings.put(ring, Record::new(Arc::new(instance), 0));
    }
    for _ in 0..reader.count()? {
        let writer = Writer::new(reader.str()?)?;
        match (writer.as_str().strip_prefix(SENDER_PREFIX), reader.u64()?) {
            (Some(id), 0) => sender = Sender::Of(ClusterTag::parse(id)),
            (_, seq) => rings.watermarks.raise(&writer, seq),
        }
    }
    for _ in 0..reader.count()? {
        let shard = reader.str().filter(|s| s.len() <= SHARD_BYTES_MAX)?;
        let generation = reader.u64().filter(|&g| g > 0)?;
        rings.generations.insert(shard.into(), generation);
    }
    (reader.remaining() == 0).then_some(sender)
}
