//! Options of `users`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use skald_access::Right;

/// Subcommands of `users`.
#[derive(Debug, Subcommand)]
pub(crate) enum UsersCommand {
    /// Create a user's entry; prompts for the password, or reads it from the first line of stdin
    Add(UsersAddArgs),
    /// Check a users file, and show each user's rights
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
    /// Streams visible to the user: '{env="prod"}' in all tenants, 'shop={env="prod"}' in one; may be given more than
    /// once
    #[arg(long = "selector", value_name = "SELECTOR")]
    pub(crate) selectors: Vec<String>,
    /// Generate a random token instead of using a password; it is shown only once
    #[arg(long)]
    pub(crate) token: bool,
    /// Append the entry to this users file, created if missing, instead of printing it
    #[arg(long, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct UsersListArgs {
    /// The users file
    pub(crate) file: PathBuf,
}
