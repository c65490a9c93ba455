//! Options of `copy`.

use std::path::PathBuf;

use clap::Args;

use super::{RangeArgs, range::RequireRange};

#[derive(Debug, Args)]
#[command(require_range())]
pub(crate) struct CopyArgs {
    /// The lines to copy: a stream selector, which filters and parsers may follow
    #[arg(value_name = "SELECTOR")]
    pub(crate) query: String,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
    /// The target's address, to which loki/api/v1/push is appended. It gets none of the source's credentials or headers
    /// [default: the source, with the same credentials]
    #[arg(long, value_name = "URL", required_unless_present = "target_org_id")]
    pub(crate) target_addr: Option<String>,
    /// The tenant in the target [default: --org-id]
    #[arg(long, value_name = "TENANT")]
    pub(crate) target_org_id: Option<String>,
    /// A header for the requests to the target, as 'Name: value'; may be repeated
    #[arg(long = "target-header", value_name = "HEADER", requires = "target_addr")]
    pub(crate) target_headers: Vec<String>,
    /// User name for basic authentication at the target
    #[arg(long, value_name = "NAME", requires = "target_addr")]
    pub(crate) target_username: Option<String>,
    /// The password for --target-username
    #[arg(long, value_name = "TEXT", env = "SKALD_TARGET_PASSWORD", hide_env_values = true)]
    pub(crate) target_password: Option<String>,
    /// File that holds a bearer token for the target
    #[arg(long, value_name = "FILE", requires = "target_addr")]
    pub(crate) target_bearer_token_file: Option<String>,
    /// Certificates (PEM) to trust for the target instead of the system's
    #[arg(long, value_name = "FILE", requires = "target_addr")]
    pub(crate) target_ca_cert: Option<String>,
    /// Do not count the target's lines at the end, for a target without LogQL or a login that may only push
    #[arg(long)]
    pub(crate) unchecked: bool,
    /// The file that holds the position, so that the same command resumes a copy or counts again. It is removed at the end
    #[arg(long, value_name = "FILE", default_value = "skaldctl-copy.json")]
    pub(crate) state: PathBuf,
}
