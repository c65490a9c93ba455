//! `kafka`: topics to consume.

use serde::{Deserialize, Serialize};

/// Topics to consume.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct KafkaConfig {}
