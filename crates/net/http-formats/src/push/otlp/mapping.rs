//! What becomes of resources, scopes and records: streams, lines and metadata.
//!
//! Attributes of a resource that are index labels name the stream, the others and those of the scope are
//! metadata that all records below share, and which stands once in the stream. Attributes of records that
//! are index labels lead to more streams of the same resource.

use std::{borrow::Cow, collections::HashMap, ops::Range};

use skald_limits::{AttributeAction, Limits};
use skald_model::{SERVICE_NAME_LABEL, Timestamp};

use super::{Attributes, Record, Scope, Value, place};
use crate::push::{
    Pair, PushBody, PushBodyError, PushEntry, PushStream, json_lenient::into_bytes, names::name_labels, unread::Lost,
};

/// The service of resources without any index label.
const UNKNOWN_SERVICE: &str = "unknown_service";

/// Bytes that one body may grow by. Labels, shared metadata and the names of maps within attributes
/// stand once in a body and may be wanted many times, so that a small one could otherwise fill any memory.
const GROWTH_BYTES_MAX: usize = 128 << 20;

/// Collects the records of a body.
pub(super) struct Mapping<'a, 'l> {
    limits: &'l Limits,
    /// The time of records that have none.
    now: Timestamp,
    body: PushBody<'a>,
    growth: Growth,
    /// Index labels of the resource in hand, under their attributes' names.
    labels: Vec<Pair<'a>>,
    resource: Vec<Pair<'a>>,
    /// Metadata of the resource and the scope in hand.
    shared: Vec<Pair<'a>>,
    /// Counts scopes: streams have [`Mapping::shared`] once for each.
    scope: usize,
    /// The stream of records without index labels of their own.
    plain: Option<Target>,
    /// Streams of the other records, by these labels.
    labelled: HashMap<Vec<Pair<'a>>, Target>,
}

/// What a body has grown by.
struct Growth(usize);

impl Growth {
    fn add(&mut self, bytes: usize) -> Result<(), PushBodyError> {
        self.0 += bytes;
        match self.0 > GROWTH_BYTES_MAX {
            true => {
                Err(PushBodyError::invalid("too many copies of long names or shared attributes: send smaller exports"))
            }
            false => Ok(()),
        }
    }

    fn add_pairs(&mut self, pairs: &[Pair<'_>]) -> Result<(), PushBodyError> {
        self.add(pairs.iter().map(|(name, value)| size_of::<Pair<'_>>() + name.len() + value.len()).sum())
    }
}

/// A stream of the resource in hand.
#[derive(Clone)]
struct Target {
    /// Its place in the body.
    stream: usize,
    /// The scope whose metadata it got last, and where that stands.
    scope: usize,
    shared: Range<u32>,
}

impl<'a, 'l> Mapping<'a, 'l> {
    pub(super) fn new(limits: &'l Limits, now: Timestamp) -> Self {
        Self {
            limits,
            now,
            body: PushBody::default(),
            growth: Growth(0),
            labels: Vec::new(),
            resource: Vec::new(),
            shared: Vec::new(),
            scope: 0,
            plain: None,
            labelled: HashMap::new(),
        }
    }

    /// Begins a resource.
    pub(super) fn resource(&mut self, attributes: Attributes<'a>) -> Result<(), PushBodyError> {
        self.plain = None;
        self.labelled.clear();
        self.labels.clear();
        self.resource.clear();
        let limits = self.limits;
        let config = &limits.otlp_config;
        for (name, value) in attributes {
            match config.of_resource(&name) {
                AttributeAction::IndexLabel => {
                    flatten(name, value, &mut self.growth, &mut |name, text| self.labels.push((name, text)))?;
                }
                AttributeAction::StructuredMetadata => {
                    flatten(name, value, &mut self.growth, &mut |name, text| self.resource.push((name, text)))?;
                }
                AttributeAction::Drop => {}
            }
        }
        // Others that name no service get the label with the checks of streams.
        if self.labels.iter().all(|(_, value)| value.is_empty()) && !self.limits.discover_service_name.is_empty() {
            self.labels.push((SERVICE_NAME_LABEL.into(), UNKNOWN_SERVICE.into()));
        }
        self.scope(Scope::default())
    }

    /// Begins a scope of the resource.
    pub(super) fn scope(&mut self, scope: Scope<'a>) -> Result<(), PushBodyError> {
        self.scope += 1;
        self.growth.add_pairs(&self.resource)?;
        self.shared.clone_from(&self.resource);
        for (name, value) in scope.attributes {
            if self.limits.otlp_config.of_scope(&name) == AttributeAction::StructuredMetadata {
                flatten(name, value, &mut self.growth, &mut |name, text| self.shared.push((name, text)))?;
            }
        }
        let fields = [
            ("scope_name", scope.name),
            ("scope_version", scope.version),
            ("scope_dropped_attributes_count", number(scope.dropped_attributes.into())),
        ];
        self.shared.extend(present(fields));
        Ok(())
    }

    /// Adds a record of the scope.
    pub(super) fn record(&mut self, record: Record<'a>) -> Result<(), PushBodyError> {
        let limits = self.limits;
        let config = &limits.otlp_config;
        let mut labels = Vec::new();
        if config.severity_text_as_label && !record.severity_text.is_empty() {
            labels.push(("severity_text".into(), record.severity_text.clone()));
        }
        let (mut indexed, mut stored) = (Vec::new(), record.attributes);
        if !config.log_attributes.is_empty() {
            let (all, mut kept) = (std::mem::take(&mut stored), Vec::new());
            for attribute in all {
                match config.of_log(&attribute.0) {
                    AttributeAction::IndexLabel => indexed.push(attribute),
                    AttributeAction::StructuredMetadata => kept.push(attribute),
                    AttributeAction::Drop => {}
                }
            }
            stored = kept;
        }
        for (name, value) in indexed {
            flatten(name, value, &mut self.growth, &mut |name, text| labels.push((name, text)))?;
        }
        let target = self.target(labels)?;
        let stream = &mut self.body.streams[target.stream];
        let start = stream.metadata.len() as u32;
        let observed = if record.time_ns == 0 { 0 } else { record.observed_ns };
        let fields = [
            ("observed_timestamp", number(observed)),
            ("severity_number", number(u64::try_from(record.severity_number).unwrap_or(0))),
            ("severity_text", record.severity_text),
            ("dropped_attributes_count", number(record.dropped_attributes.into())),
            ("flags", number(record.flags.into())),
            ("trace_id", record.trace_id),
            ("span_id", record.span_id),
            ("event_name", record.event_name),
        ];
        // Fields come before the attributes, so that they keep their names.
        stream.metadata.extend(present(fields));
        for (name, value) in stored {
            flatten(name, value, &mut self.growth, &mut |name, text| stream.metadata.push((name, text)))?;
        }
        let time = [record.time_ns, record.observed_ns].into_iter().find(|&ns| ns != 0);
        let timestamp = time.map_or(self.now, |ns| Timestamp(i64::try_from(ns).unwrap_or(i64::MAX)));
        let line = into_bytes(record.body.into_text());
        let metadata = start..stream.metadata.len() as u32;
        stream.entries.push(PushEntry { timestamp, line, metadata, shared: target.shared });
        Ok(())
    }

    /// Notes that the `records` at a place in the export are lost.
    pub(super) fn refuse(&mut self, records: u64, numbers: &[usize], lost: &Lost) {
        self.body.unread.add(records, || place(numbers), lost);
    }

    /// The streams.
    pub(super) fn finish(mut self) -> PushBody<'a> {
        if !self.body.unread.is_empty() {
            // The first record of a stream may be among the lost ones.
            self.body.streams.retain(|stream| !stream.entries.is_empty());
        }
        self.body
    }

    /// The stream of records with `labels` of their own; it has the shared metadata of the scope.
    fn target(&mut self, labels: Vec<Pair<'a>>) -> Result<Target, PushBodyError> {
        let known = match labels.is_empty() {
            true => self.plain.clone(),
            false => self.labelled.get(&labels).cloned(),
        };
        if let Some(target) = known.as_ref().filter(|target| target.scope == self.scope) {
            return Ok(target.clone());
        }
        let stream = match known {
            Some(target) => target.stream,
            None => {
                self.growth.add_pairs(&self.labels)?;
                let labels = name_labels(&[&labels[..], &self.labels].concat());
                self.body.streams.push(PushStream { labels, ..PushStream::default() });
                self.body.streams.len() - 1
            }
        };
        self.growth.add_pairs(&self.shared)?;
        let metadata = &mut self.body.streams[stream].metadata;
        let start = metadata.len() as u32;
        metadata.extend_from_slice(&self.shared);
        let target = Target { stream, scope: self.scope, shared: start..metadata.len() as u32 };
        match labels.is_empty() {
            true => self.plain = Some(target.clone()),
            false => drop(self.labelled.insert(labels, target.clone())),
        }
        Ok(target)
    }
}

/// Hands `value` on as a text, or each value of a map as one, named `name_key`.
fn flatten<'a>(
    name: Cow<'a, str>,
    value: Value<'a>,
    growth: &mut Growth,
    sink: &mut dyn FnMut(Cow<'a, str>, Cow<'a, str>),
) -> Result<(), PushBodyError> {
    let Value::Map(pairs) = value else {
        sink(name, value.into_text());
        return Ok(());
    };
    for (key, value) in pairs {
        let path = format!("{name}_{key}");
        growth.add(path.len())?;
        flatten(path.into(), value, growth, sink)?;
    }
    Ok(())
}

/// A number as metadata; nothing for 0.
fn number(number: u64) -> Cow<'static, str> {
    if number == 0 { Cow::Borrowed("") } else { Cow::Owned(number.to_string()) }
}

/// Those of `fields` that have a value.
fn present<'a, const N: usize>(fields: [(&'static str, Cow<'a, str>); N]) -> impl Iterator<Item = Pair<'a>> {
    fields.into_iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.into(), value))
}
