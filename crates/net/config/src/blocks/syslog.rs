//! `syslog`: listeners for syslog messages.

use serde::{Deserialize, Serialize};

/// Listeners for syslog messages.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SyslogConfig {}
