//! Chooses a cluster's ports: the defaults, unless another server has bound them on all addresses.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use anyhow::{Context, Result};

use super::network::own_address;

/// Number of ports tried from the default upwards, small enough that the ranges do not overlap.
const TRIES: u16 = 50;

/// Ports shared by all processes, which differ only in address.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ports {
    pub(super) http: u16,
    pub(super) grpc: u16,
    pub(super) gossip: u16,
    pub(super) s3: u16,
    pub(super) redis: u16,
}

impl Ports {
    /// Finds free ports by binding them on `spare`, an address that no process uses.
    pub(super) fn find(spare: Ipv4Addr) -> Result<Self> {
        let [http, grpc, gossip, s3, redis] = [3100, 9095, 7946, 9000, 6379].map(|usual| free(spare, usual));
        Ok(Self { http: http?, grpc: grpc?, gossip: gossip?, s3: s3?, redis: redis? })
    }
}

/// Returns a new loopback address outside all clusters, with a free port from `usual` on.
pub fn own_socket(usual: u16) -> Result<SocketAddr> {
    let address = own_address();
    Ok((address, free(address, usual)?).into())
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
        assert!(free(own_address(), taken)? > taken);
        Ok(())
    }
}
