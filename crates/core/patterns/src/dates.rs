//! Dates of several tokens, such as `Dec 10` and `17/06/09`. They become gaps even if all lines share them, because
//! a pattern must also match on other days: in a comparison, and in an ingestion rule.

use crate::tokens::{Kind, Token};

#[rustfmt::skip]
const NAMES: [&[u8]; 19] = [
    b"January", b"February", b"March", b"April", b"May", b"June", b"July", b"August", b"September", b"October", b"November",
    b"December", b"Monday", b"Tuesday", b"Wednesday", b"Thursday", b"Friday", b"Saturday", b"Sunday",
];

/// Returns whether `word` names a month, a day or a half of the day. In lower case, `may` and `sat` are prose.
pub(crate) fn is_word(word: &[u8]) -> bool {
    let Some(start) = word.first_chunk() else { return matches!(word, b"AM" | b"PM") };
    let is_name = |name: &&[u8]| [&name[..3], name].iter().any(|it| it.eq_ignore_ascii_case(word));
    STARTS.contains(&start_of(start)) && NAMES.iter().any(is_name)
}

/// The first letters of [`NAMES`] as numbers, which rule out most words at once.
const STARTS: [u32; NAMES.len()] = {
    let (mut starts, mut at) = ([0; _], 0);
    while at < NAMES.len() {
        starts[at] = start_of(&[NAMES[at][0], NAMES[at][1], NAMES[at][2]]);
        at += 1;
    }
    starts
};

/// Only the first letter keeps its case.
const fn start_of(&[first, second, third]: &[u8; 3]) -> u32 {
    u32::from_le_bytes([first, second | 0x20, third | 0x20, 0])
}

/// Marks the tokens of dates in `gaps`. A date and the gaps that follow it become one, because days are padded with
/// varying space.
pub(crate) fn mark(tokens: &[Token<'_>], gaps: &mut [bool]) {
    // The last token so far of the current date.
    let mut last = None;
    for (at, token) in tokens.iter().enumerate().filter(|(_, token)| !is_separator(token)) {
        let continued = last.filter(|_| gaps[at] || is_name(token) || is_number(token));
        let from = continued.or_else(|| starts_date(&tokens[at..]).then_some(at));
        if let Some(from) = from {
            gaps[from..=at].fill(true);
        }
        last = from.map(|_| at);
    }
}

fn starts_date(tokens: &[Token<'_>]) -> bool {
    if let [a, first, b, second, c, ..] = tokens
        && [a, b, c].into_iter().all(is_number)
        && [first, second].iter().all(|sign| sign.text == b"/")
    {
        return true;
    }
    let Some(next) = tokens[1..].iter().find(|token| !is_separator(token)) else { return false };
    match is_name(&tokens[0]) {
        true => is_name(next) || is_number(next),
        false => is_number(&tokens[0]) && is_name(next),
    }
}

fn is_name(token: &Token<'_>) -> bool {
    token.text.len() == 3 && NAMES.iter().any(|name| name.starts_with(token.text))
}

/// Whether the token could be a day, a month or a year.
fn is_number(token: &Token<'_>) -> bool {
    matches!(token.text.len(), 1 | 2 | 4) && token.text.iter().all(u8::is_ascii_digit)
}

fn is_separator(token: &Token<'_>) -> bool {
    token.kind == Kind::Space || matches!(token.text, b"/" | b",")
}
