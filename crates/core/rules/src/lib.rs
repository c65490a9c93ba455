//! Alerting and recording rules over LogQL: the parts that need neither storage nor a clock.
//!
//! - [`RuleGroup`], [`RuleFile`]: parsing, validation (with Loki's messages) and writing of Prometheus rule files.
//! - [`Schedule`]: a group's evaluation times and the jitter that delays each evaluation.
//! - [`AlertingRule`], [`AlertSet`]: turn the samples of an evaluation into pending, firing and resolved alerts.
//! - [`line_queries`]: the log queries for the lines that made an alert fire.
//! - [`History`]: the state machine of a group, which decides what to evaluate and what to send to Alertmanager.
//! - [`GroupState`], [`SavedAlerts`]: what rulers save of a history.
//! - [`RuleLog`]: the last changes of a rule's state, and its last failure.
//! - [`Outbox`]: the messages of a group for a webhook, which rulers save too.
//! - [`RecordingRule`]: turns samples into recorded series.
//! - [`RuleSelector`]: filters rules by label.
//! - [`mod@unit`]: unit tests of rules, written in YAML.
//!
//! Everything is deterministic. Two rulers that evaluate a group at the same evaluation time produce the same alerts
//! and samples. Handover between rulers relies on this.

mod alert;
mod alerting;
mod cost;
mod file;
mod group;
mod history;
mod lines;
mod log;
mod names;
mod notification;
mod outbox;
mod recording;
mod saved_alerts;
mod schedule;
mod select;
mod state;
pub mod unit;
mod validate;
mod yaml;

pub use alert::{Alert, AlertSample, AlertSet, AlertState, RESOLVED_KEPT_NS};
pub use alerting::{AlertingRule, TEMPLATE_ERROR};
pub use cost::{alert_bytes, evaluation_limits};
pub use file::{RuleFile, RuleFileError, listing_from_yaml, listing_to_yaml};
pub use group::{Rule, RuleGroup, RuleKind};
pub use history::{Actions, CATCH_UP_SPAN_NS, Effect, Evaluation, History, Origin, RuleResult};
pub use lines::{ALERT_LINES_MAX, LineQuery, latest_lines, line_queries, log_line};
pub use log::{Failure, RuleLog, StateChange};
pub use names::{check_namespace, escape_within};
pub use notification::{Notification, Timing};
pub use outbox::{Message, Outbox, Report};
pub use recording::RecordingRule;
pub use saved_alerts::SavedAlerts;
pub use schedule::Schedule;
pub use select::RuleSelector;
pub use skald_template::{AlertTemplate, Environment, LineResults, LogLine, Missing, QueryResults, Sample};
pub use state::{GroupState, Ingesters, Progress, RuleState, plausible};
pub use validate::GROUP_BYTES_MAX;

/// Maximum number of queries that the templates of one rule may run in one evaluation, in a ruler or in a unit test.
pub const TEMPLATE_QUERIES_MAX: usize = 100;
