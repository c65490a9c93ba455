//! Validation across settings. All problems are reported at once.

mod auth;
mod hosts;
mod kafka;
mod kvstore;
mod memcached;
mod syslog;
mod tls;

use skald_ingestion::Rules;
use skald_limits::Limits;
use skald_model::{MESSAGE_BYTES_MAX, SegmentFormat};
use skald_retention::Retention;

use crate::{Backend, Config, Problem, Role};

/// A larger memtable with incompressible rows would not fit in one conditional PUT, which is limited to 128 MB.
const MEMTABLE_BYTES_MAX: u64 = 128 << 20;

/// A smaller memtable would produce an object every few pushes.
const MEMTABLE_BYTES_MIN: u64 = 64 << 10;

/// With less memory, a process with all roles cannot hold a full memtable and a push.
const MEMORY_BYTES_MIN: u64 = 128 << 20;

impl Config {
    /// Returns all problems. The configuration is valid if there are none.
    pub fn validate(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        let mut check = |ok: bool, text: &str| {
            if !ok {
                problems.push(Problem::new("", text));
            }
        };
        let prefix = &self.server.http_path_prefix;
        check(
            prefix.is_empty() || (prefix.starts_with('/') && !prefix.ends_with('/')),
            "server.http_path_prefix must begin with a slash and not end with one",
        );
        let ports = [self.server.http_listen_port, self.server.grpc_listen_port, self.memberlist.bind_port];
        let clash = (0..3).any(|i| (0..i).any(|j| ports[i] != 0 && ports[i] == ports[j]));
        check(!clash, "server.http_listen_port, server.grpc_listen_port and memberlist.bind_port must differ");
        let (admin_port, admin_address) = (self.server.admin_listen_port, &self.server.admin_listen_address);
        check(
            admin_port == 0 || !ports.contains(&admin_port),
            "server.admin_listen_port must differ from the other ports",
        );
        check(
            admin_address.is_empty() || (admin_port != 0 && admin_address.parse::<std::net::IpAddr>().is_ok()),
            "server.admin_listen_address must be an IP address, and needs server.admin_listen_port",
        );
        let otlp_port = self.server.otlp_listen_port;
        check(
            otlp_port == 0 || (otlp_port != admin_port && !ports.contains(&otlp_port)),
            "server.otlp_listen_port must differ from the other ports",
        );
        check(
            self.distributor.max_recv_msg_size.bytes() <= MESSAGE_BYTES_MAX as u64,
            &format!("distributor.max_recv_msg_size must be at most {}MB", MESSAGE_BYTES_MAX >> 20),
        );

        check(matches!(self.common.replication_factor, 1 | 3 | 5), "common.replication_factor must be 1, 3 or 5");
        let memory = self.common.memory_limit.bytes();
        check(memory == 0 || memory >= MEMORY_BYTES_MIN, "common.memory_limit must be at least 128MB, or 0");
        let ring = &self.common.ring;
        check(!ring.heartbeat_timeout.is_zero(), "common.ring.heartbeat_timeout must be greater than 0");
        check(
            !ring.zone_awareness_enabled
                || !self.roles().contains(&Role::Ingester)
                || !self.ingester.lifecycler.availability_zone.is_empty(),
            "ingester.lifecycler.availability_zone must be set while common.ring.zone_awareness_enabled is true",
        );

        check(
            (MEMTABLE_BYTES_MIN..=MEMTABLE_BYTES_MAX).contains(&self.ingester.memtable_size.bytes()),
            "ingester.memtable_size must be between 64KB and 128MB",
        );
        check(!self.ingester.memtable_age.is_zero(), "ingester.memtable_age must be greater than 0");
        let threshold = self.ingester.wal.disk_full_threshold;
        check(threshold > 0.0 && threshold <= 1.0, "ingester.wal.disk_full_threshold must be between 0 and 1");
        check(self.querier.max_concurrent > 0, "querier.max_concurrent must be greater than 0");
        check(
            is_proxy_url(&self.frontend.tail_proxy_url),
            "frontend.tail_proxy_url must be of the form http://host:port",
        );
        check(!self.compactor.compaction_interval.is_zero(), "compactor.compaction_interval must be greater than 0");
        check(
            self.compactor.segment_format <= SegmentFormat::NEWEST as u32,
            "compactor.segment_format must be 2, or 0 for the newest",
        );
        let disk_percent = self.compactor.retention_disk_percent;
        check(disk_percent < 100, "compactor.retention_disk_percent must be less than 100");
        check(
            disk_percent == 0 || matches!(self.storage_config.backend, Backend::Filesystem | Backend::Auto),
            "compactor.retention_disk_percent needs a filesystem store; for a bucket, set limits_config.retention_size",
        );
        self.validate_ruler(&mut check);
        self.validate_auth(&mut check);
        self.validate_hosts(&mut check);
        self.validate_tls(&mut check);
        self.validate_syslog(&mut check);
        self.validate_kafka(&mut check);
        self.validate_kvstore(&mut check);
        self.validate_memcached(&mut check);

        match self.storage_config.backend {
            Backend::S3 => self.storage_config.s3.problems().iter().for_each(|text| check(false, text)),
            Backend::Gcs => self.storage_config.gcs.problems().iter().for_each(|text| check(false, text)),
            Backend::Azure => self.storage_config.azure.problems().iter().for_each(|text| check(false, text)),
            Backend::Auto | Backend::Filesystem | Backend::InMemory => {}
        }

        let redis = &self.cache.redis;
        check(
            redis.master_name.is_empty() || !redis.endpoint.is_empty(),
            "cache.redis.endpoint must name the Sentinels while cache.redis.master_name is set",
        );
        check(
            !redis.endpoint.iter().any(|endpoint| endpoint.contains("://")),
            "cache.redis.endpoint must be host:port without a scheme, see cache.redis.tls_enabled",
        );
        check(
            redis.tls_enabled || redis.tls_ca_path.as_os_str().is_empty(),
            "cache.redis.tls_enabled must be true for cache.redis.tls_ca_path to be used",
        );
        let limits = limits_problems(&self.limits_config).into_iter().chain(rule_problems(&self.limits_config));
        problems.extend(limits.map(|text| Problem::new("", format!("limits_config.{text}"))));
        problems
    }

    fn validate_ruler(&self, check: &mut impl FnMut(bool, &str)) {
        let ruler = &self.ruler;
        check(!ruler.evaluation_interval.is_zero(), "ruler.evaluation_interval must be greater than 0");
        let roles = self.roles();
        check(
            !roles.contains(&Role::Ruler)
                || roles.contains(&Role::QueryFrontend)
                || !ruler.evaluation.query_frontend.address.is_empty(),
            "ruler.evaluation.query_frontend.address must be set for a ruler without a query frontend in its process",
        );
        let frontend = &ruler.evaluation.query_frontend.address;
        check(
            !frontend.contains("://") || is_url(frontend),
            "ruler.evaluation.query_frontend.address must be host:port of the frontends' HTTP port, or a URL",
        );
        let targets = &ruler.remote_write.clients;
        check(
            !ruler.remote_write.enabled || !targets.is_empty(),
            "ruler.remote_write.clients must name a receiver while ruler.remote_write.enabled is true",
        );
        for (name, target) in targets {
            check(is_url(&target.url), &format!("ruler.remote_write.clients.{name}.url must be a URL"));
        }
        check(
            !ruler.alertmanager.has_foreign_server_name(),
            "ruler.alertmanager_client: tls_server_name must be the host of ruler.alertmanager_url",
        );
        let webhook = &ruler.alertmanager.webhook_url;
        check(webhook.is_empty() || is_url(webhook.reveal()), "ruler.webhook_url must begin with http:// or https://");
        for (name, value) in &ruler.alertmanager.webhook_headers {
            check(
                is_header(name, value.reveal()),
                &format!("ruler.webhook_headers: '{name}' has an invalid HTTP header name or value"),
            );
        }
        check(
            is_proxy_url(&ruler.search_page_url),
            "ruler.search_page_url must be of the form https://host/path, without a password or parameters",
        );
        for url in ruler.alertmanager.alertmanager_url.split(',').map(str::trim).filter(|url| !url.is_empty()) {
            check(is_url(url), &format!("ruler.alertmanager_url: '{url}' is not of the form http://host:port"));
        }
    }
}

/// All problems in a set of limits, except in its ingestion rules. Each message starts with the key.
pub(crate) fn limits_problems(limits: &Limits) -> Vec<String> {
    let mut problems = limits.problems();
    problems.extend(Retention::new(limits).err().map(|error| error.to_string()));
    problems
}

/// All problems in the ingestion rules. Each message starts with the key.
pub(crate) fn rule_problems(limits: &Limits) -> Vec<String> {
    Rules::compile(&limits.ingestion_rules).err().unwrap_or_default()
}

/// Whether `url` has an HTTP or HTTPS scheme and a host.
fn is_url(url: &str) -> bool {
    let rest = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"));
    rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with('/') && rest.bytes().all(|b| b.is_ascii_graphic()))
}

fn is_header(name: &str, value: &str) -> bool {
    let is_token = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte);
    !name.is_empty() && name.bytes().all(is_token) && !value.contains(char::is_control)
}

/// Whether `url` is empty, or an HTTP URL to which a path and a query can be appended.
fn is_proxy_url(url: &str) -> bool {
    let host = url
        .strip_prefix("http://")
        .or_else(|| url.strip_prefix("https://"))
        .map(|rest| rest.split('/').next().unwrap_or(""));
    let clean = url.bytes().all(|b| b.is_ascii_graphic() && !matches!(b, b'?' | b'#' | b'@'));
    url.is_empty() || (clean && host.is_some_and(|host| !host.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::is_proxy_url;

    #[test]
    fn proxy_urls() {
        for (url, good) in [
            ("", true),
            ("http://querier:3100", true),
            ("http://[::1]:3100/prefix/", true),
            ("querier:3100", false),
            ("https://querier:3100", true),
            ("http://", false),
            ("http:///path", false),
            ("http://querier:3100?x=1", false),
            ("http://que rier", false),
        ] {
            assert_eq!(is_proxy_url(url), good, "{url}");
        }
    }
}
