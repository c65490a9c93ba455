//! Maps resources, scopes and records to streams, lines and metadata.
//!
//! Resource attributes configured as index labels become the stream's labels. The other resource attributes and the
//! scope's attributes become metadata, which their records share and the stream stores once. Record attributes
//! configured as index labels split a resource into several streams.

use std::{borrow::Cow, collections::HashMap, ops::Range};

use skald_limits::{AttributeAction, Limits};
use skald_model::{SERVICE_NAME_LABEL, Timestamp, UNKNOWN_SERVICE};

use super::{Attributes, Record, Scope, Value, growth::Growth, path};
use crate::push::{
    Allowance, Origin, Pair, PushBody, PushBodyError, PushEntry, PushStream, STREAM_BYTES, json::into_bytes,
    names::name_labels, pair_bytes, unreadable::Unreadable,
};

/// Memory for each label while the names of a stream are made unique.
const NAMING_BYTES: usize = 384;

/// Builds a [`PushBody`] from the records of an export.
pub(super) struct Mapping<'a, 'l> {
    limits: &'l Limits,
    /// Timestamp for records without one.
    now: Timestamp,
    body: PushBody<'a>,
    growth: Growth<'l>,
    /// Index labels of the current resource, with their original attribute names.
    labels: Vec<Pair<'a>>,
    resource: Vec<Pair<'a>>,
    /// Metadata of the current resource and scope.
    shared: Vec<Pair<'a>>,
    /// Number of the current scope. A stream gets one copy of [`Mapping::shared`] per scope.
    scope: usize,
    /// The stream for records without their own index labels.
    plain: Option<Target>,
    /// The streams for all other records, by their index labels.
    labelled: HashMap<Vec<Pair<'a>>, Target>,
}

/// A stream of the current resource.
#[derive(Clone)]
struct Target {
    /// Index of the stream in the body.
    stream: usize,
    /// The last scope whose metadata was added, and the range of that metadata.
    scope: usize,
    shared: Range<u32>,
}

impl<'a, 'l> Mapping<'a, 'l> {
    pub(super) fn new(limits: &'l Limits, now: Timestamp, allowance: &'l Allowance) -> Self {
        Self {
            limits,
            now,
            body: PushBody { origin: Origin::Otlp, ..PushBody::default() },
            growth: Growth::new(allowance),
            labels: Vec::new(),
            resource: Vec::new(),
            shared: Vec::new(),
            scope: 0,
            plain: None,
            labelled: HashMap::new(),
        }
    }

    pub(super) fn allowance(&self) -> &'l Allowance {
        self.growth.allowance
    }

    /// Starts a resource.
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
        // Resources with other labels but no service get this label later, during stream validation.
        if self.labels.iter().all(|(_, value)| value.is_empty()) && !self.limits.discover_service_name.is_empty() {
            self.labels.push((SERVICE_NAME_LABEL.into(), UNKNOWN_SERVICE.into()));
        }
        self.scope(Scope::default())
    }

    /// Starts a scope of the current resource.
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

    /// Adds a record to the current scope.
    pub(super) fn record(&mut self, record: Record<'a>) -> Result<(), PushBodyError> {
        let limits = self.limits;
        let config = &limits.otlp_config;
        let mut labels = Vec::new();
        if config.severity_text_as_label && !record.severity_text.is_empty() {
            labels.push(("severity_text".into(), record.severity_text.clone()));
        }
        let (mut indexed, mut stored) = (Vec::new(), record.attributes);
        if !config.log_attributes.is_empty() {
            self.allowance().reserve(size_of_val(&stored[..]))?;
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
        // Fields come before attributes, so that they keep their names in a collision.
        for pair in present(fields) {
            self.growth.keep(pair_bytes(&pair))?;
            stream.metadata.push(pair);
        }
        for (name, value) in stored {
            flatten(name, value, &mut self.growth, &mut |name, text| stream.metadata.push((name, text)))?;
        }
        let time = [record.time_ns, record.observed_ns].into_iter().find(|&ns| ns != 0);
        let timestamp = time.map_or(self.now, |ns| Timestamp(i64::try_from(ns).unwrap_or(i64::MAX)));
        let line = into_bytes(self.growth.text(record.body)?);
        let metadata = start..stream.metadata.len() as u32;
        let entry = PushEntry { timestamp, line, metadata, shared: target.shared };
        self.growth.keep(entry.bytes())?;
        stream.entries.push(entry);
        self.growth.end_record();
        Ok(())
    }

    /// Counts `records` rejected records at the path `indexes`.
    pub(super) fn reject(&mut self, records: u64, indexes: &[usize], unreadable: &Unreadable) {
        self.body.unread.add(records, || path(indexes), unreadable);
    }

    /// Returns the finished body.
    pub(super) fn finish(mut self) -> PushBody<'a> {
        if !self.body.unread.is_empty() {
            // A stream may be empty if the record that created it was rejected.
            self.body.streams.retain(|stream| !stream.entries.is_empty());
        }
        self.body
    }

    /// Finds or creates the stream for a record with its own `labels`, and adds the scope's shared metadata to it.
    fn target(&mut self, labels: Vec<Pair<'a>>) -> Result<Target, PushBodyError> {
        let existing = match labels.is_empty() {
            true => self.plain.clone(),
            false => self.labelled.get(&labels).cloned(),
        };
        if let Some(target) = existing.as_ref().filter(|target| target.scope == self.scope) {
            return Ok(target.clone());
        }
        let stream = match existing {
            Some(target) => target.stream,
            None => {
                self.growth.add_pairs(&self.labels)?;
                let texts = labels.iter().chain(&self.labels).map(|(name, value)| name.len() + value.len());
                self.allowance().reserve(texts.map(|bytes| NAMING_BYTES + 3 * bytes).sum())?;
                let labels = name_labels(&[&labels[..], &self.labels].concat());
                self.growth.keep(STREAM_BYTES + labels.iter().map(pair_bytes).sum::<usize>())?;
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

/// Passes `value` to `sink` as text. A map is flattened into one pair per value, named `name.key`.
fn flatten<'a>(
    name: Cow<'a, str>,
    value: Value<'a>,
    growth: &mut Growth<'_>,
    sink: &mut dyn FnMut(Cow<'a, str>, Cow<'a, str>),
) -> Result<(), PushBodyError> {
    let Value::Map(pairs) = value else {
        let pair = (name, growth.text(value)?);
        growth.keep(pair_bytes(&pair))?;
        sink(pair.0, pair.1);
        return Ok(());
    };
    for (key, value) in pairs {
        growth.add_name(name.len() + 1 + key.len())?;
        flatten([&*name, &*key].join(".").into(), value, growth, sink)?;
    }
    Ok(())
}

/// Formats a number as metadata. Zero becomes empty.
fn number(number: u64) -> Cow<'static, str> {
    if number == 0 { Cow::Borrowed("") } else { Cow::Owned(number.to_string()) }
}

/// The `fields` that have a value.
fn present<'a, const N: usize>(fields: [(&'static str, Cow<'a, str>); N]) -> impl Iterator<Item = Pair<'a>> {
    fields.into_iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.into(), value))
}
