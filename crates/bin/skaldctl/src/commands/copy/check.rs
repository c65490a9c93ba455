//! Finds out whether the target has every line, since a server may answer a push with success and drop its lines.
//!
//! The target's count and bytes settle that only where it had no lines before. Elsewhere its own lines could make up for
//! missing ones, so the lines themselves are compared, by timestamp, text, and the labels or metadata that the query tests.

use std::{
    collections::{BTreeSet, HashMap},
    hash::{BuildHasher, RandomState},
    num::NonZeroU64,
};

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};
use skald_model::ErrorCode;

use super::source::{Line, Source, exceeds_limit};
use crate::{
    client::ServerError,
    paging::Pager,
    params::nanos_param,
    response::{Envelope, QueryData, QueryResult, Stream},
    time::Range,
};

const MILLISECOND_NS: i64 = 1_000_000;
const HOUR_NS: i64 = 3_600_000 * MILLISECOND_NS;
const DAY_NS: i64 = 24 * HOUR_NS;

/// A tally ends with its day, or with the hour in which it reaches this size, so that its count does not time out.
const TALLY_BYTES: u64 = 1 << 30;

/// Number of lines whose hashes are in memory while they are looked for.
const COMPARED_LINES: usize = 1 << 20;

/// The default of `max_entries_limit_per_query`.
const QUERY_LINES_MAX: NonZeroU64 = NonZeroU64::new(5000).expect("not zero");

/// The timestamp and the text of a line, and its values for [`Target::unselected`].
type Key<'a> = (i64, &'a str, Vec<Option<&'a str>>);

/// The lines that were read from the source for a range of time.
#[derive(Serialize, Deserialize)]
pub(super) struct Tally {
    pub(super) first_ns: i64,
    pub(super) last_ns: i64,
    pub(super) lines: u64,
    bytes: u64,
    /// Whether the target had no lines of the selector at these times before the copy.
    was_empty: bool,
}

/// The copied streams at the target.
pub(super) struct Target<'a> {
    /// Its query is a selector alone. A filter would hide changed lines, and a parser would fail a count.
    pub(super) streams: Source<'a>,
    /// The labels and metadata that only the source's query tests. An equal line of another pod must not pass for a copy.
    pub(super) unselected: BTreeSet<String>,
    pub(super) has_exports: bool,
}

impl Target<'_> {
    /// Adds `lines` to `tallies`, before they are sent. The copy ends at `end_ns`. Unless it `may_query`, the
    /// target counts as not empty.
    pub(super) async fn tally(&self, tallies: &mut Vec<Tally>, lines: &[Line], end_ns: i64, may_query: bool) {
        for Line { timestamp, text, .. } in lines {
            let (at_ns, bytes) = (*timestamp, text.len() as u64);
            let shares = |tally: &Tally, unit_ns| round_up(tally.last_ns, unit_ns) == round_up(at_ns, unit_ns);
            let was_empty = match tallies.last_mut().filter(|tally| shares(tally, DAY_NS)) {
                Some(tally) if tally.bytes < TALLY_BYTES || shares(tally, HOUR_NS) => {
                    (tally.last_ns, tally.lines, tally.bytes) = (at_ns, tally.lines + 1, tally.bytes + bytes);
                    continue;
                }
                Some(tally) => tally.was_empty,
                None => {
                    let range = counted_range(at_ns, round_up(at_ns, DAY_NS).min(end_ns));
                    // If the target cannot be read, the count at the end says so.
                    may_query && self.query(range, 1).await.is_ok_and(|streams| streams.is_empty())
                }
            };
            tallies.push(Tally { first_ns: at_ns, last_ns: at_ns, lines: 1, bytes, was_empty });
        }
    }

    /// Returns a lower bound on the number of the lines of `tally` that the target lacks. It is 0 only if it has all.
    pub(super) async fn missing(&self, tally: &Tally, source: Source<'_>) -> anyhow::Result<u64> {
        let range = counted_range(tally.first_ns, tally.last_ns);
        let totals = async {
            anyhow::Ok((self.sum("count_over_time", range).await?, self.sum("bytes_over_time", range).await?))
        };
        match totals.await {
            Ok((lines, _)) if lines < tally.lines => Ok(tally.lines - lines),
            Ok(totals) if tally.was_empty && totals == (tally.lines, tally.bytes) => Ok(0),
            Err(error) if !exceeds_limit(&error) => Err(error),
            _ => self.compare(Range { start: tally.first_ns, end: tally.last_ns + 1 }, source).await,
        }
    }

    async fn sum(&self, function: &str, range: Range) -> anyhow::Result<u64> {
        let length_ms = (range.end - range.start) / MILLISECOND_NS;
        let query = format!("sum({function}({}[{length_ms}ms]))", self.streams.query);
        let params = vec![("query", query), ("time", nanos_param(range.end - 1))];
        let response: Envelope<QueryData> = self.streams.client.get("loki/api/v1/query", params).await?;
        let QueryResult::Vector(samples) = response.data.result else {
            bail!("the result of a count query is not a vector")
        };
        let sum = samples.first().map_or(Ok(0.0), |sample| sample.value.1.parse::<f64>());
        Ok(sum.context("the result of a count query is not a number")? as u64)
    }

    /// Returns the number of the source's lines in `range` that the target lacks.
    async fn compare(&self, range: Range, source: Source<'_>) -> anyhow::Result<u64> {
        let (mut reader, hasher) = (source.read(range), RandomState::new());
        let (mut wanted, mut start, mut missing) = (HashMap::<u64, u64>::new(), range.start, 0);
        while let Some(page) = reader.page().await.context("cannot read from the source")? {
            for line in &page.lines {
                let key = (line.timestamp, line.text.as_str(), self.values(|name| line.value(name)));
                *wanted.entry(hasher.hash_one(key)).or_default() += 1;
            }
            if wanted.len() >= COMPARED_LINES || page.end_ns == range.end {
                let found = |key: Key<'_>| {
                    wanted.entry(hasher.hash_one(key)).and_modify(|left| *left = left.saturating_sub(1));
                };
                self.visit(Range { start, end: page.end_ns }, found).await?;
                missing += wanted.drain().map(|(_, left)| left).sum::<u64>();
                start = page.end_ns;
            }
        }
        Ok(missing)
    }

    fn values<'l>(&self, value: impl Fn(&str) -> Option<&'l str>) -> Vec<Option<&'l str>> {
        self.unselected.iter().map(|name| value(name)).collect()
    }

    /// Passes each of the target's lines to `found`.
    async fn visit(&self, range: Range, mut found: impl FnMut(Key<'_>)) -> anyhow::Result<()> {
        if self.has_exports {
            let mut reader = self.streams.read(range);
            while let Some(page) = reader.page().await? {
                page.lines
                    .iter()
                    .for_each(|line| found((line.timestamp, &line.text, self.values(|name| line.value(name)))));
            }
            return Ok(());
        }
        let mut pager = Pager::new(range, true, 0, self.page_lines(range).await?);
        while let Some(page) = pager.page() {
            let streams = self.query(page.range, page.limit).await?;
            for line in &pager.accept(page, streams) {
                found((line.timestamp, &line.line, self.values(|name| line.labels.get(name))));
            }
        }
        Ok(())
    }

    /// Returns a number of lines that the target allows in a query.
    async fn page_lines(&self, range: Range) -> anyhow::Result<NonZeroU64> {
        let mut lines = QUERY_LINES_MAX;
        while let Err(error) = self.query(Range { end: range.start + 1, ..range }, lines.get()).await {
            let is_refused = error.downcast_ref::<ServerError>().is_some_and(|it| it.code == ErrorCode::EntriesLimit);
            if !is_refused {
                return Err(error);
            }
            lines = NonZeroU64::new(lines.get() / 5).ok_or(error)?;
        }
        Ok(lines)
    }

    async fn query(&self, range: Range, limit: u64) -> anyhow::Result<Vec<Stream>> {
        let params = vec![
            ("query", self.streams.query.to_owned()),
            ("start", nanos_param(range.start)),
            ("end", nanos_param(range.end)),
            ("direction", "forward".to_owned()),
            ("limit", limit.to_string()),
        ];
        let response: Envelope<QueryData> = self.streams.client.get("loki/api/v1/query_range", params).await?;
        let QueryResult::Streams(streams) = response.data.result else {
            bail!("the result of a log query is not a list of streams")
        };
        Ok(streams)
    }
}

/// Widens the times from `first_ns` to `last_ns` to a range of a metric query, which lies after one whole millisecond and
/// ends with another.
fn counted_range(first_ns: i64, last_ns: i64) -> Range {
    Range { start: round_up(first_ns, MILLISECOND_NS) - MILLISECOND_NS + 1, end: round_up(last_ns, MILLISECOND_NS) + 1 }
}

fn round_up(time_ns: i64, unit_ns: i64) -> i64 {
    time_ns.saturating_add((unit_ns - time_ns.rem_euclid(unit_ns)) % unit_ns)
}
