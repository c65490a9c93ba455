//! Extracts and runs the commands in the pages of `docs/`.
//!
//! All `sh test` blocks of a page run as one script, in a temporary directory with links to the repository's `config`,
//! `deploy` and `docs`. The script replaces `127.0.0.1` with another loopback address, to avoid other servers on the
//! machine. Plain `sh` blocks need Docker or a cluster, so tests only check the names in them.

use std::{
    fs,
    net::Ipv4Addr,
    os::unix::{fs::symlink, process::CommandExt},
    path::PathBuf,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use crate::root;

/// Timeout for the script of one page, which takes seconds unless something is broken.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(240);

/// Start of every script. Tests must not depend on how full the host's disk is.
const PREAMBLE: &str = "set -euo pipefail\nshopt -s expand_aliases\n\
                        alias skald='skald -ingester.wal.disk_full_threshold=1'\n";

/// Interval between checks whether the script has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns the paths of the pages directly in `docs/`, which excludes the format pages.
///
/// # Errors
/// If the directory cannot be read.
pub fn names() -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(root().join("docs")).context("docs")? {
        let name = entry.context("docs")?.file_name().to_string_lossy().into_owned();
        if name.ends_with(".md") {
            names.push(format!("docs/{name}"));
        }
    }
    names.sort();
    Ok(names)
}

/// A block of commands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// Whether tests run it.
    pub runs: bool,
    /// The commands.
    pub text: String,
}

/// The `sh` blocks of a page.
pub fn blocks(page: &str) -> Vec<Block> {
    let mut out = Vec::new();
    let mut open: Option<Block> = None;
    let mut other = false;
    for line in page.lines() {
        match (line.trim_start().strip_prefix("```"), open.take()) {
            (Some(_), Some(block)) => out.push(block),
            (Some(_), None) if other => other = false,
            (Some(info), None) => match info.trim() {
                "sh" => open = Some(Block { runs: false, text: String::new() }),
                "sh test" => open = Some(Block { runs: true, text: String::new() }),
                _ => other = true,
            },
            (None, Some(block)) => open = Some(Block { text: format!("{}{line}\n", block.text), ..block }),
            (None, None) => {}
        }
    }
    out
}

/// Splits a block into commands, joining continued lines and skipping comments.
pub fn commands(text: &str) -> Vec<String> {
    let joined = text.replace("\\\n", " ");
    let lines = joined.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

/// Runs the `sh test` blocks of `page` and returns their output. `path` is prepended to `PATH`.
///
/// # Errors
/// If a command fails or the script times out. The error includes the output.
pub fn run(page: &str, path: &[PathBuf], address: Ipv4Addr) -> Result<String> {
    let folder = tempfile::tempdir().context("a folder")?;
    for shown in ["config", "deploy", "docs"] {
        symlink(root().canonicalize()?.join(shown), folder.path().join(shown)).context("a link")?;
    }
    let text: String = blocks(page).into_iter().filter(|block| block.runs).map(|block| block.text).collect();
    // Inline the sourced script, so that its address is replaced too.
    let text = text.replace(". docs/start.sh\n", &crate::read("docs/start.sh")?);
    let script = format!("{PREAMBLE}{}", text.replace("127.0.0.1", &address.to_string()));
    let inherited = std::env::var_os("PATH").unwrap_or_default();
    let path = std::env::join_paths(path.iter().cloned().chain(std::env::split_paths(&inherited))).context("PATH")?;

    let printed = folder.path().join("printed");
    let file = fs::File::create(&printed).context("a file")?;
    let mut command = Command::new("bash");
    command.args(["-c", &script]).current_dir(folder.path()).env("PATH", path).env("KUBECONFIG", "/nonexistent");
    command.stdin(Stdio::null()).stdout(file.try_clone().context("a file")?).stderr(file).process_group(0);
    let mut child = command.spawn().context("bash")?;
    let start = Instant::now();
    let ended = loop {
        match child.try_wait().context("waiting for bash")? {
            Some(status) => break Some(status),
            None if start.elapsed() > SCRIPT_TIMEOUT => break None,
            None => std::thread::sleep(POLL_INTERVAL),
        }
    };
    // Kill the process group to stop any background processes. This fails if there are none.
    let _ = Command::new("kill").args(["-KILL", "--", &format!("-{}", child.id())]).stderr(Stdio::null()).status();
    if ended.is_none() {
        child.wait().context("waiting for bash")?;
    }
    let printed = fs::read_to_string(&printed).context("what the page printed")?;
    let succeeded = ended.is_some_and(|status| status.success());
    ensure!(succeeded, "ended with {ended:?} after {:?}\n{script}\n--- printed:\n{printed}", start.elapsed());
    Ok(printed)
}

#[cfg(test)]
mod tests {
    use super::{Block, blocks, commands, run};

    #[test]
    fn reads_blocks() {
        let page = "```sh test\na \\\n  b # c\n# d\n```\n```yaml\nx: y\n```\n  ```sh\n  e\n  ```\n```\nsh\n```\n";
        let block = |runs, text: &str| Block { runs, text: text.to_owned() };
        assert_eq!(blocks(page), [block(true, "a \\\n  b # c\n# d\n"), block(false, "  e\n")]);
        assert_eq!(commands("a \\\n  b\n\n# d\n  e  f\n"), ["a b", "e f"]);
    }

    #[test]
    fn runs_marked_blocks_and_kills_leftovers() {
        let page = "```sh test\nsleep 600 &\necho 127.0.0.1; ls config > /dev/null\n```\n```sh\nfalse\n```\n";
        let address = std::net::Ipv4Addr::new(127, 1, 2, 3);
        assert_eq!(run(page, &[], address).unwrap(), "127.1.2.3\n");
        let error = run("```sh test\necho said; false; echo not\n```\n", &[], address).unwrap_err().to_string();
        assert!(error.ends_with("--- printed:\nsaid\n"), "{error}");
    }
}
