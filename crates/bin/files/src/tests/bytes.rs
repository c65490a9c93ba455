//! Long lines, zeros and archives.

use std::io::Write;

use super::{Folder, Read, tar_of, zip_of};
use crate::{Reader, lines::LINE_BYTES_MAX};

#[test]
fn a_long_line_of_json_is_not_cut_within_a_character() {
    let record = format!(r#"{{"a":"{}"}}"#, "결".repeat(50_000));
    let records = vec![&*record; LINE_BYTES_MAX / record.len() + 9];
    // At least one of these shifts puts the limit within a character.
    for shift in ["", " "] {
        let read = Read::of("a", format!("[{shift}{}]", records.join(",")).as_bytes(), false);
        assert!(read.texts() == records, "{:?}", read.notes);
    }
}

#[test]
fn runs_of_zeros_are_no_part_of_a_log() {
    for zeros in [4, 300, 100_000] {
        let text =
            "~the first line\nhalf of the sec~the third line\nthe fourth line\n~".replace('~', &"\0".repeat(zeros));
        let expected = ["the first line", "half of the sec", "the third line", "the fourth line"];
        assert_eq!(Read::of("a", text.as_bytes(), false).texts(), expected);
    }
    let padded = format!("{:\0<32}{:\0<256}", "pts/0", "a.host.with.a.long.name.example.com").repeat(9);
    assert_eq!(Read::of("a", padded.as_bytes(), false).notes, ["a is left out: it is binary"]);
}

#[test]
fn all_that_is_left_out_is_named() {
    let members = [".pm2/logs/a.log", ".ssh/key", ".git/logs/HEAD", "proc/1/maps", "src/a.py", "process.log"];
    let archive = tar_of(&members.map(|name| (name, name.as_bytes())));
    let folder =
        Folder::of(&[("a.tar", &*archive), ("b.py", b"x"), ("empty", b""), ("etc/x/y", b"x"), ("proc/z", b"x")]);
    let read = folder.read_with(Reader::default(), "", &["proc/", "*.py", "etc/*", "*tmp*"]);
    assert_eq!((read.texts(), read.notes.len()), (vec![".pm2/logs/a.log", "process.log"], 8));
}

#[test]
fn archives_are_read_and_checked_to_their_end() {
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    let tars = [tar_of(&[("a", b"one")]), tar_of(&[("b.zip", &zip_of("c", b"two"))])].concat();
    gzip.write_all(&zstd::decode_all(&*tars).unwrap()).unwrap();
    let tars = gzip.finish().unwrap();
    // Without long matches, Deflate is also Deflate64.
    let mut zip = zip_of("a", b"one\ntwo\n");
    let directory = zip.windows(4).position(|mark| mark == b"PK\x01\x02").unwrap();
    (zip[8], zip[directory + 10]) = (9, 9);
    for (checksum, mut bytes) in [(tars.len() - 8, tars), (directory + 16, zip)] {
        let read = Read::of("x", &bytes, false);
        assert_eq!((read.texts(), &*read.notes), (vec!["one", "two"], &[][..]));
        bytes[checksum] ^= 1;
        assert_eq!(Read::of("x", &bytes, false).notes.len(), 1);
    }
}
