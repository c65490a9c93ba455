//! `rules`: alerting and recording rules. `files` checks and tests rule files, `sync` compares, uploads and downloads
//! them, `list` shows their state and their alerts on a server, and `mute` mutes one.

mod files;
mod list;
mod mute;
mod sync;

use crate::{cli::RulesCommand, session::Session};

/// Runs a command of `rules`.
///
/// # Errors
/// If a file is invalid, a test fails, or a request fails.
pub(crate) async fn run(session: &Session, command: &RulesCommand) -> anyhow::Result<()> {
    match command {
        RulesCommand::Check(args) => files::check(session, &args.files),
        RulesCommand::Test(args) => files::test(session, &args.files),
        RulesCommand::List(args) => list::run(session, args).await,
        RulesCommand::Alerts(args) => list::alerts(session, args).await,
        RulesCommand::Mute(args) => mute::run(session, &args.name, &args.duration).await,
        RulesCommand::Unmute(args) => mute::run(session, args, "0").await,
        RulesCommand::Diff(args) => sync::diff(session, args).await,
        RulesCommand::Push(args) => sync::push(session, args).await,
        RulesCommand::Pull(args) => sync::pull(session, args).await,
    }
}
