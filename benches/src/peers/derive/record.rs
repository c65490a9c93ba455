//! A line as VictoriaLogs stores it: the fields of a JSON object, or else one message.

use serde_json::{Map, Value};

use crate::peers::peer::MESSAGE_FIELDS;

/// The field that holds the message.
pub(super) const MESSAGE: &str = "_msg";

/// Returns the values of a JSON object under their paths, which are joined by dots. Other lines give `None`.
pub(super) fn json_fields(line: &str) -> Option<Vec<(String, Value)>> {
    let object = line.trim_start().starts_with('{').then(|| serde_json::from_str(line).ok())??;
    let mut fields = Vec::new();
    flatten("", object, &mut fields);
    Some(fields)
}

fn flatten(prefix: &str, object: Map<String, Value>, fields: &mut Vec<(String, Value)>) {
    for (key, value) in object {
        match value {
            Value::Null => {}
            Value::Object(inner) => flatten(&format!("{prefix}{key}."), inner, fields),
            value => fields.push((format!("{prefix}{key}"), value)),
        }
    }
}

/// Returns the names and texts of the fields that a filter can search.
pub(super) fn stored_fields(line: &str) -> Vec<(String, String)> {
    let Some(fields) = json_fields(line) else { return vec![(MESSAGE.to_owned(), line.to_owned())] };
    let mut fields: Vec<(String, String)> = fields.into_iter().map(|(name, value)| (name, text(value))).collect();
    let position = |wanted: &&str| fields.iter().position(|(name, text)| name == wanted && !text.is_empty());
    if let Some(message) = MESSAGE_FIELDS.iter().find_map(position) {
        fields[message].0 = MESSAGE.to_owned();
    }
    fields
}

pub(super) fn text(value: Value) -> String {
    match value {
        Value::String(text) => text,
        other => other.to_string(),
    }
}

/// Splits `text` into the words that LogsQL's filters match.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    // LogsQL finds no word next to a replacement character.
    text.split(|c: char| !c.is_alphanumeric() && c != '_' && c != char::REPLACEMENT_CHARACTER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_objects_have_fields() {
        let cases = [
            (r#" {"a":{"b":1,"c":null},"d":[2],"log":"x\ny"}"#, "a.b=1 d=[2] _msg=x\ny"),
            (r#"{"log":"x","message":"y","msg":""}"#, "log=x _msg=y msg="),
            (r#"{"a":1"#, r#"_msg={"a":1"#),
            (r#"I {"a":1}"#, r#"_msg=I {"a":1}"#),
        ];
        for (line, expected) in cases {
            let fields: Vec<String> = stored_fields(line).iter().map(|(name, text)| format!("{name}={text}")).collect();
            assert_eq!(fields.join(" "), expected);
        }
    }
}
