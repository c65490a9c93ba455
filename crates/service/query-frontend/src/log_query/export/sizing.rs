//! The number of lines and the time range of an export's next page. Pure.
//!
//! A short first page, the *sample*, tells the size of lines and starts the response early. Later pages fill the memory
//! that is free, and shrink after a failure. Their ranges end with a window of storage, so that the next page need not
//! read that window again. A range is not much longer than its lines need, because a query with a filter plans all of
//! its range and runs its parts side by side.

use skald_limits::Limits;
use skald_logql_engine::LogEntry;
use skald_model::{Direction, WINDOW_NS};
use skald_wire::MESSAGE_BYTES_MAX;

use crate::{
    dispatch::split::DAY_NS,
    error::QueryError,
    log_query::{cursor::Page, lines::LinesQuery},
    request::RangeRequest,
};

pub(super) const SAMPLE_LINES: u64 = 100;

/// Each match of `context` is a position in a task, and is searched for.
const CONTEXT_MATCHES_MAX: u64 = 9_000;

/// A page is one message from a querier, and its size is an estimate.
const PAGE_BYTES_MAX: u64 = MESSAGE_BYTES_MAX as u64 / 4 * 3;
/// A process keeps room for queries of this size.
const PAGE_BYTES_MIN: u64 = 4 << 20;

/// A querier holds up to this multiple of a page while it chooses the lines, and the second while it encodes them. Only
/// the first counts towards `max_query_memory`.
const COPIES_CHOSEN: u64 = 2;
const COPIES_ENCODED: u64 = 5;

/// Memory of a line beside its text and its values.
const LINE_OVERHEAD_BYTES: usize = 72;

/// Length of a range after a timeout, and of the first one.
const RANGE_NS_MIN: i64 = 60_000_000_000;
const FIRST_RANGE_NS: i64 = DAY_NS / 24;
/// A shorter range is not extended to the end of its window, which needs many pages anyway.
const ALIGNED_NS_MIN: i64 = WINDOW_NS / 8;

/// Returns the size of a page in a process that has `free_bytes`.
pub(super) fn page_bytes(limits: &Limits, free_bytes: u64) -> u64 {
    let of_process = (free_bytes / COPIES_ENCODED).clamp(PAGE_BYTES_MIN, PAGE_BYTES_MAX);
    match limits.max_query_memory.bytes() {
        0 => of_process,
        max => of_process.min(max.div_ceil(COPIES_CHOSEN)),
    }
}

/// The findings of the pages so far.
pub(super) struct Sizing {
    has_stages: bool,
    has_context: bool,
    /// Memory for each match. `None` until a sample has found one.
    match_bytes: Option<u64>,
    /// Halved by each failure, and slowly raised again.
    lines_max: u64,
    lines_min: u64,
    reach: Reach,
    /// It exceeds a day only while the selected streams have no lines at all.
    range_ns_max: i64,
}

/// The time that the next page will probably cover.
#[derive(Clone, Copy)]
enum Reach {
    Unknown,
    /// That of the full page before it.
    Ns(i64),
    /// This much for each line.
    NsPerLine(i64),
}

impl Sizing {
    pub(super) fn new(query: &LinesQuery) -> Self {
        Self {
            has_stages: !query.expr.stages.is_empty(),
            has_context: query.stage.is_some(),
            match_bytes: None,
            lines_max: u64::MAX,
            lines_min: 1,
            reach: Reach::Unknown,
            range_ns_max: FIRST_RANGE_NS,
        }
    }

    pub(super) fn is_sampling(&self) -> bool {
        self.match_bytes.is_none()
    }

    /// Cuts `rest` to a page of `page_bytes`.
    pub(super) fn next_part(&self, mut rest: RangeRequest, page_bytes: u64) -> RangeRequest {
        let mut lines = self.match_bytes.map_or(SAMPLE_LINES, |bytes| page_bytes / bytes).min(self.lines_max);
        if self.has_context {
            lines = lines.min(CONTEXT_MATCHES_MAX);
        }
        rest.limit = rest.limit.min(lines.max(self.lines_min));
        match rest.direction {
            Direction::Forward => rest.end_ns = rest.end_ns.min(self.end_of_range(rest.start_ns, rest.limit)),
            Direction::Backward => {
                let mirrored = self.end_of_range(rest.end_ns.saturating_neg(), rest.limit);
                rest.start_ns = rest.start_ns.max(mirrored.saturating_neg());
            }
        }
        rest
    }

    fn end_of_range(&self, start_ns: i64, lines: u64) -> i64 {
        let latest_ns = start_ns.saturating_add(self.range_ns_max);
        if self.range_ns_max > DAY_NS {
            return latest_ns;
        }
        let reach_ns = match self.reach {
            Reach::Unknown => DAY_NS,
            Reach::Ns(ns) => ns.max(RANGE_NS_MIN),
            Reach::NsPerLine(ns) => ns.saturating_mul(lines as i64).max(ALIGNED_NS_MIN),
        };
        let mut end_ns = start_ns.saturating_add(reach_ns.saturating_mul(2));
        if reach_ns >= ALIGNED_NS_MIN {
            end_ns = round_up(end_ns, WINDOW_NS);
        }
        end_ns.min(round_up(start_ns.saturating_add(1), DAY_NS)).min(latest_ns)
    }

    /// Notes that `part` has given `page`.
    pub(super) fn learn(&mut self, part: &RangeRequest, page: &Page, matches: u64) {
        let length = |range: &RangeRequest| range.end_ns.saturating_sub(range.start_ns);
        let covered_ns = length(part) - page.next.and_then(|next| next.rest(part)).as_ref().map_or(0, length);
        self.reach = if page.next.is_some() && !self.is_sampling() {
            Reach::Ns(covered_ns)
        } else if self.has_stages && matches > 0 {
            Reach::NsPerLine(covered_ns / matches as i64)
        } else {
            // Without stages, a task stops at the limit however long its range is.
            Reach::Unknown
        };
        let cost = &page.stats.tasks;
        let is_void = matches == 0 && page.next.is_none() && cost.rows + cost.pages_read + cost.pages_skipped == 0;
        self.range_ns_max = match self.range_ns_max {
            FIRST_RANGE_NS => DAY_NS,
            ns if is_void => ns.saturating_mul(8),
            ns if page.next.is_none() => ns.saturating_mul(8).min(DAY_NS),
            ns => ns.min(DAY_NS),
        };
        self.match_bytes = estimated_bytes(page).checked_div(matches).or(self.match_bytes);
        self.lines_max = self.lines_max.saturating_add(self.lines_max / 4 + 1);
        if !self.is_sampling() && page.next.is_none_or(|next| !next.splits_instant()) {
            self.lines_min = 1;
        }
    }

    /// Returns whether to try again after `part` has failed, because lines may suddenly be longer or denser, or memory
    /// scarcer.
    pub(super) fn shrink(&mut self, part: &RangeRequest, error: &QueryError) -> bool {
        self.lines_max = part.limit / 2;
        if error.is_out_of_memory() {
            return part.limit > self.lines_min;
        }
        let is_too_long = error.status == 504 && self.range_ns_max > RANGE_NS_MIN;
        (self.match_bytes, self.range_ns_max) = (None, RANGE_NS_MIN);
        part.limit > SAMPLE_LINES.max(self.lines_min) || is_too_long
    }

    /// Gives the pages of the current timestamp at least `lines`, or lets them fail.
    pub(super) fn insist_on(&mut self, lines: u64) {
        self.lines_min = lines;
    }
}

fn round_up(time_ns: i64, unit_ns: i64) -> i64 {
    time_ns.saturating_add((unit_ns - time_ns.rem_euclid(unit_ns)) % unit_ns)
}

/// Returns the memory that the lines of `page` need. Its buffers also hold the lines that were left to the next page.
fn estimated_bytes(page: &Page) -> u64 {
    const MEASURED_LINES_MAX: usize = 1000;
    let bytes = |entry: LogEntry<'_>| {
        let values = entry.structured_metadata().chain(entry.parsed());
        LINE_OVERHEAD_BYTES
            + entry.line().len()
            + values.map(|(_, value)| size_of::<u32>() + value.len()).sum::<usize>()
    };
    let mut total = 0;
    for part in page.parts.iter().filter(|part| !part.is_empty()) {
        let measured = (0..part.len()).step_by(part.len().div_ceil(MEASURED_LINES_MAX));
        let count = measured.len();
        total += measured.map(|index| bytes(part.get(index))).sum::<usize>() / count * part.len();
    }
    total as u64
}

#[cfg(test)]
mod tests {
    use skald_limits::ByteSize;

    use super::*;

    #[test]
    fn a_page_fits_into_every_limit() {
        // `max_query_memory`, free memory and the page, in MiB.
        for (max, free, expect) in
            [(512, 8000, 96), (0, 8000, 96), (512, 200, 40), (60, 200, 30), (512, 0, 4), (2, 0, 1)]
        {
            let limits = Limits { max_query_memory: ByteSize::mib(max), ..Limits::default() };
            assert_eq!(page_bytes(&limits, free << 20), expect << 20, "{max} {free}");
        }
    }
}
