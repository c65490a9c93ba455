//! The role `ingester` as a standalone program.

use std::process::ExitCode;

fn main() -> ExitCode {
    skald::run(&[skald::assemble::INGESTER])
}
