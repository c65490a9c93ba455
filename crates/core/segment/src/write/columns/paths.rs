//! Writes the path index of a page, and its extracted columns. `docs/format/paths.md` specifies both.
//!
//! An object with ever-changing keys, such as HTTP headers, is stored whole in one slot. A count by one header would have
//! to parse all these objects. So the values of a path within them are stored once more, as an *extracted column*. Doing that
//! for all paths would double the page, so they are chosen as in a knapsack problem, greedily by rows served for each byte.
//!
//! That rule alone would never choose a user agent, whose dictionary is large. But it is in most rows and its values
//! repeat, so many queries count by it. Such *frequent long* paths have a budget of their own.
//!
//! - `tree`: collects all paths with their values.
//! - `entries`: encodes the values of one path.
//! - `pairs`: finds the keys that `logfmt` may see within JSON.

mod entries;
mod pairs;
mod tree;

use hashbrown::HashSet;
use skald_model::{ColumnBuilder, varint};

use super::{gather::Columns, output::Output, sizes::Budget};
use crate::{
    columns::paths::{
        PageOutline, ROOT, Syntax,
        format::{
            ANY_PAIRS, HAS_OBJECTS, HAS_OMITTED, HAS_POOL, HAS_UNLISTED_ARRAYS, HAS_UNLISTED_SCALARS, HAS_WHOLE_LINES,
            IS_PAIR, VERSION,
        },
    },
    encoding::hasher::BuildSliceHasher,
    error::WriteError,
};
use entries::{Listing, put_column};
use tree::{Name, Tree};

/// A block of entries ends at this size. A query decompresses one for each path.
const BLOCK_BYTES: usize = 4 << 10;
/// This part of the general budget is kept for the keys of paths without entries, which show that a page lacks all others.
const KEYS_DIVISOR: usize = 4;
/// No path gets more than this part of the budget that is left, so that a few costly ones leave room for all cheap ones.
const SHARE_DIVISOR: usize = 3;
/// The estimated ratio by which keys and entries are compressed.
const COMPRESSION: usize = 2;

/// The chunks that let queries find a page's columns by their paths.
pub(crate) struct EncodedPaths {
    pub(crate) path_index: Vec<u8>,
    pub(crate) extracted: Vec<u8>,
}

/// The page whose paths are written.
#[derive(Clone, Copy)]
pub(super) struct PageValues<'p, 'a> {
    pub(super) outline: &'p PageOutline<'p, 'a>,
    pub(super) lines: &'p ColumnBuilder,
    pub(super) codes: &'p [u16],
    pub(super) columns: &'p Columns<'p>,
}

/// The paths that a path index has.
struct Choice {
    /// By path.
    is_in_tree: Vec<bool>,
    entries: Vec<Vec<u8>>,
    extracted: Vec<u8>,
    /// The bytes of the general budget that are left, as an estimate.
    budget: usize,
    /// The estimated bytes that frequent long paths have taken from their own budget.
    for_frequent: usize,
}

/// Encodes as many paths as fit into the `budget`. Returns `None` if that is none.
pub(super) fn encode(
    page: PageValues<'_, '_>,
    budget: Budget,
    out: &mut Output<'_>,
) -> Result<Option<EncodedPaths>, WriteError> {
    let Some(mut start) = start(page) else { return Ok(None) };
    let tree = Tree::of(page);
    let mut listings: Vec<Listing> = (0..tree.paths.len()).filter_map(|path| Listing::of(&tree, path, page)).collect();
    listings.sort_by(|a, b| b.worth().total_cmp(&a.worth()));
    let mut estimated = Budget { general: budget.general.saturating_sub(start.len() / COMPRESSION), ..budget };
    // The sizes are estimates until the path index is compressed, so a second attempt may have to aim lower.
    for _ in 0..2 {
        let choice = Choice::of(&tree, &listings, page, estimated, out)?;
        if choice.entries.iter().all(Vec::is_empty) {
            break;
        }
        let path_index = choice.path_index(&tree, &mut start, out)?;
        let stored = path_index.len() + choice.extracted.len();
        let allowed = budget.general + if choice.for_frequent > 0 { budget.frequent } else { 0 };
        if stored <= allowed {
            return Ok(Some(EncodedPaths { path_index, extracted: choice.extracted }));
        }
        estimated.general = estimated.general.saturating_sub(choice.budget + 2 * (stored - allowed));
    }
    Ok(None)
}

/// Returns the part of the path index before its tree. The flags come first.
fn start(page: PageValues<'_, '_>) -> Option<Vec<u8>> {
    let (common, syntaxes) = (page.outline.common()?, page.outline.syntaxes());
    let words = pairs::words(page.lines, |row| syntaxes[usize::from(page.codes[row])] == Syntax::Json);
    let flags = u8::from(common.whole_lines.is_some()) * HAS_WHOLE_LINES
        + u8::from(common.pool.is_some()) * HAS_POOL
        + u8::from(words.is_none()) * ANY_PAIRS;
    let mut start = vec![flags];
    varint::put_bytes(&mut start, &syntaxes[1..].iter().map(|&syntax| syntax as u8).collect::<Vec<_>>());
    [&common.codes]
        .into_iter()
        .chain(&common.whole_lines)
        .chain(&common.pool)
        .for_each(|it| put_column(&mut start, it));
    varint::put_bytes(&mut start, &words.unwrap_or_default());
    Some(start)
}

impl Choice {
    /// Chooses among `listings`, of which the first are worth most.
    fn of(
        tree: &Tree<'_>,
        listings: &[Listing],
        page: PageValues<'_, '_>,
        budget: Budget,
        out: &mut Output<'_>,
    ) -> Result<Self, WriteError> {
        let (count, for_keys) = (tree.paths.len(), budget.general / KEYS_DIVISOR);
        let (is_in_tree, entries) = (vec![false; count], vec![Vec::new(); count]);
        let mut choice =
            Self { is_in_tree, entries, extracted: Vec::new(), budget: budget.general - for_keys, for_frequent: 0 };
        let mut frequent = Vec::new();
        for listing in listings {
            if choice.keys_cost(tree, listing.path) + listing.estimate <= choice.budget / SHARE_DIVISOR
                && let Some(cost) = choice.list(tree, listing, page, choice.budget, out)?
            {
                choice.budget -= cost;
            } else if listing.is_frequent_and_long {
                frequent.push(listing);
            }
        }
        frequent.sort_by_key(|listing| std::cmp::Reverse(listing.rows));
        for listing in frequent {
            let left = budget.frequent - choice.for_frequent;
            choice.for_frequent += choice.list(tree, listing, page, left, out)?.unwrap_or(0);
        }
        choice.budget += for_keys;
        choice.add_namesakes(tree);
        choice.add_siblings(tree);
        Ok(choice)
    }

    /// Gives a path its entries, and returns their cost. Returns `None` and changes nothing if that exceeds `limit`.
    fn list(
        &mut self,
        tree: &Tree<'_>,
        listing: &Listing,
        page: PageValues<'_, '_>,
        limit: usize,
        out: &mut Output<'_>,
    ) -> Result<Option<usize>, WriteError> {
        let before = self.extracted.len();
        let entries = listing.encode(tree, page, &mut self.extracted, out)?;
        let cost = self.keys_cost(tree, listing.path) + entries.len() / COMPRESSION + self.extracted.len() - before;
        if cost > limit {
            self.extracted.truncate(before);
            return Ok(None);
        }
        self.add(tree, listing.path);
        self.entries[listing.path] = entries;
        Ok(Some(cost))
    }

    /// Returns the estimated stored bytes that adding a path to the tree takes.
    fn keys_cost(&self, tree: &Tree<'_>, path: usize) -> usize {
        self.missing(tree, path).map(|path| key_cost(tree, path)).sum()
    }

    /// Returns a path and its parents, as far as the tree lacks them.
    fn missing(&self, tree: &Tree<'_>, path: usize) -> impl Iterator<Item = usize> {
        let parent = |&path: &usize| Some(tree.paths[path].parent).filter(|&it| it != ROOT).map(|it| it as usize);
        std::iter::successors(Some(path), parent).take_while(|&path| !self.is_in_tree[path])
    }

    fn add(&mut self, tree: &Tree<'_>, path: usize) {
        for path in self.missing(tree, path).collect::<Vec<_>>() {
            self.is_in_tree[path] = true;
        }
    }

    /// Adds the paths that could give the same name as one with entries. Readers rely on finding them.
    fn add_namesakes(&mut self, tree: &Tree<'_>) {
        let mut names: HashSet<Name, BuildSliceHasher> = HashSet::default();
        let mut beginnings = names.clone();
        // So far the tree has the paths with entries and their parents. Each key is read once, however many lie below it.
        for path in (0..tree.paths.len()).filter(|&path| self.is_in_tree[path]) {
            names.extend((!self.entries[path].is_empty()).then_some(tree.paths[path].name));
            beginnings.extend(tree.beginnings_of_name(path));
        }
        for (number, path) in tree.paths.iter().enumerate() {
            if names.contains(&path.name) || path.has_arrays && beginnings.contains(&path.name) {
                self.budget = self.budget.saturating_sub(self.keys_cost(tree, number));
                self.add(tree, number);
            }
        }
    }

    /// Adds the children of the tree's paths, the outer ones first, unless there are too many.
    fn add_siblings(&mut self, tree: &Tree<'_>) {
        let mut parents = std::collections::VecDeque::from([ROOT]);
        while let Some(parent) = parents.pop_front() {
            let children = tree.children(parent);
            let missing = children.iter().map(|&path| path as usize).filter(|&path| !self.is_in_tree[path]);
            let cost: usize = missing.map(|path| key_cost(tree, path)).sum();
            if cost <= self.budget / 2 {
                self.budget -= cost;
                children.iter().for_each(|&path| self.add(tree, path as usize));
            }
            parents.extend(children.iter().filter(|&&path| self.is_in_tree[path as usize]));
        }
    }

    /// Encodes the path index that begins with `start`.
    fn path_index(&self, tree: &Tree<'_>, start: &mut [u8], out: &mut Output<'_>) -> Result<Vec<u8>, WriteError> {
        let omitted =
            |parent| u8::from(tree.children(parent).iter().any(|&it| !self.is_in_tree[it as usize])) * HAS_OMITTED;
        start[0] = start[0] & !HAS_OMITTED | omitted(ROOT);
        let mut parts = vec![start.to_vec(), Vec::new()];
        let mut pending: Vec<(u32, u8)> = tree.children(ROOT).iter().rev().map(|&path| (path, 0)).collect();
        while let Some((number, depth)) = pending.pop() {
            if !self.is_in_tree[number as usize] {
                continue;
            }
            let (path, entries) = (&tree.paths[number as usize], &self.entries[number as usize]);
            let flags = u8::from(path.is_pair) * IS_PAIR
                + u8::from(path.has_objects) * HAS_OBJECTS
                + u8::from(path.has_scalars && entries.is_empty()) * HAS_UNLISTED_SCALARS
                + u8::from(path.has_arrays && (entries.is_empty() || path.has_scalars)) * HAS_UNLISTED_ARRAYS
                + omitted(number);
            parts[0].extend([depth, flags]);
            varint::put_bytes(&mut parts[0], path.key);
            varint::put_u64(&mut parts[0], entries.len() as u64);
            match parts.last_mut().filter(|block| block.len() < BLOCK_BYTES || entries.is_empty()) {
                Some(block) => block.extend_from_slice(entries),
                None => parts.push(entries.clone()),
            }
            pending.extend(tree.children(number).iter().rev().map(|&child| (child, depth + 1)));
        }
        let mut path_index = vec![VERSION];
        for part in &parts {
            let (codec, stored) = out.tools.compressor.compress(out.tools.codec, part)?;
            path_index.push(codec);
            varint::put_u64(&mut path_index, part.len() as u64);
            varint::put_bytes(&mut path_index, stored);
        }
        Ok(path_index)
    }
}

/// Returns the estimated stored bytes of a path in the tree.
fn key_cost(tree: &Tree<'_>, path: usize) -> usize {
    (4 + tree.paths[path].key.len()).div_ceil(COMPRESSION)
}
