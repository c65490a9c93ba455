//! Step 1 of a query: finds the rows in ingesters, and the sections that have all others.
//!
//! - `ingesters`, `ingester_query`, `recent`: the answers of the ingesters. `memory_sections`: the sections that they offer.
//! - `view`: the catalog's sections. `window_filters` drops those without a match, and `loki_imports` finds imported ones.
//! - `section`, `stream_blocks`: load the index of a section.
//! - `context`: the findings that all later steps share. `delete_keys` recalls where its delete requests match.

pub(super) mod context;
pub(super) mod delete_keys;
pub(super) mod ingester_query;
pub(super) mod ingesters;
pub(super) mod loki_imports;
pub(super) mod memory_sections;
pub(super) mod recent;
pub(super) mod section;
pub(super) mod stream_blocks;
pub(super) mod view;
pub(super) mod window_filters;
