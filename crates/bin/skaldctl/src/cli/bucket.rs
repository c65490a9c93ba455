//! Options of the commands that inspect a bucket.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use skald_model::TenantId;

use crate::values::{self, Moment};

/// Options that select a bucket. The default is the bucket of a `skald` started here without a configuration.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Which bucket")]
pub(crate) struct BucketArgs {
    /// The servers' configuration file, whose storage_config names the bucket
    #[arg(long = "config.file", alias = "config-file", value_name = "FILE")]
    pub(crate) config_file: Option<PathBuf>,
    /// Replace ${NAME} in the configuration file with environment variables, as the servers do
    #[arg(long = "config.expand-env", alias = "config-expand-env", requires = "config_file")]
    pub(crate) expand_env: bool,
    /// Folder of a filesystem store (storage_config.filesystem.directory)
    #[arg(long, value_name = "FOLDER", conflicts_with = "config_file")]
    pub(crate) folder: Option<PathBuf>,
    /// Prefix of the cluster's objects in the bucket (storage_config.object_prefix)
    #[arg(long, value_name = "PREFIX", conflicts_with = "config_file")]
    pub(crate) object_prefix: Option<String>,
}

impl BucketArgs {
    /// Whether the user has named a bucket.
    pub(crate) fn is_given(&self) -> bool {
        self.config_file.is_some() || self.folder.is_some()
    }
}

/// Subcommands of `bucket`.
#[derive(Debug, Subcommand)]
pub(crate) enum BucketCommand {
    /// Check that every object in the catalog exists and is intact; read-only and safe while servers run. Exits with 1
    /// if the bucket needs repair
    Verify(VerifyArgs),
    /// Show the plan for repairing what `verify` finds, and carry it out with --apply; safe while servers run
    Repair(RepairArgs),
    /// List the losses that were given up. With --apply, end their alert, and the warnings of queries that may lack their
    /// lines; safe while servers run
    Dismiss(DismissArgs),
    /// Make a compactor (--addr) compact now: fold the flushed objects, and merge the results
    Compact(CompactArgs),
    /// Make a compactor (--addr) rewrite older days in the newest segment format; can be stopped and resumed. Exits
    /// with 1 if sections of another format are left
    Rewrite(RewriteArgs),
}

#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    /// Check an erasure instead: read a log query from stdin, and count this tenant's matching lines in every object,
    /// also in replaced ones. Exits with 1 if there are any, or an object is unreadable
    #[arg(long, value_name = "TENANT", conflicts_with = "quick", value_parser = TenantId::new)]
    pub(crate) tenant: Option<TenantId>,
    #[command(flatten)]
    pub(crate) check: CheckArgs,
}

#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// Read only the directory at the end of each object instead of every page
    #[arg(long)]
    pub(crate) quick: bool,
    #[command(flatten)]
    pub(crate) bucket: BucketArgs,
}

#[derive(Debug, Args)]
pub(crate) struct RepairArgs {
    /// Carry out the plan: rebuild a lost catalog, and give up the unreadable lines that have no replica
    #[arg(long, alias = "yes")]
    pub(crate) apply: bool,
    #[command(flatten)]
    pub(crate) check: CheckArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DismissArgs {
    /// Dismiss the listed losses. Queries then omit their lines without a warning
    #[arg(long)]
    pub(crate) apply: bool,
    #[command(flatten)]
    pub(crate) bucket: BucketArgs,
}

#[derive(Debug, Args)]
pub(crate) struct CompactArgs {
    /// Wait until there is nothing left to do, however long that takes
    #[arg(long)]
    pub(crate) wait: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RewriteArgs {
    /// Only count the sections of another format
    #[arg(long)]
    pub(crate) check: bool,
    /// Fail unless the compactor writes this format
    #[arg(long, value_name = "1|2", value_parser = clap::value_parser!(u8).range(1..=2))]
    pub(crate) format: Option<u8>,
    /// Only sections with lines from this time on, for example 2024-01-31 or now-7d
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) from: Option<Moment>,
    /// Only sections with lines before this time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) to: Option<Moment>,
    /// Average rewrite rate, in stored megabytes per second
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) mb_per_second: u32,
}

/// Subcommands of `catalog`.
#[derive(Debug, Subcommand)]
pub(crate) enum CatalogCommand {
    /// Print an object of the bucket in readable form: a catalog root or page, the end marker (SEAL) of an ingester, or
    /// a segment
    Inspect(CatalogInspectArgs),
}

#[derive(Debug, Args)]
pub(crate) struct CatalogInspectArgs {
    /// Key of the object, for example log/ingester-0-1f/00000000000000000007; defaults to the newest root
    pub(crate) key: Option<String>,
    #[command(flatten)]
    pub(crate) bucket: BucketArgs,
}

/// Subcommands of `segment`.
#[derive(Debug, Subcommand)]
pub(crate) enum SegmentCommand {
    /// Show the contents of a segment object
    Inspect(InspectArgs),
}

#[derive(Debug, Args)]
pub(crate) struct InspectArgs {
    /// The object: a local file, or its key in the bucket
    #[arg(value_name = "FILE or KEY")]
    pub(crate) object: String,
    /// List the streams of each section as well
    #[arg(long)]
    pub(crate) streams: bool,
    /// Read every page and report all corruption
    #[arg(long)]
    pub(crate) verify: bool,
    #[command(flatten)]
    pub(crate) bucket: BucketArgs,
}
