//! `bucket`: verification, repair, compaction and rewriting of a bucket.

mod compact;
mod dismiss;
mod erasure;
mod examine;
mod repair;
mod rewrite;
mod text;
mod verify;
mod window_filters;

pub(crate) use compact::compact;
pub(crate) use dismiss::dismiss;
pub(crate) use repair::repair;
pub(crate) use rewrite::rewrite;
pub(crate) use verify::verify;
