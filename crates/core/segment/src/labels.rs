//! The labels of a section's streams as interned names and values, so that a matcher runs once per distinct value
//! rather than once per stream.

use std::{collections::BTreeSet, sync::Arc};

use skald_model::DEMOTED_VALUE;

/// A label name and a predicate on its value. Streams without the label have the empty value.
pub type LabelTest<'a> = (&'a str, &'a dyn Fn(&str) -> bool);

/// The names and values of a section's labels, and the labels of each stream.
#[derive(Clone, Debug, Default)]
pub struct LabelTable {
    pub(crate) names: Vec<Arc<str>>,
    pub(crate) values: Vec<Arc<str>>,
    /// Name and value of each label of each stream.
    pub(crate) pairs: Vec<(u32, u32)>,
    /// End of each stream's pairs.
    pub(crate) ends: Vec<usize>,
    /// Names of the labels that some stream has demoted.
    pub(crate) demoted: Vec<Arc<str>>,
}

/// Cached result of a matcher for one value.
#[derive(Clone, Copy, PartialEq)]
enum Verdict {
    Untested,
    Pass,
    Fail,
}

impl LabelTable {
    /// The distinct label names.
    pub fn names(&self) -> &[Arc<str>] {
        &self.names
    }

    /// The names of the labels that some stream has demoted.
    pub fn demoted(&self) -> &[Arc<str>] {
        &self.demoted
    }

    /// Finds the demoted labels, once all streams are added.
    pub(crate) fn find_demoted(&mut self) {
        if !self.values.iter().any(is_placeholder) {
            return;
        }
        let pairs = self.pairs.iter().filter(|(_, value)| is_placeholder(&self.values[*value as usize]));
        let names: BTreeSet<u32> = pairs.map(|(name, _)| *name).collect();
        self.demoted = names.into_iter().map(|name| self.names[name as usize].clone()).collect();
    }

    /// Returns the distinct values of the label `name`, or the distinct label names if `name` is empty, in no
    /// particular order. Only streams marked in `selected`, which parallels the streams table, are considered.
    pub fn texts_of(&self, selected: &[bool], name: &str) -> Vec<&str> {
        let number = self.number(name);
        if !name.is_empty() && number.is_none() {
            return Vec::new();
        }
        let texts = if name.is_empty() { &self.names } else { &self.values };
        let mut found = vec![false; texts.len()];
        let mut start = 0;
        for (&end, &selected) in self.ends.iter().zip(selected) {
            if selected {
                for &(name, value) in &self.pairs[start..end] {
                    match number {
                        None => found[name as usize] = true,
                        Some(number) if name == number => found[value as usize] = true,
                        Some(_) => {}
                    }
                }
            }
            start = end;
        }
        texts.iter().zip(found).filter(|(_, found)| *found).map(|(text, _)| &**text).collect()
    }

    /// Returns, for each stream in the streams table, whether it passes all `tests`.
    ///
    /// A demoted label passes every test here. Its values must be tested with
    /// [`PageRead::select_rows`](crate::PageRead::select_rows).
    pub fn select(&self, tests: &[LabelTest<'_>]) -> Vec<bool> {
        let mut selected = vec![true; self.ends.len()];
        for (name, test) in tests {
            let Some(number) = self.number(name) else {
                if !test("") {
                    selected.fill(false);
                }
                continue;
            };
            let without = test("");
            let mut cached = vec![Verdict::Untested; self.values.len()];
            for (stream, selected) in selected.iter_mut().enumerate().filter(|(_, selected)| **selected) {
                *selected = match self.value(stream, number) {
                    None => without,
                    Some(value) => {
                        let cached = &mut cached[value as usize];
                        if *cached == Verdict::Untested {
                            let value = &*self.values[value as usize];
                            *cached = if value == DEMOTED_VALUE || test(value) { Verdict::Pass } else { Verdict::Fail };
                        }
                        *cached == Verdict::Pass
                    }
                };
            }
        }
        selected
    }

    /// Returns a test of whether two streams, given by their numbers, agree in all labels with these `names`.
    pub fn agreement<'n>(&self, names: impl Iterator<Item = &'n str>) -> impl Fn(usize, usize) -> bool {
        let numbers: Vec<u32> = names.filter_map(|name| self.number(name)).collect();
        move |a, b| numbers.iter().all(|&name| self.value(a, name) == self.value(b, name))
    }

    /// Returns a function that lists the codes of a stream's values for the labels with these `names`. Streams agree in
    /// these labels if their codes are equal.
    pub fn codes<'n>(&self, names: impl Iterator<Item = &'n str>) -> impl Fn(usize, &mut Vec<Option<u32>>) {
        let numbers: BTreeSet<u32> = names.filter_map(|name| self.number(name)).collect();
        move |stream, codes| {
            codes.clear();
            codes.extend(numbers.iter().map(|&name| self.value(stream, name)));
        }
    }

    /// Returns the approximate heap size.
    pub(crate) fn heap_bytes(&self) -> usize {
        let texts = self.names.iter().chain(&self.values).map(|text| text.len() + 32).sum::<usize>();
        texts + self.pairs.len() * size_of::<(u32, u32)>() + self.ends.len() * size_of::<usize>()
    }

    /// Returns the number of a stream's value for the label with the number `name`.
    fn value(&self, stream: usize, name: u32) -> Option<u32> {
        let start = if stream == 0 { 0 } else { self.ends[stream - 1] };
        self.pairs[start..self.ends[stream]].iter().find(|pair| pair.0 == name).map(|pair| pair.1)
    }

    fn number(&self, name: &str) -> Option<u32> {
        self.names.iter().position(|other| **other == *name).map(|number| number as u32)
    }
}

fn is_placeholder(value: &Arc<str>) -> bool {
    **value == *DEMOTED_VALUE
}
