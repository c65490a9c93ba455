//! Metrics of gossip and the rings, under Loki's names.
//!
//! The values are computed from the state at every scrape.

use crate::Gossip;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{counter::ConstCounter, family::Family, gauge::ConstGauge, gauge::Gauge},
    registry::Registry,
};
use skald_ring::{Health, RingConfig, State};

/// State label of members whose heartbeat has timed out, regardless of their state.
const UNHEALTHY: &str = "Unhealthy";

/// Adds the metrics of `gossip` and of the named rings to a registry.
pub fn register_metrics(registry: &mut Registry, gossip: &Gossip, rings: &[(&str, RingConfig)]) {
    let rings = rings.iter().map(|(name, config)| ((*name).to_owned(), *config)).collect();
    registry.register_collector(Box::new(RingCollector { gossip: gossip.clone(), rings }));
}

struct RingCollector {
    gossip: Gossip,
    rings: Vec<(String, RingConfig)>,
}

impl std::fmt::Debug for RingCollector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RingCollector").field("rings", &self.rings).finish_non_exhaustive()
    }
}

impl Collector for RingCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let members: Family<[(&str, String); 2], Gauge> = Family::default();
        let sick: Family<[(&str, String); 1], Gauge> = Family::default();
        let unhealthy: Family<[(&str, String); 2], Gauge> = Family::default();
        for (name, config) in &self.rings {
            let view = self.gossip.view(name, config);
            let gauge =
                |state: &str| members.get_or_create_owned(&[("name", name.clone()), ("state", state.to_owned())]);
            for state in [State::Active, State::Leaving, State::Pending, State::Joining] {
                gauge(state.name()).set(0);
            }
            gauge(UNHEALTHY).set(0);
            for member in view.members() {
                gauge(if member.healthy { member.instance.state.name() } else { UNHEALTHY }).inc();
                if !member.healthy {
                    unhealthy.get_or_create(&[("name", name.clone()), ("member", member.instance.id.clone())]).set(1);
                }
            }
            let sick_members = view.members().iter().filter(|it| it.healthy && it.instance.health == Health::Sick);
            sick.get_or_create(&[("name", name.clone())]).set(sick_members.count() as i64);
        }
        let help = "Members of a ring by state, Unhealthy once their heartbeat has timed out";
        members.encode(encoder.encode_descriptor("loki_ring_members", help, None, members.metric_type())?)?;
        let help = "Members of a ring that send heartbeats, but report that they cannot do their work";
        sick.encode(encoder.encode_descriptor("skald_ring_sick_members", help, None, sick.metric_type())?)?;
        let help = "1 for each member of a ring whose heartbeat has timed out";
        let name = "skald_ring_unhealthy_member";
        unhealthy.encode(encoder.encode_descriptor(name, help, None, unhealthy.metric_type())?)?;

        let peers = ConstGauge::new(self.gossip.peer_count() as i64);
        let help = "Processes that take part in gossip, this one included";
        let name = "loki_memberlist_client_cluster_members_count";
        peers.encode(encoder.encode_descriptor(name, help, None, peers.metric_type())?)?;

        let foreign = ConstCounter::new(self.gossip.foreign_messages());
        let help = "Gossip messages dropped because they came from a cluster with another bucket";
        foreign.encode(encoder.encode_descriptor(
            "skald_gossip_foreign_messages",
            help,
            None,
            foreign.metric_type(),
        )?)?;

        let restarts = ConstCounter::new(self.gossip.gossip_restarts());
        let help = "Restarts of gossip within the process, to drop dead members or after a panic";
        restarts.encode(encoder.encode_descriptor("skald_gossip_restarts", help, None, restarts.metric_type())?)?;

        let invalid = ConstCounter::new(self.gossip.invalid_messages());
        let help = "Gossip messages dropped because they could not be decoded";
        let name = "loki_memberlist_client_received_broadcasts_invalid";
        invalid.encode(encoder.encode_descriptor(name, help, None, invalid.metric_type())?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_ring::Instance;
    use std::sync::{
        Arc,
        atomic::{AtomicI64, Ordering::Relaxed},
    };

    #[test]
    fn members_are_counted_by_state() {
        let gossip = Gossip::in_process(skald_runtime::Clock::fixed(1_000_000_000_000));
        for (id, state) in [("a", State::Active), ("b", State::Active), ("c", State::Leaving), ("d", State::Left)] {
            let instance = Instance { state, health: Health::well_if(id < "c"), ..Instance::new("ingester", id, "") };
            gossip.update("ingester", instance).unwrap();
        }
        let mut registry = Registry::default();
        register_metrics(&mut registry, &gossip, &[("ingester", RingConfig::default())]);
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        for line in [
            "loki_ring_members{name=\"ingester\",state=\"ACTIVE\"} 2",
            "loki_ring_members{name=\"ingester\",state=\"LEAVING\"} 1",
            "loki_ring_members{name=\"ingester\",state=\"Unhealthy\"} 0",
            "skald_ring_sick_members{name=\"ingester\"} 1",
            "loki_memberlist_client_cluster_members_count 0",
            "loki_memberlist_client_received_broadcasts_invalid_total 0",
        ] {
            assert!(text.lines().any(|l| l == line), "{line} in\n{text}");
        }
    }

    #[test]
    fn unhealthy_members_are_named() {
        let seconds = Arc::new(AtomicI64::new(1000));
        let now = Arc::clone(&seconds);
        let gossip = Gossip::in_process(skald_runtime::Clock::new(move || now.load(Relaxed) * 1_000_000_000));
        let heartbeat = |id| {
            gossip.update("ingester", Instance { state: State::Active, ..Instance::new("ingester", id, "") }).unwrap();
        };
        heartbeat("silent");
        seconds.fetch_add(120, Relaxed);
        heartbeat("well");
        let mut registry = Registry::default();
        register_metrics(&mut registry, &gossip, &[("ingester", RingConfig::default())]);
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        let named = Vec::from_iter(text.lines().filter(|line| line.starts_with("skald_ring_unhealthy_member")));
        assert_eq!(named, [r#"skald_ring_unhealthy_member{name="ingester",member="silent"} 1"#]);
    }
}
