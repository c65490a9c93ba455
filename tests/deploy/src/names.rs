//! The names that users' programs rely on: routes, settings, metrics and commands, with their parameters and flags.

use std::{collections::BTreeSet, path::Path, process::Command};

use anyhow::Result;
use skald_testkit::Binaries;

use crate::{http_api, monitoring, settings, tools};

/// The file with the names of the last release, one on each line.
pub const RELEASED: &str = "tests/deploy/released-names.txt";

/// Returns the names of this tree, each after its kind, as in `route GET /ready`.
///
/// # Errors
/// If the sources cannot be read, or `skaldctl` cannot be run.
pub fn all() -> Result<BTreeSet<String>> {
    let skaldctl = Binaries::locate()?.all_in_one().with_file_name("skaldctl");
    let server_flags = flags(skald_config::HELP).map(|flag| format!("skald {flag}"));
    let kinds = [
        ("route", http_api::routes()?),
        ("setting", settings::paths()?),
        ("metric", monitoring::names()?),
        ("command", server_flags.collect()),
        ("command", commands(&skaldctl, &["skaldctl"], &[])?),
    ];
    Ok(kinds.iter().flat_map(|(kind, names)| names.iter().map(move |name| format!("{kind} {name}"))).collect())
}

/// Returns the command `words` and those below it, alone and with each flag of their help that is not `inherited`.
fn commands(program: &Path, words: &[&str], inherited: &[&str]) -> Result<Vec<String>> {
    let mut command = Command::new(program);
    command.args(&words[1..]).arg("--help-all").env("COLUMNS", "1000");
    let help = tools::output(command)?;
    let flags = Vec::from_iter(flags(&help));

    let name = words.join(" ");
    let own_flags = flags.iter().filter(|flag| !inherited.contains(flag));
    let mut found = Vec::from_iter(own_flags.map(|flag| format!("{name} {flag}")));
    found.push(name);
    for subcommand in subcommands(&help).filter(|subcommand| *subcommand != "help") {
        found.extend(commands(program, &[words, &[subcommand]].concat(), &flags)?);
    }
    Ok(found)
}

fn subcommands(help: &str) -> impl Iterator<Item = &str> {
    let list = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let entries = list.map_while(|line| line.strip_prefix("  "));
    entries.filter_map(|entry| entry.split(' ').next()).filter(|name| !name.is_empty())
}

/// Returns the flags that begin the lines of `help`. Descriptions, which may name others, are indented further.
fn flags(help: &str) -> impl Iterator<Item = &str> {
    let entries = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
    let words = entries.flat_map(|line| line.trim_start().split(' ').take_while(|word| word.starts_with('-')));
    words.filter_map(|word| word.split([',', '[']).next())
}
