//! The merge policy, shared by the plans for merges, days and moves.

use std::time::Duration;

use skald_segment::SectionEntry;

/// Sections of a day whose windows have copied ones. The merge that joins the day must hold all their indexes.
const SECTIONS_OF_A_DAY: u64 = 48;

/// Thresholds and limits of merges.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergePolicy {
    /// Time after its end at which a window is closed. Most stragglers arrive by then and are written only once. Until
    /// then, the window's latest rows are spread over several runs.
    pub close_grace: Duration,
    /// Time after its end at which a day is merged into one window.
    pub promote_grace: Duration,
    /// The same for a day in which one window would make short ranges expensive. Few queries reach older days.
    pub many_streams_grace: Duration,
    /// The same if its streams have very few lines, so that its windows make long ranges expensive too.
    pub sparse_streams_grace: Duration,
    /// Bytes of lines that a short range can read without being expensive.
    pub short_range_bytes_max: u64,
    /// A day is merged only if its windows average fewer stored bytes than this. That merge encodes every row once
    /// more, and large windows gain nothing from it.
    pub promote_bytes_max: u64,
    /// Number of small runs at which those of an open window are merged. Queries for recent rows open them all.
    pub open_runs_max: usize,
    /// Stored bytes below which a run is small.
    pub open_run_bytes_max: u64,
    /// Bytes of lines and metadata from which a merge may copy the section of an earlier merge, instead of encoding it again.
    pub copy_bytes_min: u64,
    /// The same for each of its streams, because every copied section repeats the table of streams.
    pub copy_stream_bytes_min: u64,
    /// Approximate maximum time that late runs wait to be batched, since each late job reads parts of the window's run.
    /// Until then, counting over the window reads rows.
    pub late_age: Duration,
    /// Number of late pieces in one window at which they are merged with each other.
    pub late_pieces_max: usize,
    /// Runs smaller than the window's run by this factor count as late, and do not cause it to be rewritten.
    pub late_factor: u64,
    /// Age of a mostly dead object at which its live sections are moved. By then its day has been merged, which removes
    /// most of them anyway.
    pub move_age: Duration,
    /// Limit on the stored bytes of one job, and on the size of a merged run. Bounds the work lost with a job.
    pub job_bytes_max: u64,
    /// Limit on the sections of one job.
    pub job_sections_max: usize,
    /// Limit on the sum of the [index weights](SectionEntry::index_weight) of the sections that are merged
    /// into one run. A merge holds them all in memory.
    pub group_streams_max: u64,
}

impl MergePolicy {
    /// Whether merged `sections` are together large enough to be copied, and have few enough streams.
    pub fn is_worth_copying<'a>(&self, sections: impl IntoIterator<Item = &'a SectionEntry, IntoIter: Clone>) -> bool {
        let sections = sections.into_iter();
        let sum = |size: fn(&SectionEntry) -> u64| sections.clone().map(size).fold(0, u64::saturating_add);
        let bytes_for_streams = sum(|section| section.streams).saturating_mul(self.copy_stream_bytes_min);
        sum(|section| section.raw_bytes) >= self.copy_bytes_min.max(bytes_for_streams)
            && sum(SectionEntry::index_weight).saturating_mul(SECTIONS_OF_A_DAY) <= self.group_streams_max
    }
}

impl Default for MergePolicy {
    fn default() -> Self {
        Self {
            close_grace: Duration::from_mins(15),
            promote_grace: Duration::from_hours(2),
            many_streams_grace: Duration::from_hours(14 * 24),
            sparse_streams_grace: Duration::from_hours(2 * 24),
            short_range_bytes_max: 32 << 20,
            promote_bytes_max: 256 << 20,
            open_runs_max: 8,
            open_run_bytes_max: 4 << 20,
            copy_bytes_min: 8 << 20,
            copy_stream_bytes_min: 8 << 10,
            late_age: Duration::from_hours(1),
            late_pieces_max: 8,
            late_factor: 10,
            move_age: Duration::from_hours(28),
            job_bytes_max: 2 << 30,
            job_sections_max: 4096,
            group_streams_max: u64::MAX,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::samples::section;

    #[test]
    fn only_sections_with_many_bytes_and_few_streams_are_worth_copying() {
        let policy = MergePolicy { group_streams_max: 96_000, ..MergePolicy::default() };
        for (megabytes, streams, expect) in
            [(7, 1, false), (8, 1024, true), (8, 1025, false), (99, 2000, true), (99, 2001, false)]
        {
            let section = SectionEntry { raw_bytes: megabytes << 20, streams, ..section("t", 0, 9, 0, "a1") };
            assert_eq!(policy.is_worth_copying([&section]), expect, "{megabytes} MiB, {streams} streams");
        }
    }
}
