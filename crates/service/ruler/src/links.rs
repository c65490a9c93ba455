//! Links from an alert to its query, on the search page or in Grafana.

use reqwest::Url;
use serde_json::json;
use skald_config::RulerConfig;
use skald_model::TenantId;

/// Time before an alert's start that the search page shows.
const LEAD_MS: i64 = 3_600_000;

/// Longest time that it shows, so that the link of an old alert stays a cheap query.
const RANGE_MAX_MS: i64 = 24 * LEAD_MS;

/// Builds the links of alerts.
#[derive(Clone, Debug)]
pub(crate) enum Links {
    Grafana { url: String, datasource_uid: String },
    SearchPage { url: String, has_tenants: bool },
}

impl Links {
    /// `frontend_url` also serves the search page.
    pub(crate) fn new(config: &RulerConfig, frontend_url: &str, has_tenants: bool) -> Self {
        let trimmed = |url: &str| url.trim_end_matches('/').to_owned();
        if !config.external_url.is_empty() {
            return Self::Grafana { url: trimmed(&config.external_url), datasource_uid: config.datasource_uid.clone() };
        }
        let url = match config.search_page_url.as_str() {
            "" => trimmed(&without_login(frontend_url)),
            url => trimmed(url),
        };
        Self::SearchPage { url, has_tenants }
    }

    /// The link of an alert of `query` that began at `start_ms`.
    pub(crate) fn of(&self, tenant: &TenantId, query: &str, start_ms: i64, now_ms: i64) -> String {
        match self {
            Self::Grafana { url, datasource_uid } => {
                let datasource = json!({"type": "loki", "uid": datasource_uid});
                let left = json!({
                    "datasource": datasource_uid,
                    "queries": [{"datasource": datasource, "expr": query, "queryType": "range", "refId": "A"}],
                    "range": {"from": "now-1h", "to": "now"},
                });
                format!("{url}/explore?{}", encode(&[("left", &left.to_string())]))
            }
            Self::SearchPage { url, has_tenants } => {
                let from = (start_ms - LEAD_MS).max(now_ms - RANGE_MAX_MS).to_string();
                let mut parameters = vec![("query", query.trim()), ("from", from.as_str())];
                parameters.extend(has_tenants.then_some(("tenant", tenant.as_str())));
                format!("{url}/?{}", encode(&parameters))
            }
        }
    }
}

fn encode(parameters: &[(&str, &str)]) -> String {
    let mut url = Url::parse("http://query").expect("a URL");
    url.query_pairs_mut().extend_pairs(parameters);
    url.query().unwrap_or_default().to_owned()
}

/// Everyone who gets an alert sees its link.
fn without_login(url: &str) -> String {
    let Ok(mut url) = Url::parse(url) else { return String::new() };
    // These fail only for a URL without a host, which has no login.
    let _ = url.set_password(None);
    let _ = url.set_username("");
    url.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: i64 = 1_800_000_000_000;

    fn link(config: &RulerConfig, has_tenants: bool, age_ms: i64) -> String {
        let links = Links::new(config, "http://user:secret@frontend:3100/logs", has_tenants);
        links.of(&TenantId::new("shop").unwrap(), r#"rate({a="b"}[1m])"#, NOW_MS - age_ms, NOW_MS)
    }

    #[test]
    fn links_to_grafana_hold_the_query() {
        let (external_url, datasource_uid) = ("http://grafana:3000/".to_owned(), "loki".to_owned());
        let link = link(&RulerConfig { external_url, datasource_uid, ..RulerConfig::default() }, true, 0);
        assert!(link.starts_with("http://grafana:3000/explore?left="), "{link}");
        let url = Url::parse(&link).unwrap();
        let (_, left) = url.query_pairs().next().unwrap();
        let left: serde_json::Value = serde_json::from_str(&left).unwrap();
        assert_eq!(left["queries"][0]["expr"], r#"rate({a="b"}[1m])"#);
        assert_eq!(left["queries"][0]["datasource"]["uid"], "loki");
    }

    #[test]
    fn other_links_open_the_search_page() {
        const QUERY: &str = "query=rate%28%7Ba%3D%22b%22%7D%5B1m%5D%29";
        for (page, has_tenants, age_ms, root, rest) in [
            ("", false, 0, "http://frontend:3100/logs/", "from=1799996400000"),
            ("https://logs.example/", true, 60_000, "https://logs.example/", "from=1799996340000&tenant=shop"),
            ("https://logs.example", false, 99 * RANGE_MAX_MS, "https://logs.example/", "from=1799913600000"),
        ] {
            let config = RulerConfig { search_page_url: page.to_owned(), ..RulerConfig::default() };
            assert_eq!(link(&config, has_tenants, age_ms), format!("{root}?{QUERY}&{rest}"));
        }
    }
}
