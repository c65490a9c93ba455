//! The choice of the fields that become the line, the timestamp and labels.

use skald_model::is_label_name;

use super::edits::{Edits, FieldSet};
use crate::params::Params;

/// Limit on the names in one parameter. Every document is searched for each.
const NAMES_MAX: usize = 64;

/// The names of each parameter: its own, and the one that shippers' examples for VictoriaLogs use.
const MESSAGE: &[&str] = &["message_field", "_msg_field"];
const TIME: &[&str] = &["time_field", "_time_field"];
const LABEL_FIELDS: &[&str] = &["label_fields", "_stream_fields"];
const LABELS: &[&str] = &["labels"];

/// VictoriaLogs' other parameters, each with the header that applies without it.
const IGNORE: [&str; 2] = ["ignore_fields", "vl-ignore-fields"];
const EXTRA: [&str; 2] = ["extra_fields", "vl-extra-fields"];
const DECOLORIZE: [&str; 2] = ["decolorize_fields", "vl-decolorize-fields"];
const PRESERVE: [&str; 2] = ["preserve_json_keys", "vl-preserve-json-keys"];

/// Limits on the labels that a header chooses: their number, and the size of a value. Other fields stay metadata, so
/// that a header does not take a stream beyond the default limits.
const HEADER_LABELS_MAX: usize = 14;
const HEADER_LABEL_BYTES_MAX: usize = 2048;

/// VictoriaLogs' names for the line and the time of a document.
pub(super) const VICTORIA_MESSAGE: &str = "_msg";
pub(super) const VICTORIA_TIME: &str = "_time";

/// How the documents of one request become rows. Nested fields are named with dots.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DocumentMapping {
    /// Fields that may hold the line, in order of preference. If empty, the usual ones.
    pub(super) message_fields: Vec<String>,
    /// Fields that may hold the time, in order of preference. If empty, the usual ones.
    pub(super) time_fields: Vec<String>,
    /// Fields that a header names for the line. The usual ones follow them.
    pub(super) header_message_fields: Vec<String>,
    /// Fields that a header names for the time. One that holds no acceptable time stays metadata.
    pub(super) header_time_fields: Vec<String>,
    pub(super) label_fields: Vec<String>,
    /// Fields with longer values do not become labels.
    pub(super) label_bytes_max: Option<usize>,
    pub(super) edits: Edits,
    /// Labels of all documents.
    pub(super) labels: Vec<(String, String)>,
}

impl DocumentMapping {
    /// The usual mapping, in which `label_fields` become labels.
    pub fn new(label_fields: Vec<String>) -> Self {
        Self { label_fields, ..Self::default() }
    }

    /// Reads the parameters of a request, and VictoriaLogs' headers where a parameter is absent. `header` returns the
    /// value of a name, or nothing. `label_fields` apply unless the request names others.
    ///
    /// # Errors
    /// If a parameter's list is too long, or a label is malformed. No header causes an error.
    pub fn of_request<'a>(
        params: &'a Params,
        header: impl Fn(&'static str) -> &'a str,
        label_fields: &[String],
    ) -> Result<Self, String> {
        let of_header = |name, count: usize| items(header(name)).take(count).map(str::to_owned).collect::<Vec<_>>();
        let either = |[parameter, name]: [&'static str; 2]| {
            let own: Vec<&str> = params.all(parameter).flat_map(items).collect();
            if own.is_empty() { items(header(name)).collect() } else { own }
        };
        let extra = either(EXTRA).into_iter().filter_map(|pair| pair.split_once('=')).filter(|pair| !pair.0.is_empty());
        let mut mapping = Self {
            message_fields: list(params, MESSAGE)?,
            time_fields: list(params, TIME)?,
            header_message_fields: of_header("vl-msg-field", NAMES_MAX),
            header_time_fields: of_header("vl-time-field", NAMES_MAX),
            label_fields: list(params, LABEL_FIELDS)?,
            label_bytes_max: None,
            labels: list(params, LABELS)?.iter().map(|pair| label(pair)).collect::<Result<_, _>>()?,
            edits: Edits {
                ignored: FieldSet::new(either(IGNORE)),
                decolorized: FieldSet::new(either(DECOLORIZE)),
                preserved: FieldSet::new(either(PRESERVE)),
                extra: extra.take(NAMES_MAX).map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            },
        };
        if mapping.label_fields.is_empty() {
            mapping.label_fields =
                of_header("vl-stream-fields", HEADER_LABELS_MAX.saturating_sub(mapping.labels.len()));
            mapping.label_bytes_max = (!mapping.label_fields.is_empty()).then_some(HEADER_LABEL_BYTES_MAX);
        }
        if mapping.label_fields.is_empty() {
            mapping.label_fields = label_fields.to_vec();
        }
        Ok(mapping)
    }

    /// Whether the field is not stored. The one that a request names as the line is stored as that.
    pub(super) fn ignores(&self, name: &str) -> bool {
        let mut lines = self.message_fields.iter().chain(&self.header_message_fields);
        self.edits.ignored.contains(name) && !lines.any(|line| line == name)
    }

    /// Checks that a request has no other parameters.
    ///
    /// # Errors
    /// The first unknown one.
    pub fn check_names(params: &Params) -> Result<(), String> {
        let known = [MESSAGE, TIME, LABEL_FIELDS, LABELS, &[IGNORE[0], EXTRA[0], DECOLORIZE[0], PRESERVE[0]]].concat();
        match params.iter().find(|(name, _)| !known.contains(name)) {
            Some((name, _)) => Err(format!("unknown parameter '{name}': use one of {}", known.join(", "))),
            None => Ok(()),
        }
    }
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn list(params: &Params, names: &[&str]) -> Result<Vec<String>, String> {
    let all = names.iter().flat_map(|name| params.all(name)).flat_map(items);
    let items: Vec<String> = all.take(NAMES_MAX + 1).map(str::to_owned).collect();
    if items.len() > NAMES_MAX { Err(format!("{} has more than {NAMES_MAX} items", names[0])) } else { Ok(items) }
}

fn label(pair: &str) -> Result<(String, String), String> {
    match pair.split_once('=') {
        Some((name, value)) if is_label_name(name) => Ok((name.to_owned(), value.to_owned())),
        _ => Err(format!("labels: '{pair}' is not name=value; label_fields takes the names of fields")),
    }
}
