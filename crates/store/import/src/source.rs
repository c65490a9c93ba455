//! Loki's side of an import: its periods, their stores, and its delete requests.

mod bucket;
mod tables;

use std::{collections::HashMap, io::Cursor};

use skald_limits::LimitsTable;
use skald_loki_bucket::{ChunkRef, DAY_MS, FormatError, LokiDelete, Naming, Period, read_delete_requests, unpack_file};
use skald_model::TenantId;
use skald_runtime::blocking;

use crate::error::{ImportError, Result};
pub use bucket::Bucket;
pub(crate) use bucket::{Absent, Client};
pub(crate) use tables::{Table, list_tables};

/// Limit of the unpacked file of delete requests, which is held in memory.
const DELETES_BYTES_MAX: usize = 128 << 20;

/// Loki writes one of these files, or the first as a backup of the second.
const DELETES_FILES: [&str; 2] = ["delete_requests.gz", "delete_requests.sqlite.gz"];

/// Age difference beyond which the older file is left over from an earlier configuration, and may list requests that
/// have since been cancelled. Loki uploads changed files every five minutes.
const DELETES_LAG_MS_MAX: i64 = 15 * 60 * 1000;

/// One of Loki's stores.
#[derive(Clone)]
pub struct Location {
    /// Its objects.
    pub bucket: Bucket,
    /// Their key layout.
    pub naming: Naming,
}

/// The data of a Loki cluster.
#[derive(Clone)]
pub struct Source {
    /// Schema periods in ascending order, each with its store.
    pub periods: Vec<(Period, Location)>,
    /// Store and directory of the delete requests. `None` ignores them.
    pub deletes: Option<(Location, String)>,
    /// Loki's retention. `None` if it keeps everything.
    pub retention: Option<LimitsTable>,
}

impl Source {
    /// Number of the period in which a chunk starts. It decides the chunk's store and key.
    pub(crate) fn period_of(&self, chunk: &ChunkRef) -> usize {
        let day = chunk.from_ms.div_euclid(DAY_MS);
        self.periods.partition_point(|(period, _)| period.first_day <= day).saturating_sub(1)
    }

    /// Store of a chunk. Chunks are found through the tables of periods, so there is a period.
    pub(crate) fn bucket(&self, chunk: &ChunkRef) -> &Bucket {
        &self.periods[self.period_of(chunk)].1.bucket
    }

    pub(crate) fn key(&self, tenant: &TenantId, chunk: &ChunkRef) -> String {
        let (period, location) = &self.periods[self.period_of(chunk)];
        location.naming.chunk_key(tenant.as_str(), chunk, period.schema)
    }

    /// Reads the delete requests, by tenant.
    pub(crate) async fn read_deletes(&self, client: &Client) -> Result<HashMap<String, Vec<LokiDelete>>> {
        let mut by_tenant: HashMap<_, Vec<_>> = HashMap::new();
        let Some((Location { bucket, naming }, directory)) = &self.deletes else { return Ok(by_tenant) };
        let directory = format!("{}{directory}", naming.prefix);
        let mut files = client.list_all(bucket, &directory).await?;
        files.retain(|file| DELETES_FILES.iter().any(|name| file.key.strip_prefix(&directory) == Some(name)));
        let newest_ms = files.iter().map(|file| file.modified_ms).max().unwrap_or_default();
        for file in files.iter().filter(|file| file.modified_ms >= newest_ms - DELETES_LAG_MS_MAX) {
            let packed = client.get(bucket, &file.key).await?;
            let packed = packed.ok_or_else(|| {
                ImportError::Deletes(format!(
                    "{} disappeared from Loki's bucket after it was listed; run the import again",
                    file.key
                ))
            })?;
            let requests = blocking(move || parse_deletes(&packed)).await?;
            let damaged = |error| ImportError::Deletes(format!("{}: {error} (see --ignore-delete-requests)", file.key));
            for request in requests.map_err(damaged)? {
                by_tenant.entry(request.tenant.clone()).or_default().push(request);
            }
        }
        Ok(by_tenant)
    }
}

fn parse_deletes(packed: &[u8]) -> Result<Vec<LokiDelete>, FormatError> {
    // A slice rejects writes beyond its end, and its untouched pages take no memory.
    let mut buffer = vec![0; DELETES_BYTES_MAX];
    let mut file = Cursor::new(&mut buffer[..]);
    unpack_file(packed, &mut file).map_err(|error| match error {
        FormatError::Io(_) => FormatError::TooLarge("the unpacked file", DELETES_BYTES_MAX as u64),
        other => other,
    })?;
    let len = file.position() as usize;
    read_delete_requests(Cursor::new(&buffer[..len]))
}
