//! Whole files, from their bytes to their entries.

mod bodies;
mod bytes;
mod encodings;
mod identity;
mod times;

use std::{
    collections::BTreeSet,
    fs,
    io::{Cursor, Write},
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use crate::{Assumption, Entries, Entry, EntryOptions, Event, LogFile, Reader, Sources, Unreadable};

/// Files that were last changed at noon on 2026-06-15.
struct Folder(tempfile::TempDir);

impl Folder {
    fn of(files: &[(&str, impl AsRef<[u8]>)]) -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        files.iter().for_each(|(name, bytes)| folder.write(name, bytes));
        folder
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, bytes).unwrap();
        fs::File::open(path).unwrap().set_modified(UNIX_EPOCH + Duration::from_secs(1_781_524_800)).unwrap();
    }

    /// Reads one file, or all if `name` is empty.
    fn read(&self, name: &str) -> Read {
        self.read_with(Reader::default(), name, &[])
    }

    fn read_with(&self, reader: Reader, name: &str, excluded: &[&str]) -> Read {
        let excluded = Vec::from_iter(excluded.iter().map(|pattern| pattern.parse().unwrap()));
        let mut read = Read { options: reader.options.clone(), ..Read::default() };
        let sources = Sources::find(&[self.0.path().join(name)], &excluded).unwrap();
        reader.read(sources, &mut |event| read.add(event, 0)).unwrap();
        read
    }
}

/// The results of a reader.
#[derive(Default)]
struct Read {
    options: EntryOptions,
    current: Option<(LogFile, Entries)>,
    /// The distinct entries of each stream, as a server keeps them.
    stored: BTreeSet<(PathBuf, i64, String)>,
    assumptions: Vec<Assumption>,
    unreadable: Vec<Unreadable>,
    entries: Vec<(String, Entry)>,
    notes: Vec<String>,
}

impl Read {
    fn of(name: &str, bytes: &[u8], keeps_named_text: bool) -> Self {
        let mut read = Self::default();
        let reader = Reader { keeps_named_text, ..Reader::default() };
        let outcome = reader.read_bytes(Path::new(name), bytes, &mut |event| read.add(event, 0));
        read.notes.extend(outcome.err().map(|error| error.to_string()));
        read
    }

    fn of_folder(folder: &Path, now: i64) -> Self {
        let mut read = Self::default();
        Reader::default()
            .read(Sources::find(&[folder.to_owned()], &[]).unwrap(), &mut |event| read.add(event, now))
            .unwrap();
        read
    }

    fn add(&mut self, event: Event, now: i64) -> anyhow::Result<()> {
        match (event, &mut self.current) {
            (Event::Begin(file), _) => {
                self.current = Some((file.clone(), Entries::of_file(&file, &self.options, now)));
            }
            (Event::Records(chunk), Some((_, entries))) => chunk.iter().try_for_each(|line| entries.add(line, now))?,
            (Event::Unfinished(start), Some((_, entries))) => entries.drop_unfinished(&start),
            (Event::Charset(charset), Some((_, entries))) => entries.set_charset(charset),
            (Event::End, Some((file, entries))) => {
                for entry in entries.take_all() {
                    self.stored.insert((file.unrotated_path(), entry.timestamp, entry.text.clone()));
                    self.entries.push((file.service(), entry));
                }
                self.assumptions.extend(entries.assumptions());
                self.unreadable.extend(entries.unreadable.take());
            }
            (Event::LeftOut(file), _) => self.notes.push(file.to_string()),
            _ => {}
        }
        Ok(())
    }

    fn texts(&self) -> Vec<&str> {
        self.entries.iter().map(|(_, entry)| entry.text.as_str()).collect()
    }
}

#[test]
fn each_record_becomes_one_entry() {
    let cases: &[(&str, &str, &[&str])] = &[
        ("a", r#"[{"a":1.50,"b":"] \" ,"},{"c":[{}]}]"#, &[r#"{"a":1.50,"b":"] \" ,"}"#, r#"{"c":[{}]}"#]),
        ("a", "\u{feff}[\r\n {\r\n  \"a\": 1\r\n },\r\n 7\r\n]\r\n", &[r#"{"a":1}"#, "7"]),
        ("a", "{\n \"a\": 1\n}\n{\n \"a\": 2\n}", &[r#"{"a":1}"#, r#"{"a":2}"#]),
        ("a", r#"{"Records":[{"a":1},{"a":2}]}"#, &[r#"{"a":1}"#, r#"{"a":2}"#]),
        ("a", r#"{"events": [{"a":1}], "next": 2}"#, &[r#"{"a":1}"#, r#"{"events":[],"next":2}"#]),
        ("a", "{\"a\": 1}\n{\"a\": 2}\n", &[r#"{"a": 1}"#, r#"{"a": 2}"#]),
        ("a", "[{\"a\":1}]\n[{\"a\":2}]\n", &[r#"[{"a":1}]"#, r#"[{"a":2}]"#]),
        (
            "a.csv",
            "user,note\r\nann,\"1\n\"\"2\"\r\n,\r\nbo,,x",
            &[r#"{"user":"ann","note":"1\n\"2"}"#, r#"{"user":"bo","note":"","column_3":"x"}"#],
        ),
        ("a.csv", "Report\n# by: a, b\n\na, b\n1, <&>\n", &["Report", "# by: a, b", r#"{"a":"1","b":"<&>"}"#]),
        ("a.CSV", "sep=;\na b;c\n1,5;2\n", &[r#"{"a b":"1,5","c":"2"}"#]),
        ("a.csv", "1,up\n2,down\n", &["1,up", "2,down"]),
        ("a", "a\tb\tc\n1\t2\t3\n", &[r#"{"a":"1","b":"2","c":"3"}"#]),
        ("a", "ready, set, go\n1, 2, 3\n", &["ready, set, go", "1, 2, 3"]),
        ("a", "#Version: 1\n#Fields: a b\n1 2\n#Fields: c\n3\n4 5\n", &[r#"{"a":"1","b":"2"}"#, r#"{"c":"3"}"#, "4 5"]),
        ("a", "__REALTIME_TIMESTAMP=1\nM\n\x03\0\0\0\0\0\0\0a\nb\n\n", &[r#"{"__REALTIME_TIMESTAMP":"1","M":"a\nb"}"#]),
        (
            "a",
            "1 stdout P a\n2 stderr F x\n3 stdout F b\n4 stderr F \tat y\n",
            &["1 stdout F ab", "2 stderr F x\n\tat y"],
        ),
        (
            "a",
            "{\"log\":\"a\",\"stream\":\"stdout\"}\n{\"log\":\"b\\n\",\"stream\":\"stdout\"}\n{\"log\":\"\\tat c\\n\",\"stream\":\"stdout\"}",
            &[r#"{"log":"ab\n\tat c\n","stream":"stdout"}"#],
        ),
        ("a", "\nfailed\n\tat a\n\nnext\n", &["failed\n\tat a", "next"]),
        ("a", " INFO a\n WARN b\n", &[" INFO a", " WARN b"]),
        ("a", "2024-01-01 10:00:00 a\nb\nc\nd\n", &["2024-01-01 10:00:00 a\nb\nc\nd"]),
    ];
    for (name, text, expected) in cases {
        let read = Read::of(name, text.as_bytes(), false);
        assert_eq!((read.texts(), &*read.notes), (expected.to_vec(), &[][..]), "{text}");
    }
}

#[test]
fn verbatim_text_changes_only_if_it_is_one_array() {
    for text in ["a,b,c\n1,2,3", "{\n \"a\": 1\n}", "[{}]\n[{}]", "[{main}] up", "1 stdout P a\n\n\tat b"] {
        assert_eq!(Read::of("a.csv", text.as_bytes(), true).texts(), Vec::from_iter(text.lines()));
    }
    assert_eq!(Read::of("a", b"[{},\n{}]", true).texts(), ["{}", "{}"]);
}

#[test]
fn damage_is_named_after_the_records_before_it() {
    for (text, count, note) in [
        ("[\n{\"a\":1},\n{\"a\":", 1, "its JSON is cut off in record 2"),
        ("{\n\"a\":1}\n{a}", 1, "record 2 is not valid JSON"),
        ("\x07\0\0\0root\n", 0, "a is left out: it is binary"),
        ("__REALTIME_TIMESTAMP=1\n\nM=a", 1, "1 of its entries are incomplete or have no time"),
    ] {
        let read = Read::of("a", text.as_bytes(), false);
        assert_eq!((read.entries.len(), read.notes.join("")), (count, note.to_owned()));
    }
}

#[test]
fn times_come_from_the_file_alone() {
    // The file was modified at the start of 1990.
    for (name, text, expected) in [
        ("a", "Mar  1 10:00:00 web up", "1989-03-01T10:00:00Z"),
        ("a", "no time", "1990-01-01T00:00:00Z"),
        ("a", "header\n2024-05-06T07:08:09Z up", "2024-05-06T07:08:09Z"),
        ("a.csv", "Level,Date,Time\ninfo,2024-05-06,07:08:09", "2024-05-06T07:08:09Z"),
        ("a.csv", "id,created_at\n1,2024-05-06 07:08:09", "2024-05-06T07:08:09Z"),
        ("a", "#Fields: date time\n2024-05-06 07:08:09", "2024-05-06T07:08:09Z"),
    ] {
        let nanos = Read::of(name, text.as_bytes(), false).entries[0].1.timestamp;
        assert_eq!(jiff::Timestamp::from_millisecond(nanos / 1_000_000).unwrap().to_string(), expected, "{text}");
    }
}

fn zip_of(name: &str, bytes: &[u8]) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
    zip.write_all(bytes).unwrap();
    zip.finish().unwrap().into_inner()
}

fn tar_of(members: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, bytes) in members {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        archive.append_data(&mut header, path, *bytes).unwrap();
    }
    zstd::encode_all(&*archive.into_inner().unwrap(), 1).unwrap()
}

#[test]
fn a_folder_with_archives_gives_the_same_distinct_entries_each_time() {
    const LINE: &str = "2024-01-01 10:00:01 again";
    let inner = tar_of(&[("deep.log", b"nested")]);
    let folder = tempfile::tempdir().unwrap();
    for (name, bytes) in [
        ("a.tar.zst", tar_of(&[("./web/access.log", b"packed"), ("wtmp", b"\0\0"), ("._x", b"x"), ("b.tar", &inner)])),
        ("b.zip", zip_of("db\\error.log", b"zipped")),
        ("shop.log", LINE.into()),
        ("shop.log.1", format!("2024-01-01 10:00:00 up\n{LINE}").into()),
    ] {
        fs::write(folder.path().join(name), bytes).unwrap();
    }
    std::os::unix::fs::symlink(".", folder.path().join("loop")).unwrap();
    let _socket = std::os::unix::net::UnixListener::bind(folder.path().join("socket")).unwrap();

    let read = Read::of_folder(folder.path(), 1);
    assert_eq!(read.texts(), ["packed", "nested", "zipped", "2024-01-01 10:00:00 up", LINE, LINE]);
    assert!(read.entries.iter().map(|(service, _)| service).eq(["web", "deep", "db", "shop", "shop", "shop"]));
    assert!(read.entries[4].1.timestamp < read.entries[5].1.timestamp);
    assert!(
        read.notes.len() == 3 && read.notes[0].ends_with("a.tar.zst/wtmp is left out: it is binary"),
        "{:?}",
        read.notes
    );
    assert_eq!(Read::of_folder(folder.path(), 2).entries, read.entries);
}

#[test]
fn a_stopped_file_ends_with_the_complete_lines_that_were_read() {
    const LINE: &[u8] = b"0123456789\n";
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, LINE.repeat(100_000)).unwrap();
    let reader = Reader::default();
    let mut lines = Vec::new();
    let outcome = reader.read(Sources::find(&[file.path().to_owned()], &[]).unwrap(), &mut |event| {
        if let Event::Records(chunk) = event {
            reader.stop.request();
            lines.extend(chunk);
        }
        Ok(())
    });
    assert!(outcome.is_err() && lines.iter().all(|line| line == LINE));
    assert!((1..100_000).contains(&lines.len()), "{}", lines.len());
}

#[test]
fn sizes_are_known_for_files_only() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("a");
    fs::write(&file, "12345").unwrap();
    assert_eq!(Sources::find(&[file.clone(), folder.path().to_owned()], &[]).unwrap().bytes, Some(10));
    assert_eq!(Sources::find(&[file, "-".into()], &[]).unwrap().bytes, None);
    assert!(Sources::find(&[folder.path().join("missing")], &[]).is_err());
}
