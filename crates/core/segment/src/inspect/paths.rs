//! Compares the stored path index of a page with its lines.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use hashbrown::HashMap;
use skald_model::{
    LineColumn,
    json::{string_end, value_end, whitespace_end},
};

use crate::{
    columns::paths::{
        Node, ROOT, StoredPathIndex, Syntax,
        format::{HAS_OBJECTS, HAS_OMITTED, HAS_UNLISTED_ARRAYS, HAS_UNLISTED_SCALARS, IS_PAIR},
    },
    error::{Fault, SegmentError},
    execute::{OpenPage, Selection},
    object::page::joined,
    plan::{Inputs, MemberText, Needs, Precision},
    select::{Fetched, FetchedPage, PageRead, PlannedChunk},
};

const DISAGREE: Fault = Fault::Malformed("path index and lines disagree");

/// The paths of a path index.
struct Tree<'t, 'v> {
    nodes: &'t [Node<'v>],
    /// The position of each path, by the position of its parent, whether it is the key of a pair, and its last key.
    numbers: HashMap<(u32, bool, &'v [u8]), u32>,
    /// The flags of the path index, which stand for the parent of the outermost paths.
    flags: u8,
}

/// The rows that have a path, and their values.
type Values<'v> = Vec<(usize, &'v [u8])>;

impl PageRead {
    /// Checks that the path index and the extracted columns, if the page has any, agree with its lines. `fetch` returns the
    /// bytes of a range of the object.
    ///
    /// # Errors
    /// If they disagree, or any of them is corrupt.
    pub(crate) fn check_paths(&self, fetch: impl Fn(&Range<u64>) -> Bytes) -> Result<(), SegmentError> {
        let Some(planned) = &self.path_index else { return Ok(()) };
        let optional = self.path_index.iter().chain(&self.extracted).map(PlannedChunk::range);
        let ranges = joined(self.ranges.iter().cloned().chain(optional).collect());
        let bytes: Vec<Bytes> = ranges.iter().map(fetch).collect();
        let source = FetchedPage::new(self, Fetched::new(&ranges, &bytes));
        self.extracted.iter().try_for_each(|extracted| self.raw(extracted, source.fetched).map(drop))?;
        let Some(index) = source.path_index(planned)? else { return Ok(()) };
        let mut all = Selection::all(self.timestamps(source.fetched)?);
        let mut page = source.open(true, &mut all, Precision::Exact)?;
        let lines = page.lines(&all).map_err(|fault| self.fail_lines(fault))?;
        check(&index, &source, &mut page, &all, &lines).map_err(|fault| self.fail(fault, planned))
    }
}

/// Checks that the members of each path give exactly the values that the `lines` of `page` have there, and that flags announce
/// all other values and paths.
fn check(
    index: &StoredPathIndex,
    source: &FetchedPage<'_>,
    page: &mut OpenPage<'_>,
    all: &Selection,
    lines: &LineColumn,
) -> Result<(), Fault> {
    let (head, codes) = (page.head()?, page.codes()?);
    if index.common.all_codes() != head.all_codes() {
        return Err(DISAGREE);
    }
    let nodes = index.nodes().collect::<Result<Vec<_>, _>>()?;
    let syntaxes: Vec<Syntax> = all.rows().iter().map(|&row| index.syntaxes[codes.get(row)]).collect();
    let values = values_of_paths(lines, &syntaxes, &Tree::of(&nodes, index.flags).ok_or(DISAGREE)?)?;
    let needs =
        Needs { all_codes: Some(head.all_codes()), common: Some(Arc::new(index.common.clone())), ..Needs::default() };
    for (node, values) in nodes.iter().zip(&values).filter(|(node, _)| !node.entries.is_empty()) {
        // Without the description, the page reads the codes and the pool as a query of the index does.
        let mut listed = OpenPage::new(None, source.payloads(), source.read.rows, source.read.line_bytes)?;
        listed.begin(&needs)?;
        // The keys are left out, because they may be long, and would be repeated for each value.
        let (mut members, mut found) = (Vec::new(), Vec::new());
        index.add_members(node, &[], |_| true, &mut members)?;
        for member in &members {
            let codes: Vec<usize> = member.codes.iter().map(|&code| code.into()).collect();
            let text = MemberText::new(member, &codes, None, &mut Inputs::of_whole_page(&head)).ok_or(DISAGREE)?;
            found.extend(listed.member_texts(&text, all)?);
            if found.len() > all.len() {
                return Err(DISAGREE);
            }
        }
        found.sort_by_key(|(row, _)| *row);
        let expected =
            values.iter().filter(|(_, value)| node.flags & HAS_UNLISTED_ARRAYS == 0 || !value.starts_with(b"["));
        if !found.iter().map(|(row, value)| (*row as usize, &value[..])).eq(expected.copied()) {
            return Err(DISAGREE);
        }
    }
    Ok(())
}

/// Returns the values that `lines` with these `syntaxes` have at each path of the `tree`, without objects.
fn values_of_paths<'v>(
    lines: &'v LineColumn,
    syntaxes: &[Syntax],
    tree: &Tree<'_, 'v>,
) -> Result<Vec<Values<'v>>, Fault> {
    let mut values: Vec<Values<'v>> = vec![Vec::new(); tree.nodes.len()];
    for (row, line) in lines.iter().enumerate() {
        let mut add = |path: u32, value: &'v [u8]| values[path as usize].push((row, value));
        let parsed = match syntaxes[row] {
            Syntax::Json => tree.members(line, 0, ROOT, &mut add).map(drop),
            Syntax::Logfmt => tree.pairs(line, &mut add),
            Syntax::Text | Syntax::Unknown => Some(()),
        };
        parsed.ok_or(DISAGREE)?;
    }
    Ok(values)
}

impl<'t, 'v> Tree<'t, 'v> {
    /// Returns `None` if a path lacks its parent, or comes twice.
    fn of(nodes: &'t [Node<'v>], flags: u8) -> Option<Self> {
        let mut numbers = HashMap::new();
        let mut parents = vec![ROOT];
        for (node, number) in nodes.iter().zip(0u32..) {
            let parent = *parents.get(node.depth)?;
            parents.truncate(node.depth + 1);
            parents.push(number);
            numbers.insert((parent, node.flags & IS_PAIR != 0, node.key), number).is_none().then_some(())?;
        }
        Some(Self { nodes, numbers, flags })
    }

    /// Returns `None` unless `path` has `flag`.
    fn require(&self, path: u32, flag: u8) -> Option<()> {
        (self.nodes.get(path as usize).map_or(self.flags, |node| node.flags) & flag != 0).then_some(())
    }

    /// Returns `None` if `path` has neither entries nor the flag that announces its values of this kind.
    fn require_entries_or(&self, path: u32, unlisted: u8) -> Option<()> {
        if self.nodes[path as usize].entries.is_empty() { self.require(path, unlisted) } else { Some(()) }
    }

    /// Visits the values of its paths within the object at `start`, which is a value of `parent`. Returns the end of that.
    fn members(
        &self,
        line: &'v [u8],
        start: usize,
        parent: u32,
        visit: &mut impl FnMut(u32, &'v [u8]),
    ) -> Option<usize> {
        (line.get(start) == Some(&b'{')).then_some(())?;
        let mut at = whitespace_end(line, start + 1);
        while *line.get(at)? == b'"' {
            let quote = string_end(line, at + 1)?.quote;
            let value = whitespace_end(line, whitespace_end(line, quote + 1) + 1);
            let end = match (self.numbers.get(&(parent, false, &line[at + 1..quote])), *line.get(value)?) {
                (None, _) => self.require(parent, HAS_OMITTED).and_then(|()| value_end(line, value))?,
                (Some(&path), b'{') => {
                    self.require(path, HAS_OBJECTS).and_then(|()| self.members(line, value, path, visit))?
                }
                (Some(&path), first) => {
                    self.require_entries_or(
                        path,
                        if first == b'[' { HAS_UNLISTED_ARRAYS } else { HAS_UNLISTED_SCALARS },
                    )?;
                    let end = value_end(line, value)?;
                    visit(path, line[value..end].trim_ascii_end());
                    end
                }
            };
            at = whitespace_end(line, end);
            at = if *line.get(at)? == b',' { whitespace_end(line, at + 1) } else { at };
        }
        Some(at + 1)
    }

    /// Visits the values of its paths in a line of `logfmt`.
    fn pairs(&self, line: &'v [u8], visit: &mut impl FnMut(u32, &'v [u8])) -> Option<()> {
        let mut at = 0;
        while let Some(sign) = line.get(at..).and_then(|rest| memchr::memchr(b'=', rest)).map(|len| at + len) {
            let key = memchr::memrchr(b' ', &line[at..sign]).map_or(at, |len| at + len + 1);
            at = match line.get(sign + 1) {
                Some(b'"') => string_end(line, sign + 2)?.quote + 1,
                _ => memchr::memchr(b' ', &line[sign..]).map_or(line.len(), |len| sign + len),
            };
            match (self.numbers.get(&(ROOT, true, &line[key..sign])), &line[sign + 1..at]) {
                (_, [] | [b'"', b'"']) => {}
                (None, _) => self.require(ROOT, HAS_OMITTED)?,
                (Some(&path), value) => {
                    self.require_entries_or(path, HAS_UNLISTED_SCALARS)?;
                    visit(path, value);
                }
            }
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_without_an_entry_needs_its_flag() {
        let json = br#"{"o":{"left out":1},"scalar":null,"array":[],"listed":1,"left out":{}}"#;
        let agrees = |[of_path_index, of_object, omits, of_scalar, of_array, of_pair]: [u8; 6]| {
            let node = |key: &'static str, flags, len| Node { depth: 0, flags, key: key.as_bytes(), entries: 0..len };
            let nodes = [
                node("o", of_object | omits, 0),
                node("scalar", of_scalar, 0),
                node("array", of_array, 0),
                node("listed", 0, 1),
                node("pair", IS_PAIR | of_pair, 0),
            ];
            let tree = Tree::of(&nodes, of_path_index).unwrap();
            let of_pairs = tree.pairs(b"pair=1 empty= other=2", &mut |_, _| ());
            [tree.members(json, 0, ROOT, &mut |_, _| ()) == Some(json.len()), of_pairs.is_some()]
        };
        let all =
            [HAS_OMITTED, HAS_OBJECTS, HAS_OMITTED, HAS_UNLISTED_SCALARS, HAS_UNLISTED_ARRAYS, HAS_UNLISTED_SCALARS];
        assert_eq!(agrees(all), [true, true]);
        for missing in 0..all.len() {
            let mut flags = all;
            flags[missing] = 0;
            assert_eq!(agrees(flags), [missing == 5, !matches!(missing, 0 | 5)], "{missing}");
        }
    }
}
