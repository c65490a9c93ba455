//! The reader of a page's path index and of its copies, with changed bytes and repaired checksums.

use std::{iter, sync::LazyLock};

use bytes::Bytes;
use skald_model::{SegmentFormat, Timestamp};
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
    let options = WriterOptions { format: SegmentFormat::V2, fields: true, codec: Codec::None, ..Default::default() };
    fields::write(&fields::rows_of(lines.as_bytes()), options)
});

/// Reads the input as edits to the directory and the copies of a page. Queries the page, and verifies it.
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
