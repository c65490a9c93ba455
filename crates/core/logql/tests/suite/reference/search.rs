//! Plain search over one stored row, with regular expressions.

use skald_logql::syntax::ast::{FieldTest, SearchTerm, SearchText, Unit};

use super::{
    Row,
    json::{self, Json},
    quantity,
    record::sanitize,
    regex, text,
};

pub(super) fn passes(term: &SearchTerm, row: &Row) -> bool {
    match term {
        SearchTerm::Text(text) => has_text(text, row),
        SearchTerm::Field { name, test, written } => {
            let plain = |name: &str| name.trim_end_matches("_extracted").to_owned();
            let is_named = |key: &str| plain(key) == plain(name) || (name == "level" && key == "detected_level");
            let mut fields = fields(row);
            fields.retain(|(key, value)| is_named(key) && !value.is_empty());
            match fields.is_empty() {
                true => has_text(&SearchText::Word(written.clone()), row),
                false => fields.iter().any(|(_, value)| holds(test, value)),
            }
        }
        SearchTerm::Not(term) => !passes(term, row),
        SearchTerm::All(terms) => terms.iter().all(|term| passes(term, row)),
        SearchTerm::Any(terms) => terms.iter().any(|term| passes(term, row)),
    }
}

fn has_text(text: &SearchText, row: &Row) -> bool {
    let pairs = row.stream.iter().chain(&row.metadata).filter(|(name, _)| *name != "detected_level");
    let mut places = pairs.map(|(_, value)| value).chain([&row.line]);
    let (SearchText::Word(typed) | SearchText::Phrase(typed)) = text;
    let mut cases = vec![typed.clone()];
    if matches!(text, SearchText::Word(_)) {
        let capital =
            typed.chars().take(1).flat_map(char::to_uppercase).chain(typed.to_lowercase().chars().skip(1)).collect();
        cases.extend([typed.to_lowercase(), typed.to_uppercase(), capital]);
    }
    let spellings: Vec<String> = cases.iter().flat_map(|case| spellings(case)).collect();
    places.any(|place| spellings.iter().any(|spelling| regex(&pattern(text, spelling, r"\S*")).is_match(place)))
}

fn spellings(typed: &str) -> [String; 5] {
    let in_json = typed.replace('\\', r"\\").replace('"', "\\\"");
    let escaped = |c: char| if c.is_ascii() { c.to_string() } else { format!("\\u{:04x}", u32::from(c)) };
    let in_ascii: String = in_json.chars().map(escaped).collect();
    let in_html = in_json.replace('<', r"\u003c").replace('>', r"\u003e").replace('&', r"\u0026");
    [typed.to_owned(), in_ascii.replace('/', r"\/"), in_json, in_ascii, in_html]
}

fn pattern(kind: &SearchText, text: &str, wildcard: &str) -> String {
    match kind {
        SearchText::Word(_) => {
            format!("(?i:{})", text.split('*').map(regex::escape).collect::<Vec<_>>().join(wildcard))
        }
        SearchText::Phrase(_) => regex::escape(text),
    }
}

fn holds(test: &FieldTest, value: &str) -> bool {
    match test {
        FieldTest::Equals(text) => value == text,
        FieldTest::Compare(op, unit, limit) => {
            let number = match unit {
                Unit::Number => quantity::number(value),
                Unit::Duration => quantity::duration(value).map(|ns| ns / 1e9),
                Unit::Bytes => quantity::bytes(value),
            };
            number.is_some_and(|number| op.holds(&number, &limit.rounded))
        }
        FieldTest::Has(text @ (SearchText::Word(typed) | SearchText::Phrase(typed))) => {
            let whole = regex(&format!("^{}$", pattern(text, typed, "(?s:.*)")));
            let is_cut = |at: &usize| {
                let marked = format!("{}|{}", value[..*at].replace('|', " "), value[*at..].replace('|', " "));
                !regex(r"(?-u:\w\|\w|\d\|\.\d|\d\.\|\d)").is_match(&marked)
            };
            let cuts: Vec<usize> = (0..=value.len()).filter(|at| value.is_char_boundary(*at)).filter(is_cut).collect();
            cuts.iter().any(|from| cuts.iter().any(|to| from <= to && whole.is_match(&value[*from..*to])))
        }
    }
}

/// Returns the labels, the metadata, and the fields of the line.
fn fields(row: &Row) -> Vec<(String, String)> {
    let mut fields: Vec<(String, String)> = row.stream.clone().into_iter().chain(row.metadata.clone()).collect();
    let access_log = regex(concat!(
        r#"^(?<client>[^ ]*) [^ ]* (?<user>[^ ]*) \[[^\]]*\] "(?<method>[^ ]*) (?<path>[^ ]*) (?<protocol>[^"]*)" "#,
        r#"(?<status>[1-5]\d\d) (?<size>[^ ]*)(?: "(?<referer>[^"]*)(?:" "(?<agent>[^"]*))?)?"#,
    ));
    if row.line.trim_start().starts_with('{') {
        let _ = json::object(&row.line, &mut |path, value| add_json(path, value, &mut fields));
    } else if let Some(found) = access_log.captures(&row.line) {
        let names = access_log.capture_names().flatten();
        fields.extend(names.filter_map(|name| Some((name.to_owned(), found.name(name)?.as_str().to_owned()))));
    } else {
        let within_word = regex("([-A-Za-z0-9.:_])(\u{1b}\\[[0-9;]*[a-zA-Z])+([-A-Za-z0-9.:_])");
        let line = text::decolorize(&within_word.replace_all(&row.line, "$1 $3"));
        fields.extend(text::logfmt(&line).into_iter().flatten().map(|(key, value)| (sanitize(&key), value)));
        let embedded = &row.line[row.line.find("{\"").unwrap_or(row.line.len())..];
        let _ = json::object(embedded, &mut |path, value| add_json(path, value, &mut fields));
    }
    fields
}

fn add_json(path: &[String], value: &Json, fields: &mut Vec<(String, String)>) {
    match value {
        Json::Array(items, _) => items.iter().for_each(|item| add_json(path, item, fields)),
        Json::Object(members, _) => {
            members
                .iter()
                .for_each(|(key, value)| add_json(&[path, std::slice::from_ref(key)].concat(), value, fields));
        }
        Json::Text(_) | Json::Bare(_) => {
            let keys: Vec<&str> = path.iter().map(|key| key.trim()).filter(|key| !key.is_empty()).collect();
            fields.push((sanitize(&keys.join("_")), value.text()));
        }
    }
}
