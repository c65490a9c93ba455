//! LiveIsPresent: a root's objects exist when it takes effect, and for as long as readers may hold it.

use std::collections::HashMap;

use skald_catalog::{Content, keys};

use super::{Violations, objects::Objects, roots::Roots};

/// The last generation that referenced each object.
#[derive(Default)]
pub(super) struct Live(HashMap<String, u64>);

impl Live {
    /// Checks a root as it takes effect.
    pub(super) fn rooted(&mut self, content: &Content, objects: &Objects, violations: &mut Violations) {
        let generation = content.root().generation;
        let pages = content.root().pages.iter().map(|page| keys::page_key(0, page.hash));
        for key in content.entries().map(|entry| entry.object.to_string()).chain(pages) {
            if objects.get(&key).is_none() {
                violations.add("LiveIsPresent", || format!("root {generation} names {key}, which is not there"));
            }
            self.0.insert(key, generation);
        }
    }

    pub(super) fn deleted(&self, key: &str, now_ms: i64, roots: &Roots, violations: &mut Violations) {
        if let Some(&generation) = self.0.get(key)
            && roots.is_kept(generation, now_ms)
        {
            violations.add("LiveIsPresent", || format!("{key} is deleted, and root {generation} names it"));
        }
    }
}
