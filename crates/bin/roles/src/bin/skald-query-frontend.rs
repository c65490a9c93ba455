//! The role `query-frontend` as a standalone program.

use std::process::ExitCode;

fn main() -> ExitCode {
    skald::run(&[skald::assemble::QUERY_FRONTEND])
}
