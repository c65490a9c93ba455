//! The values with which a key such as `error` reports an error.

/// What programs write for the absence of an error.
const NO_ERRORS: [&str; 13] =
    ["", "nil", "null", "none", "undefined", "false", "no", "no error", "no_error", "noerror", "n/a", "ok", "success"];

/// Returns whether the value of a key such as `error` reports one. A fraction is a measurement.
pub(super) fn is_real_error(value: &[u8]) -> bool {
    // Go prints nil as `%!s(<nil>)` in place of a string, and its encoder escapes the brackets.
    let value = value.strip_prefix(b"%!s(").unwrap_or(value);
    let value = without_punctuation(if value.starts_with(br"\u003cnil\u003e") { &[] } else { value });
    match str::from_utf8(value).ok().and_then(|text| text.parse::<f64>().ok()) {
        Some(number) => number != 0.0 && number.fract() == 0.0,
        None => !NO_ERRORS.iter().any(|text| value.eq_ignore_ascii_case(text.as_bytes())),
    }
}

pub(super) fn without_punctuation(text: &[u8]) -> &[u8] {
    let is_kept = |byte: &u8| byte.is_ascii_alphanumeric() || !byte.is_ascii();
    let start = text.iter().position(is_kept).unwrap_or(0);
    &text[start..text.iter().rposition(is_kept).map_or(0, |last| last + 1)]
}
