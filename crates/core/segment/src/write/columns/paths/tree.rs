//! All paths of a page: in its shapes, and within its objects in slots.

use hashbrown::HashMap;
use skald_model::{
    escapes,
    json::{string_end, value_end, whitespace_end},
};

use super::PageValues;
use crate::{
    columns::paths::{Entry, ValueType},
    encoding::hasher::BuildSliceHasher,
    write::columns::mix,
};

/// A hash of the ASCII letters and digits of a path. Paths with different names give different labels.
pub(super) type Name = u64;

/// One path, with its values.
#[derive(Default)]
pub(super) struct Path<'p> {
    pub(super) parent: u32,
    pub(super) key: &'p [u8],
    pub(super) is_pair: bool,
    pub(super) name: Name,
    pub(super) has_objects: bool,
    pub(super) has_arrays: bool,
    /// This includes `null`.
    pub(super) has_scalars: bool,
    /// The values that shapes show, without objects.
    pub(super) entries: Vec<Entry<'p>>,
    /// The same within slots: each with its row, ascending, and as it is written.
    pub(super) leaves: Vec<(u32, &'p [u8])>,
    children: Vec<u32>,
    /// The path that came after it in the last object.
    successor: u32,
}

pub(super) struct Tree<'p> {
    /// Each comes after its parent.
    pub(super) paths: Vec<Path<'p>>,
    roots: Vec<u32>,
    /// The paths of JSON, by their parents and keys.
    numbers: HashMap<(u32, &'p [u8]), u32, BuildSliceHasher>,
    previous: u32,
    /// By code, its rows.
    pub(super) rows_of_codes: Vec<Vec<u32>>,
}

impl<'p> Tree<'p> {
    pub(super) fn of(page: PageValues<'p, '_>) -> Self {
        let mut rows_of_codes = vec![Vec::new(); page.outline.syntaxes().len()];
        page.codes.iter().zip(0..).for_each(|(&code, row)| rows_of_codes[usize::from(code)].push(row));
        let mut tree =
            Self { paths: Vec::new(), roots: Vec::new(), numbers: HashMap::default(), previous: 0, rows_of_codes };
        let mut slots = Vec::new();
        for (parent, key, is_pair) in page.outline.paths() {
            let number = tree.add(parent, key, is_pair);
            let (mut entries, has_objects) = page.outline.entries(number as usize);
            let before = slots.len();
            slots.extend(entries.extract_if(.., |it| it.value_type == ValueType::ObjectSlot).map(|it| (number, it)));
            let path = &mut tree.paths[number as usize];
            path.has_objects = has_objects || slots.len() > before;
            path.has_arrays = entries.iter().any(|entry| entry.value_type == ValueType::Array);
            path.has_scalars = entries.iter().any(|entry| entry.value_type != ValueType::Array);
            path.entries = entries;
        }
        for (path, Entry { columns, codes, .. }) in slots {
            let column = &page.columns.columns[columns[0]];
            let rows: Vec<u32> =
                codes.iter().flat_map(|&code| &tree.rows_of_codes[usize::from(code)]).copied().collect();
            for row in rows {
                // A constant has one text, and no rows.
                let object = column.texts[column.rows.binary_search(&row).unwrap_or(0)];
                tree.add_members(object, 0, path, row).expect("the object of a slot is valid");
            }
        }
        tree.paths.iter_mut().for_each(|path| path.leaves.sort_by_key(|(row, _)| *row));
        tree
    }

    pub(super) fn children(&self, parent: u32) -> &[u32] {
        self.paths.get(parent as usize).map_or(&self.roots, |parent| &parent.children)
    }

    /// Returns the name of the parent of a path, and the name after each letter and digit of its last key.
    pub(super) fn beginnings_of_name(&self, path: usize) -> Vec<Name> {
        let path = &self.paths[path];
        let mut beginnings = vec![self.name_of(path.parent)];
        name_after(self.name_of(path.parent), path.key, path.is_pair, |name| beginnings.push(name));
        beginnings
    }

    fn name_of(&self, path: u32) -> Name {
        self.paths.get(path as usize).map_or(1, |path| path.name)
    }

    fn add(&mut self, parent: u32, key: &'p [u8], is_pair: bool) -> u32 {
        let number = self.paths.len() as u32;
        let name = name_after(self.name_of(parent), key, is_pair, |_| ());
        self.paths.get_mut(parent as usize).map_or(&mut self.roots, |parent| &mut parent.children).push(number);
        self.paths.push(Path { parent, key, is_pair, name, ..Path::default() });
        if !is_pair {
            self.numbers.insert((parent, key), number);
        }
        number
    }

    /// Returns the path of JSON with `key` below `parent`, and adds it if it is new.
    #[inline]
    fn path(&mut self, parent: u32, key: &'p [u8]) -> u32 {
        // Objects share most of their runs of keys, so a comparison usually saves the hash.
        let mut number = self.paths[self.previous as usize].successor;
        let expected = &self.paths[number as usize];
        if expected.parent != parent || expected.key != key {
            number = self.numbers.get(&(parent, key)).copied().unwrap_or_else(|| self.add(parent, key, false));
            self.paths[self.previous as usize].successor = number;
        }
        self.previous = number;
        number
    }

    /// Adds the members of the object at `start` of `text`, which is the value of `parent` in `row`. Returns its end.
    fn add_members(&mut self, text: &'p [u8], start: usize, parent: u32, row: u32) -> Option<usize> {
        let mut at = whitespace_end(text, start + 1);
        while *text.get(at)? == b'"' {
            let quote = string_end(text, at + 1)?.quote;
            let value = whitespace_end(text, quote + 2);
            let number = self.path(parent, &text[at + 1..quote]);
            let path = &mut self.paths[number as usize];
            let end = if *text.get(value)? == b'{' {
                path.has_objects = true;
                self.add_members(text, value, number, row)?
            } else {
                let end = value_end(text, value)?;
                *(if text[value] == b'[' { &mut path.has_arrays } else { &mut path.has_scalars }) = true;
                path.leaves.push((row, text[value..end].trim_ascii_end()));
                end
            };
            at = whitespace_end(text, end);
            if *text.get(at)? == b',' {
                at = whitespace_end(text, at + 1);
            }
        }
        Some(at + 1)
    }
}

/// Returns the name of a path with `key` below one with `name`. `visit` gets the name after each letter and digit.
fn name_after(mut name: Name, key: &[u8], is_pair: bool, mut visit: impl FnMut(Name)) -> Name {
    let mut unescaped = Vec::new();
    let is_escaped = !is_pair && key.contains(&b'\\') && escapes::unescape(key, &mut unescaped).is_ok();
    for &byte in (if is_escaped { &unescaped[..] } else { key }).iter().filter(|byte| byte.is_ascii_alphanumeric()) {
        name = mix(name, byte.into());
        visit(name);
    }
    name
}
