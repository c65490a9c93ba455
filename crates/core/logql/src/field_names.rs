//! The names of fields, which keep the characters of every script.
//!
//! The name of a field is its [label name](crate::label_names), except that visible characters beyond ASCII stay. So
//! `a.b` and `a_b` are one field, and `결과` and `지역` are two, although parsers give both the label `__`.

use std::borrow::Cow;

use crate::label_names::{influences, sanitize_with};

/// The kind of names under which the fields of lines are listed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Naming {
    /// Those of the labels that parsers make, as in Loki.
    #[default]
    Labels,
    /// Their own.
    Own,
}

impl Naming {
    /// Returns the name under which the field `name` is listed.
    #[inline]
    pub fn of(self, name: &str) -> Cow<'_, str> {
        match self {
            Self::Labels => label(name),
            Self::Own => name.into(),
        }
    }
}

/// Converts a key to the name of its field. Nested keys must already be joined by `_` or `.`.
pub fn of_key(key: &str) -> String {
    sanitize_with(key, is_kept)
}

/// Returns whether a name keeps `character`. Invisible ones would make names that nobody can type or tell apart, but
/// the joiners are part of Persian and Indic spelling.
pub(crate) fn is_kept(character: char) -> bool {
    match character {
        _ if character.is_ascii() => character.is_ascii_alphanumeric(),
        '\u{ad}' | '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' => false,
        '\u{2060}'..='\u{206f}' | '\u{feff}' | char::REPLACEMENT_CHARACTER => false,
        _ => !character.is_whitespace() && !character.is_control(),
    }
}

/// Returns the field that a row shows as `name`. A label, metadata and a key in the line are one field, although the row
/// shows the later ones under [longer names](crate::label_names::renamed).
pub fn merged(name: &str) -> &str {
    influences(name).last().filter(|name| !name.is_empty()).unwrap_or(name)
}

/// Returns the label that parsers make of the field `name`.
#[inline]
pub fn label(name: &str) -> Cow<'_, str> {
    if name.is_ascii() { name.into() } else { name.replace(|it: char| !it.is_ascii(), "_").into() }
}

/// Returns whether the name `wanted` selects the field `name` of a line. The name of its label does too, since saved
/// searches and rules have those.
pub fn selects(wanted: &str, name: &str) -> bool {
    wanted == name || wanted.len() < name.len() && after(wanted, name) == Some("")
}

/// Returns the rest of `wanted`, if its start [`selects`] the field `name`.
pub fn after<'w>(wanted: &'w str, name: &str) -> Option<&'w str> {
    if wanted.is_ascii() { wanted.strip_prefix(&*label(name)) } else { wanted.strip_prefix(name) }
}

/// Returns the names under which a label or structured metadata is the field `name`. A push keeps only the letters and
/// digits of a metadata key, so it replaces most combining marks.
pub fn as_labels(name: &str) -> Vec<String> {
    let pushed = name.replace(|it: char| !it.is_alphanumeric(), "_");
    let pushed = (pushed != name && !pushed.is_ascii()).then_some(pushed);
    (!name.is_empty()).then(|| name.to_owned()).into_iter().chain(pushed).collect()
}

/// Returns the words of a field's name in lower case: `err`, `code` and `name` for `err_codeName`.
pub fn words(name: &str) -> Vec<String> {
    let (mut words, mut is_after_lower) = (vec![String::new()], false);
    for character in name.chars() {
        if character == '_' || (is_after_lower && character.is_uppercase()) {
            words.push(String::new());
        }
        words
            .last_mut()
            .into_iter()
            .filter(|_| character != '_')
            .for_each(|word| word.extend(character.to_lowercase()));
        is_after_lower = character.is_lowercase();
    }
    words.retain(|word| !word.is_empty());
    words
}

/// Returns whether loggers use this name for the message of a line.
pub fn is_of_message(name: &str) -> bool {
    const NAMES: [&str; 9] = ["msg", "message", "_msg", "_message", "_m", "_mt", "short_message", "textpayload", "log"];
    NAMES.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// Returns whether loggers use this name for a part of an error, such as `exception_class` or `attr_errMsg`.
pub fn is_of_error(name: &str) -> bool {
    words(name)
        .iter()
        .any(|word| matches!(&**word, "err" | "error" | "errors" | "errno" | "errmsg" | "exception" | "exc" | "panic"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::label_names::sanitize;

    #[test]
    fn keys_keep_their_script() {
        for (key, name) in [
            (" 주문 번호 ", "주문_번호"),
            ("запрос.статус", "запрос_статус"),
            ("1월", "_1월"),
            ("cafe\u{301}", "cafe\u{301}"),
            ("№-заказа", "№_заказа"),
            ("نام\u{200c}ها", "نام\u{200c}ها"),
            ("\u{feff}a\u{202e}\u{3000}\u{9b}\u{fffd}b", "_a____b"),
        ] {
            assert_eq!(of_key(key), name);
        }
    }

    #[test]
    fn a_field_is_selected_by_its_name_and_by_its_label() {
        assert!(selects("결과", "결과") && selects("gr__e", "größe") && selects("a_b", "a_b"));
        assert!(
            !selects("결과", "지역") && !selects("결과", "__") && !selects("grö_e", "größe") && !selects("_", "결과")
        );
        assert_eq!(as_labels("स्थिति"), ["स्थिति", "स_थिति"]);
        assert_eq!(as_labels("✅"), ["✅"]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn a_name_gives_the_label_of_its_key(key in "[a1_. é결𠮷\u{301}\u{a0}\u{feff}]{0,6}") {
            let name = of_key(&key);
            prop_assert_eq!(label(&name), sanitize(&key));
            prop_assert_eq!(of_key(&name), name);
        }
    }
}
