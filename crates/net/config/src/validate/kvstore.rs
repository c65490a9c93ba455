//! Validation of the `kvstore` settings, and the choice between gossip and the stores.
//!
//! With members to join, gossip overrides any single store, as in Loki. A mistake in `kvstore` is then only a warning.

use crate::{BackendTlsConfig, Config, KvStoreConfig, RingStore};

const BLOCK: &str = "common.ring.kvstore";

impl Config {
    /// Returns whether this process takes part in gossip.
    pub fn gossips(&self) -> bool {
        self.memberlist.join_members.iter().any(|member| !member.is_empty())
    }

    /// The external stores through which this process exchanges the ring.
    pub fn ring_stores(&self) -> Vec<RingStore> {
        let kvstore = &self.common.ring.kvstore;
        let is_used = !self.gossips() || (kvstore.store == "multi" && self.kvstore_problems().is_empty());
        if is_used { kvstore.selected() } else { Vec::new() }
    }

    pub(super) fn validate_kvstore(&self, check: &mut impl FnMut(bool, &str)) {
        if !self.gossips() {
            self.kvstore_problems().iter().for_each(|text| check(false, text));
        }
    }

    /// Warnings about a change-over that cannot take place.
    pub(crate) fn kvstore_hints(&self) -> Vec<String> {
        if !self.gossips() || self.common.ring.kvstore.store != "multi" {
            return Vec::new();
        }
        self.kvstore_problems().into_iter().map(|text| format!("{text}; only gossip is used")).collect()
    }

    fn kvstore_problems(&self) -> Vec<String> {
        let kvstore = &self.common.ring.kvstore;
        let mut problems = Vec::from_iter(self.selection_problem());
        let stores = kvstore.selected();
        if stores.contains(&RingStore::Consul) && !is_server(&kvstore.consul.host) {
            problems.push(format!("{BLOCK}.consul.host must be host:port, or a URL without a login or a path"));
        }
        if stores.contains(&RingStore::Etcd) {
            let etcd = &kvstore.etcd;
            if etcd.endpoints.is_empty() || !etcd.endpoints.iter().all(|endpoint| is_server(endpoint)) {
                problems.push(format!("{BLOCK}.etcd.endpoints must list host:port, or URLs without a login or a path"));
            }
            if etcd.username.is_empty() != etcd.password.is_empty() {
                problems.push(format!("{BLOCK}.etcd.username and {BLOCK}.etcd.password must be set together"));
            }
            let tls = BackendTlsConfig { tls_enabled: etcd.uses_tls(), ..etcd.tls.clone() };
            problems.extend(tls.problem(&format!("{BLOCK}.etcd")));
        }
        problems
    }

    /// The problem with `store` and `multi`, if any.
    fn selection_problem(&self) -> Option<String> {
        let kvstore = &self.common.ring.kvstore;
        let text = match (kvstore.store.as_str(), kvstore.selected().len()) {
            ("multi", 2) if self.gossips() => "multi must name memberlist while memberlist.join_members is set",
            ("multi", 2) => return None,
            ("multi", 1) if kvstore.names().contains(&"memberlist") => match self.gossips() {
                true => return None,
                false => "multi names memberlist, which needs memberlist.join_members",
            },
            ("multi", _) => "multi.primary and secondary must be two of memberlist, consul and etcd",
            (store, 0) if !KvStoreConfig::NO_STORE.contains(&store) => {
                "store must be consul, etcd, multi, memberlist or inmemory"
            }
            _ => return None,
        };
        Some(format!("{BLOCK}.{text}"))
    }
}

/// Returns whether `text` is `host` or `host:port`, with an optional HTTP scheme.
fn is_server(text: &str) -> bool {
    let rest = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://")).unwrap_or(text);
    super::memcached::is_host_and_port(rest.strip_suffix('/').unwrap_or(rest))
}

#[cfg(test)]
mod tests {
    use crate::{
        RingStore::{Consul, Etcd},
        load_tests::load,
    };

    const JOIN: &str = "-memberlist.join=a";

    fn file(kvstore: &str) -> String {
        format!("common:\n  ring:\n    kvstore: {{{kvstore}}}\n")
    }

    #[test]
    fn stores_are_used_unless_gossip_or_a_local_ring_overrides_them() {
        let multi =
            |a, b| file(&format!("store: multi, multi: {{primary: {a}, secondary: {b}}}, etcd: {{endpoints: e}}"));
        let ingester = |store| format!("ingester: {{lifecycler: {{ring: {{kvstore: {{store: {store}}}}}}}}}");
        // (flags, file, stores, whether the process is standalone, warning)
        for (flags, file, stores, is_standalone, warning) in [
            ("", file("store: consul"), &[Consul][..], false, ""),
            ("", file("store: etcd, etcd: {endpoints: ['https://e:2379/', '[::1]:2379']}"), &[Etcd], false, ""),
            ("", ingester("consul"), &[Consul], false, ""),
            ("-ring.store=etcd -etcd.endpoints=e:2379", String::new(), &[Etcd], false, ""),
            ("", multi("etcd", "consul"), &[Consul, Etcd], false, ""),
            (JOIN, multi("memberlist", "etcd"), &[Etcd], false, ""),
            (JOIN, multi("consul", "memberlist"), &[Consul], false, "etcd has no effect"),
            (JOIN, file("store: consul"), &[], false, "store has no effect while memberlist.join_members is set"),
            (JOIN, file("store: etcd"), &[], false, "store has no effect while memberlist.join_members is set"),
            (JOIN, file("store: zookeeper"), &[], false, ""),
            (JOIN, file("store: multi"), &[], false, "must be two of memberlist, consul and etcd; only gossip is used"),
            (JOIN, multi("consul", "etcd"), &[], false, "must name memberlist"),
            ("", file("store: memberlist"), &[], true, ""),
            ("", file("store: inmemory") + &ingester("consul"), &[], true, "line 3: common.ring.kvstore.store"),
            ("", file("store: consul") + &ingester("inmemory"), &[], true, ""),
            ("", file("store: consul, consul: {hots: c, watch_rate_limit: 1}"), &[Consul], false, "consul.hots has no"),
        ] {
            let loaded = load(&format!("-config.file=c.yaml {flags}"), &file).unwrap_or_else(|e| panic!("{file}: {e}"));
            let (config, case) = (&loaded.config, format!("{flags} {file}: {:?}", loaded.warnings));
            assert_eq!((config.ring_stores().as_slice(), config.is_standalone()), (stores, is_standalone), "{case}");
            assert_eq!(config.common.replication_factor, if is_standalone { 1 } else { 3 }, "{case}");
            assert_eq!(loaded.warnings.len(), usize::from(!warning.is_empty()), "{case}");
            assert!(loaded.warnings.iter().all(|problem| problem.to_string().contains(warning)), "{case}");
        }
    }

    #[test]
    fn mistakes_name_their_setting() {
        for (kvstore, expect) in [
            ("store: zookeeper", "line 3: common.ring.kvstore.store must be consul, etcd"),
            ("store: etcd", "line 3: common.ring.kvstore.etcd.endpoints must list"),
            ("store: etcd, etcd: {endpoints: ['unix:///run/etcd']}", "etcd.endpoints must list"),
            ("store: etcd, etcd: {endpoints: [e], username: u}", "etcd.password must be set together"),
            ("store: etcd, etcd: {endpoints: ['https://e'], tls_cert_path: /c}", "tls_key_path must be set together"),
            ("store: consul, consul: {host: 'c:port'}", "consul.host must be host:port"),
            ("store: consul, consul: {host: 'http://c/v1'}", "consul.host must be host:port"),
            ("store: multi, multi: {primary: consul, secondary: consul}", "must be two of"),
            ("store: multi, multi: {primary: consul, secondary: memberlist}", "needs memberlist.join_members"),
        ] {
            let error = load("-config.file=c.yaml", &file(kvstore)).unwrap_err();
            assert!(error.contains(expect), "{kvstore}: {error}");
        }
    }
}
