//! Links from an alert to its query in Grafana.

use reqwest::Url;
use serde_json::json;

/// Builds links to Grafana Explore.
#[derive(Clone, Debug)]
pub(crate) struct Links {
    external_url: String,
    datasource_uid: String,
}

impl Links {
    /// `external_url` is the address of Grafana. If it is empty, links cannot be followed but still show the query.
    pub(crate) fn new(external_url: &str, datasource_uid: &str) -> Self {
        let external_url = external_url.trim_end_matches('/').to_owned();
        Self { external_url, datasource_uid: datasource_uid.to_owned() }
    }

    /// The link for `query`.
    pub(crate) fn of(&self, query: &str) -> String {
        let datasource = json!({"type": "loki", "uid": self.datasource_uid});
        let left = json!({
            "datasource": self.datasource_uid,
            "queries": [{"datasource": datasource, "expr": query, "queryType": "range", "refId": "A"}],
            "range": {"from": "now-1h", "to": "now"},
        });
        let mut url = Url::parse("http://query").expect("a URL");
        url.query_pairs_mut().append_pair("left", &left.to_string());
        format!("{}/explore?{}", self.external_url, url.query().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_hold_the_query() {
        let link = Links::new("http://grafana:3000/", "loki").of(r#"rate({a="b"}[1m])"#);
        assert!(link.starts_with("http://grafana:3000/explore?left="), "{link}");
        let url = Url::parse(&link).unwrap();
        let (_, left) = url.query_pairs().next().unwrap();
        let left: serde_json::Value = serde_json::from_str(&left).unwrap();
        assert_eq!(left["queries"][0]["expr"], r#"rate({a="b"}[1m])"#);
        assert_eq!(left["queries"][0]["datasource"]["uid"], "loki");
    }
}
