//! Writes as many sections and streams as 1 TB a day has. The sections have few rows, but the catalog lists them with their
//! real sizes, so that compactors and queriers treat them as large.

use std::{
    fs,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    ops::Range,
    path::Path,
    sync::Arc,
};

use anyhow::{Context, Result};
use skald_blob::{BlobStore, MemoryStore};
use skald_catalog::{Catalog, Change, CommitId, Content, Entry, SHARD_ZERO, WINDOW_NS, keys};
use skald_model::{CommitVector, DETECTED_LEVEL, Labels, Rows, RowsBuilder, TenantId, Timestamp};
use skald_segment::{Level, ObjectWriter, SectionEntry, SectionKey, WriterOptions};

pub(super) const TENANT: &str = "fake";

const SECOND_NS: i64 = 1_000_000_000;
/// Each 20 minutes have this many sections, with 240 streams each.
const SECTIONS: usize = 42;
const SECTION_STREAMS: usize = 240;
const SECTION_SECONDS: i64 = 1200;
/// The pages of 1 MiB that a section has.
const SECTION_PAGES: usize = 315;
const SERVICE_STREAMS: usize = 48;
const LEVELS: [&str; 3] = ["info", "warn", "error"];

/// Fills the filesystem store in `directory` with the `seconds`. Returns the number of sections. With `page_bytes`,
/// they have as many pages as real ones, of that size and with text filters.
pub(super) async fn fill(directory: &Path, seconds: Range<i64>, page_bytes: Option<usize>) -> Result<usize> {
    let now = Timestamp(seconds.end * SECOND_NS);
    let mut streams: Vec<Labels> = (0..SECTIONS * SECTION_STREAMS).map(stream).collect();
    streams.sort();
    let mut added = Vec::new();
    for start in seconds.step_by(SECTION_SECONDS as usize) {
        for (number, streams) in streams.chunks(SECTION_STREAMS).enumerate() {
            let options = WriterOptions { histogram: true, ..WriterOptions::default() };
            let (object, entry) = match page_bytes {
                None => section(&counted_rows(streams, start), start, options)?,
                Some(page_bytes) => {
                    let options = WriterOptions { page_bytes, ..WriterOptions::complete(true) };
                    section(&searched_rows(streams, start, number, page_bytes), start, options)?
                }
            };
            let key = keys::segment_key(SHARD_ZERO, now, added.len() as u128);
            write(directory, &key, &object)?;
            added.push(Entry::new(
                key.into(),
                SectionEntry { raw_bytes: 330_000_000, stored_bytes: 48_000_000, ..entry },
            ));
        }
    }
    let count = added.len();
    let store = Arc::new(MemoryStore::new());
    let catalog = Catalog::new(store.clone(), SHARD_ZERO);
    catalog.commit(&Content::genesis(SHARD_ZERO), CommitId(1), now, Change { added, ..Change::default() }).await?;
    for meta in catalog.list_all("").await? {
        write(directory, &meta.key, &store.get(&meta.key).await?)?;
    }
    Ok(count)
}

fn stream(number: usize) -> Labels {
    let service = format!("service-{}", number / SERVICE_STREAMS);
    let pod = format!("{service}-{:08x}", (number as u32).wrapping_mul(0x9e37_79b9));
    let node = format!("node-{}", number % 200);
    Labels::from_pairs([
        ("cluster", "eu"),
        ("node", node.as_str()),
        ("pod", pod.as_str()),
        ("service_name", service.as_str()),
    ])
}

/// Returns the identifier in a `row` of the section `number` among those from the second `start` on.
pub(super) fn identifier(start: i64, number: usize, row: u64) -> String {
    let hash = |half: u8| BuildHasherDefault::<DefaultHasher>::default().hash_one((start, number, row, half));
    format!("{:016x}{:016x}", hash(0), hash(1))
}

/// Returns lines with an identifier each, which fill the pages of a section from the second `start` on.
fn searched_rows(streams: &[Labels], start: i64, number: usize, page_bytes: usize) -> Rows {
    let line = |row: u64| {
        let (id, status) = (identifier(start, number, row), [200, 200, 404][row as usize % 3]);
        let took = 100 + row * 7919 % 900;
        format!(
            r#"{{"level":"info","msg":"request completed","method":"GET","path":"/api/v1/items","status":{status},"took_ms":{took},"trace_id":"{id}"}}"#
        )
    };
    let count = (SECTION_PAGES * page_bytes.div_ceil(line(0).len())) as u64;
    let stream_rows = count.div_ceil(streams.len() as u64);
    let mut rows = RowsBuilder::new();
    for row in 0..count {
        let offset_ns = SECTION_SECONDS * SECOND_NS / stream_rows as i64 * (row % stream_rows) as i64;
        let at = Timestamp(start * SECOND_NS + offset_ns);
        rows.push(
            &streams[(row / stream_rows) as usize],
            at,
            0,
            line(row).as_bytes(),
            [(DETECTED_LEVEL, &b"info"[..])],
        );
    }
    rows.finish()
}

/// Returns rows from the second `start` on. Each service has some of every level in every minute.
fn counted_rows(streams: &[Labels], start: i64) -> Rows {
    let mut rows = RowsBuilder::new();
    for (number, labels) in streams.iter().enumerate() {
        for quarter in 0..4 {
            let second = start + quarter * 300 + number as i64 % 5 * 60 + 1;
            let level = LEVELS[(number + quarter as usize) % LEVELS.len()];
            rows.push(labels, Timestamp(second * SECOND_NS), 0, b"a line", [(DETECTED_LEVEL, level.as_bytes())]);
        }
    }
    rows.finish()
}

/// Encodes an object with one section of `rows` from the second `start` on.
fn section(rows: &Rows, start: i64, options: WriterOptions) -> Result<(Vec<u8>, SectionEntry)> {
    let window = start * SECOND_NS / WINDOW_NS;
    let tenant = TenantId::new(TENANT)?;
    let key = SectionKey {
        shard: SHARD_ZERO,
        tenant,
        window_start: Timestamp(window * WINDOW_NS),
        window_len: WINDOW_NS as u64,
    };
    let mut writer = ObjectWriter::new(Vec::new(), options)?;
    writer.begin_section(key, Level::FOLDED, window as u128, CommitVector::new())?;
    writer.push(rows)?;
    let (object, mut directory) = writer.finish(None)?;
    Ok((object, directory.sections.remove(0)))
}

fn write(directory: &Path, key: &str, bytes: &[u8]) -> Result<()> {
    let path = directory.join("objects").join(key);
    fs::create_dir_all(path.parent().unwrap_or(directory))?;
    fs::write(&path, bytes).with_context(|| format!("writing {}", path.display()))
}
