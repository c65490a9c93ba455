//! `cargo xtask pictures`: builds `skald` and runs `skald-pictures`, which belongs to the tests of the web UI.

use std::{path::Path, process::Command};

use anyhow::Result;

use crate::{
    cargo::{BINARIES, TESTED, binaries, cargo},
    page_tools,
    system::succeed,
};

pub(crate) fn take(root: &Path) -> Result<()> {
    page_tools::ensure(root)?;
    succeed(cargo(&["build", "--bins"]).args(TESTED))?;
    let folder = binaries("debug")?;
    succeed(Command::new(folder.join("skald-pictures")).env(BINARIES, &folder))
}
