//! Bodies for Grafana's query builder and Logs Drilldown: detected labels and fields.

use std::collections::BTreeMap;

use skald_http_formats::json as write;
use skald_patterns::fields::Field;

use super::write_warnings;
use crate::explore::Detected;

/// Encodes labels with their cardinality, or an empty object if there are none.
pub(crate) fn detected_labels_body(labels: &BTreeMap<&str, usize>) -> Vec<u8> {
    object(labels.is_empty(), "detectedLabels", |out| {
        write::array(out, labels, |out, (label, cardinality)| {
            out.extend_from_slice(b"{\"label\":");
            write::string(out, label.as_bytes());
            out.extend_from_slice(format!(",\"cardinality\":{cardinality}}}").as_bytes());
        });
    })
}

/// Encodes fields and the requested limit.
pub(crate) fn detected_fields_body(Detected { fields, limit, warnings }: &Detected) -> Vec<u8> {
    object(fields.is_empty() && warnings.is_empty(), "fields", |out| {
        write::array(out, fields, |out, (label, field)| write_field(out, label, field));
        out.extend_from_slice(format!(",\"limit\":{limit}").as_bytes());
        write_warnings(out, warnings);
    })
}

fn write_field(out: &mut Vec<u8>, label: &str, field: &Field) {
    out.extend_from_slice(b"{\"label\":");
    write::string(out, label.as_bytes());
    let (kind, cardinality) = (field.kind.name(), field.distinct.count());
    out.extend_from_slice(format!(",\"type\":\"{kind}\",\"cardinality\":{cardinality},\"parsers\":").as_bytes());
    match field.parsers.is_empty() {
        true => out.extend_from_slice(b"null"),
        false => write::array(out, &field.parsers, |out, parser| write::string(out, parser.as_bytes())),
    }
    if !field.json_path.is_empty() {
        out.extend_from_slice(b",\"jsonPath\":");
        write::array(out, &field.json_path, |out, key| write::string(out, key.as_bytes()));
    }
    out.push(b'}');
}

/// Encodes the values of a field and the requested limit.
pub(crate) fn detected_values_body(Detected { fields, limit, warnings }: &Detected) -> Vec<u8> {
    let values: Vec<&String> = fields.values().flat_map(|field| &field.values).collect();
    object(values.is_empty() && warnings.is_empty(), "values", |out| {
        write::array(out, values, |out, value| write::string(out, value.as_bytes()));
        out.extend_from_slice(format!(",\"limit\":{limit}").as_bytes());
        write_warnings(out, warnings);
    })
}

/// Encodes an object that starts with `key`, or `{}` if `empty`.
pub(super) fn object(empty: bool, key: &str, fill: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut out = b"{".to_vec();
    if !empty {
        out.extend_from_slice(format!("\"{key}\":").as_bytes());
        fill(&mut out);
    }
    out.extend_from_slice(b"}\n");
    out
}

#[cfg(test)]
mod tests {
    use skald_model::Distinct;
    use skald_patterns::fields::Kind;

    use super::*;

    #[test]
    fn shapes() {
        let text = |body: Vec<u8>| String::from_utf8(body).unwrap();
        assert_eq!(text(detected_labels_body(&BTreeMap::new())), "{}\n");
        let labels = BTreeMap::from([("app", 2), ("pod", 1)]);
        let expect = r#"{"detectedLabels":[{"label":"app","cardinality":2},{"label":"pod","cardinality":1}]}"#;
        assert_eq!(text(detected_labels_body(&labels)), format!("{expect}\n"));

        let values = ["a<".to_owned(), "b".to_owned()].into();
        let trace = Field { kind: Kind::String, distinct: Distinct::Exact(vec![1, 2]), values, ..Field::default() };
        let mut fields =
            Detected { fields: [("trace".to_owned(), trace.clone())].into(), limit: 9, warnings: Vec::new() };
        assert_eq!(text(detected_values_body(&fields)), "{\"values\":[\"a\\u003c\",\"b\"],\"limit\":9}\n");
        let json_path = vec!["http".to_owned(), "a.b".to_owned()];
        fields
            .fields
            .insert("http_a_b".to_owned(), Field { kind: Kind::Int, parsers: ["json"].into(), json_path, ..trace });
        let expect = concat!(
            r#"{"fields":[{"label":"http_a_b","type":"int","cardinality":2,"parsers":["json"],"jsonPath":["http","a.b"]},"#,
            r#"{"label":"trace","type":"string","cardinality":2,"parsers":null}],"limit":9}"#,
        );
        assert_eq!(text(detected_fields_body(&fields)), format!("{expect}\n"));
        assert_eq!(text(detected_fields_body(&Detected::default())), "{}\n");
    }
}
