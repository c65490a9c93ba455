//! Finds the columns of a query's labels through the path index, and asks the query about each of them.
//!
//! For `sum by (a_ns) (… | json …)`, the index returns the member `"a":{"ns":"_"}`, and the query answers that its slot is the
//! key `a_ns`. Paths do not always settle what a parser finds: a line with both `a.ns` and `a_ns` gives the label of whichever
//! comes first. The rows of such a code are *doubtful*, and are left to the analysis of their shape.
//!
//! The stored index and its extracted columns are optional. If either is missing or corrupt, the index is derived from the
//! shapes.

use std::sync::Arc;

use skald_model::{ByteSet, PathUse, PathValue, ShapeUse, WantedPaths, coverage::Mark, json::NOT_JSON};

use super::planner::QueryPlanner;
use crate::{
    columns::{
        WHOLE_LINE,
        encoding::ColumnHead,
        page_head::{MALFORMED, PageHead},
        paths::{ColumnLocation, Form, Lookup, Member, Source, ValueType},
        shapes::MARK,
    },
    encoding::format::EXPANDED_BYTES_MAX,
    error::{Fault, SegmentError},
    object::page::Column,
    select::PlannedChunk,
};

/// A query's questions about its paths.
pub(super) struct Wanted<'w> {
    pub(super) paths: &'w WantedPaths,
    /// See [`skald_model::QueryProfile::pair_labels`].
    pub(super) pair_labels: usize,
    pub(super) use_of: &'w mut dyn FnMut(&PathValue<'_>) -> PathUse,
}

/// The members of a page that a query reads.
#[derive(Default)]
pub(super) struct UsedPaths {
    /// By code. Empty if all codes are doubtful.
    pub(super) forms: Vec<Form>,
    /// Each with the use of its slots.
    pub(super) members: Vec<(Member, ShapeUse)>,
}

impl UsedPaths {
    pub(super) fn is_doubtful(&self, code: usize) -> bool {
        self.forms.get(code).is_none_or(|form| *form == Form::Doubtful)
    }
}

impl QueryPlanner<'_, '_> {
    /// Looks up the `wanted` paths in the index that is cheaper to get, unless only the other index has them.
    pub(super) fn paths(&mut self, wanted: &mut Wanted<'_>) -> Result<UsedPaths, SegmentError> {
        let (read, fetched) = (self.page.read, self.page.fetched);
        let Some(index) = &read.path_index else { return self.derived(wanted) };
        let is_short = read.shapes.as_ref().is_some_and(|shapes| shapes.is_short());
        let has_all_else = !fetched.has(&index.range()) && read.ranges.iter().all(|range| fetched.has(range));
        if !is_short && !has_all_else {
            return self.stored(index, wanted)?.map_or_else(|| self.derived(wanted), Ok);
        }
        let derived = self.derived(wanted)?;
        let head = self.head()?;
        let is_json = |code: usize| head.shape(code).is_some_and(|shape| shape.kind == skald_model::LineKind::Json);
        // Only the stored index has extracted columns, and knows which keys `logfmt` finds within strings.
        if !self.codes.iter().any(|&code| derived.is_doubtful(code) && is_json(code)) {
            return Ok(derived);
        }
        Ok(self.stored(index, wanted)?.unwrap_or(derived))
    }

    fn derived(&mut self, wanted: &mut Wanted<'_>) -> Result<UsedPaths, SegmentError> {
        let head = self.head()?;
        let Some(lookup) = head.look_up(wanted.paths) else { return Ok(UsedPaths::default()) };
        let used = ask(lookup, wanted, Some(&head), self.page.read.rows);
        Mark::DerivedPaths.hit();
        used.ok_or_else(|| self.page.read.fail_lines(MALFORMED))
    }

    /// Returns `None` if the stored index is corrupt, or does not list all wanted values.
    fn stored(&mut self, index: &PlannedChunk, wanted: &mut Wanted<'_>) -> Result<Option<UsedPaths>, SegmentError> {
        let read = self.page.read;
        let cached = self.page.cached_path_index();
        if self.may_fetch && !self.page.fetched.has(&index.range()) {
            // A cached index is fetched too, with the columns: the page may be planned again after its eviction.
            self.inputs.ranges.push(index.range());
            if cached.is_none() {
                return Err(read.fail(Fault::NotFetched, index));
            }
        }
        let index = cached.or_else(|| self.page.path_index(index).ok().flatten());
        let Some(mut lookup) = index.and_then(|index| index.look_up(wanted.paths).ok()?) else { return Ok(None) };
        let Some(common) = lookup.common.take() else { return Ok(None) };
        let Some(used) = ask(lookup, wanted, None, read.rows) else { return Ok(None) };

        let shared = [&common.codes].into_iter().chain(&common.whole_lines).chain(&common.pool);
        let listed = used.members.iter().flat_map(|(member, _)| listed_parts(member)).chain(shared);
        let chunks: Vec<Column> = listed.filter_map(|located| located.chunk).collect();
        let mut sources = used.members.iter().flat_map(|(member, _)| &member.sources);
        let is_texts = |pool: &ColumnLocation| matches!(pool.decode(), Some(ColumnHead::Texts { .. }));
        if sources.any(|source| source.head(None).is_none())
            || common.whole_lines.as_ref().is_some_and(|lines| lines.decode().is_none())
            || !common.pool.iter().all(is_texts)
            || chunks.iter().any(|&chunk| read.optional_or_planned(chunk).is_none())
            || chunks.contains(&Column::EXTRACTED) && !self.may_use_extracted()
            || self.learn_codes(common.all_codes()).is_err()
        {
            return Ok(None);
        }
        self.inputs.common = Some(Arc::new(common));
        Mark::StoredPaths.hit();
        Ok(Some(used))
    }

    /// Makes the whole lines a member, if they alone would need the description.
    pub(super) fn add_whole_lines(&self, paths: &mut UsedPaths) {
        let Some(lines) = self.inputs.common.as_ref().and_then(|common| common.whole_lines.clone()) else { return };
        if self.head.is_some() || self.codes.iter().any(|&code| code != WHOLE_LINE && paths.is_doubtful(code)) {
            return;
        }
        let (sources, codes) = (vec![Source::Listed(lines)], vec![WHOLE_LINE as u16]);
        paths.forms[WHOLE_LINE] = Form::Line;
        paths.members.push((Member::of_value(ValueType::Scalar, &[MARK, 0], sources, codes), ShapeUse::default()));
    }
}

/// Returns the stored parts of a member that the index lists.
fn listed_parts(member: &Member) -> impl Iterator<Item = &ColumnLocation> {
    let columns = member.sources.iter().filter_map(|source| match source {
        Source::Listed(located) => Some(located),
        Source::Described(_) => None,
    });
    columns.chain(&member.presence)
}

/// Asks the query about each member of a `lookup` in a page of `rows`. Returns `None` if the head of a column is corrupt.
fn ask(lookup: Lookup, wanted: &mut Wanted<'_>, head: Option<&PageHead<'_>>, rows: usize) -> Option<UsedPaths> {
    let Lookup { mut forms, members, may_have_pairs, .. } = lookup;
    // By code, the labels that members take away from `logfmt`, and the bytes of its members.
    let (mut hidden_pairs, mut bytes) = (vec![0; forms.len()], vec![0; forms.len()]);
    let mut used = Vec::with_capacity(members.len());
    for member in members {
        let codes = member.codes.iter().map(|&code| usize::from(code));
        match use_of(&member, wanted, head)? {
            PathUse::Ignored => {}
            PathUse::Doubtful => codes.for_each(|code| forms[code] = Form::Doubtful),
            PathUse::Read { slots, hides_pair } => {
                for code in codes {
                    hidden_pairs[code] += usize::from(hides_pair && member.presence.is_none());
                    bytes[code] += member.text.len();
                }
                used.push((member, slots));
            }
        }
    }
    for (code, form) in forms.iter_mut().enumerate() {
        // `logfmt` finds pairs within the strings of JSON, which have no paths.
        let may_read_pairs = may_have_pairs && *form == Form::Json && hidden_pairs[code] < wanted.pair_labels;
        // Each member repeats the keys above it, so an example can be longer than its line.
        if may_read_pairs || bytes[code] * rows > EXPANDED_BYTES_MAX {
            *form = Form::Doubtful;
        }
    }
    Some(UsedPaths { forms, members: used })
}

fn use_of(member: &Member, wanted: &mut Wanted<'_>, head: Option<&PageHead<'_>>) -> Option<PathUse> {
    let value = &member.text[member.value.clone()];
    let (is_scalar, is_quoted) = (member.value_type == ValueType::Scalar, value.starts_with(b"\""));
    let is_slot = is_scalar && matches!(value, [MARK, _] | [b'"', MARK, _, b'"']);
    let mut bytes = ByteSet::ALL;
    if is_slot && member.is_pair {
        let (column, texts) = member.sources.first()?.head(head)?;
        bytes = column.whole_bytes(texts);
    }
    let (start, end): (&[u8], &[u8]) = if member.is_pair { (b" ", b"") } else { (b"{", b"}") };
    let word = if member.is_pair { NOT_JSON } else { b"" };
    let quote: &[u8] = if is_quoted { b"\"" } else { b"" };
    let (keys, braces) = (&member.text[..member.value.start], &member.text[member.value.end..]);
    let line = [word, start, keys, quote, PathValue::STAND_IN.as_bytes(), quote, braces, end];
    let (line, slots) = (&line.concat(), member.sources.len());
    Some((wanted.use_of)(&PathValue { line, is_pair: member.is_pair, is_scalar, is_slot, is_quoted, slots, bytes }))
}
