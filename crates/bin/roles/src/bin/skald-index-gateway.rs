//! The role `index-gateway` as a standalone program.

use std::process::ExitCode;

fn main() -> ExitCode {
    skald::run(&[skald::assemble::INDEX_GATEWAY])
}
