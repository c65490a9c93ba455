//! Alerting and recording rules over LogQL, as far as they need neither storage nor a clock.
//!
//! - [`RuleGroup`], [`RuleFile`]: Prometheus' rule files, read, checked with Loki's words, written back.
//! - [`Schedule`]: at which instants a group is evaluated, and how long after them the work begins.
//! - [`AlertingRule`], [`AlertSet`]: from the samples of one evaluation to pending, firing and resolved alerts.
//! - [`Notices`]: which alerts an Alertmanager must hear of, and when again.
//! - [`RecordingRule`]: from samples to recorded series.
//! - [`RuleSelector`]: rules by their labels.
//! - [`mod@unit`]: tests of rules, as data.
//!
//! Everything is a function of its arguments. Two rulers that evaluate one group for one instant come to
//! the same alerts and the same samples, which is what a hand-over between them stands on.

mod alert;
mod alerting;
mod file;
mod group;
mod notice;
mod recording;
mod schedule;
mod select;
mod texts;
pub mod unit;
mod validate;

pub use alert::{Alert, AlertSet, AlertState, Found, RESOLVED_KEPT_NS};
pub use alerting::AlertingRule;
pub use file::{RuleFile, RuleFileError, listing_from_yaml, listing_to_yaml};
pub use group::{Rule, RuleGroup, RuleKind};
pub use notice::{Notice, Notices};
pub use recording::RecordingRule;
pub use schedule::Schedule;
pub use select::RuleSelector;
pub use skald_template::{Answers, Sample, Surroundings};
