//! Step 4 of a query: reads an open snapshot once, in one of these ways.
//!
//! | module | yields | for |
//! |---|---|---|
//! | `scan` | all rows, in any order and in their cheapest form | metric queries |
//! | `ordered` | rows in one direction, until a limit is filled | log queries |
//! | `ranked` | the rows that may win a ranking | `top`, `bottom`, `first`, `last` |
//! | `sample` | as many rows as fit a budget | surveys |
//! | `listing` | streams, with their estimated sizes or labels | stream listings |
//! | `counts` | streams, with each row counted once | statistics |
//! | `validators` | fingerprints | the results cache |
//!
//! `unread` takes them through the portions that no summary has answered. `delete_search` finds the rows that
//! delete requests match, so that scans, rankings, counts and listings need not restore the others.

mod column_filter;
mod column_labels;
pub(super) mod counts;
mod delete_search;
pub(super) mod listing;
mod listing_bounds;
pub(super) mod ordered;
pub(super) mod ranked;
pub(super) mod sample;
pub(super) mod scan;
mod unread;
pub(super) mod validators;
