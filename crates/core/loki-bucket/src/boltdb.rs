//! Index files of boltdb-shipper periods.
//!
//! Only the rows that name chunks are read. Labels come from the chunks themselves ([`crate::chunk_labels`]).

use std::io::{self, Read, Seek};

use crate::{ChunkRef, FormatError, bbolt, primitives::BoundedFile};

/// Marker of the rows that map a series to a chunk.
const CHUNK_ROW: &[u8] = b"3";

/// Calls `visit` with tenant and chunk for each chunk row of an unpacked boltdb-shipper file.
///
/// # Errors
/// At the first damaged page, or the first error of `visit`. Earlier rows have been visited.
pub fn read_boltdb(
    file: impl Read + Seek,
    mut visit: impl FnMut(&str, ChunkRef) -> io::Result<()>,
) -> Result<(), FormatError> {
    bbolt::for_each_pair(BoundedFile::new(file)?, &mut |key, _| {
        let fields: Vec<&[u8]> = key.splitn(7, |&byte| byte == 0).collect();
        let [_series, _through, [], name, CHUNK_ROW, []] = fields[..] else { return Ok(()) };
        let parsed = str::from_utf8(name).ok().and_then(ChunkRef::parse);
        let (tenant, chunk) = parsed.ok_or(FormatError::Malformed("chunk name"))?;
        Ok(visit(tenant, chunk)?)
    })
}
