//! Runs the steps of a page in a terminal, in a temporary directory with links to the repository's `config`, `deploy` and `docs`.
//! Another loopback address takes the place of `127.0.0.1`, to avoid other servers on the machine.

use std::{
    env, fs,
    ops::Range,
    os::unix::fs::symlink,
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use skald_testkit::{Binaries, cluster::own_address};

use super::{
    examples::{Step, steps},
    output::agrees,
};
use crate::{root, tools};

/// Timeout for one page, which takes seconds unless something is broken.
const TIMEOUT: &str = "240s";

/// Printed after each step.
const MARK: &str = "=== end of step ===";

/// The folder and the address that the reader has.
const SHOWN_FOLDER: &str = "/srv/example";
const SHOWN_ADDRESS: &str = "127.0.0.1";

/// A command whose output is not the one in its page.
struct Difference {
    command: String,
    shown: Range<usize>,
    printed: String,
}

/// Runs the examples of `page`.
///
/// # Errors
/// If a command fails, or prints something else than the page shows.
pub fn check(page: &str) -> Result<()> {
    let describe = |Difference { command, shown, printed }| format!("\nline {}: $ {command}{printed}", shown.start);
    let report: String = differences(page)?.into_iter().map(describe).collect();
    ensure!(report.is_empty(), "these outputs differ; `cargo run -p skald-deploy-tests outputs` renews them:{report}");
    Ok(())
}

/// Returns `page` with new outputs in place of those that differ.
///
/// # Errors
/// If a command fails.
pub fn with_outputs(page: &str) -> Result<String> {
    let differences = differences(page)?;
    let mut lines: Vec<&str> = page.lines().collect();
    for Difference { shown, printed, .. } in differences.iter().rev() {
        lines.splice(shown.clone(), printed.trim_end().lines().map(str::trim_end));
    }
    Ok(lines.join("\n") + "\n")
}

fn differences(page: &str) -> Result<Vec<Difference>> {
    let steps = steps(page);
    let outputs = if steps.is_empty() { Vec::new() } else { run(&steps)? };
    let lines: Vec<&str> = page.lines().collect();
    let differing = steps.into_iter().zip(outputs).filter_map(|(step, printed)| {
        let shown = step.shown.filter(|shown| !agrees(&lines[shown.clone()].join("\n"), &printed))?;
        Some(Difference { command: step.commands, shown, printed })
    });
    Ok(differing.collect())
}

/// Returns the output of each step.
fn run(steps: &[Step]) -> Result<Vec<String>> {
    let temporary = tempfile::Builder::new().prefix("manual").tempdir()?;
    let folder = temporary.path().canonicalize()?;
    for shown in ["config", "deploy", "docs"] {
        symlink(root().canonicalize()?.join(shown), folder.join(shown))?;
    }
    let address = own_address().to_string();
    let commands: String = steps.iter().map(|step| format!("{}echo -n '{MARK}'\n", step.commands)).collect();
    fs::write(
        folder.join("page.sh"),
        [include_str!("servers.sh"), &commands].concat().replace(SHOWN_ADDRESS, &address),
    )?;

    let programs = Binaries::locate()?.all_in_one().parent().context("a folder")?.to_owned();
    let inherited = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths([programs, tools::folder()?].into_iter().chain(env::split_paths(&inherited)))?;
    let mut command = Command::new("timeout");
    command.args([TIMEOUT, "script", "--quiet", "--return", "--command", "exec bash page.sh", "/dev/null"]);
    command.current_dir(&folder).env("PATH", path).env("KUBECONFIG", "/nonexistent").stdin(Stdio::null());
    let output = command.output().context("timeout and script")?;

    let printed = String::from_utf8_lossy(&output.stdout).replace('\r', "");
    let printed = printed.replace(&address, SHOWN_ADDRESS).replace(&*folder.to_string_lossy(), SHOWN_FOLDER);
    let mut outputs: Vec<String> = printed.split(MARK).map(str::to_owned).collect();
    let last = outputs.pop().unwrap_or_default();
    let failed = steps.get(outputs.len()).map(|step| step.commands.as_str());
    ensure!(failed.is_none(), "{} in:\n{}--- printed:\n{last}", output.status, failed.unwrap_or_default());
    Ok(outputs)
}
