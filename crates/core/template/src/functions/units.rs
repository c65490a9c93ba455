//! Functions that convert sizes and durations to numbers.

use super::{Definition, Param::Text, plain};
use skald_go_compat::{bytes, duration};

use crate::value::Value;

pub(super) static TABLE: &[Definition] = &[
    plain("bytes", &[Text], |args| Ok(Value::Float(bytes::read(args[0].as_text())? as f64))),
    plain("duration", &[Text], |args| seconds(args[0].as_text())),
    plain("duration_seconds", &[Text], |args| seconds(args[0].as_text())),
];

fn seconds<'r>(text: &str) -> Result<Value<'r>, String> {
    Ok(Value::Float(duration::seconds(duration::read_go(text)?)))
}
