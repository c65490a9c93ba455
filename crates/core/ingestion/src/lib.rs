//! Decisions about pushed lines before they are stored: ingestion rules, label demotion and the pacing of backlog.
//!
//! - [`Rules`]: a tenant's compiled rules. Each has a [`Selector`] and an [`Action`].
//! - [`with_inherited_rules`]: the common rules that run before a tenant's own. [`omitted_rules`] are those that its list
//!   must name.
//! - [`Replacer`], [`LevelSetter`]: the new text and the new level of a line.
//! - [`Replay`]: the effect of rules on rows that bypassed them.
//! - [`LineId`], [`Throttle`]: sampling and throttling that keep the same lines when a push is retried.
//! - [`Demotion`]: the labels that become structured metadata. [`Cardinality`] finds those with many values.
//! - [`Serials`]: distinct timestamps for equal documents in different requests.
//! - [`BacklogQueues`]: how long a push of old lines waits.
//!
//! The crate is pure. It does not decode pushes, read a clock or wait.

mod aliases;
mod backlog;
mod cardinality;
mod demotion;
mod inherit;
mod json_text;
mod labels;
mod line_id;
mod recent;
mod replace;
mod replay;
mod rules;
mod selector;
mod serials;
mod set_level;
mod throttle;

pub use aliases::new_rule_problems;
pub use backlog::{Backlog, BacklogQueues, Deferral, Reservation};
pub use cardinality::Cardinality;
pub use demotion::{Demotion, displaced_name};
pub use inherit::{inherited_rule_warnings, omitted_rules, with_inherited_rules};
pub use json_text::json_field;
pub use labels::{relabel, relabel_dropped, with_service_name};
pub use line_id::LineId;
pub use replace::{GrowthError, Replacer, RowText, rule_warnings};
pub use replay::{Replay, ReplayedRow};
pub use rules::{Action, Rule, Rules};
pub use selector::Selector;
pub use serials::{Distinction, RingPosition, SerialRange, Serials};
pub use set_level::LevelSetter;
pub use throttle::{Repeats, Throttle, ThrottleLimit};
