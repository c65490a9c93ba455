//! Options of `delete`.

use clap::{Args, Subcommand};

use super::{RangeArgs, range::RequireRange};

/// Subcommands of `delete`.
#[derive(Debug, Subcommand)]
pub(crate) enum DeleteCommand {
    /// Delete the lines of a log query in a range, including its end. Prints the ID of the request, and the number of lines
    Create(DeleteCreateArgs),
    /// List the tenant's delete requests
    List,
    /// Cancel a request that has not been carried out
    Cancel {
        /// The request's ID, from `delete list`
        #[arg(long, value_name = "ID")]
        request_id: String,
        /// Also cancel it after the cancel period, or when it is partly done
        #[arg(long)]
        force: bool,
    },
}

#[derive(Debug, Args)]
#[command(require_range())]
pub(crate) struct DeleteCreateArgs {
    /// For example '{app="shop"} |= "password"'
    pub(crate) query: String,
    /// Only count the lines, and show the newest five; needs the right to query
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Maximum time range of the parts into which a Loki server splits the request
    #[arg(long, value_name = "DURATION")]
    pub(crate) max_interval: Option<String>,
    #[command(flatten)]
    pub(crate) range: RangeArgs,
}
