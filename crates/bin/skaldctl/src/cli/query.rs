//! Options of the commands that query lines, metrics and labels.

use std::{
    num::{NonZeroU64, NonZeroUsize},
    time::Duration,
};

use clap::Args;

use super::{OutputArgs, RangeArgs};
use crate::values::{self, Moment};

#[derive(Debug, Args)]
pub(crate) struct QueryArgs {
    /// For example 'timeout status:>=500', '{app="shop"} |= "error"' or 'sum by (app) (rate({app=~".+"}[5m]))'
    pub(crate) query: String,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
    /// Maximum number of lines to print; 0 for all
    #[arg(long, value_name = "N", default_value_t = 30)]
    pub(crate) limit: u64,
    /// Lines per request; at most the server's limit (5000 by default)
    #[arg(long, value_name = "N", default_value = "1000")]
    pub(crate) batch: NonZeroU64,
    /// Oldest lines first
    #[arg(long)]
    pub(crate) forward: bool,
    /// Also print N lines of its stream before and after each match
    #[arg(long, short = 'C', value_name = "N", conflicts_with_all = ["instant", "tail", "interval", "explain"])]
    pub(crate) context: Option<u32>,
    /// Also print N lines of its stream before each match
    #[arg(long, short = 'B', value_name = "N", conflicts_with_all = ["instant", "tail", "interval", "explain"])]
    pub(crate) before_context: Option<u32>,
    /// Also print N lines of its stream after each match
    #[arg(long, short = 'A', value_name = "N", conflicts_with_all = ["instant", "tail", "interval", "explain"])]
    pub(crate) after_context: Option<u32>,
    /// Time between the points of a metric query
    #[arg(long, value_name = "DURATION", value_parser = values::parse_duration)]
    pub(crate) step: Option<Duration>,
    /// Return only lines that are at least this far apart, across all streams
    #[arg(long, value_name = "DURATION", value_parser = values::parse_duration)]
    pub(crate) interval: Option<Duration>,
    /// Evaluate a metric query at one instant, --to
    #[arg(long, conflicts_with_all = ["forward", "step", "interval", "tail"])]
    pub(crate) instant: bool,
    /// Follow lines as they arrive, like the tail command
    #[arg(long, short = 't', alias = "follow", short_alias = 'f', conflicts_with_all = ["forward", "step", "interval"])]
    pub(crate) tail: bool,
    /// With --tail: seconds to wait for late lines, 0 to 5
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    pub(crate) delay_for: u64,
    /// Run the query once, and print its execution and cost instead of its result
    #[arg(long, conflicts_with = "tail")]
    pub(crate) explain: bool,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
    #[command(flatten)]
    pub(crate) parts: PartsArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ExportArgs {
    /// For example '{app="shop"} |= "error"'
    pub(crate) query: String,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
    /// Format; jsonl by default, csv with --columns unless --output is jsonl, raw with --output raw. Only csv changes values, to be safe for spreadsheets
    #[arg(long, value_parser = ["jsonl", "csv", "raw"])]
    pub(crate) format: Option<String>,
    /// Write only the time and these labels or fields, as csv or jsonl; "line" is the line
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub(crate) columns: Vec<String>,
    /// Newest lines first
    #[arg(long)]
    pub(crate) backward: bool,
    /// Time between the points of a metric query
    #[arg(long, value_name = "DURATION", value_parser = values::parse_duration)]
    pub(crate) step: Option<Duration>,
    /// Evaluate a metric query at one instant, --to
    #[arg(long, conflicts_with_all = ["step", "columns", "backward"])]
    pub(crate) instant: bool,
}

/// Options for reading a long range in parts.
#[derive(Debug, Args)]
#[command(next_help_heading = "Long ranges")]
pub(crate) struct PartsArgs {
    /// Number of parts to read concurrently; reading in parts prints all lines and ignores --limit
    #[arg(long, hide_short_help = true, value_name = "N", default_value = "1")]
    pub(crate) parallel_max_workers: NonZeroUsize,
    /// Length of a part; its lines must fit into memory
    #[arg(long, hide_short_help = true, value_name = "DURATION", default_value = "1h", value_parser = values::parse_duration)]
    pub(crate) parallel_duration: Duration,
    /// Write each part to PREFIX_<start>_<end>.part instead of printing it; skips parts whose file exists
    #[arg(long, hide_short_help = true, value_name = "PREFIX")]
    pub(crate) part_path_prefix: Option<String>,
    /// Also read parts whose file exists
    #[arg(long, hide_short_help = true)]
    pub(crate) overwrite_completed_parts: bool,
    /// Print the parts in order, and remove their files
    #[arg(long, hide_short_help = true)]
    pub(crate) merge_parts: bool,
    /// With --merge-parts: keep the files
    #[arg(long, hide_short_help = true)]
    pub(crate) keep_parts: bool,
}

impl PartsArgs {
    /// Returns true if the range is read in parts.
    pub(crate) fn is_enabled(&self) -> bool {
        self.parallel_max_workers.get() > 1 || self.part_path_prefix.is_some()
    }
}

#[derive(Debug, Args)]
pub(crate) struct InstantArgs {
    /// For example 'sum by (app) (count_over_time({app=~".+"}[5m]))'
    pub(crate) query: String,
    /// Time at which to evaluate the query
    #[arg(long, alias = "now", value_name = "TIME", default_value = "now", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) time: Moment,
    /// Maximum number of series, if the server applies the limit
    #[arg(long, value_name = "N", default_value_t = 30)]
    pub(crate) limit: u64,
    /// Print the query's execution and cost instead of its result
    #[arg(long)]
    pub(crate) explain: bool,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct TailArgs {
    /// For example '{app="shop"} |= "error"'
    pub(crate) query: String,
    /// Start this long ago, unless --from is given
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = values::parse_duration)]
    pub(crate) since: Duration,
    /// Start time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) from: Option<Moment>,
    /// Maximum number of earlier lines to print
    #[arg(long, value_name = "N", default_value_t = 30)]
    pub(crate) limit: u64,
    /// Seconds to wait for late lines, 0 to 5
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    pub(crate) delay_for: u64,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct LabelsArgs {
    /// List the values of this label instead of the label names
    pub(crate) name: Option<String>,
    /// Consider only matching streams, for example '{app="shop"}'
    #[arg(long, value_name = "SELECTOR")]
    pub(crate) query: Option<String>,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}
