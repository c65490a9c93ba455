//! Value formatting compatible with Go's `fmt`.
//!
//! `verbs` parses format strings, `argument` formats one value with one verb, `number` and `float` produce digits, and
//! `spec` handles flags, width and padding.

mod argument;
mod float;
mod number;
mod spec;
mod verbs;

use crate::value::Value;

use spec::Spec;

pub(crate) use verbs::sprintf;

/// Appends a value as `%v` does.
pub(crate) fn print(value: &Value<'_>, out: &mut String) {
    argument::write(value, 'v', &Spec::default(), out);
}

/// Go's `Sprint`: adds a space between two operands if neither is a string.
pub(crate) fn sprint(values: &[Value<'_>]) -> String {
    let mut out = String::new();
    for (i, value) in values.iter().enumerate() {
        let text = |value: &Value<'_>| matches!(value, Value::Text(_));
        if i > 0 && !text(value) && !text(&values[i - 1]) {
            out.push(' ');
        }
        print(value, &mut out);
    }
    out
}

/// Go's `Sprintln`: adds spaces between all operands and a trailing newline.
pub(crate) fn sprintln(values: &[Value<'_>]) -> String {
    let mut out = String::new();
    for (i, value) in values.iter().enumerate() {
        if i > 0 {
            out.push(' ');
        }
        print(value, &mut out);
    }
    out.push('\n');
    out
}
