//! The commands, one module each.

mod backup;
mod bucket;
mod catalog;
mod compare;
mod contrast;
mod copy;
mod delete;
mod detected_fields;
mod example;
mod export;
mod format;
mod help;
mod import;
mod labels;
mod login;
mod patterns;
mod push;
mod query;
mod ready;
mod refusals;
mod retention;
mod ring;
mod rules;
mod search;
mod segment;
mod series;
mod stats;
mod status;
mod tail;
mod try_rules;
mod usage;
mod users;
mod volume;

use crate::{
    caret,
    cli::{BucketCommand, CatalogCommand, Cli, Command, ImportCommand, RetentionCommand, SegmentCommand},
    marks::Marks,
    session::Session,
    values::Mode,
};

/// Runs the command of `cli`.
pub(crate) async fn run(mut cli: Cli) -> anyhow::Result<()> {
    if !matches!(cli.command, Command::Login | Command::Logout) && !cli.global.ignores_saved_login {
        let needs_user = cli.needs_user();
        login::apply_saved(&mut cli.global.server, needs_user)?;
    }
    let mut session = Session::new(&cli.global)?;
    if session.is_logcli && session.mode == Mode::Jsonl {
        // Scripts for `logcli` get its output, which has no JSON lines for these commands.
        session.mode = match cli.command {
            Command::Labels(_)
            | Command::Series(_)
            | Command::Stats(_)
            | Command::DetectedFields(_)
            | Command::Format(_) => Mode::Default,
            Command::Delete(_) => Mode::Raw,
            _ => Mode::Jsonl,
        };
    }
    search::translate(&session, &mut cli.command).await?;
    if let Some((query, _)) = cli.command.search()
        && !session.is_logcli
    {
        session.marks = Marks::of(query);
    }
    let query = match &mut cli.command {
        // On stdin, a query may lack its selector, and then has other places.
        _ if session.is_logcli || session.stdin => None,
        Command::InstantQuery(args) => Some(args.query.clone()),
        command => command.search().map(|(query, _)| query.clone()),
    };
    let is_logcli = session.is_logcli;
    let outcome = dispatch(cli, session).await;
    if is_logcli { outcome } else { outcome.map_err(|error| caret::mark(error, query.as_deref())) }
}

async fn dispatch(cli: Cli, session: Session) -> anyhow::Result<()> {
    match cli.command {
        Command::Query(args) => query::run(&session, &args).await,
        Command::InstantQuery(args) => query::run_instant(&session, &args).await,
        Command::Export(args) => export::run(&session, &args).await,
        Command::Tail(args) => tail::run(&session, &args).await,
        Command::Labels(args) => labels::run(&session, &args).await,
        Command::Series(args) => series::run(&session, &args).await,
        Command::Stats(args) => stats::run(&session, &args).await,
        Command::Volume(args) => volume::run(&session, &args).await,
        Command::VolumeRange(args) => volume::run_range(&session, args).await,
        Command::Delete(command) => delete::run(&session, &cli.global.server, &command).await,
        Command::Compare(args) => compare::run(&session, &cli.global.server, &args).await,
        Command::Copy(args) => copy::run(&session, &cli.global.server, &args).await,
        Command::DetectedFields(args) => detected_fields::run(&session, &args).await,
        Command::Patterns(args) => patterns::run(&session, &args).await,
        Command::Contrast(args) => contrast::run(&session, &args).await,
        Command::Usage(args) => usage::run(&session, &args).await,
        Command::Refusals(args) => refusals::run(&session, &args).await,
        Command::Format(args) => format::run(&session, &args).await,
        Command::Push(args) => push::run(&session, cli.global.server.org_id().as_deref(), &args).await,
        Command::Example { folder } => example::run(&folder),
        Command::TryRules(args) => try_rules::run(&session, cli.global.server.org_id().as_deref(), &args),
        Command::Status => status::run(&session).await,
        Command::Ring(args) => ring::run(&session, &args).await,
        Command::Retention(RetentionCommand::Preview(args)) => retention::preview(&session, &args).await,
        Command::Retention(RetentionCommand::Apply(args)) => retention::apply(&session, &args).await,
        Command::Ready(args) => ready::run(&session, &args).await,
        Command::Rules(command) => rules::run(&session, &command).await,
        Command::Bucket(BucketCommand::Verify(args)) => bucket::verify(&session, &args).await,
        Command::Bucket(BucketCommand::Repair(args)) => bucket::repair(&session, &args).await,
        Command::Bucket(BucketCommand::Dismiss(args)) => bucket::dismiss(&session, &args).await,
        Command::Bucket(BucketCommand::Compact(args)) => bucket::compact(&session, &args).await,
        Command::Bucket(BucketCommand::Rewrite(args)) => bucket::rewrite(&session, &args).await,
        Command::Catalog(CatalogCommand::Inspect(args)) => catalog::inspect(&session, &args).await,
        Command::Segment(SegmentCommand::Inspect(args)) => segment::inspect(&session, &args).await,
        Command::Import(ImportCommand::Loki(args)) => import::run(&session, &cli.global.server, &args).await,
        Command::Backup(command) => backup::run(&session, &command).await,
        Command::Users(command) => users::run(&session, &command),
        Command::Login => login::login(cli.global.server, session.notes).await,
        Command::Logout => login::logout(),
        Command::Completion { shell } => help::completion(shell),
        Command::Man { folder } => help::manual(&folder),
    }
}
