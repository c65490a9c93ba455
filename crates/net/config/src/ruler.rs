//! The choice between the ruler's stores, and the warnings about its webhook and its links.

use std::{net::Ipv6Addr, path::PathBuf};

use skald_limits::WebhookFormat;

use crate::{Problem, RulerConfig, keys::ineffective::Ineffective};

/// Domains of services that refuse Alertmanager's message, at the latest in a storm of alerts, and their formats.
const CHAT_DOMAINS: [(&str, &str); 5] = [
    ("discord.com", "discord"),
    ("discordapp.com", "discord"),
    ("logic.azure.com", "teams"),
    ("api.powerplatform.com", "teams"),
    ("ntfy.sh", "ntfy"),
];

/// Clears `rules_directory` if `ruler.storage` names a store, because Loki does not read the directory then. Returns a
/// warning unless that store is the same directory.
pub(crate) fn choose_rules_directory(ruler: &mut RulerConfig, ineffective: &[Ineffective]) -> Option<Problem> {
    let kind = ineffective.iter().rfind(|key| key.entry.path == "ruler.storage.type");
    let names_bucket = kind.is_some_and(Ineffective::is_unsupported);
    let local = &ruler.storage.local.directory;
    if !names_bucket && local.as_os_str().is_empty() {
        return None;
    }
    let unread: PathBuf = std::mem::take(&mut ruler.rules_directory);
    let text = format!(
        "ruler.rules_directory has no effect: the rules in {} are not read while ruler.storage names a store",
        unread.display()
    );
    (!unread.as_os_str().is_empty() && unread != *local).then(|| Problem::new("", text))
}

/// The warning about a webhook whose service needs another format.
pub(crate) fn webhook_hint(ruler: &RulerConfig) -> Option<Problem> {
    let receivers = &ruler.alertmanager;
    let format = format_of(receivers.webhook_url.reveal())?;
    let text = format!(
        "ruler.webhook_url names a service that may reject alerts in Alertmanager's format: set \
         ruler.webhook_format: {format}"
    );
    (receivers.webhook_format == WebhookFormat::Alertmanager).then(|| Problem::new("", text))
}

/// The warning about an `external_url` that is not used. An error would stop all roles, since they share the file.
pub(crate) fn link_hint(ruler: &RulerConfig) -> Option<Problem> {
    let text = "ruler.external_url is not a URL such as https://grafana.example.com, so alerts link to Skald's web UI \
    instead";
    (!ruler.external_url.is_empty() && ruler.grafana_url().is_none()).then(|| Problem::new("", text))
}

impl RulerConfig {
    /// Returns `external_url` if it is a URL or an absolute path. Alertmanager refuses all alerts of a request if a link
    /// is neither.
    pub fn grafana_url(&self) -> Option<&str> {
        let url = self.external_url.trim();
        let has_host = url.split_once("://").is_some_and(|(scheme, rest)| {
            let authority = rest.split(['/', '?', '#']).next().and_then(|it| it.rsplit('@').next());
            let is_http = scheme.eq_ignore_ascii_case("http") || scheme.eq_ignore_ascii_case("https");
            is_http && authority.is_some_and(is_host_and_port)
        });
        let is_escape = |rest: &str| rest.get(..2).is_some_and(|hex| hex.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let is_clean = !url.contains(|c: char| c.is_whitespace() || c.is_control() || "{}\\^`".contains(c));
        ((has_host || url.starts_with('/')) && is_clean && url.split('%').skip(1).all(is_escape)).then_some(url)
    }
}

fn is_host_and_port(authority: &str) -> bool {
    let (host, port) = authority.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')).unwrap_or((authority, ""));
    let is_host = match host.strip_circumfix('[', ']') {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => !host.is_empty() && host.chars().all(|c| c.is_alphanumeric() || "-._".contains(c)),
    };
    is_host && port.bytes().all(|byte| byte.is_ascii_digit())
}

/// The format that the service at `url` needs, if its domain is known.
fn format_of(url: &str) -> Option<&'static str> {
    let authority = url.split(['/', '?']).nth(2)?;
    let host = authority.rsplit('@').next()?.split(':').next()?;
    let is_below = |domain: &str| host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    CHAT_DOMAINS.into_iter().find(|(domain, _)| is_below(domain)).map(|(_, format)| format)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::{Loaded, as_yaml, load_tests::load};

    fn assert_warnings(loaded: &Loaded, expect: &[&str]) {
        let warnings: Vec<String> = loaded.warnings.iter().map(ToString::to_string).collect();
        assert_eq!(warnings.len(), expect.len(), "{warnings:?}");
        assert!(warnings.iter().zip(expect).all(|(warning, part)| warning.contains(part)), "{warnings:?}");
    }

    #[test]
    fn an_external_url_that_is_no_url_gets_a_warning() {
        let good = [
            "https://grafana.example.com/",
            "http://u:p@grafana:3000/a%20b",
            "HTTP://[::1]:3000",
            "http://[::1]",
            "/grafana",
        ];
        let bad = [
            "grafana.example.com",
            "grafana:3000",
            "https://",
            "http://a:port",
            "http://[::1:3000",
            "http://u:p#ss@grafana",
            "http://a|b",
            "http://{{ host }}",
            "http://a/%zz",
        ];
        for url in good.into_iter().chain(bad) {
            let loaded = load("-config.file=c.yaml", &format!("ruler: {{external_url: '{url}'}}")).unwrap();
            assert_eq!(loaded.config.ruler.grafana_url(), good.contains(&url).then_some(url));
            assert_warnings(
                &loaded,
                if good.contains(&url) { &[] } else { &["line 1: ruler.external_url is not a URL"] },
            );
        }
    }

    #[test]
    fn rules_directory_is_read_unless_another_store_is_named() {
        const UNREAD: &str = "line 1: ruler.rules_directory has no effect: the rules in /r are not read";
        for (storage, directory, warnings) in [
            ("{}", "/r", &[][..]),
            ("{type: local}", "/r", &[]),
            ("{type: local, local: {directory: /r/}}", "", &[]),
            ("{local: {directory: /other}}", "", &[UNREAD]),
            ("{type: s3}", "", &["skaldctl rules pull", UNREAD]),
        ] {
            let file =
                format!("common: {{storage: {{filesystem: {{rules_directory: /r}}}}}}\nruler: {{storage: {storage}}}");
            let loaded = load("-config.file=c.yaml", &file).unwrap();
            assert_eq!(loaded.config.ruler.rules_directory, Path::new(directory), "{storage}");
            assert_warnings(&loaded, warnings);
        }
        let loaded = load("-common.storage.filesystem.rules-directory=/r", "").unwrap();
        assert_eq!(loaded.config.ruler.rules_directory, Path::new("/r"));
    }

    #[test]
    fn settings_of_links_and_webhooks_that_miss_their_aim_warn() {
        for (ruler, warnings) in [
            ("webhook_url: 'https://discord.com/api/webhooks/1/k/slack'", &["webhook_format: discord"][..]),
            ("webhook_url: 'https://a.b.logic.azure.com:443/workflows/k'", &["webhook_format: teams"]),
            ("webhook_url: 'https://:token@ntfy.sh/topic'", &["webhook_format: ntfy"]),
            ("webhook_url: 'https://ntfy.sh/topic', webhook_format: ntfy", &[]),
            ("webhook_url: 'https://myntfy.sh/discord.com'", &[]),
            ("webhook_format: slack, webhook_headers: {A: b}", &["webhook_format has no", "webhook_headers has no"]),
            ("external_url: 'http://g', search_page_url: 'http://s'", &["search_page_url has no effect"]),
            ("datasource_uid: loki", &["datasource_uid has no effect"]),
        ] {
            assert_warnings(&load("-config.file=c.yaml", &format!("ruler: {{{ruler}}}")).unwrap(), warnings);
        }
    }

    #[test]
    fn headers_are_checked_and_stay_secret() {
        let file = "ruler: {webhook_url: 'http://h', webhook_headers: {Authorization: Bearer hunter2}}";
        let config = load("-config.file=c.yaml", file).unwrap().config;
        assert_eq!(config.ruler.alertmanager.webhook_headers["Authorization"].reveal(), "Bearer hunter2");
        assert!(!as_yaml(&config).contains("hunter2"));
        for (ruler, expect) in [
            ("webhook_headers: {'A b': hunter2}", "'A b' has an invalid HTTP header"),
            ("webhook_headers: {A: \"hunter2\\n\"}", "'A' has an invalid HTTP header"),
            ("webhook_format: irc", "expected one of `alertmanager`, `slack`"),
            ("search_page_url: logs.example", "ruler.search_page_url must be"),
        ] {
            let error = load("-config.file=c.yaml", &format!("ruler: {{{ruler}}}")).unwrap_err();
            assert!(error.contains(expect) && !error.contains("hunter2"), "{error}");
        }
    }
}
