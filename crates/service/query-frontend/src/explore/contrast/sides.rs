//! The counts of the selected lines and of their baseline, and the values that are worth reporting. Pure.

use std::collections::{BTreeMap, BTreeSet};

use skald_logql::field_names;
use skald_patterns::contrast::{self, ARRAY, Comparison, Count, Derived, LONG_VALUE, Lines, ValueCounts, ValueLines};

use super::request::Order;

/// Limit on the text of the values that are counted again.
const RECOUNTED_BYTES_MAX: usize = 1 << 20;

/// Limit on the values that a deep contrast arranges in rows.
const ARRANGED_MAX: usize = 2000;

/// Last words of the names of identifiers and counters, whose ranges mean nothing.
const IDENTIFIERS: [&str; 8] = ["id", "pid", "tid", "seq", "sequence", "offset", "order", "number"];

/// The counts of one pass.
pub(super) struct Sides {
    pub(super) selected: ValueCounts,
    /// `None` if the most frequent values are listed.
    pub(super) others: Option<ValueCounts>,
    /// Whether `others` includes the selected lines.
    pub(super) overlap: bool,
    /// True if the baseline is another time.
    pub(super) is_over_time: bool,
}

/// The values that may be reported.
#[derive(Default)]
pub(super) struct Candidates {
    pub(super) totals: Lines,
    /// False if the most frequent values are listed.
    has_baseline: bool,
    order: Order,
    /// True if the baseline is another time.
    is_over_time: bool,
    /// Those whose counts are exact.
    pub(super) exact: Vec<ValueLines>,
    /// The fields and values that need a second pass.
    pub(super) unsure: Vec<(String, String)>,
    /// The fields that were compared, each with the [parsers](contrast::FieldCounts::parsers) that it needs.
    pub(super) fields: BTreeMap<String, u32>,
    /// The fields of which a value that could differ is left out.
    pub(super) skipped: BTreeSet<String>,
    /// True if a field that could differ is not even known by its name.
    pub(super) lacks_fields: bool,
    /// The number of values that were looked at.
    pub(super) compared: u64,
    /// The fields that describe a failure, as far as the query and the counts show.
    symptoms: BTreeSet<String>,
}

impl Candidates {
    /// Returns the first `limit` rows of the exact values that a response would list. Only a deep contrast shares rows.
    pub(super) fn rows(&self, limit: usize) -> Vec<Vec<ValueLines>> {
        if self.order != Order::Deep {
            return self.listed(limit).into_iter().map(|found| vec![found]).collect();
        }
        contrast::rows(self.listed(ARRANGED_MAX), self.totals, limit, |field| self.symptoms.contains(field))
    }

    /// Returns the arrays whose templates or ranges differ. No filter selects their lines, so they have no row.
    pub(super) fn unlisted_arrays(&self, listed: &[&str]) -> BTreeSet<String> {
        let is_unlisted = |found: &&ValueLines| {
            Derived::of(&found.value).is_some() && self.is_array(&found.field) && !listed.contains(&&*found.field)
        };
        let derived = self.exact.iter().filter(is_unlisted).cloned().collect();
        contrast::differing(derived, self.totals, self.compared).into_iter().map(|found| found.field).collect()
    }

    fn ranked(&self, limit: usize) -> Vec<ValueLines> {
        self.rows(limit).into_iter().flatten().collect()
    }

    fn listed(&self, limit: usize) -> Vec<ValueLines> {
        let mut values = self.exact.clone();
        values.retain(|found| Derived::of(&found.value).is_none() || !self.is_array(&found.field));
        // Of the labels that say the same, the shortest value stays.
        values.sort_by(|a, b| (a.value.len(), &a.field, &a.value).cmp(&(b.value.len(), &b.field, &b.value)));
        let (totals, compared) = (self.totals, self.compared + self.fields.len() as u64);
        let is_label = |field: &str| self.parsers(field) == 0;
        let values = match (self.has_baseline, self.order) {
            (true, Order::Difference) => contrast::differing(values, totals, compared),
            (true, Order::Causes | Order::Deep) => {
                let sides = Comparison { totals, compared, is_over_time: self.is_over_time };
                let values = contrast::without_overlaps(contrast::differing(values, totals, compared), totals);
                contrast::causes_first(values, sides, is_label)
            }
            (false, _) => contrast::frequent(values, totals),
        };
        let mut listed = Vec::new();
        for value in values {
            if listed.len() == limit {
                break;
            }
            if !listed.iter().any(|earlier| contrast::repeats(&value, earlier, is_label)) {
                listed.push(value);
            }
        }
        listed
    }

    /// Notes the parsers that the lines of `sides` need. A sample may have lacked some of their formats.
    pub(super) fn add_parsers(&mut self, sides: &Sides) {
        for (name, field) in sides.all().flat_map(ValueCounts::fields) {
            self.fields.get_mut(name).into_iter().for_each(|parsers| *parsers |= field.parsers);
        }
    }

    pub(super) fn is_array(&self, field: &str) -> bool {
        self.parsers(field) & ARRAY != 0
    }

    pub(super) fn parsers(&self, field: &str) -> u32 {
        self.fields.get(field).copied().unwrap_or(0)
    }
}

impl Sides {
    pub(super) fn all(&self) -> impl Iterator<Item = &ValueCounts> {
        [&self.selected].into_iter().chain(&self.others)
    }

    pub(super) fn totals(&self) -> Lines {
        self.lines(self.selected.lines, self.others.as_ref().map_or(0, |others| others.lines))
    }

    fn lines(&self, selected: u64, others: u64) -> Lines {
        // Lines may arrive between the counts.
        Lines { selected, baseline: if self.overlap { others.saturating_sub(selected) } else { others } }
    }

    /// Returns the lines of a value, if as many as possible are selected, and if as few as possible are.
    pub(super) fn bounds(&self, field: &str, value: &str) -> [Lines; 2] {
        let selected = self.selected.get(field, value);
        let others = self.others.as_ref().map_or(Count::default(), |others| others.get(field, value));
        [self.lines(selected.most(), others.lines), self.lines(selected.lines, others.most())]
    }

    /// Returns the values that may be among the `limit` that are listed. `tested` labels select the lines.
    pub(super) fn candidates(&self, tested: &[String], order: Order, limit: usize) -> Candidates {
        let (totals, all) = (self.totals(), || self.all());
        let compared = all().map(|counts| counts.seen_values).max().unwrap_or(0);
        let (has_baseline, is_over_time) = (self.others.is_some(), self.is_over_time);
        let mut found = Candidates { totals, has_baseline, order, is_over_time, compared, ..Default::default() };
        let mut values = BTreeSet::new();
        for (counts, total) in all().zip([totals.selected, totals.baseline]) {
            let may_hide = |lines: u64| self.others.is_some() && contrast::may_differ(lines, total);
            found.lacks_fields |= may_hide(counts.unlisted_max);
            for (name, field) in counts.fields().filter(|(name, _)| contrast::is_telling(name, tested)) {
                *found.fields.entry(name.to_owned()).or_default() |= field.parsers;
                let plain = field.values.iter().filter(|(value, _)| Derived::of(value).is_none());
                let listed: u64 = plain.map(|(_, count)| count.lines).sum();
                if may_hide(field.unlisted_max) && may_hide(field.present.most().saturating_sub(listed)) {
                    found.skipped.insert(name.to_owned());
                }
                let is_frequent = |count: &Count| self.others.is_none() || contrast::may_differ(count.most(), total);
                let frequent = field.values.iter().filter(|(_, count)| is_frequent(count)).map(|(value, _)| &**value);
                values.extend(frequent.chain([""]).map(|value| (name, value)));
            }
        }
        let ranges = if order == Order::Deep { self.deepen(&mut found, tested) } else { Vec::new() };
        values.extend(ranges.iter().map(|(field, range)| (&**field, &**range)));
        let compared = found.compared;
        let most = |(field, value): (&str, &str)| ValueLines {
            field: field.to_owned(),
            value: value.to_owned(),
            lines: self.bounds(field, value)[0],
        };
        let may_differ = |(field, value): &(&str, &str)| {
            self.bounds(field, value).into_iter().any(|lines| contrast::differs(lines, totals, compared))
        };
        let values: Vec<ValueLines> = match self.others {
            Some(_) => values.into_iter().filter(may_differ).map(most).collect(),
            // Some may repeat others, or turn out to be rarer.
            None => {
                contrast::frequent(values.into_iter().map(most).collect(), totals).into_iter().take(4 * limit).collect()
            }
        };
        let mut room = RECOUNTED_BYTES_MAX;
        for ValueLines { field, value, lines } in values {
            let is_exact = lines == self.bounds(&field, &value)[1];
            match room.checked_sub(field.len() + value.len()) {
                _ if value == LONG_VALUE => _ = found.skipped.insert(field),
                _ if is_exact => found.exact.push(ValueLines { field, value, lines }),
                Some(left) => {
                    room = left;
                    found.unsure.push((field, value));
                }
                None => _ = found.skipped.insert(field),
            }
        }
        // In the order of causes, a small difference can precede a large one, or make it a mirror.
        if order == Order::Difference {
            self.drop_outranked(&mut found, limit);
        }
        found
    }

    /// Notes the symptoms among the fields of `found`. Returns the best range of each field that has numbers.
    fn deepen(&self, found: &mut Candidates, tested: &[String]) -> Vec<(String, String)> {
        let mut buckets = BTreeMap::<&str, BTreeMap<u32, [u64; 2]>>::new();
        for (side, counts) in self.all().enumerate() {
            for (name, field) in counts.fields().filter(|(name, _)| found.fields.contains_key(*name)) {
                for (bucket, lines) in &field.buckets {
                    buckets.entry(name).or_default().entry(*bucket).or_default()[side] = *lines;
                }
            }
        }
        for name in found.fields.keys() {
            let (without, totals) = (self.bounds(name, "")[0], found.totals);
            let (selected, baseline) =
                (totals.selected.saturating_sub(without.selected), totals.baseline.saturating_sub(without.baseline));
            // `rcode_name` restates a test of `rcode`.
            let restates = |test: &String| {
                name.strip_prefix(test).is_some_and(|rest| matches!(rest, "_name" | "_text" | "_class"))
            };
            if 20 * baseline <= selected.min(totals.baseline) || tested.iter().any(restates) {
                found.symptoms.insert(name.clone());
            }
        }
        buckets.retain(|name, _| field_names::words(name).last().is_none_or(|word| !IDENTIFIERS.contains(&&**word)));
        let best = |(name, buckets): (&str, BTreeMap<u32, [u64; 2]>)| {
            let buckets =
                buckets.into_iter().map(|(bucket, [selected, others])| (bucket, self.lines(selected, others)));
            let (range, tried) = contrast::best_range(&buckets.collect(), found.totals)?;
            found.compared += tried;
            Some((name.to_owned(), range))
        };
        buckets.into_iter().filter_map(best).collect()
    }

    /// Like [`Sides::candidates`], for counts that are estimates. All candidates are unsure. Each field costs a column in
    /// all lines, so they come only from the fields of the leading values.
    pub(super) fn shortlist(&self, tested: &[String], order: Order, limit: usize) -> Candidates {
        // These orders prune nothing.
        let unpruned = if order == Order::Deep { order } else { Order::Causes };
        let mut found = Candidates { order, ..self.candidates(tested, unpruned, limit) };
        for (field, value) in std::mem::take(&mut found.unsure) {
            found.exact.push(ValueLines { lines: self.bounds(&field, &value)[0], field, value });
        }
        // Some will turn out smaller than their estimates.
        let mut listed = found.ranked(limit + limit.div_ceil(4));
        if self.others.is_none() {
            listed.extend(self.in_all_lines(tested).into_iter().take(4 * limit));
        }
        let fields: BTreeSet<String> = listed.iter().map(|leading| leading.field.clone()).collect();
        listed.extend(std::mem::take(&mut found.exact).into_iter().filter(|other| fields.contains(&other.field)));
        let (mut seen, mut room) = (BTreeSet::new(), RECOUNTED_BYTES_MAX);
        for ValueLines { field, value, .. } in listed {
            match room.checked_sub(field.len() + value.len()) {
                _ if !seen.insert((field.clone(), value.clone())) => {}
                Some(left) => {
                    room = left;
                    found.unsure.push((field, value));
                }
                None => _ = found.skipped.insert(field),
            }
        }
        found
    }

    /// Returns the values that all selected lines have. They are listed last, but first if a line outside a sample lacks them.
    fn in_all_lines(&self, tested: &[String]) -> Vec<ValueLines> {
        let lines = self.totals();
        let mut shared = BTreeSet::new();
        for (name, field) in self.selected.fields().filter(|(name, _)| contrast::is_telling(name, tested)) {
            let values =
                field.values.iter().filter(|(value, count)| count.lines >= lines.selected && &***value != LONG_VALUE);
            shared.extend(values.map(|(value, _)| (name, &**value)));
        }
        shared
            .into_iter()
            .map(|(field, value)| ValueLines { field: field.into(), value: value.into(), lines })
            .collect()
    }

    /// Spares the second pass the values that cannot enter a list of `limit` exact ones.
    fn drop_outranked(&self, found: &mut Candidates, limit: usize) {
        let listed = found.ranked(limit);
        let Some(last) = listed.last() else { return };
        if !found.has_baseline || listed.len() != limit {
            return;
        }
        let is_outranked = |lines| contrast::differs_less(lines, last.lines, found.totals);
        found.unsure.retain(|(field, value)| !self.bounds(field, value).into_iter().all(is_outranked));
    }
}

#[cfg(test)]
mod tests {
    use skald_patterns::contrast::FieldCounts;

    use super::*;

    /// The counts of 1000 lines, each field with one value.
    fn counts(fields: [(&str, u64, u64); 3]) -> ValueCounts {
        let mut counts = ValueCounts::default();
        counts.lines = 1000;
        for (name, lines, missed) in fields {
            let mut field = FieldCounts::new(Count { lines: 1000, missed: 0 }, 1, 0);
            field.values.insert("v".into(), Count { lines, missed });
            counts.insert(name, field);
        }
        counts
    }

    #[test]
    fn only_values_that_may_enter_the_list_are_counted_again() {
        let selected = counts([("exact", 600, 0), ("near", 595, 5), ("far", 400, 5)]);
        let others = counts([("exact", 100, 0), ("near", 100, 0), ("far", 100, 0)]);
        let sides = Sides { selected, others: Some(others), overlap: false, is_over_time: true };
        for (order, limit, expect) in [
            (Order::Difference, 1, &["near"][..]),
            (Order::Difference, 2, &["far", "near"]),
            (Order::Causes, 1, &["far", "near"]),
        ] {
            let unsure = sides.candidates(&[], order, limit).unsure;
            assert_eq!(Vec::from_iter(unsure.iter().map(|(field, _)| field)), expect, "{limit}");
        }
    }
}
