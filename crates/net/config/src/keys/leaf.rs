//! A single setting and its origin.

use yaml_serde::Value;

/// One setting from a file or a flag.
pub(crate) struct Leaf {
    /// The canonical path.
    pub(crate) path: Vec<String>,
    /// The value, coerced to the setting's type.
    pub(crate) value: Value,
    /// The line or flag that sets it.
    pub(crate) location: String,
    /// The path as written.
    pub(crate) written: String,
    /// Whether it was set through an alias.
    pub(crate) renamed: bool,
}
