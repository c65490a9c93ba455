//! The rules by which keys in lines and structured metadata become label names.
//!
//! 1. A key in a line is [sanitized](sanitize): `http.status` becomes `http_status`.
//! 2. Metadata is [`renamed`] if its name is [reserved](is_reserved) or is that of a stream label: `pod` becomes
//!    `pod_extracted`.
//! 3. A parsed label is renamed in the same cases, and also if its row shows metadata under that name. It is renamed
//!    only once, and hides any metadata that has the new name.
//! 4. A label that `drop`, `keep` or a renaming `label_format` has removed frees its name for later parsers.
//!
//! Pipelines apply the rules forwards. Whatever skips data needs them backwards, to find the keys behind a label that a
//! query uses. Both directions are here, so that they cannot drift apart.

use std::borrow::Cow;

/// The label with the kind of a stage's error.
pub const ERROR_NAME: &str = "__error__";
/// The label with the message of a stage's error.
pub const ERROR_DETAILS_NAME: &str = "__error_details__";

/// The values of [`ERROR_NAME`].
pub(crate) mod error_kinds {
    pub(crate) const JSON: &str = "JSONParserErr";
    pub(crate) const LOGFMT: &str = "LogfmtParserErr";
    pub(crate) const LABEL_FILTER: &str = "LabelFilterErr";
    pub(crate) const TEMPLATE: &str = "TemplateFormatErr";
    pub(crate) const UNWRAP: &str = "SampleExtractionErr";
    pub(crate) const ALL: [&str; 5] = [JSON, LOGFMT, LABEL_FILTER, TEMPLATE, UNWRAP];
}

/// Suffix appended to a name that is already taken.
const SUFFIX: &str = "_extracted";
/// Length of the longest chain of renamings: metadata is renamed, and then a parsed label that has its new name.
const RENAMINGS_MAX: usize = 2;

/// Converts a key to a label name. Trims whitespace, prefixes a leading digit with `_`, and replaces each character
/// outside `[A-Za-z0-9_]` with `_`. Nested keys must already be joined by `_`.
pub fn sanitize(key: &str) -> String {
    sanitize_with(key, |character| character.is_ascii_alphanumeric())
}

/// Like [`sanitize`], but replaces all characters except those for which `is_kept` holds.
pub(crate) fn sanitize_with(key: &str, is_kept: impl Fn(char) -> bool) -> String {
    let key = key.trim();
    let mut out = String::with_capacity(key.len() + 1);
    if key.starts_with(|c: char| c.is_ascii_digit()) {
        out.push('_');
    }
    out.extend(key.chars().map(|c| if is_kept(c) { c } else { '_' }));
    out
}

/// Returns false unless `key` has the letters and digits of `name`, which [`sanitize`] keeps.
pub(crate) fn may_sanitize_to(key: &[u8], name: &str) -> bool {
    // Nested keys share their beginnings.
    let letters = key.iter().copied().rev().filter(u8::is_ascii_alphanumeric);
    letters.eq(name.bytes().rev().filter(u8::is_ascii_alphanumeric))
}

/// Returns whether [`sanitize`] leaves `key` as it is.
#[inline]
pub(crate) fn is_sanitized(key: &[u8]) -> bool {
    key.iter().all(|byte| *byte == b'_' || byte.is_ascii_alphanumeric()) && !key.first().is_some_and(u8::is_ascii_digit)
}

/// Returns whether `name` is reserved for the errors of stages, and so is taken in every row.
pub fn is_reserved(name: &str) -> bool {
    name == ERROR_NAME || name == ERROR_DETAILS_NAME
}

/// Returns the name that a label gets if `name` is taken.
pub fn renamed(name: &str) -> String {
    [name, SUFFIX].concat()
}

/// Returns the name that a key gets if its own `is_taken`, or is reserved.
pub fn renamed_if(is_taken: bool, name: &str) -> Cow<'_, str> {
    if is_taken || is_reserved(name) { renamed(name).into() } else { name.into() }
}

/// Returns the name that is [`renamed`] to `label`, if there is one.
#[inline]
pub fn original(label: &str) -> Option<&str> {
    label.strip_suffix(SUFFIX)
}

/// Returns `label` as it was before any number of renamings.
#[inline]
pub fn stem(label: &str) -> &str {
    label.trim_end_matches(SUFFIX)
}

/// Returns the names whose values may appear as `label`: its own, then its [`original`].
#[inline]
pub fn origins(label: &str) -> impl Iterator<Item = &str> {
    std::iter::once(label).chain(original(label))
}

/// Returns the names that can affect the value of `label`: its [`origins`], and the metadata that can cause a parsed
/// label to be renamed to it.
pub fn influences(label: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(label), |name| original(name)).take(1 + RENAMINGS_MAX)
}

/// Returns all labels that have `name` among their [`influences`].
pub(crate) fn renamings(name: &str) -> impl Iterator<Item = String> {
    std::iter::successors(Some(name.to_owned()), |name| Some(renamed(name))).take(1 + RENAMINGS_MAX)
}

/// Returns whether a row can have `label` although no stream label, metadata key or key in its line has that name.
pub fn may_be_generated(label: &str) -> bool {
    is_reserved(label) || original(label).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_become_names() {
        let cases = [("1st", "_1st"), (" a.b ", "a_b"), ("é", "_"), ("ok_9", "ok_9"), ("", ""), ("  ", "")];
        for (key, name) in cases {
            assert_eq!(sanitize(key), name, "{key:?}");
            assert_eq!(is_sanitized(key.as_bytes()), key == name, "{key:?}");
            assert!(may_sanitize_to(key.as_bytes(), name) && !may_sanitize_to(key.as_bytes(), "b_a"), "{key:?}");
        }
    }
}
