//! Decides whether `logfmt` finds the same pairs in all lines of a text shape, so that their values are its slots.
//!
//! In `[UFW BLOCK] SRC=_ DPT=_`, no value of a slot can end a pair or begin one, and none is part of a key. The marked
//! line then shows all pairs. Which bytes a slot may hold differs from page to page, so the conditions are derived once
//! for a shape and checked for each page.

use std::ops::Range;

use skald_logql::stage::logfmt::{Token, tokens};
use skald_model::ByteSet;

use super::{marks::marks_in, outline::Outline, slot_bytes::SlotBytes};

/// The bytes that mean something to `logfmt`.
pub(super) const SPECIAL: ByteSet = ByteSet::CONTROLS.or(ByteSet::of(b"=\"\\"));

/// The context of a slot among the tokens of a line.
#[derive(Clone, Copy, Debug)]
enum SlotContext {
    /// In a word without `=`. Any value will do that has none either.
    Prose,
    /// The same within a JSON string, where an escape could stand for `=`, or empty the whole string.
    EscapedProse,
    /// In a word with `=`. The value must not be empty, and must have no byte that means something to `logfmt`.
    Word,
    /// It is all of a quoted value.
    Quoted,
}

/// A key that has slots.
#[derive(Debug)]
struct OpenKey {
    /// Its other letters and digits.
    fixed: Vec<u8>,
    slots: Vec<usize>,
}

/// The conditions under which a marked line shows all pairs of its shape.
#[derive(Debug, Default)]
pub(super) struct PairConditions {
    contexts: Vec<(usize, SlotContext)>,
    open_keys: Vec<OpenKey>,
}

impl PairConditions {
    /// Adds the conditions for a marked `line`. Its quoted slots are as they are stored only if it `is_stored`. Returns
    /// `None` if no values can meet them.
    pub(super) fn add(&mut self, line: &[u8], shape: &Outline, is_stored: bool) -> Option<()> {
        let mut marks = marks_in(line).peekable();
        for Token { whole, pair } in tokens(line) {
            let within: Vec<(usize, Range<usize>)> =
                std::iter::from_fn(|| marks.next_if(|(_, mark)| mark.start < whole.end)).collect();
            let text = &line[whole];
            // A value could complete an escape.
            if !within.is_empty() && text.contains(&b'\\') {
                return None;
            }
            for (slot, mark) in &within {
                let is_quoted_value =
                    pair.as_ref().is_some_and(|(key, value)| value == mark && value.start > key.end + 1);
                let context = match text.contains(&b'=') {
                    true if is_quoted_value && is_stored && shape.slots[*slot].is_quoted => SlotContext::Quoted,
                    true => SlotContext::Word,
                    false if is_stored => SlotContext::Prose,
                    false => SlotContext::EscapedProse,
                };
                self.contexts.push((*slot, context));
            }
            if let Some((key, _)) = pair
                && text.contains(&b'=')
            {
                self.add_key(line, key, &within);
            }
        }
        Some(())
    }

    fn add_key(&mut self, line: &[u8], key: Range<usize>, marks: &[(usize, Range<usize>)]) {
        let marks = &marks[..marks.partition_point(|(_, mark)| mark.start < key.end)];
        if !marks.is_empty() {
            let fixed = key.filter(|at| marks.iter().all(|(_, mark)| !mark.contains(at))).map(|at| line[at]);
            let fixed = fixed.filter(u8::is_ascii_alphanumeric).collect();
            self.open_keys.push(OpenKey { fixed, slots: marks.iter().map(|(slot, _)| *slot).collect() });
        }
    }

    /// Returns whether the values in this page meet the conditions. `keys` are the keys that the query reads, or `None`
    /// for all.
    pub(super) fn hold(&self, slots: &SlotBytes<'_>, keys: Option<&[String]>) -> bool {
        let fits = |&(slot, context): &(usize, SlotContext)| match context {
            SlotContext::Prose => !slots.alphabet(slot).contains(b'='),
            SlotContext::EscapedProse => {
                let alphabet = slots.alphabet(slot);
                let has = |byte: u8| alphabet.contains(byte);
                !has(b'=') && (!has(b'\\') || !has(b'u') && slots.has_valid_escapes(slot))
            }
            SlotContext::Word => !slots.shape.may_be_empty(slot) && !slots.alphabet(slot).meets(SPECIAL),
            SlotContext::Quoted => !slots.shape.may_be_empty(slot),
        };
        let is_unread = |open: &OpenKey| keys.is_some_and(|keys| !keys.iter().any(|key| open.may_be(key, slots)));
        self.contexts.iter().all(fits) && self.open_keys.iter().all(is_unread)
    }

    /// Returns the size of the conditions in bytes.
    pub(super) fn heap_bytes(&self) -> usize {
        let keys = self.open_keys.iter().map(|key| size_of::<OpenKey>() + key.fixed.len() + size_of_val(&*key.slots));
        size_of_val(&*self.contexts) + keys.sum::<usize>()
    }
}

impl OpenKey {
    /// Returns false if no values make this key into `name`. Sanitizing keeps letters and digits, and adds none.
    fn may_be(&self, name: &str, slots: &SlotBytes<'_>) -> bool {
        if !self.fixed.iter().all(|byte| name.as_bytes().contains(byte)) {
            return false;
        }
        let alphabets: Vec<_> = self.slots.iter().map(|&slot| slots.alphabet(slot)).collect();
        let may_have = |byte: u8| self.fixed.contains(&byte) || alphabets.iter().any(|bytes| bytes.contains(byte));
        name.bytes().filter(u8::is_ascii_alphanumeric).all(may_have)
    }
}
