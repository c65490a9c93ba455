//! Commands and options. Names and defaults match Loki's `logcli` wherever the meaning is the same, so that existing
//! scripts and habits keep working.

mod backup;
mod bucket;
mod compare;
mod copy;
mod delete;
mod explore;
mod import;
mod push;
mod query;
mod range;
mod rules;
mod server;
mod users;

use std::{path::PathBuf, time::Duration};

use clap::{Args, Parser, Subcommand};

use crate::values::{self, ColorChoice, Mode, Moment, TimestampFormat};
pub(crate) use backup::{
    BackupCommand, BackupCreateArgs, BackupListArgs, BackupPruneArgs, BackupRestoreArgs, RepositoryArgs,
};
pub(crate) use bucket::{
    BucketArgs, BucketCommand, CatalogCommand, CatalogInspectArgs, CompactArgs, DismissArgs, InspectArgs, RepairArgs,
    RewriteArgs, SegmentCommand, VerifyArgs,
};
pub(crate) use compare::CompareArgs;
pub(crate) use copy::CopyArgs;
pub(crate) use delete::{DeleteCommand, DeleteCreateArgs};
pub(crate) use explore::{
    ContrastArgs, DetectedFieldsArgs, FormatArgs, PatternsArgs, RefusalsArgs, SeriesArgs, StatsArgs, UsageArgs,
    VolumeArgs,
};
pub(crate) use import::{ImportCommand, ImportLokiArgs};
pub(crate) use push::{PushArgs, TryRulesArgs};
pub(crate) use query::{ExportArgs, InstantArgs, LabelsArgs, PartsArgs, QueryArgs, TailArgs};
pub(crate) use range::{RANGE_START, RangeArgs};
pub(crate) use rules::{RulesCommand, RulesListArgs, RulesNameArgs, RulesPullArgs, RulesSyncArgs};
pub(crate) use server::ServerArgs;
pub(crate) use users::{UserArgs, UsersAddArgs, UsersCommand, UsersTokenArgs};

/// Query, tail and push logs with Skald, or any server that implements Loki's HTTP API.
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
    /// Output format. default: readable text; raw: only the log lines; jsonl: one JSON object per log line or table row
    #[arg(long, short, global = true, value_enum, value_name = "MODE", default_value = "default")]
    pub(crate) output: Mode,
    /// Print only the results, without common labels, progress or summaries
    #[arg(long, short, global = true)]
    pub(crate) quiet: bool,
    /// Print the server's query statistics to stderr
    #[arg(long, global = true)]
    pub(crate) stats: bool,
    /// Run a log query over the lines of stdin, which have no labels, instead of querying a server
    #[arg(long, global = true)]
    pub(crate) stdin: bool,
    /// When to use colours; auto uses them on a terminal, unless NO_COLOR is set
    #[arg(long, alias = "colour", global = true, value_enum, value_name = "WHEN", default_value = "auto")]
    pub(crate) color: ColorChoice,
    /// Alias of --color=always, for compatibility with logcli
    #[arg(long, global = true, hide = true)]
    pub(crate) colored_output: bool,
    /// Print results as Loki's logcli does. If the program is installed as logcli, it also accepts all of logcli's
    /// flags
    #[arg(long, global = true)]
    pub(crate) logcli_output: bool,
    /// Ignores the login that `skaldctl login` has saved.
    #[arg(skip)]
    pub(crate) ignores_saved_login: bool,
    /// Timezone of printed times, and of times given without an offset: Local, UTC or a name like Europe/Oslo
    #[arg(long, short = 'z', global = true, value_name = "ZONE", default_value = "Local")]
    pub(crate) timezone: String,
    /// Timestamp format of the default output [default: RFC 3339 with milliseconds]
    #[arg(long, global = true, value_enum, value_name = "FORMAT")]
    pub(crate) output_timestamp_format: Option<TimestampFormat>,
    #[command(flatten)]
    pub(crate) server: ServerArgs,
}

/// A command.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Search for plain words, or run a LogQL query, over a time range
    Query(QueryArgs),
    /// Run a LogQL metric query at one instant
    InstantQuery(InstantArgs),
    /// Write all lines or samples of a query to stdout, as JSON lines, CSV or raw text
    Export(ExportArgs),
    /// Follow lines as they arrive
    Tail(TailArgs),
    /// List label names, or the values of one label
    Labels(LabelsArgs),
    /// List streams
    Series(SeriesArgs),
    /// Show how much data a selector or a search covers
    Stats(StatsArgs),
    /// Show the log volume in bytes by label
    Volume(VolumeArgs),
    /// Show the log volume over time, by default for each hour
    #[command(alias = "volume_range")]
    VolumeRange(VolumeArgs),
    /// List the fields detected in lines, or the values of one field
    DetectedFields(DetectedFieldsArgs),
    /// Show common patterns of lines, with the number of lines that match each
    Patterns(PatternsArgs),
    /// Compare lines with a baseline (other lines, or an earlier range), and show the label and field values that
    /// differ
    Contrast(ContrastArgs),
    /// Show bytes received, stored and read, and the patterns with the most bytes
    Usage(UsageArgs),
    /// Show the lines that were refused or dropped today and yesterday, and why
    Refusals(RefusalsArgs),
    /// Format a query canonically
    #[command(alias = "fmt")]
    Format(FormatArgs),
    /// Push log files, folders, archives or stdin
    Push(PushArgs),
    /// Write the example logs of Getting started as files; needs no server
    Example {
        /// A folder that does not exist yet
        folder: PathBuf,
    },
    /// Apply a configuration's ingestion rules to sample lines, and show the result; needs no server
    TryRules(TryRulesArgs),
    /// Create, list or cancel delete requests
    #[command(subcommand)]
    Delete(DeleteCommand),
    /// Replay the queries in Loki's log, Grafana dashboards or rule files against Loki and Skald, and compare the results
    Compare(CompareArgs),
    /// Copy lines to another tenant, or to any server with Loki's push API
    Copy(CopyArgs),
    /// Say what is wrong with the cluster, and list its processes
    ///
    /// The exit status is 3 if something fails, and 1 if the server gives no verdict. It is 0 also while processes start or
    /// stop. With -o jsonl, the first line has the verdict and its state: ok, changing or failing. The command needs the right
    /// operate.
    Status,
    /// Show the members of a ring
    Ring(RingArgs),
    /// Preview the effect of retention, or apply a pending change now
    #[command(subcommand)]
    Retention(RetentionCommand),
    /// Check whether a process is ready; exits with 0 or 1, for health checks and scripts
    Ready(ReadyArgs),
    /// Lint, test, list and upload alerting and recording rules
    #[command(subcommand)]
    Rules(RulesCommand),
    /// Verify, repair, compact or rewrite a bucket
    #[command(subcommand)]
    Bucket(BucketCommand),
    /// Inspect the catalog of a bucket
    #[command(subcommand)]
    Catalog(CatalogCommand),
    /// Inspect segment objects
    #[command(subcommand)]
    Segment(SegmentCommand),
    /// Back up a bucket, and restore from a backup
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Import the history of another log store
    #[command(subcommand)]
    Import(ImportCommand),
    /// Add, change or remove entries of the users file, or check the file
    #[command(subcommand)]
    Users(UsersCommand),
    /// Verify a token, or --username and a password, and save server and user for later commands; passwords are not
    /// saved
    Login,
    /// Remove the saved login
    Logout,
    /// Print a shell completion script
    Completion {
        /// For example: source <(skaldctl completion bash)
        shell: clap_complete::Shell,
    },
    /// Write the manual pages
    Man {
        /// For example /usr/local/share/man/man1
        folder: PathBuf,
    },
}

impl Command {
    /// The query and the range of a command that takes a plain search.
    pub(crate) fn search(&mut self) -> Option<(&mut String, RangeArgs)> {
        Some(match self {
            Self::Query(args) => (&mut args.query, args.range.clone()),
            Self::Export(args) => (&mut args.query, args.range.clone()),
            Self::DetectedFields(args) => (&mut args.query, args.range.clone()),
            Self::Patterns(args) => (&mut args.query, args.range.clone()),
            Self::Contrast(args) => (&mut args.query, args.range.clone()),
            Self::Stats(args) => (&mut args.matcher, args.range.clone()),
            Self::Tail(args) => {
                let to = Moment::BeforeNow(Duration::ZERO);
                (&mut args.query, RangeArgs { since: args.since, from: args.from.clone(), to })
            }
            _ => return None,
        })
    }
}

impl Cli {
    /// Returns true for commands whose requests need authentication.
    pub(crate) fn needs_user(&self) -> bool {
        if let Command::Import(ImportCommand::Loki(args)) = &self.command {
            return args.verify;
        }
        !self.global.stdin
            && !matches!(
                self.command,
                Command::Ready(_)
                    | Command::Rules(RulesCommand::Check(_) | RulesCommand::Test(_))
                    | Command::Bucket(BucketCommand::Verify(_) | BucketCommand::Repair(_) | BucketCommand::Dismiss(_))
                    | Command::TryRules(_)
                    | Command::Example { .. }
                    | Command::Catalog(_)
                    | Command::Segment(_)
                    | Command::Backup(_)
                    | Command::Users(_)
                    | Command::Completion { .. }
                    | Command::Man { .. }
            )
    }
}

/// Options for printing labels.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct OutputArgs {
    /// Print no labels
    #[arg(long)]
    pub(crate) no_labels: bool,
    /// Print the labels common to all lines with each line, too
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
pub(crate) struct RingArgs {
    /// Name of the ring: ingester, distributor, index-gateway, query-scheduler, compactor, ruler
    #[arg(long, value_name = "NAME", default_value = "ingester")]
    pub(crate) ring: String,
}

/// Subcommands of `retention`.
#[derive(Debug, Subcommand)]
pub(crate) enum RetentionCommand {
    /// Show how much data retention would remove from each tenant, without changing anything; needs a compactor
    Preview(RetentionPreviewArgs),
    /// Remove the lines that pending changes of retention hide, without waiting a day; needs a compactor
    Apply(RetentionApplyArgs),
}

#[derive(Debug, Args)]
pub(crate) struct RetentionApplyArgs {
    /// IDs of the changes, from `retention preview`
    #[arg(required = true, value_name = "CHANGE")]
    pub(crate) changes: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct RetentionPreviewArgs {
    /// Preview this far into the future, assuming that no more data arrives
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = values::parse_duration)]
    pub(crate) after: Duration,
}

#[derive(Debug, Args)]
pub(crate) struct ReadyArgs {
    /// Keep polling for this long while the process is not ready
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = values::parse_duration)]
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

    /// A job that the chart does not list gets no configuration, and would open a local folder instead of the bucket.
    #[test]
    fn the_chart_lists_the_commands_that_open_the_bucket() {
        let template = include_str!("../../../../deploy/helm/skald/templates/jobs.yaml");
        let opens_bucket = |command: &clap::Command| command.get_arguments().any(|arg| arg.get_id() == "object_prefix");
        for group in Cli::command().get_subcommands() {
            assert!(!opens_bucket(group), "{group}");
            for command in group.get_subcommands() {
                let quoted = format!("\"{group} {command}\"");
                assert_eq!(template.contains(&quoted), opens_bucket(command), "{quoted}");
            }
        }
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
            ("delete create {a=\"b\"} --since 1h", true),
            ("delete create {a=\"b\"} --from yesterday --to today", true),
            ("delete create {a=\"b\"} --to today", false),
            ("delete create {a=\"b\"}", false),
            ("copy {a=\"b\"} --target-org-id t --since 1h --unchecked", true),
            ("copy {a=\"b\"} --target-org-id t --to today", false),
            ("copy {a=\"b\"} --target-org-id t", false),
            ("format {a=\"b\"}", true),
            ("fmt", true),
            ("push -l a=b x.log y.log", true),
            ("push --labels a=b", true),
            ("push x.log", true),
            ("push --labels a x.log", false),
            ("ring --ring distributor", true),
            ("ready --wait 30s --timeout 5s", true),
            ("ready --wait soon", false),
            ("rules check a.yaml b.yaml", true),
            ("rules check", false),
            ("rules push a.yaml --namespace x --prune", true),
            ("rules list --namespace x", true),
            ("rules alerts --namespace x", true),
            ("rules mute A --for 2h --group g", true),
            ("rules mute A", false),
            ("rules unmute A --namespace x", true),
            ("segment inspect f --streams --verify", true),
            ("segment inspect seg/0/x --folder data/objects", true),
            ("segment inspect", false),
            ("bucket verify --quick --config.file c.yaml --config.expand-env", true),
            ("bucket verify --config.file c.yaml --folder x", false),
            ("bucket verify --config.expand-env", false),
            ("bucket verify --tenant a --quick", false),
            ("bucket repair --tenant a", false),
            ("bucket compact --wait --addr http://x:1", true),
            ("bucket rewrite --format 2 --from now-7d --mb-per-second 5", true),
            ("bucket rewrite --mb-per-second 0", false),
            ("bucket rewrite --format 3", false),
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
