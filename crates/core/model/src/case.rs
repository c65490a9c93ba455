//! The characters that Unicode simple case folding treats as equal, as `(?i)` does in a regular expression.

use std::ops::RangeInclusive;

use memchr::memmem;

/// The only characters beyond ASCII that equal an ASCII letter in another case: the Kelvin sign and the long s.
pub const FOLDED_TO_ASCII: [&str; 2] = ["\u{212a}", "\u{17f}"];

/// Characters that are neither the upper nor the lower case of some letter that they equal, such as the final sigma.
#[rustfmt::skip]
const VARIANTS: [RangeInclusive<u32>; 28] = [
    0xb5..=0xb5, 0x17f..=0x17f, 0x1c5..=0x1c5, 0x1c8..=0x1c8, 0x1cb..=0x1cb, 0x1f2..=0x1f2, 0x345..=0x345,
    0x390..=0x390, 0x3b0..=0x3b0, 0x3c2..=0x3c2, 0x3d0..=0x3d6, 0x3f0..=0x3f5, 0x1c80..=0x1c88, 0x1e9b..=0x1e9e,
    0x1f88..=0x1f8f, 0x1f98..=0x1f9f, 0x1fa8..=0x1faf, 0x1fbc..=0x1fbc, 0x1fbe..=0x1fbe, 0x1fcc..=0x1fcc,
    0x1fd3..=0x1fd3, 0x1fe3..=0x1fe3, 0x1ffc..=0x1ffc, 0x2126..=0x2126, 0x212a..=0x212a, 0x212b..=0x212b,
    0xfb05..=0xfb05, 0xfb06..=0xfb06,
];

/// Returns whether `text` has one of [`FOLDED_TO_ASCII`].
pub fn has_folded_to_ascii(text: &[u8]) -> bool {
    FOLDED_TO_ASCII.iter().any(|character| memmem::find(text, character.as_bytes()).is_some())
}

/// Returns at least the characters that equal `character` in any case, including itself, in ascending order.
pub fn forms(character: char) -> Vec<char> {
    let mut forms = vec![character];
    if character.to_lowercase().eq([character]) && character.to_uppercase().eq([character]) {
        return forms;
    }
    // The second round finds the small sigma from the final one, by way of the capital.
    for _ in 0..2 {
        let others = forms.iter().flat_map(|form| [only(form.to_lowercase()), only(form.to_uppercase())]);
        let others: Vec<char> = others.flatten().collect();
        forms.extend(others);
    }
    if !character.is_ascii() || matches!(character, 'k' | 'K' | 's' | 'S') {
        let variants = VARIANTS.into_iter().flatten().filter_map(char::from_u32);
        forms.extend(variants.filter(|&variant| are_equal(character, variant)));
    }
    forms.sort_unstable();
    forms.dedup();
    forms
}

fn only(mut characters: impl Iterator<Item = char>) -> Option<char> {
    let first = characters.next()?;
    if characters.next().is_none() { Some(first) } else { None }
}

/// True for at least the pairs of Unicode simple case folding. Extra pairs are harmless in a necessary condition.
pub(crate) fn are_equal(a: char, b: char) -> bool {
    let folded = |c: char| c.to_uppercase().flat_map(char::to_lowercase);
    a == b || a.to_lowercase().eq(b.to_lowercase()) || a.to_uppercase().eq(b.to_uppercase()) || folded(a).eq(folded(b))
}
