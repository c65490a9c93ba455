//! `bucket`: verification and compaction of a bucket.

mod compact;
mod verify;

pub(crate) use compact::compact;
pub(crate) use verify::verify;
