//! Detection of cross-site requests. A browser sends saved credentials with every request to this server, including
//! requests triggered by another site.

/// Routes where a `GET` has side effects, as in Loki. An image tag on another site can trigger them.
pub const ACTING_ON_GET: [&str; 2] = ["/flush", "/ingester/shutdown"];

/// Headers that identify the origin of a request. Missing ones are empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct Browser<'a> {
    /// `Sec-Fetch-Site`, which browsers send over HTTPS and to localhost only.
    pub fetch_site: &'a str,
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
    /// True if another site may have triggered this request for `route`. Non-browser clients send none of the
    /// indicators.
    pub fn is_cross_site(&self, route: &str) -> bool {
        if !self.fetch_site.is_empty() {
            return !matches!(self.fetch_site, "same-origin" | "none");
        }
        if !self.origin.is_empty() {
            let from = self.origin.split_once("://").map(|(_, host)| host);
            let mut own = self.forwarded_host.split(',').map(str::trim).chain([self.host]);
            return !from.is_some_and(|from| own.any(|host| !host.is_empty() && host.eq_ignore_ascii_case(from)));
        }
        self.user_agent.starts_with("Mozilla/") && ACTING_ON_GET.contains(&route)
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
            ("none", "", "", "Mozilla/5.0", "/flush", false),
            ("same-site", "", "", "Mozilla/5.0", "/ring", true),
            ("cross-site", "http://logs:3100", "", "Mozilla/5.0", "/ring", true),
            ("", "http://logs:3100", "", "Mozilla/5.0", "/ring", false),
            ("", "http://logs:3101", "", "Mozilla/5.0", "/ring", true),
            ("", "null", "", "Mozilla/5.0", "/ring", true),
            ("", "http://", "", "Mozilla/5.0", "/ring", true),
            ("", "http://proxy", "proxy, inner", "Mozilla/5.0", "/ring", false),
            ("", "", "", "Mozilla/5.0", "/ring", false),
            ("", "", "", "Mozilla/5.0", "/ingester/shutdown", true),
        ] {
            let browser = Browser { fetch_site, origin, host: "logs:3100", forwarded_host, user_agent };
            assert_eq!(browser.is_cross_site(route), expect, "{browser:?} {route}");
        }
    }
}
