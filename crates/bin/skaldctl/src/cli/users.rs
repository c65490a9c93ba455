//! Commands about the users file.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use skald_access::Right;

/// Commands for the users file.
#[derive(Debug, Subcommand)]
pub(crate) enum UsersCommand {
    /// Make the entry of a user; the password is asked for, or is the first line of stdin
    Add(UsersAddArgs),
    /// Check a users file, and show who may do what
    List(UsersListArgs),
}

#[derive(Debug, Args)]
pub(crate) struct UsersAddArgs {
    /// The name to log in with
    pub(crate) name: String,
    /// Tenants, separated by commas; '*' for all
    #[arg(long, value_name = "TENANTS", value_delimiter = ',')]
    pub(crate) tenants: Vec<String>,
    /// Any of push, query, rules, delete and operate, separated by commas
    #[arg(long, required = true, value_name = "RIGHTS", value_delimiter = ',')]
    pub(crate) rights: Vec<Right>,
    /// The streams that the user sees: '{env="prod"}' in all tenants, 'shop={env="prod"}' in one; may be given more than once
    #[arg(long = "selector", value_name = "SELECTOR")]
    pub(crate) selectors: Vec<String>,
    /// Make a random token instead of taking a password; it is shown once
    #[arg(long)]
    pub(crate) token: bool,
    /// Add the entry to this users file, which is made if it is missing, instead of printing it
    #[arg(long, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct UsersListArgs {
    /// The users file
    pub(crate) file: PathBuf,
}
