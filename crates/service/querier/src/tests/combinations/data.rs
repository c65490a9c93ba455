//! The rows of one seed, over two windows.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use bytes::Bytes;
use skald_bench_corpus::Random;
use skald_logql_oracle::{
    generate::{self, Choices, Coverage, Queries, forms, numbers, programs, wide},
    reference::{self, LogRequest, Row},
    results,
};
use skald_model::{DETECTED_LEVEL, Direction, Timestamp};
use skald_segment::{Columns, Directory, DirectoryRead, PageRead, SectionIndex, plan_read};

use crate::tests::fakes::{Packed, SECOND, WINDOW};

/// The reference takes most of the time, in proportion to the bytes of lines.
const LINE_BYTES_MAX: usize = 120_000;

/// A section for each of several programs, with a unit of one minute.
const FORMAT_1: Bytes =
    Bytes::from_static(include_bytes!("../../../../../core/segment/tests/samples/format-1-programs.seg"));

pub(super) struct Data {
    /// In the order of their times.
    pub(super) stored: Vec<Row>,
    /// The query of a pending delete request, and its first and last time.
    pub(super) deletion: Option<(String, i64, i64)>,
    /// The rows that it leaves.
    pub(super) visible: Vec<Row>,
    /// The same rows as columns of format 1, if they come from [`FORMAT_1`].
    pub(super) format_1: Option<Packed>,
    /// See [`Queries::unit`].
    unit: i64,
}

impl Data {
    pub(super) fn generate(seed: u64, random: &mut Random) -> Self {
        if seed % 4 == 3 {
            return Self::of_format_1(seed, random);
        }
        // Whole minutes let indexes count, and the short spans put all rows into one section.
        let unit = *random.pick(&[240, 120, 60, 60, 77, 6]) * SECOND;
        let place = |time: i64| WINDOW + time.max(0) * (unit / SECOND);
        let placed = |rows: Vec<Row>| rows.into_iter().map(|row| Row { time: place(row.time), ..row }).collect();
        let mut coverage = Coverage::default();
        let mut stored: Vec<Row> = match seed % 10 {
            0 => placed(generate::rows(&Vec::from_iter((0..200).map(|_| numbers(random))), &mut coverage)),
            1..5 => placed(of_programs(seed, random)),
            5 => placed(wide::rows(random, LINE_BYTES_MAX)),
            _ => forms::rows(&mut Choices::new(&numbers(random), &mut coverage), place),
        };
        stored.sort_by_key(|row| row.time);
        let has_levels = random.below(3) > 0;
        let has_positions = random.below(4) == 0;
        // Many programs write timestamps of whole seconds, which their pods then share.
        let precision = if seed % 3 == 1 { unit * 4 } else { 1 };
        for (arrival, row) in (1..).zip(&mut stored) {
            (row.time, row.arrival) = (row.time - (row.time - WINDOW) % precision, arrival);
            // Each page has another range of these values.
            row.metadata.extend(has_positions.then(|| ("position".to_owned(), (arrival * 3).to_string())));
            let level = || (*random.pick(&["info", "info", "warn", "error"])).to_owned();
            row.metadata.extend(has_levels.then(level).map(|level| (DETECTED_LEVEL.to_owned(), level)));
        }
        // Version 1.3 stored the level as a demoted label, from the time at which a tenant listed it.
        for row in stored.iter_mut().skip(40).filter(|_| seed % 4 == 2) {
            row.stream.extend(row.metadata.remove_entry(DETECTED_LEVEL));
        }
        // Equal lines of one stream and time are duplicates, which a query returns once.
        let mut seen = BTreeSet::new();
        stored.retain(|row| seen.insert((row.stream.clone(), row.time, row.line.clone())));
        Self::new(stored, None, unit, seed, random)
    }

    fn of_format_1(seed: u64, random: &mut Random) -> Self {
        let Ok(DirectoryRead::Directory(directory)) = Directory::locate(&FORMAT_1, FORMAT_1.len() as u64) else {
            panic!()
        };
        let entry = directory.sections[seed as usize / 4 % directory.sections.len()].clone();
        let cut = |range: &Range<u64>| FORMAT_1.slice(range.start as usize..range.end as usize);
        let index = SectionIndex::decode(&entry, &cut(&entry.index)).unwrap();
        let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
        assert!(pages.iter().any(PageRead::has_columns));
        let decode = |page: &PageRead| page.decode(&Vec::from_iter(page.ranges.iter().map(cut))).unwrap();
        let mut stored = Vec::from_iter(pages.iter().flat_map(|page| results::rows(&decode(page))));
        stored.sort_by_key(|row| (row.time, row.arrival));
        let packed = Packed { key: "seg/0/format-1".into(), bytes: FORMAT_1, entries: vec![entry] };
        Self::new(stored, Some(packed), 60 * SECOND, seed, random)
    }

    fn new(stored: Vec<Row>, format_1: Option<Packed>, unit: i64, seed: u64, random: &mut Random) -> Self {
        let place = |time: i64| WINDOW + time * (unit / SECOND);
        let common = ["|= `3`", "!= `3`"][seed as usize % 2];
        let deletion = match random.below(6) {
            0 => Some((format!("{{app=~`.+`}} {common}"), place(20 * SECOND), place(35 * SECOND))),
            1 | 2 => rare_request(&stored, &mut Random::new(seed)).map(|query| (query, 0, i64::MAX - 1)),
            _ => None,
        };
        let mut visible = stored.clone();
        if let Some((query, from, through)) = &deletion {
            let log = skald_logql::parse_log_selector(query).unwrap();
            let request =
                LogRequest { start: *from, end: through + 1, direction: Direction::Forward, limit: 1, interval: 0 };
            visible.retain(|row| reference::log(&log, &request, std::slice::from_ref(row)).is_empty());
        }
        Self { stored, deletion, visible, format_1, unit }
    }

    pub(super) fn queries(&self) -> Queries<'_> {
        Queries { start: WINDOW, unit: self.unit, ..Queries::over(&self.visible) }
    }
}

/// Returns a request for the longest word of a row, or for the field or the metadata with its longest value.
fn rare_request(rows: &[Row], random: &mut Random) -> Option<String> {
    let row = rows.get(random.below(rows.len().max(1) as u64) as usize)?;
    let word = row.line.split(|it: char| !it.is_ascii_alphanumeric()).max_by_key(|word| word.len())?;
    let fields: BTreeMap<String, serde_json::Value> = serde_json::from_str(&row.line).unwrap_or_default();
    let fields = fields.iter().filter_map(|(name, value)| Some(("| json", &**name, value.as_str()?)));
    let pairs = fields.chain(row.metadata.iter().map(|(name, value)| ("", &**name, &**value)));
    let plain = pairs.filter(|(_, _, value)| value.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'`'));
    let stages = match (random.below(4), plain.max_by_key(|(_, _, value)| value.len())) {
        (0 | 1, Some((parser, name, value))) => format!("{parser} | {name}=`{value}`"),
        (2, _) => format!("|~ `(?i){word}\\b`"),
        _ => format!("|= `{word}`"),
    };
    let query = format!("{{app=~`.+`}} {stages}");
    // Some names are keywords, and malformed JSON leaves the matches open.
    let log = skald_logql::parse_log_selector(&query).ok()?;
    rows.iter().all(|row| reference::is_specified(&log, row)).then_some(query)
}

/// Returns the rows of each program in turn. In some seeds a few are irregular, and another program shares their pages.
fn of_programs(seed: u64, random: &mut Random) -> Vec<Row> {
    let mut rows = programs::rows(seed % 1000, 1_500_000);
    let jobs = Vec::from_iter(BTreeSet::from_iter(rows.iter().map(|row| row.stream["job"].clone())));
    let job = &jobs[(seed / 10 * 4 + seed % 10) as usize % jobs.len()];
    let is_mixed = random.below(3) == 0;
    let other = if is_mixed { random.pick(&jobs) } else { job };
    rows.retain(|row| [job, other].contains(&&row.stream["job"]));
    let bytes: usize = rows.iter().map(|row| row.line.len() + 100).sum();
    rows.retain(|_| random.below(bytes as u64) < LINE_BYTES_MAX as u64);
    if is_mixed {
        programs::disturb(&mut rows, random);
    }
    for row in &mut rows {
        row.stream.insert("app".to_owned(), row.stream["job"].clone());
    }
    rows
}
