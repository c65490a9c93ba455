//! Determines where a literal can occur in the lines of a template.
//!
//! An occurrence is either within one text of the template, or it *touches* a value: it is inside the value or crosses
//! one of its ends. Replacing one untouched value with another changes no occurrence.

use std::borrow::Cow;

use memchr::memmem::{self, Finder};

use super::{
    encoding::{Alphabet, ColumnHead, HeadText},
    page_head::PageHead,
    template::{Step, Template},
};
use crate::encoding::extract::{fold_case, stable_parts};

/// Maximum length of a literal. [`Cuts`] has one bit for each position.
pub(crate) const LITERAL_BYTES_MAX: usize = 127;
const _: () = assert!(LITERAL_BYTES_MAX < u128::BITS as usize);

/// A text to search for.
#[derive(Debug)]
pub(crate) struct Literal {
    /// Lowercase if the search ignores case.
    pub(crate) finder: Finder<'static>,
    pub(crate) case_insensitive: bool,
    /// For each byte, whether the literal has it.
    has_byte: [bool; 256],
}

/// Positions in a literal at which a value may begin or end, given the texts around it. One bit per position.
///
/// In the shape `level=_ took=_`, the literal `level=warn` has one cut for the first slot: a value may begin at 6.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Cuts {
    pub(crate) starts: u128,
    pub(crate) ends: u128,
}

impl Cuts {
    pub(crate) fn add(&mut self, other: Self) {
        self.starts |= other.starts;
        self.ends |= other.ends;
    }

    pub(crate) fn is_empty(self) -> bool {
        self == Self::default()
    }
}

fn positions(mut bits: u128) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let position = bits.trailing_zeros() as usize;
        bits &= bits.checked_sub(1)?;
        Some(position)
    })
}

/// The possible positions of a literal in the lines of a template.
#[derive(Default)]
pub(crate) struct Placement {
    /// The cuts of each step, or none at all if no step has any.
    cuts: Vec<Cuts>,
    /// Whether an occurrence may reach from one value to the next. Otherwise a touched value proves one.
    pub(crate) spans_values: bool,
}

impl Placement {
    /// Returns the cuts of the step with this number.
    #[inline]
    pub(crate) fn cuts(&self, step: usize) -> Cuts {
        self.cuts.get(step).copied().unwrap_or_default()
    }
}

impl Literal {
    /// Returns `None` if the literal is empty or too long, or if ignoring its case needs Unicode tables.
    pub(crate) fn new(bytes: &[u8], case_insensitive: bool) -> Option<Self> {
        if !(1..=LITERAL_BYTES_MAX).contains(&bytes.len()) || case_insensitive && !bytes.is_ascii() {
            return None;
        }
        let bytes = if case_insensitive { Cow::Owned(bytes.to_ascii_lowercase()) } else { Cow::Borrowed(bytes) };
        let mut has_byte = [false; 256];
        bytes.iter().for_each(|&byte| has_byte[usize::from(byte)] = true);
        Some(Self { finder: Finder::new(&bytes).into_owned(), case_insensitive, has_byte })
    }

    /// Returns whether a search of `column` may leave rows undecided, because the case of its texts cannot be folded.
    pub(crate) fn may_not_fold(&self, column: &ColumnHead<'_>, head: &[u8]) -> bool {
        self.has_odd_cases()
            && match column {
                ColumnHead::Dictionary { texts, .. } => self.touched_entries(texts, head, Cuts::default()).is_none(),
                _ => column.alphabet().is_some_and(Alphabet::is_beyond_ascii),
            }
    }

    /// Returns whether characters beyond ASCII can match it: the Kelvin sign and the long s.
    fn has_odd_cases(&self) -> bool {
        self.case_insensitive && (self.has_byte[usize::from(b'k')] || self.has_byte[usize::from(b's')])
    }

    /// Lowercases `text` if the search ignores case. Returns `None` if a match in it could have another length.
    pub(crate) fn fold<'t>(&self, text: &'t [u8]) -> Option<Cow<'t, [u8]>> {
        match (self.case_insensitive, self.has_odd_cases()) {
            (false, _) => Some(text.into()),
            (true, false) => Some(text.to_ascii_lowercase().into()),
            (true, true) => fold_case(text).map(Cow::Owned),
        }
    }

    /// Returns whether one of the texts of `template` contains the literal. `all` is its text, [folded](Literal::fold).
    pub(crate) fn is_in_text(&self, template: &Template, all: &[u8]) -> bool {
        // One search usually rules out all texts. A match must be confirmed, because it may span two of them.
        self.finder.find(all).is_some()
            && (0..=template.steps.len()).any(|at| self.finder.find(&all[template.before(at)]).is_some())
    }

    /// Locates the literal in `template`, whose folded text is `all`. `may_hold` tells whether the value of a step may
    /// have a byte, and must be true if the value may be empty.
    pub(crate) fn placement(&self, template: &Template, all: &[u8], may_hold: impl Fn(&Step, u8) -> bool) -> Placement {
        let steps = template.steps.len();
        let cuts_of = |at: usize| Cuts {
            starts: self.starts(&all[template.before(at)], at > 0),
            ends: self.ends(&all[template.before(at + 1)], at + 1 < steps),
        };
        let Some(first) = (0..steps).position(|at| !cuts_of(at).is_empty()) else { return Placement::default() };
        let mut cuts = Vec::with_capacity(steps);
        cuts.resize(first, Cuts::default());
        cuts.extend((first..steps).map(cuts_of));
        let literal = self.finder.needle();
        for (step, cuts) in template.steps.iter().zip(&mut cuts) {
            // Any cut needs a byte from the value itself.
            positions(cuts.starts).for_each(|cut| cuts.starts ^= u128::from(!may_hold(step, literal[cut])) << cut);
            positions(cuts.ends).for_each(|cut| cuts.ends ^= u128::from(!may_hold(step, literal[cut - 1])) << cut);
        }
        // A cut that lies beyond the text between two values needs a byte from the other value.
        let mut spans_values = false;
        for (at, pair) in template.steps.windows(2).enumerate() {
            let between = pair[1].before.len();
            for cut in positions(cuts[at + 1].starts).filter(|&cut| cut > between) {
                let is_possible = may_hold(&pair[0], literal[cut - between - 1]);
                cuts[at + 1].starts ^= u128::from(!is_possible) << cut;
                spans_values |= is_possible;
            }
            for cut in positions(cuts[at].ends).filter(|&cut| cut + between < literal.len()) {
                let is_possible = may_hold(&pair[1], literal[cut + between]);
                cuts[at].ends ^= u128::from(!is_possible) << cut;
                spans_values |= is_possible;
            }
        }
        Placement { cuts, spans_values }
    }

    /// Returns the cuts of a value between a `prefix` and a `suffix`, or `None` if one of these may have the literal.
    pub(crate) fn cuts_between(&self, prefix: &[u8], suffix: &[u8]) -> Option<Cuts> {
        if !self.is_absent_from(prefix) || !self.is_absent_from(suffix) {
            return None;
        }
        Some(Cuts { starts: self.starts(&self.fold(prefix)?, false), ends: self.ends(&self.fold(suffix)?, false) })
    }

    /// Returns the positions at which a value may begin after the text `before`, which may itself follow a value.
    #[inline(always)]
    fn starts(&self, before: &[u8], follows_value: bool) -> u128 {
        let is_apart = before.last().is_some_and(|&last| !self.has_byte[usize::from(last)]);
        if is_apart { 0 } else { self.fitting_starts(before, follows_value) }
    }

    fn fitting_starts(&self, before: &[u8], follows_value: bool) -> u128 {
        let literal = self.finder.needle();
        let near = (1..literal.len()).filter(|&cut| before.last().is_none_or(|&last| last == literal[cut - 1]));
        let fitting =
            near.filter(|&cut| before.ends_with(&literal[..cut]) || follows_value && literal[..cut].ends_with(before));
        fitting.fold(0, |bits, cut| bits | 1 << cut)
    }

    /// Returns the positions at which a value may end before the text `after`, which may itself precede a value.
    #[inline(always)]
    fn ends(&self, after: &[u8], precedes_value: bool) -> u128 {
        let is_apart = after.first().is_some_and(|&first| !self.has_byte[usize::from(first)]);
        if is_apart { 0 } else { self.fitting_ends(after, precedes_value) }
    }

    fn fitting_ends(&self, after: &[u8], precedes_value: bool) -> u128 {
        let literal = self.finder.needle();
        let near = (1..literal.len()).filter(|&cut| after.first().is_none_or(|&first| first == literal[cut]));
        let fitting = near
            .filter(|&cut| after.starts_with(&literal[cut..]) || precedes_value && literal[cut..].starts_with(after));
        fitting.fold(0, |bits, cut| bits | 1 << cut)
    }

    /// Returns whether the literal may cross an end of `value`, which must be [folded](Literal::fold).
    #[inline]
    pub(crate) fn crosses(&self, value: &[u8], cuts: Cuts) -> bool {
        let literal = self.finder.needle();
        // The literal enters the value from the text before it, and either ends in the value or leaves it at a cut.
        let enters = positions(cuts.starts).any(|cut| {
            let rest = &literal[cut..];
            // Most values differ in their first byte, which is too early to pay for a call of `memcmp`.
            let agrees = value.iter().zip(rest).all(|(a, b)| a == b);
            agrees && (value.len() >= rest.len() || cuts.ends >> (cut + value.len()) & 1 == 1)
        });
        // Otherwise it may begin in the value and leave it.
        enters
            || positions(cuts.ends)
                .any(|cut| value.last() == Some(&literal[cut - 1]) && value.ends_with(&literal[..cut]))
    }

    /// Returns, for each of the values concatenated in `texts`, whether the literal touches it. Returns `None` if it may
    /// touch any.
    pub(crate) fn touched(&self, texts: &[u8], ends: &[u32], cuts: Cuts) -> Option<Vec<bool>> {
        assert_eq!(ends.last().map_or(0, |&end| end as usize), texts.len(), "the values fill the texts");
        let texts = self.fold(texts)?;
        let mut touched = vec![false; ends.len()];
        let mut position = 0;
        let mut from = 0;
        while let Some(at) = self.finder.find(&texts[from..]) {
            let start = from + at;
            position += ends[position..].iter().take_while(|&&end| end as usize <= start).count();
            let Some(&end) = ends.get(position) else { break };
            // A match that extends into the next value counts for neither. Any later match in this value would too.
            touched[position] = start + self.finder.needle().len() <= end as usize;
            from = end as usize;
        }
        // The search cannot see occurrences that lie partly in the text around a value.
        if !cuts.is_empty() {
            let (may_begin, may_end) = self.bytes_at(cuts);
            let mut start = 0;
            for (touched, &end) in touched.iter_mut().zip(ends) {
                let value = &texts[start..end as usize];
                let outer = value.first().zip(value.last());
                if outer.is_none_or(|(&first, &last)| may_begin[usize::from(first)] | may_end[usize::from(last)]) {
                    *touched |= self.crosses(value, cuts);
                }
                start = end as usize;
            }
        }
        Some(touched)
    }

    /// Returns for each byte whether a value that begins with it, and one that ends with it, can be crossed.
    fn bytes_at(&self, cuts: Cuts) -> ([bool; 256], [bool; 256]) {
        let literal = self.finder.needle();
        let mut may_begin = [false; 256];
        let mut may_end = [false; 256];
        positions(cuts.starts).for_each(|cut| may_begin[usize::from(literal[cut])] = true);
        positions(cuts.ends).for_each(|cut| may_end[usize::from(literal[cut - 1])] = true);
        (may_begin, may_end)
    }

    /// Returns, by dictionary code, whether the literal touches the value. Returns `None` if it may touch any.
    pub(crate) fn touched_entries(&self, texts: &[HeadText], head: &[u8], cuts: Cuts) -> Option<[bool; 256]> {
        // The values follow each other in the head, so one search usually rules out all of them.
        let start = texts.first()?.start;
        let all = self.fold(&head[start..texts.last()?.end])?;
        let occurs = self.finder.find(&all).is_some();
        let mut touched = [false; 256];
        if occurs || !cuts.is_empty() {
            for (text, touched) in texts.iter().zip(&mut touched) {
                let value = &all[text.start - start..text.end - start];
                *touched = occurs && self.finder.find(value).is_some() || self.crosses(value, cuts);
            }
        }
        Some(touched)
    }

    /// Returns whether the literal may be within `texts`, from which identifiers and numbers may have been extracted.
    pub(crate) fn may_be_within(&self, texts: &[u8]) -> bool {
        let parts = stable_parts(self.finder.needle());
        self.fold(texts).is_none_or(|texts| parts.iter().all(|part| memmem::find(&texts, part).is_some()))
    }

    /// Returns false if the slot of `step` holds texts whose ending rules out that the literal touches them.
    pub(crate) fn fits_slot(&self, head: &PageHead<'_>, code: usize, step: &Step, cuts: Cuts) -> bool {
        let Some(shape) = head.shape(code) else { return true };
        if head.columns[step.column].alphabet().is_none() {
            return true;
        }
        let ending = shape.slots[step.slot].ending;
        let literal = self.finder.needle();
        positions(cuts.starts | 1).any(|start| {
            let mut ends = positions(cuts.ends | 1 << literal.len()).filter(|&end| end >= start);
            ends.any(|end| ending.allows(&literal[start..end], start > 0, end < literal.len()))
        })
    }

    /// Returns whether the literal may touch a value of the column, judging only by the page's `head`.
    pub(crate) fn may_touch(&self, column: &ColumnHead<'_>, head: &[u8], cuts: Cuts) -> bool {
        match column {
            ColumnHead::Constant(_) => false,
            ColumnHead::Dictionary { texts, .. } if cuts.is_empty() && self.is_absent_from(texts.encoded()) => false,
            ColumnHead::Dictionary { texts, .. } => {
                self.touched_entries(texts, head, cuts).is_none_or(|touched| touched.contains(&true))
            }
            _ if column.may_have_empty_texts() && !cuts.is_empty() => true,
            _ => {
                let exact = if self.case_insensitive { None } else { column.alphabet().map(Alphabet::exact_bytes) };
                let has_case = |part: &[u8]| exact.is_none_or(|exact| part.iter().all(|&byte| exact.contains(byte)));
                self.has_part(cuts, |part| has_case(part) && column.may_print(part))
            }
        }
    }

    fn is_absent_from(&self, text: &[u8]) -> bool {
        self.fold(text).is_some_and(|text| self.finder.find(&text).is_none())
    }

    /// Returns whether some part of the literal, delimited by its ends or by cuts, `fits` a typed value. Typed values
    /// are never empty.
    pub(crate) fn has_part(&self, cuts: Cuts, fits: impl Fn(&[u8]) -> bool) -> bool {
        let literal = self.finder.needle();
        positions(cuts.starts | 1).any(|start| {
            let end = positions(cuts.ends).find(|&end| end > start).unwrap_or(literal.len());
            fits(&literal[start..end])
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn touches(literal: &Literal, value: &str, cuts: Cuts) -> bool {
        let texts = [HeadText { start: 0, end: value.len() }];
        literal.touched_entries(&texts, value.as_bytes(), cuts).is_none_or(|touched| touched[0])
    }

    #[test]
    fn literals_touch_values_within_and_over_their_ends() {
        // (literal, text before, value, text after, touches)
        let cases = [
            ("timeout", "msg=\"", "a timeout", "\"", true),
            ("timeout", "msg=\"", "time", "\"", false),
            ("level=error", " level=", "error", " ", true),
            ("level=error", " level=", "err", " ", false),
            ("level=error", " other=", "error", " ", false),
            ("5,\"a", ":", "45", ",\"a\":", true),
            (":500,", "\":", "500", ",", true),
            (":500,", "\":", "5000", ",", false),
            (":,", "\":", "", ",", true),
            ("a 5 b 7", "a ", "5", " b ", true),
        ];
        for (text, before, value, after, expect) in cases {
            let literal = Literal::new(text.as_bytes(), false).unwrap();
            let cuts =
                Cuts { starts: literal.starts(before.as_bytes(), true), ends: literal.ends(after.as_bytes(), true) };
            assert_eq!(touches(&literal, value, cuts), expect, "{text} in {before}{value}{after}");
        }
    }

    #[test]
    fn case_is_ignored_as_unicode_has_it() {
        let literal = Literal::new(b"Disk", true).unwrap();
        for (value, expect) in [("DISK", true), ("di\u{17f}\u{212a}", true), ("désk", false)] {
            assert_eq!(touches(&literal, value, Cuts::default()), expect, "{value}");
        }
    }
}
