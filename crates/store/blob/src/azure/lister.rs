//! Listings that start after a key.

use std::sync::Arc;

use async_trait::async_trait;
use object_store::azure::MicrosoftAzure;
use object_store::list::{PaginatedListOptions, PaginatedListResult, PaginatedListStore};
use object_store::{ListResult, Result};

use crate::remote::LIST_PAGE_KEYS_MAX;

/// Lists the keys after an offset, even if the service ignores it. Azure supports `startFrom`. Azurite and older stacks
/// list from the beginning, so earlier keys are filtered out here.
pub(super) struct Lister(pub(super) Arc<MicrosoftAzure>);

#[async_trait]
impl PaginatedListStore for Lister {
    async fn list_paginated(
        &self,
        prefix: Option<&str>,
        mut options: PaginatedListOptions,
    ) -> Result<PaginatedListResult> {
        let Some(offset) = options.offset.take() else { return self.0.list_paginated(prefix, options).await };
        let folder = prefix.unwrap_or_default();
        match offset.starts_with(folder) {
            true => options.offset = Some(offset.clone()),
            // The offset is outside the folder, so either all keys of the folder follow it or none does.
            false if *offset < *folder => return self.0.list_paginated(prefix, options).await,
            false => return Ok(empty_page()),
        }
        loop {
            let mut page = self.0.list_paginated(prefix, options).await?;
            page.result.objects.retain(|object| *object.location.as_ref() > *offset);
            if page.page_token.is_none() || !page.result.objects.is_empty() {
                return Ok(page);
            }
            let (page_token, max_keys) = (page.page_token, Some(LIST_PAGE_KEYS_MAX));
            options = PaginatedListOptions { page_token, max_keys, ..PaginatedListOptions::default() };
        }
    }
}

fn empty_page() -> PaginatedListResult {
    let result = ListResult { common_prefixes: Vec::new(), objects: Vec::new(), extensions: Default::default() };
    PaginatedListResult { result, page_token: None }
}
