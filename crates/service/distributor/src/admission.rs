//! Admission: validates a parsed push, encodes the accepted entries as batches, and records why the others were
//! rejected.
//!
//! The only state is the stream rates and the counts of label values; the body, the limits and the time are arguments.
//! The checks and their order are Loki's, because they determine which error a client sees.
//!
//! 1. Before [`admit`], `footprint` estimates its memory, and `truncation` makes large records fit the limits. Sources that
//!    cannot be told of a rejection keep within the limits by `metadata_budget`.
//! 2. For the push, `labels` checks each label set, `timestamps` separates equal lines, and `stream_totals` adds up each stream.
//! 3. For each stream, `stream_rates` applies the rate limit and chooses the number of shards.
//! 4. For each entry, `entries` checks the limits, `level` detects the level, and `sharding` chooses the shard.
//! 5. `numbering` gives the accepted rows their arrival numbers.

mod entries;
pub(crate) mod footprint;
mod labels;
mod level;
mod metadata_budget;
mod numbering;
mod sharding;
mod stream_rates;
mod stream_totals;
pub(crate) mod timestamps;
mod truncation;

use parking_lot::Mutex;
use skald_http_formats::push::{AcceptedTimes, Origin, PushStream};
use skald_ingestion::{Backlog, Cardinality, Demotion};
use skald_limits::Limits;
use skald_model::{
    BatchEncoder, DEMOTED_VALUE, DETECTED_LEVEL, Labels, LabelsBuilder, StreamBatchBuilder, TenantId, Timestamp,
};
use skald_usage::Amount;

pub(crate) use self::{
    entries::EntryRules, level::LevelDetector, metadata_budget::MetadataBudget, numbering::Numbering,
    sharding::PlacedBatch, stream_rates::StreamRates, truncation::Truncation,
};
use self::{
    entries::{Metadata, rename_conflicts},
    footprint::admitted_bytes_max,
    stream_rates::StreamVerdict,
    stream_totals::{StreamTotals, bytes_and_newest},
    timestamps::Timestamps,
};
use crate::push::{AcceptedStream, Reason, Rejection, Rejections, excerpt};

/// Result of admitting a push.
#[derive(Debug, Default)]
pub(crate) struct Admitted {
    accepted: BatchEncoder,
    /// The ring token of each batch in `accepted`.
    tokens: Vec<u32>,
    /// Number of accepted entries.
    pub(crate) lines: u64,
    /// Accepted bytes of lines and metadata, as the limits count them.
    pub(crate) bytes: u64,
    /// `bytes` without the levels that were added, which no sender is charged for.
    pub(crate) received_bytes: u64,
    /// The part of `received_bytes` in each stream.
    pub(crate) streams: Vec<AcceptedStream>,
    /// The part of `received_bytes` that is metadata.
    pub(crate) metadata_bytes: u64,
    /// Number of accepted entries with a demoted label.
    pub(crate) demoted_lines: u64,
    /// The part of `bytes` in streams that are behind, and a hash of those streams.
    backlog_bytes: u64,
    backlog_id: u64,
    /// The rejected entries.
    pub(crate) rejections: Rejections,
}

/// Estimated encoded size of an entry without its line: timestamp, lengths and level.
const ENTRY_BYTES: usize = 14;

/// Estimated encoded size of a stream without its entries and the texts of its pushed labels.
const STREAM_BYTES: usize = 128;

/// Bytes of a stream after which its batches end, so that a large push can be delivered in parts.
const BATCH_BYTES_MAX: u64 = 4 << 20;

/// For each entry of a stream, the level that an ingestion rule has set. It is empty if no entry has one.
pub(crate) type RuleLevels = Vec<Option<&'static str>>;

/// The tenant of a push, its state, and the time.
#[derive(Clone, Copy)]
pub(crate) struct Context<'p> {
    pub(crate) tenant: &'p TenantId,
    pub(crate) limits: &'p Limits,
    pub(crate) rates: &'p StreamRates,
    /// `None` unless the tenant demotes labels with many values.
    pub(crate) cardinality: Option<&'p Mutex<Cardinality>>,
    pub(crate) now: Timestamp,
    pub(crate) accepted: AcceptedTimes,
    pub(crate) origin: Origin,
    /// The levels that rules have set, by the position of the stream. The list may end early.
    pub(crate) rule_levels: &'p [RuleLevels],
}

/// Checks every stream and entry, and adds the rejected ones to `rejections`.
pub(crate) fn admit(streams: &[PushStream<'_>], rejections: Rejections, context: Context<'_>) -> Admitted {
    let entries = streams.iter().flat_map(|stream| &stream.entries);
    let pairs = streams.iter().flat_map(|stream| &stream.labels);
    let bytes = entries.map(|entry| entry.line.len() + ENTRY_BYTES).sum::<usize>()
        + pairs.map(|(name, value)| name.len() + value.len()).sum::<usize>()
        + streams.len() * STREAM_BYTES;
    let out = Admitted { accepted: BatchEncoder::with_capacity(bytes), rejections, ..Admitted::default() };
    let limits = context.limits;
    let levels = LevelDetector::of_tenant(limits, context.origin);
    let mut buffers = Buffers::default();
    let mut label_pairs = LabelsBuilder::new();
    let labels = streams
        .iter()
        .map(|stream| (!stream.entries.is_empty()).then(|| labels::admit(&stream.labels, limits, &mut label_pairs)));
    let labels: Vec<_> = labels.collect();
    let valid_labels = labels.iter().map(|labels| labels.as_ref()?.as_ref().ok());
    let timestamps = Timestamps::of(streams, valid_labels.clone(), limits);
    let totals = StreamTotals::of(streams, valid_labels);
    let mut admission = Admission { context, levels: levels.as_ref(), totals, out };
    for (position, (stream, labels)) in streams.iter().zip(labels).enumerate() {
        match labels {
            None => {}
            Some(Ok(labels)) => admission.stream(position, stream, &labels, &timestamps, &mut buffers),
            Some(Err(Rejection { reason, text })) => {
                let bytes = stream.entries.iter().map(|e| e.line.len() as u64).sum();
                admission.out.rejections.add_entries(position, reason, 0..stream.entries.len(), bytes, || text);
            }
        }
    }
    admission.out
}

/// Context and output shared by all streams of a push.
struct Admission<'p> {
    context: Context<'p>,
    levels: Option<&'p LevelDetector<'p>>,
    totals: StreamTotals,
    out: Admitted,
}

/// Buffers that are reused from stream to stream.
#[derive(Default)]
struct Buffers<'a> {
    /// One builder per shard of the current stream.
    shards: Vec<StreamBatchBuilder>,
    metadata: Metadata<'a>,
}

impl Admission<'_> {
    fn stream<'a>(
        &mut self,
        position: usize,
        stream: &'a PushStream<'a>,
        labels: &Labels,
        timestamps: &Timestamps,
        buffers: &mut Buffers<'a>,
    ) {
        let Context { tenant, limits, rates, now, accepted, origin, rule_levels, .. } = self.context;
        let rules = EntryRules::new(limits, self.levels, labels, accepted);
        let without_detection = EntryRules::new(limits, None, labels, accepted);
        let rule_levels = rule_levels.get(position).map_or(&[][..], Vec::as_slice);
        let (line_bytes, newest) = bytes_and_newest(stream);
        let stored = self.demote(labels, newest);
        let demoted = stored.as_ref().map_or_else(Vec::new, |stored| demoted_pairs(labels, stored));
        let total = self.totals.get_mut(labels);
        let undemoted = stored.is_some().then(|| labels.clone());
        let labels = stored.as_ref().unwrap_or(labels);
        let charge = || rates.admit(tenant, labels, total.line_bytes, total.newest, limits, now);
        let (shards, is_backlog) = match *total.verdict.get_or_insert_with(charge) {
            StreamVerdict::Shards(shards) => (shards as usize, false),
            StreamVerdict::Backlog(shards) => (shards as usize, true),
            StreamVerdict::Limited => {
                let reason = Reason::PerStreamRateLimit;
                let text = || stream_limit_text(labels, total.line_bytes, limits);
                return self.out.rejections.add_entries(position, reason, 0..stream.entries.len(), line_bytes, text);
            }
        };
        buffers.shards.resize_with(shards.max(buffers.shards.len()), StreamBatchBuilder::default);
        let mut moved = timestamps.of_stream(position).peekable();
        let Admitted { lines: lines_before, bytes: bytes_before, metadata_bytes: metadata_before, .. } = self.out;
        let (received_before, batches_before) = (self.out.received_bytes, self.out.tokens.len());
        let bytes_max = admitted_bytes_max(limits);
        let mut batch_end = bytes_before + BATCH_BYTES_MAX;
        for (index, entry) in stream.entries.iter().enumerate() {
            let timestamp = moved.next_if(|&(entry, _)| entry == index).map_or(entry.timestamp, |(_, at)| at);
            let rule_level = rule_levels.get(index).copied().flatten();
            let rules = if rule_level.is_some() { &without_detection } else { &rules };
            let checked = match rules.admit(stream, entry, &mut buffers.metadata) {
                Ok(checked) => checked,
                Err(fault) => {
                    let text = || rules.describe(entry, origin, fault);
                    self.out.rejections.add_entries(
                        position,
                        fault.reason(),
                        index..index + 1,
                        entry.line.len() as u64,
                        text,
                    );
                    continue;
                }
            };
            if !demoted.is_empty() {
                rename_conflicts(&mut buffers.metadata, &demoted);
                self.out.demoted_lines += 1;
            }
            let level = rule_level.or(checked.level).map(|level| (DETECTED_LEVEL, level));
            let metadata = buffers.metadata.iter().map(|(n, v)| (&**n, *v)).chain(level).chain(demoted.iter().copied());
            let metadata_bytes = metadata.clone().map(|(n, v)| (n.len() + v.len()) as u64).sum::<u64>();
            // A push above the limit is rejected as a whole, so the remaining entries are only counted.
            // Encoding them could turn a small body into a lot of memory, because entries share metadata.
            if self.out.bytes <= bytes_max {
                let shard = sharding::shard_at(timestamp, shards);
                let rows = &mut buffers.shards[shard];
                rows.push(timestamp, checked.line, metadata.map(|(n, v)| (n, v.as_bytes())));
                if rows.is_full() {
                    self.add(labels, shard, rows);
                }
            }
            self.out.lines += 1;
            let level_bytes = level.map_or(0, |(name, value)| (name.len() + value.len()) as u64);
            self.out.metadata_bytes += metadata_bytes - level_bytes;
            self.out.received_bytes += checked.line.len() as u64 + metadata_bytes - level_bytes;
            self.out.bytes += checked.line.len() as u64 + metadata_bytes;
            if self.out.bytes >= batch_end {
                self.add_all(labels, &mut buffers.shards);
                batch_end = self.out.bytes + BATCH_BYTES_MAX;
            }
        }
        self.add_all(labels, &mut buffers.shards);
        let (lines, bytes) = (self.out.lines - lines_before, self.out.received_bytes - received_before);
        let line_bytes = bytes - (self.out.metadata_bytes - metadata_before);
        self.out.streams.push(AcceptedStream {
            labels: labels.clone(),
            undemoted,
            lines,
            line_bytes,
            bytes,
            batches: batches_before..self.out.tokens.len(),
            expired: Amount::default(),
        });
        if is_backlog {
            self.out.backlog_bytes += self.out.bytes - bytes_before;
            self.out.backlog_id = self.out.backlog_id.wrapping_add(labels.hash64() ^ newest.as_nanos().cast_unsigned());
        }
    }

    /// Returns the labels to store, or `None` if no label is demoted.
    fn demote(&self, labels: &Labels, newest: Timestamp) -> Option<Labels> {
        let mut cardinality = self.context.cardinality.map(Mutex::lock);
        Demotion::new(self.context.limits).apply(labels, cardinality.as_deref_mut().map(|counts| (counts, newest)))
    }

    fn add_all(&mut self, labels: &Labels, shards: &mut [StreamBatchBuilder]) {
        for (shard, rows) in shards.iter_mut().enumerate().filter(|(_, rows)| !rows.is_empty()) {
            self.add(labels, shard, rows);
        }
    }

    /// Encodes the rows of one shard of a stream.
    fn add(&mut self, labels: &Labels, shard: usize, rows: &mut StreamBatchBuilder) {
        self.out.accepted.add(labels, rows);
        self.out.tokens.push(sharding::token(self.context.tenant, labels, shard));
    }
}

/// Returns the pairs of `labels` that are demoted in `stored`, sorted by name.
fn demoted_pairs<'l>(labels: &'l Labels, stored: &Labels) -> Vec<(&'l str, &'l str)> {
    let pairs = labels.iter().zip(stored.iter());
    pairs.filter(|&(_, (_, value))| value == DEMOTED_VALUE).map(|(pair, _)| pair).collect()
}

/// Error text for a stream that exceeds its rate limit.
fn stream_limit_text(labels: &Labels, line_bytes: u64, limits: &Limits) -> String {
    let stream = excerpt::labels(labels);
    let (limit, burst) = (limits.per_stream_rate_limit, limits.per_stream_rate_limit_burst);
    let above_burst = match line_bytes > burst.0 {
        true => format!(" (burst: {burst}, see limits_config.per_stream_rate_limit_burst)"),
        false => String::new(),
    };
    format!(
        "Per stream rate limit exceeded (limit: {limit}/sec, see limits_config.per_stream_rate_limit) while attempting to ingest for stream '{stream}' totaling {line_bytes}B{above_burst}, consider splitting a stream via additional labels or contact your Skald administrator to see if the limit can be increased"
    )
}

impl Admitted {
    /// Returns true if no entry was accepted.
    pub(crate) fn is_empty(&self) -> bool {
        self.accepted.is_empty()
    }

    /// Returns the backlog of the push, if that is most of it. A few old lines must not delay many fresh ones.
    pub(crate) fn backlog(&self) -> Option<Backlog> {
        let backlog = Backlog { id: self.backlog_id, bytes: self.backlog_bytes, push_bytes: self.bytes };
        (backlog.bytes > self.bytes / 2).then_some(backlog)
    }

    /// Assigns arrival numbers to the accepted rows. Returns the number of the push and its batches.
    pub(crate) fn encode(self, numbering: &Numbering, now: Timestamp) -> (u64, Vec<PlacedBatch>) {
        let number = numbering.number(now, self.lines);
        let batches = self.accepted.finish(number);
        assert_eq!(batches.len(), self.tokens.len(), "each batch has a token");
        (number, self.tokens.into_iter().zip(batches).map(|(token, batch)| PlacedBatch { token, batch }).collect())
    }
}

#[cfg(test)]
mod tests {
    use std::borrow::Cow;

    use skald_http_formats::push::PushEntry;
    use skald_limits::ByteSize;

    use super::*;

    const NOW: Timestamp = Timestamp(1_700_000_000_000_000_000);

    fn stream<'a>(app: &'a str, lines: &[&'a str]) -> PushStream<'a> {
        let entry = |line: &&'a str| PushEntry {
            timestamp: NOW,
            line: Cow::Borrowed(line.as_bytes()),
            metadata: 0..0,
            shared: 0..0,
        };
        PushStream {
            labels: vec![(Cow::Borrowed("app"), Cow::Borrowed(app))],
            entries: lines.iter().map(entry).collect(),
            metadata: Vec::new(),
        }
    }

    fn run(streams: Vec<PushStream<'_>>, limits: &Limits) -> Admitted {
        let tenant = TenantId::new("t").expect("valid");
        let accepted = AcceptedTimes::new(limits, NOW, NOW);
        let context = Context {
            tenant: &tenant,
            limits,
            rates: &StreamRates::default(),
            cardinality: None,
            now: NOW,
            accepted,
            origin: Origin::Lines,
            rule_levels: &[],
        };
        admit(&streams, Rejections::default(), context)
    }

    #[test]
    fn the_valid_part_of_a_push_is_accepted() {
        let limits = Limits { max_line_size: ByteSize(5), ..Limits::default() };
        let admitted = run(vec![stream("a", &["ok", "too long"]), stream("", &["x"]), stream("b", &[])], &limits);
        assert_eq!(admitted.lines, 1);
        let counts: Vec<_> =
            admitted.rejections.counts().iter().map(|c| (c.reason.label(), c.entries, c.bytes)).collect();
        assert_eq!(counts, [("line_too_long", 1, 8), ("missing_labels", 1, 1)]);
        let (number, batches) = admitted.encode(&Numbering::default(), NOW);
        assert_eq!(number, NOW.as_nanos() as u64);
        assert_eq!(batches.len(), 1);
        assert_eq!(batches[0].batch.labels().to_string(), r#"{app="a", service_name="a"}"#);
    }

    #[test]
    fn only_a_level_that_was_sent_counts_as_received() {
        let mut sent = stream("b", &["12345"]);
        sent.metadata.push((Cow::Borrowed(DETECTED_LEVEL), Cow::Borrowed("warn")));
        sent.entries[0].metadata = 0..1;
        let admitted = run(vec![stream("a", &["0123456789", "ERROR"]), sent], &Limits::default());
        assert_eq!(Vec::from_iter(admitted.streams.iter().map(|stream| stream.bytes)), [15, 5 + 18]);
        assert_eq!((admitted.received_bytes, admitted.metadata_bytes), (38, 18));
        let added = 2 * DETECTED_LEVEL.len() + "unknown".len() + "error".len();
        assert_eq!(admitted.bytes, 38 + added as u64);
    }

    #[test]
    fn arrivals_number_the_rows_of_the_whole_push() {
        let (number, batches) = run(vec![stream("a", &["1", "2"]), stream("b", &["3"])], &Limits::default())
            .encode(&Numbering::default(), NOW);
        let arrivals: Vec<_> = batches.iter().flat_map(|b| b.batch.rows().arrivals).map(|a| a - number).collect();
        assert_eq!(arrivals, [0, 1, 2]);
    }
}
