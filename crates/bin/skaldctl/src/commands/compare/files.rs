//! Reads the files of `compare`, and tells logs from dashboards by their content.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, anyhow, ensure};
use skald_compare::{Dashboard, LokiLog};
use skald_files::{Chunk, read_lines};

use crate::notes::{self, Notes};

/// A larger file can only be a log, and is not kept in memory.
const DASHBOARD_BYTES_MAX: usize = 64 << 20;

/// Limit on the depth of folders, which ends a circle of links.
const DEPTH_MAX: usize = 8;

/// Adds the queries of logs to `log`, and returns the dashboards with the names of their files.
///
/// # Errors
/// If a named file cannot be read or is of neither kind. In a folder, such a file gets a warning.
pub(super) fn read(
    paths: &[PathBuf],
    variables: &[(String, String)],
    log: &mut LokiLog,
    notes: Notes,
) -> anyhow::Result<Vec<(String, Dashboard)>> {
    let mut all = Vec::new();
    for path in paths {
        let mut files = Vec::new();
        list(path, DEPTH_MAX, &mut files)?;
        for file in files {
            let name = if file == Path::new("-") { "stdin".to_owned() } else { file.display().to_string() };
            match read_file(&file, &name, variables, log, notes) {
                Ok(dashboards) => all.extend(dashboards.into_iter().map(|dashboard| (name.clone(), dashboard))),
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
    log: &mut LokiLog,
    notes: Notes,
) -> anyhow::Result<Vec<Dashboard>> {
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
        return Ok(Vec::new());
    }
    let neither =
        format!("{name} is neither a Grafana dashboard nor a Loki log with queries, which Loki logs at the level info");
    ensure!(text.len() <= DASHBOARD_BYTES_MAX, neither);
    let dashboards = Dashboard::read_all(&text, variables).map_err(|cause| anyhow!("{neither}: {cause}"))?;
    ensure!(!dashboards.is_empty(), neither);
    Ok(dashboards)
}
