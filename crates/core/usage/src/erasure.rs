//! Takes the label values of erased streams out of a table. All sums stay.
//!
//! A table cannot tell whether a delete request has left lines of a stream. So it names [candidates](Table::candidates),
//! and the caller [erases](Table::erase) those that no stored line has.

mod selectors;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use skald_logql::{Matcher, demoted};
use skald_model::{DEMOTED_VALUE, Labels, TenantId};

use crate::{
    account::{Hours, Subject},
    expiry::{ERASED_VALUE, matchers, varied_names},
    table::Table,
};

/// A processed delete request, as it concerns one day.
#[derive(Clone, Copy, Debug)]
pub struct Erasure<'a> {
    /// Its selector.
    pub matchers: &'a [Matcher],
    /// True if it has no filter, and its range reaches into the day.
    pub takes_whole_streams: bool,
}

impl Erasure<'_> {
    /// An expired stream has no lines whatever the request did, so only a request for the stream itself erases it.
    fn may_have_erased(&self, stream: &Labels, has_expired: bool) -> bool {
        let is_certain = || self.takes_whole_streams && !demoted::tests_rows(self.matchers, stream);
        demoted::may_match(self.matchers, stream) && (!has_expired || is_certain())
    }
}

/// A set of labels with their values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LabelValues(BTreeMap<String, BTreeSet<String>>);

impl LabelValues {
    /// Returns each name and value.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.keys().flat_map(|name| self.of(name).map(move |value| (name.as_str(), value)))
    }

    /// Returns true if it has no value.
    pub fn is_empty(&self) -> bool {
        self.0.values().all(BTreeSet::is_empty)
    }

    /// Removes the values that `keep` rejects.
    pub fn retain(&mut self, keep: impl Fn(&str, &str) -> bool) {
        for (name, values) in &mut self.0 {
            values.retain(|value| keep(name, value));
        }
    }

    fn of(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0.get(name).into_iter().flatten().map(String::as_str)
    }

    fn contains(&self, name: &str, value: &str) -> bool {
        self.0.get(name).is_some_and(|values| values.contains(value))
    }

    fn insert(&mut self, name: &str, value: &str) {
        if !["", DEMOTED_VALUE, ERASED_VALUE].contains(&value) && !self.contains(name, value) {
            self.0.entry(name.to_owned()).or_default().insert(value.to_owned());
        }
    }

    fn remove(&mut self, name: &str, value: &str) {
        if let Some(values) = self.0.get_mut(name) {
            values.remove(value);
        }
    }
}

impl Table {
    /// Returns the label values of `tenant` that the `new` requests may have erased. A value is left out if it belongs
    /// to a stream that none of `all` requests can have erased.
    pub fn candidates(
        &self,
        tenant: &TenantId,
        new: &[Erasure<'_>],
        all: &[Erasure<'_>],
        has_expired: impl Fn(&Labels) -> bool,
    ) -> LabelValues {
        let mut candidates = LabelValues::default();
        let Some(account) = self.accounts.get(tenant) else { return candidates };
        if new.is_empty() {
            return candidates;
        }
        let is_selected = |requests: &[Erasure<'_>], stream: &Labels| {
            let has_expired = has_expired(stream);
            requests.iter().any(|request| request.may_have_erased(stream, has_expired))
        };
        for subject in account.rows.keys() {
            match subject {
                Subject::Received(stream) if is_selected(new, stream) => {
                    stream.iter().for_each(|(name, value)| candidates.insert(name, value));
                }
                Subject::Received(_) | Subject::Refused(..) => {}
                // A query may name a stream of an earlier day, and by another label than the request does.
                Subject::Read(selector) => {
                    for label in matchers(selector).iter().flat_map(selectors::named_labels) {
                        if !has_expired(&label) || is_selected(new, &label) {
                            label.iter().for_each(|(name, value)| candidates.insert(name, value));
                        }
                    }
                }
            }
        }
        for (stream, _) in account.streams() {
            if stream.iter().any(|(name, value)| candidates.contains(name, value)) && !is_selected(all, stream) {
                stream.iter().for_each(|(name, value)| candidates.remove(name, value));
            }
        }
        candidates
    }

    /// Demotes the `erased` values in the streams and selectors of `tenant`.
    pub fn erase(&mut self, tenant: &TenantId, erased: &LabelValues) {
        let Some(account) = self.remove(tenant) else { return };
        let varied = varied_names(&account);
        let names: BTreeSet<&str> = erased.iter().map(|(name, _)| name).collect();
        for name in names.into_iter().filter(|name| !varied.contains(*name)) {
            self.add(tenant, Subject::Read(format!("{{{name}=\"{ERASED_VALUE}\"}}")), &Hours::default());
        }
        for (subject, hours) in account.rows {
            let subject = match subject {
                Subject::Received(stream) => Subject::Received(without(&stream, erased)),
                Subject::Read(selector) => Subject::Read(selectors::without(selector, erased)),
                Subject::Refused(..) => subject,
            };
            self.add(tenant, subject, &hours);
        }
    }

    /// Returns a function from the id of a request of `tenant` to its mark, which a merged table
    /// [lists](Table::contained) once the request is applied. Marks depend on the sum of the tenant's counts, so they
    /// lapse when counts are added.
    pub fn marks(&self, tenant: &TenantId) -> impl Fn(u64) -> u64 + use<> {
        let counts = self.accounts.get(tenant).into_iter().flat_map(|account| account.rows.values().flatten());
        let sum = counts.copied().fold(0, u64::wrapping_add);
        move |request| request ^ sum
    }
}

fn without(stream: &Labels, erased: &LabelValues) -> Labels {
    let demote = |(name, value)| (name, if erased.contains(name, value) { DEMOTED_VALUE } else { value });
    Labels::from_pairs(stream.iter().map(demote))
}
