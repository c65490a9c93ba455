//! Choice of each port's listen address.
//!
//! Configuration files are often copied from other machines or from Loki. So a gRPC or gossip address that would
//! prevent startup, or cut the process off from its cluster, only causes a warning. That port then listens on the HTTP
//! address.

use std::net::{IpAddr, Ipv6Addr};

use skald_config::Config;

use super::{Addresses, Machine, instance_addr, parse, wildcard};

/// Returns the listen addresses and warnings. `is_own` tests whether this machine can listen on an address.
pub(super) fn choose(
    config: &Config,
    machine: &Machine,
    is_own: impl Fn(IpAddr) -> bool,
) -> Result<(Addresses, Vec<String>), String> {
    let all = wildcard(config, machine);
    let http = match config.server.http_listen_address.as_str() {
        "" => all,
        text => parse("server.http_listen_address", text)?,
    };
    let advertised = instance_addr(config)?;
    let is_local = match advertised {
        Some(advertised) => advertised.is_loopback(),
        None => config.memberlist.join_members.iter().all(|member| is_loopback(member)),
    };
    let check = |text: &str| {
        let ip = match parse("", text).map_err(|_| "it is not one IP address")? {
            // As in Go, `0.0.0.0` includes IPv6.
            ip if ip.is_unspecified() && (all.is_ipv6() || http.is_ipv6()) => Ipv6Addr::UNSPECIFIED.into(),
            ip => ip,
        };
        match ip {
            ip if ip == http => Ok(ip),
            ip if !is_own(ip) => Err("this machine has no such address"),
            ip if config.is_standalone() => Ok(ip),
            ip if ip.is_unspecified() && http.is_loopback() && is_local => {
                Err("members on other loopback addresses may need the same port")
            }
            ip if ip.is_unspecified() => Ok(ip),
            ip if ip.is_loopback() && !is_local => Err("members on other machines could not reach it"),
            // An advertised address that is not local is assumed to be translated (NAT).
            ip if advertised.is_some_and(|advertised| advertised != ip && is_own(advertised)) => {
                Err("members are sent to common.instance_addr")
            }
            ip => Ok(ip),
        }
    };
    let mut warnings = Vec::new();
    let mut port = |key: &str, text: &str| match text {
        "" => http,
        text => check(text).unwrap_or_else(|reason| {
            warnings.push(format!("{key} '{text}' is not used: {reason}; the port listens on {http}"));
            http
        }),
    };
    let grpc = port("server.grpc_listen_address", &config.server.grpc_listen_address);
    let gossip = match config.gossips() {
        true => port("memberlist.bind_addr", &config.memberlist.bind_addr.join(",")),
        false => http,
    };
    Ok((Addresses { http, grpc, gossip }, warnings))
}

/// True for a member on a loopback address, with or without a port.
fn is_loopback(member: &str) -> bool {
    let host = member.rsplit_once(':').map_or(member, |(host, _)| host);
    parse("", member).or_else(|_| parse("", host)).is_ok_and(|ip| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unusable_addresses_are_ignored_with_a_warning() {
        // (HTTP address, configured address, common.instance_addr, member, expected address, expected warning)
        for (http, configured, advertised, member, expect, warning) in [
            ("10.0.0.2", "", "", "peer", "10.0.0.2", ""),
            ("", "10.9.0.2", "", "peer", "10.9.0.2", ""),
            ("", "10.9.0.2", "192.0.2.7", "peer", "10.9.0.2", ""),
            ("", "localhost", "10.0.0.2", "", "127.0.0.1", ""),
            ("", "127.0.0.2", "", "localhost:7946", "127.0.0.2", ""),
            ("127.0.0.1", "0.0.0.0", "", "peer", "0.0.0.0", ""),
            ("", "0.0.0.0", "fd00::2", "peer", "::", ""),
            ("", "${POD_IP}", "", "peer", "0.0.0.0", "not one IP address"),
            ("", "10.0.0.2,10.9.0.2", "", "peer", "0.0.0.0", "not one IP address"),
            ("", "192.0.2.7", "", "peer", "0.0.0.0", "no such address"),
            ("", "127.0.0.1", "", "peer", "0.0.0.0", "other machines"),
            ("", "10.9.0.2", "10.0.0.2", "peer", "0.0.0.0", "common.instance_addr"),
            ("127.0.0.2", "0.0.0.0", "", "127.0.0.3", "127.0.0.2", "the same port"),
        ] {
            let list = |text: &str| text.split_terminator(',').map(str::to_owned).collect();
            let mut config = Config::default();
            config.server.http_listen_address = http.to_owned();
            config.server.grpc_listen_address = configured.to_owned();
            config.common.instance_addr = advertised.to_owned();
            config.memberlist.bind_addr = list(configured);
            config.memberlist.join_members = list(member);
            let is_own = |ip| ip != IpAddr::from([192, 0, 2, 7]);
            let (got, warnings) = choose(&config, &Machine::default(), is_own).unwrap();
            let case = format!("{http} {configured} {advertised} {member}: {warnings:?}");
            assert_eq!(got.grpc.to_string(), expect, "{case}");
            assert_eq!(got.gossip, if member.is_empty() { got.http } else { got.grpc }, "{case}");
            assert_eq!(warnings.len(), if warning.is_empty() { 0 } else { 2 }, "{case}");
            assert!(warnings.iter().all(|text| text.contains(warning)), "{case}");
        }
    }
}
