//! The literals that every match of a regular expression contains.
//!
//! A stretch of the expression that matches only a few strings (literals, case-insensitive letters, small classes and
//! their alternations) is expanded into those strings. Any other construct ends the stretch and contributes the
//! requirements of its own parts.

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, Hir, HirKind, Look};
use skald_go_compat::{
    regex_dialect::tree,
    text::{REPLACEMENT, text},
};
use skald_model::{LineCondition, Word};

use crate::plain_texts::plain_texts;

/// Maximum number of strings per stretch. More would only slow down the search.
const TEXTS_MAX: usize = 16;
const _: () = assert!(TEXTS_MAX <= LineCondition::LITERALS_MAX, "the condition of a stretch names all its texts");
/// Maximum length of such a string. Beyond it, a new stretch starts.
const TEXT_BYTES_MAX: usize = 256;
/// Maximum size of a character class that is expanded.
const CLASS_MAX: usize = 4;

/// Returns a condition met by every text in which `pattern`, in Go's dialect, has a match. An invalid pattern gives
/// [`LineCondition::Always`].
pub fn regex_condition(pattern: &str) -> LineCondition {
    match plain_texts(pattern) {
        Some(texts) => LineCondition::any(texts.into_iter().map(|text| LineCondition::literal(text.into_bytes()))),
        None => tree(pattern).map_or(LineCondition::Always, |hir| required(&hir)),
    }
}

/// Returns a condition of the form "contains one of a few literals" that is equivalent to `pattern`, if there is one.
pub fn equivalent_condition(pattern: &str) -> Option<LineCondition> {
    if let Some(texts) = plain_texts(pattern) {
        return (texts.len() <= TEXTS_MAX).then(|| regex_condition(pattern));
    }
    let hir = decisive(&tree(pattern)?);
    // A condition cannot express anchors or word boundaries.
    if hir.properties().look_set().is_empty() { texts(&hir).map(either) } else { None }
}

/// Returns a few words of which a text has one exactly if `pattern` has a match, as for `\berror\b` or `[Ee]rror`.
pub(super) fn equivalent_words(pattern: &str) -> Option<Vec<Word>> {
    words(&decisive(&tree(pattern)?), false, false)
}

fn words(hir: &Hir, is_at_start: bool, is_at_end: bool) -> Option<Vec<Word>> {
    let is_boundary = |part: &Hir| matches!(part.kind(), HirKind::Look(Look::WordAscii));
    let parts = match hir.kind() {
        HirKind::Capture(capture) => return words(&capture.sub, is_at_start, is_at_end),
        HirKind::Alternation(parts) if parts.len() <= TEXTS_MAX => {
            let each = parts.iter().map(|part| words(part, is_at_start, is_at_end)).collect::<Option<Vec<_>>>()?;
            return Some(each.concat()).filter(|words| words.len() <= TEXTS_MAX);
        }
        HirKind::Concat(parts) => &parts[..],
        _ => std::slice::from_ref(hir),
    };
    match parts {
        [first, rest @ ..] if is_boundary(first) && !is_at_start => words(&Hir::concat(rest.to_vec()), true, is_at_end),
        [rest @ .., last] if is_boundary(last) && !is_at_end => words(&Hir::concat(rest.to_vec()), is_at_start, true),
        _ if hir.properties().look_set().is_empty() => {
            let add = |so_far: Vec<Text>, part| product(&so_far, &texts_in_their_case(part)?);
            let texts = texts(hir).or_else(|| parts.iter().try_fold(vec![Text::default()], add))?;
            let word = |Text { bytes, any_case }| Word {
                text: bytes.into(),
                is_in_any_case: any_case == Some(true),
                is_at_start,
                is_at_end,
            };
            Some(texts.into_iter().map(word).collect())
        }
        _ => None,
    }
}

/// Like [`texts`], but a class of both cases of a letter gives two strings, which combine with literals.
fn texts_in_their_case(hir: &Hir) -> Option<Vec<Text>> {
    let texts = texts(hir)?;
    let HirKind::Class(Class::Unicode(class)) = hir.kind() else { return Some(texts) };
    let characters = class.iter().flat_map(|range| range.start()..=range.end());
    Some(characters.map(|it| Text { bytes: it.to_string().into_bytes(), any_case: Some(false) }).collect())
}

/// Returns all strings that `pattern`, in Go's dialect, matches in full, if they are few.
pub fn only_texts(pattern: &str) -> Option<Vec<String>> {
    if let Some(texts) = plain_texts(pattern) {
        return (texts.len() <= TEXTS_MAX).then_some(texts);
    }
    let text = |text: Text| if text.any_case == Some(true) { None } else { String::from_utf8(text.bytes).ok() };
    texts(&tree(pattern)?)?.into_iter().map(text).collect()
}

/// Strips optional repetitions from both ends, such as the `.*` in `.*error.*`. They do not affect whether a match
/// exists.
fn decisive(hir: &Hir) -> Hir {
    let may_be_empty = |part: &Hir| matches!(part.kind(), HirKind::Repetition(repetition) if repetition.min == 0);
    match hir.kind() {
        HirKind::Capture(capture) => decisive(&capture.sub),
        HirKind::Concat(parts) => {
            let first = parts.iter().position(|part| !may_be_empty(part)).unwrap_or(parts.len());
            let last = parts.iter().rposition(|part| !may_be_empty(part)).map_or(first, |last| last + 1);
            match &parts[first..last] {
                [part] => decisive(part),
                parts => Hir::concat(parts.to_vec()),
            }
        }
        _ if may_be_empty(hir) => Hir::empty(),
        _ => hir.clone(),
    }
}

/// Returns the condition for a parsed pattern.
fn required(hir: &Hir) -> LineCondition {
    match hir.kind() {
        HirKind::Concat(parts) => concat(parts),
        HirKind::Capture(capture) => required(&capture.sub),
        // U+FFFD also matches invalid UTF-8 bytes, so only the text around it is required.
        HirKind::Literal(literal) => {
            LineCondition::all(text(&literal.0).split(REPLACEMENT).map(|part| LineCondition::literal(part.as_bytes())))
        }
        HirKind::Alternation(parts) if texts(hir).is_none() => LineCondition::any(parts.iter().map(required)),
        HirKind::Repetition(repetition) if repetition.min > 0 => required(&repetition.sub),
        _ => texts(hir).map_or(LineCondition::Always, either),
    }
}

fn concat(parts: &[Hir]) -> LineCondition {
    let mut all = Vec::new();
    let mut stretch = vec![Text::default()];
    for part in parts {
        let Some(here) = texts(part) else {
            all.push(either(std::mem::replace(&mut stretch, vec![Text::default()])));
            all.push(required(part));
            continue;
        };
        match product(&stretch, &here) {
            Some(longer) => stretch = longer,
            None => all.push(either(std::mem::replace(&mut stretch, here))),
        }
    }
    all.push(either(stretch));
    LineCondition::all(all)
}

/// One of the strings that a stretch matches.
#[derive(Clone, Debug, Default, PartialEq)]
struct Text {
    bytes: Vec<u8>,
    /// Whether the string is case-insensitive. `None` if it has no cased characters, and so combines with either.
    any_case: Option<bool>,
}

fn either(texts: Vec<Text>) -> LineCondition {
    LineCondition::any(texts.into_iter().map(|text| match text.any_case {
        Some(true) => LineCondition::literal_in_any_case(text.bytes),
        _ => LineCondition::literal(text.bytes),
    }))
}

/// Concatenates each of `left` with each of `right`. Returns `None` if that exceeds a limit or mixes case modes.
fn product(left: &[Text], right: &[Text]) -> Option<Vec<Text>> {
    if left.len() * right.len() > TEXTS_MAX {
        return None;
    }
    let mut out = Vec::with_capacity(left.len() * right.len());
    for a in left {
        for b in right {
            let any_case = match (a.any_case, b.any_case) {
                (Some(x), Some(y)) if x != y => return None,
                (x, y) => x.or(y),
            };
            let bytes = [a.bytes.as_slice(), &b.bytes].concat();
            if bytes.len() > TEXT_BYTES_MAX {
                return None;
            }
            out.push(Text { bytes, any_case });
        }
    }
    Some(out)
}

/// Returns all strings that `hir` matches, if they are few. U+FFFD gives `None`, because it matches any invalid byte.
fn texts(hir: &Hir) -> Option<Vec<Text>> {
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) => Some(vec![Text::default()]),
        HirKind::Literal(literal) if literal.0.len() <= TEXT_BYTES_MAX && !text(&literal.0).contains(REPLACEMENT) => {
            let any_case = has_cases(&literal.0).then_some(false);
            Some(vec![Text { bytes: literal.0.to_vec(), any_case }])
        }
        HirKind::Class(Class::Unicode(class)) => class_texts(class),
        HirKind::Capture(capture) => texts(&capture.sub),
        HirKind::Repetition(repetition) if repetition.max == Some(repetition.min) => {
            let once = texts(&repetition.sub)?;
            (0..repetition.min).try_fold(vec![Text::default()], |so_far, _| product(&so_far, &once))
        }
        HirKind::Concat(parts) => {
            parts.iter().try_fold(vec![Text::default()], |so_far, part| product(&so_far, &texts(part)?))
        }
        HirKind::Alternation(parts) if parts.len() <= TEXTS_MAX => {
            let mut out = Vec::new();
            for part in parts {
                out.extend(texts(part)?);
                if out.len() > TEXTS_MAX {
                    return None;
                }
            }
            Some(out)
        }
        _ => None,
    }
}

fn class_texts(class: &ClassUnicode) -> Option<Vec<Text>> {
    let count: u32 = class.iter().map(|range| u32::from(range.end()) - u32::from(range.start()) + 1).sum();
    if count == 0 || count as usize > CLASS_MAX {
        return None;
    }
    let chars: Vec<char> = class.iter().flat_map(|range| range.start()..=range.end()).collect();
    if chars.contains(&REPLACEMENT) {
        return None;
    }
    let text = |c: char| c.encode_utf8(&mut [0; 4]).as_bytes().to_vec();
    // A class of all cases of one letter is a single case-insensitive string.
    let lower = chars.iter().copied().find(char::is_ascii_lowercase).unwrap_or(chars[0]);
    let mut folded = ClassUnicode::new([ClassUnicodeRange::new(lower, lower)]);
    folded.case_fold_simple();
    if chars.len() > 1 && folded == *class {
        return Some(vec![Text { bytes: text(lower), any_case: Some(true) }]);
    }
    let one = |c: char| Text { bytes: text(c), any_case: has_cases(&text(c)).then_some(false) };
    Some(chars.into_iter().map(one).collect())
}

/// Returns false if no character of `text` can have another case.
fn has_cases(text: &[u8]) -> bool {
    text.iter().any(|byte| byte.is_ascii_alphabetic() || !byte.is_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn required_literals() {
        let cases = [
            ("error", r#""error""#),
            ("", "always"),
            (".*", "always"),
            ("a.*b", r#"("a" and "b")"#),
            ("timeout.*\\d+ms", r#"("timeout" and "ms")"#),
            ("(?i)error", r#"(?i)"error""#),
            ("(?i)task 5", r#"(?i)"task 5""#),
            ("x(?i)y", r#"("x" and (?i)"y")"#),
            ("error|warn", r#"("error" or "warn")"#),
            ("(error|warn)ing", r#"("erroring" or "warning")"#),
            ("foobar|fooquux", r#"("foobar" or "fooquux")"#),
            ("error|", "always"),
            ("(error)?", "always"),
            ("(ab)+c", r#"("ab" and "c")"#),
            ("(ab){2}c", r#""ababc""#),
            ("^foo\\bbar$", r#""foobar""#),
            ("status=[45]\\d\\d", r#"("status=4" or "status=5")"#),
            ("gr[ae]y", r#"("gray" or "grey")"#),
            ("[a-z]+x", r#""x""#),
            ("(a.*b|c)d", r#"((("a" and "b") or "c") and "d")"#),
            ("(a.*b|c.*)d", r#"((("a" and "b") or "c") and "d")"#),
            ("caf\u{fffd} 1", r#"("caf" and " 1")"#),
            ("(?i)a\u{fffd}[b\u{fffd}]c", r#"((?i)"a" and (?i)"c")"#),
            ("(", "always"),
        ];
        for (pattern, expect) in cases {
            assert_eq!(regex_condition(pattern).to_string(), expect, "{pattern}");
        }
    }

    #[test]
    fn patterns_that_are_texts() {
        let cases = [
            ("error", r#""error""#),
            ("", "always"),
            (".*", "always"),
            (".*error.*", r#""error""#),
            ("(?:.*)(error)a?", r#""error""#),
            ("x*y*", "always"),
            ("error|", "always"),
            ("error|warn|fatal", r#"("error" or "warn" or "fatal")"#),
            (".*(gr[ae]y|white).*", r#"("gray" or "grey" or "white")"#),
            ("(?i)task 5", r#"(?i)"task 5""#),
            ("a?.+", "none"),
            ("^.*error", "none"),
            ("error$", "none"),
            ("\\berror|warn", "none"),
            ("a.*b", "none"),
            ("x(?i)y", "none"),
            ("caf\u{fffd}", "none"),
            ("caf[e\u{fffd}]", "none"),
        ];
        for (pattern, expect) in cases {
            let found = equivalent_condition(pattern).map_or("none".to_owned(), |condition| condition.to_string());
            assert_eq!(found, expect, "{pattern}");
        }
    }

    #[test]
    fn hostile_patterns_stay_small() {
        for pattern in ["(a|b|c|d){1000}", "((ab){100}){100}", &"(a|".repeat(100), &"[ab]".repeat(1000)] {
            let text = regex_condition(pattern).to_string();
            assert!(text.len() < 20_000, "{pattern}: {}", text.len());
        }
    }

    /// Text filters look for these forms, so one that is missing would lose lines.
    #[test]
    fn storage_knows_every_form_that_a_letter_matches() {
        for character in '\0'..'\u{20000}' {
            let mut class = ClassUnicode::new([ClassUnicodeRange::new(character, character)]);
            class.case_fold_simple();
            let forms = skald_model::case::forms(character);
            let mut matched = class.iter().flat_map(|range| range.start()..=range.end());
            assert_eq!(matched.find(|form| !forms.contains(form)), None, "{character:?}");
        }
    }

    #[test]
    fn simple_expressions_are_lists_of_words() {
        let cases = [
            (r"(?i)\btimeout\b", Some("<timeout>/i")),
            (r".*\b(warn|fatal)", Some("<warn <fatal")),
            (r"\bout|panic\b", Some("<out panic>")),
            (r"[Ee]rrors?x", None),
            (r"[Ee]rror", Some("Error error")),
            (r"time\bout", None),
            (r"\Bout", None),
            (r"^error\b", None),
            (r"error.*out", None),
        ];
        for (pattern, expect) in cases {
            let show = |word: &Word| {
                let sign = |is_set, sign| if is_set { sign } else { "" };
                let (start, end) = (sign(word.is_at_start, "<"), sign(word.is_at_end, ">"));
                format!("{start}{}{end}{}", String::from_utf8_lossy(&word.text), sign(word.is_in_any_case, "/i"))
            };
            let words = equivalent_words(pattern).map(|words| Vec::from_iter(words.iter().map(show)).join(" "));
            assert_eq!(words.as_deref(), expect, "{pattern}");
        }
    }
}
