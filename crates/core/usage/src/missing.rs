//! The part of the record of refusals that queries warn of: lines that were meant to be stored, and never will be.

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use skald_logql::{Matcher, demoted};
use skald_model::TenantId;

use crate::{
    DAY_HOURS,
    account::Subject,
    reason::Reason,
    refusal::{Refusal, Unit},
    report::Selection,
    table::{Kind, Table},
};

/// The lines of known streams that were rejected for good, or throttled by a rule.
#[derive(Debug, Default)]
pub struct MissingLines {
    /// By day since the epoch.
    days: BTreeMap<u32, Table>,
}

/// The streams and hours that one selector of a query reads.
#[derive(Debug)]
pub struct SelectedHours {
    /// The matchers on labels for each tenant. The record has no lines, so a demoted label passes any matcher.
    pub matchers: BTreeMap<TenantId, Vec<Matcher>>,
    /// Hours since the epoch.
    pub hours: Range<i64>,
}

/// The lines that are missing for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingTotal {
    /// Why the lines were not stored.
    pub reason: Reason,
    /// Number of lines.
    pub lines: u64,
    /// From the first to the last hour in which such lines arrived.
    pub hours: Range<i64>,
}

impl MissingLines {
    /// Keeps up to `bytes_max` of the `encoded` table of a `day` since the epoch, if the table is readable. CPU-bound.
    pub fn add_day(&mut self, day: u32, encoded: &[u8], bytes_max: usize) {
        let Some(table) = Table::decode_as(Kind::Refusals, encoded, |_| true) else { return };
        let mut missing = Table::of(Kind::Refusals);
        for (tenant, account) in table.accounts {
            for (subject, hours) in account.rows {
                if missing_lines_of(&subject).is_some() {
                    missing.add(&tenant, subject, &hours);
                }
            }
        }
        missing.shrink_to(bytes_max);
        self.days.insert(day, missing);
    }

    /// Returns whether any stream of `tenant` lacks lines.
    pub fn concerns(&self, tenant: &TenantId) -> bool {
        self.days.values().any(|table| table.accounts.contains_key(tenant))
    }

    /// Returns the lines of the `visible` streams that arrived within any of `selected`, largest total first. A line counts
    /// once. CPU-bound.
    pub fn totals(&self, visible: &BTreeMap<TenantId, Selection>, selected: &[SelectedHours]) -> Vec<MissingTotal> {
        let mut totals = BTreeMap::new();
        for (tenant, visible) in visible {
            for (day, table) in &self.days {
                for (subject, counts) in table.accounts.get(tenant).into_iter().flat_map(|account| &account.rows) {
                    let Some((refusal, reason)) = missing_lines_of(subject) else { continue };
                    if !visible.includes(&refusal.labels) {
                        continue;
                    }
                    let selects_stream = |one: &&SelectedHours| {
                        one.matchers.get(tenant).is_some_and(|matchers| demoted::may_match(matchers, &refusal.labels))
                    };
                    let ranges: Vec<_> = selected.iter().filter(selects_stream).map(|one| &one.hours).collect();
                    for (hour, &lines) in (i64::from(*day) * DAY_HOURS..).zip(counts) {
                        if lines > 0 && ranges.iter().any(|hours| hours.contains(&hour)) {
                            let empty = MissingTotal { reason, lines: 0, hours: hour..hour + 1 };
                            totals.entry(reason).or_insert(empty).add(hour, lines);
                        }
                    }
                }
            }
        }
        let mut totals: Vec<MissingTotal> = totals.into_values().collect();
        totals.sort_by_key(|total| Reverse(total.lines));
        totals
    }
}

impl MissingTotal {
    fn add(&mut self, hour: i64, lines: u64) {
        self.lines = self.lines.saturating_add(lines);
        self.hours = self.hours.start.min(hour)..self.hours.end.max(hour + 1);
    }
}

/// Returns the refusal of a row and its reason, if the row counts missing lines of a known stream.
fn missing_lines_of(subject: &Subject) -> Option<(&Refusal, Reason)> {
    let Subject::Refused(refusal, Unit::Lines) = subject else { return None };
    // The reason of a later version may be another way to drop lines on purpose.
    let reason = Reason::named(&refusal.reason)?;
    let is_intended = matches!(reason, Reason::RuleDrop | Reason::RuleSample | Reason::Expired);
    if is_intended || refusal.is_retryable || refusal.labels.is_empty() {
        return None;
    }
    Some((refusal, reason))
}

#[cfg(test)]
mod tests {
    use skald_logql::parse_matchers_allow_empty;
    use skald_model::Labels;

    use super::*;
    use crate::{Amount, Meter};

    fn tenant(name: &str) -> TenantId {
        TenantId::new(name).unwrap()
    }

    fn of_app(reason: Reason, app: &str) -> Refusal {
        Refusal::of_stream(reason, &Labels::from_pairs([("app", app)]))
    }

    /// Returns the record of day 1, from the tenant, the hour of the day, the refusal and the lines of each row.
    fn record(rows: impl IntoIterator<Item = (&'static str, usize, Refusal, u64)>, bytes_max: usize) -> MissingLines {
        let (meter, mut table) = (Meter::of(Kind::Refusals, u64::MAX), Table::of(Kind::Refusals));
        for (id, hour, refusal, lines) in rows {
            meter.refused(Some(&tenant(id)), refusal, Amount::of_lines(lines, 10 * lines));
            table.merge(meter.take(), hour);
        }
        let mut missing = MissingLines::default();
        missing.add_day(1, &table.encode(), bytes_max);
        missing
    }

    fn selected(selector: &str, hours: Range<i64>) -> SelectedHours {
        SelectedHours { matchers: [(tenant("t"), parse_matchers_allow_empty(selector).unwrap())].into(), hours }
    }

    fn all_streams() -> BTreeMap<TenantId, Selection> {
        ["t", "u"].map(|name| (tenant(name), Selection::default())).into()
    }

    #[test]
    fn only_unwanted_and_final_losses_of_known_streams_count() {
        for &reason in Reason::ALL {
            let is_intended = ["dropped_by_rule", "sampled_by_rule", "past_retention"].contains(&reason.name());
            for (refusal, is_missing) in [
                (of_app(reason, "a"), !is_intended),
                (of_app(reason, "a").retryable(true), false),
                (Refusal::new(reason), false),
            ] {
                let missing = record([("t", 3, refusal.clone(), 7)], usize::MAX);
                let expect = Vec::from_iter(is_missing.then_some(MissingTotal { reason, lines: 7, hours: 27..28 }));
                assert_eq!(missing.totals(&all_streams(), &[selected("{}", 0..99)]), expect, "{refusal:?}");
                assert_eq!(missing.concerns(&tenant("t")), is_missing, "{refusal:?}");
            }
        }
    }

    #[test]
    fn lines_count_once_by_stream_and_hour_of_arrival() {
        let rows = [
            ("t", 1, of_app(Reason::TooOld, "a"), 1),
            ("t", 5, of_app(Reason::TooOld, "a"), 2),
            ("t", 5, of_app(Reason::TooOld, "b"), 4),
            ("t", 6, of_app(Reason::RuleThrottle, "b"), 8),
            ("u", 5, of_app(Reason::TooOld, "a"), 16),
        ];
        let missing = record(rows, usize::MAX);
        let (a, b) = (r#"{app="a"}"#, r#"{app="b"}"#);
        for (selected, expect) in [
            (vec![selected(a, 0..99)], vec![(3, 25..30)]),
            (vec![selected(a, 26..29)], vec![]),
            (vec![selected(a, 29..30), selected(a, 26..99)], vec![(2, 29..30)]),
            (vec![selected(a, 25..26), selected(b, 29..30)], vec![(5, 25..30)]),
            (vec![selected(b, 0..99)], vec![(8, 30..31), (4, 29..30)]),
            (vec![selected(r#"{app="c"}"#, 0..99)], vec![]),
        ] {
            let totals = missing.totals(&all_streams(), &selected).into_iter().map(|total| (total.lines, total.hours));
            assert_eq!(Vec::from_iter(totals), expect, "{selected:?}");
        }
    }

    #[test]
    fn a_flood_of_streams_keeps_to_the_bound() {
        let rows = (0..1000).map(|number| ("t", 0, of_app(Reason::LineTooLong, &number.to_string()), 1));
        let missing = record(rows, 10_000);
        assert!(missing.days[&1].memory_bytes() <= 10_000);
        assert_eq!(missing.totals(&all_streams(), &[selected("{}", 0..99)])[0].lines, 1000);
    }
}
