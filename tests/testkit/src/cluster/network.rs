//! Loopback addresses that no other test uses, in this process or in another.

use std::{
    net::Ipv4Addr,
    ops::Range,
    os::{
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixDatagram},
    },
};

use parking_lot::Mutex;

/// The middle bytes of all networks: `127.100.0.x` to `127.249.255.x`.
const NUMBERS: Range<u16> = 100 << 8..250 << 8;

/// One socket for each network of this process. The kernel gives a socket's name to one owner at a time, and frees it
/// however the process ends.
static RESERVATIONS: Mutex<Vec<UnixDatagram>> = Mutex::new(Vec::new());

/// Hands out the loopback addresses `127.a.b.1` upwards.
#[derive(Debug)]
pub(super) struct Network {
    number: u16,
    taken: u8,
}

impl Network {
    /// Reserves a network until the process ends.
    pub(super) fn reserve() -> Self {
        // Processes begin far apart, so that a network is not reused while servers of its last owner are still exiting.
        let first = std::process::id() as usize * 61 % NUMBERS.len();
        let mut candidates = NUMBERS.cycle().skip(first).take(NUMBERS.len());
        let number = candidates.find(|number| try_reserve(*number).is_ok()).expect("a free loopback network");
        Self { number, taken: 0 }
    }

    /// Returns the next unused address.
    pub(super) fn take(&mut self) -> Ipv4Addr {
        self.taken += 1;
        self.address(self.taken)
    }

    /// The address that ends with `host`.
    pub(super) fn address(&self, host: u8) -> Ipv4Addr {
        let [high, low] = self.number.to_be_bytes();
        Ipv4Addr::new(127, high, low, host)
    }
}

fn try_reserve(number: u16) -> std::io::Result<()> {
    let name = SocketAddr::from_abstract_name(format!("skald-test-network-{number}"))?;
    let socket = UnixDatagram::bind_addr(&name)?;
    RESERVATIONS.lock().push(socket);
    Ok(())
}

/// Returns the first address of a new network, for a standalone server.
pub fn own_address() -> Ipv4Addr {
    Network::reserve().take()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_address_is_given_twice() {
        let addresses: BTreeSet<_> = (0..100).map(|_| own_address()).collect();
        assert_eq!(addresses.len(), 100);
    }
}
