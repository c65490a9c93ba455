//! One entry of `kafka.topics`: which topics, and how their records become lines.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use skald_limits::WholeRegex;
use yaml_serde::Value;

/// Maximum length of a topic's name in Kafka.
const NAME_BYTES_MAX: usize = 249;

/// Each entry selects topics, and says how their records become lines. A plain name stands for a block with only
/// `name`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self", deny_unknown_fields)]
pub struct KafkaTopic {
    /// Required. The topic of this name is consumed. A name that begins with `^` is a regular expression, and selects
    /// all matching topics.
    pub name: TopicName,
    /// Default `line`. Each record holds a line of text (`line`), a JSON object (`json`), a Loki push (`loki`) or an
    /// OpenTelemetry export (`otlp`).
    #[serde(default)]
    pub format: KafkaFormat,
    /// Default empty. Records belong to this tenant, unless `tenant_from` finds another.
    #[serde(default)]
    pub tenant: String,
    /// Default none. The tenant is read from this part of each record: `topic`, `topic:GROUP`, `partition`, `key`,
    /// `header:NAME` or `field:PATH`.
    #[serde(default)]
    pub tenant_from: Option<KafkaSource>,
    /// Default none. All lines get these labels.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Default none. These labels take their values from a part of each record, named as in `tenant_from`. They
    /// override `labels`.
    #[serde(default)]
    pub labels_from: BTreeMap<String, KafkaSource>,
    /// Default none. A JSON record gets its timestamp from the first of these fields that holds a time. Without the
    /// setting, they are those of common loggers, such as `@timestamp`, `timestamp`, `time` and `ts`.
    #[serde(default)]
    pub timestamp_fields: Option<Vec<String>>,
    /// Default `true`. If true, each line gets the structured metadata `kafka_record`, with topic, partition and
    /// offset. If false, equal records are kept apart by adding less than a millisecond to their timestamps.
    #[serde(default = "enabled")]
    pub record_metadata: bool,
}

fn enabled() -> bool {
    true
}

impl Serialize for KafkaTopic {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for KafkaTopic {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut block = match Value::deserialize(deserializer)? {
            Value::Mapping(block) => block,
            name => [("name".into(), name)].into_iter().collect(),
        };
        block.retain(|_, value| !value.is_null());
        for (key, value) in &mut block {
            match (key.as_str(), value) {
                (Some("name" | "tenant"), value) => quote(value),
                (Some("labels"), Value::Mapping(labels)) => labels.values_mut().for_each(quote),
                _ => {}
            }
        }
        Self::deserialize(Value::Mapping(block)).map_err(de::Error::custom)
    }
}

/// Converts a bare number or boolean to the string that it spells, as in `tenant: 42`.
fn quote(value: &mut Value) {
    match value {
        Value::Number(number) => *value = number.to_string().into(),
        Value::Bool(flag) => *value = flag.to_string().into(),
        _ => {}
    }
}

/// The name of a topic, or a regular expression if it begins with `^`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct TopicName {
    text: String,
    regex: Option<WholeRegex>,
}

impl TopicName {
    /// Returns whether it names `topic`. As in other Kafka clients, patterns do not match internal topics.
    pub fn matches(&self, topic: &str) -> bool {
        match &self.regex {
            Some(regex) => !topic.starts_with("__") && regex.is_match(topic),
            None => self.text == topic,
        }
    }

    /// Returns whether it is a regular expression.
    pub fn is_pattern(&self) -> bool {
        self.regex.is_some()
    }

    /// The text that the pattern's `group`, a number or a name, captures from `topic`. Empty if there is none.
    pub fn capture(&self, topic: &str, group: &str) -> String {
        let captured = self.regex.as_ref().and_then(|regex| regex.expand(topic, [&format!("${{{group}}}")]));
        captured.map(|[text]| text).unwrap_or_default()
    }
}

impl TryFrom<String> for TopicName {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if text.starts_with('^') {
            let invalid = |error| format!("'{text}' is not a regular expression: {error}");
            WholeRegex::new(&text).map_err(invalid)?;
            // As in Promtail, the expression need not match up to the end of the name.
            let regex = WholeRegex::new(&format!("(?:{text}).*")).map_err(invalid)?;
            return Ok(Self { text, regex: Some(regex) });
        }
        let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        match (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_legal) {
            true => Ok(Self { text, regex: None }),
            false => Err(format!("'{text}' is not the name of a topic; a regular expression must begin with ^")),
        }
    }
}

impl From<TopicName> for String {
    fn from(name: TopicName) -> Self {
        name.text
    }
}

impl fmt::Display for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Format of a record's value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum KafkaFormat {
    /// One line of text.
    #[default]
    #[serde(alias = "lines")]
    Line,
    /// One line that is a JSON object.
    Json,
    /// The body of a Loki push request, as JSON or as protobuf within snappy.
    Loki,
    /// An OTLP export request for logs, as JSON or protobuf.
    Otlp,
}

/// The part of a record from which a tenant or a label value is taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum KafkaSource {
    /// `topic`: the topic's name.
    Topic,
    /// `topic:GROUP`: a capture group of the topic pattern, by number or name.
    TopicGroup(String),
    /// `partition`: the partition's number.
    Partition,
    /// `key`: the record's key.
    Key,
    /// `header:NAME`: the last header with this name, ignoring case.
    Header(String),
    /// `field:PATH`: a field of a JSON record. Dots separate the names of nested objects.
    Field(String),
}

impl TryFrom<String> for KafkaSource {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let argument = text.split_once(':').map(|(kind, name)| (kind, name.trim().to_owned()));
        match (text.as_str(), argument.filter(|(_, name)| !name.is_empty())) {
            ("topic", _) => Ok(Self::Topic),
            ("partition", _) => Ok(Self::Partition),
            ("key", _) => Ok(Self::Key),
            (_, Some(("topic", group))) => Ok(Self::TopicGroup(group)),
            (_, Some(("header", name))) => Ok(Self::Header(name)),
            (_, Some(("field", path))) => Ok(Self::Field(path)),
            _ => Err(format!("'{text}' must be topic, topic:GROUP, partition, key, header:NAME or field:PATH")),
        }
    }
}

impl From<KafkaSource> for String {
    fn from(source: KafkaSource) -> Self {
        match source {
            KafkaSource::Topic => "topic".to_owned(),
            KafkaSource::TopicGroup(group) => format!("topic:{group}"),
            KafkaSource::Partition => "partition".to_owned(),
            KafkaSource::Key => "key".to_owned(),
            KafkaSource::Header(name) => format!("header:{name}"),
            KafkaSource::Field(path) => format!("field:{path}"),
        }
    }
}
