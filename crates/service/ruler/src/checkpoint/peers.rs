//! Checkpoints from the other rulers, for a hand-over while the bucket is unavailable.

use std::{collections::BTreeSet, io, sync::Arc};

use futures::future::join_all;
use parking_lot::Mutex;
use skald_ring::{Instance, State};

use super::{format::merge_into, table::Table};
use crate::{rulers::Rulers, rules::GroupKey};

/// Path at which a ruler serves its checkpoint.
pub(crate) const PATH: &str = "/ruler/checkpoint";

pub(super) struct Peers {
    rulers: Rulers,
    table: Arc<Table>,
    /// Rulers whose whole table was merged. From then on only their own groups bring news.
    merged: Mutex<BTreeSet<String>>,
}

impl Peers {
    pub(super) fn new(rulers: Rulers, table: Arc<Table>) -> Self {
        Self { rulers, table, merged: Mutex::default() }
    }

    /// Merges all that the other rulers know. This includes unhealthy ones, because after a pause all look unhealthy.
    pub(super) async fn read_all(&self) {
        self.merged.lock().clear();
        self.read(true, |_| false).await;
    }

    /// Merges all that the healthy rulers know.
    pub(super) async fn read_healthy(&self) {
        self.read(false, |_| false).await;
    }

    /// Merges the latest evaluations of the healthy rulers.
    pub(super) async fn read_news(&self) {
        self.read(false, |ruler| self.merged.lock().contains(&ruler.id)).await;
    }

    /// Returns the groups that the healthy rulers run or send for. One that does not answer has none.
    pub(super) async fn read_taken(&self) -> BTreeSet<GroupKey> {
        self.read(false, |_| true).await
    }

    /// Merges all of a ruler's table, or `only_own` groups, and returns the groups.
    async fn read(&self, asks_unhealthy: bool, only_own: impl Fn(&Instance) -> bool) -> BTreeSet<GroupKey> {
        let view = (self.rulers.ring)();
        let mut reads = Vec::new();
        for member in view.members() {
            let ruler = &member.instance;
            if ruler.id != self.rulers.id && ruler.state != State::Left && (member.healthy || asks_unhealthy) {
                reads.push(self.read_one(ruler, only_own(ruler)));
            }
        }
        let mut groups = BTreeSet::new();
        for read in join_all(reads).await {
            match read {
                Ok(read) => groups.extend(read),
                Err(error) => tracing::debug!(%error, "another ruler does not share its checkpoint"),
            }
        }
        groups
    }

    async fn read_one(&self, ruler: &Instance, own: bool) -> io::Result<Vec<GroupKey>> {
        let response = self.rulers.get(ruler, &format!("{PATH}?own={own}"), None).await?;
        let groups = merge_into(&self.table, response.bytes().await.map_err(io::Error::other)?).await?;
        if !own {
            self.merged.lock().insert(ruler.id.clone());
        }
        Ok(groups)
    }
}
