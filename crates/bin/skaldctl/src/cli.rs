//! What a user can type. Names and defaults are those of Loki's `logcli` wherever the meaning is the
//! same, so that scripts and fingers keep working.

mod ask;
mod bucket;
mod explore;
mod rules;
mod server;
mod users;

use std::{path::PathBuf, time::Duration};

use clap::{Args, Parser, Subcommand};
use skald_model::Labels;

use crate::{
    labels, output,
    session::ColorChoice,
    time::{self, Moment},
};
pub(crate) use ask::{InstantArgs, LabelsArgs, PartsArgs, QueryArgs, TailArgs};
pub(crate) use bucket::{
    BucketArgs, BucketCommand, CatalogCommand, CatalogInspectArgs, CompactArgs, InspectArgs, SegmentCommand, VerifyArgs,
};
pub(crate) use explore::{DetectedFieldsArgs, FormatArgs, PatternsArgs, SeriesArgs, StatsArgs, VolumeArgs};
pub(crate) use rules::{RulesCommand, RulesListArgs, RulesPullArgs, RulesSyncArgs};
pub(crate) use server::ServerArgs;
pub(crate) use users::{UsersAddArgs, UsersCommand};

/// Ask, follow and feed Skald, or any server that speaks Loki's HTTP API.
#[derive(Debug, Parser)]
#[command(name = "skaldctl", version, max_term_width = 100)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Options of every command.
#[derive(Debug, Args)]
#[command(next_help_heading = "Global options")]
pub(crate) struct Global {
    /// default: for people; raw: the lines alone; jsonl: one JSON object a line
    #[arg(long, short, global = true, value_enum, value_name = "MODE", default_value = "default")]
    pub(crate) output: output::Mode,
    /// Print results only: no common labels, progress or summaries
    #[arg(long, short, global = true)]
    pub(crate) quiet: bool,
    /// Print the server's statistics of queries to stderr
    #[arg(long, global = true)]
    pub(crate) stats: bool,
    /// Run a log query over the lines of stdin, which have no labels, instead of asking a server
    #[arg(long, global = true)]
    pub(crate) stdin: bool,
    /// When to colour; auto is on a terminal, unless NO_COLOR is set
    #[arg(long, alias = "colour", global = true, value_enum, value_name = "WHEN", default_value = "auto")]
    pub(crate) color: ColorChoice,
    /// The name that logcli has for --color=always
    #[arg(long, global = true, hide = true)]
    pub(crate) colored_output: bool,
    /// Timezone of printed times, and of times given without an offset: Local, UTC or a name like Europe/Oslo
    #[arg(long, short = 'z', global = true, value_name = "ZONE", default_value = "Local")]
    pub(crate) timezone: String,
    /// How the default output writes the time of a line [default: RFC 3339 with milliseconds]
    #[arg(long, global = true, value_enum, value_name = "FORMAT")]
    pub(crate) output_timestamp_format: Option<time::Format>,
    #[command(flatten)]
    pub(crate) server: ServerArgs,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a LogQL query over a time range
    Query(QueryArgs),
    /// Run a LogQL metric query at one instant
    InstantQuery(InstantArgs),
    /// Follow lines as they arrive
    Tail(TailArgs),
    /// List label names, or the values of one label
    Labels(LabelsArgs),
    /// List streams
    Series(SeriesArgs),
    /// Show how much data a selector covers
    Stats(StatsArgs),
    /// Show how many bytes of lines there are by label
    Volume(VolumeArgs),
    /// List the fields that lines have, or the values of one
    DetectedFields(DetectedFieldsArgs),
    /// Show what lines have in common, and how many each pattern finds
    Patterns(PatternsArgs),
    /// Lay out a query in its canonical form
    #[command(alias = "fmt")]
    Format(FormatArgs),
    /// Send the lines of files or stdin, each stamped with the current time; gzip, zstd, bzip2 and UTF-16 are read as well
    Push(PushArgs),
    /// Show the members of a ring
    Ring(RingArgs),
    /// See what retention periods remove
    #[command(subcommand)]
    Retention(RetentionCommand),
    /// Ask one process whether it is ready; exits with 0 or 1, for health checks and scripts
    Ready(ReadyArgs),
    /// Check, test, show and send alerting and recording rules
    #[command(subcommand)]
    Rules(RulesCommand),
    /// Check a bucket, or have what it holds merged
    #[command(subcommand)]
    Bucket(BucketCommand),
    /// Look into the catalog of a bucket
    #[command(subcommand)]
    Catalog(CatalogCommand),
    /// Look into segment objects
    #[command(subcommand)]
    Segment(SegmentCommand),
    /// Make entries of the users file, and check one
    #[command(subcommand)]
    Users(UsersCommand),
    /// Try a token, or --username with a password, and keep server and user for later commands; a password is not kept
    Login,
    /// Forget what `login` has kept
    Logout,
}

impl Cli {
    /// True when the command asks a server for something that only users get.
    pub(crate) fn needs_user(&self) -> bool {
        !self.global.stdin
            && !matches!(
                self.command,
                Command::Ready(_)
                    | Command::Rules(RulesCommand::Check(_) | RulesCommand::Test(_))
                    | Command::Bucket(BucketCommand::Verify(_))
                    | Command::Catalog(_)
                    | Command::Segment(_)
                    | Command::Users(_)
            )
    }
}

/// A time range. Times are RFC 3339, a date, `now`, `now-15m`, or a Unix time in s, ms, µs or ns.
#[derive(Debug, Clone, Args)]
pub(crate) struct RangeArgs {
    /// How far back to look from the end, unless --from is given
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = time::parse_duration)]
    pub(crate) since: Duration,
    /// First instant, for example 2024-01-31T10:00:00Z, now-15m or a Unix time in s, ms, µs or ns
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = time::parse_moment)]
    pub(crate) from: Option<Moment>,
    /// Instant at which to stop, not included
    #[arg(long, value_name = "TIME", default_value = "now", allow_hyphen_values = true, value_parser = time::parse_moment)]
    pub(crate) to: Moment,
}

/// How results look.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct OutputArgs {
    /// Print no labels
    #[arg(long)]
    pub(crate) no_labels: bool,
    /// Print with each line also the labels that all lines have
    #[arg(long)]
    pub(crate) include_common_labels: bool,
    /// Print only these labels; may be given more than once
    #[arg(long = "include-label", value_name = "NAME")]
    pub(crate) include_labels: Vec<String>,
    /// Do not print these labels; may be given more than once
    #[arg(long = "exclude-label", value_name = "NAME")]
    pub(crate) exclude_labels: Vec<String>,
    /// Pad labels to at least this many characters
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(crate) labels_length: usize,
}

#[derive(Debug, Args)]
pub(crate) struct PushArgs {
    /// Labels of the stream: app=shop,env=prod or '{app="shop"}'
    #[arg(long, short, value_name = "LABELS", value_parser = labels::parse_labels)]
    pub(crate) labels: Labels,
    /// What to send; - for stdin
    #[arg(default_value = "-", value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct RingArgs {
    /// Which ring: ingester, distributor, index-gateway, query-scheduler, compactor, ruler
    #[arg(long, value_name = "NAME", default_value = "ingester")]
    pub(crate) ring: String,
}

/// What to do about retention.
#[derive(Debug, Subcommand)]
pub(crate) enum RetentionCommand {
    /// Show per tenant how much its retention periods would remove, and change nothing; asks a compactor
    Preview(RetentionPreviewArgs),
}

#[derive(Debug, Args)]
pub(crate) struct RetentionPreviewArgs {
    /// Look ahead: what will have gone after this time, if nothing more came in
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = time::parse_duration)]
    pub(crate) after: Duration,
}

#[derive(Debug, Args)]
pub(crate) struct ReadyArgs {
    /// How long to go on asking while the answer is no
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = time::parse_duration)]
    pub(crate) wait: Duration,
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn definition_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn usage() {
        let cases: &[(&str, bool)] = &[
            ("query {a=\"b\"} --since 5m --limit 10 --forward -o raw", true),
            ("query {a=\"b\"} --from now-1h --to 1700000000 --batch 10", true),
            ("query {a=\"b\"} --since 5m --from now-1h", true),
            ("-o raw --stats query {a=\"b\"} --colored-output", true),
            ("query -f {a=\"b\"} --delay-for 2 --include-common-labels", true),
            ("query {a=\"b\"} --batch 0", false),
            ("query {a=\"b\"} --since soon", false),
            ("query {a=\"b\"} --instant --forward", false),
            ("query -t {a=\"b\"} --limit 5", true),
            ("--addr http://x:1 --org-id t query x", true),
            ("query x --addr http://x:1 --header A:b --header C:d", true),
            ("query", false),
            ("instant-query x --now 1700000000", true),
            ("tail {a=\"b\"} --delay-for 2", true),
            ("labels", true),
            ("labels app --query {a=\"b\"}", true),
            ("series", false),
            ("series {} --analyze-labels", true),
            ("volume {a=\"b\"} --target-labels a,b --limit 5 --step 1m", true),
            ("volume {a=\"b\"} --targetLabels a --aggregateByLabels", true),
            ("volume", false),
            ("detected-fields {a=\"b\"} --line-limit 50", true),
            ("detected-fields {a=\"b\"} level --limit 5", true),
            ("patterns {a=\"b\"} --since 5m --step 10s --limit 0", true),
            ("format {a=\"b\"}", true),
            ("fmt", true),
            ("push -l a=b x.log y.log", true),
            ("push --labels a=b", true),
            ("push x.log", false),
            ("push --labels a x.log", false),
            ("ring --ring distributor", true),
            ("ready --wait 30s --timeout 5s", true),
            ("ready --wait soon", false),
            ("rules check a.yaml b.yaml", true),
            ("rules check", false),
            ("rules push a.yaml --namespace x --prune", true),
            ("rules list --namespace x", true),
            ("segment inspect f --streams --verify", true),
            ("segment inspect seg/0/x --folder data/objects", true),
            ("segment inspect", false),
            ("bucket verify --quick --config.file c.yaml --config.expand-env", true),
            ("bucket verify --config.file c.yaml --folder x", false),
            ("bucket verify --config.expand-env", false),
            ("bucket compact --wait --addr http://x:1", true),
            ("catalog inspect", true),
            ("catalog inspect cat/0/r/fffffffffffffffe --folder x", true),
            ("wat", false),
        ];
        for (text, ok) in cases {
            let parsed = Cli::try_parse_from(format!("skaldctl {text}").split(' '));
            assert_eq!(parsed.is_ok(), *ok, "{text}: {:?}", parsed.err().map(|e| e.to_string()));
        }
    }
}
