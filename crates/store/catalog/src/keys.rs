//! Object keys. Every key of the catalog is built and parsed here.
//!
//! ```text
//! writers/<writer>                      registration of an ingester's log; created before its first object
//! heads/<writer>                        the last commit of that log
//! ring/<writer>.<stamp>                 ring record of an ingester that may hold unflushed rows
//! log/<writer>/<seq, 20 digits>         flushed object `seq` of a writer, or the SEAL that ends its log
//! losses/<hash, 32 hex>                 loss record, keyed by its subject
//! usage/<day, 6 digits>/<id, 16 hex>    bytes received and read, in increments or merged
//! refusals/<day>/<id>                   refused and dropped lines of today and yesterday, numbered like usage
//! cat/<shard>/r/<!generation, 16 hex>   shard root; complemented, so that the newest is listed first
//! cat/<shard>/p/<hash, 32 hex>          immutable page of entries, keyed by its content
//! deletes/<id, 16 hex>.<event>          lasting record of a delete request
//! deletes/settled-<hash, 16 hex>.<n>    copy `n` of an archive of such records
//! cat/<shard>/q/<hash, 32 hex>          copy of that page
//! cluster/root/<shard>                  copy of the newest root
//! cluster/seals                         archive of the SEALs of retired logs
//! seg/<shard>/<yyyymmdd>/<id>           folded sections; the day is the day of creation
//! sum/<shard>/<hash>/<start>-<length>   summary of a window of the tenant with that hash
//! sum/filters/<shard>/<hash>/<start>/   folder of the window filters of a day of that tenant
//! cluster/clock                         no content; its modification time is the bucket's time
//! cluster/time                          recent readings of that time
//! cluster/retention                     recent retention settings
//! cluster/reserve                       space that a filesystem store keeps for commits
//! cluster/id                            the id that ties volumes to this bucket
//! ```

use skald_model::{Timestamp, Writer};
use skald_segment::SectionKey;

/// A part of the catalog with its own root. Every section records its shard. Only one shard exists so far.
pub type Shard = u32;

/// The only shard of a cluster whose tenants are not sharded.
pub const SHARD_ZERO: Shard = 0;

/// Prefix of the writers' registrations.
pub const WRITERS_PREFIX: &str = "writers/";

/// Key of the registration of `writer`.
pub fn writer_key(writer: &Writer) -> String {
    format!("{WRITERS_PREFIX}{writer}")
}

/// Parses a registration key. Returns `None` for any other key.
pub fn parse_writer_key(key: &str) -> Option<Writer> {
    Writer::new(key.strip_prefix(WRITERS_PREFIX)?)
}

/// Prefix of the writers' watermark records.
pub const WATERMARKS_PREFIX: &str = "heads/";

/// Key of the watermark record of `writer`.
pub fn watermark_key(writer: &Writer) -> String {
    format!("{WATERMARKS_PREFIX}{writer}")
}

/// Parses the key of a watermark record. Returns `None` for any other key.
pub fn parse_watermark_key(key: &str) -> Option<Writer> {
    Writer::new(key.strip_prefix(WATERMARKS_PREFIX)?)
}

/// Prefix of the ingesters' stored ring records.
pub const ROSTER_PREFIX: &str = "ring/";

/// Key of the version `stamp` of the ring record that names `writer`.
pub fn roster_key(writer: &Writer, stamp: u64) -> String {
    format!("{ROSTER_PREFIX}{writer}.{stamp}")
}

/// Parses the output of [`roster_key`]. Returns `None` for any other key.
pub fn parse_roster_key(key: &str) -> Option<(Writer, u64)> {
    let (writer, digits) = key.strip_prefix(ROSTER_PREFIX)?.split_once('.')?;
    // Ring stamps have 63 bits.
    let stamp = digits.parse::<i64>().ok()?.unsigned_abs();
    if stamp.to_string() == digits { Writer::new(writer).map(|writer| (writer, stamp)) } else { None }
}

/// Key of object `seq` in the log of `writer`.
pub fn log_key(writer: &Writer, seq: u64) -> String {
    format!("{LOGS_PREFIX}{writer}/{seq:020}")
}

/// Prefix of all logs.
pub const LOGS_PREFIX: &str = "log/";

/// Parses a log key into writer and sequence number. Returns `None` for any other key.
pub fn parse_log_key(key: &str) -> Option<(Writer, u64)> {
    let (writer, digits) = key.strip_prefix(LOGS_PREFIX)?.split_once('/')?;
    let plain = digits.len() == 20 && digits.bytes().all(|b| b.is_ascii_digit());
    Writer::new(writer).zip(plain.then(|| digits.parse().ok())?)
}

/// Prefix of the loss records.
pub const LOSSES_PREFIX: &str = "losses/";

/// Key of the loss record whose subject has this hash.
pub fn loss_key(hash: u128) -> String {
    format!("{LOSSES_PREFIX}{hash:032x}")
}

/// Whether `key` is that of a loss record.
pub fn is_loss_key(key: &str) -> bool {
    let hash = key.strip_prefix(LOSSES_PREFIX).and_then(|digits| u128::from_str_radix(digits, 16).ok());
    hash.is_some_and(|hash| loss_key(hash) == key)
}

/// Prefix of the tables of usage.
pub const USAGE_PREFIX: &str = "usage/";

/// Prefix of the tables of a `day` since the epoch.
pub fn usage_prefix(day: u32) -> String {
    format!("{USAGE_PREFIX}{day:06}/")
}

/// Key of the table `id` of a `day` since the epoch.
pub fn usage_key(day: u32, id: u64) -> String {
    format!("{}{id:016x}", usage_prefix(day))
}

/// Parses the output of [`usage_key`]. Returns `None` for any other key.
pub fn parse_usage_key(key: &str) -> Option<(u32, u64)> {
    day_and_id(key.strip_prefix(USAGE_PREFIX)?).filter(|&(day, id)| usage_key(day, id) == key)
}

/// Prefix of the tables of refusals.
pub const REFUSALS_PREFIX: &str = "refusals/";

/// Key of the table of refusals `id` of a `day` since the epoch.
pub fn refusals_key(day: u32, id: u64) -> String {
    format!("{REFUSALS_PREFIX}{day:06}/{id:016x}")
}

/// Parses the output of [`refusals_key`]. Returns `None` for any other key.
pub fn parse_refusals_key(key: &str) -> Option<(u32, u64)> {
    day_and_id(key.strip_prefix(REFUSALS_PREFIX)?).filter(|&(day, id)| refusals_key(day, id) == key)
}

fn day_and_id(text: &str) -> Option<(u32, u64)> {
    let (day, id) = text.split_once('/')?;
    day.parse().ok().zip(u64::from_str_radix(id, 16).ok())
}

/// Prefix of the roots of `shard`.
pub fn roots_prefix(shard: Shard) -> String {
    format!("cat/{shard}/r/")
}

/// Key of the root `generation` of `shard`. The newest root sorts first.
pub fn root_key(shard: Shard, generation: u64) -> String {
    format!("cat/{shard}/r/{:016x}", !generation)
}

/// Parses a root key of `shard` into its generation. Returns `None` for any other key.
pub fn parse_root_key(shard: Shard, key: &str) -> Option<u64> {
    let digits = key.strip_prefix(&roots_prefix(shard))?;
    let plain = digits.len() == 16 && digits.bytes().all(|b| b.is_ascii_hexdigit() && !b.is_ascii_uppercase());
    plain.then(|| u64::from_str_radix(digits, 16).ok().map(|complement| !complement))?
}

/// Prefix of the records of the [`DeleteLedger`](crate::DeleteLedger).
pub const DELETES_PREFIX: &str = "deletes/";

/// Prefix of the pages of `shard`.
pub fn pages_prefix(shard: Shard) -> String {
    format!("cat/{shard}/p/")
}

/// Key of the page with the content hash `hash`.
pub fn page_key(shard: Shard, hash: u128) -> String {
    format!("{}{hash:032x}", pages_prefix(shard))
}

/// Key of the copy of the page with the content hash `hash`.
pub fn page_copy_key(shard: Shard, hash: u128) -> String {
    format!("cat/{shard}/q/{hash:032x}")
}

/// Parses a page key of any shard into shard and content hash. Returns `None` for any other key.
pub fn parse_page_key(key: &str) -> Option<(Shard, u128)> {
    let (shard, digits) = key.strip_prefix("cat/")?.split_once("/p/")?;
    shard.parse().ok().zip(u128::from_str_radix(digits, 16).ok())
}

/// Key of the copy of the newest root. It lies outside `cat/`, so that it survives the deletion of that prefix.
pub fn root_copy_key(shard: Shard) -> String {
    format!("cluster/root/{shard}")
}

/// Prefix of all folded objects of `shard`.
pub fn all_segments_prefix(shard: Shard) -> String {
    format!("seg/{shard}/")
}

/// Prefix of the folded objects created on the UTC day of `at`.
pub fn segments_prefix(shard: Shard, at: Timestamp) -> String {
    format!("{}{}/", all_segments_prefix(shard), day(at))
}

/// Prefix of the summaries of all shards.
pub const SUMMARIES_PREFIX: &str = "sum/";

/// Key of the summary of `window`.
pub fn summary_key(window: &SectionKey) -> String {
    format!("{SUMMARIES_PREFIX}{}/{}-{}", tenant_folder(window), window.window_start.0, window.window_len)
}

/// Prefix of all window filters. It lies within that of the summaries, so that a compactor which does not keep them deletes them.
pub const FILTERS_PREFIX: &str = "sum/filters/";

/// Prefix of the window filters of a `day`, which [`day_of`](crate::day_of) returns.
pub fn filters_folder(day: &SectionKey) -> String {
    format!("{FILTERS_PREFIX}{}/{}/", tenant_folder(day), day.window_start.0)
}

/// Whether `prefix` has the form of a [`filters_folder`].
pub fn is_filters_folder(prefix: &str) -> bool {
    prefix.strip_prefix(FILTERS_PREFIX).is_some_and(|rest| rest.ends_with('/') && rest.matches('/').count() == 3)
}

fn tenant_folder(window: &SectionKey) -> String {
    // Tenants may have characters that keys must not, and differ only in case.
    let tenant = xxhash_rust::xxh3::xxh3_128(window.tenant.as_str().as_bytes());
    format!("{}/{tenant:032x}", window.shard)
}

/// Key of an object that is overwritten with the same bytes to read the bucket's clock from its modification time.
pub const CLOCK_KEY: &str = "cluster/clock";

/// Key of the [`TimeRecord`](crate::TimeRecord).
pub const TIME_KEY: &str = "cluster/time";

/// Key of the [retention record](crate::Catalog::retention_record).
pub const RETENTION_KEY: &str = "cluster/retention";

/// Key of an object that is deleted to make room for commits on a full disk.
pub const RESERVE_KEY: &str = "cluster/reserve";

/// Key of the cluster id.
pub const CLUSTER_KEY: &str = "cluster/id";

/// Key of the archive of SEALs.
pub const SEALS_KEY: &str = "cluster/seals";

/// Key of the marker of an unfinished restore from a backup. Servers do not start while it exists.
pub const RESTORE_KEY: &str = "cluster/restore";

/// Key of a new folded object created at `now`.
///
/// Keys sort by creation time and include 80 bits of `random`, so that two compactors never write the same key.
pub fn segment_key(shard: Shard, now: Timestamp, random: u128) -> String {
    let millis = now.as_millis().max(0) as u128;
    let id = (millis << 80) | (random & ((1 << 80) - 1));
    format!("{}{}", segments_prefix(shard, now), base32(id))
}

/// Parses the creation time from the key of a folded object. Returns `None` for any other key.
pub fn created_at(key: &str) -> Option<Timestamp> {
    let id = key.strip_prefix("seg/")?.rsplit('/').next().filter(|id| id.len() == 26)?;
    // The id has 130 bits: two zero bits, the time, and 80 random bits.
    let millis = id.bytes().take(10).try_fold(0i64, |millis, digit| {
        let value = ALPHABET.iter().position(|&candidate| candidate == digit)?;
        Some((millis << 5) | value as i64)
    })?;
    Some(Timestamp::from_millis(millis))
}

/// Whether `key` is that of a flushed or a folded object.
pub fn holds_rows(key: &str) -> bool {
    parse_log_key(key).is_some() || created_at(key).is_some()
}

/// Crockford's digits.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/// The UTC day of `at` as `yyyymmdd`.
fn day(at: Timestamp) -> String {
    let at = jiff::Timestamp::from_nanosecond(i128::from(at.0)).expect("every i64 of nanoseconds is in jiff's range");
    at.strftime("%Y%m%d").to_string()
}

/// The low 130 bits of `id` as 26 characters of Crockford's alphabet, highest first.
fn base32(id: u128) -> String {
    (0..26).rev().map(|digit| char::from(ALPHABET[((id >> (digit * 5)) & 31) as usize])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn writer(id: &str) -> Writer {
        Writer::new(id).expect("valid id")
    }

    #[test]
    fn keys_look_as_documented() {
        let w = writer("ing-1");
        assert_eq!(writer_key(&w), "writers/ing-1");
        assert_eq!(log_key(&w, 42), "log/ing-1/00000000000000000042");
        assert_eq!(root_key(0, 1), "cat/0/r/fffffffffffffffe");
        assert_eq!(page_key(0, 255), "cat/0/p/000000000000000000000000000000ff");
        let at = Timestamp::from_secs(1_795_000_000);
        assert_eq!(segment_key(0, at, 7), "seg/0/20261118/01M7Q5CQG00000000000000007");
        assert!(segment_key(0, at, 7) < segment_key(0, at.saturating_add(2_000_000), 0));
        assert_eq!(created_at(&segment_key(0, at, u128::MAX)), Some(at));
        assert_eq!(created_at("log/ing-1/00000000000000000042"), None);
    }

    #[test]
    fn keys_are_read_back() {
        for generation in [0, 1, 77, u64::MAX] {
            assert_eq!(parse_root_key(0, &root_key(0, generation)), Some(generation));
        }
        assert!(root_key(0, 2) < root_key(0, 1), "the newest comes first");
        for key in ["cat/0/r/", "cat/0/r/+ffffffffffffffe", "cat/0/r/FFFFFFFFFFFFFFFE", "cat/1/r/fffffffffffffffe", "x"]
        {
            assert_eq!(parse_root_key(0, key), None, "{key}");
        }
        for seq in [1, 42, u64::MAX] {
            assert_eq!(parse_log_key(&log_key(&writer("a"), seq)), Some((writer("a"), seq)));
        }
        for key in ["log/a/1", "log/a/", "log//00000000000000000001", "log/a/+0000000000000000001", "writers/a"] {
            assert_eq!(parse_log_key(key), None, "{key}");
        }
        assert_eq!(parse_writer_key("writers/a_b"), Some(writer("a_b")));
        for key in ["writers/", "writers/a/b", "log/a/1"] {
            assert_eq!(parse_writer_key(key), None, "{key}");
        }
    }
}
