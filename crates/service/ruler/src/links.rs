//! Links from an alert to its query or its lines, on the web UI or in Grafana.
//!
//! A rule asks for a link to its lines with the annotation `__link__: lines`. Each evaluation replaces that value with the
//! query and the times of the lines, so they stay with the alert through checkpoints and until it is resolved. Receivers
//! get them as the link, and not as an annotation.

use reqwest::Url;
use serde_json::json;
use skald_config::RulerConfig;
use skald_model::TenantId;
use skald_rules::{AlertSample, LineQuery, Notification, Rule};

const LINK_ANNOTATION: &str = "__link__";

/// The stage by which the web UI counts lines despite errors. It selects no lines, and would only clutter the link.
const DROP_ERRORS: &str = " | drop __error__,__error_details__";

const MILLISECOND_NS: i64 = 1_000_000;

/// Time before an alert's start that the web UI shows.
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
    /// `frontend_url` also serves the web UI.
    pub(crate) fn new(config: &RulerConfig, frontend_url: &str, has_tenants: bool) -> Self {
        let trimmed = |url: &str| url.trim_end_matches('/').to_owned();
        if let Some(url) = config.grafana_url() {
            return Self::Grafana { url: trimmed(url), datasource_uid: config.datasource_uid.clone() };
        }
        let url = match config.search_page_url.as_str() {
            "" => trimmed(&without_login(frontend_url)),
            url => trimmed(url),
        };
        Self::SearchPage { url, has_tenants }
    }

    /// The link of an alert of `rule`. Takes the place of its lines out of the `notification`.
    pub(crate) fn of_alert(
        &self,
        tenant: &TenantId,
        rule: &Rule,
        notification: &mut Notification,
        now_ms: i64,
    ) -> String {
        let place = links_to_lines(rule).then(|| notification.annotations.remove(LINK_ANNOTATION)).flatten();
        match place.as_deref().and_then(decode) {
            Some([query, from, to]) => self.between(tenant, &query, &from, Some(&to)),
            None => self.of(tenant, &rule.expr, notification.starts_at / MILLISECOND_NS, now_ms),
        }
    }

    /// The link of an alert of `query` that began at `start_ms`.
    pub(crate) fn of(&self, tenant: &TenantId, query: &str, start_ms: i64, now_ms: i64) -> String {
        let from = match self {
            Self::Grafana { .. } => "now-1h".to_owned(),
            Self::SearchPage { .. } => (start_ms - LEAD_MS).max(now_ms - RANGE_MAX_MS).to_string(),
        };
        self.between(tenant, query, &from, None)
    }

    /// Without `to`, the range ends when the link is opened.
    fn between(&self, tenant: &TenantId, query: &str, from: &str, to: Option<&str>) -> String {
        match self {
            Self::Grafana { url, datasource_uid } => {
                let datasource = json!({"type": "loki", "uid": datasource_uid});
                let left = json!({
                    "datasource": datasource_uid,
                    "queries": [{"datasource": datasource, "expr": query, "queryType": "range", "refId": "A"}],
                    "range": {"from": from, "to": to.unwrap_or("now")},
                });
                format!("{url}/explore?{}", encode(&[("left", &left.to_string())]))
            }
            Self::SearchPage { url, has_tenants } => {
                let mut parameters = vec![("query", query.trim()), ("from", from)];
                parameters.extend(to.map(|to| ("to", to)));
                parameters.extend(has_tenants.then_some(("tenant", tenant.as_str())));
                format!("{url}/?{}", encode(&parameters))
            }
        }
    }
}

/// Returns whether the alerts of `rule` link to their lines.
pub(crate) fn links_to_lines(rule: &Rule) -> bool {
    rule.annotations.get(LINK_ANNOTATION).is_some_and(|value| value == "lines")
}

/// Records the place of an alert's `lines`, as the parameters of the web UI.
pub(crate) fn record_place(alert: &mut AlertSample, lines: &LineQuery) {
    let query = lines.text.strip_suffix(DROP_ERRORS).unwrap_or(&lines.text);
    // A count of 0 has no lines in its window, so its link shows the last ones before.
    let start = if alert.value == 0.0 { lines.start - RANGE_MAX_MS * MILLISECOND_NS } else { lines.start };
    // Links have milliseconds. Rounding up keeps out a line at the very start of the window, which the rule does not count.
    let [from, to] = [start, lines.end].map(|ns| ((ns + MILLISECOND_NS - 1) / MILLISECOND_NS).to_string());
    alert.annotations.insert(LINK_ANNOTATION.to_owned(), encode(&[("query", query), ("from", &from), ("to", &to)]));
}

fn decode(place: &str) -> Option<[String; 3]> {
    let url = Url::parse(&format!("http://query?{place}")).ok()?;
    let get = |wanted: &str| url.query_pairs().find(|(name, _)| name == wanted).map(|(_, value)| value.into_owned());
    Some([get("query")?, get("from")?, get("to")?])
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
    fn only_a_rule_that_asks_for_it_links_to_its_lines() {
        const EXPR: &str = "sum(count_over_time({a=`b`} | search `x&y` | drop __error__, __error_details__ [5m])) > 0";
        const LINES: &str = "query=%7Ba%3D%22b%22%7D+%7C+search+%22x%26y%22&from=1799999700001&to=1800000000001";
        let tenant = TenantId::new("shop").unwrap();
        let sample = skald_rules::Sample { labels: skald_model::Labels::empty(), value: 1.0 };
        let lines = skald_rules::line_queries(EXPR, std::slice::from_ref(&sample), NOW_MS * MILLISECOND_NS).remove(0);
        // The link, and the number of annotations that are sent.
        let sent = |external_url: &str, value: &str, is_recorded: bool| {
            let annotations = std::collections::BTreeMap::from([(LINK_ANNOTATION.to_owned(), value.to_owned())]);
            let rule = Rule { expr: EXPR.to_owned(), annotations: annotations.clone(), ..Rule::default() };
            let mut alert = AlertSample { labels: sample.labels.clone(), annotations, value: 1.0 };
            if is_recorded {
                record_place(&mut alert, &lines);
            }
            let (labels, annotations) = (alert.labels, alert.annotations);
            let mut notification = Notification { labels, annotations, starts_at: 0, ends_at: 0 };
            let config = RulerConfig { external_url: external_url.to_owned(), ..RulerConfig::default() };
            let link = Links::new(&config, "http://logs", true).of_alert(&tenant, &rule, &mut notification, NOW_MS);
            (link, notification.annotations.len())
        };
        assert_eq!(sent("", "lines", true), (format!("http://logs/?{LINES}&tenant=shop"), 0));
        let of_query = Links::new(&RulerConfig::default(), "http://logs", true).of(&tenant, EXPR, 0, NOW_MS);
        assert_eq!(sent("", "lines", false), (of_query.clone(), 0));
        assert_eq!(sent("", "other", false), (of_query, 1));

        let url = Url::parse(&sent("http://grafana", "lines", true).0).unwrap();
        let left: serde_json::Value = serde_json::from_str(&url.query_pairs().next().unwrap().1).unwrap();
        assert_eq!(left["queries"][0]["expr"], r#"{a="b"} | search "x&y""#);
        assert_eq!(left["range"], json!({"from": "1799999700001", "to": "1800000000001"}));
    }

    #[test]
    fn the_link_of_a_silence_includes_the_day_before() {
        let sample = skald_rules::Sample { labels: skald_model::Labels::empty(), value: 0.0 };
        let expr = "(sum(count_over_time({a=`b`}[5m])) or vector(0)) == 0";
        let lines = skald_rules::line_queries(expr, std::slice::from_ref(&sample), NOW_MS * MILLISECOND_NS).remove(0);
        let mut alert = AlertSample { labels: sample.labels, annotations: [].into(), value: 0.0 };
        record_place(&mut alert, &lines);
        assert_eq!(
            decode(&alert.annotations[LINK_ANNOTATION]).unwrap(),
            [r#"{a="b"}"#, "1799913300001", "1800000000001"]
        );
    }

    #[test]
    fn other_links_open_the_search_page() {
        const QUERY: &str = "query=rate%28%7Ba%3D%22b%22%7D%5B1m%5D%29";
        for (page, has_tenants, age_ms, root, rest) in [
            ("", false, 0, "http://frontend:3100/logs/", "from=1799996400000"),
            ("https://logs.example/", true, 60_000, "https://logs.example/", "from=1799996340000&tenant=shop"),
            ("https://logs.example", false, 99 * RANGE_MAX_MS, "https://logs.example/", "from=1799913600000"),
        ] {
            for external_url in ["", "grafana.example.com"].map(str::to_owned) {
                let config = RulerConfig { search_page_url: page.to_owned(), external_url, ..RulerConfig::default() };
                assert_eq!(link(&config, has_tenants, age_ms), format!("{root}?{QUERY}&{rest}"));
            }
        }
    }
}
