//! Listen addresses and advertised addresses of this process.
//!
//! [`Machine::inspect`] reads the network interfaces. The choice of addresses is a pure function of its result and
//! the configuration.

mod listen;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use skald_config::Config;

/// Off-link addresses for finding the default route. Connecting a UDP socket selects a route without sending anything.
const OFF_LINK: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1))];

/// One IP address for each port of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Addresses {
    /// Address of the HTTP port.
    pub http: IpAddr,
    /// Address of the gRPC port.
    pub grpc: IpAddr,
    /// Address of the gossip port.
    pub gossip: IpAddr,
}

impl Addresses {
    /// Returns the addresses to listen on, and a warning for each configured address that is ignored.
    ///
    /// # Errors
    /// If `server.http_listen_address`, or `common.instance_addr` in a cluster, is not an IP address. The message names
    /// the key.
    pub fn listening(config: &Config) -> Result<(Self, Vec<String>), String> {
        listen::choose(config, &Machine::inspect(), |ip| UdpSocket::bind((ip, 0)).is_ok())
    }

    /// Returns the addresses to advertise for these listen addresses. `toward_peers` is the local address of the route
    /// to a peer.
    ///
    /// # Errors
    /// If `common.instance_addr` is not an IP address in a cluster. The message names the key.
    pub fn advertised(self, config: &Config, toward_peers: Option<IpAddr>) -> Result<Self, String> {
        let machine = Machine::inspect();
        let advertise = |listen: IpAddr| {
            // For a port that listens on all interfaces, the configured HTTP address is the best guess.
            let listen = if listen.is_unspecified() && is_usable(self.http) { self.http } else { listen };
            advertised(config, listen, toward_peers, &machine)
        };
        let addresses =
            Self { http: advertise(self.http)?, grpc: advertise(self.grpc)?, gossip: advertise(self.gossip)? };
        let names = &config.common.instance_interface_names;
        let has_no_match = !names.is_empty() && !machine.addresses_of(names).any(is_usable);
        if has_no_match && config.common.instance_addr.is_empty() && !config.is_standalone() {
            let (names, address) = (names.join(","), addresses.grpc);
            tracing::warn!(
                names, %address,
                "no interface of common.instance_interface_names has a usable address; advertising this address \
                 instead: set common.instance_addr if it is wrong"
            );
        }
        Ok(addresses)
    }
}

/// The network interfaces and routes of a machine.
#[derive(Debug, Default)]
struct Machine {
    /// Names and addresses of the interfaces that are up.
    interfaces: Vec<(String, Vec<IpAddr>)>,
    /// Local addresses of the default routes, if any.
    routes: Vec<IpAddr>,
}

impl Machine {
    fn inspect() -> Self {
        let interfaces = getifs::interfaces().unwrap_or_default();
        let interfaces = interfaces.iter().filter(|interface| interface.flags().contains(getifs::Flags::UP));
        let interfaces = interfaces.map(|interface| {
            let addresses = interface.addrs().unwrap_or_default();
            (interface.name().to_string(), addresses.iter().map(getifs::IfNet::addr).collect())
        });
        Self { interfaces: interfaces.collect(), routes: OFF_LINK.into_iter().filter_map(route_source).collect() }
    }

    fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.interfaces.iter().flat_map(|(_, addresses)| addresses.iter().copied())
    }

    /// Addresses of the named interfaces, in the order of `names`.
    fn addresses_of(&self, names: &[String]) -> impl Iterator<Item = IpAddr> {
        let named = names.iter().filter_map(|name| self.interfaces.iter().find(|(own, _)| own == name));
        named.flat_map(|(_, addresses)| addresses.iter().copied())
    }
}

/// The local address of the route to `peer`.
fn route_source(peer: IpAddr) -> Option<IpAddr> {
    let unspecified: IpAddr = if peer.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((unspecified, 0)).ok()?;
    socket.connect(SocketAddr::new(peer, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// The wildcard address. It is IPv6 only if the cluster needs that, because some kernels lack IPv6.
fn wildcard(config: &Config, machine: &Machine) -> IpAddr {
    let is_v6 = |member: &String| {
        let ip = member.parse::<SocketAddr>().map(|addr| addr.ip()).or_else(|_| member.parse());
        ip.is_ok_and(|ip| ip.is_ipv6())
    };
    let has_v6 = machine.addresses().any(|ip| ip.is_ipv6() && is_usable(ip));
    let only_v6 = has_v6 && !machine.addresses().any(|ip| ip.is_ipv4() && !ip.is_loopback());
    let needs_v6 = parse("", &config.common.instance_addr).is_ok_and(|ip| ip.is_ipv6())
        || (config.common.instance_enable_ipv6 && has_v6)
        || config.memberlist.join_members.iter().any(is_v6);
    if needs_v6 || only_v6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() }
}

/// Chooses the address to advertise. The order of preference is: the configured address, a specific listen address,
/// the named interfaces, the route to the peers, the default routes, any interface, loopback.
fn advertised(
    config: &Config,
    listen: IpAddr,
    toward_peers: Option<IpAddr>,
    machine: &Machine,
) -> Result<IpAddr, String> {
    let common = &config.common;
    // Its ruler calls a standalone process, which answers at no other address.
    if config.is_standalone() && listen.is_loopback() {
        return Ok(listen);
    }
    if let Some(ip) = instance_addr(config)? {
        return Ok(ip);
    }
    if !listen.is_unspecified() {
        return Ok(listen);
    }
    let is_reachable = |ip: &IpAddr| (ip.is_ipv4() || listen.is_ipv6()) && is_usable(*ip);
    // `false` sorts first, and the first candidate wins a tie.
    let best = |candidates: &mut dyn Iterator<Item = IpAddr>| {
        candidates
            .filter(is_reachable)
            .min_by_key(|ip| (is_link_local(*ip), ip.is_ipv6() != common.instance_enable_ipv6))
    };
    let found = best(&mut machine.addresses_of(&common.instance_interface_names))
        .or_else(|| best(&mut toward_peers.into_iter()))
        .or_else(|| best(&mut machine.routes.iter().copied()))
        .or_else(|| best(&mut machine.addresses()));
    Ok(found.unwrap_or(if listen.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() }))
}

/// Returns `common.instance_addr`, if it is set. Loki also accepts a host name. Nobody calls a standalone process by this
/// address, so there a name is ignored.
fn instance_addr(config: &Config) -> Result<Option<IpAddr>, String> {
    let text = &config.common.instance_addr;
    match parse("common.instance_addr", text) {
        Err(_) if text.is_empty() || config.is_standalone() => Ok(None),
        parsed => parsed.map(Some).map_err(|error| format!("{error}: set one, or leave it out to have it detected")),
    }
}

/// Whether another machine can reach the address. A link-local IPv6 address would also need the interface's name.
fn is_usable(ip: IpAddr) -> bool {
    let is_local = ip.is_loopback() || ip.is_unspecified() || (ip.is_ipv6() && is_link_local(ip));
    !is_local
}

fn is_link_local(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    }
}

/// Parses an IP address. An IPv6 address may be in brackets, as in URLs.
fn parse(key: &str, text: &str) -> Result<IpAddr, String> {
    let bare = text.strip_circumfix('[', ']').unwrap_or(text);
    match bare {
        "localhost" => Ok(Ipv4Addr::LOCALHOST.into()),
        bare => bare.parse().map_err(|_| format!("{key} '{text}' is not an IP address")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(interfaces: &[(&str, &[&str])], routes: &[&str]) -> Machine {
        let parsed = |texts: &[&str]| texts.iter().map(|text| text.parse().unwrap()).collect();
        Machine {
            interfaces: interfaces.iter().map(|(name, addresses)| ((*name).to_owned(), parsed(addresses))).collect(),
            routes: parsed(routes),
        }
    }

    const LO: (&str, &[&str]) = ("lo", &["127.0.0.1", "::1"]);

    #[test]
    fn wildcard_is_ipv6_only_when_needed() {
        let both = machine(&[LO, ("eth0", &["10.0.0.2", "fd00::2", "fe80::2"])], &[]);
        let v4 = machine(&[LO, ("eth0", &["10.0.0.2", "fe80::2"])], &[]);
        let v6 = machine(&[LO, ("eth0", &["fd00::2", "fe80::2"])], &[]);
        for (machine, instance, enable_ipv6, join, expect) in [
            (&both, "", false, "", "0.0.0.0"),
            (&both, "10.1.2.3", false, "", "0.0.0.0"),
            (&both, "fd00::7", false, "", "::"),
            (&both, "[fd00::7]", false, "", "::"),
            (&both, "", true, "", "::"),
            (&both, "", false, "[fd00::7]:7946", "::"),
            (&both, "", false, "fd00::7", "::"),
            (&both, "", false, "10.0.0.7:7946", "0.0.0.0"),
            (&v4, "", true, "", "0.0.0.0"),
            (&v6, "", false, "", "::"),
            (&machine(&[LO], &[]), "", false, "", "0.0.0.0"),
        ] {
            let mut config = Config::default();
            config.common.instance_addr = instance.to_owned();
            config.common.instance_enable_ipv6 = enable_ipv6;
            config.memberlist.join_members = vec![join.to_owned()];
            assert_eq!(wildcard(&config, machine).to_string(), expect, "{instance} {enable_ipv6} {join}");
        }
    }

    #[test]
    fn advertised_address_is_detected() {
        let usual = machine(&[LO, ("eth0", &["10.0.0.2", "fd00::2"]), ("eth1", &["10.9.0.2"])], &["10.0.0.2"]);
        let islands = machine(&[LO, ("usb0", &["169.254.3.4"]), ("eth0", &["fe80::2", "10.0.0.2"])], &[]);
        let v6 = machine(&[LO, ("eth0", &["fe80::2", "fd00::2"])], &[]);
        for (machine, names, enable_ipv6, peers, expect) in [
            (&usual, "", false, None, "10.0.0.2"),
            (&usual, "", true, None, "10.0.0.2"),
            (&usual, "", false, Some("10.9.0.2"), "10.9.0.2"),
            (&usual, "", false, Some("127.0.0.1"), "10.0.0.2"),
            (&usual, "eth1", false, Some("10.0.0.2"), "10.9.0.2"),
            (&usual, "eth7,eth1", false, None, "10.9.0.2"),
            (&usual, "eth7", false, None, "10.0.0.2"),
            (&usual, "eth0", true, None, "fd00::2"),
            (&usual, "eth0", false, None, "10.0.0.2"),
            // No default route.
            (&islands, "", false, None, "10.0.0.2"),
            (&islands, "usb0", false, None, "169.254.3.4"),
            (&v6, "", false, None, "fd00::2"),
            (&machine(&[LO], &[]), "", false, None, "127.0.0.1"),
        ] {
            let mut config = Config::default();
            config.common.instance_interface_names =
                names.split(',').filter(|n| !n.is_empty()).map(str::to_owned).collect();
            config.common.instance_enable_ipv6 = enable_ipv6;
            let got =
                advertised(&config, wildcard(&config, machine), peers.map(|ip| ip.parse().unwrap()), machine).unwrap();
            assert_eq!(got.to_string(), expect, "{names} {enable_ipv6} {peers:?}");
        }
    }

    #[test]
    fn configured_address_precedes_listen_address() {
        for (listen, instance, member, expect) in [
            ("127.0.0.7", "", "", Ok("127.0.0.7")),
            ("localhost", "", "", Ok("127.0.0.1")),
            ("::1", "", "", Ok("::1")),
            ("[::1]", "", "", Ok("::1")),
            ("127.0.0.7", "10.1.2.3", "peer", Ok("10.1.2.3")),
            ("127.0.0.7", "10.1.2.3", "", Ok("127.0.0.7")),
            ("everywhere", "", "", Err("server.http_listen_address 'everywhere' is not an IP address")),
            ("10.0.0.7", "loki", "", Ok("10.0.0.7")),
        ] {
            let mut config = Config::default();
            config.memberlist.join_members = vec![member.to_owned()];
            config.server.http_listen_address = listen.to_owned();
            config.common.instance_addr = instance.to_owned();
            let addresses =
                Addresses::listening(&config).and_then(|(listening, _)| listening.advertised(&config, None));
            let got = addresses.map(|addresses| addresses.grpc.to_string());
            assert_eq!(got.as_deref().map_err(String::as_str), expect);
        }
    }

    #[test]
    fn a_member_of_a_cluster_needs_an_ip_address() {
        let mut config = Config::default();
        config.common.instance_addr = "loki".to_owned();
        config.memberlist.join_members = vec!["peer".to_owned()];
        let error = Addresses::listening(&config).unwrap_err();
        assert!(error.starts_with("common.instance_addr 'loki' is not an IP address"), "{error}");
    }

    /// Every machine has a loopback interface, so a missing one means that the inspection failed.
    #[test]
    fn inspection_finds_loopback() {
        let machine = Machine::inspect();
        assert!(machine.addresses().any(|ip| ip.is_loopback()), "{machine:?}");
    }
}
