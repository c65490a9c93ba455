//! Discovery of Alertmanagers, from plain URLs or from SRV records.

use std::{collections::BTreeSet, fmt, time::Duration};

use hickory_resolver::{TokioResolver, proto::rr::RData};
use reqwest::Url;
use tokio::{sync::OnceCell, time::timeout};

/// Timeout for a DNS lookup.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// Base URL of one Alertmanager.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Endpoint(pub(super) String);

impl Endpoint {
    /// URL to which alerts are posted.
    pub(super) fn alerts_url(&self) -> String {
        format!("{}/api/v2/alerts", self.0.trim_end_matches('/'))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Resolves the configured URLs to endpoints.
#[derive(Default)]
pub(super) struct Discovery {
    /// Resolver for SRV records, which the system resolver does not support. Created on first use.
    resolver: OnceCell<TokioResolver>,
}

impl Discovery {
    /// Returns the Alertmanagers behind a [`service_url`]. A failure is logged, and yields none.
    pub(super) async fn endpoints(&self, service: &Url) -> BTreeSet<Endpoint> {
        let error = match timeout(LOOKUP_TIMEOUT, self.resolve(service)).await {
            Ok(Ok(endpoints)) => return endpoints.into_iter().collect(),
            Ok(Err(error)) => error,
            Err(_) => "the name server does not answer".to_owned(),
        };
        tracing::warn!(
            name = service.host_str(),
            error,
            "the DNS lookup of the Alertmanagers failed; retrying, and alerts go to the last known addresses, if any"
        );
        BTreeSet::new()
    }

    /// Resolves the host of `service` to the targets of its SRV records.
    async fn resolve(&self, service: &Url) -> Result<Vec<Endpoint>, String> {
        let host = service.host_str().ok_or("the URL has no host")?;
        let resolver = self.resolver.get_or_try_init(|| async {
            let builder = TokioResolver::builder_tokio().map_err(|error| error.to_string())?;
            builder.build().map_err(|error| error.to_string())
        });
        let lookup = resolver.await?.srv_lookup(host).await.map_err(|error| error.to_string())?;
        let endpoint = |target: &str, port| {
            let mut url = service.clone();
            let is_valid = url.set_host(Some(target)).is_ok() && url.set_port(Some(port)).is_ok();
            is_valid.then(|| Endpoint(url.to_string()))
        };
        let endpoints = lookup.answers().iter().filter_map(|record| match &record.data {
            RData::SRV(srv) => endpoint(srv.target.to_utf8().trim_end_matches('.'), srv.port),
            _ => None,
        });
        Ok(endpoints.collect())
    }
}

/// Parses `url` if its host is an SRV name.
pub(super) fn service_url(url: &str) -> Option<Url> {
    Url::parse(url).ok().filter(|parsed| parsed.host_str().is_some_and(is_service_name))
}

/// Returns true for an SRV name such as `_web._tcp.alertmanager`.
fn is_service_name(host: &str) -> bool {
    let mut parts = host.split('.');
    let mut marked = || parts.next().is_some_and(|part| part.starts_with('_'));
    marked() && marked()
}

#[cfg(test)]
pub(super) mod tests {
    use std::{net::SocketAddr, str::FromStr};

    use hickory_resolver::{
        config::{NameServerConfig, ResolverConfig},
        net::runtime::TokioRuntimeProvider,
        proto::{
            op::{Message, MessageType, ResponseCode},
            rr::{Name, Record, rdata::SRV},
        },
    };
    use tokio::net::UdpSocket;

    use super::*;

    /// Starts a name server with one service that has two pods.
    async fn name_server() -> SocketAddr {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        tokio::spawn(async move {
            let mut packet = [0; 512];
            loop {
                let (size, from) = socket.recv_from(&mut packet).await.unwrap();
                let mut message = Message::from_vec(&packet[..size]).unwrap();
                message.metadata.message_type = MessageType::Response;
                let name = message.queries[0].name().clone();
                if name.to_ascii() == "_web._tcp.am.logs.svc.cluster.local." {
                    for pod in ["am-0", "am-1"] {
                        let target = Name::from_str(&format!("{pod}.am.logs.svc.cluster.local.")).unwrap();
                        let record = RData::SRV(SRV::new(0, 50, 9093, target));
                        message.add_answer(Record::from_rdata(name.clone(), 30, record));
                    }
                } else {
                    message.metadata.response_code = ResponseCode::NXDomain;
                }
                socket.send_to(&message.to_vec().unwrap(), from).await.unwrap();
            }
        });
        address
    }

    /// A discovery that asks only `server`.
    pub(crate) fn using(server: SocketAddr) -> Discovery {
        let mut only = NameServerConfig::udp(server.ip());
        only.connections[0].port = server.port();
        // As in a pod, short names are completed with the cluster's search domains.
        let search = ["logs.svc.cluster.local.", "svc.cluster.local.", "cluster.local."];
        let search = search.map(|domain| Name::from_str(domain).unwrap());
        let config = ResolverConfig::from_parts(None, search.to_vec(), vec![only]);
        let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
        builder.options_mut().ndots = 5;
        Discovery { resolver: OnceCell::new_with(Some(builder.build().unwrap())) }
    }

    #[tokio::test]
    async fn service_names_resolve_to_all_pods() {
        let discovery = using(name_server().await);
        let both = ["https://am-0.am.logs.svc.cluster.local:9093/x", "https://am-1.am.logs.svc.cluster.local:9093/x"];
        for (url, expect) in [
            ("https://_web._tcp.am/x", &both[..]),
            ("https://_web._tcp.am.logs.svc/x", &both),
            ("https://_web._tcp.am.logs.svc.cluster.local/x", &both),
            ("https://_web._tcp.nobody/x", &[]),
        ] {
            let found = discovery.endpoints(&service_url(url).unwrap()).await;
            assert_eq!(found.iter().map(ToString::to_string).collect::<Vec<_>>(), expect, "{url}");
        }
    }

    #[test]
    fn urls_keep_their_path() {
        assert_eq!(Endpoint("http://a:9093/x/".to_owned()).alerts_url(), "http://a:9093/x/api/v2/alerts");
    }

    #[test]
    fn service_names() {
        for (host, expect) in [("_web._tcp.am", true), ("_web.am", false), ("am", false), ("a._tcp.b", false)] {
            assert_eq!(is_service_name(host), expect, "{host}");
        }
    }
}
