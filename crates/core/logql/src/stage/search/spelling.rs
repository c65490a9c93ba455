//! The literals that a text has if a needle is found in it, in any case and with any escapes.

use skald_model::{LineCondition, escapes};

use super::{
    needle::{Needle, folded},
    script::cases,
};
use crate::stage::line_fields::is_never_colored;

/// Limit on the spellings of one literal. Each letter beyond ASCII doubles them, so longer words are cut.
const SPELLINGS_MAX: usize = 8;
/// Limit on the parts of a word that are spelled out. Further ones hardly rule out more.
const SPELLED_PARTS_MAX: usize = 3;

/// All that is known of the escapes in some text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Escapes {
    /// Nothing.
    Any,
    /// None [hides a plain character](escapes::may_hide_plain).
    Verbatim,
    /// Each line is also there with its [optional](escapes::has_optional) escapes resolved, as in text filters.
    Resolved,
}

impl Escapes {
    /// Returns the most that is known, if text `is_verbatim` or `is_resolved`.
    pub fn known(is_verbatim: bool, is_resolved: bool) -> Self {
        match (is_resolved, is_verbatim) {
            (true, _) => Self::Resolved,
            (false, true) => Self::Verbatim,
            (false, false) => Self::Any,
        }
    }
}

/// The form of the text that a condition is for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Spelling {
    escapes: Escapes,
    /// True if its ASCII letters are in lower case.
    is_lowercase: bool,
}

impl Spelling {
    /// The form of stored lines.
    pub(super) fn stored(escapes: Escapes) -> Self {
        Self { escapes, is_lowercase: false }
    }

    /// The form in which text filters see lines. Literals in any case would also be looked up with U+017F and U+212A.
    pub(super) fn filtered(escapes: Escapes) -> Self {
        Self { escapes, is_lowercase: true }
    }

    /// Returns a literal that proves `needle` in a stored line, and without which only escapes can give it.
    pub(super) fn sufficient(needle: &Needle) -> Option<LineCondition> {
        let mut pieces = needle.pieces().filter(|piece| !piece.is_empty());
        let Some(piece) = pieces.next() else { return Some(LineCondition::Always) };
        let literal = Self::stored(Escapes::Any).literal(piece, needle.any_case);
        let is_whole = matches!(&literal, LineCondition::Literal { bytes, .. } if **bytes == *piece.as_bytes());
        (is_whole && pieces.next().is_none()).then_some(literal)
    }

    /// Returns a condition for the text in which `needle` is found.
    pub(super) fn of_needle(self, needle: &Needle) -> LineCondition {
        self.of_pieces(needle.pieces(), needle.any_case)
    }

    /// Returns a condition for a line with a field whose value has `needle`, in any case.
    pub(super) fn of_value(self, needle: &Needle) -> LineCondition {
        let pieces: Vec<String> = needle.pieces().map(folded).collect();
        let may_be_colored = |character: char| character.is_ascii() && !is_never_colored(character as u8);
        self.of_pieces(pieces.iter().flat_map(|piece| piece.split(may_be_colored)), true)
    }

    /// Returns a condition for the text in which `needle` is found only after its escapes are resolved.
    pub(super) fn of_escaped(self, needle: &Needle) -> LineCondition {
        let escaped = needle.pieces().map(|piece| self.escaped(piece, needle.any_case));
        LineCondition::any(escaped.chain([self.hiding()]))
    }

    fn of_pieces<'a>(self, pieces: impl Iterator<Item = &'a str>, any_case: bool) -> LineCondition {
        let of_piece = |piece: &str| match self.escapes {
            Escapes::Resolved => {
                let parts = piece.split(|it: char| it.is_ascii() && escapes::is_always_escaped(it as u8));
                LineCondition::all(parts.map(|part| self.literal(part, any_case)))
            }
            Escapes::Any | Escapes::Verbatim => {
                LineCondition::any([self.literal(piece, any_case), self.escaped(piece, any_case)])
            }
        };
        LineCondition::any([LineCondition::all(pieces.map(of_piece)), self.hiding()])
    }

    /// Returns a condition for verbatim text that has `piece` with an escape in it.
    fn escaped(self, piece: &str, any_case: bool) -> LineCondition {
        if piece.chars().all(escapes::is_plain) {
            return LineCondition::NEVER;
        }
        let letters = piece.bytes().filter_map(escapes::short_form).chain(*b"u");
        let escape = LineCondition::any(letters.map(|letter| LineCondition::literal([b'\\', letter])));
        let plain = piece.split(|character| !escapes::is_plain(character));
        LineCondition::all([escape].into_iter().chain(plain.map(|part| self.literal(part, any_case))))
    }

    /// Returns a condition for text that is not verbatim.
    fn hiding(self) -> LineCondition {
        if self.escapes == Escapes::Any { LineCondition::literal(*br"\u00") } else { LineCondition::NEVER }
    }

    /// Returns a condition for text that has `text` without escapes. It is folded if it counts in `any_case`.
    fn literal(self, text: &str, any_case: bool) -> LineCondition {
        let has_letters = text.bytes().any(|byte| byte.is_ascii_alphabetic());
        match (any_case, self.is_lowercase) {
            (false, false) => LineCondition::literal(text.as_bytes()),
            (false, true) => LineCondition::literal(text.to_ascii_lowercase().into_bytes()),
            (true, false) if has_letters && text.is_ascii() => LineCondition::literal_in_any_case(text.as_bytes()),
            // Storage ignores case only in literals of ASCII.
            (true, false) if has_letters => {
                let runs = text.as_bytes().chunk_by(|a, b| a.is_ascii() == b.is_ascii());
                LineCondition::all(runs.map(|run| self.literal(&String::from_utf8_lossy(run), true)))
            }
            (true, _) => spelled_out(text),
        }
    }
}

/// Returns a condition with each way to write the letters beyond ASCII in the folded `text`.
fn spelled_out(text: &str) -> LineCondition {
    let mut parts = vec![vec![String::new()]];
    for character in text.chars() {
        let cases = if character.is_ascii() { vec![character] } else { cases(character) };
        if parts.last().is_some_and(|spellings| spellings.len() * cases.len() > SPELLINGS_MAX) {
            if parts.len() == SPELLED_PARTS_MAX {
                break;
            }
            parts.push(vec![String::new()]);
        }
        let Some(spellings) = parts.last_mut() else { break };
        match cases[..] {
            [only] => spellings.iter_mut().for_each(|spelling| spelling.push(only)),
            _ => {
                *spellings =
                    spellings.iter().flat_map(|it| cases.iter().map(move |case| format!("{it}{case}"))).collect()
            }
        }
    }
    let of_part = |spellings: Vec<String>| {
        LineCondition::any(spellings.into_iter().map(|spelling| LineCondition::literal(spelling.into_bytes())))
    };
    LineCondition::all(parts.into_iter().map(of_part))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::syntax::ast::SearchText;

    #[test]
    fn conditions_allow_for_every_spelling() {
        use Escapes::{Any, Resolved, Verbatim};
        for (word, spelling, expect) in [
            ("Kiosks", Spelling::filtered(Verbatim), r#""kiosks""#),
            ("Kiosks", Spelling::stored(Any), r#"((?i)"kiosks" or "\\u00")"#),
            ("결제*실패", Spelling::filtered(Resolved), r#"("결제" and "실패")"#),
            ("결제", Spelling::stored(Verbatim), r#"("결제" or "\\u")"#),
            ("größe", Spelling::filtered(Resolved), r#"("grÖße" or "grÖẞe" or "größe" or "gröẞe")"#),
            ("für", Spelling::stored(Resolved), r#"((?i)"f" and ("Ü" or "ü") and (?i)"r")"#),
            ("a/b", Spelling::filtered(Verbatim), r#"("a/b" or (("\\/" or "\\u") and "a" and "b"))"#),
            ("a/\"b", Spelling::filtered(Resolved), r#"("a/" and "b")"#),
        ] {
            assert_eq!(spelling.of_needle(&Needle::new(&SearchText::Word(word.into()))).to_string(), expect);
        }
    }
}
