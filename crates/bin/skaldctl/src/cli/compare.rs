//! Options of `compare`.

use std::{num::NonZeroUsize, path::PathBuf, time::Duration};

use clap::Args;

use crate::values::{self, Moment};

#[derive(Debug, Args)]
pub(crate) struct CompareArgs {
    /// Loki's own log files, Grafana dashboard files, rule files, or folders of them; - for stdin
    #[arg(required = true, value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// Loki's address; Skald's is --addr. Skald's credentials are not sent to Loki
    #[arg(long, value_name = "URL")]
    pub(crate) loki_addr: String,
    /// The tenant in Loki [default: --org-id, or the tenant in the log]
    #[arg(long, value_name = "TENANT")]
    pub(crate) loki_org_id: Option<String>,
    /// A header for the requests to Loki, as 'Name: value'; may be repeated
    #[arg(long = "loki-header", value_name = "HEADER")]
    pub(crate) loki_headers: Vec<String>,
    /// Certificates (PEM) to trust for Loki instead of the system's
    #[arg(long, value_name = "FILE")]
    pub(crate) loki_ca_cert: Option<String>,
    /// Value of a dashboard variable, inserted without escaping; may be repeated
    #[arg(long = "var", value_name = "NAME=VALUE", value_parser = parse_variable)]
    pub(crate) variables: Vec<(String, String)>,
    /// Length of the range of all queries, unless --from is given [default: as logged, or 1h]
    #[arg(long, value_name = "DURATION", value_parser = values::parse_duration)]
    pub(crate) since: Option<Duration>,
    /// Start of the range of all queries
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) from: Option<Moment>,
    /// End of the range of all queries [default: as logged, or now-1m]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) to: Option<Moment>,
    /// Send at most this many queries. Rules are taken first, then the most frequent queries of Loki's log
    #[arg(long, value_name = "N")]
    pub(crate) max_queries: Option<NonZeroUsize>,
}

fn parse_variable(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or_else(|| format!("{text:?} is not NAME=VALUE"))?;
    Ok((name.trim_start_matches('$').to_owned(), value.to_owned()))
}
