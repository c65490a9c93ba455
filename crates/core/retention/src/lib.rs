//! Visibility of stored rows under retention rules and delete requests, as pure functions.
//!
//! Compactors use this crate to remove rows, and queriers to hide those not yet removed, so both agree on every row.
//!
//! - [`Retention`]: how long each row of a tenant is kept, by Loki's rules on its labels and metadata.
//! - [`Deletion`]: the rows that one delete request covers. [`Deletions`] share their work.
//! - [`Visible`]: both at one moment. [`Visible::hiding`] decides for a stream whether none of its rows are hidden, all,
//!   or only the rows can tell. Queries, live tails and compactors all ask it.
//! - [`RuleSet`]: a tenant's retention settings. [`StreamRules`] adds the rules that the tenant inherits.
//! - [`History`]: the rule sets by which rows may be removed, since any change may be a mistake. The
//!   [`RetentionRecord`] has those of a cluster.
//! - [`TrustedTime`]: the moment by which rows may be removed, from the readings of a clock that may jump.
//!
//! Not here: clocks, the source of limits, and stored objects.

mod cost;
mod deletion;
mod deletions;
mod history;
mod inherit;
mod record;
mod request;
mod rule_set;
mod rules;
mod shortening;
mod trusted_time;
mod visible;

pub use cost::check_cost;
pub use deletion::{Covered, Deletion, DeletionError};
pub use deletions::Deletions;
pub use history::{Cause, History, Moment, RETENTION_DELAY, Replaced};
pub use inherit::StreamRules;
pub use record::{Configured, RetentionRecord, Subject};
pub use request::{parse_request, text_to_store};
pub use rule_set::RuleSet;
pub use rules::{Keep, Retention, SelectorError};
pub use trusted_time::{Reading, TrustedTime};
pub use visible::{Hiding, Visible};
