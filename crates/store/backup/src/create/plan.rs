//! The objects that make up a cluster at one moment.

use std::{collections::BTreeMap, sync::Arc};

use skald_catalog::{Content, PageRef, Root, RootCursor, keys};
use skald_model::{CommitVector, LogPosition};

use crate::{bucket::Bucket, error::Result};

/// The objects beside the catalog. Others are rebuilt by the servers, describe running processes, or are not Skald's.
const SIDE_PREFIXES: [&str; 8] = [
    keys::WRITERS_PREFIX,
    keys::LOSSES_PREFIX,
    keys::USAGE_PREFIX,
    "import/",
    "rules/",
    "rules-mutes/",
    "rules-state/",
    "saved-searches/",
];

/// An object to back up.
pub(super) struct Item {
    pub(super) key: String,
    pub(super) kind: Kind,
    /// Approximate, for the progress.
    pub(super) bytes: u64,
}

pub(super) enum Kind {
    Root(Arc<Root>),
    Page(PageRef),
    /// Its key is random, so a copy with its name has its content.
    Folded,
    /// Its key may have held other content before the bucket was put back.
    Flushed,
    /// May change or vanish at any time, and no rows depend on it.
    Side,
}

/// Returns the newest root and all objects that go with it, the most short-lived first.
///
/// The root is read last. It then has consumed every flushed object that was collected before the listing, and it has
/// the rows of every listed record of an import.
pub(super) async fn plan(cluster: &Bucket, cursor: &mut RootCursor) -> Result<(Arc<Root>, Vec<Item>)> {
    let logs = cluster.list(keys::LOGS_PREFIX).await?.into_iter().map(|meta| (meta.key, meta.size)).collect();
    let mut side = vec![Item { key: keys::CLUSTER_KEY.to_owned(), kind: Kind::Side, bytes: 0 }];
    for prefix in SIDE_PREFIXES {
        let listed = cluster.list(prefix).await?;
        side.extend(listed.into_iter().map(|meta| Item { key: meta.key, kind: Kind::Side, bytes: meta.size }));
    }
    let content = cluster.call(async || cursor.refresh().await.cloned()).await?;
    let root = content.root();

    let mut items = catalog_items(root);
    items.extend(side);
    items.extend(log_items(root, &logs));
    items.extend(folded_items(&content));
    Ok((root.clone(), items))
}

fn catalog_items(root: &Arc<Root>) -> Vec<Item> {
    let mut items = Vec::new();
    if root.generation > 0 {
        items.push(Item { key: keys::root_key(root.shard, root.generation), kind: Kind::Root(root.clone()), bytes: 0 });
    }
    for page in &root.pages {
        items.push(Item {
            key: keys::page_key(root.shard, page.hash),
            kind: Kind::Page(page.clone()),
            bytes: page.bytes,
        });
    }
    items
}

/// The SEALs that the root needs, and every position from the root to the end of its log. `listed` has the size of each
/// key.
fn log_items(root: &Root, listed: &BTreeMap<String, u64>) -> Vec<Item> {
    let mut items = Vec::new();
    for seal in root.seals() {
        items.push(Item { key: keys::log_key(&seal.writer, seal.seq), kind: Kind::Side, bytes: 0 });
    }
    let mut watermarks = CommitVector::new();
    for (writer, seq) in listed.keys().filter_map(|key| keys::parse_log_key(key)) {
        watermarks.raise(&writer, seq);
    }
    for (writer, watermark) in watermarks.iter().filter(|(writer, _)| !root.ended.contains(*writer)) {
        for seq in root.consumed.get(writer) + 1..=watermark {
            let key = keys::log_key(writer, seq);
            let position = LogPosition { writer: writer.clone(), seq };
            let is_settled = root.losses.iter().any(|loss| loss.state.is_settled() && loss.subject.includes(&position));
            if listed.contains_key(&key) || !is_settled {
                items.push(Item { bytes: listed.get(&key).copied().unwrap_or(0), key, kind: Kind::Flushed });
            }
        }
    }
    items
}

fn folded_items(content: &Content) -> impl Iterator<Item = Item> {
    let mut sizes: BTreeMap<&str, u64> = BTreeMap::new();
    for entry in content.entries() {
        // The indexes are at the end of an object.
        sizes.insert(&entry.object, entry.section.index.end);
    }
    sizes.into_iter().rev().map(|(key, bytes)| Item { key: key.to_owned(), kind: Kind::Folded, bytes })
}
