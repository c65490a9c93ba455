//! Finds the tenant, the labels and the time of a record. The result depends only on the record and the settings.

use std::{
    borrow::Cow,
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use bytes::Bytes;
use rdkafka::message::{Headers, Message};
use skald_config::{KafkaFormat, KafkaSource, KafkaTopic};
use skald_http_formats::push::{Allowance, Payload, PayloadLimits, PushApi, PushBodyError, json_fields};
use skald_model::{TenantId, Timestamp};
use skald_timestamps::{CERTAIN_FIELDS, FIELDS, exact, in_fields, of_value};

/// Label with the topic's name, for formats that have no labels of their own.
const TOPIC_LABEL: &str = "topic";

/// Estimated memory of a record without its content, so that tiny records fill a buffer, too.
const RECORD_BYTES: usize = 128;

/// Snappy expands its input by less than this factor.
const SNAPPY_RATIO_MAX: usize = 32;

/// How far before and after the record's timestamp a guessed time may be. A wrong guess could get the line rejected, and
/// the tenant's limits cannot decide, because a record must always yield the same row.
const GUESS_BEFORE_MAX: Duration = Duration::from_hours(24);
const GUESS_AFTER_MAX: Duration = Duration::from_mins(1);

/// The parts of a Kafka record that its [`Mapping`] uses.
pub(crate) struct Record {
    pub(crate) offset: i64,
    /// Estimated memory while it is stored.
    pub(crate) bytes: usize,
    timestamp: Option<Timestamp>,
    value: Option<Bytes>,
    key: String,
    /// Values of [`Mapping::headers`].
    headers: Vec<String>,
}

/// A record that is ready to be stored.
pub(crate) struct Entry {
    pub(crate) offset: i64,
    /// Time of the line, or of the lines in a push body that have none.
    pub(crate) timestamp: Timestamp,
    /// Whether the line was searched for a time in vain.
    pub(crate) is_undated: bool,
    /// Topic, partition and offset as text, if they are stored as metadata.
    pub(crate) id: Option<String>,
    /// Values of [`Mapping::variable_labels`].
    pub(crate) label_values: Vec<String>,
    pub(crate) content: Content,
}

/// The value of a record.
pub(crate) enum Content {
    Line(Bytes),
    Body(Payload),
}

/// Reason why a record can never be stored. The texts do not quote the record, whose content may be confidential.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Skip {
    /// A normal part of compacted topics.
    #[error("it has no value")]
    Tombstone,
    /// Not of the topic's format.
    #[error("its value does not have the topic's format")]
    Unreadable,
    /// Above a limit on size or memory.
    #[error("{0}")]
    TooLarge(String),
    /// Without a tenant.
    #[error("tenant_from finds no tenant in it, and the topic has no tenant")]
    NoTenant,
    /// With an invalid tenant.
    #[error("tenant_from finds an invalid tenant ID in it")]
    InvalidTenant,
}

impl Skip {
    /// The `outcome` label of the metric.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Self::Tombstone => "tombstone",
            Self::Unreadable => "unreadable",
            Self::TooLarge(_) => "too_large",
            Self::NoTenant => "no_tenant",
            Self::InvalidTenant => "invalid_tenant",
        }
    }
}

/// The settings of a topic, resolved for one partition.
#[derive(Default)]
pub(crate) struct Mapping {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    format: KafkaFormat,
    has_record_metadata: bool,
    tenant: Rule,
    fixed_labels: Vec<(String, String)>,
    variable_labels: Vec<(String, Rule)>,
    uses_key: bool,
    /// Names of the headers that rules use.
    headers: Vec<String>,
    /// Paths of the JSON fields to read: `timestamp_fields` of them for the time, then those that rules use.
    fields: Vec<String>,
    timestamp_fields: usize,
    /// Whether those for the time are the usual [`FIELDS`].
    guesses_time: bool,
}

/// The way to find a tenant or a label value.
#[derive(Default)]
struct Rule {
    part: Option<Source>,
    /// The value if the record has none.
    default: String,
}

/// A part of a record. The numbers are positions in [`Mapping::headers`] and [`Mapping::fields`].
enum Source {
    Key,
    Header(usize),
    Field(usize),
}

impl Mapping {
    /// Resolves `config` for a partition. A `fixed_tenant` overrides the topic's tenant settings.
    pub(crate) fn new(config: &KafkaTopic, topic: &str, partition: i32, fixed_tenant: Option<&TenantId>) -> Self {
        let fields = config.timestamp_fields.clone().unwrap_or_else(|| FIELDS.map(str::to_owned).into());
        let mut mapping = Self {
            topic: topic.to_owned(),
            partition,
            format: config.format,
            has_record_metadata: config.record_metadata,
            timestamp_fields: fields.len(),
            fields,
            guesses_time: config.timestamp_fields.is_none(),
            ..Self::default()
        };
        mapping.tenant = match fixed_tenant {
            Some(tenant) => mapping.rule(config, None, tenant.to_string()),
            None => mapping.rule(config, config.tenant_from.as_ref(), config.tenant.clone()),
        };
        let mut labels = config.labels.clone();
        if matches!(config.format, KafkaFormat::Line | KafkaFormat::Json) {
            labels.entry(TOPIC_LABEL.to_owned()).or_insert_with(|| topic.to_owned());
        }
        for (name, source) in &config.labels_from {
            let rule = mapping.rule(config, Some(source), labels.remove(name).unwrap_or_default());
            mapping.variable_labels.push((name.clone(), rule));
        }
        mapping.fixed_labels = labels.into_iter().collect();
        mapping
    }

    /// Creates the rule for `source`, and notes which part of the records it needs.
    fn rule(&mut self, config: &KafkaTopic, source: Option<&KafkaSource>, default: String) -> Rule {
        let append = |names: &mut Vec<String>, name: &String| {
            names.push(name.clone());
            names.len() - 1
        };
        let (part, fixed) = match source {
            None => (None, String::new()),
            Some(KafkaSource::Topic) => (None, self.topic.clone()),
            Some(KafkaSource::TopicGroup(group)) => (None, config.name.capture(&self.topic, group)),
            Some(KafkaSource::Partition) => (None, self.partition.to_string()),
            Some(KafkaSource::Key) => (Some(Source::Key), String::new()),
            Some(KafkaSource::Header(name)) => (Some(Source::Header(append(&mut self.headers, name))), String::new()),
            Some(KafkaSource::Field(path)) => (Some(Source::Field(append(&mut self.fields, path))), String::new()),
        };
        self.uses_key |= matches!(part, Some(Source::Key));
        Rule { part, default: if fixed.is_empty() { default } else { fixed } }
    }

    /// Copies the parts of `message` that are needed, so that librdkafka can free its fetch buffer.
    pub(crate) fn record(&self, message: &impl Message) -> Record {
        let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned();
        let key = if self.uses_key { text(message.key()) } else { String::new() };
        let mut headers = vec![String::new(); self.headers.len()];
        if !headers.is_empty()
            && let Some(all) = message.headers()
        {
            // rdkafka panics on a header whose name is not UTF-8. Such a record must not stop its partition.
            let get = |index| catch_unwind(AssertUnwindSafe(|| all.try_get(index))).ok().flatten();
            for header in (0..all.count()).filter_map(get) {
                let wanted = self.headers.iter().zip(&mut headers);
                for (_, value) in wanted.filter(|(name, _)| name.eq_ignore_ascii_case(header.key)) {
                    *value = text(header.value);
                }
            }
        }
        let value = message.payload().unwrap_or_default();
        let decompressed = match self.format {
            KafkaFormat::Loki => snap::raw::decompress_len(value).unwrap_or_default(),
            _ => 0,
        };
        let value_bytes = decompressed.clamp(value.len(), SNAPPY_RATIO_MAX * value.len());
        Record {
            offset: message.offset(),
            bytes: RECORD_BYTES + value_bytes + key.len() + headers.iter().map(String::len).sum::<usize>(),
            timestamp: message.timestamp().to_millis().filter(|&millis| millis > 0).map(Timestamp::from_millis),
            value: message.payload().map(Bytes::copy_from_slice),
            key,
            headers,
        }
    }

    /// Returns the tenant of a record that has no entry, unless its value would have to be read for that.
    pub(crate) fn tenant_of_skipped(&self, record: &Record) -> Option<TenantId> {
        match self.tenant.part {
            Some(Source::Field(_)) => None,
            _ => TenantId::new(self.tenant.apply(record, &[])).ok(),
        }
    }

    /// Returns the tenant and the entry of `record`. `now` is used only if the record has no timestamp at all.
    pub(crate) fn entry(
        &self,
        record: &Record,
        now: Timestamp,
        body_bytes_max: usize,
    ) -> Result<(TenantId, Entry), Skip> {
        let value = record.value.as_ref().ok_or(Skip::Tombstone)?;
        let fields = match self.format {
            KafkaFormat::Json => json_fields(value, &self.fields).map_err(|_| Skip::Unreadable)?,
            _ => Vec::new(),
        };
        let tenant = match self.tenant.apply(record, &fields) {
            "" => return Err(Skip::NoTenant),
            // Falling back to the topic's tenant would show the line to the wrong one.
            id => TenantId::new(id).map_err(|_| Skip::InvalidTenant)?,
        };
        let produced = record.timestamp.unwrap_or(now);
        let own_time = self.own_time(&fields, produced);
        let entry = Entry {
            offset: record.offset,
            timestamp: own_time.unwrap_or(produced),
            is_undated: own_time.is_none() && self.format == KafkaFormat::Json && self.timestamp_fields > 0,
            id: self.has_record_metadata.then(|| format!("{}-{}@{}", self.topic, self.partition, record.offset)),
            label_values: self.variable_labels.iter().map(|(_, rule)| rule.apply(record, &fields).to_owned()).collect(),
            content: match self.format {
                KafkaFormat::Line | KafkaFormat::Json => Content::Line(value.clone()),
                KafkaFormat::Loki => Content::Body(open(PushApi::V1, value, body_bytes_max)?),
                KafkaFormat::Otlp => Content::Body(open(PushApi::Otlp, value, body_bytes_max)?),
            },
        };
        Ok((tenant, entry))
    }

    /// Returns the time that the `fields` of a record state. It needs a zone, or else `produced` is the better guess.
    fn own_time(&self, fields: &[Option<Cow<'_, str>>], produced: Timestamp) -> Option<Timestamp> {
        let read = |text: &str| of_value(text, None, produced);
        if !self.guesses_time {
            return fields.iter().take(self.timestamp_fields).flatten().find_map(|text| read(text));
        }
        let plausible = produced.earlier_by(GUESS_BEFORE_MAX)..=produced.later_by(GUESS_AFTER_MAX);
        let certain = fields.iter().take(CERTAIN_FIELDS).flatten().find_map(|text| exact(text));
        certain.or_else(|| {
            let value_of = |field: usize| fields.get(field)?.as_deref();
            in_fields(value_of, |_, text| read(text).filter(|time| plausible.contains(time))).map(|(_, time)| time)
        })
    }

    /// The configured labels of `entry` that have a value.
    pub(crate) fn labels<'a>(&'a self, entry: &'a Entry) -> impl Iterator<Item = (&'a str, &'a str)> {
        let fixed = self.fixed_labels.iter().map(|(name, value)| (name, value));
        let variable = self.variable_labels.iter().map(|(name, _)| name).zip(&entry.label_values);
        fixed.chain(variable).map(|(name, value)| (&**name, &**value)).filter(|(_, value)| !value.is_empty())
    }
}

impl Rule {
    fn apply<'a>(&'a self, record: &'a Record, fields: &'a [Option<Cow<'_, str>>]) -> &'a str {
        let found = match self.part {
            None => "",
            Some(Source::Key) => &record.key,
            Some(Source::Header(position)) => &record.headers[position],
            Some(Source::Field(position)) => fields.get(position).and_then(Option::as_deref).unwrap_or_default(),
        };
        if found.is_empty() { &self.default } else { found }
    }
}

/// Opens a push body. Records have no content type, and protobuf and snappy can both begin like JSON, so a body counts
/// as JSON only if all of it is.
fn open(api: PushApi, value: &Bytes, body_bytes_max: usize) -> Result<Payload, Skip> {
    let is_json = json_fields(value, &[]).is_ok();
    let content_type = if is_json { "application/json" } else { "application/x-protobuf" };
    let limits = PayloadLimits { body_bytes_max, decompressed_bytes_max: body_bytes_max };
    // The consumer's limit on buffered records counts their decompressed size.
    Payload::open(api, content_type, "", value.clone(), limits, Allowance::unlimited()).map_err(|error| match error {
        PushBodyError::TooLarge { .. } => Skip::TooLarge(format!("{error}, see distributor.max_recv_msg_size")),
        _ => Skip::Unreadable,
    })
}
