//! Listings of S3 and Azure, and the ways in which compatible servers differ from them.

use object_store::list::{PaginatedListOptions, PaginatedListResult};

use super::{LIST_PAGE_KEYS_MAX, Remote, blob_meta, map_error};
use crate::{BlobError, BlobMeta, check_prefix, transport::chain_text};

impl Remote {
    pub(crate) async fn list(
        &self,
        prefix: &str,
        start_after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobMeta>, BlobError> {
        check_prefix(prefix)?;
        let mut listing = Listing { prefix, start_after, found: Vec::new() };
        let mut page_token = None;
        while listing.found.len() < limit {
            let options = PaginatedListOptions {
                offset: if page_token.is_some() { None } else { start_after.map(str::to_owned) },
                max_keys: Some((limit - listing.found.len()).min(LIST_PAGE_KEYS_MAX)),
                page_token: page_token.take(),
                ..PaginatedListOptions::default()
            };
            let page = self.list_page(prefix, options).await?;
            for object in page.result.objects {
                listing.push(blob_meta(object))?;
            }
            page_token = page.page_token;
            if page_token.is_none() {
                break;
            }
        }
        listing.found.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        listing.found.truncate(limit);
        Ok(listing.found)
    }

    async fn list_page(&self, prefix: &str, options: PaginatedListOptions) -> Result<PaginatedListResult, BlobError> {
        let lister = self.lister.clone();
        let folder = (!prefix.is_empty()).then(|| prefix.to_owned());
        let request = move |_, _| {
            let (lister, folder, options) = (lister.clone(), folder.clone(), options.clone());
            async move {
                let page = lister.list_paginated(folder.as_deref(), options).await;
                page.map_err(|e| list_error(folder.as_deref().unwrap_or("/"), &e))
            }
        };
        self.pacer.read(prefix, None, request).await
    }
}

/// A prefix without objects has an empty listing, so 404 means that the bucket or the endpoint is wrong.
fn list_error(prefix: &str, error: &object_store::Error) -> BlobError {
    if matches!(error, object_store::Error::NotFound { .. }) {
        return BlobError::Other { key: prefix.to_owned(), reason: chain_text(error) };
    }
    map_error(prefix, error)
}

/// The objects received so far, in the server's order.
struct Listing<'a> {
    prefix: &'a str,
    start_after: Option<&'a str>,
    found: Vec<BlobMeta>,
}

impl Listing<'_> {
    fn push(&mut self, object: BlobMeta) -> Result<(), BlobError> {
        // A server that ignores the offset would send the whole folder for each page.
        if self.start_after.is_some_and(|after| !may_follow(&object, after)) {
            return Err(self.error("the bucket does not list from a key on"));
        }
        self.found.pop_if(|last| marks_folder_of(last, &object.key));
        // S3's directory buckets list in arbitrary order, so the first root would not be the newest.
        if self.found.last().is_some_and(|last| !may_follow(&object, &last.key)) {
            return Err(self.error("the bucket does not list in order of keys"));
        }
        if !marks_folder_of(&object, self.prefix) && self.start_after.is_none_or(|after| *object.key > *after) {
            self.found.push(object);
        }
        Ok(())
    }

    fn error(&self, reason: &str) -> BlobError {
        BlobError::Other { key: self.prefix.to_owned(), reason: reason.to_owned() }
    }
}

/// Whether a server may list `object` after `previous`: by bytes, or folder by folder as SeaweedFS does.
fn may_follow(object: &BlobMeta, previous: &str) -> bool {
    *object.key > *previous
        || object.key.split('/').gt(previous.split('/'))
        || (object.size == 0 && format!("{}/", object.key).as_str() > previous)
}

/// Whether `object` only marks a folder above `key`. Consoles and copying tools create such empty objects. Their keys
/// end in a slash, which the client removes.
fn marks_folder_of(object: &BlobMeta, key: &str) -> bool {
    object.size == 0 && key.strip_prefix(&object.key).is_some_and(|rest| rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use async_trait::async_trait;
    use object_store::list::PaginatedListStore;
    use object_store::memory::InMemory;
    use object_store::path::Path;
    use object_store::{ListResult, ObjectMeta, Result};

    use super::*;

    /// A server that returns these keys for every listing, one per page.
    struct Always(Vec<&'static str>);

    #[async_trait]
    impl PaginatedListStore for Always {
        async fn list_paginated(&self, _: Option<&str>, options: PaginatedListOptions) -> Result<PaginatedListResult> {
            let index: usize = options.page_token.map_or(0, |token| token.parse().unwrap());
            let object = self.0.get(index).map(|key| ObjectMeta {
                location: Path::parse(key).unwrap(),
                last_modified: std::time::SystemTime::UNIX_EPOCH.into(),
                size: u64::from(!key.ends_with('/') && *key != "empty"),
                e_tag: None,
                version: None,
            });
            let page_token = object.is_some().then(|| (index + 1).to_string());
            let objects = object.into_iter().collect();
            let result = ListResult { common_prefixes: Vec::new(), objects, extensions: Default::default() };
            Ok(PaginatedListResult { result, page_token })
        }
    }

    #[tokio::test]
    async fn listings_are_sorted_and_have_no_folders_or_are_rejected() {
        // the server's keys | prefix | offset | limit | keys or error
        for (keys, prefix, after, limit, expect) in [
            ("a b", "", None, 9, Ok("a b")),
            ("b c", "", Some("a"), 9, Ok("b c")),
            ("", "", Some("a"), 9, Ok("")),
            ("a/x a/y a-1/x a.b/x b", "", None, usize::MAX, Ok("a-1/x a.b/x a/x a/y b")),
            ("a-1/ a-1/x a/ a/b/ a/b/x", "", None, 9, Ok("a-1/x a/b/x")),
            ("a/ a/x a/y", "a/", None, 1, Ok("a/x")),
            ("a/ a/x", "", Some("a"), 9, Ok("a/x")),
            ("empty empty2", "", None, 9, Ok("empty empty2")),
            ("b a", "", None, 9, Err("in order")),
            ("a b", "", Some("b"), 9, Err("from a key on")),
            ("b c", "", Some("b"), 9, Err("from a key on")),
        ] {
            let store = Arc::new(InMemory::new());
            let lister = Arc::new(Always(keys.split_whitespace().collect()));
            let remote = Remote::new(store.clone(), store, lister, crate::Pacer::default());
            match (remote.list(prefix, after, limit).await, expect) {
                (Ok(found), Ok(expect)) => {
                    assert_eq!(found.into_iter().map(|meta| meta.key).collect::<Vec<_>>().join(" "), expect);
                }
                (Err(error), Err(text)) => assert!(error.to_string().contains(text), "{error}"),
                (got, _) => panic!("{keys} after {after:?}: {got:?}"),
            }
        }
    }
}
