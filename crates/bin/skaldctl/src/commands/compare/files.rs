//! Reads the files of `compare`, and tells logs, dashboards and rule files apart by their content.

use std::{
    fs,
    ops::Range,
    path::{Path, PathBuf},
};

use anyhow::{Context, anyhow, ensure};
use skald_compare::{Dashboard, LokiLog, Query, rule_queries};
use skald_files::{Chunk, read_lines};

use crate::notes::{self, Notes};

/// A larger file can only be a log, and is not kept in memory.
const DASHBOARD_BYTES_MAX: usize = 64 << 20;

/// Limit on the depth of folders, which ends a circle of links.
const DEPTH_MAX: usize = 8;

/// The contents of the files that are no logs.
#[derive(Default)]
pub(super) struct Found {
    /// Each with the name of its file.
    pub(super) dashboards: Vec<(String, Dashboard)>,
    pub(super) rules: Vec<Query>,
}

/// Adds the queries of logs to `log`, and returns the dashboards, and the queries of rules for `range`.
///
/// # Errors
/// If a named file cannot be read or is of no known kind. In a folder, such a file gets a warning.
pub(super) fn read(
    paths: &[PathBuf],
    variables: &[(String, String)],
    range: &Range<i64>,
    log: &mut LokiLog,
    notes: Notes,
) -> anyhow::Result<Found> {
    let mut all = Found::default();
    for path in paths {
        let mut files = Vec::new();
        list(path, DEPTH_MAX, &mut files)?;
        for file in files {
            let name = if file == Path::new("-") { "stdin".to_owned() } else { file.display().to_string() };
            match read_file(&file, &name, variables, range, log, notes) {
                Ok(found) => {
                    all.dashboards.extend(found.dashboards);
                    all.rules.extend(found.rules);
                }
                Err(error) if file != *path => notes::print(&format!("warning: {error:#}")),
                Err(error) => return Err(error),
            }
        }
    }
    Ok(all)
}

/// Lists the files at or below `path` by name. Hidden ones are left out, such as the copies in a mounted ConfigMap.
fn list(path: &Path, depth: usize, files: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    if !path.is_dir() || depth == 0 {
        files.push(path.to_owned());
        return Ok(());
    }
    let entries = fs::read_dir(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let mut entries = entries.with_context(|| format!("cannot read {}", path.display()))?;
    entries.retain(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    entries.sort_by_key(fs::DirEntry::file_name);
    entries.iter().try_for_each(|entry| list(&entry.path(), depth - 1, files))
}

fn read_file(
    file: &Path,
    name: &str,
    variables: &[(String, String)],
    range: &Range<i64>,
    log: &mut LokiLog,
    notes: Notes,
) -> anyhow::Result<Found> {
    let (mut text, mut number, mut is_log) = (String::new(), 0, false);
    let add = |lines: Chunk| {
        for line in lines.iter().map(|line| String::from_utf8_lossy(line)) {
            // A carriage return also ends a line. Within a value, Loki escapes it.
            for record in line.trim_end().split('\r') {
                number += 1;
                is_log |= log.add(record, name, number);
            }
            if !is_log && text.len() <= DASHBOARD_BYTES_MAX {
                text.push_str(&line);
            }
        }
        Ok(())
    };
    read_lines(file, |note| notes.print(note), add)?;
    if is_log {
        return Ok(Found::default());
    }
    let neither = format!(
        "{name} is neither a Grafana dashboard, a rule file nor a Loki log with queries, which Loki logs at the \
         level info"
    );
    ensure!(text.len() <= DASHBOARD_BYTES_MAX, neither);
    let dashboards = Dashboard::read_all(&text, variables).map_err(|cause| anyhow!("{neither}: {cause}"))?;
    let rules = rule_queries(&text, range).map_err(|cause| anyhow!("{neither}: {cause}"))?;
    ensure!(!dashboards.is_empty() || !rules.is_empty(), neither);
    Ok(Found {
        dashboards: dashboards.into_iter().map(|dashboard| (name.to_owned(), dashboard)).collect(),
        rules: rules.into_iter().map(|rule| Query { origin: format!("{name}: {}", rule.origin), ..rule }).collect(),
    })
}
