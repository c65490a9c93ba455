//! Finds the files below a folder, and groups them into streams by their paths.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashSet},
    fs, io,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

/// The values of a stream's labels. They have only letters, digits and `._-/`, so they need no escapes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::peers) struct Names {
    /// The first part of the path.
    pub(in crate::peers) kind: String,
    /// The name of the folder that holds the file, or the file's own if it lies at the top.
    pub(in crate::peers) service: String,
    /// The path without the marks of rotation.
    pub(in crate::peers) file: String,
}

/// The place of a file in its rotation, oldest first.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Age {
    /// `access.log.2`
    Numbered(Reverse<u64>),
    /// `access.log-20260131` or `app.2026-01-31.4.log`, with the numbers of the date and any that follow.
    Dated(Vec<u64>),
    Current,
}

impl Names {
    /// Names the stream of the file at `path`, which is relative to the folder.
    pub(in crate::peers) fn of(path: &Path) -> Self {
        let plain = |c: char| if c.is_alphanumeric() || "._-".contains(c) { c } else { '_' };
        let mut parts: Vec<String> =
            path.iter().map(|part| part.to_string_lossy().chars().map(plain).collect()).collect();
        let (name, _) = rotation(&parts.pop().unwrap_or_default());
        let kind = parts.first().unwrap_or(&name).clone();
        let service = parts.last().unwrap_or(&name).clone();
        parts.push(name);
        Self { kind, service, file: parts.join("/") }
    }
}

/// Returns the files of each stream, oldest first. Hidden names are left out. Links are followed, and a file that has
/// several paths counts once.
pub(super) fn find(root: &Path, notes: &mut Vec<String>) -> Result<BTreeMap<Names, Vec<PathBuf>>> {
    let unreadable = || format!("--folder: cannot read the folder {}", root.display());
    let mut seen = HashSet::from([fs::canonicalize(root).with_context(unreadable)?]);
    let mut pending = children(root).with_context(unreadable)?;
    let mut streams: BTreeMap<Names, Vec<PathBuf>> = BTreeMap::new();
    while let Some(path) = pending.pop() {
        let found = match fs::canonicalize(&path).map(|target| seen.insert(target)) {
            Ok(true) if path.is_dir() => children(&path),
            Ok(true) if path.is_file() => {
                streams.entry(Names::of(path.strip_prefix(root)?)).or_default().push(path);
                continue;
            }
            Ok(_) => continue,
            Err(error) => Err(error),
        };
        match found {
            Ok(children) => pending.extend(children),
            Err(error) => notes.push(format!("{} is left out: {error}", path.display())),
        }
    }
    for paths in streams.values_mut() {
        paths.sort_by_cached_key(|path| rotation(&path.file_name().unwrap_or_default().to_string_lossy()).1);
    }
    Ok(streams)
}

/// Lists a folder backwards, so that a stack gives its entries in order.
fn children(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if !entry.file_name().as_encoded_bytes().starts_with(b".") {
            paths.push(entry.path());
        }
    }
    paths.sort();
    paths.reverse();
    Ok(paths)
}

/// Splits a file's name into the name that it had before its rotation, and its age.
fn rotation(name: &str) -> (String, Age) {
    let name = name.strip_suffix(".gz").unwrap_or(name);
    let mut separators = name.match_indices(['.', '-', '_']).map(|(at, _)| at);
    if let Some(start) = separators.find(|&at| at > 0 && begins_with_date(&name[at + 1..])) {
        let tail = &name[start..];
        let length = tail.find(|c: char| !c.is_ascii_digit() && !"._-T".contains(c)).unwrap_or(tail.len());
        let stamp = tail[..length].trim_end_matches(|c: char| !c.is_ascii_digit());
        let numbers = stamp.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok());
        return (format!("{}{}", &name[..start], &tail[stamp.len()..]), Age::Dated(numbers.collect()));
    }
    match name.rsplit_once('.').map(|(stem, number)| (stem, number.parse())) {
        Some((stem, Ok(number))) => (stem.to_owned(), Age::Numbered(Reverse(number))),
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
        let rotations: [&[&str]; 5] = [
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
        for name in ["web-0.log", "kafka2.log", "10.0.0.1.log", "port-2020.log", "2026-01-31.log"] {
            assert_eq!(rotation(name), (name.to_owned(), Age::Current));
        }
    }

    #[test]
    fn labels_come_from_the_path() {
        let cases = [
            ("auth.log.1", ["auth.log", "auth.log", "auth.log"]),
            ("nginx/error.log", ["nginx", "nginx", "nginx/error.log"]),
            ("pods/shop/my cart/0.log", ["pods", "my_cart", "pods/shop/my_cart/0.log"]),
        ];
        for (path, expected) in cases {
            let Names { kind, service, file } = Names::of(Path::new(path));
            assert_eq!([kind, service, file], expected);
        }
    }
}
