//! Validation of the `syslog` settings.

use std::net::SocketAddr;

use skald_model::{NO_AUTH_TENANT, TenantId, is_label_name};

use crate::{Config, SyslogListener, SyslogProtocol};

/// Every receiver must accept messages of this size (RFC 5424, section 6.1).
const MESSAGE_BYTES_MIN: u64 = 480;

/// Each connection may buffer one incomplete message of this size.
const MESSAGE_BYTES_MAX: u64 = 1 << 20;

impl Config {
    pub(super) fn validate_syslog(&self, check: &mut impl FnMut(bool, &str)) {
        for (index, listener) in self.syslog.listeners.iter().enumerate() {
            let check = &mut |ok: bool, text: &str| check(ok, &format!("syslog.listeners[{index}].{text}"));
            self.validate_syslog_address(listener, &self.syslog.listeners[..index], check);
            self.validate_syslog_tenant(&listener.tenant, check);
            validate_messages(listener, check);
            validate_connections(listener, check);
        }
    }

    fn validate_syslog_address(
        &self,
        listener: &SyslogListener,
        earlier: &[SyslogListener],
        check: &mut impl FnMut(bool, &str),
    ) {
        let Some(address) = listener.socket_address().filter(|address| address.port() != 0) else {
            return check(false, "listen_address must be an IP address and a port, such as 0.0.0.0:1514");
        };
        let same_protocol = earlier.iter().filter(|other| other.listen_protocol == listener.listen_protocol);
        let is_taken = same_protocol.filter_map(SyslogListener::socket_address).any(|other| overlap(address, other));
        check(!is_taken, "listen_address is already used by another listener");
        let server = &self.server;
        let tcp = [server.http_listen_port, server.grpc_listen_port, server.admin_listen_port, server.otlp_listen_port];
        let is_server = listener.listen_protocol == SyslogProtocol::Tcp && tcp.contains(&address.port());
        check(
            !is_server && address.port() != self.memberlist.bind_port,
            "listen_address must differ from the ports of server and memberlist",
        );
    }

    fn validate_syslog_tenant(&self, tenant: &str, check: &mut impl FnMut(bool, &str)) {
        if !self.auth_enabled {
            // No query could read the lines of another tenant.
            check(matches!(tenant, "" | NO_AUTH_TENANT), "tenant must be empty or 'fake' while auth_enabled is false");
        } else if tenant.is_empty() {
            check(false, "tenant must be set while auth_enabled is true");
        } else if let Err(error) = TenantId::new(tenant) {
            check(false, &format!("tenant is invalid: {error}"));
        }
    }
}

/// Returns true if the two addresses cannot be bound at the same time. `[::]` includes IPv4.
fn overlap(a: SocketAddr, b: SocketAddr) -> bool {
    let includes = |a: SocketAddr, b: SocketAddr| a.ip().is_unspecified() && (a.is_ipv6() || b.is_ipv4());
    a.port() == b.port() && (a.ip() == b.ip() || includes(a, b) || includes(b, a))
}

fn validate_messages(listener: &SyslogListener, check: &mut impl FnMut(bool, &str)) {
    for name in listener.labels.keys() {
        check(is_label_name(name), &format!("labels has the invalid label name '{name}'"));
    }
    let has_value = listener.labels.values().any(|value| !value.is_empty());
    check(
        has_value || !listener.labels.contains_key("hostname"),
        "labels needs a label with a value if hostname is not a label",
    );
    check(
        listener.time_zone().is_some(),
        &format!("timezone '{}' is not a time zone such as UTC or Europe/Berlin", listener.timezone),
    );
    check(
        (MESSAGE_BYTES_MIN..=MESSAGE_BYTES_MAX).contains(&listener.max_message_length.bytes()),
        "max_message_length must be between 480B and 1MB",
    );
}

fn validate_connections(listener: &SyslogListener, check: &mut impl FnMut(bool, &str)) {
    check(listener.max_connections > 0, "max_connections must be greater than 0");
    let tls = &listener.tls_config;
    let [has_cert, has_key, has_ca] = [&tls.cert_file, &tls.key_file, &tls.ca_file].map(|f| !f.as_os_str().is_empty());
    check(has_cert == has_key, "tls_config needs both cert_file and key_file");
    check(has_cert || has_key || !has_ca, "tls_config.ca_file needs cert_file and key_file");
    check(!has_cert || listener.listen_protocol == SyslogProtocol::Tcp, "tls_config needs listen_protocol tcp");
}

#[cfg(test)]
mod tests {
    use crate::load_tests::load;

    #[test]
    fn listeners_load_from_a_file_or_a_flag() {
        let file = "
syslog:
  listeners:
  - {listen_address: ':1514', tenant: net, timezone: Europe/Berlin, max_message_length: 8192, idle_timeout: 120s}
  - {listen_address: '[::]:1514', listen_protocol: udp, tenant: net, labels: {site: oslo, app_name: ''}}
  - {listen_address: 'localhost:6514', tenant: net, tls_config: {cert_file: /c, key_file: /k, ca_file: /ca}}
";
        let listeners = load("-config.file=c.yaml", file).unwrap().config.syslog.listeners;
        let addresses: Vec<_> = listeners.iter().map(|l| l.socket_address().unwrap().to_string()).collect();
        assert_eq!(addresses, ["0.0.0.0:1514", "[::]:1514", "127.0.0.1:6514"]);
        assert_eq!(listeners[0].max_message_length.bytes(), 8192);

        let flag = r#"-syslog.listeners=[{"listen_address":":1514"},{"listen_address":":1515"}]"#;
        assert_eq!(load(flag, "").unwrap().config.syslog.listeners.len(), 2);
    }

    #[test]
    fn mistakes_are_reported_with_their_setting() {
        let valid = "listen_address: ':1514', tenant: t";
        for (listener, expect) in [
            ("tenant: t", "[0].listen_address must be an IP address and a port"),
            ("listen_address: 'logs:1514', tenant: t", "[0].listen_address must be an IP address and a port"),
            ("listen_address: ':3100', tenant: t", "[0].listen_address must differ from the ports of server"),
            ("VALID}, {listen_address: '127.0.0.1:1514', tenant: u", "[1].listen_address is already used"),
            ("listen_address: ':1514'", "[0].tenant must be set while auth_enabled is true"),
            ("listen_address: ':1514', tenant: a|b", "[0].tenant is invalid"),
            ("VALID, listen_protocol: sctp", "unknown variant `sctp`"),
            ("VALID, lables: {a: b}", "unknown field `lables`"),
            ("VALID, labels: {a-b: c}", "[0].labels has the invalid label name 'a-b'"),
            ("VALID, labels: {hostname: ''}", "[0].labels needs a label with a value"),
            ("VALID, timezone: Mars/Olympus", "[0].timezone 'Mars/Olympus' is not a time zone"),
            ("VALID, max_message_length: 2MB", "[0].max_message_length must be between"),
            ("VALID, max_connections: 0", "[0].max_connections must be greater than 0"),
            ("VALID, tls_config: {cert_file: /c}", "[0].tls_config needs both cert_file and key_file"),
            ("VALID, tls_config: {ca_file: /ca}", "[0].tls_config.ca_file needs cert_file and key_file"),
            ("VALID, tls_config: {client_ca_file: /ca}", "unknown field `client_ca_file`"),
            ("VALID, listen_protocol: udp, tls_config: {cert_file: /c, key_file: /k}", "needs listen_protocol tcp"),
        ] {
            let file = format!("syslog:\n  listeners: [{{{}}}]\n", listener.replace("VALID", valid));
            let error = load("-config.file=c.yaml", &file).unwrap_err();
            assert!(error.contains("c.yaml line 2: syslog.listeners") && error.contains(expect), "{listener}: {error}");
        }
        let error = load("-config.file=c.yaml -auth_enabled=false", &format!("syslog: {{listeners: [{{{valid}}}]}}"));
        assert!(error.unwrap_err().contains("tenant must be empty or 'fake'"));
    }
}
