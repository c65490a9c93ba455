//! FenceBeforeDelete: folded objects and pages are deleted only after a root has raised the orphan floor above them,
//! which makes every commit prepared earlier lose.

use std::collections::HashMap;

use skald_catalog::{Root, keys};

use super::Violations;

/// Time at which each folded object and page was first written.
#[derive(Default)]
pub(super) struct Fence(HashMap<String, i64>);

impl Fence {
    pub(super) fn written(&mut self, key: &str, now_ms: i64) {
        if is_folded(key) {
            self.0.entry(key.to_owned()).or_insert(now_ms);
        }
    }

    pub(super) fn deleted(&self, key: &str, newest: &Root, violations: &mut Violations) {
        let floor_ms = newest.orphan_floor.as_millis();
        if self.0.get(key).is_some_and(|&written_ms| written_ms > floor_ms) {
            violations.add("FenceBeforeDelete", || format!("{key} is younger than the orphan floor"));
        }
    }
}

fn is_folded(key: &str) -> bool {
    key.starts_with("seg/") || key.starts_with(&keys::pages_prefix(0))
}
