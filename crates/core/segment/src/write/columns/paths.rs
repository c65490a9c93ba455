//! Writes the directory of a page's paths, and copies of the values within objects in slots. `docs/format/paths.md`
//! specifies both.
//!
//! - `tree`: collects all paths with their values.
//! - `entries`: encodes the values of one path.
//! - `pairs`: finds the keys that `logfmt` may see within JSON.

mod entries;
mod pairs;
mod tree;

use hashbrown::HashSet;
use skald_model::{ColumnBuilder, varint};

use super::{gather::Columns, output::Output};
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
/// This part of the budget is kept for the keys of paths without entries, which show that a page lacks all others.
const KEYS_DIVISOR: usize = 4;
/// No path gets more than this part of the budget that is left, so that a few costly ones leave room for all cheap ones.
const SHARE_DIVISOR: usize = 3;
/// The estimated ratio by which keys and entries are compressed.
const COMPRESSION: usize = 2;

/// The chunks that let queries find a page's columns by their paths.
pub(crate) struct EncodedPaths {
    pub(crate) directory: Vec<u8>,
    pub(crate) copies: Vec<u8>,
}

/// The page whose paths are written.
#[derive(Clone, Copy)]
pub(super) struct PageValues<'p, 'a> {
    pub(super) outline: &'p PageOutline<'p, 'a>,
    pub(super) lines: &'p ColumnBuilder,
    pub(super) codes: &'p [u16],
    pub(super) columns: &'p Columns<'p>,
}

/// The paths that a directory has.
struct Choice {
    /// By path.
    is_in_tree: Vec<bool>,
    entries: Vec<Vec<u8>>,
    copies: Vec<u8>,
    /// The bytes that are left, as an estimate.
    budget: usize,
}

/// Encodes as many paths as fit into `budget` bytes. Returns `None` if that is none.
pub(super) fn encode(
    page: PageValues<'_, '_>,
    budget: usize,
    out: &mut Output<'_>,
) -> Result<Option<EncodedPaths>, WriteError> {
    let Some(mut start) = start(page) else { return Ok(None) };
    let tree = Tree::of(page);
    let mut listings: Vec<Listing> = (0..tree.paths.len()).filter_map(|path| Listing::of(&tree, path, page)).collect();
    listings.sort_by(|a, b| b.worth().total_cmp(&a.worth()));
    let mut estimated = budget.saturating_sub(start.len() / COMPRESSION);
    // The sizes are estimates until the directory is compressed, so a second attempt may have to aim lower.
    for _ in 0..2 {
        let choice = Choice::of(&tree, &listings, page, estimated, out)?;
        if choice.entries.iter().all(Vec::is_empty) {
            break;
        }
        let directory = choice.directory(&tree, &mut start, out)?;
        let stored = directory.len() + choice.copies.len();
        if stored <= budget {
            return Ok(Some(EncodedPaths { directory, copies: choice.copies }));
        }
        estimated = estimated.saturating_sub(choice.budget + 2 * (stored - budget));
    }
    Ok(None)
}

/// Returns the part of the directory before its tree. The flags come first.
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
        budget: usize,
        out: &mut Output<'_>,
    ) -> Result<Self, WriteError> {
        let (count, for_keys) = (tree.paths.len(), budget / KEYS_DIVISOR);
        let (is_in_tree, entries) = (vec![false; count], vec![Vec::new(); count]);
        let mut choice = Self { is_in_tree, entries, copies: Vec::new(), budget: budget - for_keys };
        for listing in listings {
            let keys = choice.missing(tree, listing.path).map(|path| key_cost(tree, path)).sum::<usize>();
            if keys + listing.estimate > choice.budget / SHARE_DIVISOR {
                continue;
            }
            let before = choice.copies.len();
            let entries = listing.encode(tree, page, &mut choice.copies, out)?;
            if keys + entries.len() / COMPRESSION + choice.copies.len() - before > choice.budget {
                choice.copies.truncate(before);
                continue;
            }
            choice.budget -= entries.len() / COMPRESSION + choice.copies.len() - before;
            choice.add(tree, listing.path);
            choice.entries[listing.path] = entries;
        }
        choice.budget += for_keys;
        choice.add_namesakes(tree);
        choice.add_siblings(tree);
        Ok(choice)
    }

    /// Returns a path and its parents, as far as the tree lacks them.
    fn missing(&self, tree: &Tree<'_>, path: usize) -> impl Iterator<Item = usize> {
        let parent = |&path: &usize| Some(tree.paths[path].parent).filter(|&it| it != ROOT).map(|it| it as usize);
        std::iter::successors(Some(path), parent).take_while(|&path| !self.is_in_tree[path])
    }

    fn add(&mut self, tree: &Tree<'_>, path: usize) {
        for path in self.missing(tree, path).collect::<Vec<_>>() {
            self.is_in_tree[path] = true;
            self.budget = self.budget.saturating_sub(key_cost(tree, path));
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
                self.add(tree, number);
            }
        }
    }

    /// Adds all paths below those of the tree, the outer ones first, unless there are too many.
    fn add_siblings(&mut self, tree: &Tree<'_>) {
        let mut parents = std::collections::VecDeque::from([ROOT]);
        while let Some(parent) = parents.pop_front() {
            let children = tree.children(parent);
            let missing = children.iter().map(|&path| path as usize).filter(|&path| !self.is_in_tree[path]);
            if missing.map(|path| key_cost(tree, path)).sum::<usize>() <= self.budget / 2 {
                children.iter().for_each(|&path| self.add(tree, path as usize));
            }
            parents.extend(children.iter().filter(|&&path| self.is_in_tree[path as usize]));
        }
    }

    /// Encodes the directory that begins with `start`.
    fn directory(&self, tree: &Tree<'_>, start: &mut [u8], out: &mut Output<'_>) -> Result<Vec<u8>, WriteError> {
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
        let mut directory = vec![VERSION];
        for part in &parts {
            let (codec, stored) = out.tools.compressor.compress(out.tools.codec, part)?;
            directory.push(codec);
            varint::put_u64(&mut directory, part.len() as u64);
            varint::put_bytes(&mut directory, stored);
        }
        Ok(directory)
    }
}

/// Returns the estimated stored bytes of a path in the tree.
fn key_cost(tree: &Tree<'_>, path: usize) -> usize {
    (4 + tree.paths[path].key.len()).div_ceil(COMPRESSION)
}
