//! Types and parsers of option values. They depend on no command.

mod labels;
mod time;

use clap::ValueEnum;

pub(crate) use labels::parse_labels;
pub(crate) use time::{Moment, TimestampFormat, parse_duration, parse_moment};

/// Output mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Mode {
    /// For people: time, the labels that differ, line.
    Default,
    /// Lines alone; metrics as the server's JSON.
    Raw,
    /// One JSON object a line.
    Jsonl,
}

/// Value of `--color`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ColorChoice {
    /// On a terminal, unless `NO_COLOR` is set.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}
