//! Size of each column in folded objects.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use skald_segment::{Directory, DirectoryRead, SectionIndex, describe};

/// Returns the stored bytes per column, largest first.
pub(super) fn shares(objects: impl Iterator<Item = Bytes>) -> Result<Vec<(String, u64)>> {
    let mut shares: BTreeMap<String, u64> = BTreeMap::new();
    for object in objects {
        let located = Directory::locate(&object, object.len() as u64).context("an object without directory")?;
        let DirectoryRead::Directory(directory) = located else { anyhow::bail!("a directory outside its object") };
        let index = |entry: &skald_segment::SectionEntry| {
            SectionIndex::decode(entry, &object.slice(entry.index.start as usize..entry.index.end as usize))
        };
        let indexes: Vec<_> = directory.sections.iter().map(index).collect::<Result<_, _>>()?;
        for (_, columns) in describe(&directory, &indexes).sections {
            for share in columns.context("a section without index")? {
                *shares.entry(share.column).or_default() += share.stored;
            }
        }
    }
    ensure!(!shares.is_empty(), "nothing was folded");
    let mut shares: Vec<_> = shares.into_iter().collect();
    shares.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
    Ok(shares)
}
