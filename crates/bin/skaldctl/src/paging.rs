//! Pagination of log queries whose result exceeds the server's limit.
//!
//! Time is the API's only cursor, and many lines may share a timestamp. Each page therefore starts at the last
//! timestamp of the previous page and skips the lines already seen there. If those lines alone would fill a page, the
//! page is enlarged, so that every request makes progress.

use std::{collections::HashMap, num::NonZeroU64};

use skald_model::Labels;

use crate::{
    response::{Entry, Stream},
    time::Range,
};

/// A line with its stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    /// Nanoseconds since the epoch.
    pub(crate) timestamp: i64,
    /// Labels of the stream, with structured metadata and parsed labels.
    pub(crate) labels: Labels,
    /// Text of the line.
    pub(crate) line: String,
}

/// All lines of `streams`, stream by stream.
pub(crate) fn lines(streams: Vec<Stream>) -> Vec<Line> {
    let mut lines = Vec::new();
    for Stream { labels, values } in streams {
        lines.extend(values.into_iter().map(|Entry { timestamp, line, labels: own }| Line {
            timestamp,
            labels: if own.is_empty() { labels.clone() } else { labels.merged(&own) },
            line,
        }));
    }
    lines
}

/// The latest timestamp reached (the earliest for backward queries), and the lines seen at it.
#[derive(Clone, Debug, Default)]
struct Edge {
    /// `None` before the first line.
    timestamp: Option<i64>,
    seen: HashMap<(Labels, String), u64>,
}

impl Edge {
    /// Moves the edge to `timestamp`, and records `line` if it has that timestamp.
    fn add(&mut self, timestamp: i64, line: &Line) {
        if self.timestamp != Some(timestamp) {
            self.timestamp = Some(timestamp);
            self.seen.clear();
        }
        if line.timestamp == timestamp {
            *self.seen.entry((line.labels.clone(), line.line.clone())).or_default() += 1;
        }
    }

    /// Number of lines seen at the edge.
    fn len(&self) -> u64 {
        self.seen.values().sum()
    }

    /// Removes one occurrence of `line`. Returns whether there was one.
    fn take(&mut self, line: &Line) -> bool {
        if Some(line.timestamp) != self.timestamp || self.seen.is_empty() {
            return false;
        }
        let Some(count) = self.seen.get_mut(&(line.labels.clone(), line.line.clone())).filter(|count| **count > 0)
        else {
            return false;
        };
        *count -= 1;
        true
    }
}

/// Parameters of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Page {
    /// Time range.
    pub(crate) range: Range,
    /// Maximum number of lines.
    pub(crate) limit: u64,
}

/// State of a paginated query.
#[derive(Debug)]
pub(crate) struct Pager {
    forward: bool,
    range: Range,
    /// Number of lines still to read; `None` for all.
    remaining: Option<u64>,
    batch: u64,
    edge: Edge,
    done: bool,
}

impl Pager {
    /// A pager before its first page. A `limit` of 0 means no limit.
    pub(crate) fn new(range: Range, forward: bool, limit: u64, batch: NonZeroU64) -> Self {
        let remaining = (limit > 0).then_some(limit);
        Self { forward, range, remaining, batch: batch.get(), edge: Edge::default(), done: false }
    }

    /// The next page, or `None` at the end.
    pub(crate) fn page(&self) -> Option<Page> {
        if self.done || self.remaining == Some(0) {
            return None;
        }
        let (edge_lines, remaining) = (self.edge.len(), self.remaining.unwrap_or(u64::MAX));
        // A batch may already be at the server's limit, so a page exceeds it only when necessary.
        let limit = match edge_lines < self.batch {
            true => self.batch.min(remaining.saturating_add(edge_lines)),
            false => edge_lines.saturating_add(self.batch.min(remaining)),
        };
        Some(Page { range: self.range, limit })
    }

    /// Returns whether the limit has ended the query.
    pub(crate) fn is_at_limit(&self) -> bool {
        self.remaining == Some(0)
    }

    /// Number of lines seen at the next page's first timestamp, if they fill a batch.
    pub(crate) fn edge_lines(&self) -> Option<u64> {
        Some(self.edge.len()).filter(|&edge_lines| edge_lines >= self.batch)
    }

    /// Takes the response for [`Pager::page`] and returns its new lines in the query's direction.
    pub(crate) fn accept(&mut self, page: Page, streams: Vec<Stream>) -> Vec<Line> {
        let mut received = lines(streams);
        // A stable sort keeps lines with equal timestamps in the server's order.
        match self.forward {
            true => received.sort_by_key(|line| line.timestamp),
            false => received.sort_by_key(|line| std::cmp::Reverse(line.timestamp)),
        }
        let full = received.len() as u64 >= page.limit;
        let mut seen = self.edge.clone();
        let mut fresh: Vec<Line> = received.into_iter().filter(|line| !seen.take(line)).collect();
        if let Some(remaining) = &mut self.remaining {
            fresh.truncate(usize::try_from(*remaining).unwrap_or(usize::MAX));
            *remaining -= fresh.len() as u64;
        }
        let Some(last) = fresh.last().map(|line| line.timestamp) else {
            self.done = true;
            return fresh;
        };
        fresh.iter().for_each(|line| self.edge.add(last, line));
        match self.forward {
            true => self.range.start = last,
            false => self.range.end = last.saturating_add(1),
        }
        self.done = !full;
        fresh
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Responds like a server: sorts in the query's direction, applies the limit, then groups by stream.
    fn serve(stored: &[(i64, &str, &str)], forward: bool, page: Page) -> Vec<Stream> {
        let mut hits: Vec<_> =
            stored.iter().filter(|(t, ..)| (page.range.start..page.range.end).contains(t)).copied().collect();
        hits.sort_by_key(|hit| hit.0);
        if !forward {
            hits.reverse();
        }
        hits.truncate(page.limit as usize);
        let mut streams: Vec<Stream> = Vec::new();
        for (timestamp, app, line) in hits {
            let labels = Labels::from_pairs([("app", app)]);
            let at = streams.iter().position(|s| s.labels == labels).unwrap_or_else(|| {
                streams.push(Stream { labels, values: Vec::new() });
                streams.len() - 1
            });
            streams[at].values.push(Entry { timestamp, line: line.to_owned(), labels: Labels::empty() });
        }
        streams
    }

    fn read(stored: &[(i64, &str, &str)], forward: bool, limit: u64, batch: u64) -> (Vec<(i64, String)>, usize) {
        let mut pager = Pager::new(Range { start: 0, end: 100 }, forward, limit, NonZeroU64::new(batch).unwrap());
        let (mut all, mut pages) = (Vec::new(), 0);
        while let Some(page) = pager.page() {
            pages += 1;
            assert!(pages < 100, "no progress");
            let fresh = pager.accept(page, serve(stored, forward, page));
            all.extend(fresh.into_iter().map(|line| (line.timestamp, line.line)));
        }
        (all, pages)
    }

    #[test]
    fn every_line_once_in_order() {
        let edge_lines: Vec<_> = (0..7).map(|i| (5, "a", ["l0", "l1", "l2", "l3", "l4", "l5", "l6"][i])).collect();
        let same = vec![(5, "a", "x"), (5, "a", "x"), (5, "b", "x"), (5, "a", "x")];
        let mixed = vec![(1, "a", "p"), (2, "b", "q"), (2, "a", "r"), (3, "a", "s"), (9, "b", "t"), (99, "a", "u")];
        for stored in [edge_lines, same, mixed, vec![]] {
            for forward in [true, false] {
                let (whole, _) = read(&stored, forward, 0, 1000);
                assert_eq!(whole.len(), stored.len());
                for batch in 1..9 {
                    let (paged, _) = read(&stored, forward, 0, batch);
                    let (mut a, mut b) = (whole.clone(), paged.clone());
                    let times = |lines: &[(i64, String)]| lines.iter().map(|l| l.0).collect::<Vec<_>>();
                    assert_eq!(times(&a), times(&b), "{stored:?} forward {forward} batch {batch}");
                    a.sort();
                    b.sort();
                    assert_eq!(a, b, "{stored:?} forward {forward} batch {batch}");
                }
            }
        }
    }

    #[test]
    fn limits_and_number_of_pages() {
        let stored: Vec<_> = (0..10).map(|t| (t, "a", "x")).collect();
        // limit, batch, lines, pages
        for (limit, batch, lines, pages) in
            [(3, 10, 3, 1), (3, 2, 3, 2), (10, 5, 10, 3), (0, 5, 10, 3), (0, 100, 10, 1), (20, 100, 10, 1)]
        {
            let (got, requests) = read(&stored, false, limit, batch);
            assert_eq!((got.len(), requests), (lines, pages), "limit {limit} batch {batch}");
            assert_eq!(got[0].0, 9);
        }
    }
}
