//! Passes every change of the bucket to the checkers as it takes effect.

use std::{collections::HashSet, sync::Arc, time::Duration};

use bytes::Bytes;
use skald_catalog::{Content, Root, decode_page, is_seal, keys};
use skald_model::Writer;
use skald_segment::{Directory, DirectoryRead, SectionEntry};

use super::{Violations, fence::Fence, live::Live, logs::Logs, objects::Objects, roots::Roots, swap};
use crate::rows::{Row, Section};

/// The bucket as checkers see it.
#[derive(Default)]
pub(crate) struct Watch {
    objects: Objects,
    logs: Logs,
    roots: Roots,
    live: Live,
    fence: Fence,
    /// See [`swap::check`].
    counted: HashSet<u64>,
    /// LISTs of the ledger of delete requests. They follow changes of the requests, which are no steady state.
    pub(crate) ledger_lists: u64,
    /// Sections that merges have copied.
    pub(crate) copied: usize,
    pub(crate) violations: Violations,
}

impl Watch {
    /// Records that `body` was written to `key`.
    pub(crate) fn written(&mut self, key: &str, body: &Bytes, now_ms: i64) {
        let before = self.objects.bodies.insert(key.to_owned(), body.clone());
        self.fence.written(key, now_ms);
        if let Some((writer, seq)) = keys::parse_log_key(key) {
            let consumed = self.roots.newest().root().consumed.get(&writer);
            self.logs.written(&writer, seq, body, &self.objects, consumed, &mut self.violations);
        } else if keys::parse_root_key(0, key).is_some() {
            self.rooted(key, body, before.is_some_and(|before| before != body), now_ms);
        }
    }

    /// Records that `key` is about to be deleted.
    pub(crate) fn deleted(&mut self, key: &str, now_ms: i64) {
        let Some(body) = self.objects.bodies.remove(key) else { return };
        self.objects.deleted_keys.insert(key.to_owned());
        if let Some((writer, seq)) = keys::parse_log_key(key) {
            self.logs.deleted((&writer, seq), &body, self.roots.newest().root(), &mut self.violations);
            // A reader that misses a SEAL misses no rows.
            if !is_seal(&body) && self.roots.needs_log(&writer, seq, now_ms) {
                self.violations.add("LiveIsPresent", || format!("{key} is deleted before kept roots have consumed it"));
            }
        } else if let Some(generation) = keys::parse_root_key(0, key) {
            if self.roots.is_kept(generation, now_ms) {
                self.violations.add("LiveIsPresent", || format!("root {generation} is deleted within the grace"));
            }
        } else {
            self.live.deleted(key, now_ms, &self.roots, &mut self.violations);
            self.fence.deleted(key, self.roots.newest().root(), &mut self.violations);
        }
    }

    /// Records that the ingester of `writer` was marked as sealed in the ring, after being `silent` for this long.
    pub(crate) fn marked_sealed(&mut self, writer: &Writer, silent: Duration) {
        self.logs.marked_sealed(writer, silent, &mut self.violations);
    }

    /// Number of ingesters marked as sealed.
    pub(crate) fn marked_sealed_count(&self) -> usize {
        self.logs.marked_sealed
    }

    /// Records that a gateway served this root.
    pub(crate) fn served_from(&mut self, generation: u64, now_ms: i64) {
        self.roots.served_from(generation, now_ms, &mut self.violations);
    }

    /// The rows of a section, or `None` if its object does not exist.
    pub(crate) fn rows(&mut self, object: &str, entry: &SectionEntry) -> Option<Arc<Section>> {
        self.objects.rows(object, entry)
    }

    /// The newest root that took effect.
    pub(crate) fn newest(&self) -> &Arc<Content> {
        self.roots.newest()
    }

    /// Objects that the newest root does not reference and that will never be read.
    pub(super) fn garbage(&self) -> impl Iterator<Item = &str> {
        let newest = self.newest();
        let pages = newest.root().pages.iter().map(|page| keys::page_key(0, page.hash));
        let referenced: HashSet<String> = newest.entries().map(|entry| entry.object.to_string()).chain(pages).collect();
        let consumed = |key: &str| {
            let position = keys::parse_log_key(key);
            position.is_some_and(|(writer, seq)| seq <= newest.root().consumed.get(&writer))
        };
        let all = self.objects.bodies.iter().filter(|(key, _)| !self.objects.deleted_keys.contains(*key));
        let garbage = all.filter(move |(key, body)| match key.starts_with("log/") {
            true => consumed(key) && !is_seal(body),
            false => (key.starts_with("seg/") || key.starts_with(&keys::pages_prefix(0))) && !referenced.contains(*key),
        });
        garbage.map(|(key, _)| key.as_str())
    }

    /// Every row in the bucket, with its object. Skips objects recreated after their deletion, because real buckets
    /// reject requests that are so late.
    pub(super) fn all_rows(&mut self) -> Vec<(Arc<str>, Row)> {
        let mut found = Vec::new();
        let once = self.objects.bodies.keys().filter(|key| !self.objects.deleted_keys.contains(*key));
        let keys: Vec<Arc<str>> = once.map(|key| key.as_str().into()).collect();
        for object in keys.into_iter().filter(|key| key.starts_with("seg/") || key.starts_with("log/")) {
            let body = &self.objects.bodies[&*object];
            // A SEAL has no directory.
            let Ok(DirectoryRead::Directory(directory)) = Directory::locate(body, body.len() as u64) else { continue };
            for section in &directory.sections {
                let rows = self.objects.rows(&object, section);
                found.extend(rows.iter().flat_map(|section| &section.rows).map(|row| (object.clone(), *row)));
            }
        }
        found
    }

    fn rooted(&mut self, key: &str, body: &Bytes, replaced: bool, now_ms: i64) {
        let root = match Root::decode(body) {
            Ok(root) => root,
            Err(error) => return self.violations.add("OneRootPerGen", || format!("{key}: {error}")),
        };
        if !self.roots.follows(&root, replaced, &mut self.violations) {
            return;
        }
        let base = self.roots.newest().clone();
        let Some(content) = self.content(root, &base) else { return };
        self.live.rooted(&content, &self.objects, &mut self.violations);
        swap::check(&content, &base, &mut self.objects, &mut self.counted, now_ms, &mut self.violations);
        self.copied += swap::copied(&content, &base, &self.objects);
        self.roots.push(Arc::new(content), now_ms);
    }

    /// Loads the content of `root`, sharing most pages with `base`.
    fn content(&mut self, root: Root, base: &Content) -> Option<Content> {
        let mut pages = Vec::with_capacity(root.pages.len());
        for page in &root.pages {
            if let Some(cached) = base.page_by_hash(page.hash) {
                pages.push(cached.clone());
                continue;
            }
            let (key, generation) = (keys::page_key(0, page.hash), root.generation);
            let table = self.objects.get(&key).and_then(|bytes| decode_page(page, bytes).ok());
            let Some(table) = table else {
                self.violations.add("LiveIsPresent", || format!("root {generation} names {key}, which is not there"));
                return None;
            };
            pages.push(Arc::new(table));
        }
        Some(Content::new(Arc::new(root), pages))
    }
}
