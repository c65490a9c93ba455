//! Detection of requests that a page of another site has caused. Such a page reaches every server that its browser
//! reaches, with the credentials that the browser has saved.

use std::net::{Ipv4Addr, Ipv6Addr};

/// Routes where a `GET` has side effects, as in Loki. An image tag on another site can trigger them.
pub const ACTING_ON_GET: [&str; 2] = ["/flush", "/ingester/shutdown"];

/// Domains in which nobody can register a name. The chart's processes call each other under `svc`.
const LOCAL_DOMAINS: [&str; 3] = ["localhost", "internal", "svc"];

/// What a request tells about its origin. Missing headers are empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct Browser<'a> {
    /// True for `GET` and `HEAD`, unless they open a WebSocket.
    pub is_plain_get: bool,
    /// `Sec-Fetch-Site`, which browsers send over HTTPS and to localhost only.
    pub fetch_site: &'a str,
    /// `Sec-Fetch-Dest`, which tells a link from an image, a frame or a script's request.
    pub fetch_dest: &'a str,
    /// `Origin`, which comes with posts, websockets and requests of scripts.
    pub origin: &'a str,
    /// `Host`, or the authority of HTTP/2.
    pub host: &'a str,
    /// `X-Forwarded-Host`: the original host, if a proxy has replaced it.
    pub forwarded_host: &'a str,
    /// `User-Agent`.
    pub user_agent: &'a str,
}

impl Browser<'_> {
    /// True if the client calls itself a browser.
    pub fn is_browser(&self) -> bool {
        self.user_agent.starts_with("Mozilla/")
    }

    /// True if another site may have triggered this request for `route`. Non-browser clients send none of the
    /// indicators.
    pub fn is_cross_site(&self, route: &str) -> bool {
        let acts_on_get = self.is_plain_get && ACTING_ON_GET.contains(&route);
        match self.fetch_site {
            "same-origin" => false,
            // Another site's redirect or prefetch looks like an address that the user has typed.
            "none" => acts_on_get,
            "" if self.origin.is_empty() => acts_on_get && self.is_browser(),
            "" => !self.has_own_origin(),
            _ => true,
        }
    }

    fn has_own_origin(&self) -> bool {
        let Some((scheme, from)) = self.origin.split_once("://") else { return false };
        // Browsers leave out the default port, but some proxies add it.
        let default_port = if scheme == "https" { ":443" } else { ":80" };
        let own = self.forwarded_host.split(',').map(str::trim).chain([self.host]);
        let mut own = own.map(|host| host.strip_suffix(default_port).unwrap_or(host));
        !from.is_empty() && own.any(|host| host.eq_ignore_ascii_case(from))
    }

    /// True if this may be a link that changes nothing. Only the user sees its response.
    pub fn is_harmless_link(&self, route: &str) -> bool {
        self.is_plain_get
            && self.origin.is_empty()
            && matches!(self.fetch_dest, "" | "document")
            && !ACTING_ON_GET.contains(&route)
    }

    /// The host without its port, unless it is an IP address, a local name or among `allowed`.
    ///
    /// A site can point its own name at this machine (DNS rebinding). Its page then has this server's origin and can
    /// set other headers, so only the host gives it away.
    pub fn foreign_host(&self, allowed: &[String]) -> Option<&str> {
        let in_brackets = self.host.strip_prefix('[').and_then(|rest| rest.split_once(']'));
        if in_brackets.is_some_and(|(address, _)| address.parse::<Ipv6Addr>().is_ok()) {
            return None;
        }
        let name = self.host.split_once(':').map_or(self.host, |(name, _)| name);
        let name = name.strip_suffix('.').unwrap_or(name);
        let (_, domain) = name.rsplit_once('.')?;
        let is_known = name.parse::<Ipv4Addr>().is_ok()
            || LOCAL_DOMAINS.iter().any(|local| local.eq_ignore_ascii_case(domain))
            || allowed.iter().any(|allowed| allowed.eq_ignore_ascii_case(name));
        (!is_known).then_some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_sites_are_told_from_the_own() {
        // Sec-Fetch-Site, Origin, X-Forwarded-Host, User-Agent, route, and the verdict.
        for (fetch_site, origin, forwarded_host, user_agent, route, expect) in [
            ("", "", "", "curl/8", "/flush", false),
            ("same-origin", "https://proxy", "", "Mozilla/5.0", "/ring", false),
            ("none", "", "", "Mozilla/5.0", "/flush", true),
            ("none", "", "", "Mozilla/5.0", "/status", false),
            ("same-site", "", "", "Mozilla/5.0", "/ring", true),
            ("cross-site", "http://logs:3100", "", "Mozilla/5.0", "/ring", true),
            ("", "http://logs:3100", "", "Mozilla/5.0", "/ring", false),
            ("", "http://logs:3101", "", "Mozilla/5.0", "/ring", true),
            ("", "null", "", "Mozilla/5.0", "/ring", true),
            ("", "http://", "", "Mozilla/5.0", "/ring", true),
            ("", "http://proxy", "proxy, inner", "Mozilla/5.0", "/ring", false),
            ("", "https://proxy", "proxy:443", "Mozilla/5.0", "/ring", false),
            ("", "http://proxy", "proxy:443", "Mozilla/5.0", "/ring", true),
            ("", "", "", "Mozilla/5.0", "/ring", false),
            ("", "", "", "Mozilla/5.0", "/ingester/shutdown", true),
        ] {
            let get = Browser { is_plain_get: true, host: "logs:3100", ..Browser::default() };
            let browser = Browser { fetch_site, origin, forwarded_host, user_agent, ..get };
            assert_eq!(browser.is_cross_site(route), expect, "{browser:?} {route}");
        }
        let script = Browser { user_agent: "Mozilla/5.0 PowerShell/7", ..Browser::default() };
        assert!(!script.is_cross_site("/flush"), "a browser's POST has an origin");
    }

    #[test]
    fn only_local_and_allowed_hosts_are_known() {
        for (host, expect) in [
            ("", None),
            ("127.0.0.1:3100", None),
            ("10.1.2.3", None),
            ("[::1]:3100", None),
            ("[::ffff:127.0.0.1]:3100", None),
            ("localhost:3100", None),
            ("localhost.", None),
            ("skald", None),
            ("logs.LOCALHOST:80", None),
            ("host.docker.internal:3100", None),
            ("skald-query-frontend.logs.svc:3100", None),
            ("Logs.example.com:8443", None),
            ("logs.example.com.", None),
            ("example.com:3100", Some("example.com")),
            ("example.com.", Some("example.com")),
            ("a.logs.example.com", Some("a.logs.example.com")),
            ("localhost.example.com", Some("localhost.example.com")),
            ("127.0.0.1.example.com", Some("127.0.0.1.example.com")),
            ("example.notinternal", Some("example.notinternal")),
        ] {
            let browser = Browser { host, forwarded_host: "localhost", ..Browser::default() };
            assert_eq!(browser.foreign_host(&["logs.example.com".to_owned()]), expect, "{host}");
        }
    }
}
