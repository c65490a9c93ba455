//! A file that `skaldctl push` reads, or an upload of the journal.

use std::path::Path;

use skald_files::{Entries, EntryOptions, Event, Reader};
use skald_http_formats::journal::JournalParser;

pub(crate) const SEEDS: [&[u8]; 7] = [b"[\n {\"time\": 1700000000, \"a\": [\"]\", \"\\\"\"]},\n {}\n]",b"{\"Records\":[{\"a\":1}],\"next\":2}",b"date;time;text\r\n2026-01-31;10:00:00;\"a\n\"\"b\"\r\n",b"#Fields: date time s\n2026-01-31 10:00:00 200\n",b"__CURSOR=i=1\n__REALTIME_TIMESTAMP=1700000000000000\nMESSAGE\n\x03\0\0\0\0\0\0\0a\nb\n\n",b"2026-01-31T10:00:00Z stdout P a\n2026-01-31T10:00:00Z stdout F b\n{\"log\":\"\\tat c\\n\",\"stream\":\"stderr\"}\n",b"Jan 31 10:00:00 web up\n\tat a\nb\n"];

/// Reads a file to its entries, and checks that those of the journal do not depend on the sizes of reads.
pub fn log_file(data: &[u8]) {
    let mut current = None;
    let _refused = Reader::default().read_bytes(Path::new("input"), data, &mut |event| {
        match (event, &mut current) {
            (Event::Begin(file), _) => current = Some(Entries::of_file(&file, &EntryOptions::default(), 0)),
            (Event::Records(chunk), Some(entries)) => {
                assert!(chunk.iter().all(|record| entries.add(record, 0).is_ok()));
                assert!(entries.take_all().iter().all(|entry| !entry.text.is_empty()));
            }
            _ => {}
        }
        Ok(())
    });
    let journal = |read_bytes: usize| {
        let mut parser = JournalParser::default();
        data.chunks(read_bytes).for_each(|bytes| parser.feed(bytes));
        parser.finish();
        (parser.take_entries(), parser.unreadable())
    };
    assert_eq!(journal(3), journal(usize::MAX));
}
