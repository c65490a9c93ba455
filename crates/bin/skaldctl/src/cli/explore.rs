//! Options of the commands that explore streams, fields and patterns, and of `format`.

use std::time::Duration;

use clap::Args;

use super::RangeArgs;
use crate::values;

#[derive(Debug, Args)]
pub(crate) struct SeriesArgs {
    /// For example '{app="shop"}'; '{}' for all. Streams that match any of them are listed
    #[arg(required = true, value_name = "SELECTOR")]
    pub(crate) matchers: Vec<String>,
    /// Show the cardinality (number of values) of each label instead of the streams
    #[arg(long)]
    pub(crate) analyze_labels: bool,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct StatsArgs {
    /// For example '{app="shop"}', or a plain search
    #[arg(value_name = "QUERY")]
    pub(crate) matcher: String,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct VolumeArgs {
    /// For example '{app="shop"}'; '{}' for all
    #[arg(value_name = "SELECTOR")]
    pub(crate) matcher: String,
    /// Group by the values of these labels, separated by commas [default: the labels of the selector]
    #[arg(long, alias = "targetLabels", value_name = "NAMES", value_delimiter = ',')]
    pub(crate) target_labels: Vec<String>,
    /// Group by label names instead of values
    #[arg(long, alias = "aggregateByLabels")]
    pub(crate) aggregate_by_labels: bool,
    /// Maximum number of volumes to show, largest first
    #[arg(long, value_name = "N", default_value_t = 30)]
    pub(crate) limit: u64,
    /// Show volumes per step instead of for the whole range
    #[arg(long, value_name = "DURATION", value_parser = values::parse_duration)]
    pub(crate) step: Option<Duration>,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DetectedFieldsArgs {
    /// For example '{app="shop"}'
    pub(crate) query: String,
    /// List the values of this field instead of the fields
    pub(crate) field: Option<String>,
    /// Maximum number of fields or values to list
    #[arg(long, value_name = "N", default_value_t = 1000)]
    pub(crate) limit: u64,
    /// Number of newest lines that are always examined, however large the range
    #[arg(long, value_name = "N", default_value_t = 1000)]
    pub(crate) line_limit: u64,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct PatternsArgs {
    /// For example '{app="shop"}'
    pub(crate) query: String,
    /// Maximum number of patterns to show, most frequent first; 0 for all
    #[arg(long, value_name = "N", default_value_t = 30)]
    pub(crate) limit: usize,
    /// Compare with the preceding range of the same length, to show new and vanished patterns
    #[arg(long)]
    pub(crate) compare: bool,
    /// Interval between the counts in the jsonl output
    #[arg(long, value_name = "DURATION", value_parser = values::parse_duration)]
    pub(crate) step: Option<Duration>,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ContrastArgs {
    /// For example '{app="shop"}'. Without --where and --against, its most frequent values are listed
    pub(crate) query: String,
    /// Compare the lines that pass these filters with the others, for example 'status>=500' or '|= "timeout"'
    #[arg(long = "where", value_name = "FILTERS")]
    pub(crate) condition: Option<String>,
    /// Compare with the same range this much earlier, for example 7d. With 'services', compare with the other lines of the
    /// services that the lines come from
    #[arg(long, value_name = "DURATION", value_parser = parse_baseline, conflicts_with = "condition")]
    pub(crate) against: Option<String>,
    /// Also compare templates of values, ranges of numbers, messages and syslog headers, and list likely causes first, as the
    /// web UI does
    #[arg(long)]
    pub(crate) deep: bool,
    /// Maximum number of values to show, largest difference first; at most 1000
    #[arg(long, value_name = "N", default_value_t = 20)]
    pub(crate) limit: u64,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

fn parse_baseline(text: &str) -> Result<String, String> {
    if text == "services" {
        Ok(text.to_owned())
    } else {
        Ok(format!("{}ms", values::parse_duration(text)?.as_millis()))
    }
}

#[derive(Debug, Args)]
pub(crate) struct UsageArgs {
    /// For example '{env="prod"}' [default: all streams]
    pub(crate) selector: Option<String>,
    /// Group by these labels, separated by commas
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub(crate) by: Vec<String>,
    /// Show one row for every tenant of the cluster. Needs the permission `operate`
    #[arg(long, conflicts_with_all = ["selector", "by"])]
    pub(crate) all_tenants: bool,
    /// Maximum number of rows, largest first
    #[arg(long, value_name = "N", default_value_t = 30)]
    pub(crate) limit: u64,
    /// Number of patterns to show, each with an ingestion rule that would drop it; 0 for none
    #[arg(long, value_name = "N", default_value_t = 5)]
    pub(crate) patterns: u64,
    /// Add samples at this interval to the jsonl output
    #[arg(long, value_name = "DURATION", value_parser = values::parse_duration)]
    pub(crate) step: Option<Duration>,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
#[command(mut_arg("since", |since| since.default_value("24h")))]
pub(crate) struct RefusalsArgs {
    /// For example '{namespace="shop"}' [default: all streams]
    pub(crate) selector: Option<String>,
    /// Show every tenant, without labels, and the pushes that were refused for their credentials or tenant. Needs the
    /// permission `operate`
    #[arg(long, conflicts_with = "selector")]
    pub(crate) all_tenants: bool,
    /// Maximum number of rows, largest first
    #[arg(long, value_name = "N", default_value_t = 30)]
    pub(crate) limit: u64,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}

#[derive(Debug, Args)]
pub(crate) struct FormatArgs {
    /// The query; - for stdin
    #[arg(default_value = "-")]
    pub(crate) query: String,
}
