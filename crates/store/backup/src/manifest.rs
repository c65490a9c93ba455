//! The manifest of a backup, as specified in `docs/format/backup.md`. No I/O.

use std::collections::BTreeMap;

use bytes::Bytes;
use skald_model::{
    Timestamp,
    varint::{self, Reader},
};
use xxhash_rust::xxh3::xxh3_128;

const MAGIC: &[u8; 8] = b"SKALDBAK";
const VERSION: u8 = 1;
/// The version of an object that lists the parts of a manifest.
const PARTS_VERSION: u8 = 2;

/// Prefix of all copies in a repository.
pub(crate) const DATA_PREFIX: &str = "backup/data/";

/// The objects of one backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// Every row that was in the bucket at this time is in the backup.
    pub taken_at: Timestamp,
    /// Generation of its root, or 0 if nothing had been folded.
    pub generation: u64,
    /// The objects that were missing or damaged in the bucket.
    pub faults: Vec<Fault>,
    /// The copy of each of the bucket's keys.
    pub(crate) objects: BTreeMap<String, ObjectCopy>,
}

/// An object that cannot be read in full.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// Its key in the cluster's bucket.
    pub key: String,
    /// What is wrong with it.
    pub reason: String,
}

/// A copy in the repository. Its key includes its hash and size, so it never changes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ObjectCopy {
    /// The original key for intact flushed and folded objects, else [`ObjectCopy::UNNAMED`].
    pub(crate) name: String,
    hash: u128,
    pub(crate) size: u64,
}

impl ObjectCopy {
    /// The name of copies that are found by their content alone.
    pub(crate) const UNNAMED: &str = "other/object";

    /// Hashes `body`, which takes CPU time.
    pub(crate) fn of(name: String, body: &[u8]) -> Self {
        Self { name, hash: xxh3_128(body), size: body.len() as u64 }
    }

    pub(crate) fn key(&self) -> String {
        format!("{DATA_PREFIX}{}.{:032x}-{}", self.name, self.hash, self.size)
    }

    pub(crate) fn parse(key: &str) -> Option<Self> {
        let (name, digest) = key.strip_prefix(DATA_PREFIX)?.rsplit_once('.')?;
        let (hash, size) = digest.split_once('-')?;
        Some(Self { name: name.to_owned(), hash: u128::from_str_radix(hash, 16).ok()?, size: size.parse().ok()? })
    }
}

impl Manifest {
    /// Number of objects.
    pub fn object_count(&self) -> usize {
        self.objects.len()
    }

    /// Total size of the objects, including those that other backups share.
    pub fn bytes(&self) -> u64 {
        self.objects.values().map(|copy| copy.size).sum()
    }

    /// The stored bytes.
    pub fn encode(&self) -> Bytes {
        let mut out = MAGIC.to_vec();
        out.push(VERSION);
        varint::put_i64(&mut out, self.taken_at.0);
        varint::put_u64(&mut out, self.generation);
        varint::put_u64(&mut out, self.objects.len() as u64);
        for (key, copy) in &self.objects {
            varint::put_bytes(&mut out, key.as_bytes());
            varint::put_bytes(&mut out, copy.name.as_bytes());
            out.extend_from_slice(&copy.hash.to_le_bytes());
            varint::put_u64(&mut out, copy.size);
        }
        varint::put_u64(&mut out, self.faults.len() as u64);
        for fault in &self.faults {
            varint::put_bytes(&mut out, fault.key.as_bytes());
            varint::put_bytes(&mut out, fault.reason.as_bytes());
        }
        with_checksum(out)
    }

    /// Decodes a manifest.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn decode(bytes: &[u8]) -> Result<Self, &'static str> {
        match version_and_body(bytes)? {
            (VERSION, body) => Self::read(&mut Reader::new(body)).ok_or("is malformed"),
            _ => Err("was written by a newer release of skaldctl"),
        }
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let taken_at = Timestamp(reader.i64()?);
        let generation = reader.u64()?;
        let mut objects = BTreeMap::new();
        for _ in 0..reader.count()? {
            let key = reader.str()?.to_owned();
            let name = reader.str()?.to_owned();
            let hash = u128::from_le_bytes(reader.take(16)?.try_into().ok()?);
            objects.insert(key, ObjectCopy { name, hash, size: reader.u64()? });
        }
        let mut faults = Vec::new();
        for _ in 0..reader.count()? {
            faults.push(Fault { key: reader.str()?.to_owned(), reason: reader.str()?.to_owned() });
        }
        Some(Self { taken_at, generation, faults, objects })
    }
}

/// The object that stands for a manifest too large for one object. Its `parts`, in order, hold the manifest's bytes.
pub(crate) fn encode_parts(parts: &[ObjectCopy]) -> Bytes {
    let mut out = MAGIC.to_vec();
    out.push(PARTS_VERSION);
    varint::put_u64(&mut out, parts.len() as u64);
    for part in parts {
        out.extend_from_slice(&part.hash.to_le_bytes());
        varint::put_u64(&mut out, part.size);
    }
    with_checksum(out)
}

/// The parts that `bytes` list, or `None` if they are no such list.
pub(crate) fn decode_parts(bytes: &[u8]) -> Option<Vec<ObjectCopy>> {
    let (PARTS_VERSION, body) = version_and_body(bytes).ok()? else { return None };
    let mut reader = Reader::new(body);
    let mut parts = Vec::new();
    for _ in 0..reader.count()? {
        let hash = u128::from_le_bytes(reader.take(16)?.try_into().ok()?);
        parts.push(ObjectCopy { name: ObjectCopy::UNNAMED.to_owned(), hash, size: reader.u64()? });
    }
    Some(parts)
}

fn with_checksum(mut out: Vec<u8>) -> Bytes {
    let checksum = crc32fast::hash(&out);
    out.extend_from_slice(&checksum.to_le_bytes());
    out.into()
}

fn version_and_body(bytes: &[u8]) -> Result<(u8, &[u8]), &'static str> {
    let (covered, checksum) = bytes.split_last_chunk().ok_or("is damaged")?;
    if crc32fast::hash(covered) != u32::from_le_bytes(*checksum) {
        return Err("is damaged");
    }
    let (&version, body) = covered.strip_prefix(MAGIC).and_then(<[u8]>::split_first).ok_or("is not a manifest")?;
    Ok((version, body))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &[u8] =
        b"SKALDBAK\x01\x0a\x07\x01\x01k\x01n\x02\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x03\x01\x01f\x01r\xd4\x8e\x19\xa0";

    #[test]
    fn the_stored_sample_is_read_and_written() {
        let key = "backup/data/n.00000000000000000000000000000102-3";
        let manifest = Manifest {
            taken_at: Timestamp(5),
            generation: 7,
            faults: vec![Fault { key: "f".into(), reason: "r".into() }],
            objects: [("k".to_owned(), ObjectCopy::parse(key).unwrap())].into(),
        };
        assert_eq!(manifest.objects["k"].key(), key);
        assert_eq!(manifest.encode(), SAMPLE);
        assert_eq!(Manifest::decode(SAMPLE), Ok(manifest));
    }

    #[test]
    fn the_stored_list_of_parts_is_read_and_written() {
        let sample = b"SKALDBAK\x02\x01\x02\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x03\xed\xcc\x6e\x40";
        let parts = [ObjectCopy::parse("backup/data/other/object.00000000000000000000000000000102-3").unwrap()];
        assert_eq!(encode_parts(&parts), &sample[..]);
        assert_eq!(decode_parts(sample).unwrap(), parts);
        assert_eq!(decode_parts(SAMPLE), None);
    }

    #[test]
    fn every_cut_and_flipped_bit_is_found() {
        for at in 0..SAMPLE.len() {
            let mut flipped = SAMPLE.to_vec();
            flipped[at] ^= 1;
            assert_eq!(Manifest::decode(&flipped), Err("is damaged"));
            assert_eq!(Manifest::decode(&SAMPLE[..at]), Err("is damaged"));
        }
    }
}
