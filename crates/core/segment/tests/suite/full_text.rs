//! The full-text index finds exactly the rows that have a word, or leaves their page undecided.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_effort::Random;
use skald_model::{
    FieldReader, LineCondition, LineShape, LineTest, MetadataUse, QueryProfile, ShapeUse, Timestamp, Word,
};
use skald_segment::*;
use xxhash_rust::xxh3::xxh3_64;

use crate::support::*;

/// The lines of [`sample_line`], in pages with and without columns. It is never written again.
const SAMPLE: &[u8] = include_bytes!("../samples/format-2-full-text.seg");

/// A query whose only filter is a list of words.
struct Filter(Arc<QueryProfile>);

impl Filter {
    fn new(words: &[Word], is_negative: bool) -> Self {
        let test =
            LineTest { condition: LineCondition::Always, is_exact: false, is_negative, words: Some(words.to_vec()) };
        Self(Arc::new(QueryProfile { line_tests: vec![test], ..QueryProfile::default() }))
    }
}

impl FieldReader for Filter {
    fn profile(&self) -> &Arc<QueryProfile> {
        &self.0
    }

    fn begin_page(&mut self, _: &[&str]) {}

    fn label_use(&self, _: &str) -> Option<MetadataUse> {
        None
    }

    fn uses(&mut self, _: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        None
    }
}

fn word(text: &str) -> Word {
    Word { text: text.as_bytes().into(), is_in_any_case: false, is_at_start: false, is_at_end: false }
}

/// The reference.
fn has(line: &[u8], word: &Word) -> bool {
    let is_in_word = |at: usize| line.get(at).is_some_and(|&byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let folds = || LineCondition::literal_in_any_case(word.text.clone()).matches(line);
    if word.is_in_any_case && !word.is_at_start && !word.is_at_end && !line.is_ascii() {
        return folds();
    }
    line.windows(word.text.len()).enumerate().any(|(at, text)| {
        (if word.is_in_any_case { text.eq_ignore_ascii_case(&word.text) } else { *text == *word.text })
            && !(word.is_at_start && is_in_word(at.wrapping_sub(1)))
            && !(word.is_at_end && is_in_word(at + text.len()))
    })
}

/// Writes a folded section whose timestamps are the numbers of its `lines`.
fn folded(lines: &[Vec<u8>], options: WriterOptions) -> Bytes {
    let rows = (0..).zip(lines).map(|(number, line)| Row { line: line.clone(), ..row("a", number, 0, "") });
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    writer.begin_section(key("fake"), Level::FOLDED, 1, sources()).unwrap();
    writer.push(&to_rows(&Vec::from_iter(rows))).unwrap();
    writer.finish(None).unwrap().0.into()
}

fn options(page_bytes: usize) -> WriterOptions {
    WriterOptions { page_bytes, codec: Codec::None, ..WriterOptions::complete(false) }
}

fn only_index(object: &Bytes) -> SectionIndex {
    index(object, &directory(object).sections[0])
}

/// The rows of each page, and those that pass if the index decides them.
type Found = Vec<(Range<usize>, Option<Vec<usize>>)>;

fn look_up(object: &Bytes, words: &[Word], is_negative: bool) -> Result<Found, SegmentError> {
    let (index, mut filter) = (only_index(object), Filter::new(words, is_negative));
    let query = Arc::new(WordQuery::of([filter.profile()]).unwrap());
    let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
    let fetch = |ranges: Vec<Range<u64>>| Vec::from_iter(ranges.iter().map(|range| cut(object, range)));
    let numbers = pages.iter().map(|page| page.page).collect();
    let lookup = VocabularyLookup::new(index.full_text().unwrap().clone(), query.clone(), numbers);
    let fetched = fetch(lookup.ranges());
    let lookup = lookup.evaluate(&fetched)?;
    let hits = lookup.evaluate(&fetch(lookup.ranges()))?;
    let of_page = |((mut page, hits), meta): ((PageRead, PageHits), &PageMeta)| {
        let rows = meta.first_row as usize..meta.first_row as usize + meta.rows as usize;
        if !page.use_hits(&query, hits) {
            return (rows, None);
        }
        let readers = std::slice::from_mut(&mut filter);
        let operation = Groups { condition: &LineCondition::Always, readers, precision: Precision::Exact };
        let (Grouped::Groups(found), bytes) = ask(object, &page, operation) else { panic!("lines were read") };
        assert_eq!(bytes, meta.chunks[0].stored_len, "only the timestamps are read");
        assert_eq!(page.may_match(&mut filter), !found.rows.is_empty());
        (rows, Some(found.rows.timestamps().iter().map(|&time| time as usize).collect()))
    };
    Ok(pages.into_iter().zip(hits).zip(index.pages()).map(of_page).collect())
}

/// Compares a lookup with the reference, and returns for each page whether the index has decided it.
fn check(object: &Bytes, lines: &[Vec<u8>], words: &[Word], is_negative: bool) -> Vec<bool> {
    let of_page = |(rows, found): (Range<usize>, Option<Vec<usize>>)| {
        let Some(found) = found else { return false };
        let expect = rows.filter(|&row| words.iter().any(|word| has(&lines[row], word)) != is_negative);
        assert_eq!(found, Vec::from_iter(expect), "{words:?}, negative: {is_negative}");
        true
    };
    look_up(object, words, is_negative).unwrap().into_iter().map(of_page).collect()
}

fn random_token(random: &mut Random, len: usize) -> String {
    let alphabet = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    (0..len).map(|_| char::from(alphabet[random.index(alphabet.len())])).collect()
}

fn awkward_line(random: &mut Random) -> Vec<u8> {
    const PIECES: [&str; 24] = [
        "error", "Error", "TIMEOUT", "time", "out", "zzz", "task", "sha", "decade", "x", "5", "42", "_", "_", " ", " ",
        " ", ".", "-", "\n", "é", r"\n", "9f3a07b", "\0",
    ];
    let mut line = Vec::new();
    for _ in 0..random.index(9) {
        match random.index(400) {
            0 => line.extend("ta\u{17f}\u{212a}".bytes()),
            1..4 => line.extend(random_token(random, 20).bytes()),
            4..8 => line.extend("long".repeat(random.index(50)).bytes()),
            8..12 => line.push(random.index(256) as u8),
            _ => line.extend(PIECES[random.index(PIECES.len())].bytes()),
        }
    }
    line
}

/// Returns some letters of a line, among them one beyond `f`.
fn word_in(lines: &[Vec<u8>], random: &mut Random) -> Word {
    loop {
        let line = &lines[random.index(lines.len())];
        let start = random.index(line.len() + 1);
        let letters = line[start..].iter().take(3 + random.index(6)).take_while(|byte| byte.is_ascii_alphabetic());
        let text: Box<[u8]> = letters.copied().collect();
        if text.len() >= 3 && !text.iter().all(u8::is_ascii_hexdigit) {
            let [is_in_any_case, is_at_start, is_at_end] = [2, 3, 3].map(|odds| random.index(odds) == 0);
            return Word { text, is_in_any_case, is_at_start, is_at_end };
        }
    }
}

#[test]
fn the_rows_of_a_word_are_those_of_the_reference() {
    let (mut decided, mut pages) = (0, 0);
    for seed in skald_effort::seeds(6) {
        let random = &mut Random::xxh3(seed);
        // The spaces keep the index small beside its pages.
        let mut lines: Vec<Vec<u8>> = (0..1500).map(|_| awkward_line(random)).collect();
        lines.iter_mut().step_by(10).for_each(|line| line.extend([b' '; 600]));
        let object = folded(&lines, options([2 << 10, 8 << 10, 64 << 10][seed as usize % 3]));
        assert_eq!(verify(&object).faults, []);
        for _ in 0..80 {
            let words = Vec::from_iter((0..1 + random.index(3) / 2).map(|_| word_in(&lines, random)));
            let by_page = check(&object, &lines, &words, random.index(3) == 0);
            decided += by_page.iter().filter(|&&is_decided| is_decided).count();
            pages += by_page.len();
        }
    }
    assert!(decided * 2 > pages && decided < pages, "{decided} of {pages} pages were decided");
}

#[test]
fn a_page_is_undecided_only_if_a_random_token_may_have_the_word() {
    let random = &mut Random::xxh3(1);
    let mut lines: Vec<Vec<u8>> =
        (0..8000).map(|_| format!("timeout of {} {:60}", random_token(random, 24), "").into()).collect();
    lines[100] = b"x7Q2deadlockB9k4Zp1w3".to_vec();
    let object = folded(&lines, options(256 << 10));
    assert_eq!(check(&object, &lines, &[word("deadlock")], false), [false, true, true]);
    assert_eq!(
        check(&object, &lines, &[Word { is_at_start: true, is_at_end: true, ..word("deadlock") }], false),
        [true; 3]
    );
    // These pages have too many trigrams to store them.
    assert_eq!(check(&object, &lines, &[word("oom")], false), [false; 3]);
}

#[test]
fn forgotten_masked_lines_and_huge_lines_change_no_answer() {
    let name = |number: usize| format!("w{}", ["go", "ha", "ki", "lo", "mu", "ne", "pi", "ro", "su"][number % 9]);
    let line = |number: usize| {
        let words = Vec::from_iter((0..5).map(|place| name(number % 40_000 / 9usize.pow(place))));
        format!("{} {:20}", words.join(" "), "").into_bytes()
    };
    let mut lines: Vec<Vec<u8>> = (0..60_000).map(line).collect();
    lines[50_000] = b"wki unique ".repeat(500_000);
    let object = folded(&lines, options(512 << 10));
    assert_eq!(verify(&object).faults, []);
    for text in ["wki", "unique"] {
        assert_eq!(check(&object, &lines, &[word(text)], false), [true, true, true, false, true]);
    }
}

#[test]
fn only_folded_sections_that_gain_from_it_have_an_index() {
    let has_index = |object: &Bytes| only_index(object).full_text().is_some();
    let lines: Vec<Vec<u8>> = (0..500).map(sample_line).collect();
    assert!(has_index(&folded(&lines, options(4096))));
    assert!(!has_index(&write(&[to_rows(&read_all(&folded(&lines, options(4096))))], options(4096))));
    let random = &mut Random::xxh3(2);
    let unique: Vec<Vec<u8>> =
        (0..500).map(|_| random_token(random, 30).replace(char::is_numeric, " ").into()).collect();
    assert!(!has_index(&folded(&unique, options(4096))));
}

fn sample_line(number: usize) -> Vec<u8> {
    let id = xxh3_64(&number.to_le_bytes());
    let message = ["upstream error", "TimeoutError", "retry_later", "all is well", "5timeout"][number * 7 / 3 % 5];
    match number {
        250 => "a ta\u{17f}k".to_owned(),
        500 => r"an \u0065rror".to_owned(),
        750 => "x7Q2timeoutB9k4Zp1w3".to_owned(),
        ..600 => format!(r#"{{"msg":"{message}","from":"10.0.{}.{}","trace":"{id:016x}"}}"#, number / 50, number % 250),
        _ => format!("task {id:016x} of w{}: {message}", char::from(b'g' + (number % 20) as u8).to_string().repeat(2)),
    }
    .into_bytes()
}

#[test]
fn the_stored_sample_is_read_and_searched() {
    let (object, lines) = (Bytes::from_static(SAMPLE), Vec::from_iter((0..1000).map(sample_line)));
    assert_eq!(verify(&object).faults, []);
    assert!(read_all(&object).iter().map(|row| &row.line).eq(&lines));
    let undecided = |word: Word| check(&object, &lines, &[word], false).iter().filter(|decided| !**decided).count();
    assert_eq!(undecided(Word { is_in_any_case: true, ..word("ERROR") }), 0);
    assert_eq!(undecided(Word { is_at_end: true, ..word("retry") }), 0);
    assert_eq!(undecided(word("timeout")), 1);
    assert_eq!(undecided(Word { is_in_any_case: true, ..word("task") }), 1);
}

#[test]
fn the_filters_of_the_stored_sample_know_addresses_and_the_long_s() {
    let object = Bytes::from_static(SAMPLE);
    let index = only_index(&object);
    let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
    let lines = Vec::from_iter((0..1000).map(sample_line));
    let addresses = ["10.0.3.157", "10.0.11.99", "10.0.30.12"].map(|text| LineCondition::literal(text.as_bytes()));
    for condition in addresses.into_iter().chain([LineCondition::literal_in_any_case(*b"TASK")]) {
        let plan = FilterPlan::new(&index, &condition, &pages).unwrap();
        let passes = plan.evaluate(&Vec::from_iter(plan.ranges.iter().map(|range| cut(&object, range)))).passes;
        let has = |page: &PageMeta| {
            lines[page.first_row as usize..][..page.rows as usize].iter().any(|line| condition.matches(line))
        };
        assert_eq!(passes, Vec::from_iter(index.pages().iter().map(has)), "{condition}");
    }
}

#[test]
fn damage_to_any_part_is_reported_and_loses_no_row() {
    let intact = Bytes::from_static(SAMPLE);
    let entry = &directory(&intact).sections[0];
    let words = [word("timeout"), word("rror")];
    let expect = look_up(&intact, &words, false).unwrap();
    let mut places: Vec<u64> = only_index(&intact).full_text().unwrap().ranges().map(|range| range.start).collect();
    places.push(block_end(&intact, entry, 151) as u64 - 1);
    let mut refused = 0;
    for place in places {
        let mut bytes = intact.to_vec();
        bytes[place as usize] ^= 1;
        let object = Bytes::from(bytes);
        let found = verify(&object);
        assert_eq!((found.rows, found.faults.len(), found.harmless_faults), (1000, 1, 1), "byte {place}");
        assert_eq!(found.faults[0].location.part, "full-text index");
        match only_index(&object).full_text().map(|_| look_up(&object, &words, false)) {
            Some(Ok(found)) => assert_eq!(found, expect, "byte {place}"),
            _ => refused += 1,
        }
    }
    assert!(refused > 5, "{refused}");
}

#[test]
fn a_check_finds_an_intact_index_of_other_lines() {
    let object = Bytes::from_static(SAMPLE);
    let index = only_index(&object);
    let check = FullTextCheck::new(index.full_text().unwrap(), |range| cut(&object, range)).unwrap();
    let lines = Vec::from_iter((0..index.pages()[0].rows as usize).map(sample_line));
    assert_eq!(check.check_page(0, &lines.iter().collect()), Ok(()));
    for more in [" panic", " x7Q2deadlockB9k4Zp1w3", " \u{212a}", r" \u0031"] {
        let mut other = lines.clone();
        other[3].extend(more.bytes());
        assert!(check.check_page(0, &other.iter().collect()).is_err(), "{more}");
    }
}
