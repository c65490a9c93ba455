//! The settings of ports, gossip, sources of lines, and the compactor.

use skald_model::NO_AUTH_TENANT;

use super::{Found, WITHOUT_RETENTION, WITHOUT_TENANTS};
use crate::{Config, KafkaFormat, Role, SyslogProtocol};

pub(super) fn check(found: &mut Found<'_>, config: &Config) {
    if !config.auth_enabled {
        off!(
            found,
            "querier.",
            &config.querier,
            [multi_tenant_queries_enabled, multi_tenant_wildcard_enabled],
            WITHOUT_TENANTS
        );
    }
    if !config.compactor.retention_enabled {
        off!(
            found,
            "compactor.",
            &config.compactor,
            [retention_disk_percent, delete_request_cancel_period],
            WITHOUT_RETENTION
        );
    }
    if config.compactor.segment_format == 1 {
        found.add("compactor.", "segment_format", "with the value 1: format 1 is still read, but format 2 is written");
    }
    if !config.distributor.send_frames {
        found.add("distributor.", "send_frames", "with the value false: replicated pushes always travel as frames");
    }
    if !config.common.instance_addr.is_empty() {
        off!(found, "common.", &config.common, [instance_interface_names], "while common.instance_addr is set");
    }
    if !config.gossips() {
        off!(
            found,
            "memberlist.",
            &config.memberlist,
            [bind_addr, bind_port, keys_file],
            "without memberlist.join_members"
        );
    }
    for (index, listener) in config.syslog.listeners.iter().enumerate() {
        let path = &format!("syslog.listeners[{index}].");
        if listener.listen_protocol == SyslogProtocol::Udp {
            off!(found, path, listener, [max_connections, idle_timeout], "while listen_protocol is udp");
        }
        if !listener.use_incoming_timestamp {
            off!(found, path, listener, [timezone], "while use_incoming_timestamp is false");
        }
    }
    quorum_only(found, config);
    tls(found, config);
    kafka(found, config);
}

fn quorum_only(found: &mut Found<'_>, config: &Config) {
    let sends_pushes = config.roles().iter().any(|role| matches!(role, Role::Distributor | Role::Kafka));
    let reason = if config.common.replication_factor == 1 {
        "while common.replication_factor is 1"
    } else if !config.common.ring.zone_awareness_enabled {
        "while common.ring.zone_awareness_enabled is false"
    } else if sends_pushes && config.ingester.lifecycler.availability_zone.is_empty() {
        "in a process without a zone: set common.ring.instance_availability_zone"
    } else {
        return;
    };
    off!(found, "distributor.", &config.distributor, [send_quorum_only], reason);
}

fn tls(found: &mut Found<'_>, config: &Config) {
    let server = &config.server;
    let has_syslog_tls = config.syslog.listeners.iter().any(|it| !it.tls_config.cert_file.as_os_str().is_empty());
    if !config.has_tls() && !has_syslog_tls {
        off!(found, "server.", server, [tls_min_version], "while no port has a certificate");
    }
    if !config.cluster_tls.enabled {
        off!(found, "cluster_tls.", &config.cluster_tls, [server_name], "while cluster_tls.enabled is false");
    }
    for (path, port) in
        [("server.http_tls_config.", &server.http_tls_config), ("server.grpc_tls_config.", &server.grpc_tls_config)]
    {
        if !port.client_auth_type.verifies() {
            off!(
                found,
                path,
                port,
                [client_ca_file, client_ca],
                "on clients while client_auth_type does not verify their certificates"
            );
        }
    }
}

fn kafka(found: &mut Found<'_>, config: &Config) {
    let kafka = &config.kafka;
    if kafka.topics.is_empty() {
        let reason = "without kafka.topics";
        off!(found, "kafka.", kafka, [brokers, group_id, assignor, initial_offset, authentication, properties], reason);
    } else if kafka.authentication.tls_config.insecure_skip_verify {
        off!(found, "kafka.", kafka, [authentication.tls_config.ca_file], "while insecure_skip_verify is true");
    }
    for (index, topic) in kafka.topics.iter().enumerate() {
        let path = &format!("kafka.topics[{index}].");
        if !config.auth_enabled && !matches!(topic.tenant.as_str(), "" | NO_AUTH_TENANT) {
            found.add(path, "tenant", WITHOUT_TENANTS);
        }
        if !config.auth_enabled && topic.tenant_from.is_some() {
            found.add(path, "tenant_from", WITHOUT_TENANTS);
        }
        if topic.format != KafkaFormat::Json && topic.timestamp_fields.is_some() {
            found.add(path, "timestamp_fields", "unless format is json");
        }
    }
}
