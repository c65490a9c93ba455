//! The role `query-scheduler` as a standalone program.

use std::process::ExitCode;

fn main() -> ExitCode {
    skald::run(&[skald::assemble::QUERY_SCHEDULER])
}
