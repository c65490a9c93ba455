//! Runs the planners through one window of two hours, and through the day that twelve such windows make.

use std::{collections::HashSet, time::Duration};

use skald_catalog::{Entry, FoldPolicy, MergeGroup, MergePolicy, UnfoldedItem, WINDOW_NS, plan_fold, plan_merges};
use skald_model::{CommitVector, Timestamp};
use skald_segment::{SectionEntry, is_worth_adopting};

use crate::load::{COMPRESSION, DAY, Load, SECOND, TODAY, in_window};

const MEMTABLE_BYTES: f64 = (64 << 20) as f64;
const MEMTABLE_AGE: i64 = 300 * SECOND;
const MINUTE: i64 = 60 * SECOND;

/// What a window costs and leaves. Lists have one element for each class of tenants.
#[derive(Default)]
pub(crate) struct Window {
    pub(crate) folds: u64,
    pub(crate) merges: u64,
    folded_bytes: u64,
    merged_bytes: u64,
    /// One tenant's entries of the window, once it is merged.
    pub(crate) entries: Vec<Vec<Entry>>,
    /// One tenant's entries of a past day, and how many times that day has them.
    pub(crate) day: Vec<(Vec<Entry>, u64)>,
}

impl Window {
    pub(crate) fn simulate(load: &Load) -> Self {
        let mut window = Self { entries: vec![Vec::new(); load.classes.len()], ..Self::default() };
        let bytes_per_ns = load.bytes_a_day / load.writers.len() as f64 / DAY as f64;
        let period = ((MEMTABLE_BYTES / bytes_per_ns) as i64).min(MEMTABLE_AGE);
        let flushes = Flushes { period, raw_bytes: bytes_per_ns * period as f64 };
        let mut consumed = CommitVector::new();
        for minute in 1..=WINDOW_NS / MINUTE + 10 {
            let now = TODAY + minute * MINUTE;
            for compactor in 0..load.compactors {
                while let Some(upto) =
                    plan_fold(&flushes.unfolded(load, compactor, &consumed, now), false, &FoldPolicy::default())
                {
                    window.fold(load, &flushes, &consumed, &upto, now);
                    consumed.merge(&upto);
                }
            }
            if minute % 5 == 0 {
                window.merge(load, now);
            }
        }
        while window.merge(load, TODAY + 2 * WINDOW_NS) {}
        window.day = window.entries.iter().map(|entries| day_of(load, entries)).collect();
        window
    }

    pub(crate) fn merges_of_each_byte(&self) -> f64 {
        self.merged_bytes as f64 / self.folded_bytes as f64
    }

    fn fold(&mut self, load: &Load, flushes: &Flushes, consumed: &CommitVector, upto: &CommitVector, now: i64) {
        self.folds += 1;
        for (class, entries) in load.classes.iter().zip(&mut self.entries) {
            let writers = &load.writers[..class.streams.min(load.writers.len())];
            let raw_bytes = (flushes.raw_bytes * class.share * load.writers.len() as f64 / writers.len() as f64) as u64;
            let run_id = load.next_id();
            let mut sections = Vec::new();
            for writer in writers {
                for seq in consumed.get(writer) + 1..=upto.get(writer) {
                    let times = flushes.time(seq - 1)..flushes.time(seq);
                    sections.push(Load::section(
                        class,
                        run_id,
                        raw_bytes,
                        times,
                        [(writer.clone(), seq)].into_iter().collect(),
                    ));
                }
            }
            if !is_worth_adopting(raw_bytes, (class.streams / writers.len()) as u64) {
                sections = sections.into_iter().reduce(joined).into_iter().collect();
            }
            for section in sections {
                self.folded_bytes += section.stored_bytes * class.count();
                entries.extend(load.write(&section, now));
            }
        }
    }

    /// Runs the merges that are due, and returns whether there were any. Each compactor batches those of its tenants.
    fn merge(&mut self, load: &Load, now: i64) -> bool {
        let policy = MergePolicy::default();
        let mut bytes = 0;
        let mut sections = 0;
        let mut tenants = 0;
        for (class, entries) in load.classes.iter().zip(&mut self.entries) {
            let inputs = run_merges(load, entries, now);
            bytes += stored_bytes(&inputs) * class.count();
            sections += inputs.len() as u64 * class.count();
            tenants += if inputs.is_empty() { 0 } else { class.count() };
        }
        let full_jobs = (bytes / policy.job_bytes_max).max(sections / policy.job_sections_max as u64);
        self.merges += full_jobs + tenants.min(load.compactors as u64);
        self.merged_bytes += bytes;
        tenants > 0
    }
}

/// The flushes of each ingester.
struct Flushes {
    period: i64,
    raw_bytes: f64,
}

impl Flushes {
    fn time(&self, seq: u64) -> i64 {
        TODAY + seq as i64 * self.period
    }

    fn unfolded(&self, load: &Load, compactor: usize, consumed: &CommitVector, now: i64) -> Vec<UnfoldedItem> {
        let watermark = ((now - TODAY).min(WINDOW_NS) / self.period) as u64;
        let mut unfolded = Vec::new();
        for writer in load.writers.iter().skip(compactor).step_by(load.compactors) {
            for seq in consumed.get(writer) + 1..=watermark {
                let age = Duration::from_nanos((now - self.time(seq)) as u64);
                unfolded.push(UnfoldedItem {
                    writer: writer.clone(),
                    seq,
                    bytes: self.raw_bytes as u64 / COMPRESSION,
                    streams: 1,
                    age,
                });
            }
        }
        unfolded
    }
}

/// Applies the plan for `entries`, and returns the entries that it has replaced.
fn run_merges(load: &Load, entries: &mut Vec<Entry>, now: i64) -> Vec<Entry> {
    let jobs = plan_merges(entries.iter(), Timestamp(now), false, &MergePolicy::default());
    let mut replaced = HashSet::new();
    for MergeGroup { key, inputs, existing } in jobs.into_iter().flat_map(|job| job.groups) {
        replaced.extend(inputs.iter().map(|entry| entry.object.clone()));
        let mut section = inputs.into_iter().map(|entry| entry.section).reduce(joined).expect("a merge has inputs");
        section.key = key;
        section.run_id = load.next_id();
        if let Some(run) = existing.first() {
            section.run_id = run.section.run_id;
            section.level = skald_segment::Level::LATE;
        }
        entries.extend(load.write(&section, now));
    }
    entries.extract_if(.., |entry| replaced.contains(&entry.object)).collect()
}

fn day_of(load: &Load, window: &[Entry]) -> (Vec<Entry>, u64) {
    let count = DAY / WINDOW_NS;
    if stored_bytes(window) > MergePolicy::default().promote_bytes_max {
        return (window.to_vec(), count as u64);
    }
    let mut day: Vec<Entry> =
        (0..count).flat_map(|number| window.iter().map(move |entry| in_window(entry, number))).collect();
    run_merges(load, &mut day, TODAY + 2 * DAY);
    (day, 1)
}

fn joined(mut sum: SectionEntry, section: SectionEntry) -> SectionEntry {
    sum.stored_bytes += section.stored_bytes;
    sum.raw_bytes += section.raw_bytes;
    sum.tmin = sum.tmin.min(section.tmin);
    sum.tmax = sum.tmax.max(section.tmax);
    sum.sources.merge(&section.sources);
    sum
}

fn stored_bytes(entries: &[Entry]) -> u64 {
    entries.iter().map(|entry| entry.section.stored_bytes).sum()
}
