//! The variables of a dashboard, and their replacement in queries.
//!
//! A variable has the value that was saved with the dashboard. Exports leave out the values of labels, which are then
//! looked up, as Grafana does when it opens the dashboard.

use regex::Regex;
use serde_json::Value;

/// The saved value for "All".
const ALL: &str = "$__all";

/// Limits on variables within the values of variables, and on the text that they produce.
const DEPTH_MAX: usize = 3;
const TEXT_BYTES_MAX: usize = 1 << 20;

/// The variables in their order, in which each may use those before it.
pub(super) struct Variables(Vec<Variable>);

struct Variable {
    name: String,
    state: State,
    /// Whether queries use it in a regular expression, because it can have several values.
    is_list: bool,
}

enum State {
    Values(Vec<String>),
    /// Text that is inserted as it is: the user's, or a custom value for "All".
    Verbatim(String),
    /// A data source of this type.
    Plugin(String),
    /// Values of a label that have yet to be looked up. `filter` is a regular expression.
    Pending {
        lookup: Lookup,
        filter: String,
        is_all: bool,
    },
}

/// A request for the values of a label, or for the names of labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lookup {
    /// The name of the label; empty for the names of all.
    pub label: String,
    /// The streams to consider; empty for all.
    pub selector: String,
}

/// The values that differ between the queries of a dashboard.
#[derive(Default)]
pub(super) struct Scope<'a> {
    /// Grafana's own variables.
    pub(super) macros: Vec<(&'static str, String)>,
    /// Variables that have only their first value, because the panel is repeated for each.
    pub(super) repeated: &'a [&'a str],
}

/// A variable in a text: `$name`, `${name:format}` or `[[name:format]]`.
struct Reference<'a> {
    name: &'a str,
    format: &'a str,
    /// Bytes of the whole reference.
    length: usize,
}

impl Variables {
    pub(super) fn read(dashboard: &Value, given: &[(String, String)]) -> Self {
        let given = given.iter().map(|(name, text)| Variable {
            name: name.clone(),
            state: State::Verbatim(text.clone()),
            is_list: false,
        });
        let mut all: Vec<Variable> = given.collect();
        let lists = [&dashboard["__inputs"], &dashboard["templating"]["list"], &dashboard["variables"]];
        for variable in lists.into_iter().filter_map(Value::as_array).flatten().map(Variable::read) {
            if !all.iter().any(|known| known.name == variable.name) {
                all.push(variable);
            }
        }
        Self(all)
    }

    fn get(&self, name: &str) -> Option<&Variable> {
        self.0.iter().find(|variable| variable.name == name)
    }

    /// The type of the data source that `text` names through a variable.
    pub(super) fn plugin(&self, text: &str) -> Option<&str> {
        match &self.get(Reference::at_start(text)?.name)?.state {
            State::Plugin(plugin) => Some(plugin),
            _ => None,
        }
    }

    pub(super) fn lookup(&self) -> Option<Lookup> {
        self.0.iter().find_map(|variable| {
            let State::Pending { lookup, .. } = &variable.state else { return None };
            let selector = self.expand(&lookup.selector, &Scope::default()).unwrap_or_default();
            let label = self.expand(&lookup.label, &Scope::default()).unwrap_or_else(|_| lookup.label.clone());
            Some(Lookup { label, selector })
        })
    }

    pub(super) fn resolve(&mut self, mut values: Vec<String>) {
        for variable in &mut self.0 {
            let State::Pending { filter, is_all, .. } = &variable.state else { continue };
            if let Some(filter) = compile_filter(filter) {
                let chosen = |value: &String| {
                    filter
                        .captures(value)
                        .map(|groups| groups.get(1).map_or(value.as_str(), |group| group.as_str()).to_owned())
                };
                values = values.iter().filter_map(chosen).collect();
            }
            values.sort_unstable();
            values.dedup();
            values.truncate(if *is_all { usize::MAX } else { 1 });
            variable.state = State::Values(values);
            return;
        }
    }

    /// Replaces the variables in `text`. An error names the one that has no value.
    pub(super) fn expand(&self, text: &str, scope: &Scope<'_>) -> Result<String, String> {
        self.expand_within(text, scope, DEPTH_MAX)
    }

    fn expand_within(&self, text: &str, scope: &Scope<'_>, depth: usize) -> Result<String, String> {
        let mut out = String::new();
        let mut rest = text;
        while let Some(start) = rest.find(['$', '[']) {
            out.push_str(&rest[..start]);
            rest = &rest[start..];
            let length = match Reference::at_start(rest) {
                Some(reference) => {
                    let value = self.value(&reference, scope, depth)?;
                    if value.is_none()
                        && depth == DEPTH_MAX
                        && rest.starts_with('$')
                        && !may_be_logql(reference.name, text)
                    {
                        return Err(no_value(reference.name));
                    }
                    out.push_str(value.as_deref().unwrap_or(&rest[..reference.length]));
                    reference.length
                }
                None => {
                    out.push_str(&rest[..1]);
                    1
                }
            };
            rest = &rest[length..];
            if out.len() > TEXT_BYTES_MAX {
                return Err(format!("its variables make it longer than {TEXT_BYTES_MAX} bytes"));
            }
        }
        Ok(out + rest)
    }

    /// Returns `None` if there is no such variable.
    fn value(&self, reference: &Reference<'_>, scope: &Scope<'_>, depth: usize) -> Result<Option<String>, String> {
        let Reference { name, format, .. } = *reference;
        let Some(variable) = self.get(name) else {
            let known = scope.macros.iter().find(|(known, _)| *known == name);
            return known.map(|(_, value)| join(std::slice::from_ref(value), format, false, name)).transpose();
        };
        let values = match &variable.state {
            State::Verbatim(text) => return Ok(Some(text.clone())),
            State::Values(values) if !values.is_empty() => values,
            State::Values(_) | State::Plugin(_) | State::Pending { .. } => return Err(no_value(name)),
        };
        let count = if scope.repeated.contains(&name) { 1 } else { values.len() };
        let inner = |value: &String| match depth {
            0 => Ok(value.clone()),
            _ => self.expand_within(value, scope, depth - 1),
        };
        let values = values[..count].iter().map(inner).collect::<Result<Vec<_>, _>>()?;
        join(&values, format, variable.is_list, name).map(Some)
    }
}

fn no_value(name: &str) -> String {
    format!("the variable {name} has no value; give it one with --var {name}=VALUE")
}

/// LogQL has its own uses for `$`: the groups of `label_replace`, and the variables of templates.
fn may_be_logql(name: &str, query: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_digit()) || query.contains(":=") || query.contains(&format!("P<{name}>"))
}

/// Writes `values` in one of Grafana's formats. The default is that of its data source for Loki.
fn join(values: &[String], format: &str, is_list: bool, name: &str) -> Result<String, String> {
    let each = |change: &dyn Fn(&str) -> String, separator| {
        values.iter().map(|value| change(value)).collect::<Vec<_>>().join(separator)
    };
    Ok(match (format, values) {
        // The expression stands in a quoted string, which takes one level of backslashes.
        ("", _) if is_list => each(&|value| escape(value).replace('\\', r"\\"), "|"),
        ("" | "pipe", _) => values.join("|"),
        ("raw" | "csv", _) => values.join(","),
        ("text", _) => values.join(" + "),
        ("regex", [value]) => escape(value),
        ("regex", _) => format!("({})", each(&escape, "|")),
        ("doublequote", _) => each(&|value| format!("\"{}\"", value.replace('"', "\\\"")), ","),
        ("singlequote", _) => each(&|value| format!("'{}'", value.replace('\'', "\\'")), ","),
        ("json", [value]) => Value::from(value.as_str()).to_string(),
        ("json", _) => Value::from(values).to_string(),
        _ => return Err(format!("the format {format:?} of {name} is not known; give the text with --var {name}=TEXT")),
    })
}

/// Escapes only what has a meaning in a regular expression, so that `a-b` stays valid in a quoted string.
fn escape(value: &str) -> String {
    let escaped = |c: char| r"\^$.|?*+()[]{}".contains(c).then_some('\\').into_iter().chain([c]);
    value.chars().flat_map(escaped).collect()
}

/// A filter between slashes matches anywhere, and any other the whole value.
fn compile_filter(filter: &str) -> Option<Regex> {
    let pattern = match filter.strip_prefix('/').and_then(|rest| rest.rsplit_once('/')) {
        Some((pattern, flags)) if flags.contains('i') => format!("(?i){pattern}"),
        Some((pattern, _)) => pattern.to_owned(),
        None if filter.is_empty() => return None,
        None => format!("^(?:{filter})$"),
    };
    Regex::new(&pattern).ok()
}

impl<'a> Reference<'a> {
    fn at_start(text: &'a str) -> Option<Self> {
        let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let enclosed = |open: &str, close: &str| {
            let (inside, _) = text.strip_prefix(open)?.split_once(close)?;
            let (name, format) = inside.split_once(':').unwrap_or((inside, ""));
            let is_name = !name.is_empty() && name.chars().all(|c| is_word(c) || c == '.');
            is_name.then_some(Self { name, format, length: open.len() + inside.len() + close.len() })
        };
        enclosed("${", "}").or_else(|| enclosed("[[", "]]")).or_else(|| {
            let name = text.strip_prefix('$')?.split(|c| !is_word(c)).next().filter(|name| !name.is_empty())?;
            Some(Self { name, format: "", length: 1 + name.len() })
        })
    }
}

impl Variable {
    /// Reads an input of an export, or a variable of either schema.
    fn read(saved: &Value) -> Self {
        let kind = saved["type"].as_str().or(saved["kind"].as_str()).unwrap_or_default().to_lowercase();
        let body = saved.get("spec").unwrap_or(saved);
        let state = match kind.trim_end_matches("variable") {
            "datasource" => State::Plugin(texts(body.get("pluginId").unwrap_or(&body["query"])).concat()),
            "constant" | "textbox" | "text" => {
                let places = [&body["current"]["value"], &body["value"], &body["query"]];
                State::Values(vec![places.into_iter().find_map(Value::as_str).unwrap_or_default().to_owned()])
            }
            kind => choice(kind, body),
        };
        let is_list = body["multi"] == true || body["includeAll"] == true;
        Self { name: body["name"].as_str().unwrap_or_default().to_owned(), state, is_list }
    }
}

/// The state of a variable that chooses among options.
fn choice(kind: &str, body: &Value) -> State {
    let mut chosen = texts(&body["current"]["value"]);
    chosen.retain(|value| !value.is_empty() || kind != "query");
    let is_all = chosen.iter().any(|value| value == ALL) || (chosen.is_empty() && body["includeAll"] == true);
    if let Some(text) = body["allValue"].as_str().filter(|text| is_all && !text.is_empty()) {
        return State::Verbatim(text.to_owned());
    }
    if is_all || chosen.is_empty() {
        chosen = options(kind, body);
        chosen.truncate(if is_all { usize::MAX } else { 1 });
    }
    if kind == "interval" && chosen.iter().any(|value| value.starts_with("$__auto")) {
        return State::Values(vec!["$__interval".to_owned()]);
    }
    match lookup(body) {
        Some(lookup) if chosen.is_empty() => State::Pending { lookup, filter: texts(&body["regex"]).concat(), is_all },
        _ => State::Values(chosen),
    }
}

fn options(kind: &str, body: &Value) -> Vec<String> {
    let saved = body["options"].as_array().into_iter().flatten().flat_map(|option| texts(&option["value"]));
    let saved: Vec<String> = saved.filter(|value| value != ALL).collect();
    match body["query"].as_str() {
        Some(list) if saved.is_empty() && kind != "query" => {
            // An item may be `text : value`.
            let value = |item: &str| item.split_once(" : ").map_or(item, |(_, value)| value).trim().to_owned();
            list.split(',').map(value).collect()
        }
        _ => saved,
    }
}

/// The label that a variable lists. One of Prometheus is looked up too, since streams often have the same labels.
fn lookup(body: &Value) -> Option<Lookup> {
    let query = body["query"].get("spec").unwrap_or(&body["query"]);
    let places = [query, &query["query"], &query["__legacyStringValue"], &body["definition"]];
    // Grafana's editor saves a list of names as the type 0, and may leave an earlier label beside it.
    let lists_names = query["type"] == 0;
    if lists_names || places.into_iter().filter_map(Value::as_str).any(|text| text.trim() == "label_names()") {
        return Some(Lookup { label: String::new(), selector: String::new() });
    }
    if let Some(label) = query["label"].as_str().filter(|label| !label.is_empty()) {
        return Some(Lookup { label: label.to_owned(), selector: texts(&query["stream"]).concat() });
    }
    let arguments =
        places.into_iter().find_map(|place| place.as_str()?.trim().strip_circumfix("label_values(", ')'))?;
    let (selector, label) = arguments.rsplit_once(',').unwrap_or(("", arguments));
    let selector = if selector.trim_start().starts_with('{') { selector.trim() } else { "" };
    Some(Lookup { label: label.trim().to_owned(), selector: selector.to_owned() })
}

/// A value, or a list of them, as texts.
fn texts(value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(texts).collect(),
        Value::String(text) => vec![text.clone()],
        Value::Number(_) | Value::Bool(_) => vec![value.to_string()],
        Value::Null | Value::Object(_) => Vec::new(),
    }
}
