//! The role `ruler` as a standalone program.

use std::process::ExitCode;

fn main() -> ExitCode {
    skald::run(&[skald::assemble::RULER])
}
