//! `server.allowed_hosts`, and the ports on which it applies.

use std::net::IpAddr;

use crate::Config;

impl Config {
    /// Whether the HTTP port answers only to local names and `server.allowed_hosts`.
    pub fn checks_host_on_http_port(&self) -> bool {
        self.checks_host_on(&self.server.http_listen_address)
    }

    /// The same for the admin port. False if there is none.
    pub fn checks_host_on_admin_port(&self) -> bool {
        match self.server.admin_listen_address.as_str() {
            _ if self.server.admin_listen_port == 0 => false,
            "" => self.checks_host_on_http_port(),
            address => self.checks_host_on(address),
        }
    }

    /// A page that has pointed its name at this machine has neither a login nor a certificate for that name. On other
    /// addresses than loopback, the server knows its names only if they are listed.
    fn checks_host_on(&self, address: &str) -> bool {
        let is_unguarded = !self.auth.has_users() && !self.server.http_tls_config.has_cert();
        !self.server.allowed_hosts.is_empty() || is_unguarded && is_loopback(address)
    }

    pub(super) fn validate_hosts(&self, check: &mut impl FnMut(bool, &str)) {
        let is_label = |label: &str| {
            !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
        };
        for host in &self.server.allowed_hosts {
            check(
                host.split('.').all(is_label),
                &format!("server.allowed_hosts: '{host}' must be a name like logs.example.com, without a port or *"),
            );
        }
    }
}

/// Whether a listen address is on loopback.
pub(super) fn is_loopback(address: &str) -> bool {
    let bare = address.trim_matches(['[', ']']);
    bare == "localhost" || bare.parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback())
}

#[cfg(test)]
mod tests {
    use crate::load_tests::load;

    #[test]
    fn the_host_is_checked_on_loopback_without_users_or_tls_and_wherever_names_are_listed() {
        let admin = |address| format!("-server.admin_listen_port=1 -server.admin_listen_address={address}");
        for (flags, expect) in [
            ("", (true, false)),
            ("-server.http_listen_address=localhost", (true, false)),
            ("-server.http_listen_address=[::1] -server.admin_listen_port=1", (true, true)),
            ("-server.http_listen_address=0.0.0.0 -server.admin_listen_port=1", (false, false)),
            ("-server.http_listen_address=127.0.0.1 -auth.users_file=/u", (false, false)),
            ("-server.http_listen_address=0.0.0.0 -server.allowed_hosts=localhost", (true, false)),
            ("-server.http_tls_config.cert=c -server.http_tls_config.key=k", (false, false)),
            (&admin("0.0.0.0"), (true, false)),
            (&format!("-server.http_listen_address=0.0.0.0 {}", admin("127.0.0.1")), (false, true)),
        ] {
            let config = load(flags, "").unwrap().config;
            assert_eq!((config.checks_host_on_http_port(), config.checks_host_on_admin_port()), expect, "{flags}");
        }
    }

    #[test]
    fn allowed_hosts_are_plain_names() {
        let config = load("-server.allowed_hosts=a.example,B-2.example", "").unwrap().config;
        assert_eq!(config.server.allowed_hosts, ["a.example", "B-2.example"]);
        for host in ["a.example:3100", "http://a.example", "*.example", ".example", "*", ""] {
            let error = load("-config.file=c.yaml", &format!("server: {{allowed_hosts: ['{host}']}}")).unwrap_err();
            assert!(error.contains("must be a name like logs.example.com"), "{host}: {error}");
        }
    }
}
