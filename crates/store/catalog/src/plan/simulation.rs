//! Runs the planner over months of synthetic load, to check its cost and that it terminates.

use std::{
    cell::Cell,
    collections::{BTreeSet, HashSet},
    sync::Arc,
};

use skald_model::{CommitVector, Labels, TenantId, Timestamp, Writer};
use skald_segment::{LabelFilter, Level, SectionEntry, SectionKey};

use super::{MergeGroup, MergeJob, MergePolicy, MergeReason, plan_merges};
use crate::{Entry, keys};

const MINUTE: i64 = 60 * 1_000_000_000;
const WINDOW: i64 = 120 * MINUTE;
const DAY: i64 = 1440 * MINUTE;

/// Stored bytes per byte of lines.
const STORED: f64 = 0.2;

/// Size at which sections are split. Larger than in production, to keep the simulation small.
const SECTION_BYTES: u64 = 512 << 20;

/// A pack is closed at this size.
const PACK_BYTES: u64 = 48 << 20;

/// Bytes that one request of a job fetches from adjacent sections.
const AHEAD_BYTES: u64 = 2 << 20;

/// Tenants of about the same size.
#[derive(Clone, Copy)]
struct Tenants {
    /// Number of tenants.
    count: u64,
    /// Lines of each, in MB a day.
    megabytes_a_day: f64,
}

/// A simulated shard. Each section represents those of all tenants of its size.
struct Shard {
    tenants: Vec<Tenants>,
    policy: MergePolicy,
    entries: Vec<Entry>,
    now: i64,
    names: u64,
    random: Cell<u64>,
    /// Stored bytes ingested, and stored bytes written by compaction.
    ingested: u64,
    written: u64,
    /// The objects that merges have written, and the stored bytes that they have encoded rather than copied.
    merged: HashSet<Arc<str>>,
    encoded: u64,
    puts: u64,
    gets: u64,
}

impl Shard {
    fn new(tenants: &[Tenants]) -> Self {
        Self {
            tenants: tenants.to_vec(),
            policy: MergePolicy::default(),
            entries: Vec::new(),
            now: 20_000 * DAY,
            names: 0,
            random: Cell::new(1),
            ingested: 0,
            written: 0,
            merged: HashSet::new(),
            encoded: 0,
            puts: 0,
            gets: 0,
        }
    }

    /// A random number between 0 and 1.
    fn random(&self) -> f64 {
        self.random
            .set(self.random.get().wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407));
        (self.random.get() >> 11) as f64 / (1u64 << 53) as f64
    }

    fn after(&self, mean: i64) -> i64 {
        (-(1.0 - self.random()).ln() * mean as f64) as i64
    }

    fn object(&mut self) -> Arc<str> {
        self.names += 1;
        keys::segment_key(0, Timestamp(self.now), self.names.into()).into()
    }

    /// Adds sections of `bytes` in total to a window, each in an object of its own.
    fn write(&mut self, key: &SectionKey, level: Level, run_id: u128, bytes: u64, times: (i64, i64)) {
        let of_tenant = self.count(&key.tenant);
        self.written += bytes * of_tenant;
        let parts = bytes.div_ceil(SECTION_BYTES).max(1);
        for _ in 0..parts {
            let (object, labels) = (self.object(), Labels::from_pairs([("app", "x")]));
            let section = SectionEntry {
                key: key.clone(),
                level,
                run_id,
                data: 0..1,
                index: 1..2,
                tmin: Timestamp(times.0),
                tmax: Timestamp(times.1),
                rows: 1,
                raw_bytes: (bytes as f64 / STORED) as u64 / parts,
                stored_bytes: bytes / parts,
                streams: 1,
                first: labels.clone(),
                last: labels,
                sources: CommitVector::new(),
                labels: LabelFilter::default(),
            };
            self.entries.push(Entry::new(object, section));
        }
    }

    fn count(&self, tenant: &TenantId) -> u64 {
        self.tenants[tenant.as_str().parse::<usize>().unwrap()].count
    }

    /// Folds `minutes` of ingested rows, including late ones.
    fn fold(&mut self, minutes: i64) {
        self.names += 1;
        let run_id = self.names.into();
        let before = self.written;
        for (i, tenants) in self.tenants.clone().into_iter().enumerate() {
            let swing = 1.0 + 0.5 * ((self.now.rem_euclid(DAY)) as f64 / DAY as f64 * std::f64::consts::TAU).sin();
            let bytes = tenants.megabytes_a_day * 1e6 * STORED * swing * minutes as f64 / 1440.0;
            let late = |mean: i64| self.now - 15 * MINUTE - self.after(mean);
            let parts = [(self.now, 0.9945), (late(30 * MINUTE), 0.005), (late(12 * 60 * MINUTE), 0.0005)];
            for (last, share) in parts {
                let bytes = (bytes * share) as u64;
                let window = last.div_euclid(WINDOW) * WINDOW;
                let key = SectionKey {
                    shard: 0,
                    tenant: TenantId::new(&i.to_string()).unwrap(),
                    window_start: Timestamp(window),
                    window_len: WINDOW as u64,
                };
                self.ingested += bytes * tenants.count;
                let times = ((last - minutes * MINUTE).max(window), last);
                self.write(&key, Level::FOLDED, run_id, bytes.max(1), times);
            }
        }
        self.puts += (self.written - before).div_ceil(PACK_BYTES) + 1;
    }

    /// Plans only the last few days. `settle` covers the earlier ones at the end.
    fn plan(&self, eager: bool) -> Vec<MergeJob> {
        let recent = |entry: &&Entry| entry.section.key.window_start.0 > self.now - 4 * DAY;
        plan_merges(self.entries.iter().rev().take(4000).filter(recent), Timestamp(self.now), eager, &self.policy)
    }

    fn run(&mut self, jobs: Vec<MergeJob>) {
        let mut taken = HashSet::new();
        for job in jobs {
            let before = self.written;
            let mut read = 0;
            for group in &job.groups {
                for input in &group.inputs {
                    assert!(taken.insert(input.object.clone()), "a section is merged once");
                    read += input.section.stored_bytes * self.count(&group.key.tenant);
                }
            }
            // Entries are many, and comparing their windows is much faster than hashing their objects.
            let inputs = job.groups.iter().flat_map(|group| &group.inputs);
            let oldest = inputs.map(|input| input.section.key.window_start.0).min().unwrap();
            let replaced: HashSet<_> = job.groups.iter().flat_map(|g| &g.inputs).map(|e| e.object.clone()).collect();
            self.entries.retain(|entry| entry.section.key.window_start.0 < oldest || !replaced.contains(&entry.object));
            for group in job.groups {
                self.names += 1;
                let (level, run_id) = match group.existing.first() {
                    Some(existing) => (Level::LATE, existing.section.run_id),
                    None => (Level::FOLDED, self.names.into()),
                };
                // Late jobs read timestamps of the run that they join.
                self.gets += 2 * group.existing.len() as u64 * self.count(&group.key.tenant).min(8);
                let (copied, encoded): (Vec<&Entry>, Vec<&Entry>) =
                    group.inputs.iter().partition(|input| job.reason.may_copy() && self.is_copied(input, &group));
                self.encoded += stored_bytes(encoded.iter().copied()) * self.count(&group.key.tenant);
                let first_new = self.entries.len();
                for inputs in copied.chunks(1).chain([&encoded[..]]).filter(|inputs| !inputs.is_empty()) {
                    let tmin = inputs.iter().map(|entry| entry.section.tmin.0).min().unwrap();
                    let tmax = inputs.iter().map(|entry| entry.section.tmax.0).max().unwrap();
                    assert!(group.key.contains(tmin) && group.key.contains(tmax), "no row leaves its window");
                    self.write(&group.key, level, run_id, stored_bytes(inputs.iter().copied()), (tmin, tmax));
                }
                self.merged.extend(self.entries[first_new..].iter().map(|entry| entry.object.clone()));
            }
            self.gets += read.div_ceil(AHEAD_BYTES) + replaced.len() as u64;
            self.puts += (self.written - before).div_ceil(PACK_BYTES) + 1;
        }
    }

    /// Whether a merge copies `input`. All sections of the model have the same streams, and no duplicates.
    fn is_copied(&self, input: &Entry, group: &MergeGroup) -> bool {
        let section = &input.section;
        self.merged.contains(&input.object)
            && section.key == group.key
            && self.policy.is_worth_copying([section])
            && section.stored_bytes >= stored_bytes(&group.inputs) / 8
            && group.existing.iter().all(|other| section.is_disjoint_from(&other.section))
    }

    /// Simulates `days` with a fold every `minutes` and merges in between. Returns the write amplification.
    fn days(&mut self, days: i64, minutes: i64) -> f64 {
        for _ in 0..days * 1440 / minutes {
            self.now += minutes * MINUTE;
            self.fold(minutes);
            let jobs = self.plan(false);
            self.run(jobs);
        }
        self.written as f64 / self.ingested as f64
    }

    /// Merges all entries until the plan is empty.
    fn settle(&mut self, eager: bool) {
        for round in 0.. {
            assert!(round < 20, "plans come to an end");
            let jobs = plan_merges(&self.entries, Timestamp(self.now), eager, &self.policy);
            if jobs.is_empty() {
                return;
            }
            self.run(jobs);
        }
    }
}

fn stored_bytes<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> u64 {
    entries.into_iter().map(|entry| entry.section.stored_bytes).sum()
}

/// A thousand tenants with 1 TB a day in total, grouped by size. The n-th has 1 / n^1.8 of the first one's volume.
fn terabyte() -> Vec<Tenants> {
    let share = |rank: u64| (rank as f64).powf(-1.8);
    let all: f64 = (1..=1000).map(share).sum();
    let of = |first: u64| {
        let ranks = first..(first * 2).min(1001);
        let count = ranks.end - ranks.start;
        Tenants { count, megabytes_a_day: 1e6 * ranks.map(share).sum::<f64>() / all / count as f64 }
    };
    (0..10).map(|power| of(1 << power)).collect()
}

#[test]
fn a_laptop_for_three_months() {
    let mut shard = Shard::new(&[Tenants { count: 1, megabytes_a_day: 1000.0 }]);
    let amplification = shard.days(90, 60);
    println!("1 GB a day: written {amplification:.2} times");
    assert!(amplification <= 3.2, "every byte is written {amplification:.2} times");
    shard.now += 2 * DAY;
    shard.settle(false);
    assert!(shard.entries.len() <= 90 * 15, "{} sections of 90 days", shard.entries.len());
}

#[test]
fn a_terabyte_a_day_for_weeks() {
    let mut shard = Shard::new(&terabyte());
    let amplification = shard.days(20, 5);
    assert!(amplification <= 2.8, "every byte is written {amplification:.2} times");
    // A model of the layout gave 11 600 segments, 9 800 catalog objects and 73 000 reads a day. Allow 1.5 times their
    // cost at S3 list prices.
    let dollars = |puts: f64, gets: f64| puts * 5e-6 + gets * 0.4e-6;
    let (spent, allowed) = (dollars(shard.puts as f64, shard.gets as f64) / 20.0, 1.5 * dollars(21_400.0, 73_000.0));
    println!("1 TB a day: written {amplification:.2} times, {spent:.3} of {allowed:.3} dollars a day");
    assert!(spent <= allowed, "{spent:.3} dollars a day for requests");
    shard.now += 2 * DAY;
    shard.settle(false);
    assert!(plan_merges(&shard.entries, Timestamp(shard.now + 9 * DAY), false, &shard.policy).is_empty());
}

#[test]
fn one_merge_encodes_the_rows_of_a_window() {
    for megabytes_a_day in [700.0, 2000.0, 5000.0, 20_000.0] {
        let mut shard = Shard::new(&[Tenants { count: 1, megabytes_a_day }]);
        shard.policy.promote_bytes_max = 0;
        let written = shard.days(2, 5);
        let encoded = shard.encoded as f64 / shard.ingested as f64;
        assert!((0.9..1.2).contains(&encoded), "{megabytes_a_day} MB a day are encoded {encoded:.2} times");
        assert!(written < 3.1, "a fold, an open merge and the close write them, but here {written:.2} times");
    }
}

#[test]
fn an_open_window_keeps_only_the_results_of_its_merges_apart() {
    // kilobytes of each run, and of each of its streams | the runs that are merged
    let cases: [(&[&[u64]], u64, Option<usize>); 6] = [
        (&[&[400; 7], &[3200]], 100, None),
        (&[&[400; 8], &[3200; 2]], 100, Some(8)),
        (&[&[100; 7], &[800]], 100, Some(8)),
        (&[&[400; 7], &[3200]], 1, Some(8)),
        (&[&[2000; 8]], 100, Some(8)),
        (&[&[400; 4], &[3200; 4]], 100, Some(8)),
    ];
    for case @ (runs, stream_kilobytes, expect) in cases {
        let mut shard = Shard::new(&[Tenants { count: 1, megabytes_a_day: 1.0 }]);
        let start = shard.now;
        let tenant = TenantId::new("0").unwrap();
        let key = SectionKey { shard: 0, tenant, window_start: Timestamp(start), window_len: WINDOW as u64 };
        for (run, kilobytes) in (0..).zip(runs.concat()) {
            shard.write(&key, Level::FOLDED, run, kilobytes << 10, (start, start + 1));
            shard.entries.last_mut().unwrap().section.streams = kilobytes / stream_kilobytes;
        }
        assert_eq!(shard.plan(false).first().map(|job| job.groups[0].inputs.len()), expect, "{case:?}");
    }
}

#[test]
fn plans_end_with_late_rows_and_beside_a_compactor_that_never_copies() {
    for seed in 0..24 {
        let megabytes_a_day = 50.0 * 1.5f64.powi(seed);
        let mut shard = Shard::new(&[Tenants { count: 1, megabytes_a_day }]);
        shard.random.set(seed as u64);
        for _ in 0..200 {
            let minutes = 1 + (shard.random() * 15.0) as i64;
            shard.now += minutes * MINUTE;
            shard.fold(minutes);
            // Compactors of 1.3 plan and merge as if no section were large enough.
            let policies = [MergePolicy::default(), MergePolicy { copy_bytes_min: u64::MAX, ..MergePolicy::default() }];
            let is_forced = shard.random() < 0.05;
            for _ in 0..2 {
                shard.policy = policies[usize::from(shard.random() < 0.3)].clone();
                shard.settle(is_forced);
            }
        }
        let written = shard.written as f64 / shard.ingested as f64;
        assert!(written < 6.0, "seed {seed}: every byte is written {written:.2} times");
    }
}

#[test]
fn runs_of_a_window_are_merged_once_it_pays_off() {
    // megabytes per run of a two-hour window, minutes since its end | reason, runs merged, runs joined
    type Case<'a> = (&'a [u64], i64, Option<(MergeReason, usize, usize)>);
    let cases: [Case<'_>; 10] = [
        (&[50], 600, None),
        (&[50, 50], -30, None),
        (&[1; 8], -30, Some((MergeReason::Open, 8, 0))),
        (&[1, 1, 1, 1, 1, 1, 1, 50], -30, None),
        (&[50, 50], 14, None),
        (&[50, 50], 15, Some((MergeReason::Close, 2, 0))),
        (&[40, 1, 1], 15, None),
        (&[40, 1, 1], 120, Some((MergeReason::Late, 2, 1))),
        (&[1500, 1500], 600, None),
        (&[1500, 1, 1, 1, 1, 1, 1, 1, 1, 1500], 600, Some((MergeReason::Close, 8, 0))),
    ];
    for (runs, minutes, expect) in cases {
        let mut shard = Shard::new(&[Tenants { count: 1, megabytes_a_day: 1.0 }]);
        let start = shard.now;
        let key = SectionKey {
            shard: 0,
            tenant: TenantId::new("0").unwrap(),
            window_start: Timestamp(start),
            window_len: WINDOW as u64,
        };
        shard.now = start + WINDOW;
        for (i, megabytes) in runs.iter().enumerate() {
            shard.write(&key, Level::FOLDED, i as u128, megabytes << 20, (start, start + 1));
        }
        shard.now = start + WINDOW + minutes * MINUTE;
        let jobs = shard.plan(false);
        let runs = |entries: &[Entry]| entries.iter().map(|e| e.section.run_id).collect::<BTreeSet<_>>().len();
        let first = jobs.first().map(|job| (job.reason, runs(&job.groups[0].inputs), runs(&job.groups[0].existing)));
        assert_eq!(first, expect, "{megabytes:?} after {minutes} minutes", megabytes = shard.entries.len());
        shard.settle(true);
        assert!(shard.entries.len() <= 80);
    }
}

#[test]
fn no_merge_has_more_streams_than_the_limit() {
    // Runs of 100 streams, the limit, minutes since the end of their window, and the inputs of the widest merge.
    for (runs, streams_max, minutes, expect) in
        [(9, 900, 15, Some(9)), (9, 899, 15, Some(8)), (9, 199, 15, None), (9, 800, -30, Some(8)), (9, 799, -30, None)]
    {
        let mut shard = Shard::new(&[Tenants { count: 1, megabytes_a_day: 1.0 }]);
        shard.policy.group_streams_max = streams_max;
        let start = shard.now;
        let tenant = TenantId::new("0").unwrap();
        let key = SectionKey { shard: 0, tenant, window_start: Timestamp(start), window_len: WINDOW as u64 };
        for run in 0..runs {
            shard.write(&key, Level::FOLDED, 1000 + run, 1 << 20, (start, start + 1));
            shard.entries.last_mut().unwrap().section.streams = 100;
        }
        shard.now += WINDOW + minutes * MINUTE;
        let jobs = shard.plan(false);
        let widest = jobs.iter().flat_map(|job| &job.groups).map(|group| group.inputs.len()).max();
        assert_eq!(widest, expect, "{streams_max} streams after {minutes} minutes");
        shard.settle(true);
    }
}

#[test]
fn adopted_sections_are_joined_in_merges_of_bounded_width() {
    // Folds, the sections of 8 MB that each adopts, and the inputs of the widest merge.
    for (folds, sections, expect) in [(1u64, 3, 3), (24, 8, 64), (2, 40, 40)] {
        let mut shard = Shard::new(&[Tenants { count: 1, megabytes_a_day: 1.0 }]);
        let start = shard.now;
        let tenant = TenantId::new("0").unwrap();
        let key = SectionKey { shard: 0, tenant, window_start: Timestamp(start), window_len: WINDOW as u64 };
        shard.now += 2 * WINDOW;
        for seq in 1..=folds * sections {
            shard.write(&key, Level::FOLDED, u128::from(seq % folds), 8 << 20, (start, start + 1));
            shard.entries.last_mut().unwrap().section.sources.raise(&Writer::new("w").unwrap(), seq);
        }
        assert!(folds > 1 || shard.plan(true).is_empty(), "a single run waits for further folds");
        shard.now += 15 * MINUTE;
        let jobs = shard.plan(false);
        assert_eq!(jobs.iter().flat_map(|job| &job.groups).map(|group| group.inputs.len()).max(), Some(expect));
        shard.settle(false);
        assert_eq!(shard.entries.len() as u64, ((folds * sections) << 23).div_ceil(SECTION_BYTES));
    }
}

#[test]
fn late_pieces_are_merged_by_their_number_not_by_their_sections() {
    // sections and megabytes per section of each late piece | sections that are merged
    type Case<'a> = (&'a [(u64, u64)], usize);
    let small = [(1, 1); 9];
    let cases: [Case<'_>; 6] = [
        (&[(9, 1)], 0),
        (&[(9, 48)], 0),
        (&[(20, 1); 8], 0),
        (&[(20, 1); 9], 180),
        (&small, 9),
        (&[&[(9, 48)][..], &small].concat(), 9),
    ];
    for (pieces, expect) in cases {
        let mut shard = Shard::new(&[Tenants { count: 1, megabytes_a_day: 1.0 }]);
        let start = shard.now;
        let tenant = TenantId::new("0").unwrap();
        let key = SectionKey { shard: 0, tenant, window_start: Timestamp(start), window_len: WINDOW as u64 };
        shard.write(&key, Level::FOLDED, 1, 500 << 20, (start, start + 1));
        for &(sections, megabytes) in pieces {
            shard.now += WINDOW;
            (0..sections).for_each(|_| shard.write(&key, Level::LATE, 1, megabytes << 20, (start, start + 1)));
        }
        shard.now += WINDOW;
        let jobs = shard.plan(true);
        let merged: usize = jobs.iter().flat_map(|job| &job.groups).map(|group| group.inputs.len()).sum();
        assert_eq!(merged, expect, "{pieces:?}");
        shard.run(jobs);
        assert_eq!(shard.plan(true), [], "{pieces:?}");
    }
}
