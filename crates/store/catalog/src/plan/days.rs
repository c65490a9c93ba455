//! Promotion of a day's small windows to one window. A merge does this once the day is over. A fold does it directly if
//! it receives all of the day's rows.
//!
//! One window for a day makes the catalog small and queries over months cheap. But rows are sorted by stream, so a query
//! over five minutes then reads a page of each stream, or all pages if the streams are quiet. A day for which that is
//! expensive keeps its windows until it is too old to be searched often. A promoted day is never split again.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use skald_model::Timestamp;
use skald_segment::{SectionEntry, SectionKey};

use super::policy::MergePolicy;
use crate::state::{DAY_NS, Entry};

/// Usual bytes of lines in a page.
const PAGE_BYTES: u64 = 1 << 20;

/// After a promotion, a short range may read as much as this many average windows have.
const WINDOWS_READ_MAX: u64 = 2;

/// With fewer bytes of each stream in a window, a long query spends its time on the tables of streams, which every window repeats.
const SPARSE_STREAM_BYTES: u64 = 4 << 10;

/// The UTC day of a window, as a window.
pub fn day_of(key: &SectionKey) -> SectionKey {
    let start = Timestamp(key.window_start.0.div_euclid(DAY_NS).saturating_mul(DAY_NS));
    SectionKey { window_start: start, window_len: DAY_NS as u64, ..key.clone() }
}

/// The figures of a tenant's day that decide the cost of a short range.
#[derive(Clone, Copy, Debug)]
pub struct DayShape {
    /// Number of windows with rows.
    pub windows: u64,
    /// Bytes of lines and metadata.
    pub raw_bytes: u64,
    /// Most streams that have rows around one time.
    pub streams: u64,
    /// A lower bound on the sum of the windows' streams. Too high a number would join the day early, and for good.
    pub streams_of_windows: u64,
}

impl DayShape {
    /// Whether the queries of this `day` are served well by one window at `now`.
    pub fn suits_one_window(self, day: Timestamp, now: Timestamp, policy: &MergePolicy) -> bool {
        let end = day.saturating_add(DAY_NS);
        let page_of_each_stream = self.streams.saturating_mul(PAGE_BYTES);
        let is_cheap = self.raw_bytes.min(page_of_each_stream) <= policy.short_range_bytes_max
            || page_of_each_stream <= self.raw_bytes / self.windows.max(1) * WINDOWS_READ_MAX;
        let is_sparse = self.raw_bytes < self.streams_of_windows.saturating_mul(SPARSE_STREAM_BYTES);
        let grace = match (is_cheap, is_sparse) {
            (true, _) => policy.promote_grace,
            (false, true) => policy.sparse_streams_grace,
            (false, false) => policy.many_streams_grace,
        };
        end.later_by(grace) <= now
    }
}

/// Whether the `entries` of one tenant's day are promoted to one window at `now`.
pub(super) fn should_promote(entries: &[&Entry], now: Timestamp, policy: &MergePolicy) -> bool {
    let sections: Vec<&SectionEntry> = entries.iter().map(|entry| &entry.section).collect();
    let Some(shape) = least_shape(&sections, policy) else { return false };
    let suits = |shape: DayShape| shape.suits_one_window(day_of(&sections[0].key).window_start, now, policy);
    // The first test spares most days the estimate.
    suits(shape) && suits(DayShape { streams: peak_streams(&without_repeated_streams(entries)), ..shape })
}

/// The shape of a day with these `sections`, with a lower bound on its streams. `None` if the day has only one window, or
/// is too large to be merged.
fn least_shape(sections: &[&SectionEntry], policy: &MergePolicy) -> Option<DayShape> {
    // The sections of a window may all have the same streams.
    let mut windows: BTreeMap<Timestamp, u64> = BTreeMap::new();
    for section in sections {
        let streams = windows.entry(section.key.window_start).or_default();
        *streams = section.streams.max(*streams);
    }
    let sum =
        |size: fn(&SectionEntry) -> u64| sections.iter().map(|section| size(section)).fold(0, u64::saturating_add);
    let shape = DayShape {
        windows: windows.len() as u64,
        raw_bytes: sum(|section| section.raw_bytes),
        streams: windows.values().copied().max()?,
        streams_of_windows: windows.values().copied().fold(0, u64::saturating_add),
    };
    let stored_bytes = sum(|section| section.stored_bytes);
    let is_small = stored_bytes < policy.promote_bytes_max.saturating_mul(shape.windows);
    let fits = stored_bytes <= policy.job_bytes_max && sum(SectionEntry::index_weight) <= policy.group_streams_max;
    (shape.windows > 1 && is_small && fits).then_some(shape)
}

/// A merge that copies leaves several sections with the same streams, whose times overlap at their ends. They have one run,
/// the same sources and one retention class, and their ranges of labels overlap. Keeps only the one with the most streams.
fn without_repeated_streams<'a>(entries: &[&'a Entry]) -> Vec<&'a SectionEntry> {
    let mut entries = entries.to_vec();
    entries.sort_by_key(|entry| Reverse(entry.section.streams));
    let mut kept: BTreeMap<_, Vec<&SectionEntry>> = BTreeMap::new();
    for Entry { section, keep, .. } in entries {
        let others = kept.entry((&section.key, section.run_id, keep)).or_default();
        let repeats = |other: &&SectionEntry| {
            other.first < section.last && section.first < other.last && other.sources == section.sources
        };
        if !others.iter().any(repeats) {
            others.push(section);
        }
    }
    kept.into_values().flatten().collect()
}

/// Estimates [`DayShape::streams`]. An entry does not name its streams. Sections that follow each other in time mostly have
/// the same streams. Sections that overlap mostly have different streams, because each has its own owner or range of labels.
fn peak_streams(sections: &[&SectionEntry]) -> u64 {
    let changes = sections.iter().flat_map(|section| {
        let (from, to) = section.times();
        [(from, i128::from(section.streams)), (to, -i128::from(section.streams))]
    });
    let mut changes: Vec<(Timestamp, i128)> = changes.collect();
    changes.sort_unstable();
    let (mut streams, mut peak) = (0, 0);
    for (_, change) in changes {
        streams += change;
        peak = streams.max(peak);
    }
    u64::try_from(peak).unwrap_or(u64::MAX)
}

/// The past days of which a fold receives several windows and which have no folded sections, as after a backfill.
#[derive(Debug, Default)]
pub struct NewDays {
    /// The fold writes these days as one window each, to save the merge that would follow at once.
    pub promoted: BTreeSet<SectionKey>,
    /// These days keep their windows.
    pub divided: BTreeSet<SectionKey>,
    /// The flushes of a backfill overlap in time, and their entries do not show whether they have the same streams. That
    /// decides these days, so the fold counts their streams and calls [`NewDays::decide`].
    pub doubtful: BTreeMap<SectionKey, DayShape>,
}

impl NewDays {
    /// Adds the `day` with this `shape` to the promoted or the divided days.
    pub fn decide(&mut self, day: SectionKey, shape: DayShape, now: Timestamp, policy: &MergePolicy) {
        let suits = shape.suits_one_window(day.window_start, now, policy);
        if suits {
            self.promoted.insert(day)
        } else {
            self.divided.insert(day)
        };
    }
}

/// Plans the days of a fold of the `flushed` sections. `entries` are all entries of a root.
pub fn plan_days<'a>(
    flushed: impl IntoIterator<Item = &'a SectionEntry>,
    entries: impl IntoIterator<Item = &'a Entry>,
    now: Timestamp,
    policy: &MergePolicy,
) -> NewDays {
    let mut days: BTreeMap<SectionKey, Vec<&SectionEntry>> = BTreeMap::new();
    for section in flushed {
        days.entry(day_of(&section.key)).or_default().push(section);
    }
    days.retain(|day, sections| {
        let is_over = day.window_start.saturating_add(DAY_NS).later_by(policy.promote_grace) <= now;
        is_over && sections.iter().any(|section| section.key != sections[0].key)
    });
    if !days.is_empty() {
        entries.into_iter().for_each(|entry| _ = days.remove(&day_of(&entry.section.key)));
    }
    let mut planned = NewDays::default();
    for (day, sections) in days {
        let Some(least) = least_shape(&sections, policy) else {
            planned.divided.insert(day);
            continue;
        };
        let peak = DayShape { streams: peak_streams(&sections), ..least };
        let suits = |shape: DayShape| shape.suits_one_window(day.window_start, now, policy);
        if suits(least) == suits(peak) {
            planned.decide(day, peak, now, policy);
        } else {
            planned.doubtful.insert(day, least);
        }
    }
    planned
}

#[cfg(test)]
mod tests {
    use skald_model::Labels;

    use super::*;
    use crate::{
        KeepClass,
        state::samples::{entry, section, vector},
    };

    const HOUR: i64 = DAY_NS / 24;

    /// The sections of a day with `megabytes` in `windows`. In each window, every owner has two flushes of its streams.
    fn day(windows: i64, megabytes: u64, owners: u64, streams: u64) -> Vec<SectionEntry> {
        let flush = |hour: i64| {
            let usual = section("t", hour * HOUR, (hour + 1) * HOUR - 1, 0, "a1");
            let key =
                SectionKey { window_start: Timestamp(hour / 2 * 2 * HOUR), window_len: 2 * HOUR as u64, ..usual.key };
            let raw_bytes = (megabytes << 20) / (2 * windows as u64 * owners);
            SectionEntry { key, raw_bytes, streams: streams / owners, ..usual }
        };
        (0..2 * windows).flat_map(|hour| vec![flush(hour); owners as usize]).collect()
    }

    fn is_promoted(sections: &[SectionEntry], now: Timestamp, policy: &MergePolicy) -> bool {
        let entries: Vec<Entry> = sections.iter().map(|section| entry("o", section.clone())).collect();
        should_promote(&Vec::from_iter(&entries), now, policy)
    }

    #[test]
    fn copied_sections_count_their_streams_once() {
        // The second section of each window: its labels, class, run and sources | whether it has the streams of the first
        for case @ ((first, last), keep, run_id, sources, expect) in [
            (("a", "m"), None, 7, "a1", true),
            (("b", "z"), None, 7, "a1", true),
            (("m", "z"), None, 7, "a1", false),
            (("a", "m"), Some(KeepClass { seconds: 9, rules: 1 }), 7, "a1", false),
            (("a", "m"), None, 8, "a1", false),
            (("a", "m"), None, 7, "b1", false),
        ] {
            let labels = |app| Labels::from_pairs([("app", app)]);
            let mut entries = Vec::new();
            for pair in day(12, 6000, 1, 990).chunks(2) {
                let earlier =
                    SectionEntry { first: labels("a"), last: labels("m"), tmax: pair[1].tmin, ..pair[0].clone() };
                let (first, last, sources) = (labels(first), labels(last), vector(sources));
                let later = SectionEntry { first, last, run_id, sources, ..pair[1].clone() };
                entries.extend([entry("o", earlier), Entry { keep, ..entry("o", later) }]);
            }
            let found = should_promote(&Vec::from_iter(&entries), Timestamp(2 * DAY_NS), &MergePolicy::default());
            assert_eq!(found, expect, "{case:?}");
        }
    }

    #[test]
    fn a_day_with_too_many_streams_for_a_merge_stays_in_its_windows() {
        let sections = day(2, 1, 1, 25);
        for (group_streams_max, expect) in [(100, true), (99, false)] {
            let policy = MergePolicy { group_streams_max, ..MergePolicy::default() };
            assert_eq!(is_promoted(&sections, Timestamp(99 * DAY_NS), &policy), expect);
        }
    }

    #[test]
    fn a_day_of_many_quiet_streams_is_promoted_only_once_it_is_old() {
        // windows, megabytes of lines, owners, streams | whether the day is promoted when it is recent
        let cases = [
            (12, 30, 1, 10_000, true),
            (12, 40, 1, 800, false),
            (2, 40, 1, 5000, false),
            (12, 100, 1, 32, true),
            (12, 100, 1, 33, false),
            (12, 6000, 1, 990, true),
            (12, 6000, 1, 1010, false),
            (12, 6000, 10, 990, true),
            (12, 6000, 10, 1010, false),
        ];
        let policy = MergePolicy::default();
        for case @ (windows, megabytes, owners, streams, expect) in cases {
            let sections = day(windows, megabytes, owners, streams);
            for (days, expect) in [(2, expect), (14, expect), (15, true)] {
                let now = Timestamp(days * DAY_NS);
                assert_eq!(is_promoted(&sections, now, &policy), expect, "{case:?} on day {days}");
                let mut planned = plan_days(&sections, [], now, &policy);
                assert_eq!(planned.doubtful.len(), usize::from(owners > 1 && !expect), "{case:?}");
                for (day, shape) in std::mem::take(&mut planned.doubtful) {
                    planned.decide(day, DayShape { streams, ..shape }, now, &policy);
                }
                let NewDays { promoted, divided, .. } = planned;
                assert_eq!((promoted.len(), divided.len()), (expect.into(), (!expect).into()), "{case:?}");
            }
        }
    }

    #[test]
    fn a_day_of_nearly_empty_streams_is_promoted_after_two_days() {
        // Sections that overlap in time may have the same streams, as after a backfill.
        for (overlapping, days, expect) in [(1, 2, false), (1, 3, true), (3, 3, false)] {
            let (sections, now) = (day(12, 40, overlapping, 900), Timestamp(days * DAY_NS));
            assert_eq!(is_promoted(&sections, now, &MergePolicy::default()), expect);
        }
    }

    #[test]
    fn folds_write_whole_days_where_a_merge_would_follow() {
        let policy = MergePolicy { promote_bytes_max: 120, ..MergePolicy::default() };
        let at = |hour: i64, stored_bytes: u64| {
            let key = SectionKey {
                window_start: Timestamp(hour * HOUR),
                window_len: 2 * HOUR as u64,
                ..section("t", 0, 9, 0, "a1").key
            };
            SectionEntry { key, stored_bytes, ..section("t", hour * HOUR, hour * HOUR + 9, 0, "a1") }
        };
        // hour and stored bytes of flushed sections | hours of folded sections | current hour | expected days
        type Case<'a> = (&'a [(i64, u64)], &'a [i64], i64, &'a [i64]);
        let cases: [Case<'_>; 9] = [
            (&[(0, 1), (2, 1)], &[], 26, &[0]),
            (&[(0, 1), (2, 1)], &[], 25, &[]),
            (&[(0, 1), (0, 1)], &[], 26, &[]),
            (&[(0, 1), (24, 1)], &[], 99, &[]),
            (&[(0, 1), (22, 1), (24, 1), (30, 1)], &[], 99, &[0, 24]),
            (&[(0, 1), (22, 1), (24, 1), (30, 1)], &[8], 99, &[24]),
            (&[(-2, 1), (-4, 1), (0, 1)], &[0], 99, &[-24]),
            (&[(0, 200), (2, 39)], &[], 99, &[0]),
            (&[(0, 200), (2, 40)], &[], 99, &[]),
        ];
        for (flushed, folded, hour, expect) in cases {
            let flushed: Vec<_> = flushed.iter().map(|&(hour, bytes)| at(hour, bytes)).collect();
            let entries: Vec<_> = folded.iter().map(|&hour| entry("o", at(hour, 1))).collect();
            let days = plan_days(&flushed, &entries, Timestamp(hour * HOUR), &policy);
            let hours: Vec<i64> = days.promoted.iter().map(|day| day.window_start.0 / HOUR).collect();
            assert_eq!(hours, expect, "{flushed:?} at {hour}");
        }
    }
}
