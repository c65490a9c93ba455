//! The number of processes per service, and their settings.

use std::{net::Ipv4Addr, path::Path};

use super::{Cluster, Ports, Secrets, Service, workspace_root};

/// The shape of a cluster.
#[derive(Clone, Debug)]
pub struct Topology {
    /// If true, one process for each replica runs all roles, and the numbers of processes below do not apply.
    pub all_in_one: bool,
    /// Distributors.
    pub distributors: usize,
    /// Ingesters.
    pub ingesters: usize,
    /// Queriers.
    pub queriers: usize,
    /// Rulers.
    pub rulers: usize,
    /// Number of replicas of each stream.
    pub replication_factor: usize,
    /// Number of zones, or 0 for none. Ingesters are assigned round-robin, and a stream's replicas are in distinct
    /// zones.
    pub zones: usize,
    /// If set, each ingester gets its own volume of this size, which [`super::Process::fill_disk`] fills.
    pub volume_bytes: Option<u64>,
    /// Whether to start Redis.
    pub redis: bool,
    /// Whether processes get their own process groups, so that Ctrl-C reaches only the parent, which stops them in
    /// order. Leave this off otherwise, so that they exit with their parent.
    pub own_groups: bool,
    /// Enables TLS on every port and call, gossip encryption and authentication. See [`super::Secrets`].
    pub closed: bool,
    /// Settings that override all others, by configuration path, such as `("ingester.memtable_age", "1s")`.
    pub settings: Vec<(String, String)>,
}

impl Topology {
    /// The dev cluster: two distributors, three ingesters with replication factor 3, and two queriers.
    pub fn laptop() -> Self {
        let redis = super::Redis::is_installed();
        Self {
            all_in_one: false,
            distributors: 2,
            ingesters: 3,
            queriers: 2,
            rulers: 1,
            replication_factor: 3,
            zones: 0,
            volume_bytes: None,
            redis,
            own_groups: false,
            closed: false,
            settings: vec![
                // This gives a heartbeat every second, so that joins and failures are detected quickly.
                ("common.ring.heartbeat_timeout".to_owned(), "12s".to_owned()),
                (
                    "runtime_config.file".to_owned(),
                    workspace_root().join("config/overrides.yaml").display().to_string(),
                ),
            ],
        }
    }

    /// Like [`Topology::laptop`], with short timers, so that flushes, folds and failure detection take seconds.
    pub fn quick() -> Self {
        let settings = [
            // Longer than a scheduling stall on a busy machine. This gives two heartbeats a second.
            ("common.ring.heartbeat_timeout", "5s"),
            ("ingester.memtable_age", "1s"),
            ("compactor.compaction_interval", "1s"),
            // Tests must not depend on how full the host's disk is.
            ("ingester.wal.disk_full_threshold", "1"),
        ];
        settings.into_iter().fold(Self::laptop(), |topology, (path, value)| topology.with(path, value))
    }

    /// One process with all roles, on the object store of a cluster and without Redis.
    pub fn single_process() -> Self {
        let single = Self { all_in_one: true, replication_factor: 1, redis: false, ..Self::laptop() };
        let addresses_of_others = ["memberlist.join_members", "ruler.evaluation.query_frontend.address"];
        addresses_of_others.into_iter().fold(single, |topology, path| topology.with(path, ""))
    }

    /// Adds a setting.
    pub fn with(mut self, path: &str, value: &str) -> Self {
        self.settings.push((path.to_owned(), value.to_owned()));
        self
    }

    /// Number of processes, excluding the object store and Redis.
    pub fn processes(&self) -> usize {
        Service::of_topologies().map(|service| self.count(service)).sum()
    }

    pub(super) fn count(&self, service: Service) -> usize {
        match service {
            Service::AllInOne => usize::from(self.all_in_one) * self.replication_factor,
            _ if self.all_in_one => 0,
            Service::Distributor => self.distributors,
            Service::Ingester => self.ingesters,
            Service::Querier => self.queriers,
            Service::Ruler => self.rulers,
            _ => 1,
        }
    }

    /// Returns the arguments of one process: `config/cluster.yaml` and the per-process settings.
    pub(super) fn arguments(&self, cluster: &Cluster, name: &str, address: Ipv4Addr, folder: &Path) -> Vec<String> {
        let config = workspace_root().join("config/cluster.yaml");
        let Ports { http, grpc, gossip, .. } = cluster.ports;
        let scheme = cluster.access().scheme();
        let querier =
            cluster.addresses(Service::Querier).first().map_or_else(String::new, |a| format!("{scheme}://{a}:{http}"));
        let frontend = cluster.addresses(Service::QueryFrontend).first().copied().unwrap_or(address);
        let redis = cluster.redis_address().map_or_else(String::new, |a| a.to_string());
        let mut settings = vec![
            ("server.http_listen_address".to_owned(), address.to_string()),
            ("server.http_listen_port".to_owned(), http.to_string()),
            ("server.grpc_listen_port".to_owned(), grpc.to_string()),
            ("memberlist.bind_port".to_owned(), gossip.to_string()),
            ("common.instance_addr".to_owned(), address.to_string()),
            ("common.path_prefix".to_owned(), folder.join("data").display().to_string()),
            ("common.replication_factor".to_owned(), self.replication_factor.to_string()),
            ("common.ring.instance_id".to_owned(), name.to_owned()),
            ("memberlist.join_members".to_owned(), cluster.seeds(address).map(|a| format!("{a}:{gossip}")).join(",")),
            ("storage_config.s3.endpoint".to_owned(), format!("http://{}", cluster.s3_address())),
            ("storage_config.s3.access_key_id".to_owned(), crate::s3::ACCESS_KEY_ID.to_owned()),
            ("storage_config.s3.secret_access_key".to_owned(), crate::s3::SECRET_ACCESS_KEY.to_owned()),
            ("frontend.tail_proxy_url".to_owned(), querier),
            ("cache.redis.endpoint".to_owned(), redis),
            ("ruler.evaluation.query_frontend.address".to_owned(), format!("{frontend}:{http}")),
        ];
        if self.zones > 0 {
            settings.push(("common.ring.zone_awareness_enabled".to_owned(), "true".to_owned()));
            let number = name.rsplit('-').next().and_then(|n| n.parse::<usize>().ok()).unwrap_or(0);
            let zone = format!("zone-{}", number % self.zones);
            settings.push(("ingester.lifecycler.availability_zone".to_owned(), zone));
        }
        settings.extend(cluster.secrets().into_iter().flat_map(Secrets::settings));
        for (path, value) in &self.settings {
            // Repeating the flag of a list appends to it, so an empty value could not clear it.
            settings.retain(|(other, _)| other != path || !value.is_empty());
            settings.push((path.clone(), value.clone()));
        }
        let mut arguments = vec![format!("-config.file={}", config.display()), "-config.expand-env".to_owned()];
        arguments.extend(settings.into_iter().map(|(path, value)| format!("-{path}={value}")));
        arguments
    }
}
