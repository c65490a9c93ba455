//! Length-prefixed records in temporary files.

use std::io::{self, Read, Write};

use skald_model::TenantId;

/// Error for a temporary file whose content has changed.
pub(crate) fn corrupt() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "its content has changed")
}

/// Writes a record and returns the number of bytes written.
pub(crate) fn write_record(out: &mut impl Write, record: &[u8]) -> io::Result<u64> {
    out.write_all(&u32::try_from(record.len()).map_err(io::Error::other)?.to_le_bytes())?;
    out.write_all(record)?;
    Ok(4 + record.len() as u64)
}

pub(crate) fn read_record(input: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut len = [0; 4];
    input.read_exact(&mut len)?;
    let mut record = vec![0; u32::from_le_bytes(len) as usize];
    input.read_exact(&mut record)?;
    Ok(record)
}

/// A sort key that orders by tenant, then by `rest`.
pub(crate) fn tenant_key(tenant: &TenantId, rest: &[u8]) -> Vec<u8> {
    [tenant.as_str().as_bytes(), &[0], rest].concat()
}

/// The tenant of a key from [`tenant_key`].
pub(crate) fn key_tenant(key: &[u8]) -> io::Result<TenantId> {
    let name = key.split(|&byte| byte == 0).next().and_then(|name| str::from_utf8(name).ok());
    name.and_then(|name| TenantId::new(name).ok()).ok_or_else(corrupt)
}
