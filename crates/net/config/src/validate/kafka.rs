//! Validation of the `kafka` settings.

use skald_limits::TlsConfig;
use skald_model::{TenantId, is_label_name};

use crate::{Config, KafkaAuthenticationType, KafkaFormat, KafkaSource, KafkaTopic};

/// Properties of librdkafka that decide when offsets are committed. Other values would lose or repeat lines.
const RESERVED_PROPERTIES: [&str; 3] = ["enable.auto.commit", "enable.auto.offset.store", "auto.commit.enable"];

impl Config {
    pub(super) fn validate_kafka(&self, check: &mut impl FnMut(bool, &str)) {
        let kafka = &self.kafka;
        check(kafka.topics.is_empty() || !kafka.brokers.is_empty(), "kafka.brokers must be set for kafka.topics");
        check(
            !kafka.brokers.iter().any(|broker| broker.is_empty() || broker.contains("://")),
            "kafka.brokers must be host:port without a scheme, see kafka.authentication.type",
        );
        check(!kafka.group_id.is_empty(), "kafka.group_id must not be empty");
        for name in kafka.properties.iter().map(|property| property.name.as_str()) {
            let text = format!("kafka.properties must not set {name}: offsets are committed once lines are stored");
            check(!RESERVED_PROPERTIES.contains(&name), &text);
        }
        self.validate_kafka_authentication(check);
        for topic in &kafka.topics {
            let mut check = |ok, text: &str| check(ok, &format!("kafka.topics: '{}': {text}", topic.name));
            validate_topic(topic, self.auth_enabled, &mut check);
        }
    }

    fn validate_kafka_authentication(&self, check: &mut impl FnMut(bool, &str)) {
        let authentication = &self.kafka.authentication;
        let (tls, sasl) = (&authentication.tls_config, &authentication.sasl_config);
        match authentication.kind {
            KafkaAuthenticationType::Sasl => check(
                !sasl.user.is_empty() && !sasl.password.is_empty(),
                "kafka.authentication.sasl_config needs user and password",
            ),
            _ => check(
                *sasl == Default::default(),
                "kafka.authentication.type must be sasl for kafka.authentication.sasl_config to be used",
            ),
        }
        check(
            authentication.uses_tls() || *tls == TlsConfig::default(),
            "kafka.authentication.tls_config needs the type ssl, or sasl with sasl_config.use_tls",
        );
        check(
            tls.cert_file.as_os_str().is_empty() == tls.key_file.as_os_str().is_empty(),
            "kafka.authentication.tls_config needs both cert_file and key_file, or neither",
        );
    }
}

fn validate_topic(topic: &KafkaTopic, has_tenants: bool, check: &mut impl FnMut(bool, &str)) {
    match TenantId::new(&topic.tenant) {
        Ok(_) => {}
        Err(_) if topic.tenant.is_empty() => check(
            !has_tenants || topic.tenant_from.is_some(),
            "tenant or tenant_from must be set while auth_enabled is true",
        ),
        Err(error) => check(false, &format!("tenant: {error}")),
    }
    for name in topic.labels.keys().chain(topic.labels_from.keys()) {
        check(is_label_name(name), &format!("'{name}' is not a label name"));
    }
    for source in topic.tenant_from.iter().chain(topic.labels_from.values()) {
        match source {
            KafkaSource::Field(path) => {
                check(topic.format == KafkaFormat::Json, &format!("field:{path} needs the format json"));
            }
            KafkaSource::TopicGroup(group) => {
                check(topic.name.is_pattern(), &format!("topic:{group} needs a regular expression as the name"));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Config, Role, as_yaml};

    /// Loads `kafka` as the block of that name, with `flags`.
    fn load(kafka: &str, flags: &[&str]) -> Result<Config, String> {
        let arguments = ["-config.file=c.yaml"].iter().chain(flags).map(|flag| (*flag).to_owned());
        let loaded =
            Config::load_with(crate::Program::Server, arguments, |_| None, |_| Ok(format!("kafka: {{{kafka}}}")));
        loaded.map(|loaded| loaded.config).map_err(|error| error.to_string())
    }

    #[test]
    fn invalid_settings_are_named() {
        let topic = |topic: &str| format!("brokers: [b:1], topics: [{topic}]");
        let authentication = |block: &str| format!("authentication: {{{block}}}");
        for (kafka, expect) in [
            ("topics: [{name: a, tenant: t}]".to_owned(), "kafka.brokers must be set"),
            ("brokers: ['ssl://b:1']".to_owned(), "without a scheme"),
            ("group_id: ''".to_owned(), "kafka.group_id must not be empty"),
            ("properties: [a]".to_owned(), "kafka.properties: each property must be of the form name=value"),
            ("properties: [enable.auto.offset.store=true]".to_owned(), "must not set enable.auto.offset.store"),
            (topic("a"), "kafka.topics: 'a': tenant or tenant_from must be set"),
            (topic("'logs.*'"), "a regular expression must begin with ^"),
            (topic("'^a)('"), "is not a regular expression"),
            (topic("{tenant: t}"), "missing field `name`"),
            (topic("{name: a, tenant: t, lables: {}}"), "unknown field `lables`"),
            (topic("{name: a, tenant: t, format: avro}"), "unknown variant `avro`"),
            (topic("{name: a, tenant: a/b}"), "kafka.topics: 'a': tenant: "),
            (topic("{name: a, tenant_from: 'header:'}"), "must be topic, topic:GROUP"),
            (topic("{name: a, tenant_from: 'field:org'}"), "field:org needs the format json"),
            (topic("{name: a, tenant_from: 'topic:1'}"), "topic:1 needs a regular expression"),
            (topic("{name: a, tenant: t, labels: {a-b: c}}"), "'a-b' is not a label name"),
            (authentication("type: sasl"), "needs user and password"),
            (authentication("sasl_config: {user: u}"), "type must be sasl"),
            (authentication("tls_config: {ca_file: ca}"), "needs the type ssl"),
            (authentication("type: ssl, tls_config: {cert_file: c}"), "both cert_file and key_file"),
        ] {
            let error = load(&kafka, &[]).err().unwrap_or_default();
            assert!(error.contains(expect), "{kafka}: {error}");
        }
    }

    #[test]
    fn only_all_with_topics_implies_the_role() {
        let topics = "brokers: [b:1], topics: [{name: a, tenant: 42, labels: {version: 2}}]";
        for (kafka, target, expect) in
            [("", "all", false), (topics, "all", true), (topics, "write", false), (topics, "write,kafka", true)]
        {
            let roles = load(kafka, &[&format!("-target={target}")]).unwrap().roles();
            assert_eq!(roles.contains(&Role::Kafka), expect, "{target} with {kafka}");
        }
    }

    #[test]
    fn flags_set_the_block_and_lokis_flags_do_not() {
        let flags = ["-auth.enabled=false", "-kafka.brokers=a:1,b:1", "-kafka.topics=x,^y", "-kafka.topic=loki"];
        let kafka = load("", &flags).unwrap().kafka;
        assert_eq!(kafka.brokers, ["a:1", "b:1"]);
        assert_eq!(kafka.topics.iter().map(|topic| topic.name.to_string()).collect::<Vec<_>>(), ["x", "^y"]);
    }

    #[test]
    fn secrets_are_masked() {
        let kafka = "properties: [ssl.key.password=hunter2], \
                     authentication: {type: sasl, sasl_config: {user: u, password: hunter2}}";
        let config = load(kafka, &[]).unwrap();
        let shown = format!("{} {config:?}", as_yaml(&config));
        assert!(shown.contains("ssl.key.password=<secret>") && !shown.contains("hunter2"), "{shown}");
    }
}
