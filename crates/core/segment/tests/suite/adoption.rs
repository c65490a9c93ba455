//! Complete flushed sections, and their copies in other objects.

use bytes::Bytes;
use skald_model::{Labels, Timestamp};
use skald_segment::*;

use crate::support::*;

/// Returns `count` rows of `service`, with lines of 64 bytes.
fn rows_of(service: &str, count: i64) -> Vec<Row> {
    let rows = (0..count).map(|i| Row {
        labels: Labels::from_pairs([("service_name", service)]),
        metadata: vec![("trace_id".to_owned(), format!("a{:015x}", i * 7919).into_bytes())],
        ..row("", i, 0, &format!("level=info msg=\"the order was paid in full\" status=200 n={}", 1_000_000 + i))
    });
    rows.collect()
}

#[test]
fn drafts_copies_and_complete_sections_share_an_object() {
    let rows = rows_of("a", 200);
    let source = write(&[to_rows(&rows)], WriterOptions::complete(true));
    let entry = directory(&source).sections.remove(0);
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::complete(true)).unwrap();
    writer.begin_draft(key("fake"), 7, sources()).unwrap();
    writer.push(&to_rows(&rows)).unwrap();
    let copy = SectionEntry { run_id: 8, ..entry.clone() };
    writer.copy_section(copy, &cut(&source, &entry.data), &cut(&source, &entry.index)).unwrap();
    writer.begin_section(key("fake"), Level::FLUSHED, 9, sources()).unwrap();
    writer.push(&to_rows(&rows)).unwrap();
    let object = Bytes::from(writer.finish(None).unwrap().0);

    assert_eq!(verify(&object).faults, []);
    for (number, (run_id, is_complete)) in [(7, false), (8, true), (9, true)].into_iter().enumerate() {
        let entry = directory(&object).sections.remove(number);
        let index = index(&object, &entry);
        assert_eq!(entry.run_id, run_id);
        assert_eq!(read(&object, number, &|_| true, 0, 200, &Columns::ALL), rows);
        assert_eq!(index.is_complete(Codec::default(), true), is_complete);
        assert_eq!(index.histogram().unwrap().is_some(), is_complete);
        let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
        assert_eq!(pages[0].has_columns(), is_complete);
        assert!(!index.is_complete(Codec::Lz4, true) && !index.is_complete(Codec::default(), false));
    }
}

#[test]
fn checksums_cover_every_byte_of_a_section() {
    let object = write(&[to_rows(&rows_of("a", 100))], WriterOptions::complete(true));
    let entry = directory(&object).sections.remove(0);
    assert_eq!(verify_checksums(&entry, &index(&object, &entry), &cut(&object, &entry.data)), Ok(()));
    for at in entry.data.clone().chain(entry.index.clone()) {
        let mut damaged = object.to_vec();
        damaged[at as usize] ^= 1;
        let damaged = Bytes::from(damaged);
        let verified = SectionIndex::decode(&entry, &cut(&damaged, &entry.index))
            .and_then(|index| verify_checksums(&entry, &index, &cut(&damaged, &entry.data)));
        assert!(verified.is_err(), "byte {at}");
    }
}

#[test]
fn pages_that_are_large_enough_end_with_their_service() {
    let services = [("a", 3000), ("b", 10), ("c", 3000), ("d", 10)];
    let object = write(&services.map(|(name, count)| to_rows(&rows_of(name, count))), WriterOptions::complete(true));
    let index = index(&object, &directory(&object).sections[0]);
    assert_eq!(index.pages().iter().map(|page| page.rows).collect::<Vec<_>>(), [3000, 3010, 10]);
}

#[test]
fn a_compacted_section_shows_its_settings() {
    let note = |i: i64| format!("{}{}", "ab".repeat(i as usize % 40), "cd".repeat(i as usize % 37));
    // Without metadata, only the heads of the columns name the codec.
    let rows: Vec<Row> = (0..500).map(|i| row("a", i, 0, &format!("level=info note={}", note(i)))).collect();
    let codecs = [Codec::default(), Codec::Lz4, Codec::Snappy, Codec::None];
    let settings = || codecs.into_iter().flat_map(|codec| [(codec, true), (codec, false)]);
    for written @ (codec, fields) in settings() {
        for level in [Level::FOLDED, Level::FLUSHED] {
            let options = WriterOptions { codec, ..WriterOptions::complete(fields) };
            let mut writer = ObjectWriter::new(Vec::new(), options).unwrap();
            writer.begin_section(key("fake"), level, 1, sources()).unwrap();
            writer.push(&to_rows(&rows)).unwrap();
            let object = Bytes::from(writer.finish(None).unwrap().0);
            let index = index(&object, &directory(&object).sections[0]);
            for asked in settings() {
                let expect = level == Level::FOLDED && asked == written;
                assert_eq!(index.is_compacted_with(asked.0, asked.1), expect, "{written:?} {level:?} {asked:?}");
            }
        }
    }
}
