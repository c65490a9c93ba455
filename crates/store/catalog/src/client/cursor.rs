//! Follows the newest root of a shard with one GET per new generation, and without LIST as long as that is safe.
//!
//! Stepping reads generation `g + 1` and concludes from its absence that `g` is the newest. That is wrong after a long
//! pause: the roots after `g` may have been garbage-collected, and a delayed create may even have reused an old
//! generation. So a cursor steps only if it confirmed the newest root less than half the grace period ago, by a
//! monotonic clock that includes suspension. Otherwise it lists the roots, newest first.
//!
//! It also lists if the copy of the newest root contradicts the steps: a root is then missing, or the catalog was
//! rebuilt or put back.

mod rebase;

use std::{sync::Arc, time::Duration};

use futures::future::{BoxFuture, join, join_all};
use skald_runtime::MonotonicClock;

pub use self::rebase::COMMITS_MAX;
use super::{Catalog, READS_MAX, newest::Newest};
use crate::{
    error::CatalogError,
    keys,
    state::{Content, Root},
};

/// Attempts of a refresh whose root is garbage-collected while it is being read.
const RESTARTS_MAX: usize = 4;

/// Consecutive roots that were requested together.
struct Steps {
    requested_at: Duration,
    roots: Vec<Result<Option<Root>, CatalogError>>,
}

/// The newest root seen, and the time at which that was last confirmed.
pub struct RootCursor {
    catalog: Catalog,
    clock: MonotonicClock,
    grace: Duration,
    content: Arc<Content>,
    /// Time at which `content` was last confirmed to be the newest.
    confirmed_at: Option<Duration>,
    /// Generation of the copy at that time.
    hint: u64,
    /// A generation that another process has seen, until the next refresh.
    expected: u64,
}

impl RootCursor {
    /// Creates a cursor at the genesis. Superseded roots are kept for `grace`.
    pub fn new(catalog: Catalog, clock: MonotonicClock, grace: Duration) -> Self {
        let content = Arc::new(Content::genesis(catalog.shard()));
        Self { catalog, clock, grace, content, confirmed_at: None, hint: 0, expected: 0 }
    }

    /// The newest content seen.
    pub fn content(&self) -> &Arc<Content> {
        &self.content
    }

    /// Whether the root was confirmed so recently that its objects cannot have been garbage-collected.
    pub fn is_fresh(&self) -> bool {
        self.is_confirmed_within(self.grace / 2)
    }

    /// Whether the root was confirmed less than `age` ago, and is [fresh](Self::is_fresh).
    pub fn is_confirmed_within(&self, age: Duration) -> bool {
        self.confirmed_at.is_some_and(|at| self.clock.now().saturating_sub(at) < age.min(self.grace / 2))
    }

    /// Advances to content that the owner has just committed. This confirms nothing, because a create can succeed for a
    /// generation that was garbage-collected long ago.
    pub fn committed(&mut self, content: Arc<Content>) {
        if content.root().generation > self.content.root().generation {
            self.content = content;
        }
    }

    /// Lets the next refresh read all roots up to `generation` at once. It costs only requests if that does not exist.
    pub fn expect(&mut self, generation: u64) {
        self.expected = self.expected.max(generation);
    }

    /// Makes the next refresh list the roots.
    pub fn distrust(&mut self) {
        self.confirmed_at = None;
    }

    /// Brings the cursor up to date. It never goes back to an older generation: in place of a root that it cannot read
    /// in full, it holds a [recovered root](Root::is_recovered). With a memory limit it leaves lost pages out instead.
    ///
    /// # Errors
    /// If the bucket cannot be read, has replaced a root, or has lost all. The cursor does not move then.
    pub fn refresh(&mut self) -> BoxFuture<'_, Result<&Arc<Content>, CatalogError>> {
        self.refresh_through(0)
    }

    /// Like [`refresh`](Self::refresh), in fewer round trips if the generation `expected` exists.
    ///
    /// # Errors
    /// As [`refresh`](Self::refresh).
    pub fn refresh_through(&mut self, expected: u64) -> BoxFuture<'_, Result<&Arc<Content>, CatalogError>> {
        Box::pin(async move {
            let expected = expected.max(std::mem::take(&mut self.expected));
            let (hint, first) =
                join(self.catalog.generation_hint(), self.read_steps(self.content.root(), expected)).await;
            let hint = hint?;
            let stepped = self.step(first, expected.max(hint)).await?;
            let stepped = stepped.filter(|(newest, _)| self.agrees(hint, newest.as_ref()));
            let (content, confirmed_at) = self.read_newest(stepped).await?;
            self.catalog.capacity.hold(content.root(), content.memory_bytes())?;
            self.content = content;
            self.confirmed_at = Some(confirmed_at);
            self.hint = hint;
            Ok(&self.content)
        })
    }

    /// Returns the newest content and the time of its confirmation. Lists the roots unless it has `stepped`.
    async fn read_newest(
        &self,
        mut stepped: Option<(Option<Root>, Duration)>,
    ) -> Result<(Arc<Content>, Duration), CatalogError> {
        let mut incomplete = None;
        for _ in 0..RESTARTS_MAX {
            let (newest, confirmed_at) = match stepped.take() {
                Some(found) => found,
                None => self.list().await?,
            };
            let Some(root) = newest else { return Ok((self.content.clone(), confirmed_at)) };
            let commit = root.commit;
            let cached = Some(&*self.content);
            // A page is lost only if its root is still the newest afterwards. Otherwise it was garbage-collected.
            let content = if incomplete != Some(commit) {
                self.catalog.content(Arc::new(root), cached).await
            } else if self.catalog.may_leave_out() {
                self.catalog.readable_content(Arc::new(root), cached).await
            } else {
                self.catalog.without_lost_pages(root, cached).await
            };
            match content {
                Ok(content) => return Ok((Arc::new(content), confirmed_at)),
                Err(error) if error.is_unreadable() => incomplete = Some(commit),
                Err(error) => return Err(error),
            }
        }
        Err(CatalogError::Moving { shard: self.catalog.shard() })
    }

    /// Whether a copy of generation `hint` agrees with the result of the steps.
    fn agrees(&self, hint: u64, stepped: Option<&Root>) -> bool {
        let newest = stepped.unwrap_or(self.content.root());
        hint == self.hint || (!newest.is_recovered() && (self.hint..=newest.generation).contains(&hint))
    }

    /// Finds the newest root by stepping, and returns it with the time of confirmation. The root is `None` if the
    /// cursor already has it. Returns `None` if stepping is not safe.
    async fn step(
        &self,
        mut steps: Option<Steps>,
        expected: u64,
    ) -> Result<Option<(Option<Root>, Duration)>, CatalogError> {
        let mut newest: Option<Root> = None;
        while let Some(Steps { requested_at, roots }) = steps {
            for read in roots {
                let current = newest.as_ref().unwrap_or(self.content.root());
                match read {
                    Ok(None) => return Ok(Some((newest, requested_at))),
                    Ok(Some(next)) if next.parent == current.commit => newest = Some(next),
                    // A later root includes this one.
                    Err(error) if error.is_not_served() && expected > current.generation + 1 => return Ok(None),
                    Err(error) if !error.is_unreadable() => return Err(error),
                    _ => return Ok(None),
                }
            }
            steps = self.read_steps(newest.as_ref().unwrap_or(self.content.root()), expected).await;
        }
        Ok(None)
    }

    /// Reads the successors of `current`, up to the one behind `expected`. Returns `None` if stepping is not safe.
    async fn read_steps(&self, current: &Root, expected: u64) -> Option<Steps> {
        let requested_at = self.clock.now();
        // Finding a root confirms nothing, as it may have been superseded right after the last confirmation. Only
        // the absence of a successor does.
        if !self.is_fresh() {
            return None;
        }
        let parents = (current.generation..=expected.max(current.generation)).take(READS_MAX);
        let reads: Vec<_> = parents.map(|parent| self.catalog.root(parent + 1)).collect();
        Some(Steps { requested_at, roots: join_all(reads).await })
    }

    /// Finds the newest root by listing. Returns it in the same form as [`Self::step`].
    async fn list(&self) -> Result<(Option<Root>, Duration), CatalogError> {
        let now = self.clock.now();
        let current = self.content.root();
        let held = (!current.is_recovered()).then_some(current.generation);
        let newest = match self.catalog.find_newest(current.generation).await? {
            Newest::None => None,
            Newest::Root(root) if held != Some(root.generation) => Some(*root),
            Newest::Root(root) if root.commit == current.commit => None,
            // A delayed create may reuse a garbage-collected generation, but never the newest one.
            Newest::Root(root) => {
                return Err(CatalogError::Replaced { key: keys::root_key(self.catalog.shard(), root.generation) });
            }
            Newest::Corrupt(generation) if held == Some(generation) => None,
            Newest::Corrupt(generation) | Newest::Missing(generation) => {
                Some(self.catalog.recover_root(generation).await?)
            }
        };
        Ok((newest, now))
    }
}

#[cfg(test)]
mod tests;
