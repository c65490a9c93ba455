//! The role `kafka` as a standalone program. It needs the feature `skald/kafka`.

use std::process::ExitCode;

fn main() -> ExitCode {
    skald::run(&[skald::assemble::KAFKA])
}
