//! Translates the `kafka` block to the properties of librdkafka.

use std::{fs::File, time::Duration};

use rdkafka::{ClientConfig, config::RDKafkaLogLevel, error::KafkaError};
use skald_config::{
    KafkaAssignor, KafkaAuthentication, KafkaAuthenticationType, KafkaConfig, KafkaInitialOffset, SaslMechanism,
};

/// The interval at which librdkafka looks for new partitions. The monitor looks for new topics equally often.
const REFRESH_INTERVAL: &str = "topic.metadata.refresh.interval.ms";

/// librdkafka applies this property to a new group, but also whenever retention has overtaken a partition.
const OFFSET_RESET: &str = "auto.offset.reset";

const GROUP_PROTOCOL: &str = "group.protocol";

/// librdkafka uses OpenSSL, which offers a post-quantum key exchange from version 3.5 on.
const CLASSICAL_GROUPS: (&str, &str) = ("ssl.curves.list", "X25519:P-256:P-384");

/// Properties that differ from librdkafka's defaults.
const DEFAULTS: [(&str, &str); 9] = [
    ("client.id", "skald"),
    // librdkafka commits only the offsets that partitions hand to it: periodically, on revocation and on close.
    ("enable.auto.offset.store", "false"),
    ("enable.auto.commit", "true"),
    ("auto.commit.interval.ms", "1000"),
    (OFFSET_RESET, "earliest"),
    // Bounds the one queue that all partitions share, and each fetch. A pause discards the partition's part of the
    // queue, so a larger one would mostly fetch more records twice.
    ("queued.max.messages.kbytes", "8192"),
    // The default would idle for a second whenever the queue is full.
    ("fetch.queue.backoff.ms", "10"),
    // A resumed partition waits for the fetch in flight.
    ("fetch.wait.max.ms", "250"),
    (REFRESH_INTERVAL, "30000"),
];

/// Reason why a consumer cannot start.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct SettingError(pub(crate) String);

impl From<KafkaError> for SettingError {
    fn from(error: KafkaError) -> Self {
        Self(match error {
            // The error's own text includes the value, which may be a secret.
            KafkaError::ClientConfig(_, reason, ..) => format!("kafka.properties: {reason}"),
            other => format!("kafka: {other}"),
        })
    }
}

/// Checks the properties and files of `config` without connecting.
///
/// # Errors
/// If there are no topics, a property is invalid, or a file cannot be read.
pub fn verify(config: &KafkaConfig) -> Result<(), SettingError> {
    of(config)?.create_native_config()?;
    Ok(())
}

/// Returns the properties for `config`.
pub(crate) fn of(config: &KafkaConfig) -> Result<ClientConfig, SettingError> {
    if config.topics.is_empty() {
        return Err(SettingError("kafka.topics must be set for the role kafka".to_owned()));
    }
    let mut properties = ClientConfig::new();
    properties.set_log_level(RDKafkaLogLevel::Warning);
    properties.extend(DEFAULTS.map(|(name, value)| (name.to_owned(), value.to_owned())));
    properties.set("bootstrap.servers", config.brokers.join(",")).set("group.id", &config.group_id);
    let assignor = match config.assignor {
        KafkaAssignor::Range => "range",
        KafkaAssignor::Roundrobin => "roundrobin",
        KafkaAssignor::CooperativeSticky => "cooperative-sticky",
    };
    if !is_assigned_by_broker(config) {
        properties.set(GROUP_PROTOCOL, "classic").set("partition.assignment.strategy", assignor);
    }
    authenticate(&config.authentication, &mut properties)?;
    if !skald_tls::allows_post_quantum() {
        properties.set(CLASSICAL_GROUPS.0, CLASSICAL_GROUPS.1);
    }
    for property in &config.properties {
        properties.set(&property.name, property.value.reveal());
    }
    if starts_at_end(config) {
        properties.set(OFFSET_RESET, "earliest");
    }
    Ok(properties)
}

/// Whether the group uses the protocol of Kafka 4, in which the broker assigns the partitions.
pub(crate) fn is_assigned_by_broker(config: &KafkaConfig) -> bool {
    property(config, GROUP_PROTOCOL) == Some("consumer")
}

/// Whether a new group skips the records that exist.
pub(crate) fn starts_at_end(config: &KafkaConfig) -> bool {
    config.initial_offset == KafkaInitialOffset::Latest
        || matches!(property(config, OFFSET_RESET), Some("latest" | "largest" | "end"))
}

fn property<'a>(config: &'a KafkaConfig, name: &str) -> Option<&'a str> {
    config.properties.iter().rfind(|property| property.name == name).map(|property| property.value.reveal())
}

/// The interval between searches for topics. If refreshes are disabled, only the first search happens.
pub(crate) fn discovery_interval(properties: &ClientConfig) -> Duration {
    properties.get(REFRESH_INTERVAL).and_then(|millis| millis.parse().ok()).map_or(Duration::MAX, Duration::from_millis)
}

fn authenticate(authentication: &KafkaAuthentication, properties: &mut ClientConfig) -> Result<(), SettingError> {
    let (tls, sasl) = (&authentication.tls_config, &authentication.sasl_config);
    let uses_sasl = authentication.kind == KafkaAuthenticationType::Sasl;
    let protocol = match (uses_sasl, authentication.uses_tls()) {
        (false, false) => "plaintext",
        (false, true) => "ssl",
        (true, false) => "sasl_plaintext",
        (true, true) => "sasl_ssl",
    };
    properties.set("security.protocol", protocol);
    if uses_sasl {
        let mechanism = match sasl.mechanism {
            SaslMechanism::Plain => "PLAIN",
            SaslMechanism::ScramSha256 => "SCRAM-SHA-256",
            SaslMechanism::ScramSha512 => "SCRAM-SHA-512",
        };
        properties.set("sasl.mechanism", mechanism);
        properties.set("sasl.username", &sasl.user).set("sasl.password", sasl.password.reveal());
    }
    if !authentication.uses_tls() {
        return Ok(());
    }
    // A statically linked OpenSSL knows only where the build machine keeps its certificate authorities.
    properties.set("ssl.ca.location", "probe");
    for (setting, property, path) in [
        ("ca_file", "ssl.ca.location", &tls.ca_file),
        ("cert_file", "ssl.certificate.location", &tls.cert_file),
        ("key_file", "ssl.key.location", &tls.key_file),
    ] {
        if !path.as_os_str().is_empty() {
            let name = path.display().to_string();
            let unreadable = |error| format!("kafka.authentication.tls_config.{setting}: {name}: {error}");
            File::open(path).map_err(|error| SettingError(unreadable(error)))?;
            properties.set(property, name);
        }
    }
    if tls.insecure_skip_verify {
        properties.set("enable.ssl.certificate.verification", "false");
        properties.set("ssl.endpoint.identification.algorithm", "none");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rdkafka::consumer::BaseConsumer;

    use super::*;

    #[test]
    fn openssl_knows_the_classical_groups() {
        let (name, groups) = CLASSICAL_GROUPS;
        for (groups, is_known) in [(groups, true), ("X25519:P-0", false)] {
            let consumer =
                ClientConfig::new().set("security.protocol", "ssl").set(name, groups).create::<BaseConsumer>();
            assert_eq!(consumer.is_ok(), is_known, "{groups}");
        }
    }
}
