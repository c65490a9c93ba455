//! Commands that ask a server what there is, and how to ask for it.

use std::time::Duration;

use clap::Args;

use super::RangeArgs;
use crate::time;

#[derive(Debug, Args)]
pub(crate) struct SeriesArgs {
    /// For example '{app="shop"}'; '{}' for all. Streams that match any of them are listed
    #[arg(required = true, value_name = "SELECTOR")]
    pub(crate) matchers: Vec<String>,
    /// Instead of streams, show how many values each label has
    #[arg(long)]
    pub(crate) analyze_labels: bool,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct StatsArgs {
    /// For example '{app="shop"}'
    #[arg(value_name = "SELECTOR")]
    pub(crate) matcher: String,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct VolumeArgs {
    /// For example '{app="shop"}'; '{}' for all
    #[arg(value_name = "SELECTOR")]
    pub(crate) matcher: String,
    /// Add up by the values of these labels, separated by commas [default: those of the selector]
    #[arg(long, alias = "targetLabels", value_name = "NAMES", value_delimiter = ',')]
    pub(crate) target_labels: Vec<String>,
    /// Add up by the names of labels instead of their values
    #[arg(long, alias = "aggregateByLabels")]
    pub(crate) aggregate_by_labels: bool,
    /// How many volumes to show at most, the largest ones
    #[arg(long, value_name = "N", default_value_t = 30)]
    pub(crate) limit: u64,
    /// Show the volumes of each step instead of those of the whole time
    #[arg(long, value_name = "DURATION", value_parser = time::parse_duration)]
    pub(crate) step: Option<Duration>,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DetectedFieldsArgs {
    /// For example '{app="shop"}'
    pub(crate) query: String,
    /// The field whose values to list; without it the fields are listed
    pub(crate) field: Option<String>,
    /// How many fields or values to list at most
    #[arg(long, value_name = "N", default_value_t = 1000)]
    pub(crate) limit: u64,
    /// How many of the newest lines are looked at in any case, however large the range
    #[arg(long, value_name = "N", default_value_t = 1000)]
    pub(crate) line_limit: u64,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct PatternsArgs {
    /// For example '{app="shop"}'
    pub(crate) query: String,
    /// How many patterns to show at most, those of most lines; 0 for all
    #[arg(long, value_name = "N", default_value_t = 30)]
    pub(crate) limit: usize,
    /// Compare with the range of the same length before: which patterns are new, which are gone
    #[arg(long)]
    pub(crate) compare: bool,
    /// Distance of the points in time for which jsonl has counts
    #[arg(long, value_name = "DURATION", value_parser = time::parse_duration)]
    pub(crate) step: Option<Duration>,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct FormatArgs {
    /// The query; - for stdin
    #[arg(default_value = "-")]
    pub(crate) query: String,
}
