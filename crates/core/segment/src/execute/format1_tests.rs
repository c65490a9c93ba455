//! Tests of the stored pages of format 1, which no writer produces any more.

use std::{collections::BTreeSet, ops::Range};

use crate::{
    columns::page_head::MALFORMED,
    plan::{Goal, Inputs, SearchPlan},
};
use bytes::Bytes;
use proptest::prelude::*;
use skald_model::{ColumnBuilder, LineCondition};

use super::{OpenPage, Selection};
use crate::{
    Column, Directory, DirectoryRead, SectionIndex,
    columns::{
        PageFields, PlannedFields,
        encoding::{ColumnHead, Payloads},
        page_head::PageHead,
    },
    encoding::chunk_encoding::{IDS_EXTRACTED, NUMBERS_EXTRACTED, RAW},
    error::Fault,
};

const LINES: &[u8] = include_bytes!("../../tests/samples/format-1-lines.seg");

struct StoredPage {
    fields: PlannedFields,
    data: Bytes,
    rows: usize,
    line_bytes: u64,
}

fn pages() -> Vec<StoredPage> {
    let object = Bytes::from_static(LINES);
    let cut = |range: Range<u64>| object.slice(range.start as usize..range.end as usize);
    let Ok(DirectoryRead::Directory(directory)) = Directory::locate(&object, object.len() as u64) else { panic!() };
    let mut pages = Vec::new();
    for entry in &directory.sections {
        let index = SectionIndex::decode(entry, &cut(entry.index.clone())).unwrap();
        for page in index.pages() {
            let chunk = page.chunks.iter().find(|chunk| chunk.column == Column::Fields).unwrap();
            let start = entry.data.start + chunk.offset;
            let (fields, data) = (index.fields_of(page).unwrap(), cut(start..start + chunk.stored_len));
            pages.push(StoredPage { fields, data, rows: page.rows as usize, line_bytes: page.line_bytes });
        }
    }
    pages
}

impl StoredPage {
    fn open<'a>(&self, fields: PageFields<'a>, line_bytes: u64) -> Result<OpenPage<'a>, Fault> {
        let payloads = Payloads::new(vec![(0, self.data.clone())]);
        let head = PageHead::read(fields, self.data.len()).ok_or(MALFORMED)?;
        OpenPage::new(Some(head.into()), payloads, self.rows, line_bytes)
    }

    /// Selects all rows, with the timestamps that they were written with.
    fn all(&self) -> Selection {
        Selection::all((0..self.rows as i64).map(|row| 1_767_225_600_000_000_000 + row * 100_000_000).collect())
    }
}

#[test]
fn the_sample_has_every_encoding_and_ending() {
    let (mut marks, mut text_encodings, mut endings) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let (mut code_bytes, mut with_whole_lines) = (BTreeSet::new(), 0);
    for page in pages() {
        let head = PageHead::read(page.fields.page(), page.data.len()).unwrap();
        code_bytes.insert(head.codes.len());
        with_whole_lines += usize::from(head.has_whole_lines());
        for shape in head.shapes.iter().flatten().map(|&number| head.fields.shapes.get(number).unwrap()) {
            endings.extend(shape.slots.iter().map(|slot| format!("{:?}", slot.ending)));
        }
        for column in (0..head.columns.len()).map(|column| &head.columns[column]) {
            marks.insert(format!("{:?}", column.mark()).replace("Column", ""));
            if let ColumnHead::Texts { encoding, .. } = column {
                text_encodings.insert(*encoding);
            }
        }
    }
    let joined = |names: BTreeSet<String>| Vec::from_iter(names).join(" ");
    assert_eq!(joined(marks), "Address Constant Dictionary Identifier Number RelativeInstant Text");
    assert_eq!(joined(endings), "Bare Digits Filled Nested Object OddPhrase Phrase Quoted Token Word");
    assert_eq!(text_encodings, BTreeSet::from([RAW, IDS_EXTRACTED, NUMBERS_EXTRACTED]));
    assert_eq!(code_bytes, BTreeSet::from([0, 1, 2]));
    assert!(with_whole_lines > 0);
}

#[test]
fn verification_notices_any_difference() {
    let page = pages().remove(0);
    let open = || page.open(page.fields.page(), page.line_bytes).unwrap();
    let lines = Vec::from_iter(open().lines(&page.all()).unwrap().iter().map(<[u8]>::to_vec));
    type Change = fn(&mut Vec<Vec<u8>>);
    let changes: [(&str, Change); 7] = [
        ("none", |_| {}),
        ("first byte", |lines| lines[0][0] ^= 1),
        ("last byte", |lines| *lines.last_mut().unwrap().last_mut().unwrap() ^= 1),
        ("longer line", |lines| lines[20].push(b'a')),
        ("moved break", |lines| {
            let byte = lines[21].remove(0);
            lines[20].push(byte);
        }),
        ("missing line", |lines| drop(lines.pop())),
        ("extra line", |lines| lines.push(Vec::new())),
    ];
    for (name, change) in changes {
        let mut changed = lines.clone();
        change(&mut changed);
        let mut column = ColumnBuilder::default();
        for line in changed {
            column.bytes.extend(line);
            column.ends.push(column.bytes.len() as u32);
        }
        assert_eq!(open().restores(&page.all(), &column), name == "none", "{name}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(skald_effort::cases(400)))]

    #[test]
    fn a_corrupt_head_is_rejected_or_gives_lines(
        page: prop::sample::Index,
        changes in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 1..4),
        line_bytes: u32,
    ) {
        let pages = pages();
        let page = page.get(&pages);
        let mut head = page.fields.page().head.to_vec();
        for (at, byte) in changes {
            *at.get_mut(&mut head) = byte;
        }
        let fields = PageFields::new(page.fields.page().shapes, &head);
        for line_bytes in [page.line_bytes, line_bytes.into(), u64::MAX] {
            let Ok(mut open) = page.open(fields, line_bytes) else { continue };
            let mut all = page.all();
            for restored in [open.lines(&all), open.blank_lines(&all)].into_iter().flatten() {
                prop_assert!(restored.len() == page.rows && restored.buffer().len() as u64 <= line_bytes);
            }
            let (head, condition) = (open.head().unwrap(), LineCondition::literal(*b"1"));
            let codes = Vec::from_iter(head.all_codes());
            let search = SearchPlan::new(&head, &condition, Goal::Narrow, &codes, &mut Inputs::of_whole_page(&head));
            let _ = open.search(&search, &mut all);
        }
    }
}
