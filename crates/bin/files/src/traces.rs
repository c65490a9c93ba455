//! Recognises the lines that continue a record, such as stack traces.

use std::sync::LazyLock;

use regex::Regex;

/// A joined entry ends before Loki's default of `max_line_size`. The rest of its lines form the next one.
pub(crate) const JOINED_BYTES_MAX: usize = 250_000;

/// The lines of a stack trace in Java, .NET, Python, Node, Ruby, PHP, Go and Rust.
const TRACE_LINE: &str = r"(?x) ^(?: \s | $ | [\]})]+[,;]?$
    | Caused\ by: | Traceback\ \( | During\ handling\ of | The\ above\ exception | ---\ End\ of
    | (?i:stack\ ?(?:back)?trace): | \#\d+\s | goroutine\ \d+\ \[ | created\ by\ \S+\.
    | [\w./-]+\.[\w.()*\[\]]+\(.*\)$ | [\w.$]+(?:Exception|Error)(?::|$) | Exception: )";

pub(crate) fn is_trace_line(line: &str) -> bool {
    static REGEX: LazyLock<Regex> = LazyLock::new(|| Regex::new(TRACE_LINE).expect("a constant pattern"));
    REGEX.is_match(line)
}

/// Returns whether `line` belongs to the entry that begins with `start`. Some loggers indent all of their lines.
pub(crate) fn continues_trace(start: &str, line: &str) -> bool {
    is_trace_line(line) && !(start.starts_with(' ') && line.starts_with(' '))
}

/// Returns whether `line` is the exception that ends the Python traceback in `start`. Its name may be anything.
pub(crate) fn ends_traceback(start: &str, line: &str) -> bool {
    let name = line.split(':').next().unwrap_or_default();
    let is_name = name.chars().all(|it| it.is_alphanumeric() || "._".contains(it)) && name.contains(char::is_uppercase);
    // A frame has up to three lines: its place, its code, and marks below the code.
    let mut frame = start.rsplit('\n').take(3).take_while(|earlier| earlier.starts_with(' '));
    is_name && frame.any(|earlier| earlier.starts_with("  File \""))
}

/// Docker Compose writes the name of a container before each line, as in `web-1  | text`.
static PREFIX: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:\x1b\[[0-9;]+m)?([a-z][a-z0-9_.-]*) +\| ?(?:\x1b\[0m ?)?").expect("a constant pattern")
});

pub(crate) fn without_container(line: &str) -> &str {
    &line[PREFIX.find(line).map_or(0, |prefix| prefix.end())..]
}

/// Returns both texts without the name of their container, or `None` if they are of two containers.
pub(crate) fn of_one_container<'a>(start: &'a str, line: &'a str) -> Option<(&'a str, &'a str)> {
    let Some(own) = PREFIX.captures(line) else { return Some((start, line)) };
    let Some(first) = PREFIX.captures(start) else { return Some((start, line)) };
    (first[1] == own[1]).then(|| (&start[first[0].len()..], &line[own[0].len()..]))
}
