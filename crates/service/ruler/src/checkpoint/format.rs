//! The bytes of a checkpoint, specified in `docs/format/rules.md`.

use std::{
    io::{self, BufReader, BufWriter, Read},
    sync::Arc,
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skald_model::TenantId;
use skald_runtime::blocking;

use super::table::{Entries, Entry, Table};
use crate::rules::GroupKey;

/// Maximum size of an uncompressed checkpoint: about a million alerts.
const JSON_BYTES_MAX: u64 = 1 << 30;

#[derive(Serialize, Deserialize)]
struct Record {
    tenant: String,
    namespace: String,
    group: String,
    entry: Entry,
}

impl Record {
    fn new((key, entry): (GroupKey, Entry)) -> Self {
        Self { tenant: key.tenant.to_string(), namespace: key.namespace, group: key.group, entry }
    }
}

/// Encodes a checkpoint.
pub(crate) async fn encode(entries: Entries) -> io::Result<Bytes> {
    let encoded = blocking(move || {
        let records: Vec<Record> = entries.into_iter().map(Record::new).collect();
        let mut json = BufWriter::new(snap::write::FrameEncoder::new(Vec::new()));
        serde_json::to_writer(&mut json, &records)?;
        let encoder = json.into_inner().map_err(|error| error.into_error())?;
        encoder.into_inner().map_err(|error| error.into_error())
    });
    Ok(encoded.await??.into())
}

/// Decodes a checkpoint and merges it into `table`. Returns its groups, without the removed ones.
///
/// # Errors
/// Of the kind `InvalidData` if it is damaged.
pub(super) async fn merge_into(table: &Arc<Table>, body: Bytes) -> io::Result<Vec<GroupKey>> {
    let table = Arc::clone(table);
    let merged = blocking(move || {
        let entries = decode(&body)?;
        let groups =
            entries.iter().filter(|(_, entry)| entry.definition.is_some()).map(|(key, _)| key.clone()).collect();
        table.merge(entries);
        io::Result::Ok(groups)
    });
    merged.await?.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

fn decode(body: &[u8]) -> io::Result<Entries> {
    let json = BufReader::new(snap::read::FrameDecoder::new(body).take(JSON_BYTES_MAX));
    let mut entries = Entries::new();
    for Record { tenant, namespace, group, entry } in serde_json::from_reader::<_, Vec<Record>>(json)? {
        let tenant = TenantId::new(&tenant).map_err(io::Error::other)?;
        entries.insert(GroupKey { tenant, namespace, group }, entry);
    }
    Ok(entries)
}
