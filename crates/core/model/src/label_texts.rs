//! Names and values of labels, without a list of the streams that have them.

use std::collections::HashSet;

use crate::Labels;

/// A set of label names, or of the values of one label.
#[derive(Clone, Debug, Default)]
pub struct LabelTexts {
    /// The label whose values are collected; `None` collects names.
    name: Option<String>,
    texts: HashSet<String>,
}

impl LabelTexts {
    /// Creates a set for the values of the label `name`, or for label names if `name` is empty.
    pub fn of(name: &str) -> Self {
        Self { name: (!name.is_empty()).then(|| name.to_owned()), texts: HashSet::new() }
    }

    /// True if adding `labels` would not change the set.
    pub fn contains_all(&self, labels: &Labels) -> bool {
        match &self.name {
            Some(name) => labels.get(name).is_none_or(|value| self.texts.contains(value)),
            None => labels.iter().all(|(name, _)| self.texts.contains(name)),
        }
    }

    /// Adds the names or the value of a stream.
    pub fn add(&mut self, labels: &Labels) {
        match &self.name {
            Some(name) => {
                if let Some(value) = labels.get(name) {
                    self.add_text(value);
                }
            }
            None => labels.iter().for_each(|(name, _)| self.add_text(name)),
        }
    }

    /// Adds a text that was collected elsewhere.
    pub fn add_text(&mut self, text: &str) {
        if !self.texts.contains(text) {
            self.texts.insert(text.to_owned());
        }
    }

    /// The texts that were found, sorted.
    pub fn into_sorted(self) -> Vec<String> {
        let mut texts: Vec<String> = self.texts.into_iter().collect();
        texts.sort_unstable();
        texts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_values() {
        let streams = [vec![("app", "web"), ("pod", "1")], vec![("app", "web"), ("zone", "x")], vec![("pod", "0")]];
        for (name, expect) in [("", "app pod zone"), ("app", "web"), ("pod", "0 1"), ("host", "")] {
            let mut texts = LabelTexts::of(name);
            for labels in streams.clone().map(Labels::from_pairs) {
                texts.add(&labels);
                assert!(texts.contains_all(&labels), "{name} {labels}");
            }
            let unknown = Labels::from_pairs([("app", "db"), ("pod", "7"), ("host", "h")]);
            assert!(!texts.contains_all(&unknown), "{name}");
            assert_eq!(texts.into_sorted().join(" "), expect, "{name}");
        }
    }
}
