//! Reads the path index that a page stores. `docs/format/paths.md` specifies it.
//!
//! The tree of paths is read first. Only the blocks with the entries of wanted paths are decompressed.

use std::{ops::Range, sync::OnceLock};

use bytes::Bytes;
use skald_model::{WantedPaths, varint::Reader};

use super::{
    ColumnLocation, CommonColumns, Lookup, MEMBERS_BYTES_MAX, Member, Source, Syntax, ValueType,
    matching::{Candidates, Matching},
};
use crate::{
    columns::{SHAPES_MAX, shapes::MARK},
    encoding::codec,
    error::Fault,
    object::page::Column,
};
use format::{
    ANY_PAIRS, EXTRACTED, HAS_OBJECTS, HAS_OMITTED, HAS_POOL, HAS_PRESENCE, HAS_UNLISTED_ARRAYS, HAS_UNLISTED_SCALARS,
    HAS_WHOLE_LINES, IS_PAIR, PAYLOADS, VERSION,
};

/// The numbers of the format.
pub(crate) mod format {
    /// A reader ignores a path index of another version.
    pub(crate) const VERSION: u8 = 1;

    /// Flags of a path index.
    pub(crate) const HAS_WHOLE_LINES: u8 = 1;
    pub(crate) const HAS_POOL: u8 = 2;
    /// The words before `=` in lines of JSON are not listed.
    pub(crate) const ANY_PAIRS: u8 = 4;

    /// Flags of a path. The path index has the last one for the paths without a parent.
    pub(crate) const IS_PAIR: u8 = 1;
    pub(crate) const HAS_OBJECTS: u8 = 2;
    pub(crate) const HAS_UNLISTED_SCALARS: u8 = 4;
    pub(crate) const HAS_UNLISTED_ARRAYS: u8 = 8;
    /// Some paths directly below it are not in the tree.
    pub(crate) const HAS_OMITTED: u8 = 16;

    /// Flag of an entry, beside its type.
    pub(crate) const HAS_PRESENCE: u8 = 4;

    /// The chunk of a column: 0 for none, this for the extracted columns, and from the next on the payloads.
    pub(crate) const EXTRACTED: u64 = 1;
    pub(crate) const PAYLOADS: u64 = 2;
}

const MALFORMED: Fault = Fault::Malformed("path index");
/// Size limit of all parts of a path index, decompressed.
const RAW_BYTES_MAX: u64 = 16 << 20;

/// One compressed part.
struct Compressed {
    codec: u8,
    raw_len: u64,
    stored: Bytes,
    content: OnceLock<Bytes>,
}

/// A path index whose tree is decompressed.
pub(crate) struct StoredPathIndex {
    pub(crate) flags: u8,
    /// By code.
    pub(crate) syntaxes: Vec<Syntax>,
    pub(crate) common: CommonColumns,
    /// The words before `=` in lines of JSON, each after its length.
    pair_words: Bytes,
    tree: Bytes,
    /// Each with its end in all blocks.
    blocks: Vec<(u64, Compressed)>,
    /// Its memory once all blocks are decompressed.
    pub(crate) heap_bytes: usize,
}

/// One path of the tree.
pub(crate) struct Node<'t> {
    pub(crate) depth: usize,
    pub(crate) flags: u8,
    pub(crate) key: &'t [u8],
    /// The place of its entries in all blocks.
    pub(crate) entries: Range<u64>,
}

impl StoredPathIndex {
    /// Decodes the bytes of its chunk. Returns `None` for a later version.
    pub(crate) fn decode(chunk: &Bytes) -> Result<Option<Self>, Fault> {
        // The index may be cached, and a slice would keep a whole block of fetched bytes.
        let chunk = &Bytes::copy_from_slice(chunk);
        let mut reader = Reader::new(chunk);
        if reader.u8().ok_or(MALFORMED)? != VERSION {
            return Ok(None);
        }
        let mut parts = Vec::new();
        let mut budget = RAW_BYTES_MAX;
        while reader.remaining() > 0 {
            let part = Compressed::take(&mut reader, chunk).ok_or(MALFORMED)?;
            budget = budget.checked_sub(part.raw_len).ok_or(MALFORMED)?;
            parts.push(part);
        }
        let heap_bytes = chunk.len() + (RAW_BYTES_MAX - budget) as usize + size_of_val(&parts[..]) + SHAPES_MAX;
        let first = parts.first().ok_or(MALFORMED)?.content()?.clone();
        let mut end = 0;
        let blocks = parts.into_iter().skip(1).map(|block| {
            end += block.raw_len;
            (end, block)
        });
        Self::take(&first, blocks.collect(), heap_bytes).ok_or(MALFORMED).map(Some)
    }

    fn take(first: &Bytes, blocks: Vec<(u64, Compressed)>, heap_bytes: usize) -> Option<Self> {
        let mut reader = Reader::new(first);
        let flags = reader.u8()?;
        let of_shapes = reader.bytes().filter(|shapes| (1..=SHAPES_MAX).contains(&shapes.len()))?;
        let all = [Syntax::Json, Syntax::Logfmt, Syntax::Text, Syntax::Unknown];
        let mut syntaxes = Vec::with_capacity(1 + of_shapes.len());
        syntaxes.push(Syntax::Unknown);
        syntaxes.extend(of_shapes.iter().map(|&byte| all[usize::from(byte.min(Syntax::Unknown as u8))]));
        let codes = take_column(&mut reader, first)?;
        let whole_lines = if flags & HAS_WHOLE_LINES != 0 { Some(take_column(&mut reader, first)?) } else { None };
        let pool = if flags & HAS_POOL != 0 { Some(take_column(&mut reader, first)?) } else { None };
        let pair_words = first.slice_ref(reader.bytes()?);
        let common = CommonColumns { code_count: syntaxes.len(), codes, whole_lines, pool };
        Some(Self { flags, syntaxes, common, pair_words, tree: first.slice(reader.position()..), blocks, heap_bytes })
    }

    /// Returns the paths, each before the paths below it. A malformed path is the last.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = Result<Node<'_>, Fault>> {
        let mut reader = Reader::new(&self.tree);
        let mut end = 0u64;
        std::iter::from_fn(move || {
            if reader.remaining() == 0 {
                return None;
            }
            let mut take = || {
                let (depth, flags, key) = (reader.u8()?.into(), reader.u8()?, reader.bytes()?);
                let entries = end..end.checked_add(reader.u64()?)?;
                end = entries.end;
                Some(Node { depth, flags, key, entries })
            };
            let node = take().ok_or(MALFORMED);
            if node.is_err() {
                reader = Reader::new(&[]);
            }
            Some(node)
        })
    }

    /// Looks up the `wanted` paths. Returns `None` if it does not list all their values, or their order matters.
    pub(crate) fn look_up(&self, wanted: &WantedPaths) -> Result<Option<Lookup>, Fault> {
        let mut members: Vec<Member> = Vec::new();
        let mut matching = Matching::new(wanted);
        let mut is_listed = vec![false; wanted.all().len()];
        let mut may_be_omitted = vec![false; wanted.all().len()];
        // A page without lines of a syntax has omitted none of its paths.
        for (syntax, root) in [(Syntax::Json, &matching.of_json), (Syntax::Logfmt, &matching.of_pairs)] {
            if self.flags & HAS_OMITTED != 0 && self.syntaxes.contains(&syntax) {
                matching.within(root).for_each(|number| may_be_omitted[number] = true);
            }
        }
        let mut labels_of_codes = vec![0; self.syntaxes.len()];
        // The keys and the candidates of the current path and its parents, as far as they have any.
        let (mut keys, mut open): (Vec<&[u8]>, Vec<Candidates>) = Default::default();
        for node in self.nodes() {
            let node = node?;
            if node.depth > open.len() {
                continue;
            }
            keys.truncate(node.depth);
            open.truncate(node.depth);
            let has = |flag: u8| node.flags & flag != 0;
            let root = if has(IS_PAIR) { &matching.of_pairs } else { &matching.of_json };
            let candidates = matching.step(open.last().unwrap_or(root).clone(), node.key);
            if candidates.is_empty() {
                continue;
            }
            keys.push(node.key);
            open.push(candidates.clone());
            let labels_of = |value| matching.labels(&candidates, value);
            if has(HAS_OBJECTS) && labels_of(ValueType::Object) != 0
                || has(HAS_UNLISTED_SCALARS) && labels_of(ValueType::Scalar) != 0
                || has(HAS_UNLISTED_ARRAYS) && labels_of(ValueType::Array) != 0
            {
                return Ok(None);
            }
            if has(HAS_OMITTED) {
                matching.within(&candidates).for_each(|number| may_be_omitted[number] = true);
            }
            let labels = labels_of(ValueType::Scalar) | labels_of(ValueType::Array);
            if node.entries.is_empty() || labels == 0 {
                continue;
            }
            matching.complete(&candidates).for_each(|number| is_listed[number] = true);
            let first = members.len();
            self.add_members(&node, &keys, |value| labels_of(value) != 0, &mut members)?;
            // A row has at most one member of a path. Of two paths that give one label, the order in the line decides.
            let codes = || members[first..].iter().flat_map(|member| &member.codes).map(|&it| usize::from(it));
            if codes().any(|code| labels_of_codes[code] & labels != 0) {
                return Ok(None);
            }
            codes().for_each(|code| labels_of_codes[code] |= labels);
        }
        // The tree has all paths that could give the same name as one with entries.
        let is_complete =
            may_be_omitted.iter().zip(is_listed).all(|(may_be_omitted, is_listed)| is_listed || !may_be_omitted);
        Ok(is_complete.then(|| Lookup {
            forms: self.syntaxes.iter().map(|syntax| syntax.form(wanted)).collect(),
            members,
            common: Some(self.common.clone()),
            may_have_pairs: wanted.pairs().any(|name| self.may_have_pair(name)),
        }))
    }

    /// Returns false if `logfmt` finds no pair whose key has the letters `name` in a line of JSON.
    fn may_have_pair(&self, name: &str) -> bool {
        let name: Vec<u8> = name.bytes().filter(u8::is_ascii).collect();
        let mut reader = Reader::new(&self.pair_words);
        let mut words = std::iter::from_fn(|| reader.bytes());
        self.flags & ANY_PAIRS != 0 || words.any(|word| name.ends_with(word) && word.is_empty() == name.is_empty())
    }

    /// Adds the entries of the path with these `keys` whose type `is_shown`.
    pub(crate) fn add_members(
        &self,
        node: &Node<'_>,
        keys: &[&[u8]],
        is_shown: impl Fn(ValueType) -> bool,
        members: &mut Vec<Member>,
    ) -> Result<(), Fault> {
        let entries = self.entries(&node.entries)?;
        let mut reader = Reader::new(&entries);
        let mut bytes: usize = members.iter().map(Member::heap_bytes).sum();
        while reader.remaining() > 0 {
            let member = take_entry(&mut reader, &entries, self.syntaxes.len()).ok_or(MALFORMED)?;
            if is_shown(member.value_type) {
                let member = member.with_keys(node.flags & IS_PAIR != 0, keys);
                bytes += member.heap_bytes();
                members.push(member);
            }
            if bytes > MEMBERS_BYTES_MAX {
                return Err(MALFORMED);
            }
        }
        Ok(())
    }

    /// Returns the bytes at `place`, which must lie within one block.
    fn entries(&self, place: &Range<u64>) -> Result<Bytes, Fault> {
        let number = self.blocks.partition_point(|(end, _)| *end <= place.start);
        let (end, block) = self.blocks.get(number).ok_or(MALFORMED)?;
        let (start, content) = (end - block.raw_len, block.content()?);
        if place.end - start > content.len() as u64 {
            return Err(MALFORMED);
        }
        Ok(content.slice((place.start - start) as usize..(place.end - start) as usize))
    }
}

impl Compressed {
    fn take(reader: &mut Reader<'_>, chunk: &Bytes) -> Option<Self> {
        let (codec, raw_len) = (reader.u8()?, reader.u64()?);
        Some(Self { codec, raw_len, stored: chunk.slice_ref(reader.bytes()?), content: OnceLock::new() })
    }

    fn content(&self) -> Result<&Bytes, Fault> {
        if let Some(content) = self.content.get() {
            return Ok(content);
        }
        let content = codec::decompress(self.codec, &self.stored, self.raw_len)?;
        Ok(self.content.get_or_init(|| content))
    }
}

/// Reads an entry of a page with this many `codes`, as a member without keys.
fn take_entry(reader: &mut Reader<'_>, bytes: &Bytes, codes: usize) -> Option<Member> {
    let tag = reader.u8()?;
    let value_type = *[ValueType::Scalar, ValueType::Null, ValueType::Array].get(usize::from(tag & !HAS_PRESENCE))?;
    let text = reader.bytes()?;
    let codes = take_codes(reader, codes)?;
    let presence = if tag & HAS_PRESENCE != 0 { Some(take_column(reader, bytes)?) } else { None };
    let slots = text.iter().filter(|&&byte| byte == MARK);
    let sources = slots.map(|_| take_column(reader, bytes).map(Source::Listed)).collect::<Option<_>>()?;
    Some(Member { presence, ..Member::of_value(value_type, text, sources, codes) })
}

/// Reads ascending codes from 1 to less than `end`.
fn take_codes(reader: &mut Reader<'_>, end: usize) -> Option<Vec<u16>> {
    let codes: Vec<u16> = match reader.count()? {
        0 => {
            let bits = reader.take((end - 1).div_ceil(8))?;
            (1..end).filter(|code| bits[(code - 1) / 8] >> ((code - 1) % 8) & 1 == 1).map(|code| code as u16).collect()
        }
        count => {
            let mut code = 0u16;
            let mut next = || {
                code = code.checked_add(u16::try_from(reader.u32()?).ok()?)?.checked_add(1)?;
                Some(code)
            };
            (0..count).map(|_| next()).collect::<Option<_>>()?
        }
    };
    codes.last().is_some_and(|&last| usize::from(last) < end).then_some(codes)
}

fn take_column(reader: &mut Reader<'_>, bytes: &Bytes) -> Option<ColumnLocation> {
    let chunk = match reader.u64()? {
        0 => None,
        EXTRACTED => Some(Column::EXTRACTED),
        number => Some(Column::Payload(u32::try_from(number - PAYLOADS).ok()?)),
    };
    let (offset, in_pool) = (reader.u32()?, reader.u32()? as usize);
    Some(ColumnLocation { chunk, offset, in_pool, head: bytes.slice_ref(reader.bytes()?) })
}
