//! `bucket dismiss`: lists the losses that were given up, and ends their alert and their warnings with `--apply`.

use skald_catalog::{Catalog, CommitId, LossState, SHARD_ZERO};
use skald_model::Timestamp;

use super::text::{loss_lines, print};
use crate::{bucket, cli::DismissArgs, session::Session, table::counted};

/// Runs `bucket dismiss`.
///
/// # Errors
/// If the bucket fails, or writing to stdout fails.
pub(crate) async fn dismiss(session: &Session, args: &DismissArgs) -> anyhow::Result<()> {
    let catalog = Catalog::new(bucket::open(&args.bucket)?, SHARD_ZERO);
    let mut losses = catalog.newest_root().await?.map(|root| root.losses).unwrap_or_default();
    losses.retain(|loss| loss.state == LossState::GivenUp && !loss.is_dismissed);
    if losses.is_empty() {
        return print("there is nothing to dismiss. A new loss shows here after the compactor's next round\n");
    }
    let list: String = losses.iter().map(|loss| loss_lines(loss, session)).collect();
    let count = counted(losses.len() as u64, "loss record");
    if !args.apply {
        return print(&format!("{list}{count}; nothing was changed. To end the alert and the warnings, add --apply\n"));
    }
    catalog.dismiss_losses(&losses, CommitId(rand::random()), Timestamp(session.now)).await?;
    print(&format!("{list}{count} dismissed; queries stop warning after the compactor's next round\n"))
}
