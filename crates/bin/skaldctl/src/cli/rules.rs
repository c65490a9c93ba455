//! Options of `rules`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// Subcommands of `rules`.
#[derive(Debug, Subcommand)]
pub(crate) enum RulesCommand {
    /// Check rule files for errors
    Check(RulesFilesArgs),
    /// Run rule tests like `promtool test rules`, with log lines as input and alerts as output
    Test(RulesFilesArgs),
    /// Show a server's rules and their state
    List(RulesListArgs),
    /// Show the pending and firing alerts, with their labels and annotations
    Alerts(RulesListArgs),
    /// Keep a rule's alerts from the webhook for a time; Alertmanager still gets them
    Mute(RulesMuteArgs),
    /// End the mute of a rule
    Unmute(RulesNameArgs),
    /// Show the groups of rule files that are missing or different on a server
    Diff(RulesSyncArgs),
    /// Apply the changes shown by `diff`
    Push(RulesSyncArgs),
    /// Download the rules of a Loki or Skald server into files for `rules push`, one per namespace
    Pull(RulesPullArgs),
}

#[derive(Debug, Args)]
pub(crate) struct RulesFilesArgs {
    /// YAML files
    #[arg(required = true, value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct RulesListArgs {
    /// Show only rules of this namespace
    #[arg(long, value_name = "NAME")]
    pub(crate) namespace: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct RulesNameArgs {
    /// Name of an alerting rule
    #[arg(value_name = "RULE")]
    pub(crate) rule: String,
    /// The rule's namespace, if several have a rule of this name
    #[arg(long, value_name = "NAME")]
    pub(crate) namespace: Option<String>,
    /// The rule's group, if several have a rule of this name
    #[arg(long, value_name = "NAME")]
    pub(crate) group: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct RulesMuteArgs {
    #[command(flatten)]
    pub(crate) name: RulesNameArgs,
    /// Length of the mute, such as 2h; at most 30d
    #[arg(long = "for", value_name = "DURATION")]
    pub(crate) duration: String,
}

#[derive(Debug, Args)]
pub(crate) struct RulesSyncArgs {
    /// Rule files
    #[arg(required = true, value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// Namespace of all groups; defaults to a file's `namespace` field, or else its name
    #[arg(long, value_name = "NAME")]
    pub(crate) namespace: Option<String>,
    /// Remove groups that are not in the files, within the files' namespaces
    #[arg(long)]
    pub(crate) prune: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RulesPullArgs {
    /// Output folder; files with the same names are replaced
    #[arg(default_value = ".", value_name = "FOLDER")]
    pub(crate) folder: PathBuf,
}
