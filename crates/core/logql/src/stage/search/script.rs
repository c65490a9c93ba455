//! The case of letters and the ends of words, in every script.

use regex_syntax::{
    hir::{ClassUnicode, ClassUnicodeRange},
    is_word_character,
};

/// Returns the form in which a search in any case compares `character`. No other character becomes ASCII, so that
/// escapes cannot hide ASCII text.
pub(super) fn fold(character: char) -> char {
    match character {
        _ if character.is_ascii() => character.to_ascii_lowercase(),
        // Only its place in a word decides the lower case of a sigma.
        'ς' => 'σ',
        _ => {
            let mut lower = character.to_lowercase();
            let is_simple = lower.len() == 1;
            lower.next().filter(|lower| is_simple && !lower.is_ascii()).unwrap_or(character)
        }
    }
}

/// Returns all characters that [`fold`] to the `folded` one, which is not ASCII.
pub(super) fn cases(folded: char) -> Vec<char> {
    let mut class = ClassUnicode::new([ClassUnicodeRange::new(folded, folded)]);
    class.case_fold_simple();
    // The standard library may know newer letters than the tables of regular expressions.
    let mut cases: Vec<char> = class.iter().flat_map(|it| it.start()..=it.end()).chain(folded.to_uppercase()).collect();
    cases.retain(|&case| fold(case) == folded);
    cases.sort_unstable();
    cases.dedup();
    cases
}

/// Returns false if `at` is within a word, or next to a dot between digits.
pub(super) fn is_boundary(text: &[u8], at: usize) -> bool {
    /// The longest character of UTF-8.
    const BYTES_MAX: usize = 4;
    let (before, after) = text.split_at(at);
    if let ([.., b'0'..=b'9'], [b'.', b'0'..=b'9', ..]) | ([.., b'0'..=b'9', b'.'], [b'0'..=b'9', ..]) = (before, after)
    {
        return false;
    }
    let last = before[at.saturating_sub(BYTES_MAX)..].utf8_chunks().last().filter(|chunk| chunk.invalid().is_empty());
    let first = after[..after.len().min(BYTES_MAX)].utf8_chunks().next();
    let last = last.and_then(|chunk| chunk.valid().chars().next_back());
    let first = first.and_then(|chunk| chunk.valid().chars().next());
    !(last.is_some_and(is_in_word) && first.is_some_and(is_in_word))
}

fn is_in_word(character: char) -> bool {
    is_word_character(character) && !is_written_in_runs(character)
}

/// Returns true for the scripts in which no space shows the end of a word. Korean has spaces, but appends particles.
fn is_written_in_runs(character: char) -> bool {
    matches!(
        u32::from(character),
        // Thai, Lao, Tibetan, Myanmar, Hangul's letters, Khmer.
        0x0e00..=0x109f | 0x1100..=0x11ff | 0x1780..=0x17ff
        // Kana, Bopomofo, Han and Yi.
        | 0x2e80..=0xa4cf | 0xf900..=0xfaff | 0x1_aff0..=0x1_b2ff | 0x2_0000..=0x3_ffff
        // Hangul's syllables, and the narrow forms of Kana and Hangul.
        | 0xa960..=0xa97f | 0xac00..=0xd7ff | 0xff66..=0xffdc
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_character_is_among_the_cases_of_its_folded_form() {
        for character in ('\u{80}'..=char::MAX).filter(|&character| fold(character) != character) {
            let cases = cases(fold(character));
            assert!(cases.contains(&character) && cases.contains(&fold(character)), "{character:?} {cases:?}");
        }
        assert_eq!(cases('결'), ['결']);
    }

    #[test]
    fn words_end_where_their_script_says() {
        let inside = ["a|b", "s|í", "з|ч", "e|\u{301}", "1|_", "1|.5", "1.|5", "λ|1"];
        let between = ["|a", "a|", "a| ", "a|.b", "2|错", "错|误", "결제|가", "ス|ト", "ก|ข", "a|☃", "é|…"];
        for (texts, expect) in [(&inside[..], false), (&between[..], true)] {
            for text in texts {
                assert_eq!(is_boundary(text.replace('|', "").as_bytes(), text.find('|').unwrap()), expect, "{text}");
            }
        }
        assert!(is_boundary(b"a\xffb", 2) && is_boundary(b"a\xc3b", 1));
    }
}
