//! The ports of a cluster: the usual ones, unless a server of this machine has them on all its addresses.

use std::net::{Ipv4Addr, TcpListener};

use anyhow::{Context, Result};

/// Ports that are tried from the usual one upwards; too few for two kinds to meet.
const TRIES: u16 = 50;

/// The same for all processes, which differ by their addresses.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ports {
    pub(super) http: u16,
    pub(super) grpc: u16,
    pub(super) gossip: u16,
    pub(super) s3: u16,
    pub(super) redis: u16,
}

impl Ports {
    /// Tries them at `spare`, an address that no process will get.
    pub(super) fn find(spare: Ipv4Addr) -> Result<Self> {
        let [http, grpc, gossip, s3, redis] = [3100, 9095, 7946, 9000, 6379].map(|usual| free(spare, usual));
        Ok(Self { http: http?, grpc: grpc?, gossip: gossip?, s3: s3?, redis: redis? })
    }
}

fn free(address: Ipv4Addr, usual: u16) -> Result<u16> {
    let found = (usual..usual.saturating_add(TRIES)).find(|port| TcpListener::bind((address, *port)).is_ok());
    found.with_context(|| format!("no free port from {usual} on"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_that_is_taken_on_all_addresses_is_passed_over() -> Result<()> {
        let other = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))?;
        let taken = other.local_addr()?.port();
        assert!(free(crate::cluster::own_address(), taken)? > taken);
        Ok(())
    }
}
