//! What a writer can do about a committed object that the bucket has lost, while it still has the rows.
//!
//! Readers and compactors accept a flushed object that comes back, and heal whatever they have recorded meanwhile. So
//! the rows return to their position wherever readers still look there.

use bytes::Bytes;
use skald_blob::BlobError;
use skald_model::LogPosition;

use super::inventory::Inventory;
use crate::{
    client::Catalog,
    error::CatalogError,
    keys,
    log::LogRead,
    plan::{GRACE, oldest_kept},
    state::{LossState, LossSubject, Root},
    view::LogObject,
};

/// The way to store the rows of a missing or corrupt flushed object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Nothing is lost: the object was folded and garbage-collected.
    Needless,
    /// [`Catalog::put_back`].
    PutBack,
    /// No reader would find the object, so the rows need a new position.
    NewPosition,
    /// Earlier objects are missing too. An object behind them would hide that the bucket was put back.
    Wait,
}

impl Catalog {
    /// Chooses the remedy for the object at `position`, which the caller has just failed to read.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn remedy(&self, position: &LogPosition) -> Result<Remedy, CatalogError> {
        let LogPosition { writer, seq } = position;
        let Inventory { root, logs } = Inventory::take(self, &[(writer.clone(), *seq)]).await?;
        if root.has_written_off(position) || logs.iter().any(|log| log.seal.is_some_and(|seal| seal <= *seq)) {
            return Ok(Remedy::NewPosition);
        }
        if *seq > root.consumed.get(writer) {
            return Ok(if logs.iter().all(|log| log.has(seq - 1)) { Remedy::PutBack } else { Remedy::Wait });
        }
        // Garbage collection spares an object with an unsettled loss.
        let is_awaited = root.loss(&LossSubject::flushed(position)).is_some_and(|loss| !loss.state.is_settled());
        if is_awaited || !self.is_garbage(&root, position).await? {
            return Ok(Remedy::PutBack);
        }
        // The store may have forgotten the output of the fold as well.
        let mut folded = root.losses.iter().filter(|loss| loss.subject.is_folded());
        let lacks_folded = folded.any(|loss| !matches!(loss.state, LossState::Healed | LossState::Expired));
        Ok(if lacks_folded { Remedy::NewPosition } else { Remedy::Needless })
    }

    /// Whether a garbage collection has passed the consumed `position`. Nothing would delete an object there again.
    ///
    /// `collected` says so only after the next collection. The orphan floor of `newest` rises before the first delete.
    async fn is_garbage(&self, newest: &Root, position: &LogPosition) -> Result<bool, CatalogError> {
        if position.seq <= newest.collected.get(&position.writer) {
            return Ok(true);
        }
        let (roots, floor_ms) = (self.roots().await?, newest.orphan_floor.as_millis());
        let oldest = roots.iter().filter(|root| root.modified_ms <= floor_ms).map(|root| root.generation).min();
        let Some(generation) = oldest_kept(&roots, floor_ms, GRACE).or(oldest) else { return Ok(false) };
        match self.root(generation).await {
            Ok(Some(kept)) => Ok(position.seq <= kept.consumed.get(&position.writer)),
            Ok(None) => Err(CatalogError::Moving { shard: self.shard() }),
            Err(error) if error.is_unreadable() => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Stores `body`, which has the rows of the lost object at `position`, in its place. Returns whether it can be read
    /// there. Never replaces a SEAL.
    ///
    /// # Errors
    /// If the bucket fails. The call can be repeated.
    pub async fn put_back(&self, position: &LogPosition, body: Bytes) -> Result<bool, CatalogError> {
        let key = keys::log_key(&position.writer, position.seq);
        match self.store().create(&key, body.clone()).await {
            Err(BlobError::AlreadyExists { .. }) => match self.read_footer(&key).await? {
                LogRead::Found(LogObject::Seal) => return Ok(false),
                LogRead::Absent => return Err(CatalogError::Unsettled { key }),
                LogRead::Found(LogObject::Flushed(_)) | LogRead::Corrupt(_) => self.store().put(&key, body).await?,
            },
            created => created?,
        }
        Ok(matches!(self.read_footer(&key).await?, LogRead::Found(LogObject::Flushed(_))))
    }
}
