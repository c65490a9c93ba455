//! The streams that demoted labels add to a list of streams or labels.

use hashbrown::HashSet;
use skald_model::{DEMOTED_VALUE, Labels};

use crate::matcher::Matcher;

/// A bounded set of restored streams. Labels are often demoted because they have too many values to list.
#[derive(Debug)]
pub struct Listing {
    /// The label whose values are listed. It is empty for label names, and `None` for whole streams.
    name: Option<String>,
    listed: HashSet<Labels>,
}

impl Listing {
    /// Maximum number of restored streams or values.
    pub const RESTORED_MAX: usize = 10_000;

    /// Creates a listing of the values of the label `name`, of label names if it is empty, or else of whole streams.
    pub fn new(name: Option<&str>) -> Self {
        Self { name: name.map(str::to_owned), listed: HashSet::new() }
    }

    /// Returns whether the rows of a stored stream are needed to tell if it is selected, or to list its values.
    pub fn needs_rows(&self, matchers: &[Matcher], stored: &Labels) -> bool {
        super::tests_rows(matchers, stored)
            || self.name.as_ref().is_some_and(|name| stored.get(name) == Some(DEMOTED_VALUE))
    }

    /// Returns the labels to list for a stream that was `restored` from `stored`. Once the listing is full, a new
    /// stream is listed as `stored`.
    pub fn entry(&mut self, stored: &Labels, restored: Labels) -> Labels {
        let entry = match self.name.as_deref() {
            None => restored,
            Some(name) if stored.get(name) == Some(DEMOTED_VALUE) => {
                Labels::from_pairs(restored.get(name).map(|value| (name, value)))
            }
            Some(_) => return stored.clone(),
        };
        if self.listed.len() < Self::RESTORED_MAX {
            self.listed.insert(entry.clone());
        }
        if self.listed.contains(&entry) { entry } else { stored.clone() }
    }
}
