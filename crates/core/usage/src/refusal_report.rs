//! Sums of refusals over a time range, as the API returns them.

#[cfg(test)]
mod tests;

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use serde::{Deserialize, Serialize};
use skald_model::{Labels, TenantId};

use crate::{
    DAY_HOURS,
    account::{Account, Subject},
    reason::Reason,
    refusal::{Amount, Refusal},
    report::{HOUR_SECONDS, Selection},
    table::{Kind, Table},
};

const RETRYABLE: &str = "The sender was asked to retry, so the lines may be stored by now, and each attempt counts.";
const DENIED_PUSHES: &str = "Pushes that were refused for their credentials, permission, tenant or origin are not listed, because their \
                             tenant is not known for certain. Operators see them on /status.";
const UNKNOWN_REASON: &str = "A later version of Skald has recorded this reason.";

/// The refusals of a time range.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Refusals {
    /// Start of the first hour, in seconds since the epoch.
    pub start: i64,
    /// End of the last hour, likewise.
    pub end: i64,
    /// The sums of all rows, largest first.
    pub reasons: Vec<ReasonTotal>,
    /// The largest rows, in that order.
    pub rows: Vec<RefusalRow>,
    /// The number of further rows.
    pub omitted: usize,
    /// The refusals that may concern the selected streams, but lack the labels that would decide. Empty for a user with
    /// a selector.
    pub unattributed: Vec<ReasonTotal>,
    /// The lines that were past their retention period when they arrived. They were stored, so no other field counts them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expired: Option<ExpiredLines>,
    /// Names the refusals that the report of a tenant cannot have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// The lines of a time range that were stored, but hidden at once.
#[derive(Debug, Serialize, Deserialize)]
pub struct ExpiredLines {
    /// The sum of all rows.
    #[serde(flatten)]
    pub total: ReasonTotal,
    /// The largest rows, in that order.
    pub rows: Vec<RefusalRow>,
    /// The number of further rows.
    pub omitted: usize,
}

/// The refusals for one reason.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReasonTotal {
    /// The name of the reason.
    pub reason: String,
    /// Whether the sender was asked to retry.
    pub retryable: bool,
    /// The sums over the range.
    #[serde(flatten)]
    pub amount: Amount,
    /// The cause and its remedy.
    pub message: String,
}

/// The refusals of one stream for one reason.
#[derive(Debug, Serialize, Deserialize)]
pub struct RefusalRow {
    /// Empty for refusals that are counted by reason alone.
    pub tenant: String,
    /// Empty if the stream is unknown.
    pub labels: BTreeMap<String, String>,
    /// The name of the reason.
    pub reason: String,
    /// The ingestion rule that has dropped the lines.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub rule: String,
    /// Whether the sender was asked to retry.
    pub retryable: bool,
    /// The sums over the range.
    #[serde(flatten)]
    pub amount: Amount,
    /// For each hour with refusals: its start in seconds since the epoch, lines, pushes and bytes.
    pub hours: Vec<(i64, u64, u64, u64)>,
}

/// Sums by the name of the reason, and whether they are retryable.
type Totals = BTreeMap<(String, bool), Amount>;

/// The amounts of each tenant and refusal, by hour.
type Rows = BTreeMap<(Option<TenantId>, Refusal), BTreeMap<i64, Amount>>;

/// Adds up days of refusals.
#[derive(Debug)]
pub struct RefusalReport {
    hours: Range<i64>,
    /// `None` for all tenants, whose labels are then left out.
    selections: Option<BTreeMap<TenantId, Selection>>,
    is_of_timestamps: bool,
    rows: Rows,
    expired: Rows,
    unattributed: Totals,
}

impl RefusalReport {
    /// An empty report of `hours` since the epoch. Without `selections` it is for operators: it has all tenants and no
    /// labels, and also the refusals without a tenant.
    pub fn new(hours: Range<i64>, selections: Option<BTreeMap<TenantId, Selection>>) -> Self {
        let (rows, expired, unattributed) = Default::default();
        Self { hours, selections, is_of_timestamps: false, rows, expired, unattributed }
    }

    /// Takes the range for that of a query. The record goes by arrival, so lines that were refused or hidden for their
    /// timestamps then count in every hour.
    #[must_use]
    pub fn of_timestamps(self) -> Self {
        Self { is_of_timestamps: true, ..self }
    }

    /// Adds the `encoded` table of a `day` since the epoch. Returns false if it is unreadable. CPU-bound.
    pub fn add_day(&mut self, day: u32, encoded: &[u8]) -> bool {
        let Some(table) = Table::decode_as(Kind::Refusals, encoded, |_| true) else { return false };
        for (tenant, account) in &table.accounts {
            match self.selections.as_ref().map(|selections| selections.get(tenant).cloned()) {
                None => self.add_account(day, Some(tenant), account, None),
                Some(Some(selection)) => self.add_account(day, Some(tenant), account, Some(&selection)),
                Some(None) => {}
            }
        }
        if self.selections.is_none() {
            self.add_account(day, None, &table.without_tenant, None);
        }
        true
    }

    fn add_account(&mut self, day: u32, tenant: Option<&TenantId>, account: &Account, selection: Option<&Selection>) {
        for (subject, counts) in &account.rows {
            let Subject::Refused(refusal, unit) = subject else { continue };
            let reason = Reason::named(&refusal.reason);
            let is_expired = reason == Some(Reason::Expired);
            let is_about_time =
                is_expired || matches!(reason, Some(Reason::TooOld | Reason::OtherUnit | Reason::TooFarInFuture));
            let is_in_range = |hour: &i64| self.hours.contains(hour) || (self.is_of_timestamps && is_about_time);
            let hours = (i64::from(day) * DAY_HOURS..).zip(counts).filter(|(hour, n)| **n > 0 && is_in_range(hour));
            let hours: Vec<_> = hours.map(|(hour, count)| (hour, Amount::of(*unit, *count))).collect();
            if hours.is_empty() {
                continue;
            }
            let shown = match selection {
                None => refusal.with_labels(Labels::empty()),
                Some(selection) if selection.includes(&refusal.labels) => Refusal::clone(refusal),
                Some(selection) => {
                    if !is_expired && !selection.hides_streams && selection.may_include(&refusal.labels) {
                        let total = self.unattributed.entry(key_of(refusal)).or_default();
                        hours.into_iter().for_each(|(_, amount)| *total += amount);
                    }
                    continue;
                }
            };
            let rows = if is_expired { &mut self.expired } else { &mut self.rows };
            let row = rows.entry((tenant.cloned(), shown)).or_default();
            hours.into_iter().for_each(|(hour, amount)| *row.entry(hour).or_default() += amount);
        }
    }

    /// Returns the sums, and the `limit` largest rows of refusals and of expired lines.
    pub fn finish(self, limit: usize) -> Refusals {
        let (reasons, rows, omitted) = listed(&self.expired, limit);
        let expired = reasons.into_iter().next().map(|total| ExpiredLines { total, rows, omitted });
        let (reasons, rows, omitted) = listed(&self.rows, limit);
        Refusals {
            start: self.hours.start * HOUR_SECONDS,
            end: self.hours.end * HOUR_SECONDS,
            reasons,
            rows,
            omitted,
            unattributed: explained(self.unattributed),
            expired,
            note: self.selections.map(|_| DENIED_PUSHES.to_owned()),
        }
    }
}

/// Returns the sums of `all` rows, the `limit` largest rows, and the number of the others.
fn listed(all: &Rows, limit: usize) -> (Vec<ReasonTotal>, Vec<RefusalRow>, usize) {
    let mut totals = Totals::new();
    let mut rows = Vec::new();
    for (key, hours) in all {
        let mut sum = Amount::default();
        hours.values().for_each(|amount| sum += *amount);
        *totals.entry(key_of(&key.1)).or_default() += sum;
        rows.push((sum, key, hours));
    }
    rows.sort_by_key(|(sum, ..)| Reverse(size(*sum)));
    let rows = rows.into_iter().take(limit).map(|(amount, (tenant, refusal), hours)| RefusalRow {
        tenant: tenant.as_ref().map_or_else(String::new, TenantId::to_string),
        labels: refusal.labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        reason: refusal.reason.to_string(),
        rule: refusal.rule.clone(),
        retryable: refusal.is_retryable,
        amount,
        hours: hours.iter().map(|(hour, it)| (hour * HOUR_SECONDS, it.lines, it.pushes, it.bytes)).collect(),
    });
    (explained(totals), rows.collect(), all.len().saturating_sub(limit))
}

fn key_of(refusal: &Refusal) -> (String, bool) {
    (refusal.reason.to_string(), refusal.is_retryable)
}

/// A push has at least one line.
fn size(amount: Amount) -> u64 {
    amount.lines.saturating_add(amount.pushes)
}

fn explained(totals: Totals) -> Vec<ReasonTotal> {
    let explain = |((reason, retryable), amount): ((String, bool), Amount)| {
        let text = Reason::named(&reason).map_or(UNKNOWN_REASON, Reason::text);
        let message = if retryable { format!("{text} {RETRYABLE}") } else { text.to_owned() };
        ReasonTotal { reason, retryable, amount, message }
    };
    let mut totals: Vec<_> = totals.into_iter().map(explain).collect();
    totals.sort_by_key(|total| Reverse(size(total.amount)));
    totals
}
