//! One notice, and its form in a response.

use serde_json::{Value, json};

/// A finding of the start.
pub(super) struct Notice {
    /// Tells the page where to show it.
    pub(super) kind: &'static str,
    pub(super) text: String,
    /// A command or a line of configuration to copy.
    pub(super) remedy: String,
}

impl Notice {
    pub(super) fn into_json(self) -> Value {
        json!({"kind": self.kind, "text": self.text, "remedy": self.remedy})
    }
}
