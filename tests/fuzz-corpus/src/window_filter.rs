//! Window filters: a list, and the parts of its units, with repaired checksums.

use std::ops::Range;

use bytes::Bytes;
use skald_model::{
    CommitVector, Labels, LineCondition, RowsBuilder, TenantId, Timestamp,
    varint::{self, Reader},
};
use skald_segment::{
    Level, ObjectWriter, PageFacts, Requirement, SectionIndex, SectionKey, TextFilters, UnitList, UnitLookup,
    UnitWriter, WriterOptions,
};

/// The magic and the version of a list, see `docs/format/window-filters.md`.
const START: &[u8] = b"SKALDFLT\x01";
const UNIT: u8 = 1;

/// Decodes the input as a list. Then reads it as the block of a unit, prefixed with its length, followed by the bytes that all
/// parts have, and looks up a query in that unit.
pub fn window_filter(data: &[u8]) {
    if let Ok(list) = UnitList::decode(&sealed([START, data].concat())) {
        assert_eq!(UnitList::decode(&list.encode()), Ok(list));
    }
    let mut reader = Reader::new(data);
    let Some(mut block) = reader.bytes().map(<[u8]>::to_vec) else { return };
    let part = &data[reader.position()..];
    let _ = reseal(&mut block, part);
    let mut list = [START, &[UNIT]].concat();
    varint::put_bytes(&mut list, &block);
    let Ok(UnitList { units }) = UnitList::decode(&sealed(list)) else { return };
    let _ = units[0].verify_part(0, part);
    let requirement = |facts: PageFacts<'_>| Requirement {
        condition: LineCondition::literal(if (facts.has_label)("app") { &b"started"[..] } else { b"0123456789abcdef" }),
        with_labels: LineCondition::literal(*b"checkout-5f7b9c8d6"),
        values: Vec::from_iter((facts.has_metadata)("trace_id").then_some(("trace_id", "0123456789abcdef"))),
    };
    let facts = PageFacts {
        is_verbatim: true,
        resolves_escapes: true,
        covers_metadata: true,
        has_label: &|_| true,
        has_metadata: &|_| true,
    };
    let Some(lookup) = UnitLookup::new(&units[0], &[requirement(facts)], 1 << 20) else { return };
    let cut = |range: &Range<u64>| {
        Bytes::copy_from_slice(part.get(range.start as usize..range.end as usize).unwrap_or_default())
    };
    let fetched: Vec<Bytes> = lookup.extents().map(|extent| cut(&extent.range)).collect();
    for (id, verdict) in lookup.evaluate(&fetched, |id| id != 2, requirement).unwrap_or_default() {
        assert!(units[0].names(id) && verdict.passing.iter().all(|&page| page < verdict.pages));
    }
}

fn sealed(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend_from_slice(&crc32fast::hash(&bytes).to_le_bytes());
    bytes
}

/// Gives the extents in the `block` of a unit the checksums of `part`, as far as it can be parsed.
fn reseal(block: &mut [u8], part: &[u8]) -> Option<()> {
    let original = block.to_vec();
    let reader = &mut Reader::new(&original);
    reader.take(8)?;
    let sections = reader.count()?;
    reader.take(sections * 8)?;
    // The numbers of pages and of stripes.
    (0..4).try_for_each(|_| reader.u64().map(drop))?;
    for _ in 0..reader.count()? {
        let mut rest = Reader::new(part);
        for _ in 0..reader.count()? {
            let crc = crc32fast::hash(rest.take(reader.usize()?)?);
            let at = reader.position();
            reader.take(4)?;
            block[at..at + 4].copy_from_slice(&crc.to_le_bytes());
        }
    }
    Some(())
}

/// Returns units of one to five sections.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    (1..=5).map(unit).collect()
}

fn unit(sections: u64) -> Vec<u8> {
    let objects: Vec<_> = (0..sections).map(section).collect();
    let mut builder = UnitWriter::default();
    (0..).zip(&objects).for_each(|(id, (_, index))| builder.add_section(id, index));
    let mut transposer = builder.transpose();
    for (id, area) in transposer.areas() {
        transposer.add(&objects[id as usize].0[area.start as usize..area.end as usize]);
    }
    // A single run is the single part.
    let (_, part) = transposer.take_run();
    let list = UnitList { units: vec![transposer.finish(u64::MAX)] }.encode();
    [&list[START.len() + 1..list.len() - 4], &part].concat()
}

fn section(number: u64) -> (Bytes, SectionIndex) {
    let labels = Labels::from_pairs([(["app", "pod"][number as usize % 2], "checkout-5f7b9c8d6")]);
    let mut rows = RowsBuilder::new();
    for row in 0..number * 40 + 1 {
        let id = format!("{:016x}", (row + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let metadata = (row < number).then_some(("trace_id", id.as_bytes()));
        rows.push(&labels, Timestamp(row as i64), 0, format!("started {id}").as_bytes(), metadata);
    }
    let options = WriterOptions { page_bytes: 2048, text_filters: TextFilters::Full, ..WriterOptions::default() };
    let key =
        SectionKey { shard: 0, tenant: TenantId::new("fake").unwrap(), window_start: Timestamp(0), window_len: 1000 };
    let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
    writer.begin_section(key, Level::FOLDED, 1, CommitVector::new()).unwrap();
    writer.push(&rows.finish()).unwrap();
    let (object, directory) = writer.finish(None).unwrap();
    let (object, entry) = (Bytes::from(object), &directory.sections[0]);
    let index =
        SectionIndex::decode(entry, &object.slice(entry.index.start as usize..entry.index.end as usize)).unwrap();
    (object, index)
}
