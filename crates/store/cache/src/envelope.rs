//! Stored format of a value in a cache that others can write to. A checksum covers key and value.
//!
//! ```text
//! 0      4           8
//! +------+-----------+---------
//! | SKC1 | crc32 LE  | value ...
//! +------+-----------+---------
//! ```
//! A value that is truncated, damaged, foreign or stored under another key fails to open, and is a miss.

use bytes::{BufMut, Bytes, BytesMut};

const MAGIC: &[u8; 4] = b"SKC1";
pub(crate) const HEADER_BYTES: usize = 8;

fn checksum(key: &str, value: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&(key.len() as u64).to_le_bytes());
    hasher.update(key.as_bytes());
    hasher.update(value);
    hasher.finalize()
}

pub(crate) fn seal(key: &str, value: &[u8]) -> Bytes {
    let mut sealed = BytesMut::with_capacity(HEADER_BYTES + value.len());
    put_sealed(&mut sealed, key, value);
    sealed.freeze()
}

pub(crate) fn put_sealed(out: &mut impl BufMut, key: &str, value: &[u8]) {
    out.put_slice(MAGIC);
    out.put_u32_le(checksum(key, value));
    out.put_slice(value);
}

pub(crate) fn open(key: &str, sealed: &Bytes) -> Option<Bytes> {
    let header = sealed.get(..HEADER_BYTES)?;
    let stored = u32::from_le_bytes(header[4..].try_into().ok()?);
    let value = sealed.slice(HEADER_BYTES..);
    (header.starts_with(MAGIC) && stored == checksum(key, &value)).then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_intact_values_open() {
        let sealed = seal("key", b"value");
        assert_eq!(open("key", &sealed).as_deref(), Some(&b"value"[..]));
        assert_eq!(open("kez", &sealed), None);
        assert_eq!(open("key", &seal("key", b"")).as_deref(), Some(&b""[..]));
        for len in 0..sealed.len() {
            assert_eq!(open("key", &sealed.slice(..len)), None, "cut to {len}");
        }
        for byte in 0..sealed.len() {
            let mut damaged = sealed.to_vec();
            damaged[byte] ^= 0x10;
            assert_eq!(open("key", &damaged.into()), None, "byte {byte}");
        }
    }
}
