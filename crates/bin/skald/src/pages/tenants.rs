//! The `/tenants` page: each tenant's pushes and queries since this process started, and its data in the bucket.
//!
//! The figures of the process come from `/metrics`, so that the page agrees with dashboards. Those of the bucket come
//! from an index gateway, and are omitted if none responds.

use std::{collections::BTreeMap, sync::Arc};

use axum::{Router, http::HeaderMap, routing::get};
use skald_server::{Markup, Metrics, status_page};

use super::{
    figures::{size, sums_by},
    page,
};
use crate::shared::Shared;

/// Columns from metrics: the metric, its tenant label, the title, and whether it counts bytes.
const COLUMNS: [(&str, &str, &str, bool); 6] = [
    ("loki_distributor_lines_received_total", "tenant", "Lines sent", false),
    ("loki_distributor_bytes_received_total", "tenant", "Bytes sent", true),
    ("loki_discarded_samples_total", "tenant", "Lines refused", false),
    ("loki_ingester_memory_streams", "tenant", "Streams in memory", false),
    ("loki_query_frontend_queries_total", "user", "Queries", false),
    ("skald_query_frontend_bytes_read_total", "user", "Bytes read by them", true),
];

/// A number for each column.
type Numbers = [f64; COLUMNS.len()];

/// Lines and bytes in the bucket by tenant, or the reason why they are unknown.
type Stored = Result<BTreeMap<String, (u64, u64)>, String>;

/// `/tenants`.
pub(super) fn router(metrics: Metrics, shared: Arc<Shared>) -> Router {
    let show = move |headers: HeaderMap| async move {
        let stored = crate::all_tenants::stored(&shared, &Default::default()).await;
        let stored: Stored = stored.map(|all| all.into_iter().map(|one| (one.tenant, (one.rows, one.bytes))).collect());
        // Encoding reads files below /proc and walks every series.
        let text = skald_runtime::blocking(move || metrics.encode()).await.unwrap_or_default();
        let mut tenants = read(&text);
        for (tenant, _) in stored.iter().flatten() {
            tenants.entry(tenant).or_default();
        }
        page(&headers, || json(&tenants, &stored), || status_page("./", "Tenants", &html(&tenants, &stored)))
    };
    Router::new().route("/tenants", get(show))
}

/// Lines and bytes of `tenant` in the bucket, if they are known.
fn stored_of(stored: &Stored, tenant: &str) -> Option<(u64, u64)> {
    Some(stored.as_ref().ok()?.get(tenant).copied().unwrap_or_default())
}

/// Parses each tenant's numbers from metrics text. A tenant's series that differ in other labels are summed.
fn read(metrics: &str) -> BTreeMap<&str, Numbers> {
    let mut tenants = BTreeMap::<&str, Numbers>::new();
    for (column, (metric, label, ..)) in COLUMNS.iter().enumerate() {
        for (tenant, sum) in sums_by(metrics, metric, label) {
            tenants.entry(tenant).or_default()[column] = sum;
        }
    }
    tenants
}

fn json(tenants: &BTreeMap<&str, Numbers>, stored: &Stored) -> String {
    let object = |(tenant, numbers): (&&str, &Numbers)| {
        let fields = COLUMNS.iter().zip(numbers).map(|((name, ..), number)| format!("\"{name}\":{number},"));
        let fields: String = fields.collect();
        let (lines, bytes) = stored_of(stored, tenant).unzip();
        let [lines, bytes] = [lines, bytes].map(serde_json::Value::from);
        // Tenant names contain no quotes or backslashes, so they need no escaping.
        format!("{{\"tenant\":\"{tenant}\",{fields}\"stored_lines\":{lines},\"stored_bytes\":{bytes}}}")
    };
    format!("[{}]\n", tenants.iter().map(object).collect::<Vec<_>>().join(","))
}

fn html(tenants: &BTreeMap<&str, Numbers>, stored: &Stored) -> Markup {
    let bucket = match stored {
        Ok(_) if tenants.is_empty() => "The bucket has no lines.".to_owned(),
        Ok(_) => "The bucket is the whole cluster's; copies of lines count there until they are folded.".to_owned(),
        Err(reason) => format!("The content of the bucket is unknown: {reason}"),
    };
    if tenants.is_empty() {
        return Markup::paragraph(&format!("This process has seen no tenant yet. {bucket}"));
    }
    let mut headers = vec!["Tenant"];
    headers.extend(COLUMNS.map(|(.., title, _)| title));
    headers.extend(["Lines in the bucket", "Bytes in the bucket"]);
    let rows = tenants.iter().map(|(tenant, numbers)| table_row(tenant, numbers, stored));
    let note = format!("Pushes and queries as far as this process has seen them since its start. {bucket}");
    Markup::from_iter([Markup::paragraph(&note), Markup::table(&headers, rows)])
}

fn table_row(tenant: &str, numbers: &Numbers, stored: &Stored) -> Markup {
    let mut cells = vec![tenant.to_owned()];
    for ((.., is_bytes), number) in COLUMNS.iter().zip(numbers) {
        cells.push(if *is_bytes { size(*number) } else { number.to_string() });
    }
    cells.extend(match stored_of(stored, tenant) {
        Some((lines, bytes)) => [lines.to_string(), size(bytes as f64)],
        None => ["unknown"; 2].map(str::to_owned),
    });
    Markup::row(None, cells.into_iter().map(Markup::text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn series_of_one_tenant_add_up() {
        let text = "# TYPE loki_discarded_samples counter\n\
                    loki_discarded_samples_total{reason=\"rate_limited\",tenant=\"a\"} 2\n\
                    loki_discarded_samples_total{reason=\"line_too_long\",tenant=\"a\"} 3\n\
                    loki_distributor_bytes_received_total{tenant=\"a\"} 2500000\n\
                    loki_query_frontend_queries_total{user=\"b\"} 1\n\
                    loki_other_total{tenant=\"c\"} 1\n";
        let tenants = read(text);
        assert_eq!(
            tenants,
            BTreeMap::from([("a", [0.0, 2_500_000.0, 5.0, 0.0, 0.0, 0.0]), ("b", [0.0, 0.0, 0.0, 0.0, 1.0, 0.0])])
        );
        let page = html(&tenants, &Ok(BTreeMap::new())).to_string();
        assert!(page.contains("<td>a</td><td>0</td><td>2.5 MB</td><td>5</td>"), "{page}");
        let json = json(&tenants, &Ok(BTreeMap::new()));
        assert!(json.contains("{\"tenant\":\"b\",\"loki_distributor_lines_received_total\":0,"), "{json}");
    }

    #[test]
    fn an_unknown_bucket_is_not_an_empty_one() {
        let tenants = BTreeMap::from([("a", Numbers::default())]);
        for (stored, shown, field) in [
            (Ok(BTreeMap::from([("a".to_owned(), (7, 1500))])), "<td>7</td><td>1.5 KB</td></tr>", "1500"),
            (Ok(BTreeMap::new()), "<td>0</td><td>0 B</td></tr>", "0"),
            (Err("<away>".to_owned()), "unknown: &lt;away&gt;", "null"),
        ] {
            assert!(html(&tenants, &stored).to_string().contains(shown), "{stored:?}");
            assert!(json(&tenants, &stored).contains(&format!("\"stored_bytes\":{field}}}")), "{stored:?}");
        }
    }
}
