//! Regular expressions that are only alternatives of literals: `a|b|c` or `(a|b|c)`.
//!
//! Dashboards generate them from variables. With thousands of values, a hash set is far cheaper than a regex.

use std::{collections::HashSet, sync::Arc};

use skald_go_compat::text::REPLACEMENT;

/// Metacharacters outside of character classes.
const META: &str = r".+*?()[]{}^$";

/// Returns the alternatives of `pattern`, or `None` if it has anything but literals.
pub(crate) fn plain_texts(pattern: &str) -> Option<Vec<String>> {
    let inner = pattern.strip_circumfix('(', ')');
    let alternatives = inner.map_or(pattern, |inner| inner.strip_prefix("?:").unwrap_or(inner));
    let mut texts = vec![String::new()];
    let mut chars = alternatives.chars();
    while let Some(c) = chars.next() {
        let c = match c {
            '|' => {
                texts.push(String::new());
                continue;
            }
            '\\' => chars.next().filter(|c| c.is_ascii() && !c.is_ascii_alphanumeric())?,
            // U+FFFD is no plain literal, because it also matches any invalid UTF-8 byte.
            c if META.contains(c) || c == REPLACEMENT => return None,
            c => c,
        };
        texts.last_mut().expect("the list is never empty").push(c);
    }
    Some(texts)
}

/// Returns the pattern whose alternatives are `texts`.
pub(crate) fn alternation(texts: &[String]) -> String {
    let mut pattern = String::new();
    for (i, text) in texts.iter().enumerate() {
        if i > 0 {
            pattern.push('|');
        }
        for c in text.chars() {
            if META.contains(c) || matches!(c, '|' | '\\') {
                pattern.push('\\');
            }
            pattern.push(c);
        }
    }
    pattern
}

/// The set of alternatives of a literal-only pattern.
#[derive(Clone, Debug)]
pub struct TextSet(Arc<HashSet<Box<[u8]>, rapidhash::fast::RandomState>>);

impl TextSet {
    /// Returns `None` if `pattern` has anything but literals.
    pub(crate) fn of(pattern: &str) -> Option<Self> {
        let texts = plain_texts(pattern)?;
        Some(Self(Arc::new(texts.into_iter().map(|text| text.into_bytes().into()).collect())))
    }

    pub(crate) fn contains(&self, text: &[u8]) -> bool {
        self.0.contains(text)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use skald_go_compat::regexp::Regex;

    #[test]
    fn patterns_and_their_texts() {
        let table: &[(&str, Option<&[&str]>)] = &[
            ("", Some(&[""])),
            ("a-1|b_2", Some(&["a-1", "b_2"])),
            ("(a|b)", Some(&["a", "b"])),
            ("(?:a|b)", Some(&["a", "b"])),
            ("a||b", Some(&["a", "", "b"])),
            (r"10\.0\.0\.1|x\|y", Some(&["10.0.0.1", "x|y"])),
            (r"all\ now", Some(&["all now"])),
            ("a.b", None),
            ("(a)|(b)", None),
            ("(?i:a)", None),
            (r"(a\)", None),
            (r"\d", None),
            ("a{2}", None),
            ("^a$", None),
            ("caf\u{fffd}|b", None),
        ];
        for (pattern, expect) in table {
            let texts = plain_texts(pattern);
            let expect = expect.map(|texts| texts.iter().map(ToString::to_string).collect::<Vec<_>>());
            assert_eq!(texts, expect, "{pattern}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn plain_patterns_mean_the_same_as_regular_expressions(
            pattern in r"\(?(\?:)?[ab.|\\é#&~{}-]{0,6}\)?",
            text in "[ab.é#&~{}|-]{0,5}",
        ) {
            let Some(texts) = plain_texts(&pattern) else { return Ok(()) };
            let whole = Regex::anchored(&pattern, true).unwrap();
            prop_assert_eq!(TextSet::of(&pattern).unwrap().contains(text.as_bytes()), whole.is_match(text.as_bytes()));
            let somewhere = Regex::new(&pattern).unwrap();
            prop_assert_eq!(texts.iter().any(|part| text.contains(part)), somewhere.is_match(text.as_bytes()));
        }
    }
}
