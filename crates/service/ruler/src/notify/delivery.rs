//! The results of deliveries, as tenants and operators see them.
//!
//! A webhook's URL is a secret, and a response may quote another tenant's alerts. So a result has only the kind of its
//! receiver, the status and the time.

use std::{collections::HashMap, time::Duration};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::client::ClientError;

/// Firing alerts are sent again each minute, so an older attempt says nothing about them.
const RECENT: Duration = Duration::from_mins(10);

/// The last delivery to one of a tenant's receivers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// `webhook`, or `Alertmanager` with a number if there are several.
    pub receiver: String,
    /// Whether the receiver has accepted the alerts.
    pub accepted: bool,
    /// The outcome in words, such as `refused with 404 Not Found`.
    pub result: String,
    /// RFC 3339 with milliseconds, which sorts as text.
    pub time: String,
    /// The messages that wait until a webhook is back.
    #[serde(default)]
    pub waiting: usize,
    /// The rules whose messages a webhook has not got in the last day, because it refused them or too many waited.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub given_up: Vec<GivenUp>,
}

/// The messages of one rule that were given up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenUp {
    /// The name of the rule's alerts.
    pub alert: String,
    /// Their number.
    pub messages: u64,
    /// The time of the last, like [`Delivery::time`].
    pub time: String,
}

/// Reports the attempts to send one alert, by the keys of the receivers. It closes once no queue has the alert.
pub(super) type Reporter = watch::Sender<HashMap<u64, Attempt>>;

/// One attempt to post alerts.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    time: Timestamp,
    pub(super) result: String,
    is_accepted: bool,
    /// The receiver, or a proxy in front of it, has answered with an error.
    pub(super) is_refusal: bool,
    waiting: usize,
    given_up: Vec<GivenUp>,
}

impl Attempt {
    pub(super) fn of(outcome: &Result<(), ClientError>) -> Self {
        let Err(error) = outcome else { return Self { is_accepted: true, ..Self::failed("accepted") } };
        match error {
            ClientError::Rejected(rejection) => {
                Self { is_refusal: true, ..Self::failed(&format!("refused with {}", rejection.status)) }
            }
            ClientError::File { .. } => Self::failed("not sent, because a credential or certificate is unreadable"),
            ClientError::Unrelayed(_) => Self::failed("not reached, also through another ruler"),
            ClientError::Timeout(_) => Self::failed("no answer in time"),
            ClientError::Http(_) | ClientError::Interrupted(_) => Self::failed("the connection failed"),
        }
    }

    pub(super) fn failed(result: &str) -> Self {
        Self {
            time: Timestamp::now(),
            result: result.to_owned(),
            is_accepted: false,
            is_refusal: false,
            waiting: 0,
            given_up: Vec::new(),
        }
    }

    /// Adds the state of a webhook's queue. Its messages wait only if the attempt has failed.
    pub(super) fn with_backlog(self, queued: usize, given_up: Vec<GivenUp>) -> Self {
        Self { waiting: if self.is_accepted { 0 } else { queued }, given_up, ..self }
    }

    pub(super) fn is_recent(&self) -> bool {
        Timestamp::now().duration_since(self.time).unsigned_abs() < RECENT
    }

    pub(super) fn shown_as(self, receiver: String) -> Delivery {
        let Self { time, result, is_accepted: accepted, waiting, given_up, .. } = self;
        Delivery { receiver, accepted, result, time: format!("{time:.3}"), waiting, given_up }
    }
}
