//! Faults of the network around one of three zones. The other two stay connected, so a quorum exists.

use anyhow::Result;

use crate::{
    cluster::Cluster,
    disaster::{Disaster, Object},
    environment::{Environment, Role},
    fault::Fault,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    /// The zone keeps only its clients, the bucket and Alertmanager.
    CutOff,
    /// Its packets get out, and none gets in. So the others hear its heartbeats, but no call works.
    Deaf,
    /// It cannot open connections.
    NoWayOut,
    /// Nobody can connect to it.
    NoWayIn,
    /// It and one other zone lose each other. Gossip goes through the third.
    Partial,
    /// Its distributor loses the ingesters, its querier the index gateways, its scheduler the queriers, and its ruler the
    /// frontends. Gossip works.
    Firewall,
    /// Only its ruler reaches Alertmanager, and a flushed object is unreadable.
    LastRuler,
}

pub(crate) const SHAPES: [Shape; 7] =
    [Shape::CutOff, Shape::Deaf, Shape::NoWayOut, Shape::NoWayIn, Shape::Partial, Shape::Firewall, Shape::LastRuler];

#[derive(Debug)]
pub(crate) struct Partition {
    pub(crate) shape: Shape,
    pub(crate) zone: usize,
}

impl Partition {
    /// Consecutive seeds have all shapes.
    pub(crate) fn choose(seed: u64, environment: &Environment) -> Self {
        Self { shape: SHAPES[seed as usize % SHAPES.len()], zone: environment.below(environment.scenario.zones) }
    }

    pub(crate) fn begin(&self, cluster: &mut Cluster) -> Result<()> {
        tracing::info!(partition = ?self);
        if self.shape == Shape::LastRuler {
            Disaster::Unreadable(Object::Flushed).strike(cluster)?;
        }
        self.faults(cluster).into_iter().for_each(|fault| cluster.environment.begin(fault));
        Ok(())
    }

    pub(crate) fn end(&self, cluster: &Cluster) {
        tracing::info!("the partition ends");
        self.faults(cluster).into_iter().for_each(|fault| cluster.environment.end(fault));
    }

    fn faults(&self, cluster: &Cluster) -> Vec<Fault> {
        let own = self.zone;
        let others = [(own + 1) % 3, (own + 2) % 3];
        let roles = cluster.roles();
        let of_zone = |zone: usize| roles.iter().copied().filter(move |role| role.number() == zone);
        let calls = |from: usize, to: usize| {
            Vec::from_iter(
                of_zone(from).flat_map(|caller| of_zone(to).map(move |callee| Fault::NoCalls(caller, callee))),
            )
        };
        let packets = |from, to| [calls(from, to), calls(to, from), vec![Fault::NoGossip(from, to)]].concat();
        let link = |other| [packets(own, other), packets(other, own)].concat();
        match self.shape {
            Shape::CutOff => others.map(link).concat(),
            Shape::Deaf => others.map(|other| packets(other, own)).concat(),
            Shape::NoWayOut => others.map(|other| calls(own, other)).concat(),
            Shape::NoWayIn => others.map(|other| calls(other, own)).concat(),
            Shape::Partial => link(others[0]),
            Shape::Firewall => {
                let denied = |zone| {
                    [
                        Fault::NoCalls(Role::Distributor(own), Role::Ingester(zone)),
                        Fault::NoCalls(Role::Querier(own), Role::IndexGateway(zone)),
                        Fault::NoCalls(Role::Querier(zone), Role::Frontend(own)),
                        Fault::NoCalls(Role::Ruler(own), Role::Frontend(zone)),
                    ]
                };
                (0..3).flat_map(denied).collect()
            }
            Shape::LastRuler => others.map(|other| Fault::NoAlertmanager(Role::Ruler(other))).into(),
        }
    }
}
