//! Resource usage of a server process, read from `/proc`.

use std::{fs, path::Path};

use anyhow::{Context, Result};

/// Clock ticks per second in `/proc/<pid>/stat`; 100 on every Linux this runs on.
pub(crate) const TICKS_PER_SECOND: f64 = 100.0;

/// CPU seconds (user and system) of process `pid` so far.
pub(crate) fn cpu_seconds(pid: u32) -> Result<f64> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).with_context(|| format!("no process {pid}"))?;
    // The second field is the program name in parentheses and may contain spaces.
    let rest = text.rsplit(')').next().unwrap_or_default();
    let field = |n: usize| rest.split_whitespace().nth(n).and_then(|v| v.parse::<f64>().ok()).unwrap_or(0.0);
    Ok((field(11) + field(12)) / TICKS_PER_SECOND)
}

/// Current and peak resident memory of process `pid`, in MiB.
pub(crate) fn resident_mib(pid: u32) -> Result<(f64, f64)> {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).with_context(|| format!("no process {pid}"))?;
    let field = |name: &str| {
        let line = text.lines().find_map(|l| l.strip_prefix(name)).unwrap_or("0");
        line.split_whitespace().next().and_then(|v| v.parse::<f64>().ok()).unwrap_or(0.0) / 1024.0
    };
    Ok((field("VmRSS:"), field("VmHWM:")))
}

/// True if a thread of process `pid` runs or waits for a core or a disk, or if that cannot be told.
pub(crate) fn is_busy(pid: u32) -> bool {
    let Ok(threads) = fs::read_dir(format!("/proc/{pid}/task")) else { return true };
    threads.flatten().any(|thread| {
        let text = fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        // The state follows the name in parentheses.
        !text.rsplit(')').next().unwrap_or_default().trim_start().starts_with('S')
    })
}

/// Resets the peak resident memory of process `pid`.
pub(crate) fn reset_peak(pid: u32) -> Result<()> {
    let path = format!("/proc/{pid}/clear_refs");
    fs::write(&path, "5").with_context(|| path)
}

/// Counts the files below `folder` and their bytes.
pub(crate) fn stored(folder: &Path) -> Result<(u64, u64)> {
    let files = files(folder)?;
    Ok((files.len() as u64, files.iter().map(|(_, bytes)| bytes).sum()))
}

/// Lists the files below `folder`: their paths from there, and their bytes.
pub(crate) fn files(folder: &Path) -> Result<Vec<(String, u64)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        // The running server may have deleted the file.
        let Ok(meta) = entry.metadata() else { continue };
        if meta.is_dir() {
            found.extend(files(&entry.path())?.into_iter().map(|(path, bytes)| (format!("{name}/{path}"), bytes)));
        } else {
            found.push((name, meta.len()));
        }
    }
    Ok(found)
}
