//! Label sets as typed on the command line.

use skald_http_formats::push::parse_label_text;
use skald_model::Labels;

/// Parses `app=shop,env=prod`, or `{app="shop", env="prod"}` for values with commas.
pub(crate) fn parse_labels(text: &str) -> Result<Labels, String> {
    let labels = match text.trim_start().starts_with('{') {
        true => Labels::from_pairs(parse_label_text(text).map_err(|error| error.to_string())?),
        false => {
            let mut pairs = Vec::new();
            for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
                let (name, value) = part.split_once('=').ok_or_else(|| format!("{part:?} is not name=value"))?;
                pairs.push((name.trim(), value.trim()));
            }
            Labels::from_pairs(pairs)
        }
    };
    for (name, _) in labels.iter() {
        let first = name.bytes().next().is_some_and(|b| b.is_ascii_alphabetic() || b == b'_');
        if !first || !name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_') {
            return Err(format!("{name:?} is not a valid label name"));
        }
    }
    if labels.is_empty() { Err("a stream needs at least one label".to_owned()) } else { Ok(labels) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_sets_as_typed() {
        let cases = [
            ("a=b", Some(r#"{a="b"}"#)),
            ("c=d, a=b,", Some(r#"{a="b", c="d"}"#)),
            ("a=b=c", Some(r#"{a="b=c"}"#)),
            (r#"{a="b,c", d="e"}"#, Some(r#"{a="b,c", d="e"}"#)),
            ("a", None),
            ("a=", None),
            ("", None),
            ("1a=b", None),
            ("a-b=c", None),
            ("=b", None),
            ("{a=b}", None),
        ];
        for (text, expect) in cases {
            assert_eq!(parse_labels(text).ok().map(|l| l.to_string()).as_deref(), expect, "{text}");
        }
    }
}
