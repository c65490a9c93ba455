//! The reader of a page's path index and of its extracted columns, with changed bytes and repaired checksums.

use std::{iter, sync::LazyLock};

use bytes::Bytes;
use skald_model::Timestamp;
use skald_segment::{Codec, Column, Columns, WriterOptions, plan_read, verify};

use crate::{
    fields,
    shapes::{EDIT_BYTES, edited, open},
};

const LINES: u64 = 24;

/// One page with every kind of entry. Without a codec, edits reach the bytes of its tree and its columns.
static OBJECT: LazyLock<Bytes> = LazyLock::new(|| {
    let line = |n: u64| {
        let b = ["\"b\":\"x\",", "\"b\":null,", "\"b\":7,", ""][n as usize % 4];
        let padding = iter::repeat_n(char::from(b'a' + n as u8), 2000).collect::<String>();
        match n {
            0 => String::new(),
            1 => "level=warn took=7ms".to_owned(),
            _ => format!(
                r#"{{"status":{},"level":"{n} a=b","":{{"a":{{{b}"l":[{n}],"k{n}":{{"p":"{padding}"}}}}}}}}"#,
                390 + n
            ),
        }
    };
    let lines = Vec::from_iter((0..LINES).map(line)).join("\n");
    let options = WriterOptions { fields: true, codec: Codec::None, ..Default::default() };
    fields::write(&fields::rows_of(lines.as_bytes()), options)
});

/// Reads the input as edits to the path index and the extracted columns of a page. Queries the page, and verifies it.
pub fn paths(edits: &[u8]) {
    let object = edited(&OBJECT, edits, |column| matches!(column, Column::PATHS | Column::EXTRACTED));
    // A search for a checksum can hit other bytes of the index.
    let Some((_, index)) = open(&object) else { return assert!(edits.len() >= EDIT_BYTES, "the object is sound") };
    for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages {
        assert!(page.has_path_index());
        fields::QUERIES.iter().for_each(|query| drop(fields::grouped(query, &page, &object)));
    }
    let found = verify(&object);
    assert_eq!(found.faults.len(), found.harmless_faults, "no row is lost");
}

/// Returns inputs with one to three edits.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    vec![
        b"\x20\x00\x01".into(),
        b"\x60\x01\x02\xa0\x01\x7f\x00\x02\x00".into(),
        b"\x08\x00\x03\x40\x00\xff".into(),
        b"\x00\x00\x02".into(),
        b"\xc0\x00\x80\xf0\x01\x00".into(),
    ]
}

#[cfg(test)]
mod tests {
    use skald_logql_engine::FieldQuery;
    use skald_model::LineCondition;
    use skald_segment::{Groups, PageReader, Precision};

    use super::*;

    #[test]
    fn a_malformed_path_index_gives_way_to_the_shapes() {
        let (_, index) = open(&OBJECT).unwrap();
        let chunk = index.pages()[0].chunks.iter().find(|chunk| chunk.column == Column::PATHS).unwrap();
        for at in 0..chunk.stored_len {
            let [low, high] = (at as u16).to_le_bytes();
            let object = edited(&OBJECT, &[low, high, 0x7f], |column| column == Column::PATHS);
            let (_, index) = open(&object).unwrap();
            let page = &plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages[0];
            for query in fields::QUERIES {
                let need = fields::evaluator(query).needs()[0].clone();
                let readers = &mut [FieldQuery::new(need.fields.unwrap()).unwrap()];
                let mut groups = Groups { condition: &LineCondition::Always, readers, precision: Precision::Exact };
                let mut page = PageReader::new(page.clone());
                let fail = |error| panic!("byte {at}, {query}: {error}");
                while let Some(missing) = page.missing_ranges(&mut groups).unwrap_or_else(fail) {
                    let ranges = missing.ranges.clone();
                    page.supply(missing, &mut ranges.iter().map(|it| object.slice(it.start as usize..it.end as usize)));
                }
            }
        }
    }
}
