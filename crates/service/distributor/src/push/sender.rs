//! The sender of a push: its tenant, and its client, which the log names so that operators can find a faulty agent.

use std::net::SocketAddr;

use axum::{
    extract::ConnectInfo,
    http::{header, request::Parts},
};
use skald_model::TenantId;

use super::excerpt;

/// Header set by proxies. Its first address is the client's.
const FORWARDED_FOR: &str = "x-forwarded-for";

/// The sender of a push, as far as it is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sender {
    /// The tenant that owns the lines.
    pub tenant: TenantId,
    /// Address of the client, and of the proxy if there is one.
    pub client: String,
    /// The `User-Agent` header, or the name of the protocol.
    pub user_agent: String,
}

/// Returns [`Sender::client`] and [`Sender::user_agent`] of an HTTP request.
pub(crate) fn client_and_agent(parts: &Parts) -> (String, String) {
    let peer = parts.extensions.get::<ConnectInfo<SocketAddr>>().map(|info| info.0);
    let text = |name| parts.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let first = text(FORWARDED_FOR).split(',').next().unwrap_or_default().trim();
    let client = match (first, peer) {
        ("", None) => String::new(),
        ("", Some(peer)) => peer.ip().to_string(),
        (first, None) => excerpt::word(first).to_string(),
        (first, Some(peer)) => format!("{} through {}", excerpt::word(first), peer.ip()),
    };
    (client, excerpt::word(text(header::USER_AGENT.as_str())).to_string())
}

#[cfg(test)]
mod tests {
    use axum::http::Request;

    use super::*;

    #[test]
    fn addresses() {
        let peer = SocketAddr::from(([10, 0, 0, 1], 4711));
        for (peer, forwarded, expect) in [
            (None, None, ""),
            (Some(peer), None, "10.0.0.1"),
            (Some(peer), Some("192.0.2.7, 10.0.0.9"), "192.0.2.7 through 10.0.0.1"),
            (None, Some("192.0.2.7"), "192.0.2.7"),
        ] {
            let (mut parts, ()) = Request::new(()).into_parts();
            parts.headers.insert(header::USER_AGENT, "agent/1".parse().expect("valid"));
            if let Some(forwarded) = forwarded {
                parts.headers.insert(FORWARDED_FOR, forwarded.parse().expect("valid"));
            }
            if let Some(peer) = peer {
                parts.extensions.insert(ConnectInfo(peer));
            }
            assert_eq!(client_and_agent(&parts), (expect.to_owned(), "agent/1".to_owned()));
        }
    }
}
