//! Validation of the `memcached` settings.

use crate::{Config, MemcachedConfig};

/// Prefixes of addresses that stand for several servers.
const DISCOVERY: [&str; 3] = ["dns+", "dnssrv+", "dnssrvnoa+"];

impl Config {
    pub(super) fn validate_memcached(&self, check: &mut impl FnMut(bool, &str)) {
        for (block, memcached) in self.cache.memcached_blocks() {
            memcached.problems(block).iter().for_each(|text| check(false, text));
        }
    }
}

impl MemcachedConfig {
    /// All problems with these settings. `block` is their path.
    pub(crate) fn problems(&self, block: &str) -> Vec<String> {
        let is_valid = |address: &String| {
            is_host_and_port(DISCOVERY.iter().find_map(|prefix| address.strip_prefix(prefix)).unwrap_or(address))
        };
        let mut problems = Vec::from_iter(self.tls.problem(block));
        if !self.servers().iter().all(is_valid) {
            problems.push(match self.addresses.iter().all(String::is_empty) {
                true => format!("{block}.host and {block}.service must be parts of a DNS name"),
                false => format!("{block}.addresses must list host:port, dns+name:port, dnssrv+name or dnssrvnoa+name"),
            });
        }
        problems
    }
}

/// Returns whether `text` is a host name or an IP address, with an optional port. An IPv6 address must be in brackets.
pub(super) fn is_host_and_port(text: &str) -> bool {
    let host = match text.rsplit_once(':') {
        Some((host, port)) if port.parse().is_ok_and(|port: u16| port > 0) => host,
        _ => text,
    };
    match host.strip_circumfix('[', ']') {
        Some(ip) => ip.parse::<std::net::Ipv6Addr>().is_ok(),
        None => !host.is_empty() && host.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._".contains(&b)),
    }
}

#[cfg(test)]
mod tests {
    use crate::load_tests::load;

    /// The caches as Loki's chart renders them.
    const CHART: &str = "
chunk_store_config:
  chunk_cache_config:
    background: {writeback_buffer: 500000, writeback_goroutines: 1, writeback_size_limit: 500MB}
    default_validity: 0s
    memcached: {batch_size: 4, parallelism: 5}
    memcached_client: {addresses: dnssrvnoa+_client._tcp.chunks.svc, consistent_hash: true, max_idle_conns: 72}
query_range:
  cache_results: true
  results_cache:
    cache:
      default_validity: 12h
      memcached_client: {addresses: dnssrvnoa+_client._tcp.results.svc, timeout: 500ms, update_interval: 1m}
";

    #[test]
    fn lokis_keys_and_flags_name_the_servers() {
        let chunks =
            |keys: &str| format!("chunk_store_config: {{chunk_cache_config: {{memcached_client: {{{keys}}}}}}}");
        // (flags, file, servers, servers for results, warning)
        for (flags, file, servers, for_results, warning) in [
            ("", CHART.to_owned(), "dnssrvnoa+_client._tcp.chunks.svc", "dnssrvnoa+_client._tcp.results.svc", ""),
            ("", "cache: {memcached: {addresses: ['a:1', '[::1]']}}".to_owned(), "a:1 [::1]", "", ""),
            (
                "",
                chunks("addresses: 'dns+a:1,b:2', host: ignored, max_item_size: 1048576"),
                "dns+a:1 b:2",
                "",
                "host has no effect",
            ),
            ("", chunks("host: m.svc, service: client"), "dnssrvnoa+_client._tcp.m.svc", "", ""),
            ("", chunks("host: '', addresses: '', service: memcached, max_item_size: 0"), "", "", ""),
            ("-store.chunks-cache.memcached.hostname=m", String::new(), "dnssrvnoa+_memcached._tcp.m", "", ""),
            (
                "-frontend.memcached.addresses=r:1 -frontend.memcached.batchsize=4 -querier.cache-results=false",
                String::new(),
                "",
                "r:1",
                "cache_results is false",
            ),
            ("", chunks("addresses: '${MEMCACHED}'"), "", "", "line 1: cache.memcached.addresses must list"),
            ("", chunks("addresses: a, tls_insecure_skip_verify: true"), "a", "", "always verified"),
        ] {
            let loaded = load(&format!("-config.file=c.yaml {flags}"), &file).unwrap_or_else(|e| panic!("{file}: {e}"));
            let (cache, case) = (&loaded.config.cache, format!("{flags} {file}: {:?}", loaded.warnings));
            assert_eq!(cache.memcached.servers().join(" "), servers, "{case}");
            assert_eq!(cache.results_memcached.servers().join(" "), for_results, "{case}");
            assert_eq!(loaded.warnings.len(), usize::from(!warning.is_empty()), "{case}");
            assert!(loaded.warnings.iter().all(|problem| problem.to_string().contains(warning)), "{case}");
        }
    }

    #[test]
    fn mistakes_name_their_setting() {
        for (cache, expect) in [
            ("memcached: {addresses: 'memcached://m:11211'}", "line 1: cache.memcached.addresses must list"),
            ("results_memcached: {addresses: 'dns+m:0'}", "cache.results_memcached.addresses must list"),
            ("memcached: {host: 'm n'}", "cache.memcached.host and"),
            ("memcached: {host: m, tls_enabled: true, tls_key_path: /k}", "must be set together"),
            ("memcached: {max_item_size: big}", "cache.memcached.max_item_size"),
        ] {
            let error = load("-config.file=c.yaml", &format!("cache: {{{cache}}}")).unwrap_err();
            assert!(error.contains(expect), "{cache}: {error}");
        }
    }
}
