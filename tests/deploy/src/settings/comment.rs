//! Splits the comment of a setting into its default and its description.
//!
//! A comment may begin with "Required.", "Default empty.", "Default none." or "Default `value`.".

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_limits::Period;

/// Returns the default and the description of a setting.
///
/// `actual` is its value in the default configuration. The keys of list entries and optional blocks have none, so their
/// default comes from the comment alone.
///
/// # Errors
/// If the comment has no description, or states a default other than `actual`.
pub(super) fn split<'a>(comment: &'a str, actual: Option<&Value>) -> Result<(String, &'a str)> {
    let (stated, description) = if let Some(rest) = comment.strip_prefix("Default ") {
        let (stated, description) = rest.split_once(". ").context("a default without a description")?;
        let is_value = stated.starts_with('`') && stated.ends_with('`');
        ensure!(is_value || matches!(stated, "empty" | "none"), "the default must be a sentence of its own");
        (Some(stated), description)
    } else if let Some(description) = comment.strip_prefix("Required. ") {
        (Some("required"), description)
    } else {
        (None, comment)
    };
    ensure!(!description.is_empty(), "a setting without a comment");
    let actual = actual.map(default_text);
    if let (Some(stated), Some(actual)) = (stated, &actual) {
        ensure!(is_same_value(stated, actual), "the comment says {stated}, the code {actual}");
    }
    let default = stated.or(actual.as_deref()).unwrap_or("none");
    Ok((default.to_owned(), description))
}

/// Compares two defaults, allowing for different spellings of numbers and durations.
fn is_same_value(stated: &str, actual: &str) -> bool {
    let stated = stated.trim_matches('`');
    let actual = actual.trim_matches('`');
    matches!(actual.strip_prefix(stated), Some("" | ".0" | "B"))
        || stated.parse::<Period>().is_ok_and(|stated| actual.parse::<Period>().is_ok_and(|actual| actual == stated))
}

/// Formats a default as it would appear in the configuration file.
fn default_text(value: &Value) -> String {
    match value {
        Value::Null => "none".to_owned(),
        Value::Object(map) if map.is_empty() => "none".to_owned(),
        Value::Array(list) if list.is_empty() => "none".to_owned(),
        Value::Array(list) => {
            let texts: Vec<_> = list.iter().map(|item| item.as_str().unwrap_or_default()).collect();
            format!("`{}`", texts.join(", "))
        }
        Value::String(text) if text.is_empty() => "empty".to_owned(),
        Value::String(text) => format!("`{text}`"),
        other => format!("`{other}`"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::split;

    #[test]
    fn defaults_move_to_their_column() {
        for (comment, actual, default) in [
            ("Default `24h`. One. Two.", Some(json!("1d")), "`24h`"),
            ("Default `4`. One. Two.", Some(json!(4.0)), "`4`"),
            ("Default `0.9`. One. Two.", Some(json!(0.9)), "`0.9`"),
            ("Default `none`. One. Two.", Some(json!("none")), "`none`"),
            ("Default empty. One. Two.", Some(json!("")), "empty"),
            ("Default none. One. Two.", Some(json!([])), "none"),
            ("One. Two.", Some(json!(["a", "b"])), "`a, b`"),
            ("Default `tcp`. One. Two.", None, "`tcp`"),
            ("Required. One. Two.", None, "required"),
            ("One. Two.", None, "none"),
        ] {
            assert_eq!(split(comment, actual.as_ref()).unwrap(), (default.to_owned(), "One. Two."), "{comment}");
        }
    }

    #[test]
    fn wrong_defaults_and_missing_descriptions_are_errors() {
        for (comment, error) in [
            ("Default `5m`. One.", "the comment says `5m`, the code `1m`"),
            ("Default empty. One.", "the comment says empty, the code `1m`"),
            ("Default `1m` at most. One.", "the default must be a sentence of its own"),
            ("Default `1m`.", "a default without a description"),
            ("", "a setting without a comment"),
        ] {
            assert_eq!(split(comment, Some(&json!("1m"))).unwrap_err().to_string(), error);
        }
    }
}
