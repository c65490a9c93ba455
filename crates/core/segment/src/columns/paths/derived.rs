//! The path index that follows from the shapes of a page. It is the same for every query, and the writer stores a part of it.

use std::{ops::Range, sync::OnceLock};

use hashbrown::HashMap;
use skald_model::{
    LineKind, WantedPaths, escapes,
    json::{resembles_json, string_end, value_end, whitespace_end},
};

use super::{
    ColumnLocation, CommonColumns, Form, Lookup, MEMBERS_BYTES_MAX, Member, Source, Syntax, ValueType,
    matching::Matching,
};
use crate::columns::{
    WHOLE_LINE,
    ending::Ending,
    page_head::{ColumnSizes, PageHead},
    path_tree::{DerivedPathIndex, Path, Value},
    shapes::{MARK, Shape},
};

/// The writer cuts no deeper line.
const DEPTH_MAX: usize = 64;
/// The parent of the paths of an outermost object.
pub(crate) const ROOT: u32 = u32::MAX;
/// The parent of the keys of `logfmt`.
const PAIRS: u32 = u32::MAX - 1;
const NO_VALUE: u32 = u32::MAX;

/// The values of one path that have the same text and columns.
pub(crate) struct Entry<'a> {
    pub(crate) value_type: ValueType,
    /// Their part of a shape.
    pub(crate) text: &'a [u8],
    pub(crate) columns: &'a [usize],
    /// Ascending. A code comes twice if its shape repeats a key whose value has no slot.
    pub(crate) codes: Vec<u16>,
}

impl DerivedPathIndex {
    fn of(head: &PageHead<'_>) -> Self {
        let mut parser = Parser::default();
        parser.path_index.values.reserve(head.slot_columns.all().len());
        for code in 0..head.shapes.len() {
            let syntax = head.shape(code).map_or(Syntax::Unknown, |shape| parser.shape(&shape, code as u16));
            parser.path_index.syntaxes.push(syntax);
        }
        parser.path_index
    }

    /// Returns the values of a path, the last first.
    fn values_of(&self, path: usize) -> impl Iterator<Item = &Value> {
        let last = self.values.get(self.paths[path].last_value as usize);
        std::iter::successors(last, |value| self.values.get(value.previous as usize))
    }

    /// Returns the values of a path that `is_kept` accepts.
    fn entries<'h>(&self, head: &'h PageHead<'_>, path: usize, is_kept: impl Fn(&Value) -> bool) -> Vec<Entry<'h>> {
        let mut entries: Vec<Entry<'h>> = Vec::new();
        let mut numbers = HashMap::new();
        let mut number = 0;
        for value in self.values_of(path).filter(|value| is_kept(value)) {
            let Some(shape) = head.shape(value.code.into()) else { continue };
            let slots_before = |at: u32| shape.slots.partition_point(|slot| slot.end < at);
            let text = &shape.text[value.text.start as usize..value.text.end as usize];
            let columns =
                &head.slot_columns[value.code.into()][slots_before(value.text.start)..slots_before(value.text.end)];
            // Most paths have one entry, which needs no table.
            if entries.get(number).is_none_or(|entry| (entry.text, entry.columns) != (text, columns)) {
                if let [first] = &entries[..] {
                    numbers.insert((first.text, first.columns), 0);
                }
                number = if entries.is_empty() { 0 } else { *numbers.entry((text, columns)).or_insert(entries.len()) };
            }
            if number == entries.len() {
                entries.push(Entry { value_type: value.value_type, text, columns, codes: Vec::new() });
            }
            entries[number].codes.push(value.code);
        }
        entries.iter_mut().for_each(|entry| entry.codes.reverse());
        entries
    }

    /// Returns whether a path is the key of a pair, and its keys, the outermost first.
    fn keys(&self, path: usize) -> (bool, Vec<&[u8]>) {
        let upwards = std::iter::successors(self.paths.get(path), |path| self.paths.get(path.parent as usize));
        let mut keys: Vec<&[u8]> = upwards.map(|path| &*path.key).collect();
        keys.reverse();
        (self.paths[path].parent == PAIRS, keys)
    }

    /// Returns `None` if the wanted paths take too much memory.
    fn look_up(&self, head: &PageHead<'_>, wanted: &WantedPaths) -> Option<Lookup> {
        let mut forms: Vec<Form> = self.syntaxes.iter().map(|syntax| syntax.form(wanted)).collect();
        let mut matching = Matching::new(wanted);
        let mut within = Vec::with_capacity(self.paths.len());
        let mut matched = Vec::new();
        for (number, Path { parent, key, .. }) in self.paths.iter().enumerate() {
            let parent = match *parent {
                ROOT => matching.of_json.clone(),
                PAIRS => matching.of_pairs.clone(),
                parent => Range::clone(&within[parent as usize]),
            };
            let candidates = matching.step(parent, key);
            let is_open = !candidates.is_empty() && matching.labels(&candidates, ValueType::Object) == 0;
            within.push(if is_open { candidates.clone() } else { 0..0 });
            if !candidates.is_empty() {
                use ValueType::{Array, Null, Object, ObjectSlot, Scalar};
                let labels = [Scalar, Null, Array, ObjectSlot, Object].map(|it| matching.labels(&candidates, it));
                matched.push((number, labels));
            }
        }

        // Members keep neither their order, which decides between two values for one label, nor the keys within an object.
        let mut labels_of_codes = vec![0; forms.len()];
        for (path, labels) in &matched {
            for value in self.values_of(*path) {
                let (code, labels) = (usize::from(value.code), labels[value.value_type as usize]);
                let is_object = matches!(value.value_type, ValueType::Object | ValueType::ObjectSlot);
                if labels_of_codes[code] & labels != 0 || is_object && labels != 0 {
                    forms[code] = Form::Doubtful;
                }
                labels_of_codes[code] |= labels;
            }
        }

        let mut members = Vec::new();
        let mut budget = MEMBERS_BYTES_MAX;
        for (path, labels) in matched {
            let is_shown = |value: &Value| {
                labels[value.value_type as usize] != 0 && forms[usize::from(value.code)] != Form::Doubtful
            };
            for Entry { value_type, text, columns, codes } in self.entries(head, path, is_shown) {
                let (is_pair, keys) = self.keys(path);
                let sources = columns.iter().copied().map(Source::Described).collect();
                let member = Member::of_value(value_type, text, sources, codes).with_keys(is_pair, &keys);
                budget = budget.checked_sub(member.heap_bytes())?;
                members.push(member);
            }
        }
        let may_have_pairs = wanted.has_pairs() && self.may_have_equals_sign(head);
        Some(Lookup { forms, members, common: None, may_have_pairs })
    }

    /// Returns false if no line of JSON has `=`.
    fn may_have_equals_sign(&self, head: &PageHead<'_>) -> bool {
        let in_column = |column: usize| {
            let (prefix, suffix) = head.columns[column].affixes();
            [prefix, suffix].iter().any(|text| text.of(head.fields.head).contains(&b'='))
                || head.listed(column).into_iter().flatten().any(|value| value.contains(&b'='))
                || head.columns[column].alphabet().is_some_and(|alphabet| alphabet.bytes().contains(b'='))
        };
        let mut is_known = vec![false; head.columns.len()];
        (0..self.syntaxes.len()).filter(|&code| self.syntaxes[code] == Syntax::Json).any(|code| {
            let mut new = head.slot_columns[code].iter().filter(|&&it| !std::mem::replace(&mut is_known[it], true));
            head.shape(code).is_some_and(|shape| memchr::memchr(b'=', &shape.text[shape.place()]).is_some())
                || new.any(|&column| in_column(column))
        })
    }
}

impl PageHead<'_> {
    /// Looks up the `wanted` paths in the shapes. Returns `None` if they take too much memory.
    pub(crate) fn look_up(&self, wanted: &WantedPaths) -> Option<Lookup> {
        let own = OnceLock::new();
        self.fields.paths.unwrap_or(&own).get_or_init(|| DerivedPathIndex::of(self)).look_up(self, wanted)
    }
}

/// The paths and the columns of a page, for the writer of its path index.
pub(crate) struct PageOutline<'p, 'a> {
    head: &'p PageHead<'a>,
    path_index: DerivedPathIndex,
    /// The number of rows with each code.
    code_rows: &'p [usize],
    sizes: ColumnSizes,
}

impl<'p, 'a> PageOutline<'p, 'a> {
    pub(crate) fn of(head: &'p PageHead<'a>, code_rows: &'p [usize]) -> Self {
        Self { head, path_index: DerivedPathIndex::of(head), code_rows, sizes: head.column_sizes(code_rows) }
    }

    /// Returns the syntax of each code.
    pub(crate) fn syntaxes(&self) -> &[Syntax] {
        &self.path_index.syntaxes
    }

    /// Returns each path in turn: its parent, its key, and whether it is the key of a pair.
    pub(crate) fn paths(&self) -> impl Iterator<Item = (u32, &[u8], bool)> {
        let paths = self.path_index.paths.iter();
        paths.map(|path| (if path.parent == PAIRS { ROOT } else { path.parent }, &*path.key, path.parent == PAIRS))
    }

    /// Returns the values of a path, and whether it has any [`ValueType::Object`] besides.
    pub(crate) fn entries(&self, path: usize) -> (Vec<Entry<'p>>, bool) {
        let is_object = |value: &Value| value.value_type == ValueType::Object;
        let entries = self.path_index.entries(self.head, path, |value| !is_object(value));
        (entries, self.path_index.values_of(path).any(is_object))
    }

    /// Returns a column that has a cell in exactly the rows of an `entry`, or needs none.
    pub(crate) fn column(&self, column: usize, entry: &Entry<'_>) -> Option<ColumnLocation> {
        let rows: usize = entry.codes.iter().map(|&code| self.code_rows[usize::from(code)]).sum();
        let is_own = rows == self.sizes.cells[column] || self.head.columns[column].is_constant();
        let in_pool = if self.head.columns.is_pooled(column) { self.sizes.in_pool[column] } else { 0 };
        if is_own { Some(ColumnLocation { in_pool, ..self.head.located(column)? }) } else { None }
    }

    pub(crate) fn common(&self) -> Option<CommonColumns> {
        let mut common = self.head.common()?;
        common.pool.iter_mut().for_each(|pool| pool.in_pool = self.sizes.pool_len);
        Some(common)
    }
}

#[derive(Default)]
struct Parser<'a> {
    path_index: DerivedPathIndex,
    /// The numbers of paths, by their parents and keys.
    numbers: HashMap<(u32, &'a [u8]), u32>,
    /// For each path, the one that came next in its last shape.
    successors: Vec<u32>,
    previous: u32,
    /// The current shape, with marks in place of its endings, which may look like JSON.
    masked: Vec<u8>,
    /// Its values so far, each with its path and its place in `masked`.
    found: Vec<(u32, Range<usize>, ValueType)>,
}

impl<'a> Parser<'a> {
    fn shape(&mut self, shape: &Shape<'a>, code: u16) -> Syntax {
        debug_assert_ne!(usize::from(code), WHOLE_LINE);
        let place = shape.place();
        let text = &shape.text[place.clone()];
        if shape.kind == LineKind::Text || shape.kind == LineKind::Logfmt && resembles_json(text) {
            return if resembles_json(text) { Syntax::Unknown } else { Syntax::Text };
        }
        self.found.clear();
        self.masked.clear();
        self.masked.extend_from_slice(text);
        shape.slots.iter().for_each(|slot| self.masked[slot.end as usize + 1 - place.start] = MARK);
        let syntax = if shape.kind == LineKind::Logfmt {
            self.pairs(text).map_or(Syntax::Text, |()| Syntax::Logfmt)
        } else {
            // A parser may fail at an invalid escape in any key.
            let is_plain = text.starts_with(b"{") && escapes::are_valid(&self.masked);
            is_plain.then(|| self.object(text, 0, ROOT, 0)).flatten().map_or(Syntax::Unknown, |_| Syntax::Json)
        };
        let DerivedPathIndex { paths, values, .. } = &mut self.path_index;
        for (path, at, value_type) in self.found.drain(..).filter(|_| matches!(syntax, Syntax::Json | Syntax::Logfmt)) {
            let previous = std::mem::replace(&mut paths[path as usize].last_value, values.len() as u32);
            let text = (place.start + at.start) as u32..(place.start + at.end) as u32;
            values.push(Value { previous, text, code, value_type });
        }
        syntax
    }

    /// Adds the members of the object at `start` of a shape's `text`. Returns its end.
    fn object(&mut self, text: &'a [u8], start: usize, parent: u32, depth: usize) -> Option<usize> {
        let mut at = whitespace_end(&self.masked, start + 1);
        while *self.masked.get(at)? == b'"' {
            let quote = string_end(&self.masked, at + 1)?.quote;
            let colon = whitespace_end(&self.masked, quote + 1);
            let value = whitespace_end(&self.masked, colon + 1);
            let path = self.path(parent, &text[at + 1..quote])?;
            let value_type = match *self.masked.get(value)? {
                b'{' => ValueType::Object,
                b'[' => ValueType::Array,
                b'n' => ValueType::Null,
                MARK => match Ending::from_byte(*text.get(value + 1)?, LineKind::Json)? {
                    Ending::Object | Ending::Tree => ValueType::ObjectSlot,
                    Ending::Array => ValueType::Array,
                    _ => ValueType::Scalar,
                },
                _ => ValueType::Scalar,
            };
            let end = match value_type {
                ValueType::Object => (depth < DEPTH_MAX).then(|| self.object(text, value, path, depth + 1))??,
                _ => value_end(&self.masked, value)?,
            };
            self.found.push((path, value..value + self.masked[value..end].trim_ascii_end().len(), value_type));
            at = whitespace_end(&self.masked, end);
            if *self.masked.get(at)? == b',' {
                at = whitespace_end(&self.masked, at + 1);
            }
        }
        (self.masked[at] == b'}').then_some(at + 1)
    }

    /// Adds the pairs of a shape's `text` that have a value.
    fn pairs(&mut self, text: &'a [u8]) -> Option<()> {
        let mut start = 0;
        while start < text.len() {
            let end = memchr::memchr(b' ', &self.masked[start..]).map_or(text.len(), |len| start + len);
            let sign = memchr::memchr(b'=', &self.masked[start..end]).map_or(end, |len| start + len);
            let key = &text[start..sign];
            match self.masked.get(sign + 1..end).unwrap_or_default() {
                _ if key.contains(&b'"') || key.contains(&MARK) => return None,
                [] | [b'"', b'"'] => {}
                [MARK, MARK] | [b'"', MARK, MARK, b'"'] => {
                    let path = self.path(PAIRS, key)?;
                    self.found.push((path, sign + 1..end, ValueType::Scalar));
                }
                _ => return None,
            }
            start = end + 1;
        }
        Some(())
    }

    /// Returns the number of a path, or `None` if its `key` has a slot.
    fn path(&mut self, parent: u32, key: &'a [u8]) -> Option<u32> {
        // Shapes share most of their runs of keys, so a comparison usually saves the hash.
        let paths = &mut self.path_index.paths;
        let expected = self.successors.get(self.previous as usize).copied().unwrap_or(NO_VALUE);
        if paths.get(expected as usize).is_some_and(|path| path.parent == parent && *path.key == *key) {
            self.previous = expected;
            return Some(expected);
        }
        (!key.contains(&MARK)).then_some(())?;
        let number = *self.numbers.entry((parent, key)).or_insert(paths.len() as u32);
        if number as usize == paths.len() {
            paths.push(Path { parent, key: key.into(), last_value: NO_VALUE });
            self.successors.push(NO_VALUE);
        }
        self.successors[self.previous as usize] = number;
        self.previous = number;
        Some(number)
    }
}
