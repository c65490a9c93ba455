//! Options of `import`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use skald_import::Share;
use skald_model::TenantId;

use super::bucket::BucketArgs;
use crate::values::{self, Moment};

/// Log stores to import from.
#[derive(Debug, Subcommand)]
pub(crate) enum ImportCommand {
    /// Backfill the lines of a Loki bucket into Skald's bucket, newest day first, while both servers run. Run it again
    /// to resume or to import new lines. Exits with 1 if objects are corrupt, Skald's retention leaves out lines that
    /// Loki keeps, or --verify finds a difference
    Loki(Box<ImportLokiArgs>),
}

#[derive(Debug, Args)]
pub(crate) struct ImportLokiArgs {
    /// Loki's configuration file, which names its bucket, schema periods and retention
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Replace ${NAME} in Loki's configuration file with environment variables
    #[arg(long = "expand-env", id = "loki_expand_env")]
    pub(crate) expand_env: bool,
    /// Read Loki's objects from this folder instead of the store in its configuration: a copy, or another mount point
    #[arg(long, value_name = "FOLDER")]
    pub(crate) loki_folder: Option<PathBuf>,
    /// Read Loki's per-tenant retention from this file instead of the one in its runtime_config
    #[arg(long, value_name = "FILE")]
    pub(crate) loki_overrides: Option<PathBuf>,
    /// Import only these tenants, separated by commas
    #[arg(long, value_name = "TENANTS", value_delimiter = ',', value_parser = TenantId::new)]
    pub(crate) tenants: Vec<TenantId>,
    /// Import only lines from this time on, for example 2024-01-31 or now-30d
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) from: Option<Moment>,
    /// Import only lines before this time [default: a minute more than Skald's ingester.memtable_age ago]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) to: Option<Moment>,
    /// Import only the streams that match, for example '{namespace="shop"}'
    #[arg(long, value_name = "SELECTOR")]
    pub(crate) selector: Option<String>,
    /// Write nothing, and print the size, duration, requests and cost of the import
    #[arg(long, conflicts_with = "verify")]
    pub(crate) dry_run: bool,
    /// Import every COUNT-th day, so that COUNT processes can share the work: 1/3, 2/3 and 3/3
    #[arg(long, value_name = "NUMBER/COUNT", default_value = "1/1", value_parser = parse_share)]
    pub(crate) share: Share,
    /// Read the chunks that earlier runs imported again, and add any lines that Skald lacks
    #[arg(long)]
    pub(crate) recheck: bool,
    /// Do not wait for Skald's ingesters (--addr) to flush. Lines that agents have pushed to both servers may then
    /// appear twice
    #[arg(long)]
    pub(crate) no_wait: bool,
    /// Do not read Loki's delete requests. Lines that Loki hides but has not removed yet are imported
    #[arg(long)]
    pub(crate) ignore_delete_requests: bool,
    /// After the import, send the same queries to Loki (--loki-addr) and Skald (--addr) and compare the results
    #[arg(long, requires = "loki_addr")]
    pub(crate) verify: bool,
    /// Loki's address, for --verify. Skald's credentials are not sent to it
    #[arg(long, value_name = "URL", requires = "verify")]
    pub(crate) loki_addr: Option<String>,
    /// A header for the requests to Loki, as 'Name: value'; may be repeated
    #[arg(long = "loki-header", value_name = "HEADER", requires = "verify")]
    pub(crate) loki_headers: Vec<String>,
    /// Certificates (PEM) to trust for Loki instead of the system's
    #[arg(long, value_name = "FILE", requires = "verify")]
    pub(crate) loki_ca_cert: Option<String>,
    /// Folder for temporary files; it should be on a disk [default: $TMPDIR or /tmp]
    #[arg(long, value_name = "FOLDER")]
    pub(crate) temp_dir: Option<PathBuf>,
    /// Disk space for caching chunks that span several days or windows. Chunks that do not fit are downloaded more than
    /// once
    #[arg(long, value_name = "MB", default_value_t = 10_000)]
    pub(crate) temp_mb: u32,
    /// Stored size after which an object is committed. An interruption repeats at most this much work
    #[arg(long, value_name = "KB", default_value_t = 48_000, value_parser = clap::value_parser!(u32).range(1..=64_000))]
    pub(crate) commit_kb: u32,
    #[command(flatten)]
    pub(crate) bucket: BucketArgs,
}

fn parse_share(text: &str) -> Result<Share, String> {
    let share = text.split_once('/').and_then(|(number, count)| Share::new(number.parse().ok()?, count.parse().ok()?));
    share.ok_or_else(|| "expected NUMBER/COUNT with NUMBER from 1 to COUNT, such as 2/3".to_owned())
}
