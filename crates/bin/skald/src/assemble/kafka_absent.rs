//! The role `kafka` in a build without its feature.

use anyhow::{Result, bail};
use skald_config::Config;

use crate::process::Process;

pub(super) fn verify(_: &Config) -> Result<()> {
    bail!(
        "this build lacks the role kafka, which -target=kafka and kafka.topics need: use a released package or image, \
         or build with `cargo build --release --features kafka`"
    )
}

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    verify(&process.shared.config)
}
