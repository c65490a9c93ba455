//! The journal: records in Skald's bucket of the chunk parts that have been imported.
//!
//! A record is written after the commit that it describes. A lost or damaged record therefore only causes its chunks to
//! be read again, and their rows are then found to be present. Layout: `docs/format/import.md`.

use std::{collections::BTreeMap, io, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, stream};
use skald_model::{
    TenantId, Timestamp, Writer,
    varint::{self, Reader},
};
use skald_runtime::blocking;

use crate::{
    context::Context,
    error::{ImportError, Result},
    part::ChunkPart,
    records::{corrupt, key_tenant, tenant_key},
    report::{Amount, Event},
    retry::retry,
    sort::Sorter,
};

/// Magic and version.
const HEADER: &[u8] = b"SKALDIMP\x01";

/// Records read concurrently. Each has at most a few megabytes.
const READS_MAX: usize = 8;

/// First byte of the sort values that [`load`] adds.
pub(crate) const IMPORTED_TAG: u8 = 0;

/// The parts that one commit covers, by tenant.
pub(crate) type Record = BTreeMap<TenantId, Vec<ChunkPart>>;

/// Stores the record of commit `sequence` of `writer`.
pub(crate) async fn write(context: &Context, day: i64, writer: &Writer, sequence: u64, record: &Record) -> Result<()> {
    let (key, bytes) = (format!("{}{writer}-{sequence}", prefix(day)), encode(record));
    let store = context.destination.catalog.store();
    retry(async || store.put(&key, bytes.clone()).await).await.map_err(ImportError::destination)
}

/// Adds the imported parts of `day` to `sorter`, keyed by tenant and fingerprint.
pub(crate) async fn load(context: &Arc<Context>, day: i64, mut sorter: Sorter) -> Result<Sorter> {
    let catalog = &context.destination.catalog;
    let listed = retry(async || catalog.list_all(&prefix(day)).await).await?;
    let reads = listed.into_iter().map(async |object| {
        let bytes = retry(async || catalog.store().get(&object.key).await).await;
        (object.key, bytes)
    });
    let mut records = stream::iter(reads).buffered(READS_MAX);
    while let Some((key, bytes)) = records.next().await {
        let (bytes, context) = (bytes.map_err(ImportError::destination)?, context.clone());
        sorter = blocking(move || add_record(&context, &key, &bytes, sorter)).await??;
    }
    Ok(sorter)
}

fn add_record(context: &Context, key: &str, bytes: &[u8], mut sorter: Sorter) -> io::Result<Sorter> {
    let Some(record) = decode(bytes) else {
        context.emit(Event::Notice(format!("{key} in Skald's bucket is unreadable, so its chunks are read again")));
        return Ok(sorter);
    };
    for (tenant, parts) in record.iter().filter(|(tenant, _)| context.settings.includes(tenant.as_str())) {
        for parts in parts.chunk_by(|a, b| a.chunk.fingerprint == b.chunk.fingerprint) {
            let mut value = vec![IMPORTED_TAG];
            parts.iter().for_each(|part| part.encode(&mut value));
            sorter.push(tenant_key(tenant, &parts[0].chunk.fingerprint.to_be_bytes()), value)?;
        }
    }
    Ok(sorter)
}

/// Sums the imported parts of `day` by tenant.
pub(crate) async fn totals(context: &Arc<Context>, day: i64) -> Result<BTreeMap<TenantId, Amount>> {
    let sorter = load(context, day, context.sorter()).await?;
    Ok(blocking(move || sum(sorter)).await??)
}

fn sum(sorter: Sorter) -> io::Result<BTreeMap<TenantId, Amount>> {
    let (mut sorted, mut totals) = (sorter.finish()?, BTreeMap::<_, Amount>::new());
    while let Some((key, values)) = sorted.next_group()? {
        let mut parts = Vec::new();
        for value in &values {
            parts.extend(ChunkPart::decode_all(&mut Reader::new(&value[1..])).ok_or_else(corrupt)?);
        }
        parts.sort_unstable_by_key(|part| (part.chunk, part.times.0, std::cmp::Reverse(part.times.1)));
        let mut stream = Amount::default();
        for parts in parts.chunk_by(|a, b| a.chunk == b.chunk) {
            let mut counted_to = Timestamp::MIN;
            for part in parts {
                // Concurrent importers and rechecks record a part more than once.
                if part.times.0 >= counted_to {
                    stream += Amount { streams: 0, lines: part.lines, bytes: part.bytes };
                    counted_to = part.times.1;
                }
            }
        }
        *totals.entry(key_tenant(&key)?).or_default() += Amount { streams: (stream.lines > 0).into(), ..stream };
    }
    Ok(totals)
}

fn prefix(day: i64) -> String {
    format!("import/loki/{day}/")
}

fn encode(record: &Record) -> Bytes {
    let mut out = HEADER.to_vec();
    for (tenant, parts) in record {
        varint::put_bytes(&mut out, tenant.as_str().as_bytes());
        varint::put_u64(&mut out, parts.len() as u64);
        parts.iter().for_each(|part| part.encode(&mut out));
    }
    out.extend(crc32fast::hash(&out).to_le_bytes());
    out.into()
}

fn decode(bytes: &[u8]) -> Option<Record> {
    let (sealed, checksum) = bytes.split_last_chunk()?;
    let body = sealed.strip_prefix(HEADER)?;
    if crc32fast::hash(sealed) != u32::from_le_bytes(*checksum) {
        return None;
    }
    let (mut reader, mut record) = (Reader::new(body), Record::new());
    while reader.remaining() > 0 {
        let tenant = TenantId::new(reader.str()?).ok()?;
        record.insert(tenant, (0..reader.count()?).map(|_| ChunkPart::decode(&mut reader)).collect::<Option<_>>()?);
    }
    Some(record)
}

#[cfg(test)]
mod tests {
    use skald_loki_bucket::ChunkRef;

    use super::*;

    #[test]
    fn the_layout_is_stable_and_damage_is_detected() {
        let chunk = ChunkRef { fingerprint: 1, from_ms: 2, through_ms: 3, checksum: 4 };
        let part = ChunkPart { chunk, times: (Timestamp(5), Timestamp(6)), lines: 7, bytes: 8 };
        let record = Record::from([(TenantId::new("t").unwrap(), vec![part])]);
        let bytes = encode(&record);
        assert_eq!(&bytes[..bytes.len() - 4], b"SKALDIMP\x01\x01t\x01\x01\x04\x06\x04\x0a\x0c\x07\x08");
        assert_eq!(decode(&bytes), Some(record));
        for at in 0..bytes.len() {
            let mut changed = bytes.to_vec();
            changed[at] ^= 1;
            assert_eq!((decode(&changed), decode(&bytes[..at])), (None, None));
        }
    }
}
