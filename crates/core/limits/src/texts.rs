//! Test helper for values with a text form.

use std::{
    fmt::{Debug, Display},
    str::FromStr,
};

/// Checks that each text parses to its value, or is rejected (`None`). Each value must print as the last column, and
/// that must parse back to the same value.
pub(crate) fn check_texts<T, V>(cases: &[(&str, Option<V>, &str)], value: impl Fn(&T) -> V)
where
    T: FromStr<Err: Debug> + Display + PartialEq + Debug,
    V: PartialEq + Debug,
{
    for (text, expect, printed) in cases {
        let got = text.parse::<T>().ok();
        assert_eq!(got.as_ref().map(&value), *expect, "{text}");
        if let Some(got) = got {
            assert_eq!(got.to_string(), *printed, "{text}");
            assert_eq!(printed.parse::<T>().unwrap(), got, "{text}");
        }
    }
}
