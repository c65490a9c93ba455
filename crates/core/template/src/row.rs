//! The interface through which a template reads a row.

use std::{borrow::Cow, collections::BTreeMap};

/// Id of a label name, assigned by the caller of [`Template::parse`](crate::Template::parse).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LabelId(pub u32);

/// A log line with its timestamp and labels.
pub trait Row {
    /// Returns the value of a label, or an empty string if the row lacks it.
    fn label(&self, id: LabelId) -> Cow<'_, str>;

    /// Like [`Row::label`], for a name that has no id because it was not known at parse time.
    fn label_named(&self, name: &str) -> String;

    /// Returns all visible labels, including the error labels.
    fn all_labels(&self) -> BTreeMap<String, String>;

    /// Returns the line.
    fn line(&self) -> &[u8];

    /// Returns the row's timestamp in nanoseconds since the epoch.
    fn timestamp(&self) -> i64;

    /// Returns the value of the template function `now` in nanoseconds since the epoch.
    fn now(&self) -> i64;
}
