//! The examination that `bucket verify` and `bucket repair` share: an audit, then a check of every live object.

use futures::{StreamExt, stream};
use indicatif::{ProgressBar, ProgressStyle};
use skald_blob::BlobError;
use skald_catalog::{Audit, Catalog, GRACE, LiveObject, Loss, LossKind, ObjectCheck, check_object, keys};

use crate::{notes::Notes, session::Session};

/// Concurrent reads of whole objects. They hide the bucket's latency, and each takes up to 128 MB of memory.
pub(super) const OBJECT_READS_MAX: usize = 4;

/// Concurrent reads with `--quick`, which reads only the end of each object.
const QUICK_READS_MAX: usize = 32;

/// The state of a bucket.
pub(super) struct Findings {
    pub(super) audit: Audit,
    /// Rows that can be read.
    pub(super) rows: u64,
    /// One loss for each fault within a live object.
    pub(super) damaged: Vec<Loss>,
    /// True if all of these are in parts that only make queries faster.
    pub(super) is_damage_harmless: bool,
}

/// Examines the bucket. `quick` reads only the directories.
pub(super) async fn examine(session: &Session, catalog: &Catalog, quick: bool) -> anyhow::Result<Findings> {
    let listing = progress(session.notes, None);
    let mut audit = catalog.audit(GRACE).await?;
    listing.finish_and_clear();
    let bar = progress(session.notes, Some(audit.live.iter().map(|live| live.size).sum()));
    let mut rows = 0;
    let mut damaged = Vec::new();
    let mut is_damage_harmless = true;
    let reads = stream::iter(&audit.live).map(async |live| (live, check(catalog, live, quick).await));
    let mut checks = reads.buffer_unordered(if quick { QUICK_READS_MAX } else { OBJECT_READS_MAX });
    while let Some((live, checked)) = checks.next().await {
        if let Some(checked) = checked? {
            rows += checked.rows;
            is_damage_harmless &= checked.is_harmless || checked.faults.is_empty();
            damaged.extend(checked.faults.into_iter().map(|fault| Loss::of_object(live, fault)));
        } else {
            audit.losses.push(Loss::of_object(live, "disappeared from the bucket during the check".to_owned()));
        }
        bar.inc(live.size);
    }
    drop(checks);
    bar.finish_and_clear();
    drop_collected(catalog, &mut audit).await?;
    Ok(Findings { audit, rows, damaged, is_damage_harmless })
}

/// Drops the missing objects that the newest root no longer needs. Reading a large bucket outlasts the grace period.
async fn drop_collected(catalog: &Catalog, audit: &mut Audit) -> anyhow::Result<()> {
    if audit.losses.is_empty() || audit.root.as_ref().is_some_and(|root| root.is_recovered()) {
        return Ok(());
    }
    let Some(root) = catalog.newest_root().await? else { return Ok(()) };
    let newest = catalog.content(root.into(), None).await?;
    let root = newest.root();
    audit.losses.retain(|loss| match &loss.kind {
        LossKind::Folded(_) => newest.entries().any(|entry| *entry.object == *loss.key),
        LossKind::Flushed(subject) => {
            let is_unconsumed =
                keys::parse_log_key(&loss.key).is_some_and(|(writer, seq)| seq > root.consumed.get(&writer));
            is_unconsumed
                || root
                    .losses
                    .iter()
                    .any(|record| record.subject.writer() == subject.writer() && record.state.lacks_rows())
        }
        _ => true,
    });
    Ok(())
}

/// Returns `None` if the object no longer exists.
async fn check(catalog: &Catalog, live: &LiveObject, quick: bool) -> anyhow::Result<Option<ObjectCheck>> {
    if quick {
        return Ok(catalog.check_footer(live).await?);
    }
    let body = match catalog.store().get(&live.key).await {
        Err(BlobError::NotFound { .. }) => return Ok(None),
        Err(BlobError::NotServed { reason, .. }) => return Ok(Some(ObjectCheck::not_served(&reason))),
        body => body?,
    };
    let live = live.clone();
    Ok(Some(skald_runtime::blocking(move || check_object(&live, &body)).await?))
}

/// A progress bar on stderr, drawn only on a terminal.
pub(super) fn progress(notes: Notes, bytes: Option<u64>) -> ProgressBar {
    if notes.quiet {
        return ProgressBar::hidden();
    }
    let (bar, template) = match bytes {
        Some(bytes) => (
            ProgressBar::new(bytes),
            "{bar:30} {percent:>3}%  {decimal_bytes} of {decimal_total_bytes}  {decimal_bytes_per_sec}  {eta} left",
        ),
        None => (ProgressBar::new_spinner(), "{spinner} reading the catalog and listing the bucket  {elapsed}"),
    };
    let bar = bar.with_style(ProgressStyle::with_template(template).expect("a constant template"));
    bar.enable_steady_tick(std::time::Duration::from_millis(200));
    bar
}
