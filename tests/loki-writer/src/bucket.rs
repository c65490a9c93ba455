//! A whole bucket with one schema period.

use std::{collections::BTreeMap, fs, path::Path};

use base64::{Engine, engine::general_purpose::STANDARD};
use xxhash_rust::xxh64::xxh64;

use crate::{Entry, Reference, Series, bbolt, chunk, compress, crc, tsdb};

const DAY_MS: i64 = 86_400_000;

/// Kind of store, which decides how chunk keys are spelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    /// Base64 names.
    Filesystem,
    /// Plain names.
    S3,
    /// Plain names.
    Gcs,
    /// Names with `-` for `:`.
    Azure,
}

/// Formats that a bucket is written in.
#[derive(Clone, Copy, Debug)]
pub struct Format {
    /// Kind of store.
    pub store: Store,
    /// Schema version.
    pub schema: u32,
    /// TSDB version, or `None` for boltdb-shipper.
    pub tsdb_version: Option<u8>,
    /// Chunk data version.
    pub chunk_version: u8,
    /// Number of the codec.
    pub codec: u8,
}

impl Format {
    /// Schema v13 with snappy.
    pub const fn v13(store: Store) -> Self {
        Self { store, schema: 13, tsdb_version: Some(3), chunk_version: 4, codec: 4 }
    }
}

/// A bucket under construction.
#[derive(Clone, Debug)]
pub struct Bucket {
    /// Objects by key.
    pub objects: BTreeMap<String, Vec<u8>>,
    /// Formats of the next objects.
    pub format: Format,
    /// Chunks that no index file lists yet, by day, tenant and fingerprint.
    unlisted: BTreeMap<i64, BTreeMap<(String, u64), Series>>,
    deletes: Vec<(Vec<u8>, Vec<u8>)>,
}

impl Bucket {
    /// An empty bucket.
    pub fn new(format: Format) -> Self {
        Self { objects: BTreeMap::new(), format, unlisted: BTreeMap::new(), deletes: Vec::new() }
    }

    /// The `schema_config` block of Loki's configuration.
    pub fn schema_config(&self) -> String {
        let Format { store, schema, tsdb_version, .. } = self.format;
        let index = if tsdb_version.is_some() { "tsdb" } else { "boltdb-shipper" };
        let store = format!("{store:?}").to_lowercase();
        format!(
            "schema_config:\n  configs:\n    - {{from: 2020-01-01, store: {index}, object_store: {store}, \
             schema: v{schema}, index: {{prefix: index_, period: 24h}}}}\n"
        )
    }

    /// Adds a chunk and returns its key. It is unlisted until the next [`Bucket::index`].
    pub fn chunk(&mut self, tenant: &str, labels: &[(&str, &str)], entries: &[Entry]) -> String {
        let object = chunk(self.format.chunk_version, self.format.codec, labels, entries);
        let times = || entries.iter().map(|entry| entry.timestamp);
        let reference = Reference {
            from_ms: times().min().unwrap() / 1_000_000,
            through_ms: (times().max().unwrap() + 999_999) / 1_000_000,
            kibibytes: (entries.iter().map(|entry| entry.line.len()).sum::<usize>() as u32 + 512) / 1024,
            entries: entries.len() as u32,
            checksum: crc(&object),
        };
        let fingerprint = xxh64(format!("{labels:?}").as_bytes(), 0);
        for day in reference.from_ms / DAY_MS..=reference.through_ms / DAY_MS {
            let labels = labels.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
            let series = self.unlisted.entry(day).or_default().entry((tenant.to_owned(), fingerprint));
            series.or_insert(Series { fingerprint, labels, chunks: Vec::new() }).chunks.push(reference);
        }
        let name = self.chunk_name(tenant, fingerprint, &reference);
        let key = match (self.format.store, name.rsplit_once('/')) {
            (Store::Filesystem, Some((stream, name))) if self.format.schema >= 12 => {
                format!("{stream}/{}", STANDARD.encode(name))
            }
            (Store::Filesystem, _) => STANDARD.encode(name),
            (Store::Azure, _) => name.replace(':', "-"),
            (Store::S3 | Store::Gcs, _) => name,
        };
        self.objects.insert(key.clone(), object);
        key
    }

    /// Lists all unlisted chunks in new index files: one for each day, or if `compacted` for each day and tenant.
    pub fn index(&mut self, compacted: bool) {
        let mut files: BTreeMap<String, Vec<(String, Series)>> = BTreeMap::new();
        for (day, series) in std::mem::take(&mut self.unlisted) {
            for ((tenant, _), mut series) in series {
                let directory = if compacted { format!("{tenant}/") } else { String::new() };
                series.labels.extend((!compacted).then(|| ("__loki_tenant__".to_owned(), tenant.clone())));
                files.entry(format!("index/index_{day}/{directory}")).or_default().push((tenant, series));
            }
        }
        for (directory, series) in files {
            let (suffix, file) = match self.format.tsdb_version {
                Some(version) => (".tsdb", tsdb(version, &series.into_iter().map(|(_, s)| s).collect::<Vec<_>>())),
                None => ("", self.boltdb(&series)),
            };
            self.objects.insert(format!("{directory}{:x}{suffix}.gz", xxh64(&file, 0)), compress(1, &file));
        }
    }

    /// Adds a delete request for the lines of `query` in `from_ms..=through_ms`.
    pub fn delete(&mut self, tenant: &str, query: &str, from_ms: i64, through_ms: i64) {
        let id = self.deletes.len();
        self.deletes.push((format!("1\0{tenant}:{id}").into(), "received".into()));
        self.deletes.push((format!("2:{tenant}:{id}\x001:{from_ms:x}:{through_ms:x}").into(), query.into()));
        self.objects.insert("index/delete_requests/delete_requests.gz".to_owned(), compress(1, &bbolt(&self.deletes)));
    }

    /// Writes all objects as files below `directory`.
    pub fn write_to(&self, directory: &Path) {
        for (key, object) in &self.objects {
            let path = directory.join(key);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, object).unwrap();
        }
    }

    fn chunk_name(&self, tenant: &str, fingerprint: u64, chunk: &Reference) -> String {
        let separator = if self.format.schema >= 12 { '/' } else { ':' };
        format!("{tenant}/{fingerprint:x}{separator}{:x}:{:x}:{:x}", chunk.from_ms, chunk.through_ms, chunk.checksum)
    }

    fn boltdb(&self, series: &[(String, Series)]) -> Vec<u8> {
        let mut rows = Vec::new();
        for (tenant, Series { fingerprint, chunks, .. }) in series {
            rows.push((format!("{tenant}:d1:logs:app\0hash\0{fingerprint}\0\x008\0").into(), "value".into()));
            for chunk in chunks {
                let name = self.chunk_name(tenant, *fingerprint, chunk);
                rows.push((format!("{tenant}:d1:{fingerprint}\x0000000000\0\0{name}\x003\0").into(), Vec::new()));
            }
        }
        bbolt(&rows)
    }
}
