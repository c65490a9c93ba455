//! Follows the newest root of a shard with one GET per new generation, and without LIST as long as that is safe.
//!
//! Stepping reads generation `g + 1` and concludes from its absence that `g` is the newest. That is wrong after a long
//! pause: the roots after `g` may have been garbage-collected, and a delayed create may even have reused an old
//! generation. So a cursor steps only if it confirmed the newest root less than half the grace period ago, by a
//! monotonic clock that includes suspension. Otherwise it lists the roots, newest first.

use std::{sync::Arc, time::Duration};

use skald_blob::BlobError;
use skald_runtime::MonotonicClock;

use crate::{client::Catalog, content::Content, error::CatalogError, keys, root::Root};

/// Attempts of a refresh whose root is garbage-collected while it is being read.
const RESTARTS_MAX: usize = 4;

/// The newest root seen, and the time at which that was last confirmed.
pub struct RootCursor {
    catalog: Catalog,
    clock: MonotonicClock,
    grace: Duration,
    content: Arc<Content>,
    /// Time at which `content` was last confirmed to be the newest.
    confirmed_at: Option<Duration>,
}

impl RootCursor {
    /// Creates a cursor at the genesis. Superseded roots are kept for `grace`.
    pub fn new(catalog: Catalog, clock: MonotonicClock, grace: Duration) -> Self {
        let content = Arc::new(Content::genesis(catalog.shard()));
        Self { catalog, clock, grace, content, confirmed_at: None }
    }

    /// The newest content seen.
    pub fn content(&self) -> &Arc<Content> {
        &self.content
    }

    /// Whether the root was confirmed so recently that its objects cannot have been garbage-collected.
    pub fn is_fresh(&self) -> bool {
        self.confirmed_at.is_some_and(|at| self.clock.now().saturating_sub(at) < self.grace / 2)
    }

    /// Advances to content that the owner has just committed. This confirms nothing, because a create can succeed for a
    /// generation that was garbage-collected long ago.
    pub fn committed(&mut self, content: Arc<Content>) {
        if content.root().generation > self.content.root().generation {
            self.content = content;
        }
    }

    /// Brings the cursor up to date. It never goes back to an older generation.
    ///
    /// # Errors
    /// If the bucket cannot be read, or has lost or replaced an object that it must keep. The cursor does not move
    /// then.
    pub async fn refresh(&mut self) -> Result<&Arc<Content>, CatalogError> {
        let mut incomplete = None;
        for _ in 0..RESTARTS_MAX {
            let (newest, confirmed_at) = match self.step().await? {
                Some(found) => found,
                None => self.list().await?,
            };
            let content = match newest {
                None => self.content.clone(),
                Some(root) => {
                    let commit = root.commit;
                    match self.catalog.content(Arc::new(root), Some(&self.content)).await {
                        Ok(content) => Arc::new(content),
                        // The root is still the newest although a page is missing, so that page was wrongly deleted.
                        Err(CatalogError::Blob(BlobError::NotFound { key })) if incomplete == Some(commit) => {
                            return Err(CatalogError::Missing { key });
                        }
                        // A missing page means that the root was garbage-collected and newer ones exist.
                        Err(CatalogError::Blob(BlobError::NotFound { .. })) => {
                            self.confirmed_at = None;
                            incomplete = Some(commit);
                            continue;
                        }
                        Err(error) => return Err(error),
                    }
                }
            };
            self.content = content;
            self.confirmed_at = Some(confirmed_at);
            return Ok(&self.content);
        }
        Err(CatalogError::Moving { shard: self.catalog.shard() })
    }

    /// Finds the newest root by stepping, and returns it with the time of confirmation. The root is `None` if the
    /// cursor already has it. Returns `None` if stepping is not safe.
    async fn step(&self) -> Result<Option<(Option<Root>, Duration)>, CatalogError> {
        let mut newest: Option<Root> = None;
        loop {
            let now = self.clock.now();
            // Finding a root confirms nothing, as it may have been superseded right after the last confirmation. Only
            // the absence of a successor does.
            if self.confirmed_at.is_none_or(|at| now.saturating_sub(at) >= self.grace / 2) {
                return Ok(None);
            }
            let current = newest.as_ref().unwrap_or(self.content.root());
            match self.catalog.root(current.generation + 1).await? {
                None => return Ok(Some((newest, now))),
                Some(next) if next.parent != current.commit => return Ok(None),
                Some(next) => newest = Some(next),
            }
        }
    }

    /// Finds the newest root by listing. Returns it in the same form as [`Self::step`].
    async fn list(&self) -> Result<(Option<Root>, Duration), CatalogError> {
        let now = self.clock.now();
        let newest = self.catalog.newest_root().await?;
        let current = self.content.root();
        // A delayed create may reuse a garbage-collected generation, but never the newest one.
        if let Some(root) = &newest
            && root.generation == current.generation
            && root.commit != current.commit
        {
            return Err(CatalogError::Replaced { key: keys::root_key(self.catalog.shard(), root.generation) });
        }
        Ok((newest.filter(|root| root.generation > current.generation), now))
    }
}

#[cfg(test)]
mod tests;
