//! Keeps the root and the ledger of delete requests in line with each other.

use skald_catalog::{Change, DeleteChange};

use crate::{error::CompactError, jobs::context::Context};

/// Puts the requests that an older root lacks back into it, and records those that the ledger lacks. Makes no request
/// if they agree.
pub(super) async fn reconcile(context: &mut Context) -> Result<(), CompactError> {
    loop {
        context.follow_deletes().await?;
        let base = context.state.content();
        let Some(change) = context.deletes.next_change(base.root()) else {
            return Ok(context.deletes.record(context.state.catalog(), base.root()).await?);
        };
        if !context.state.try_commit(&base, Change { deletes: vec![change.clone()], ..Change::default() }).await? {
            // The ledger was ahead of this process's root. The next round starts from the newest one.
            return Ok(());
        }
        if let DeleteChange::Add(request) = change {
            tracing::warn!(
                tenant = %request.tenant, request_id = request.api_id(),
                "restored a delete request that was missing from the catalog"
            );
        }
    }
}
