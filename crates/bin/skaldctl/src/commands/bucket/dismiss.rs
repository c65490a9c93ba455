//! `bucket dismiss`: lists the losses that were given up, and ends their alert and their warnings with `--apply`.

use serde_json::json;
use skald_catalog::{Catalog, CommitId, LossState, SHARD_ZERO};
use skald_model::Timestamp;

use super::text::loss_lines;
use crate::{bucket, cli::DismissArgs, printout::Printout, session::Session, table::counted};

/// Runs `bucket dismiss`.
///
/// # Errors
/// If the bucket fails, or writing to stdout fails.
pub(crate) async fn dismiss(session: &Session, args: &DismissArgs) -> anyhow::Result<()> {
    let catalog = Catalog::new(bucket::open(&args.bucket)?, SHARD_ZERO);
    let mut losses = catalog.newest_root().await?.map(|root| root.losses).unwrap_or_default();
    losses.retain(|loss| loss.state == LossState::GivenUp && !loss.is_dismissed);
    let (list, count) = (
        Printout::from_iter(losses.iter().map(|loss| loss_lines(loss, session))),
        counted(losses.len(), "loss record"),
    );
    let is_applied = args.apply && !losses.is_empty();
    let text = if is_applied {
        catalog.dismiss_losses(&losses, CommitId(rand::random()), Timestamp(session.now)).await?;
        format!("{count} dismissed; queries stop warning after the compactor's next round\n")
    } else if losses.is_empty() {
        "there is nothing to dismiss. A new loss shows here after the compactor's next round\n".to_owned()
    } else {
        format!("{count}; nothing was changed. To end the alert and the warnings, add --apply\n")
    };
    list.print()?;
    session.print([json!({"kind": "summary", "losses": losses.len(), "applied": is_applied})], text)
}
