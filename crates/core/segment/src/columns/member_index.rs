//! The members of the JSON shapes of a page, by their paths. It is the same for every query.

use std::ops::Range;

use hashbrown::HashMap;
use skald_model::{
    LineKind, VisibleMembers, escapes,
    json::{string_end, value_end, whitespace_end},
};

use super::shapes::{MARK, Shape};

/// Objects that are nested deeper count as one value.
const DEPTH_MAX: usize = 16;
/// The parent of the paths of an outermost object.
const ROOT: u32 = u32::MAX;

/// The members of some shapes.
#[derive(Debug, Default)]
pub(super) struct MemberIndex {
    /// Each comes after its parent.
    paths: Vec<Path>,
    /// Each object is followed by the members within it.
    members: Vec<Member>,
    /// The members of each shape, unless it is no plain object.
    of_shapes: Vec<Option<Range<u32>>>,
}

/// The keys that lead to a member.
#[derive(Debug)]
struct Path {
    parent: u32,
    key: Box<[u8]>,
}

/// One key of a shape, with its value.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) path: u32,
    /// Its place in the text of all shapes.
    pub(super) text: Range<u32>,
    /// The number of members within its value, at any depth.
    pub(super) inner: u32,
}

/// The part of a member that a query sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Seen {
    Nothing,
    /// Its value, or some of the members within that.
    Part,
    All,
}

impl MemberIndex {
    /// Memory for each slot, if each is the value of one member.
    pub(super) const SLOT_BYTES: usize = size_of::<Member>();

    pub(super) fn of<'a>(shapes: impl Iterator<Item = Shape<'a>>) -> Self {
        let mut parser = Parser { index: Self::default(), numbers: HashMap::new(), masked: Vec::new() };
        for shape in shapes {
            let first = parser.index.members.len();
            let is_object = parser.shape(&shape).is_some();
            let Self { members, of_shapes, .. } = &mut parser.index;
            of_shapes.push(is_object.then_some(first as u32..members.len() as u32));
        }
        parser.index
    }

    /// Returns the members of the shape at this position, or `None` if it is no plain object.
    pub(super) fn members(&self, shape: usize) -> Option<&[Member]> {
        self.of_shapes[shape].as_ref().map(|range| &self.members[range.start as usize..range.end as usize])
    }

    /// Returns the last key of a path, as it is written.
    pub(super) fn key(&self, path: u32) -> &[u8] {
        &self.paths[path as usize].key
    }

    /// Returns by path the part of its members that is `visible`.
    pub(super) fn seen(&self, visible: &VisibleMembers) -> Vec<Seen> {
        let mut seen = Vec::with_capacity(self.paths.len());
        // The letters and digits of each path that is seen in part. They are all that a label is sure to keep of it.
        let mut names: Vec<Vec<u8>> = Vec::with_capacity(self.paths.len());
        let mut name = Vec::new();
        for Path { parent, key } in &self.paths {
            let is_first = *parent == ROOT;
            let of_path = if !is_first && seen[*parent as usize] != Seen::Part {
                Seen::Nothing
            } else if key.contains(&b'\\') || is_first && visible.first_keys.iter().any(|it| it.as_bytes() == &**key) {
                Seen::All
            } else {
                name.clear();
                name.extend(names.get(*parent as usize).into_iter().flatten());
                name.extend(key.iter().filter(|byte| byte.is_ascii_alphanumeric()));
                if visible.labels.iter().any(|label| label.starts_with(&name)) { Seen::Part } else { Seen::Nothing }
            };
            names.push(if of_path == Seen::Part { name.clone() } else { Vec::new() });
            seen.push(of_path);
        }
        seen
    }
}

struct Parser<'a> {
    index: MemberIndex,
    /// The numbers of paths, by their parents and keys.
    numbers: HashMap<(u32, &'a [u8]), u32>,
    /// The current shape, with marks in place of its endings, which may look like JSON.
    masked: Vec<u8>,
}

impl<'a> Parser<'a> {
    fn shape(&mut self, shape: &Shape<'a>) -> Option<()> {
        let place = shape.place();
        self.masked.clear();
        self.masked.extend_from_slice(&shape.text[place.clone()]);
        shape.slots.iter().for_each(|slot| self.masked[slot.end as usize + 1 - place.start] = MARK);
        // A parser may fail at an invalid escape in any key.
        let is_plain =
            shape.kind == LineKind::Json && self.masked.starts_with(b"{") && escapes::are_valid(&self.masked);
        is_plain.then(|| self.object(shape, 0, ROOT, 0))?.map(drop)
    }

    /// Adds the members of the object at `start`. Returns its end.
    fn object(&mut self, shape: &Shape<'a>, start: usize, parent: u32, depth: usize) -> Option<usize> {
        let base = shape.place().start;
        let mut at = whitespace_end(&self.masked, start + 1);
        while *self.masked.get(at)? == b'"' {
            let quote = string_end(&self.masked, at + 1)?.quote;
            let colon = whitespace_end(&self.masked, quote + 1);
            let value = whitespace_end(&self.masked, colon + 1);
            let path = self.path(parent, &shape.text[base + at + 1..base + quote])?;
            let number = self.index.members.len();
            self.index.members.push(Member { path, text: 0..0, inner: 0 });
            let end = match *self.masked.get(value)? {
                b'{' if depth < DEPTH_MAX => self.object(shape, value, path, depth + 1)?,
                _ => value_end(&self.masked, value)?,
            };
            let inner = (self.index.members.len() - number - 1) as u32;
            self.index.members[number] = Member { path, text: (base + at) as u32..(base + end) as u32, inner };
            at = whitespace_end(&self.masked, end);
            if *self.masked.get(at)? == b',' {
                at = whitespace_end(&self.masked, at + 1);
            }
        }
        (self.masked[at] == b'}').then_some(at + 1)
    }

    /// Returns the number of a path, or `None` if its `key` has a slot.
    fn path(&mut self, parent: u32, key: &'a [u8]) -> Option<u32> {
        if let Some(&number) = self.numbers.get(&(parent, key)) {
            return Some(number);
        }
        let number = (!key.contains(&MARK)).then_some(self.index.paths.len() as u32)?;
        self.index.paths.push(Path { parent, key: key.into() });
        self.numbers.insert((parent, key), number);
        Some(number)
    }
}
