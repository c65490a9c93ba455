//! A folder of the user's logs as a corpus: its streams ([`names`]), their lines ([`reading`]), and a time for each line.
//!
//! The times in the lines are not used, because they may span years.

mod names;
mod reading;

use std::{collections::BTreeMap, ops::Range, path::Path};

use anyhow::{Result, ensure};
use skald_bench_corpus::{Entry, Random, Stream};

pub(super) use self::names::Names;

/// The labels. Their prefix keeps them apart from the fields of the lines, with which they share a namespace.
pub(super) const KIND: &str = "log_kind";
pub(super) const SERVICE: &str = "log_service";
const FILE: &str = "log_file";
const POD: &str = "log_pod";
/// The label by which the retention rule in `peers/skald.yaml` selects streams, and the share that has it.
const SHORT_RETENTION: &str = r#"log_retention="short""#;
const SHORT_RETENTION_ONE_IN: usize = 4;

const BODY_BYTES: usize = 1_000_000;
const SECOND_MICROS: u64 = 1_000_000;

pub(super) struct Folder {
    pub(super) logs: Vec<Log>,
    /// Remarks on the files and lines that were left out.
    pub(super) notes: Vec<String>,
    /// All lines, in the order of their times.
    rows: Vec<Row>,
    /// The rows of each body.
    bodies: Vec<Range<usize>>,
    /// Number of streams to which the lines of each log are dealt out.
    pub(super) pods: u64,
}

/// A stream: the lines of a file and of its rotated predecessors, oldest first.
pub(super) struct Log {
    pub(super) names: Names,
    pub(super) lines: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    micros: u64,
    log: usize,
    line: usize,
}

impl Folder {
    /// Reads the logs below `root`, and spreads each over `seconds`. If they have more than `bytes_max`, each gives the
    /// same share of its lines, from its beginning.
    pub(super) fn read(root: &Path, bytes_max: u64, seconds: i64) -> Result<Self> {
        let mut sizes: BTreeMap<Names, u64> = BTreeMap::new();
        let size_of = |line: &str| line.len() as u64 + 1;
        let mut notes =
            reading::each_line(root, |names, line| *sizes.entry(names.clone()).or_default() += size_of(line))?;
        let total: u64 = sizes.values().sum();
        let share = bytes_max as f64 / total as f64;
        if share < 1.0 {
            notes.push(format!("the files have {} MB, and --megabytes takes the first of each", total / 1_000_000));
        }
        let mut streams: BTreeMap<Names, (u64, Vec<String>)> =
            sizes.into_iter().map(|(names, bytes)| (names, ((bytes as f64 * share) as u64, Vec::new()))).collect();
        reading::each_line(root, |names, line| {
            if let Some((bytes_left @ 1.., lines)) = streams.get_mut(names) {
                *bytes_left = bytes_left.saturating_sub(size_of(line));
                lines.push(line.to_owned());
            }
        })?;
        let mut logs: Vec<Log> = streams.into_iter().map(|(names, (_, lines))| Log { names, lines }).collect();
        logs.retain(|log| !log.lines.is_empty());
        let reasons: String = notes.iter().map(|note| format!("\n{note}")).collect();
        ensure!(!logs.is_empty(), "--folder: {} has no lines of text{reasons}", root.display());
        Ok(Self { notes, ..Self::of(logs, seconds) })
    }

    pub(super) fn of(logs: Vec<Log>, seconds: i64) -> Self {
        let rows = timeline(&logs, seconds as u64 * SECOND_MICROS);
        let mut bodies = Vec::new();
        let (mut first, mut bytes) = (0, 0);
        for (index, row) in rows.iter().enumerate() {
            bytes += logs[row.log].lines[row.line].len();
            if bytes >= BODY_BYTES || index + 1 == rows.len() {
                bodies.push(first..index + 1);
                (first, bytes) = (index + 1, 0);
            }
        }
        Self { logs, notes: Vec::new(), rows, bodies, pods: 1 }
    }

    pub(super) fn bodies(&self) -> u64 {
        self.bodies.len() as u64
    }

    /// Returns the streams of body number `index`.
    pub(super) fn slice(&self, index: u64) -> Vec<Stream> {
        self.streams(self.bodies[index as usize].clone())
    }

    /// Returns the streams with the lines of one second, counted from the start.
    pub(super) fn second(&self, second: u64) -> Vec<Stream> {
        let first_of = |second: u64| self.rows.partition_point(|row| row.micros < second * SECOND_MICROS);
        self.streams(first_of(second)..first_of(second + 1))
    }

    fn streams(&self, rows: Range<usize>) -> Vec<Stream> {
        let mut streams: BTreeMap<(usize, u64), Vec<Entry>> = BTreeMap::new();
        for row in &self.rows[rows] {
            let line = self.logs[row.log].lines[row.line].clone();
            let pod = Random::new(row.micros).below(self.pods);
            streams.entry((row.log, pod)).or_default().push(Entry {
                nanos: row.micros * 1000,
                line,
                metadata: Vec::new(),
            });
        }
        streams.into_iter().map(|((log, pod), entries)| Stream { labels: self.labels(log, pod), entries }).collect()
    }

    fn labels(&self, log: usize, pod: u64) -> String {
        let Names { kind, service, file } = &self.logs[log].names;
        let mut pairs = vec![format!(r#"{KIND}="{kind}", {SERVICE}="{service}", {FILE}="{file}""#)];
        pairs.extend((self.pods > 1).then(|| format!(r#"{POD}="{service}-{log}-{pod}""#)));
        pairs.extend(log.is_multiple_of(SHORT_RETENTION_ONE_IN).then(|| SHORT_RETENTION.to_owned()));
        format!("{{{}}}", pairs.join(", "))
    }
}

impl Log {
    pub(super) fn bytes(&self) -> usize {
        self.lines.iter().map(String::len).sum()
    }
}

/// Gives the lines random times below `span`, in the order of each log.
///
/// No two lines share a time, so that the latest lines are the same in every server. No time is a whole second, because
/// LogQL and LogsQL put such a line into different steps.
fn timeline(logs: &[Log], span: u64) -> Vec<Row> {
    let count: u64 = logs.iter().map(|log| log.lines.len() as u64).sum();
    // Leaves room for the shifts below.
    let bound = span.saturating_sub(2 * count + 1).max(1);
    let mut random = Random::new(0);
    let mut rows = Vec::new();
    for (log, Log { lines, .. }) in logs.iter().enumerate() {
        let mut times: Vec<u64> = lines.iter().map(|_| random.below(bound)).collect();
        times.sort_unstable();
        rows.extend(times.into_iter().enumerate().map(|(line, micros)| Row { micros, log, line }));
    }
    rows.sort_unstable();
    let mut previous = 0;
    for row in &mut rows {
        row.micros = row.micros.max(previous + 1);
        row.micros += u64::from(row.micros.is_multiple_of(SECOND_MICROS));
        previous = row.micros;
    }
    rows
}

#[cfg(test)]
mod tests {
    use std::{fs, io::Write};

    use flate2::{Compression, write::GzEncoder};

    use super::*;

    fn gzip(text: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text).unwrap();
        encoder.finish().unwrap()
    }

    fn tree(files: &[(&str, &[u8])]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        for (path, bytes) in files {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, bytes).unwrap();
        }
        root
    }

    fn contents(folder: &Folder) -> Vec<String> {
        folder.logs.iter().map(|log| format!("{}: {}", log.names.file, log.lines.join(" "))).collect()
    }

    #[test]
    fn reads_a_tree_as_people_have_it() {
        let two_members = [gzip(b"b\n"), gzip(b"c\n")].concat();
        let whole = gzip(b"kept\n");
        let root = tree(&[
            ("web/access.log", b"e\r\n\r\nf"),
            ("web/access.log.1", b"d\n"),
            ("web/access.log.2.gz", &two_members),
            ("web/access.log.10.gz", &gzip(b"a\n")),
            ("web/empty.log", b""),
            ("latin \"1\".log", b"gr\xfcn\n"),
            ("torn.gz", &whole[..whole.len() - 4]),
            ("wtmp", b"\x07\0\0\0root\n"),
            ("old.log.xz", b"\xfd7zXZ\0"),
            (".git/config", b"hidden\n"),
        ]);
        std::os::unix::fs::symlink(root.path(), root.path().join("web/loop")).unwrap();
        std::os::unix::fs::symlink(root.path().join("web/access.log"), root.path().join("web/again.log")).unwrap();
        std::os::unix::fs::symlink("nowhere", root.path().join("dangling")).unwrap();
        let folder = Folder::read(root.path(), u64::MAX, 60).unwrap();
        assert_eq!(contents(&folder), ["latin__1_.log: grün", "torn: kept", "web/access.log: a b c d e f"]);
        for name in ["dangling", "old.log.xz", "wtmp", "torn.gz"] {
            assert_eq!(folder.notes.iter().filter(|note| note.contains(name)).count(), 1, "{:?}", folder.notes);
        }
        for stream in folder.slice(0) {
            skald_logql::parse_matchers(&stream.labels).unwrap();
        }
    }

    #[test]
    fn a_limit_takes_the_same_share_of_each_log() {
        let root = tree(&[("a", b"1\n2\n3\n4\n5\n6\n"), ("b", &gzip(b"7\n8\n"))]);
        assert_eq!(contents(&Folder::read(root.path(), 8, 60).unwrap()), ["a: 1 2 3", "b: 7"]);
    }

    #[test]
    fn a_folder_without_lines_is_an_error() {
        let root = tree(&[("empty", b"\n"), ("wtmp", b"\0")]);
        for (path, message) in [("", "no lines of text"), ("", "wtmp"), ("missing", "cannot read")] {
            let error = Folder::read(&root.path().join(path), 100, 60).err().unwrap();
            assert!(error.to_string().contains(message), "{error}");
        }
    }

    #[test]
    fn bodies_hold_each_line_once_in_order_and_at_a_time_of_its_own() {
        let log = |name: &str| Log {
            names: Names::of(Path::new(name)),
            lines: (0..20_000).map(|number| format!("{number:060}")).collect(),
        };
        let folder = Folder::of(vec![log("a"), log("b")], 2);
        assert_eq!(folder.bodies(), 3);
        let mut streams: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
        for stream in (0..3).flat_map(|index| folder.slice(index)) {
            streams.entry(stream.labels).or_default().extend(stream.entries);
        }
        for (entries, log) in streams.values().zip(&folder.logs) {
            assert!(entries.iter().map(|entry| &entry.line).eq(&log.lines));
            assert!(entries.is_sorted_by_key(|entry| entry.nanos));
        }
        let mut times: Vec<u64> = streams.values().flatten().map(|entry| entry.nanos).collect();
        times.sort_unstable();
        times.dedup();
        assert_eq!(times.len(), 40_000);
        assert!(times.iter().all(|nanos| *nanos < 2_000_000_000 && !nanos.is_multiple_of(1_000_000_000)));
    }

    #[test]
    fn each_line_is_in_the_second_of_its_time() {
        let log = Log { names: Names::of(Path::new("a")), lines: (0..500).map(|number| number.to_string()).collect() };
        let folder = Folder::of(vec![log], 60);
        let mut lines = Vec::new();
        for second in 0..60 {
            for entry in folder.second(second).into_iter().flat_map(|stream| stream.entries) {
                assert_eq!(entry.nanos / 1_000_000_000, second);
                lines.push(entry.line);
            }
        }
        assert_eq!(lines, folder.logs[0].lines);
    }

    #[test]
    fn pods_share_the_lines_of_a_log() {
        let log = Log { names: Names::of(Path::new("a")), lines: (0..500).map(|number| number.to_string()).collect() };
        let streams = Folder { pods: 10, ..Folder::of(vec![log], 60) }.slice(0);
        assert_eq!((streams.len(), streams.iter().map(|stream| stream.entries.len()).sum()), (10, 500));
        assert!(streams.iter().all(|stream| stream.entries.len() > 25 && stream.labels.contains(POD)));
    }

    #[test]
    fn the_retention_rule_selects_some_streams() {
        assert!(include_str!("../../peers/skald.yaml").contains(SHORT_RETENTION));
        let log = |name: &str| Log { names: Names::of(Path::new(name)), lines: vec!["x".to_owned()] };
        let streams = Folder::of(vec![log("a"), log("b")], 60).slice(0);
        assert_eq!(streams.iter().filter(|stream| stream.labels.contains(SHORT_RETENTION)).count(), 1);
    }
}
