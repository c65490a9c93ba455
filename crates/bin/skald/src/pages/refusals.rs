//! The part of `/status` with the refusals of the whole cluster.

use std::{slice::from_ref, sync::Arc, time::Duration};

use skald_runtime::blocking;
use skald_server::Markup;
use skald_usage::{ExpiredLines, ReasonTotal, RefusalReport, RefusalRow, Refusals};
use skald_wire::api::read_refusals;
use tokio::time::timeout;

use crate::{shared::Shared, usage};

/// The page must also open while the bucket is down.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Number of tenants that are named for each reason.
const TENANTS_MAX: usize = 5;

pub(super) fn unknown(cause: &str) -> Markup {
    Markup::paragraph(&format!("The refusals of the cluster are unknown: {cause}"))
}

pub(super) async fn render(shared: Arc<Shared>) -> Markup {
    let tables = match timeout(TIMEOUT, read_refusals(&usage::gateways(shared), Vec::new())).await {
        Ok(Ok(tables)) => tables,
        Ok(Err(error)) => return unknown(&format!("cannot fetch them from any index gateway: {error}")),
        Err(_) => return unknown("the index gateway does not answer in time."),
    };
    let rendering = blocking(move || {
        let mut report = RefusalReport::new(0..i64::from(u32::MAX), None);
        let added = tables.days.iter().filter(|table| report.add_day(table.day, &table.encoded)).count();
        let is_complete = added == tables.days.len() && tables.unreadable.is_empty();
        let warning = (!is_complete).then(|| Markup::paragraph("A part of the record of refusals is unreadable."));
        let refusals = report.finish(usize::MAX);
        [refused(&refusals)].into_iter().chain(refusals.expired.as_ref().map(expired)).chain(warning).collect()
    });
    rendering.await.unwrap_or_else(|error| unknown(&error.to_string()))
}

fn refused(refusals: &Refusals) -> Markup {
    if refusals.reasons.is_empty() {
        return Markup::paragraph("The cluster has refused no line today or yesterday (UTC).");
    }
    let title = "Refusals and drops in the whole cluster, today and yesterday. skaldctl refusals lists a tenant's streams, and \
         the logs of the distributors name the senders.";
    Markup::from_iter([Markup::paragraph(title), table("Not stored", &refusals.reasons, &refusals.rows)])
}

fn expired(expired: &ExpiredLines) -> Markup {
    let title = "Lines that arrived after their retention period, today and yesterday.";
    Markup::from_iter([Markup::paragraph(title), table("Stored, but hidden", from_ref(&expired.total), &expired.rows)])
}

/// `fate` is the heading of the amounts.
fn table(fate: &str, totals: &[ReasonTotal], rows: &[RefusalRow]) -> Markup {
    let rows = totals.iter().map(|total| {
        let of_reason = rows.iter().filter(|row| (&row.reason, row.retryable) == (&total.reason, total.retryable));
        let last_hour = of_reason.clone().filter_map(|row| Some(row.hours.last()?.0)).max().unwrap_or_default();
        let last_hour = jiff::Timestamp::from_second(last_hour).unwrap_or_default().strftime("%F %R").to_string();
        let mut tenants = Vec::new();
        for tenant in of_reason.map(|row| row.tenant.as_str()).filter(|tenant| !tenant.is_empty()) {
            if tenants.contains(&tenant) {
                continue;
            }
            if tenants.len() == TENANTS_MAX {
                tenants.push("…");
                break;
            }
            tenants.push(tenant);
        }
        let reason = format!("{}{}", total.reason, if total.retryable { " (attempts)" } else { "" });
        let cells = [&reason, &total.amount.to_string(), &last_hour, &tenants.join(", "), &total.message];
        Markup::row(None, cells.map(Markup::text))
    });
    Markup::table(&["Reason", fate, "Last hour (UTC)", "Tenants", "Cause and remedy"], rows)
}
