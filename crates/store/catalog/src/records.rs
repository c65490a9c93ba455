//! The objects beside the roots, which keep their meaning when a root is lost or put back.
//!
//! - `cluster`: the id that ties the ingesters' volumes to the bucket.
//! - `delete_ledger`, `losses`: all delete requests and losses, including those that roots have dropped.
//! - `retention`, `time`: the retention settings and clock readings that compactors trust.

mod cluster;
mod delete_ledger;
mod losses;
mod retention;
mod time;

pub(crate) use self::cluster::{put_default, take_default};
pub use self::{
    cluster::ClusterId,
    delete_ledger::{Archived, DeleteInForce, DeleteLedger, DeleteStatus, decode_delete_archive},
    time::{Postdated, TimeRecord},
};
