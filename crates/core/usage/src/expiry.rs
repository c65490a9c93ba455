//! Reduces the rows of expired streams to totals by labels with few values.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use skald_logql::{Matcher, parse_matchers_allow_empty};
use skald_model::{DEMOTED_VALUE, Labels, TenantId};

use crate::{
    account::{Account, Subject, demote},
    table::Table,
};

/// A label with more values in a day names single streams rather than teams or services.
const FEW_VALUES_MAX: usize = 250;

/// Rows that remain of a tenant's expired ones. Labels with few values can still have many combinations.
const EXPIRED_ROWS_MAX: usize = 2000;

/// A selector with this value says that a label is demoted only where it was erased, and has not had many values.
pub(crate) const ERASED_VALUE: &str = "__erased__";

impl Table {
    /// The tenants that have rows which [`Table::expire`] would reduce.
    pub fn tenants_with_streams(&self) -> Vec<TenantId> {
        let detailed = self.accounts.iter().filter(|(_, account)| {
            let varied = varied_names(account);
            account.rows.len() > EXPIRED_ROWS_MAX
                || account.rows.keys().any(|subject| without_names(subject, &varied) != *subject)
        });
        detailed.map(|(tenant, _)| tenant.clone()).collect()
    }

    /// Reduces the streams of `tenant` that have expired. Selectors count as a stream without labels. All sums stay.
    /// Returns true if that changes the table.
    pub fn expire(&mut self, tenant: &TenantId, has_expired: impl Fn(&Labels) -> bool) -> bool {
        let Some(account) = self.remove(tenant) else { return false };
        let varied = varied_names(&account);
        let mut expired = Account::default();
        let mut is_changed = false;
        for (subject, hours) in account.rows {
            if has_expired(subject.stream().unwrap_or(&Labels::empty())) {
                let reduced = without_names(&subject, &varied);
                is_changed |= reduced != subject;
                expired.add(reduced, &hours);
            } else {
                self.add(tenant, subject, &hours);
            }
        }
        is_changed |= expired.rows.len() > EXPIRED_ROWS_MAX;
        while expired.rows.len() > EXPIRED_ROWS_MAX && expired.coarsen() {}
        for (subject, hours) in expired.rows {
            self.add(tenant, subject, &hours);
        }
        is_changed
    }
}

/// Returns the names with many values in the streams and selectors of `account`. A demoted label has had many, unless
/// an erasure has demoted it.
pub(crate) fn varied_names(account: &Account) -> BTreeSet<String> {
    let selectors = account.rows.keys().filter_map(|subject| match subject {
        Subject::Received(_) | Subject::Refused(..) => None,
        Subject::Read(selector) => Some(matchers(selector)),
    });
    let matchers: Vec<Matcher> = selectors.flatten().collect();
    let of_selectors = matchers.iter().map(|matcher| (matcher.name(), matcher.value()));
    let of_streams = account.streams().flat_map(|(labels, _)| labels.iter());
    let mut values = BTreeMap::<&str, HashSet<&str>>::new();
    for (name, value) in of_streams.chain(of_selectors) {
        values.entry(name).or_default().insert(value);
    }
    values.retain(|_, values| {
        let is_erased = values.remove(ERASED_VALUE);
        values.len() > FEW_VALUES_MAX || (values.contains(DEMOTED_VALUE) && !is_erased)
    });
    values.into_keys().map(str::to_owned).collect()
}

fn without_names(subject: &Subject, names: &BTreeSet<String>) -> Subject {
    match subject {
        Subject::Received(_) | Subject::Refused(..) => subject.with_stream(|labels| demote(labels, names)),
        Subject::Read(selector) => {
            let all = matchers(selector);
            let kept = all.iter().filter(|matcher| !names.contains(matcher.name()));
            let kept: Vec<String> = kept.map(Matcher::to_string).collect();
            if kept.len() == all.len() { subject.clone() } else { Subject::Read(format!("{{{}}}", kept.join(", "))) }
        }
    }
}

pub(crate) fn matchers(selector: &str) -> Vec<Matcher> {
    parse_matchers_allow_empty(selector).unwrap_or_default()
}
