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
const RECENT: Duration = Duration::from_secs(600);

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
        Self { time: Timestamp::now(), result: result.to_owned(), is_accepted: false, is_refusal: false }
    }

    pub(super) fn is_recent(&self) -> bool {
        Timestamp::now().duration_since(self.time).unsigned_abs() < RECENT
    }

    pub(super) fn shown_as(self, receiver: String) -> Delivery {
        Delivery { receiver, accepted: self.is_accepted, result: self.result, time: format!("{:.3}", self.time) }
    }
}
