//! `backup create`, `list`, `restore` and `prune`. The work is done by `skald-backup`.

mod console;
mod list;
mod restore;

use std::{num::NonZeroUsize, sync::Arc};

use anyhow::{Context, ensure};
use serde_json::json;
use skald_backup::{Created, Policy, Repository, Reuse};
use skald_catalog::{Catalog, SHARD_ZERO};
use skald_model::Timestamp;
use skald_runtime::{Clock, MonotonicClock};

use self::console::Console;
use crate::{
    bucket,
    cli::{BackupCommand, BackupCreateArgs, BackupPruneArgs, BucketArgs, RepositoryArgs},
    error::Usage,
    session::Session,
    table,
};

/// Runs a subcommand of `backup`.
///
/// # Errors
/// If a configuration is invalid, a bucket fails, or objects are damaged.
pub(crate) async fn run(session: &Session, command: &BackupCommand) -> anyhow::Result<()> {
    let console = Arc::new(Console::new(session.notes, session.mode));
    match command {
        BackupCommand::Create(args) => create(&console, args).await,
        BackupCommand::List(args) => {
            list::run(session, &console, &open(&args.repository, &console, false)?, args).await
        }
        BackupCommand::Restore(args) => {
            restore::run(session, &console, &open(&args.repository, &console, false)?, args).await
        }
        BackupCommand::Prune(args) => prune(session, &console, args).await,
    }
}

fn open(args: &RepositoryArgs, console: &Arc<Console>, may_be_new: bool) -> anyhow::Result<Repository> {
    let is_url = args.repo.as_ref().is_some_and(|folder| folder.to_string_lossy().contains("://"));
    ensure!(!is_url, Usage("--repo takes a folder. Name a bucket with --repo-config".to_owned()));
    let location = BucketArgs {
        config_file: args.repo_config.clone(),
        expand_env: args.repo.is_none(),
        folder: args.repo.clone(),
        object_prefix: None,
    };
    let storage = bucket::config(&location).context("--repo-config")?.storage_config;
    let store = if may_be_new { bucket::create_storage(&storage) } else { bucket::open_storage(&storage) };
    Ok(Repository::new(store.context("cannot open the backup repository")?, args.concurrency, console.clone()))
}

async fn create(console: &Arc<Console>, args: &BackupCreateArgs) -> anyhow::Result<()> {
    let catalog = Catalog::new(bucket::open(&args.bucket)?, SHARD_ZERO);
    let repository = open(&args.repository, console, true)?;
    if args.deletes_only {
        return Ok(skald_backup::save_deletes(&catalog, &repository).await?);
    }
    let reuse = if args.verify { Reuse::Verified } else { Reuse::Listed };
    let Created { id, manifest, copied_bytes } =
        skald_backup::create(&catalog, &repository, reuse, Clock::system(), MonotonicClock::system(), rand::random())
            .await?;
    let record =
        json!({"id": id, "objects": manifest.object_count(), "bytes": manifest.bytes(), "copied_bytes": copied_bytes});
    console.result([record], format!("{id}\n"))?;
    console.summary(&format!(
        "{} objects, {}; {} copied and verified",
        manifest.object_count(),
        table::bytes(manifest.bytes()),
        table::bytes(copied_bytes)
    ));
    console.faults(&manifest.faults);
    ensure!(
        manifest.faults.is_empty(),
        "the backup is incomplete, but has every object that could be read: see `skaldctl bucket verify`"
    );
    Ok(())
}

async fn prune(session: &Session, console: &Arc<Console>, args: &BackupPruneArgs) -> anyhow::Result<()> {
    let policy = if args.backup.is_empty() {
        let since = args.keep_within.map_or(Timestamp::MAX, |period| Timestamp(session.now).earlier_by(period));
        Policy::Keep { last: args.keep_last.map_or(1, NonZeroUsize::get), since }
    } else {
        Policy::Remove(args.backup.clone())
    };
    let repository = open(&args.repository, console, false)?;
    let pruned = skald_backup::prune(&repository, &policy, args.dry_run, rand::random()).await?;
    let verb = if args.dry_run { "would remove" } else { "removed" };
    for id in pruned.removed.iter().rev() {
        console.result([json!({"id": id, "removed": !args.dry_run})], format!("{verb} {id}\n"))?;
    }
    console.summary(&format!("{verb} {} of objects", table::bytes(pruned.freed_bytes)));
    if pruned.is_postponed {
        console.warning(
            "Some unused objects were kept, because a concurrent `skaldctl backup create` may need \
             them. The next prune removes them.",
        );
    }
    Ok(())
}
