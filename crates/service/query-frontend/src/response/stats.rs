//! The `stats` block: what a query cost, in Loki's shape. What has no counterpart here stays 0.

use std::time::Duration;

use skald_http_formats::json;
use skald_wire::pb;

/// Sums over all tasks of a query.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Stats {
    pub(crate) tasks: pb::TaskStats,
    /// Tasks that were run.
    pub(crate) subqueries: u64,
    /// Parts the query was cut into along time.
    pub(crate) splits: u64,
    /// Ranges of streams that were run apart because a part was too large for one querier.
    pub(crate) shards: u64,
    /// Entries or samples returned.
    pub(crate) entries: u64,
    /// From the arrival of the request to its last task.
    pub(crate) elapsed: Duration,
    /// Cached results asked for, found, and stored.
    pub(crate) cache_requested: u64,
    pub(crate) cache_found: u64,
    pub(crate) cache_stored: u64,
    /// How the query was run, for people; empty: nobody asked. Not part of Loki's block.
    pub(crate) explanation: String,
    /// Warnings to the client; they stand beside Loki's block.
    pub(crate) warnings: Vec<String>,
}

/// Caches that Loki has and we have not.
const UNUSED_CACHES: [&str; 7] =
    ["statsResult", "volumeResult", "seriesResult", "labelResult", "instantMetricResult", "logResult", "taskResult"];

/// One cache's counters, all its tiers together: Loki has no place for each.
fn write_cache(out: &mut Vec<u8>, name: &str, cache: &pb::CacheUse) {
    let pb::CacheUse { requests, requested, found, stored, found_bytes, stored_bytes } = cache;
    json::plain(
        out,
        format_args!(
            "\"{name}\":{{\"entriesFound\":{found},\"entriesRequested\":{requested},\"entriesStored\":{stored},\
             \"bytesReceived\":{found_bytes},\"bytesSent\":{stored_bytes},\"requests\":{requests},\"downloadTime\":0,\
             \"queryLengthServed\":0}}",
        ),
    );
}

fn add_cache(sum: &mut Option<pb::CacheUse>, more: Option<pb::CacheUse>) {
    let (sum, more) = (sum.get_or_insert_default(), more.unwrap_or_default());
    sum.requests += more.requests;
    sum.requested += more.requested;
    sum.found += more.found;
    sum.stored += more.stored;
    sum.found_bytes += more.found_bytes;
    sum.stored_bytes += more.stored_bytes;
}

fn add_times(sum: &mut Option<pb::TaskTimes>, more: Option<pb::TaskTimes>) {
    let (sum, more) = (sum.get_or_insert_default(), more.unwrap_or_default());
    sum.ingesters += more.ingesters;
    sum.view += more.view;
    sum.indexes += more.indexes;
    sum.filters += more.filters;
    sum.fetch += more.fetch;
    sum.decode += more.decode;
    sum.merge += more.merge;
    sum.evaluate += more.evaluate;
}

/// Adds rows step by step; tasks of one query have the same steps.
fn add_pipelines(sum: &mut Vec<pb::PipelineRows>, more: &[pb::PipelineRows]) {
    for pipeline in more {
        match sum.iter_mut().find(|known| known.selector == pipeline.selector) {
            Some(known) => known.rows.iter_mut().zip(&pipeline.rows).for_each(|(sum, more)| *sum += more),
            None => sum.push(pipeline.clone()),
        }
    }
}

const DATAOBJ_ZERO: &str = "{\"prePredicateDecompressedRows\":0,\"prePredicateDecompressedBytes\":0,\
                            \"prePredicateDecompressedStructuredMetadataBytes\":0,\"postPredicateRows\":0,\
                            \"postPredicateDecompressedBytes\":0,\
                            \"postPredicateStructuredMetadataBytes\":0,\"postFilterRows\":0,\"pagesScanned\":0,\
                            \"pagesDownloaded\":0,\"pagesDownloadedBytes\":0,\"pageBatches\":0,\
                            \"totalRowsAvailable\":0,\"totalPageDownloadTime\":0,\"wireBytesTransferred\":0}";

impl Stats {
    /// Adds one task's counts.
    pub(crate) fn add(&mut self, task: &pb::TaskStats) {
        let t = &mut self.tasks;
        t.rows += task.rows;
        t.bytes += task.bytes;
        t.rows_after_filter += task.rows_after_filter;
        t.metadata_bytes += task.metadata_bytes;
        t.sections += task.sections;
        t.pages_read += task.pages_read;
        t.pages_skipped += task.pages_skipped;
        t.pages_skipped_by_text += task.pages_skipped_by_text;
        t.rows_counted += task.rows_counted;
        t.sections_skipped += task.sections_skipped;
        t.pages_skipped_by_time += task.pages_skipped_by_time;
        t.pages_skipped_by_labels += task.pages_skipped_by_labels;
        t.pages_skipped_by_statistics += task.pages_skipped_by_statistics;
        t.duplicates += task.duplicates;
        // The same ingesters are asked by every task.
        t.ingesters = t.ingesters.max(task.ingesters);
        t.ingester_rows += task.ingester_rows;
        t.fetched_memory_bytes += task.fetched_memory_bytes;
        t.fetched_disk_bytes += task.fetched_disk_bytes;
        t.fetched_redis_bytes += task.fetched_redis_bytes;
        t.fetched_bucket_bytes += task.fetched_bucket_bytes;
        t.bucket_requests += task.bucket_requests;
        t.queue_ns += task.queue_ns;
        t.exec_ns += task.exec_ns;
        add_cache(&mut t.page_cache, task.page_cache);
        add_cache(&mut t.index_cache, task.index_cache);
        add_times(&mut t.times, task.times);
        add_pipelines(&mut t.pipelines, &task.pipelines);
        self.subqueries += 1;
    }

    /// Adds another part of the same query.
    pub(crate) fn merge(&mut self, other: &Self) {
        let subqueries = self.subqueries + other.subqueries;
        self.add(&other.tasks);
        self.subqueries = subqueries;
        self.shards += other.shards;
        self.cache_requested += other.cache_requested;
        self.cache_found += other.cache_found;
        self.cache_stored += other.cache_stored;
    }

    /// Appends the block.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        let t = &self.tasks;
        let times = t.times.unwrap_or_default();
        let exec_seconds = self.elapsed.as_secs_f64();
        let per_second = |n: u64| if exec_seconds > 0.0 { (n as f64 / exec_seconds) as u64 } else { 0 };
        json::plain(
            out,
            format_args!(
                "{{\"summary\":{{\"bytesProcessedPerSecond\":{},\"linesProcessedPerSecond\":{},\
                 \"totalBytesProcessed\":{},\"totalLinesProcessed\":{},\"execTime\":{},\"queueTime\":{},\
                 \"subqueries\":{},\"totalEntriesReturned\":{},\"splits\":{},\"shards\":{},\
                 \"totalPostFilterLines\":{},\"totalStructuredMetadataBytesProcessed\":{}}},",
                per_second(t.bytes),
                per_second(t.rows),
                t.bytes,
                t.rows,
                exec_seconds,
                Duration::from_nanos(t.queue_ns).as_secs_f64(),
                self.subqueries,
                self.entries,
                self.splits,
                self.shards,
                t.rows_after_filter,
                t.metadata_bytes,
            ),
        );
        out.extend_from_slice(b"\"querier\":{\"store\":");
        self.write_store(out, true);
        let exec_time = Duration::from_nanos(t.exec_ns).as_secs_f64();
        json::plain(out, format_args!(",\"querierExecTime\":{exec_time}}},"));
        json::plain(
            out,
            format_args!(
                "\"ingester\":{{\"totalReached\":{},\"totalChunksMatched\":0,\"totalBatches\":0,\
                 \"totalLinesSent\":{},\"store\":",
                t.ingesters, t.ingester_rows,
            ),
        );
        self.write_store(out, false);
        out.extend_from_slice(b"},\"cache\":{");
        write_cache(out, "chunk", &t.page_cache.unwrap_or_default());
        out.push(b',');
        write_cache(out, "index", &t.index_cache.unwrap_or_default());
        out.push(b',');
        let results = pb::CacheUse {
            requests: self.cache_requested,
            requested: self.cache_requested,
            found: self.cache_found,
            stored: self.cache_stored,
            ..pb::CacheUse::default()
        };
        write_cache(out, "result", &results);
        for name in UNUSED_CACHES {
            out.push(b',');
            write_cache(out, name, &pb::CacheUse::default());
        }
        json::plain(
            out,
            format_args!(
                "}},\"index\":{{\"totalChunks\":{},\"postFilterChunks\":{},\"shardsDuration\":0,\
                 \"usedBloomFilters\":{},\"totalStreams\":0,\"chunkRefsLookupTime\":{},\"bloomFilterTime\":{}}}",
                t.pages_read + t.pages_skipped,
                t.pages_read,
                t.pages_skipped_by_text > 0,
                Duration::from_nanos(times.view + times.indexes).as_secs_f64(),
                Duration::from_nanos(times.filters).as_secs_f64(),
            ),
        );
        if !self.explanation.is_empty() {
            out.extend_from_slice(b",\"explanation\":");
            json::string(out, self.explanation.as_bytes());
        }
        out.push(b'}');
    }

    /// Rows of segments go under `querier`, rows from memory under `ingester`.
    fn write_store(&self, out: &mut Vec<u8>, segments: bool) {
        let nothing = pb::TaskStats::default();
        let t = if segments { &self.tasks } else { &nothing };
        let times = t.times.unwrap_or_default();
        let head_lines = if segments { 0 } else { self.tasks.ingester_rows };
        let stored_lines = t.rows.saturating_sub(t.ingester_rows);
        json::plain(
            out,
            format_args!(
                "{{\"totalChunksRef\":{},\"totalChunksDownloaded\":{},\"chunksDownloadTime\":{},\
                 \"queryReferencedStructuredMetadata\":false,\"queryUsedV2Engine\":false,\
                 \"chunk\":{{\"headChunkBytes\":0,\"headChunkLines\":{head_lines},\"decompressedBytes\":{},\
                 \"decompressedLines\":{stored_lines},\"compressedBytes\":{},\"totalDuplicates\":{},\
                 \"postFilterLines\":{},\"headChunkStructuredMetadataBytes\":0,\
                 \"decompressedStructuredMetadataBytes\":{}}},\"chunkRefsFetchTime\":{},\
                 \"congestionControlLatency\":0,\"pipelineWrapperFilteredLines\":0,\"dataobj\":{DATAOBJ_ZERO}}}",
                t.pages_read + t.pages_skipped,
                t.pages_read,
                times.fetch,
                t.bytes,
                t.fetched_memory_bytes + t.fetched_disk_bytes + t.fetched_redis_bytes + t.fetched_bucket_bytes,
                t.duplicates,
                t.rows_after_filter,
                t.metadata_bytes,
                times.view + times.indexes,
            ),
        );
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn every_field_is_present() {
        let mut stats = Stats { elapsed: Duration::from_millis(500), cache_found: 2, ..Stats::default() };
        stats.add(&pb::TaskStats {
            rows: 10,
            bytes: 100,
            ingesters: 3,
            ingester_rows: 4,
            exec_ns: 250_000_000,
            ..Default::default()
        });
        let page_cache = Some(pb::CacheUse { requested: 4, found: 3, found_bytes: 30, ..Default::default() });
        let fetched =
            pb::TaskStats { page_cache, fetched_disk_bytes: 10, fetched_redis_bytes: 20, ..Default::default() };
        stats.add(&fetched);
        stats.add(&pb::TaskStats { rows: 5, ingesters: 3, ..fetched });
        let mut out = Vec::new();
        stats.write(&mut out);
        let value: Value = serde_json::from_slice(&out).unwrap();
        for (pointer, expect) in [
            ("/summary/bytesProcessedPerSecond", "200"),
            ("/summary/totalLinesProcessed", "15"),
            ("/summary/execTime", "0.5"),
            ("/summary/queueTime", "0"),
            ("/summary/subqueries", "3"),
            ("/summary/shards", "0"),
            ("/querier/querierExecTime", "0.25"),
            ("/querier/store/chunk/decompressedLines", "11"),
            ("/querier/store/dataobj/wireBytesTransferred", "0"),
            ("/ingester/totalReached", "3"),
            ("/ingester/totalLinesSent", "4"),
            ("/ingester/store/chunk/headChunkLines", "4"),
            ("/querier/store/chunk/compressedBytes", "60"),
            ("/cache/chunk/entriesRequested", "8"),
            ("/cache/chunk/entriesFound", "6"),
            ("/cache/chunk/bytesReceived", "60"),
            ("/cache/index/requests", "0"),
            ("/cache/result/entriesFound", "2"),
            ("/cache/taskResult/queryLengthServed", "0"),
            ("/index/usedBloomFilters", "false"),
        ] {
            assert_eq!(value.pointer(pointer).map(Value::to_string).as_deref(), Some(expect), "{pointer}");
        }
        assert_eq!(value["cache"].as_object().map(serde_json::Map::len), Some(10));
    }
}
