//! Cuts the objects of a column down to the members that a query reads.
//!
//! Whole objects of headers hardly ever repeat, and are long to parse. One of their members has few values.

use memchr::memmem;

use super::{open::OpenPage, page_head::MALFORMED, projection::Projection, selection::Selection};
use crate::{
    error::Fault,
    fields::{
        encoding::{ColumnHead, LoadedColumn},
        ending::{Ending, member_end},
    },
};

/// Columns that [`OpenPage::swap_columns`] exchanges with those of the page.
#[derive(Default)]
pub(crate) struct CutColumns(Vec<(usize, Option<LoadedColumn>)>);

impl OpenPage<'_> {
    /// Cuts the columns of objects in which all selected rows need the same members.
    pub(crate) fn cut_objects(&mut self, selection: &Selection, projection: &Projection) -> Result<CutColumns, Fault> {
        let mut cut = CutColumns::default();
        if projection.0.iter().flatten().all(|used| used.members.is_empty()) {
            return Ok(cut);
        }
        // For each column that is read: the keys, or `None` if some rows need whole values.
        let mut needs: Vec<Option<Option<&[String]>>> = vec![None; self.columns.len()];
        for code in self.codes_of(selection) {
            for (slot, &column) in self.head.slot_columns[code].iter().enumerate() {
                if projection.reads(code, slot) {
                    let mut members = projection.0[code].iter().flat_map(|used| &used.members);
                    let keys = members.find(|members| members.slot == slot).map(|members| &members.keys[..]);
                    // A search for their keys would also find the members of inner objects.
                    let keys = keys.filter(|_| {
                        self.head.shape(code).is_some_and(|shape| shape.slots[slot].ending == Ending::Object)
                    });
                    needs[column] = Some(keys.filter(|_| needs[column].is_none_or(|known| known == keys)));
                }
            }
        }
        for (column, keys) in needs.into_iter().enumerate() {
            let (Some(Some(keys)), ColumnHead::Texts { .. }) = (keys, &self.head.columns[column]) else { continue };
            self.load(column)?;
            let LoadedColumn::Texts { ends, texts } = self.column(column)? else { return Err(MALFORMED) };
            cut.0.push((column, Some(only_members(texts, ends, keys).ok_or(MALFORMED)?)));
        }
        Ok(cut)
    }

    /// Puts the `cut` columns in place of the whole ones, or back again.
    pub(crate) fn swap_columns(&mut self, cut: &mut CutColumns) {
        for (column, other) in &mut cut.0 {
            std::mem::swap(&mut self.columns[*column], other);
        }
    }
}

/// Returns the objects that end at `ends` in `texts`, with only the members under `keys`.
///
/// A search finds exactly these. Keys have no escapes, a string that is followed by a colon is a key, and no letter,
/// digit or `_` follows the end of a string.
fn only_members(texts: &[u8], ends: &[u32], keys: &[String]) -> Option<LoadedColumn> {
    let mut starts = Vec::with_capacity(ends.len());
    for key in keys {
        starts.extend(memmem::find_iter(texts, &format!("\"{key}\":")));
    }
    starts.sort_unstable();

    let mut starts = starts.into_iter().peekable();
    let mut cut = Vec::new();
    let mut cut_ends = Vec::with_capacity(ends.len());
    for &end in ends {
        let object = texts.get(..end as usize)?;
        let mut separator = b'{';
        while let Some(start) = starts.next_if(|&start| start < object.len()) {
            cut.push(std::mem::replace(&mut separator, b','));
            cut.extend_from_slice(&object[start..member_end(object, start)?]);
        }
        cut.extend_from_slice(if separator == b'{' { b"{}" } else { b"}" });
        cut_ends.push(cut.len() as u32);
    }
    Some(LoadedColumn::Texts { ends: cut_ends, texts: cut.into() })
}

#[cfg(test)]
mod tests {
    use skald_model::LineColumn;

    use super::*;

    #[test]
    fn only_members_with_the_keys_remain() {
        let cases = [
            (r#"{"a":["x","}"],"X-b":1, "b": null}"#, r#"{"a":["x","}"],"b": null}"#),
            (r#"{"b":1,"c":2,"a":3,"b":4}"#, r#"{"b":1,"a":3,"b":4}"#),
            (r#"{"c":"\"a\":1","d":["a",":"],"e":"\"b"}"#, "{}"),
            ("{}", "{}"),
        ];
        let objects: LineColumn = cases.iter().map(|(object, _)| object).collect();
        let cut = only_members(objects.buffer(), objects.ends(), &["a".to_owned(), "b".to_owned()]).unwrap();
        for (at, (object, expect)) in cases.into_iter().enumerate() {
            assert_eq!(cut.bytes(at), Some(expect.as_bytes()), "{object}");
        }
    }
}
