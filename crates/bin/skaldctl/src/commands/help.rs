//! `completion` and `man`, which are made from the definition of the command line.

use std::{fs, io::Write, path::Path};

use anyhow::Context;
use clap_complete::Shell;

use crate::{error::mark_closed_output, parsing, terminal};

pub(crate) fn completion(shell: Shell) -> anyhow::Result<()> {
    // The generator panics if a write fails.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut parsing::definition(), "skaldctl", &mut script);
    Ok(terminal::stdout().write_all(&script).map_err(mark_closed_output)?)
}

pub(crate) fn manual(folder: &Path) -> anyhow::Result<()> {
    let written = fs::create_dir_all(folder).and_then(|()| clap_mangen::generate_to(parsing::definition(), folder));
    written.with_context(|| format!("cannot write to {}", folder.display()))
}
