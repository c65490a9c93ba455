//! Matches lines against a known shape, which is several times faster than parsing them.
//!
//! Most lines have the shape of a recent line. For `level=_ took=_`, it is enough to compare the two fixed texts and to
//! find the ends of the two values.

use crate::columns::{
    ending::{Ending, begins_nested},
    shapes::Shape,
};

/// Texts up to this length are compared as one integer.
const PREFIX_BYTES: usize = size_of::<u128>();

/// A shape, prepared for matching.
#[derive(Debug)]
pub(crate) struct Matcher {
    steps: Vec<Step>,
    /// The text after the last value.
    trailer: Box<[u8]>,
}

/// The text before a value, and the value's ending.
#[derive(Debug)]
struct Step {
    text: Literal,
    ending: Ending,
}

/// A text, prepared for comparisons.
#[derive(Debug)]
pub(crate) struct Literal {
    text: Box<[u8]>,
    /// The first bytes of `text`, and a mask of the bits that they fill.
    prefix: u128,
    mask: u128,
}

impl Matcher {
    pub(crate) fn new(shape: &Shape<'_>) -> Self {
        let slots = shape.slots.iter().enumerate();
        let steps = slots.map(|(at, slot)| Step { text: Literal::new(shape.before(at)), ending: slot.ending });
        Self { steps: steps.collect(), trailer: shape.after().into() }
    }

    /// Returns whether `line` has the shape. If so, appends the ranges of its values, shifted by `offset`, to `values`.
    #[inline]
    pub(crate) fn matches(&self, line: &[u8], offset: u32, values: &mut Vec<(u32, u32)>) -> bool {
        let before = values.len();
        values.resize(before + self.steps.len(), (0, 0));
        let matched = self.find_values(line, offset, &mut values[before..]).is_some();
        if !matched {
            values.truncate(before);
        }
        matched
    }

    /// Not inlined, so that the loop has the registers to itself.
    #[inline(never)]
    fn find_values(&self, line: &[u8], offset: u32, values: &mut [(u32, u32)]) -> Option<()> {
        debug_assert_eq!(values.len(), self.steps.len());
        let mut at = 0;
        for (step, value) in self.steps.iter().zip(values) {
            if !step.text.begins(line.get(at..)?) {
                return None;
            }
            let start = at + step.text.bytes().len();
            // Such a line has a more detailed shape of its own.
            if begins_nested(line, start) && step.ending == Ending::Quoted {
                return None;
            }
            at = step.ending.find(line, start)?;
            *value = (start as u32 + offset, at as u32 + offset);
        }
        // Most trailers have a few bytes, which is too short to pay for a call to `memcmp`.
        line[at..].iter().eq(&self.trailer).then_some(())
    }
}

impl Literal {
    pub(crate) fn new(text: &[u8]) -> Self {
        let mut prefix = [0; PREFIX_BYTES];
        let mut mask = [0; PREFIX_BYTES];
        let len = text.len().min(PREFIX_BYTES);
        prefix[..len].copy_from_slice(&text[..len]);
        mask[..len].fill(u8::MAX);
        Self { text: text.into(), prefix: u128::from_le_bytes(prefix), mask: u128::from_le_bytes(mask) }
    }

    #[inline(always)]
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.text
    }

    /// Returns whether `rest` begins with the text.
    #[inline(always)]
    pub(crate) fn begins(&self, rest: &[u8]) -> bool {
        match rest.first_chunk() {
            Some(prefix) if self.text.len() <= PREFIX_BYTES => u128::from_le_bytes(*prefix) & self.mask == self.prefix,
            _ => rest.starts_with(&self.text),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        columns::shapes::Shapes,
        write::parse::{parse, write_shape},
    };

    /// Returns the values of `line` if it has the shape of `example`.
    fn values(example: &str, line: &str) -> Option<Vec<String>> {
        let (mut found, mut written, mut shapes) = (Vec::new(), Vec::new(), Shapes::default());
        write_shape(parse(example.as_bytes(), &mut found), example.as_bytes(), &found, &mut written);
        let (number, _) = shapes.number(&written).unwrap();
        let mut values = vec![(0, 0)];
        let matched = Matcher::new(&shapes.get(number).unwrap()).matches(line.as_bytes(), 10, &mut values);
        assert_eq!(values.len(), if matched { 1 + found.len() } else { 1 }, "{line}");
        let text = |&(start, end): &(u32, u32)| line[start as usize - 10..end as usize - 10].to_owned();
        matched.then(|| values[1..].iter().map(text).collect())
    }

    #[test]
    fn only_lines_of_a_shape_match_it() {
        let example = r#"{"status":200,"path":"/a"}"#;
        assert_eq!(values(example, r#"{"status":-1.5,"path":"/\"b"}"#).unwrap(), ["-1.5", "/\\\"b"]);
        for line in
            [r#"{"status":"200","path":"/a"}"#, r#"{"status":200,"path":"/a"} "#, r#"{"status":200,"path":"#, ""]
        {
            assert_eq!(values(example, line), None, "{line}");
        }
    }

    #[test]
    fn every_byte_of_a_key_is_compared() {
        for len in 1..2 * PREFIX_BYTES {
            let line = |key: &str| format!("a=1 {key}=2 b=0123456789abcdef");
            let key = "k".repeat(len);
            assert_eq!(values(&line(&key), &line(&key)).unwrap(), ["1", "2", "0123456789abcdef"]);
            for at in 0..len {
                let other = format!("{}j{}", &key[..at], &key[at + 1..]);
                assert_eq!(values(&line(&key), &line(&other)), None, "{other}");
            }
        }
    }
}
