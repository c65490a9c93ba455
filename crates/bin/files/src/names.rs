//! The rotation and the service of a file, as its path shows them.

use std::{
    cmp::Reverse,
    path::{Path, PathBuf},
};

use jiff::civil::Date;

const COMPRESSED: [&str; 5] = [".gz", ".zst", ".bz2", ".xz", ".zip"];
const EXTENSIONS: [&str; 9] = [".log", ".txt", ".out", ".err", ".json", ".jsonl", ".ndjson", ".csv", ".tsv"];

/// The files of syslog daemons that have no extension.
const SYSTEM_FILES: [&str; 6] = ["cron", "debug", "dmesg", "messages", "secure", "spooler"];

/// IIS adds the date to this, without a separator or a century.
const IIS_PREFIX: &str = "u_ex";

/// Numbers of this size are ports or ids of processes. Rotations have smaller ones, or Unix times.
const INSTANCE_NUMBERS: std::ops::Range<u64> = 1000..10_000_000;

/// Names that do not tell the program.
const COMMON_FILES: [&str; 15] = [
    "access",
    "access_log",
    "app",
    "application",
    "current",
    "debug",
    "error",
    "error_log",
    "log",
    "main",
    "output",
    "server",
    "stderr",
    "stdout",
    IIS_PREFIX,
];
const COMMON_FOLDERS: [&str; 4] = ["", "log", "logs", "tmp"];

/// The digits of a container's id, and those of them that Docker shows.
const CONTAINER_ID_DIGITS: usize = 64;
const SHOWN_ID_DIGITS: usize = 12;

/// The place of a file in its rotation, oldest first.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Age {
    /// `access.log.2`
    Numbered(Reverse<u64>),
    /// `access.log-20260131` or `app.2026-01-31.4.log`, with the numbers of the date and any that follow.
    Dated(Vec<u64>),
    Current,
}

/// Returns the path that a file may have had before its rotation, and its age.
pub(crate) fn unrotated(path: &Path) -> (PathBuf, Age) {
    let (name, age) = rotation(&name_of(path));
    (path.with_file_name(name), age)
}

/// Like [`unrotated`], but keeps a number that may as well tell instances apart, as in `worker.2` or `app-10.0.0.2`.
pub(crate) fn surely_unrotated(path: &Path) -> PathBuf {
    let (origin, age) = unrotated(path);
    let name = name_of(&origin).to_ascii_lowercase();
    let is_log = name.ends_with("log") || without_suffix(&name, &EXTENSIONS) != name || SYSTEM_FILES.contains(&&*name);
    match age {
        Age::Numbered(Reverse(number)) if !is_log || INSTANCE_NUMBERS.contains(&number) => uncompressed(path),
        _ => origin,
    }
}

pub(crate) fn uncompressed(path: &Path) -> PathBuf {
    path.with_file_name(without_suffix(&name_of(path), &COMPRESSED))
}

/// Returns whether `archive` is named as the compressed form of `member`, as Logback and Log4j do it.
pub(crate) fn is_zip_of(archive: &Path, member: &Path) -> bool {
    unrotated(&archive.with_file_name(member)).0 == unrotated(archive).0
}

/// Returns the date in the name of a file.
pub(crate) fn date(path: &Path) -> Option<Date> {
    let name = name_of(path);
    let starts = name.match_indices("20").map(|(at, _)| at).filter(|at| !name[..*at].ends_with(char::is_numeric));
    starts.map(|at| &name[at..]).filter(|text| begins_with_date(text)).find_map(|text| {
        text.chars().filter(char::is_ascii_digit).take("20260131".len()).collect::<String>().parse().ok()
    })
}

/// Names the program that has written the file at `path`: by the file, or by its folder if that says more.
pub(crate) fn service(path: &Path) -> String {
    let name = name_of(&surely_unrotated(path));
    let stem = without_suffix(&name, &EXTENSIONS);
    let folder = path.parent().map(name_of).unwrap_or_default();
    if folder.len() == CONTAINER_ID_DIGITS && folder.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return folder[..SHOWN_ID_DIGITS].to_owned();
    }
    let says_little = COMMON_FILES.contains(&stem) || !stem.contains(char::is_alphabetic);
    let is_instance = stem.strip_prefix(&folder).is_some_and(|rest| rest.starts_with(['-', '_', '.']));
    if (says_little || is_instance) && !COMMON_FOLDERS.contains(&&*folder) { folder } else { stem.to_owned() }
}

pub(crate) fn is_hidden(path: &Path) -> bool {
    name_of(path).starts_with('.')
}

/// A hidden folder in an archive may hold logs, as `.pm2/logs` does, but also keys. So only what is called a log is read.
pub(crate) fn is_hidden_member(path: &Path) -> bool {
    let text = path.to_string_lossy().to_ascii_lowercase();
    let names = || text.split('/').skip_while(|name| !name.starts_with('.'));
    let is_log = names().flat_map(|name| name.split(['.', '_', '-'])).any(|word| matches!(word, "log" | "logs"));
    is_hidden(path) || names().any(|name| name == ".git" || !is_log)
}

pub(crate) fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn without_suffix<'a>(name: &'a str, suffixes: &[&str]) -> &'a str {
    suffixes.iter().find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name)
}

/// Splits a file's name into the name that it had before its rotation, and its age.
fn rotation(name: &str) -> (String, Age) {
    let name = without_suffix(name, &COMPRESSED);
    if let Some(date) = name.strip_prefix(IIS_PREFIX) {
        let rest = date.trim_start_matches(|c: char| c.is_ascii_digit());
        if let Ok(number) = date[..date.len() - rest.len()].parse() {
            return (format!("{IIS_PREFIX}{rest}"), Age::Dated(vec![number]));
        }
    }
    let mut separators = name.match_indices(['.', '-', '_']).map(|(at, _)| at);
    if let Some(start) = separators.find(|&at| at > 0 && begins_with_date(&name[at + 1..])) {
        let tail = &name[start..];
        let length = tail.find(|c: char| !c.is_ascii_digit() && !"._-T:+".contains(c)).unwrap_or(tail.len());
        let stamp = tail[..length].trim_end_matches(|c: char| !c.is_ascii_digit());
        let numbers = stamp.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok());
        let end = &tail[stamp.len()..];
        let end = end.strip_prefix('Z').filter(|rest| !rest.starts_with(char::is_alphabetic)).unwrap_or(end);
        // A dated file may be rotated once more, as `app-2026-01-31.log.1`.
        let end = end.rsplit_once('.').filter(|(_, number)| number.parse::<u8>().is_ok()).map_or(end, |(end, _)| end);
        return (format!("{}{end}", &name[..start]), Age::Dated(numbers.collect()));
    }
    // Java 8 writes to `gc.log.0.current`, and drops the suffix when it rotates.
    match without_suffix(name, &[".current"]).rsplit_once('.').map(|(stem, number)| (stem, number.parse())) {
        Some((stem, Ok(number))) if stem.contains(char::is_alphabetic) => {
            (stem.to_owned(), Age::Numbered(Reverse(number)))
        }
        _ => (name.to_owned(), Age::Current),
    }
}

/// True for `2026-01-31…` and `20260131…`.
fn begins_with_date(text: &str) -> bool {
    let fits = |shape: &str| {
        let mut pairs = shape.bytes().zip(text.bytes());
        text.len() >= shape.len()
            && pairs.all(|(wanted, byte)| wanted == byte || wanted == b'#' && byte.is_ascii_digit())
    };
    fits("20##-##-##") || fits("20######")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_files_share_a_name_and_sort_oldest_first() {
        let rotations: [&[&str]; 6] = [
            &["gc.log.1", "gc.log.0.current", "gc.log"],
            &["syslog.10.gz", "syslog.2.gz", "syslog.1", "syslog"],
            &["error.log-20251231.gz", "error.log-20260101", "error.log"],
            &["app.2026-01-31.2.log.gz", "app.2026-01-31.10.log", "app.2026-02-01.0.log", "app.log"],
            &["0.log.20260131-091500.gz", "0.log.20260131-101500", "0.log"],
            &["db-2026-01-31T09-15-00.123.log", "db-2026-01-31T10-15-00.000.log", "db.log"],
        ];
        for names in rotations {
            let current = names[names.len() - 1];
            assert!(names.iter().all(|name| rotation(name).0 == current), "{current}");
            assert!(names.iter().map(|name| rotation(name).1).is_sorted_by(|a, b| a < b), "{current}");
        }
    }

    #[test]
    fn other_numbers_belong_to_the_name() {
        for name in ["web-0.log", "kafka2.log", "10.0.0.1.log", "10.0.0.1", "port-2020.log", "2026-01-31.log"] {
            assert_eq!(rotation(name), (name.to_owned(), Age::Current));
        }
    }

    #[test]
    fn services_come_from_the_path() {
        let container = format!("/containers/{0}/{0}-json.log", "ab".repeat(32));
        for (path, expected) in [
            ("/var/log/auth.log.2.xz", "auth"),
            ("/var/log/error.log", "error"),
            ("/var/log/nginx/error.log", "nginx"),
            ("/var/log/postgresql/postgresql-15-main.log", "postgresql"),
            ("/var/log/pods/shop_cart-1_7f/cart/0.log", "cart"),
            ("/LogFiles/W3SVC1/u_ex260131.log", "W3SVC1"),
            ("/logs/shop-10.0.0.1", "shop-10.0.0.1"),
            ("/incident/orders.csv", "orders"),
            (&container, "abababababab"),
        ] {
            assert_eq!(service(Path::new(path)), expected);
        }
    }
}
