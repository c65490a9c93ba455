//! `import loki`: copies the history in a Loki bucket to Skald's bucket. The work is done by `skald-import`.

mod flushes;
mod loki;
mod report;
mod verify;

use std::{sync::Arc, time::Duration};

use anyhow::{Context, anyhow, ensure};
use parking_lot::Mutex;
use skald_blob::MemoryStore;
use skald_config::Config;
use skald_import::{Budgets, Destination, Event, Settings};
use skald_model::Timestamp;

use crate::{
    bucket,
    cli::{ImportLokiArgs, ServerArgs},
    client::Client,
    error::Usage,
    notes,
    progress::Progress,
    session::Session,
    time::rfc3339_millis,
    values::Moment,
};
use flushes::Flushes;
use report::Report;

/// Time that an ingester may take to upload a memtable that has reached its age.
const FLUSH_MARGIN: Duration = Duration::from_mins(1);

/// Runs `import loki`.
///
/// # Errors
/// If a configuration is invalid, a bucket fails, objects are damaged, Skald's retention leaves out lines that Loki
/// keeps, or the verification finds a difference.
pub(crate) async fn run(session: &Session, server: &ServerArgs, args: &ImportLokiArgs) -> anyhow::Result<()> {
    limit_arenas();
    let config = bucket::config(&args.bucket)?;
    let settings = settings(session, args, &config)?;
    let source = loki::source(args).with_context(|| format!("Loki's configuration {}", args.config.display()))?;
    let mut destination = destination(args, &config).await?;

    let (progress, times) = (Arc::new(Progress::new(session.notes, args.dry_run)), settings.times);
    if !args.no_wait {
        // The default address is not tried, because during a migration it is often Loki's.
        let client = server.named_addr().map(|_| Client::new(server)).transpose()?;
        let flushes = Flushes::new(client, destination.catalog.clone(), flush_time(&config), progress.clone());
        destination.ingesters = Some(Arc::new(flushes));
    }
    let report = Arc::new(Mutex::new(Report::new(session, args.dry_run)));
    let observer = {
        let (progress, report) = (progress.clone(), report.clone());
        move |event| match event {
            Event::Planned { day, remaining_bytes } => progress.continue_with(report::date(day), remaining_bytes),
            Event::Advanced(bytes) => progress.advance(bytes),
            Event::Notice(text) => progress.note(&text),
            Event::Damaged { key, reason } => {
                report.lock().damaged += 1;
                progress.suspend(|| notes::print(&format!("skipped {key}: {reason}")));
            }
            Event::Finished(day) => progress.suspend(|| report.lock().add(&day)),
        }
    };
    let outcome = skald_import::import(source, destination, settings, Arc::new(observer)).await;
    progress.finish();
    let requests = outcome?;

    let (days, failures) = report.lock().finish(&requests, u64::from(args.commit_kb) * 1000)?;
    if args.to.is_none() && days.iter().any(|day| day.times.1 > times.1) {
        let to = rfc3339_millis(times.1.0, &session.zone);
        session.notes.print(&format!(
            "Lines from {to} on are left for the next run, because Skald's ingesters may still hold them (see --to)."
        ));
    }
    if args.verify {
        // The failures are the likely cause of a difference.
        let explain = |_: &anyhow::Error| failures.iter().for_each(|failure| notes::print(failure));
        verify::run(server, args, &days, times).await.inspect_err(explain)?;
    }
    ensure!(failures.is_empty(), failures.join("\n"));
    Ok(())
}

/// Time within which a running ingester flushes a row.
fn flush_time(config: &Config) -> Duration {
    config.ingester.memtable_age.0 + FLUSH_MARGIN
}

fn settings(session: &Session, args: &ImportLokiArgs, config: &Config) -> anyhow::Result<Settings> {
    let usage = |text: String| anyhow!(Usage(text));
    let resolve = |moment: &Option<Moment>| {
        moment.as_ref().map(|moment| moment.resolve(session.now, &session.zone).map(Timestamp)).transpose()
    };
    // Newer lines may still be on their way to Skald's bucket, and need not be waited for.
    let flushed = Timestamp(session.now).earlier_by(flush_time(config));
    let times = (resolve(&args.from)?.unwrap_or(Timestamp::MIN), resolve(&args.to)?.unwrap_or(flushed));
    if times.0 >= times.1 {
        return Err(usage(format!(
            "--from must be before --to, which is {}",
            rfc3339_millis(times.1.0, &session.zone)
        )));
    }
    let selector = args.selector.as_deref().map(skald_logql::parse_matchers).transpose();
    let temp_dir = args.temp_dir.clone().unwrap_or_else(std::env::temp_dir);
    tempfile::tempfile_in(&temp_dir)
        .with_context(|| format!("cannot write to {} (see --temp-dir)", temp_dir.display()))?;
    let (pack_bytes, defaults) = (u64::from(args.commit_kb) * 1000, Budgets::default());
    Ok(Settings {
        tenants: args.tenants.iter().cloned().collect(),
        times,
        started_at: Timestamp(session.now),
        selector: selector.map_err(|error| usage(format!("--selector: {error}")))?.unwrap_or_default(),
        share: args.share,
        dry_run: args.dry_run,
        recheck: args.recheck,
        temp_dir,
        budgets: Budgets {
            pack_bytes,
            // A pack ends between slices.
            slice_bytes: defaults.slice_bytes.min(4 * pack_bytes),
            chunk_disk_bytes: u64::from(args.temp_mb) * 1_000_000,
            ..defaults
        },
    })
}

async fn destination(args: &ImportLokiArgs, config: &Config) -> anyhow::Result<Destination> {
    let store = match bucket::open_storage(&config.storage_config) {
        // A forecast is useful before Skald is installed.
        Err(_) if args.dry_run && !args.bucket.is_given() => Arc::new(MemoryStore::new()),
        opened => opened.context("Skald's bucket (see --config.file and --folder)")?,
    };
    bucket::destination(store, config).await
}

/// Limits the C library's allocator to two arenas, one for each stage that computes.
///
/// The stages run on any of many threads, and each arena retains the memory freed in it. Importing 1 GB peaks at 457 MB
/// with the default of eight arenas per core, and at 213 MB with two.
#[allow(unsafe_code, reason = "calls `mallopt()` of the C library")]
fn limit_arenas() {
    // SAFETY: `mallopt` takes two integers and rejects unknown ones.
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    unsafe {
        libc::mallopt(libc::M_ARENA_MAX, 2);
    }
}
