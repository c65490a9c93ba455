//! Resolution of join members and other servers, and choice of the advertised address.

use futures::future::BoxFuture;
use hickory_resolver::{
    TokioResolver,
    config::LookupIpStrategy,
    proto::rr::{Name, RData},
};
use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

/// Default port of join members, as in Loki.
const PORT_DEFAULT: u16 = 7946;

/// Prefix of a name that stands for all its addresses.
const ADDRESSES: &str = "dns+";
/// Prefix of a name that stands for the addresses of its SRV targets.
const SERVICE: &str = "dnssrv+";
/// Prefix of a name that stands for its SRV targets, which are resolved only when dialling.
const SERVICE_NAMES: &str = "dnssrvnoa+";

/// The hosts and ports that `address` stands for, in Loki's notation. Without a prefix it stands for itself.
///
/// # Errors
/// If a name with a prefix does not resolve.
pub fn discover(address: &str, default_port: u16) -> BoxFuture<'_, io::Result<Vec<(String, u16)>>> {
    // An `async fn` is compiled in each crate that awaits it. The box keeps the resolver's code in this one.
    Box::pin(hosts_and_ports(address, default_port))
}

async fn hosts_and_ports(address: &str, default_port: u16) -> io::Result<Vec<(String, u16)>> {
    if let Some(service) = address.strip_prefix(SERVICE_NAMES) {
        let targets = service_targets(&system_resolver()?, service).await?;
        return Ok(targets.iter().map(|(name, port)| (name.to_ascii().trim_end_matches('.').into(), *port)).collect());
    }
    if address.starts_with(ADDRESSES) || address.starts_with(SERVICE) {
        let addrs = resolve_with_port(address, default_port).await?;
        return Ok(addrs.iter().map(|addr| (addr.ip().to_string(), addr.port())).collect());
    }
    let (host, port) = split_port(address);
    Ok(vec![(host.to_owned(), port.unwrap_or(default_port))])
}

/// All addresses of one join member. A headless service has one per process. Boxed like [`discover`].
pub(crate) fn resolve(member: &str) -> BoxFuture<'_, io::Result<Vec<SocketAddr>>> {
    Box::pin(resolve_with_port(member, PORT_DEFAULT))
}

async fn resolve_with_port(address: &str, default_port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Some(service) = [SERVICE, SERVICE_NAMES].iter().find_map(|prefix| address.strip_prefix(prefix)) {
        return resolve_service(&system_resolver()?, service).await;
    }
    let address = address.strip_prefix(ADDRESSES).unwrap_or(address);
    if let Ok(addr) = address.parse::<SocketAddr>() {
        return Ok(vec![addr]);
    }
    if let Ok(ip) = address.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(ip, default_port)]);
    }
    let (name, port) = split_port(address);
    Ok(tokio::net::lookup_host((name, port.unwrap_or(default_port))).await?.collect())
}

/// A new resolver, since the system's settings may have changed.
fn system_resolver() -> io::Result<TokioResolver> {
    let mut builder = TokioResolver::builder_tokio().map_err(io::Error::other)?;
    builder.options_mut().ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
    builder.build().map_err(io::Error::other)
}

/// The SRV targets of `service`. A port in `service` overrides those of the records.
async fn service_targets(resolver: &TokioResolver, service: &str) -> io::Result<Vec<(Name, u16)>> {
    let (name, port) = split_port(service);
    let lookup = resolver.srv_lookup(name).await.map_err(io::Error::other)?;
    let targets = lookup.answers().iter().filter_map(|record| match &record.data {
        RData::SRV(srv) => Some((srv.target.clone(), port.unwrap_or(srv.port))),
        _ => None,
    });
    Ok(targets.collect())
}

/// The addresses of the SRV targets of `service`.
async fn resolve_service(resolver: &TokioResolver, service: &str) -> io::Result<Vec<SocketAddr>> {
    let lookups = service_targets(resolver, service).await?.into_iter().map(|(target, port)| async move {
        match resolver.lookup_ip(target.clone()).await {
            Ok(ips) => ips.iter().map(|ip| SocketAddr::new(ip, port)).collect(),
            Err(error) => {
                tracing::debug!(%target, %error, "the target of an SRV record does not resolve");
                Vec::new()
            }
        }
    });
    let found = futures::future::join_all(lookups).await.concat();
    if found.is_empty() { Err(io::Error::other("no target of its SRV records resolves")) } else { Ok(found) }
}

/// Splits `name:port`. An IPv6 address may be in brackets.
fn split_port(text: &str) -> (&str, Option<u16>) {
    let split = text.rsplit_once(':').and_then(|(name, port)| Some((name, Some(port.parse().ok()?))));
    let (name, port) = split.unwrap_or((text, None));
    (name.strip_circumfix('[', ']').unwrap_or(name), port)
}

/// The local address of the route to the first join member that resolves and is not on loopback. Members that cannot
/// reach the listen address `bind` are skipped.
pub async fn address_toward(join_members: &[String], bind: IpAddr) -> Option<IpAddr> {
    for member in join_members {
        let peers = resolve(member).await.unwrap_or_default();
        for peer in peers.into_iter().filter(|peer| bind.is_ipv6() || peer.is_ipv4()) {
            let any: IpAddr = if peer.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
            // Connecting a UDP socket only picks the route. It sends nothing.
            if let Ok(socket) = tokio::net::UdpSocket::bind((any, 0)).await
                && socket.connect(peer).await.is_ok()
                && let Ok(local) = socket.local_addr()
                && !local.ip().is_loopback()
            {
                return Some(local.ip());
            }
        }
    }
    None
}

/// The address to advertise: `bind` if it is specific, else the local address of the route to the first join member
/// that resolves, else loopback.
pub(crate) async fn advertise_ip(bind: IpAddr, join_members: &[String]) -> IpAddr {
    if !bind.is_unspecified() {
        return bind;
    }
    let loopback = if bind.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() };
    address_toward(join_members, bind).await.unwrap_or(loopback)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hickory_resolver::{
        config::{NameServerConfig, ResolverConfig},
        net::runtime::TokioRuntimeProvider,
        proto::{
            op::{Message, MessageType, ResponseCode},
            rr::{Record, RecordType, rdata::SRV},
        },
    };
    use std::str::FromStr;
    use tokio::net::UdpSocket;

    #[tokio::test]
    async fn members_may_be_addresses_with_and_without_port() {
        let cases = [
            ("127.0.0.2:7", "127.0.0.2:7"),
            ("127.0.0.2", "127.0.0.2:7946"),
            ("dns+127.0.0.2:8", "127.0.0.2:8"),
            ("[::1]:9", "[::1]:9"),
            ("[::1]", "[::1]:7946"),
            ("dns+[::1]", "[::1]:7946"),
            ("::1", "[::1]:7946"),
        ];
        for (member, expect) in cases {
            assert_eq!(resolve(member).await.unwrap(), [expect.parse().unwrap()], "{member}");
        }
    }

    #[tokio::test]
    async fn only_names_with_a_prefix_are_expanded() {
        for (address, host, port) in [
            ("cache.invalid", "cache.invalid", 7),
            ("cache.invalid:8", "cache.invalid", 8),
            ("[::1]:9", "::1", 9),
            ("dns+localhost", "127.0.0.1", 7),
        ] {
            let found = discover(address, 7).await.unwrap();
            assert!(found.contains(&(host.to_owned(), port)), "{address}: {found:?}");
        }
    }

    /// A name server for one service with two members. The second has only an IPv6 address.
    async fn name_server() -> SocketAddr {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        tokio::spawn(async move {
            let mut packet = [0; 512];
            loop {
                let (size, from) = socket.recv_from(&mut packet).await.unwrap();
                let mut message = Message::from_vec(&packet[..size]).unwrap();
                message.metadata.message_type = MessageType::Response;
                let query = message.queries[0].clone();
                let srv = |port, target| RData::SRV(SRV::new(0, 50, port, Name::from_str(target).unwrap()));
                let answers = match (query.name().to_ascii().as_str(), query.query_type()) {
                    ("_gossip._tcp.skald.", RecordType::SRV) => vec![srv(7946, "a.skald."), srv(7947, "b.skald.")],
                    ("a.skald.", RecordType::A) => vec![RData::A("10.0.0.1".parse().unwrap())],
                    ("b.skald.", RecordType::AAAA) => vec![RData::AAAA("fd00::2".parse().unwrap())],
                    ("a.skald." | "b.skald.", _) => vec![],
                    _ => {
                        message.metadata.response_code = ResponseCode::NXDomain;
                        vec![]
                    }
                };
                for answer in answers {
                    message.add_answer(Record::from_rdata(query.name().clone(), 30, answer));
                }
                socket.send_to(&message.to_vec().unwrap(), from).await.unwrap();
            }
        });
        address
    }

    #[tokio::test]
    async fn srv_names_resolve_to_all_members() {
        let server = name_server().await;
        let mut only = NameServerConfig::udp(server.ip());
        only.connections[0].port = server.port();
        let config = ResolverConfig::from_parts(None, Vec::new(), vec![only]);
        let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
        builder.options_mut().ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
        let resolver = builder.build().unwrap();
        for (service, expect) in [
            ("_gossip._tcp.skald", ["10.0.0.1:7946", "[fd00::2]:7947"]),
            ("_gossip._tcp.skald:80", ["10.0.0.1:80", "[fd00::2]:80"]),
        ] {
            let found = resolve_service(&resolver, service).await.unwrap();
            assert_eq!(found, expect.map(|addr| addr.parse().unwrap()), "{service}");
        }
        let targets = service_targets(&resolver, "_gossip._tcp.skald").await.unwrap();
        let targets: Vec<String> = targets.iter().map(|(name, port)| format!("{name}:{port}")).collect();
        assert_eq!(targets, ["a.skald.:7946", "b.skald.:7947"]);
        assert!(resolve_service(&resolver, "_gossip._tcp.nobody").await.is_err());
    }

    #[tokio::test]
    async fn an_unspecified_bind_address_is_never_advertised() {
        let unspecified = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        let loopback = IpAddr::V4(Ipv4Addr::LOCALHOST);
        assert_eq!(advertise_ip(unspecified, &["127.0.0.1:1".into()]).await, loopback);
        assert_eq!(advertise_ip(unspecified, &[]).await, loopback);
        assert_eq!(advertise_ip(Ipv6Addr::UNSPECIFIED.into(), &[]).await, IpAddr::V6(Ipv6Addr::LOCALHOST));
        let specific: IpAddr = "127.0.0.9".parse().unwrap();
        assert_eq!(advertise_ip(specific, &[]).await, specific);
    }
}
