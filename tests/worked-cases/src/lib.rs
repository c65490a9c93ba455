//! Reads the LogQL worked cases: human-readable files of rows, a query and the expected result.
//!
//! `skald-logql-engine` runs them in its tests. A case is a paragraph: `==
//! title`, then `row {stream} [{metadata}] 1s | line` for each row, then one command, then the result lines or `error
//! text`. A case without rows reuses those of the previous case. In a line, `␤` is a newline and `␛` an escape
//! character. `∅` is an empty result line. Lines that begin with `#` are comments.
//!
//! | command | result |
//! | `log [options] query` | labels, time and line of every entry; options are `backward`, `limit=2`, `interval=30s`, `from=1s`, `to=9s` |
//! | `lines [options] query` | the lines alone |
//! | `parts query` | stream labels, metadata and parsed labels of every entry |
//! | `at 5s query` | an instant metric query |
//! | `range 0s 60s 10s query` | a metric query over start, end, step |
//! | `parse query` | the canonical text |
//! | `pretty query` | the layout |

use std::{fs, io, path::Path, rc::Rc};

/// One case.
#[derive(Clone, Debug)]
pub struct Case {
    /// Name of the file that contains the case.
    pub file: String,
    /// The case's title.
    pub title: String,
    /// The input rows, shared between cases that reuse them.
    pub rows: Rc<[Row]>,
    /// The command line. See [`Command::read`].
    pub command: String,
    /// The expected result, with a newline after every line.
    pub expected: String,
}

/// A stored line. Labels use selector syntax, and times are durations since the epoch.
#[derive(Clone, Debug)]
pub struct Row {
    /// The stream's labels.
    pub stream: String,
    /// The structured metadata, or `{}`.
    pub metadata: String,
    /// The timestamp.
    pub at: String,
    /// The text.
    pub line: String,
}

/// A case's command, with times left unparsed.
#[derive(Clone, Debug, PartialEq)]
pub enum Command<'a> {
    /// A log query, with one of three output formats.
    Log(Shown, LogOptions<'a>, &'a str),
    /// A metric query at one time.
    At(&'a str, &'a str),
    /// A metric query over start, end and step.
    Range([&'a str; 3], &'a str),
    /// The canonical text of a query.
    Parse(String),
    /// The pretty-printed text of a query.
    Pretty(&'a str),
}

/// Output format of a log query's result.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shown {
    /// Labels, time and line.
    Entries,
    /// Lines alone.
    Lines,
    /// Labels by category.
    Parts,
}

/// Parameters of a log query.
#[derive(Clone, Debug, PartialEq)]
pub struct LogOptions<'a> {
    /// Whether to return the newest lines first.
    pub backward: bool,
    /// Maximum number of lines.
    pub limit: usize,
    /// Minimum time between returned lines, or `0s` for all lines.
    pub interval: &'a str,
    /// Start time, inclusive.
    pub from: &'a str,
    /// End time, exclusive.
    pub to: &'a str,
}

impl Default for LogOptions<'_> {
    fn default() -> Self {
        Self { backward: false, limit: 100, interval: "0s", from: "0s", to: "1000s" }
    }
}

impl<'a> LogOptions<'a> {
    /// Parses the options that precede the query.
    fn read(text: &'a str) -> Self {
        let mut options = Self::default();
        for option in text.split_whitespace() {
            match option.split_once('=') {
                None if option == "backward" => options.backward = true,
                Some(("limit", limit)) => options.limit = limit.parse().expect("a limit is a number"),
                Some(("interval", interval)) => options.interval = interval,
                Some(("from", from)) => options.from = from,
                Some(("to", to)) => options.to = to,
                _ => panic!("no such option: {option}"),
            }
        }
        options
    }
}

impl<'a> Command<'a> {
    /// Parses a command line. Panics if it is invalid, because the files are part of this repository.
    pub fn read(line: &'a str) -> Self {
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        let log = |shown| {
            let (options, query) = rest.split_at(rest.find(['{', '(']).unwrap_or(rest.len()));
            Self::Log(shown, LogOptions::read(options), query)
        };
        match word {
            "log" => log(Shown::Entries),
            "lines" => log(Shown::Lines),
            "parts" => log(Shown::Parts),
            "parse" => Self::Parse(rest.replace('␤', "\n")),
            "pretty" => Self::Pretty(rest),
            "at" => rest.split_once(' ').map(|(at, query)| Self::At(at, query)).expect("a time and a query"),
            "range" => match rest.splitn(4, ' ').collect::<Vec<_>>()[..] {
                [start, end, step, query] => Self::Range([start, end, step], query),
                _ => panic!("no start, end, step and query: {line}"),
            },
            _ => panic!("no command: {line}"),
        }
    }
}

/// Reads all cases from the files in `folder`, ordered by file name.
pub fn read(folder: &Path) -> io::Result<Vec<Case>> {
    let mut files = fs::read_dir(folder)?.map(|file| Ok(file?.path())).collect::<io::Result<Vec<_>>>()?;
    files.sort();
    let mut cases = Vec::new();
    for file in files {
        let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
        read_file(&name, &fs::read_to_string(&file)?, &mut cases);
    }
    Ok(cases)
}

fn read_file(file: &str, text: &str, cases: &mut Vec<Case>) {
    let mut rows: Rc<[Row]> = Rc::new([]);
    for paragraph in text.split("\n== ").skip(1) {
        let (title, body) = paragraph.split_once('\n').unwrap_or((paragraph, ""));
        let lines = || body.lines().filter(|line| !line.starts_with('#') && !line.is_empty());
        let own: Rc<[Row]> = lines().filter_map(|line| line.strip_prefix("row ")).map(Row::read).collect();
        if !own.is_empty() {
            rows = own;
        }
        let mut rest = lines().filter(|line| !line.starts_with("row "));
        let Some(command) = rest.next() else { continue };
        cases.push(Case {
            file: file.to_owned(),
            title: title.to_owned(),
            rows: rows.clone(),
            command: command.to_owned(),
            expected: rest.map(|line| format!("{line}\n")).collect(),
        });
    }
}

impl Row {
    fn read(text: &str) -> Self {
        let (stream, rest) = braces(text).unwrap_or_else(|| panic!("a row without a stream: {text}"));
        let (metadata, rest) = braces(rest).unwrap_or(("{}", rest));
        let (at, line) = rest.split_once(" |").unwrap_or_else(|| panic!("a row without a line: {text}"));
        Self {
            stream: stream.to_owned(),
            metadata: metadata.to_owned(),
            at: at.trim().to_owned(),
            line: line.strip_prefix(' ').unwrap_or(line).replace('␤', "\n").replace('␛', "\u{1b}"),
        }
    }
}

/// Splits `text` after a leading `{…}`, ignoring braces inside quotes.
fn braces(text: &str) -> Option<(&str, &str)> {
    let text = text.trim_start();
    if !text.starts_with('{') {
        return None;
    }
    let mut quoted = false;
    let mut escaped = false;
    for (i, c) in text.char_indices() {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => quoted = !quoted,
            '}' if !quoted => return Some((&text[..=i], &text[i + 1..])),
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_with_every_part() {
        let text = "Title\n\n== first\nrow {a=\"}\"} {b=\"1\"} 1s | x | y␤z\n# a comment\nat 5s rate({a=\"b\"}[1s])\n{} 1\n\n== second\nlines backward limit=2 {a=\"b\"}\n";
        let mut cases = Vec::new();
        read_file("f", text, &mut cases);
        let [first, second] = &cases[..] else { panic!("{cases:?}") };
        let row = &first.rows[0];
        assert_eq!([&row.stream, &row.metadata, &row.at, &row.line], ["{a=\"}\"}", "{b=\"1\"}", "1s", "x | y\nz"]);
        assert_eq!((first.title.as_str(), first.expected.as_str()), ("first", "{} 1\n"));
        assert_eq!(Command::read(&first.command), Command::At("5s", "rate({a=\"b\"}[1s])"));
        assert_eq!(second.rows.len(), 1, "rows carry over");
        let options = LogOptions { backward: true, limit: 2, ..LogOptions::default() };
        assert_eq!(Command::read(&second.command), Command::Log(Shown::Lines, options, "{a=\"b\"}"));
        assert_eq!(second.expected, "");
    }
}
