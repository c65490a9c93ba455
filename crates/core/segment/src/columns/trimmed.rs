//! The shapes of a page without the members that a query cannot see.
//!
//! Irregular JSON has hundreds of long shapes, and the work for each would cost more than reading a column. Without the
//! members from which no used label can come, few different ones remain. The parsers of the query find the same labels
//! in their lines as in the stored ones.

use hashbrown::HashMap;
use skald_model::{
    LineKind, VisibleMembers,
    json::{NOT_JSON, resembles_json},
};

use super::{
    member_index::{Member, MemberIndex, Seen},
    shapes::{SectionShapes, Shape},
};

/// The trimmed shapes of a page. Code 0 stays that of whole lines.
#[derive(Debug, Default)]
pub(crate) struct TrimmedShapes {
    /// The shapes from code 1 on. Their keys are the columns of the page.
    pub(super) shapes: SectionShapes,
    /// Pairs of a code and a column in which its rows have a cell for a hidden member, while others show theirs.
    pub(super) hidden_cells: Vec<(usize, usize)>,
    /// For each code of the page, its code here.
    pub(super) codes: Vec<u16>,
}

/// A shape with the column of each slot.
pub(super) type CodedShape<'a> = (Shape<'a>, &'a [usize]);

/// One trimmed shape, as a part of [`Trimmer::written`] and of [`Trimmer::columns`].
struct Ends {
    written: usize,
    columns: usize,
}

struct Trimmer<'a> {
    index: &'a MemberIndex,
    seen: Vec<Seen>,
    /// The encoded shapes, one after the other.
    written: Vec<u8>,
    columns: Vec<usize>,
}

impl TrimmedShapes {
    /// Trims the `shapes` of a page with `column_count` columns. They are those of `index`, and of the codes from 1 on.
    pub(super) fn of(
        shapes: &[CodedShape<'_>],
        column_count: usize,
        index: &MemberIndex,
        visible: &VisibleMembers,
    ) -> Option<Self> {
        let mut trimmer = Trimmer { index, seen: index.seen(visible), written: Vec::new(), columns: Vec::new() };
        let mut ends = vec![Ends { written: 0, columns: 0 }];
        for (number, shape) in shapes.iter().enumerate() {
            trimmer.shape(shape, index.members(number), visible.sees_text);
            ends.push(Ends { written: trimmer.written.len(), columns: trimmer.columns.len() });
        }
        let mut is_shown = vec![false; column_count];
        trimmer.columns.iter().for_each(|&column| is_shown[column] = true);

        let mut trimmed = Self { codes: vec![0], ..Self::default() };
        let mut codes = HashMap::new();
        for ((shape, all_columns), [start, end]) in shapes.iter().zip(ends.array_windows()) {
            let written = &trimmer.written[start.written..end.written];
            let columns = &trimmer.columns[start.columns..end.columns];
            let shown = all_columns.iter().copied().filter(|&column| is_shown[column]);
            let hidden: Vec<usize> = match shown.clone().count() == columns.len() {
                true => Vec::new(),
                false => shown.filter(|column| !columns.contains(column)).collect(),
            };
            let next = codes.len() + 1;
            let code = *codes.entry((written, columns, hidden.clone())).or_insert(next);
            if code == next {
                let kind = LineKind::from_code(written[0]).unwrap_or(shape.kind);
                trimmed.shapes.push(kind, written, columns)?;
                trimmed.hidden_cells.extend(hidden.into_iter().map(|column| (code, column)));
            }
            trimmed.codes.push(code as u16);
        }
        Some(trimmed)
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.shapes.heap_bytes() + size_of_val(&self.codes[..]) + size_of_val(&self.hidden_cells[..])
    }
}

impl Trimmer<'_> {
    fn shape(&mut self, coded: &CodedShape<'_>, members: Option<&[Member]>, sees_text: bool) {
        let (shape, _) = coded;
        let place = shape.place();
        if members.is_none() && !sees_text && !resembles_json(&shape.text[place.clone()]) {
            self.written.push(LineKind::Text as u8);
            self.written.extend_from_slice(NOT_JSON);
            return;
        }
        self.written.push(shape.kind as u8);
        match members {
            Some(members) => _ = self.object(coded, members),
            None => self.copy(coded, place.start as u32, place.end as u32),
        }
    }

    /// Writes an object with the visible ones of its `members`. Returns whether there are any.
    fn object(&mut self, coded: &CodedShape<'_>, mut members: &[Member]) -> bool {
        self.written.push(b'{');
        let first = self.written.len();
        while let [member, rest @ ..] = members {
            let inner;
            (inner, members) = rest.split_at(member.inner as usize);
            let seen = self.seen[member.path as usize];
            if seen == Seen::Nothing {
                continue;
            }
            let before = self.written.len();
            self.written.extend((before > first).then_some(b','));
            if seen == Seen::All || inner.is_empty() {
                self.copy(coded, member.text.start, member.text.end);
                continue;
            }
            for part in [b"\"", self.index.key(member.path), b"\":"] {
                self.written.extend_from_slice(part);
            }
            // An empty object gives no label.
            if !self.object(coded, inner) {
                self.written.truncate(before);
            }
        }
        self.written.push(b'}');
        self.written.len() > first + 1
    }

    /// Writes a part of a shape as it is.
    fn copy(&mut self, (shape, columns): &CodedShape<'_>, start: u32, end: u32) {
        self.written.extend_from_slice(&shape.text[start as usize..end as usize]);
        let slots_before = |at: u32| shape.slots.partition_point(|slot| slot.end < at);
        self.columns.extend_from_slice(&columns[slots_before(start)..slots_before(end)]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::columns::{ending::Ending, shapes::MARK};

    /// Trims shapes in which `?` is a slot, each with the columns of its slots.
    fn trim(texts: &[(&str, &[usize])], labels: &[&str], first_keys: &[&str]) -> TrimmedShapes {
        let mut all = SectionShapes::default();
        for (text, columns) in texts {
            let kind = if text.starts_with('{') { LineKind::Json } else { LineKind::Text };
            let parts: Vec<&[u8]> = text.split('?').map(str::as_bytes).collect();
            let written = [vec![kind as u8], parts.join(&[MARK, Ending::Quoted.to_byte()][..])].concat();
            all.push(kind, &written, columns).unwrap();
        }
        let shapes: Vec<_> = (0..texts.len()).map(|number| (all.get(number).unwrap(), texts[number].1)).collect();
        let visible = VisibleMembers {
            labels: labels.iter().map(|label| label.as_bytes().to_vec()).collect(),
            first_keys: first_keys.iter().map(|&key| key.to_owned()).collect(),
            sees_text: false,
        };
        let index = MemberIndex::of(shapes.iter().map(|(shape, _)| *shape));
        TrimmedShapes::of(&shapes, 16, &index, &visible).unwrap()
    }

    fn shown(trimmed: &TrimmedShapes, number: usize) -> String {
        let shape = trimmed.shapes.get(number).unwrap();
        let text = |bytes| str::from_utf8(bytes).unwrap();
        let slots = trimmed.shapes.keys(number).iter().enumerate();
        slots.map(|(slot, column)| format!("{}{column}", text(shape.before(slot)))).collect::<String>()
            + text(shape.after())
    }

    #[test]
    fn only_members_that_may_give_a_used_label_remain() {
        let text = r#"{"t":{"$date":"?"}, "c":"?","attr":{"n":[?,{"s":?}],"ns":"?","x":{}},"\u0063":?,"p":{"q":?}}"#;
        let cases: [(&[&str], &[&str], &str); 4] = [
            (&[], &[], r#"{"\u0063":5}"#),
            (&["c"], &[], r#"{"c":"1","\u0063":5}"#),
            (&["attrns", "tdate"], &[], r#"{"t":{"$date":"0"},"attr":{"n":[2,{"s":3}],"ns":"4"},"\u0063":5}"#),
            (&["attry"], &["p", "q"], r#"{"\u0063":5,"p":{"q":6}}"#),
        ];
        for (labels, first_keys, expect) in cases {
            assert_eq!(shown(&trim(&[(text, &[0, 1, 2, 3, 4, 5, 6])], labels, first_keys), 0), expect);
        }
    }

    #[test]
    fn shapes_become_one_if_they_have_cells_in_the_same_columns() {
        let texts: [(&str, &[usize]); 7] = [
            (r#"{"a":"?","k":"?"}"#, &[0, 1]),
            (r#"{"k":"?","b":"?"}"#, &[1, 2]),
            (r#"{"b":"?"}"#, &[2]),
            (r#"{"o":{"k":"?"}}"#, &[1]),
            (r#"took "?""#, &[3]),
            ("done", &[]),
            (r#"["?"]"#, &[4]),
        ];
        let trimmed = trim(&texts, &["k"], &[]);
        assert_eq!(trimmed.codes, [0, 1, 1, 2, 3, 4, 4, 5]);
        assert_eq!(trimmed.hidden_cells, [(3, 1)]);
        let shown: Vec<String> = (0..5).map(|number| shown(&trimmed, number)).collect();
        assert_eq!(shown, [r#"{"k":"1"}"#, "{}", "{}", "_", r#"["4"]"#]);
    }
}
