//! The shape of a line within a line, as in `| json | line_format "{{.log}}" | pattern "<_> <level> <_>"`.
//!
//! Storage cuts a long JSON string as it cuts text, so the value of `log` in a marked line is text with marks. That is
//! a shape again, with the slots of the stored line. Its fixed text is unescaped already.

use std::ops::RangeInclusive;

use skald_model::{ByteSet, ExampleLine, ExampleValue, LineKind, LineShape, escapes};

use super::{marks::marks_in, slot_bytes::SlotBytes};

/// The values of a label in the rows of one shape and page.
pub(super) struct InnerShape<'a> {
    outer: &'a dyn LineShape,
    line: ExampleLine,
    /// The possible bytes of each value of `line`.
    alphabets: Vec<ByteSet>,
}

impl<'a> InnerShape<'a> {
    /// Creates the shape of the `marked` value of a label. Returns `None` if an invalid escape can empty the label.
    pub(super) fn new(marked: &str, slots: &SlotBytes<'a>) -> Option<Self> {
        let marked = marked.as_bytes();
        let count = slots.example().values.len();
        let line = ExampleLine { text: Vec::with_capacity(marked.len()), values: Vec::with_capacity(count) };
        let mut shape = Self { outer: slots.shape, line, alphabets: Vec::with_capacity(count) };
        let mut done = 0;
        for (slot, mark) in marks_in(marked) {
            shape.line.text.extend_from_slice(&marked[done..mark.start]);
            shape.push(slot, slots)?;
            done = mark.end;
        }
        shape.line.text.extend_from_slice(&marked[done..]);
        Some(shape)
    }

    fn push(&mut self, slot: usize, slots: &SlotBytes<'_>) -> Option<()> {
        let start = self.line.text.len();
        let Some(value) = slots.value(slot) else {
            return escapes::unescape(self.outer.listed(slot)?.first()?, &mut self.line.text).ok();
        };
        let alphabet = slots.alphabet(slot);
        if alphabet.contains(b'\\') {
            if !slots.has_valid_escapes(slot) {
                return None;
            }
            // An escape can stand for any byte.
            self.line.text.push(b'0');
            self.line.values.push(ExampleValue { slot, whole: start..start + 1, varying: start..start + 1 });
            self.alphabets.push(ByteSet::ALL);
            return Some(());
        }
        self.line.text.extend_from_slice(&slots.example().text[value.whole.clone()]);
        let moved = |at: usize| at - value.whole.start + start;
        let varying = moved(value.varying.start)..moved(value.varying.end);
        self.line.values.push(ExampleValue { slot, whole: start..self.line.text.len(), varying });
        self.alphabets.push(alphabet);
        Some(())
    }

    /// Returns whether an occurrence of `literal` may overlap the value with this index.
    fn may_touch(&self, index: usize, literal: &[u8]) -> bool {
        let ExampleLine { text, values } = &self.line;
        let ExampleValue { slot, whole, .. } = &values[index];
        if self.outer.may_be_empty(*slot) {
            return true;
        }
        let alphabet = &self.alphabets[index];
        if !literal.iter().any(|&byte| alphabet.contains(byte)) {
            return false;
        }
        // The fixed text on either side. Beyond it lies another value, which may have any bytes, or the line ends.
        let (previous, next) = (index.checked_sub(1).map(|at| &values[at]), values.get(index + 1));
        let before = &text[previous.map_or(0, |value| value.whole.end)..whole.start];
        let after = &text[whole.end..next.map_or(text.len(), |value| value.whole.start)];
        let fits_before = |part: &[u8]| before.ends_with(part) || previous.is_some() && part.ends_with(before);
        let fits_after = |part: &[u8]| after.starts_with(part) || next.is_some() && part.starts_with(after);
        (0..literal.len()).filter(|&start| fits_before(&literal[..start])).any(|start| {
            let within = literal[start..].iter().take_while(|&&byte| alphabet.contains(byte)).count();
            (start + 1..=start + within).any(|end| fits_after(&literal[end..]))
        })
    }
}

impl LineShape for InnerShape<'_> {
    fn kind(&self) -> LineKind {
        LineKind::Text
    }

    fn id(&self) -> &[u8] {
        self.outer.id()
    }

    fn slots(&self) -> usize {
        self.outer.slots()
    }

    fn is_quoted(&self, _slot: usize) -> bool {
        false
    }

    fn is_object(&self, _slot: usize) -> bool {
        false
    }

    fn is_array(&self, _slot: usize) -> bool {
        false
    }

    fn is_part_of_string(&self, _slot: usize) -> bool {
        false
    }

    fn line(&self, write: &mut dyn FnMut(usize, &mut Vec<u8>)) -> Vec<u8> {
        let (mut line, mut done) = (Vec::new(), 0);
        for value in &self.line.values {
            line.extend_from_slice(&self.line.text[done..value.whole.start]);
            write(value.slot, &mut line);
            done = value.whole.end;
        }
        line.extend_from_slice(&self.line.text[done..]);
        line
    }

    fn example(&self) -> &ExampleLine {
        &self.line
    }

    fn slots_touching(&self, literal: &[u8], case_insensitive: bool) -> Vec<usize> {
        skald_job::spend(self.line.values.len() * literal.len() * literal.len());
        let touched = (0..self.line.values.len()).filter(|&index| case_insensitive || self.may_touch(index, literal));
        touched.map(|index| self.line.values[index].slot).collect()
    }

    fn listed(&self, slot: usize) -> Option<Vec<&[u8]>> {
        self.outer.listed(slot).filter(|values| values.iter().all(|value| !value.contains(&b'\\')))
    }

    fn alphabet(&self, slot: usize) -> ByteSet {
        let index = self.line.values.binary_search_by_key(&slot, |value| value.slot);
        index.map_or(ByteSet::ALL, |index| self.alphabets[index])
    }

    fn number_range(&self, slot: usize) -> Option<RangeInclusive<f64>> {
        self.outer.number_range(slot)
    }

    fn is_typed(&self, slot: usize) -> bool {
        self.outer.is_typed(slot)
    }

    fn may_be_empty(&self, slot: usize) -> bool {
        self.outer.may_be_empty(slot)
    }
}
