//! Type inference for fields.

use skald_logql::syntax::{bytes, duration};

/// Placeholders that programs write for a missing value. Compared case-insensitively.
const PLACEHOLDERS: [&str; 8] = ["", "-", "null", "nil", "<nil>", "none", "n/a", "undefined"];

/// The type that all values of a field can be read as. The numbers are sent between processes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Kind {
    /// There is no value.
    #[default]
    Nothing = 0,
    /// `-5`
    Int = 1,
    /// `1.5`
    Float = 2,
    /// `true`
    Boolean = 3,
    /// `1h30m`
    Duration = 4,
    /// `5KB`
    Bytes = 5,
    /// Anything else.
    String = 6,
}

impl Kind {
    /// The type with this number.
    pub fn from_code(code: u32) -> Self {
        let narrow = [Self::Nothing, Self::Int, Self::Float, Self::Boolean, Self::Duration, Self::Bytes];
        narrow.into_iter().find(|kind| *kind as u32 == code).unwrap_or(Self::String)
    }

    /// The narrowest type of one value.
    pub(super) fn of(value: &str) -> Self {
        const BOOLEANS: [&str; 12] = ["1", "t", "T", "TRUE", "true", "True", "0", "f", "F", "FALSE", "false", "False"];
        if PLACEHOLDERS.iter().any(|nothing| value.trim().eq_ignore_ascii_case(nothing)) {
            Self::Nothing
        } else if value.parse::<i64>().is_ok() {
            Self::Int
        } else if value.parse::<f64>().is_ok() {
            Self::Float
        } else if BOOLEANS.contains(&value) {
            Self::Boolean
        } else if duration::parse_go(value).is_some() {
            Self::Duration
        } else if bytes::parse(value).is_some() {
            Self::Bytes
        } else {
            Self::String
        }
    }

    /// Returns the common type of two types.
    pub(super) fn with(self, other: Self) -> Self {
        match (self, other) {
            (a, b) if a == b => a,
            (Self::Nothing, kind) | (kind, Self::Nothing) => kind,
            (Self::Int | Self::Float, Self::Int | Self::Float) => Self::Float,
            // A bare zero is a duration and a size, too.
            (Self::Int, unit @ (Self::Duration | Self::Bytes)) | (unit @ (Self::Duration | Self::Bytes), Self::Int) => {
                unit
            }
            _ => Self::String,
        }
    }

    /// The name in responses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Int => "int",
            Self::Float => "float",
            Self::Boolean => "boolean",
            Self::Duration => "duration",
            Self::Bytes => "bytes",
            Self::Nothing | Self::String => "string",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds() {
        let cases: &[(&[&str], &str)] = &[
            (&["-5", "7"], "int"),
            (&["1", "1.5"], "float"),
            (&["true", "False"], "boolean"),
            (&["12ms", "1h30m", "0"], "duration"),
            (&["5KB", "1.5MiB"], "bytes"),
            (&["5KB", "1s"], "string"),
            (&["GET", "7"], "string"),
            (&[""], "string"),
            (&["-", "31"], "int"),
            (&["2.5", "", "-"], "float"),
            (&["None", "12ms", "<nil>", "3s"], "duration"),
            (&["N/A", " - "], "string"),
            (&["-", "GET", "7"], "string"),
        ];
        for (values, expect) in cases {
            let kind = values.iter().map(|value| Kind::of(value)).reduce(Kind::with).unwrap();
            assert_eq!(kind.name(), *expect, "{values:?}");
        }
    }
}
