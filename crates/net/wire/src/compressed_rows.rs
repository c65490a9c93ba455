//! Compression of the rows in the answers of ingesters.
//!
//! The gRPC client asks for it and undoes it, so its callers and their memory limits see only plain rows. An ingester
//! compresses on the worker that has encoded the rows. Calls within a process do not ask.

use bytes::Bytes;
use skald_replica::compression;

use crate::RpcError;

/// Fewer bytes fit in one packet anyway.
const PLAIN_BYTES_MIN: usize = 256;
/// Limit on the rows of a compressed part, which is decompressed on a thread of the runtime. Only huge rows exceed it.
const PLAIN_BYTES_MAX: usize = 4 << 20;

/// Returns the fields `rows` and `plain_bytes` of a part with the encoded `rows`. CPU-bound if it `may_compress`.
pub fn pack_rows(rows: Bytes, may_compress: bool) -> (Bytes, u32) {
    if !may_compress || !(PLAIN_BYTES_MIN..=PLAIN_BYTES_MAX).contains(&rows.len()) {
        return (rows, 0);
    }
    let mut compressed = Vec::new();
    compression::compress(&[&rows], &mut compressed);
    if compressed.len() < rows.len() { (compressed.into(), rows.len() as u32) } else { (rows, 0) }
}

/// Reverses [`pack_rows`].
pub(crate) fn unpack_rows(rows: Bytes, plain_bytes: u32) -> Result<Bytes, RpcError> {
    let plain = match plain_bytes as usize {
        0 => Some(rows),
        len @ ..=PLAIN_BYTES_MAX => compression::decompress(&rows, len),
        _ => None,
    };
    plain.ok_or_else(|| RpcError::Internal("malformed compressed rows".into()))
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    fn text(len: usize) -> Bytes {
        b"level=info msg=served ".iter().copied().cycle().take(len).collect()
    }

    #[test]
    fn rows_are_compressed_on_request_if_that_pays() {
        let noise: Bytes = (0..1000_u64).flat_map(|n| xxh3_64(&n.to_le_bytes()).to_le_bytes()).collect();
        for (rows, may_compress, is_compressed) in [
            (text(0), true, false),
            (text(PLAIN_BYTES_MIN), true, true),
            (text(10_000), false, false),
            (text(PLAIN_BYTES_MAX), true, true),
            (text(PLAIN_BYTES_MAX + 1), true, false),
            (noise, true, false),
        ] {
            let (packed, plain_bytes) = pack_rows(rows.clone(), may_compress);
            assert_eq!((plain_bytes > 0, packed.len() < rows.len()), (is_compressed, is_compressed), "{}", rows.len());
            assert!(unpack_rows(packed, plain_bytes).unwrap() == rows, "{}", rows.len());
        }
    }

    #[test]
    fn a_wrong_size_or_a_cut_is_an_error() {
        let (packed, plain_bytes) = pack_rows(text(10_000), true);
        for wrong in [1, plain_bytes - 1, plain_bytes + 1, u32::MAX] {
            assert!(unpack_rows(packed.clone(), wrong).is_err(), "{wrong}");
        }
        for end in 0..packed.len() {
            assert!(unpack_rows(packed.slice(..end), plain_bytes).is_err(), "cut at {end}");
        }
    }
}
