//! Window filters never rule out a page that has a match, and rule out as much as the sections' own filters.

use bytes::Bytes;
use skald_model::{Labels, LineCondition, Timestamp};
use skald_segment::*;
use xxhash_rust::xxh3::xxh3_128;

use crate::support::{Row, cut, directory, index, read_pages, row, to_rows, write};

/// The sections 0 to 2 of [`sections`] in format 1. Then the same with 160, 90 and 3 rows, and without prose.
const FORMAT_1: Bytes = Bytes::from_static(include_bytes!("../samples/format-1-filters.seg"));

/// A section with the rows of each page.
struct Section {
    object: Bytes,
    index: SectionIndex,
    pages: Vec<Vec<Row>>,
}

fn identifier(section: usize, row: usize) -> String {
    format!("{:032x}", xxh3_128(format!("{section} {row}").as_bytes()))
}

/// Sections differ in the size of their pages. Every third has identifiers in its metadata. Lines end with
/// `prose`, without which they have more keys than their tables keep.
fn section(number: usize, rows: usize, prose: &str) -> Section {
    let one = |at: usize| {
        let word = ["quokka", "wombat", "numbat", "dunnart"][(number + at / 300) % 4];
        let line =
            format!("{word} {} took {} ms for 10.{number}.{}.7{prose}", identifier(number, at), at * 37, at % 250);
        let mut row = row("", at as i64, 0, &line);
        row.labels = Labels::from_pairs([("pod", format!("pod-{}", &identifier(number, usize::MAX)[..20]).as_str())]);
        if number.is_multiple_of(3) {
            row.metadata.push(("trace".to_owned(), identifier(number + 100, at).into_bytes()));
        }
        row
    };
    let page_bytes = [5 << 10, 40 << 10, 9 << 10, 1 << 20][number % 4];
    let options = WriterOptions { page_bytes, text_filters: TextFilters::Full, ..WriterOptions::default() };
    open(write(&[to_rows(&Vec::from_iter((0..rows).map(one)))], options), 0)
}

fn open(object: Bytes, number: usize) -> Section {
    let index = index(&object, &directory(&object).sections[number]);
    let plan = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL);
    let of_page = |page: &PageRead| read_pages(&object, &ReadPlan { pages: vec![page.clone()], ..plan.clone() });
    Section { pages: plan.pages.iter().map(of_page).collect(), object, index }
}

fn sections() -> Vec<Section> {
    let prose = " and then went on as usual".repeat(5);
    let written = (3..).zip([2500, 700, 3, 900]).map(|(number, rows)| section(number, rows, &prose));
    (0..3).map(|number| open(FORMAT_1, number)).chain(written).collect()
}

/// A unit with its parts.
struct Stored {
    unit: Unit,
    parts: Vec<Bytes>,
}

impl Stored {
    /// Builds a unit with a run for each section, whose ids are their positions. Also returns the damage found.
    fn build(sections: &[Section], part_bytes: u64) -> (Self, usize) {
        let mut builder = UnitWriter::default();
        (0..).zip(sections).for_each(|(id, section)| builder.add_section(id, &section.index));
        let mut transposer = builder.transpose();
        let mut runs = vec![transposer.take_run()];
        let mut damage = 0;
        for (id, area) in transposer.areas() {
            damage += transposer.add(&cut(&sections[id as usize].object, &area)).len();
            runs.push(transposer.take_run());
        }
        let list = UnitList { units: vec![transposer.finish(part_bytes)] };
        let unit = UnitList::decode(&list.encode()).unwrap().units.remove(0);
        assert_eq!(unit, list.units[0]);
        let layouts: Vec<UnitRun> = runs.iter().map(|(run, _)| run.clone()).collect();
        let part = |part: u32| {
            let fetched: Vec<Bytes> =
                runs.iter().map(|(run, bytes)| cut(bytes, &unit.range_in_run(part, run))).collect();
            let bytes = unit.join_runs(part, &layouts, &fetched);
            unit.verify_part(part, &bytes).unwrap();
            Bytes::from(bytes)
        };
        let parts = (0..unit.part_sizes().len() as u32).map(part).collect();
        (Self { unit, parts }, damage)
    }

    /// Returns the passing pages as section and number, or `None` without a lookup. Pages without a verdict are left out.
    fn passing(&self, required: &Requirement<'_>, bytes_max: u64) -> Option<Result<Vec<(usize, u32)>, SegmentError>> {
        let lookup = UnitLookup::new(&self.unit, std::slice::from_ref(required), bytes_max)?;
        assert!(lookup.extents().map(UnitExtent::bytes).sum::<u64>() <= bytes_max);
        let fetched: Vec<_> =
            lookup.extents().map(|extent| cut(&self.parts[extent.part as usize], &extent.range)).collect();
        let verdicts = lookup.evaluate(&fetched, |_| true, |_| required.clone());
        let pages = |(id, verdict): (u64, Verdict)| verdict.passing.into_iter().map(move |page| (id as usize, page));
        Some(verdicts.map(|verdicts| verdicts.into_iter().flat_map(pages).collect()))
    }

    fn find(&self, required: &Requirement<'_>) -> Vec<(usize, u32)> {
        self.passing(required, u64::MAX).unwrap().unwrap()
    }
}

fn text(literal: impl AsRef<[u8]>) -> Requirement<'static> {
    let condition = LineCondition::literal(literal.as_ref());
    Requirement { condition, with_labels: LineCondition::Always, values: Vec::new() }
}

#[test]
fn a_page_with_the_long_s_passes_a_literal_in_any_case() {
    let sections = ["", " no \u{17f}e\u{17f}\u{17f}ion", " SESSION"].map(|prose| section(0, 3, prose));
    let (stored, _) = Stored::build(&sections, u64::MAX);
    let required = Requirement { condition: LineCondition::literal_in_any_case(*b"session"), ..text("") };
    assert_eq!(stored.find(&required), [(1, 0), (2, 0)]);
}

/// Returns the pages with a row that `matches`, in the sections that have filters.
fn pages_with(sections: &[Section], matches: impl Fn(usize, &Row) -> bool) -> Vec<(usize, u32)> {
    let mut found = Vec::new();
    for (id, section) in sections.iter().enumerate().filter(|(id, _)| *id != WITHOUT_FILTERS) {
        let numbered = (0..).zip(&section.pages);
        found.extend(numbered.filter(|(_, rows)| rows.iter().any(|row| matches(id, row))).map(|(page, _)| (id, page)));
    }
    found
}

/// The section that is too small for filters in format 1.
const WITHOUT_FILTERS: usize = 2;

fn contains(text: &[u8], part: &[u8]) -> bool {
    text.windows(part.len()).any(|window| window == part)
}

#[test]
fn every_substring_of_a_line_or_of_covered_metadata_passes() {
    let sections = sections();
    let (stored, damage) = Stored::build(&sections, 2 << 10);
    assert!(damage == 0 && stored.parts.len() > 3, "{damage} faults, {} parts", stored.parts.len());
    let mut looked_up = 0;
    for seed in 0..400u64 {
        let random = xxh3_128(&seed.to_le_bytes());
        let pick = |shift: u32, count: usize| (random >> shift) as u16 as usize % count;
        let id = pick(0, sections.len());
        let page = &sections[id].pages[pick(16, sections[id].pages.len())];
        let row = &page[pick(32, page.len())];
        let source = row.metadata.first().filter(|_| seed % 2 == 0).map_or(&row.line, |(_, value)| value);
        let start = pick(48, source.len());
        let needle = &source[start..=start + pick(64, source.len() - start)];
        let bytes_max = if seed % 3 == 0 { 8 << 10 } else { u64::MAX };
        let Some(passing) = stored.passing(&text(needle), bytes_max) else { continue };
        let passing = passing.unwrap();
        let expected = pages_with(&sections, |id, row| {
            let mut values = row.metadata.iter().filter(|_| sections[id].index.filters_cover_metadata());
            contains(&row.line, needle) || values.any(|(_, value)| contains(value, needle))
        });
        assert!(expected.iter().all(|page| passing.contains(page)), "{}", needle.escape_ascii());
        looked_up += 1;
    }
    assert!(looked_up > 200, "{looked_up}");
}

#[test]
fn absent_texts_pass_next_to_no_page() {
    let sections = sections();
    let (stored, _) = Stored::build(&sections, 1 << 20);
    // In format 1 the last page of a section may be too small for tables.
    let always = stored.find(&text("a platypus at the billabong"));
    assert!(
        always.iter().all(|&(id, page)| id < 3 && page as usize + 1 == sections[id].pages.len()) || always.len() < 4
    );
    let passed: usize = (0..100).map(|number| stored.find(&text(identifier(99, number))).len()).sum();
    assert!(passed <= 100 * always.len() + 30, "{passed} beside {always:?}");
    let with_word = pages_with(&sections, |_, row| contains(&row.line, b"dunnart "));
    assert!(stored.find(&text("dunnart ")).len() <= with_word.len() + always.len() + 2);
}

#[test]
fn values_and_labels_are_found() {
    let sections = sections();
    let (stored, _) = Stored::build(&sections, 1 << 20);
    for id in [0, 3, 6] {
        let value = identifier(id + 100, 500);
        let required = Requirement { condition: LineCondition::Always, values: vec![("trace", &value)], ..text("") };
        // Pages without the key are for the caller's condition to rule out.
        let mut passing = stored.find(&required);
        passing.retain(|(id, _)| id.is_multiple_of(3));
        assert_eq!(
            passing,
            pages_with(&sections, |_, row| row.metadata.iter().any(|(_, own)| own == value.as_bytes()))
        );
    }
    let pod = &identifier(4, usize::MAX)[..20];
    let anywhere =
        Requirement { condition: LineCondition::Always, with_labels: text(pod).condition, values: Vec::new() };
    let in_section = |required: &Requirement<'_>| stored.find(required).iter().filter(|(id, _)| *id == 4).count();
    assert_eq!(in_section(&anywhere), sections[4].pages.len());
    assert!(in_section(&text(pod)) < sections[4].pages.len() / 4);
}

#[test]
fn damage_hides_no_page() {
    let mut sections = sections();
    let needle = identifier(3, 1234);
    let page = pages_with(&sections, |_, row| contains(&row.line, needle.as_bytes()))[0];
    let mut builder = UnitWriter::default();
    builder.add_section(0, &sections[3].index);
    let (_, area) = builder.transpose().areas().remove(0);
    let mut object = sections[3].object.to_vec();
    object[area.end as usize - 1] ^= 1;
    sections[3].object = object.into();
    let (mut stored, damage) = Stored::build(&sections, 1 << 20);
    assert!(damage == 1 && stored.find(&text(&needle)).contains(&page));

    let intact = stored.parts[0].clone();
    let lookup = UnitLookup::new(&stored.unit, &[text(&needle)], u64::MAX).unwrap();
    for extent in lookup.extents() {
        let mut part = intact.to_vec();
        part[extent.range.end as usize - 1] ^= 1;
        assert!(stored.unit.verify_part(0, &part).is_err());
        stored.parts[0] = part.into();
        assert!(stored.passing(&text(&needle), u64::MAX).unwrap().is_err());
    }
    let list = UnitList { units: vec![stored.unit] }.encode();
    assert!((0..list.len()).all(|len| UnitList::decode(&list[..len]).is_err()));
}

#[test]
fn a_stored_unit_can_be_read_and_is_written_alike() {
    let sections = [3, 4, 5].map(|number| open(FORMAT_1, number));
    let (built, _) = Stored::build(&sections, 1 << 20);
    let written = [UnitList { units: vec![built.unit] }.encode(), built.parts.concat()];
    let samples: [[&[u8]; 2]; 3] = [
        [
            include_bytes!("../samples/window-filter-addresses.list"),
            include_bytes!("../samples/window-filter-addresses.part"),
        ],
        [
            include_bytes!("../samples/window-filter-short-keys.list"),
            include_bytes!("../samples/window-filter-short-keys.part"),
        ],
        [include_bytes!("../samples/window-filter-v1.list"), include_bytes!("../samples/window-filter-v1.part")],
    ];
    let hex = |bytes: &[u8]| String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}")));
    assert_eq!(written.each_ref().map(|bytes| hex(bytes)), samples[0].map(hex));

    for [list, part] in samples {
        let stored = Stored { unit: UnitList::decode(list).unwrap().units.remove(0), parts: vec![part.into()] };
        assert_eq!(stored.unit.sections(), [0, 1, 2]);
        assert!(stored.find(&text(identifier(1, 7))).contains(&(1, 0)));
        assert!(!stored.find(&text(identifier(0, 7))).contains(&(1, 0)));
    }
}
