//! `rules`: alerting and recording rules: checked and tested as files (`files`), compared with a server's, sent to it
//! and fetched from it (`sync`), shown as they are (`list`).

mod files;
mod list;
mod sync;

use crate::{cli::RulesCommand, session::Session};

/// Runs a command of `rules`.
///
/// # Errors
/// When files are wrong, tests fail, or the server cannot be asked or refuses.
pub(crate) async fn run(session: &Session, command: &RulesCommand) -> anyhow::Result<()> {
    match command {
        RulesCommand::Check(args) => files::check(session, &args.files),
        RulesCommand::Test(args) => files::test(session, &args.files),
        RulesCommand::List(args) => list::run(session, args).await,
        RulesCommand::Diff(args) => sync::diff(session, args).await,
        RulesCommand::Push(args) => sync::push(session, args).await,
        RulesCommand::Pull(args) => sync::pull(session, args).await,
    }
}
