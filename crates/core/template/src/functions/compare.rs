//! Comparison by Go's rules: kinds must match, except that integers of any size are comparable.

use std::cmp::Ordering;

use super::{Definition, Param::Reflect, plain, variadic};
use crate::value::{BasicKind, Value};

const BAD_TYPE: &str = "invalid type for comparison";
const INCOMPATIBLE: &str = "incompatible types for comparison";

pub(super) static TABLE: &[Definition] = &[
    variadic("eq", &[Reflect], Reflect, |args| equal_to_any(args).map(Value::Bool)),
    plain("ne", &[Reflect, Reflect], |args| equal_to_any(args).map(|equal| Value::Bool(!equal))),
    plain("lt", &[Reflect, Reflect], |args| less(&args[0], &args[1]).map(Value::Bool)),
    plain("le", &[Reflect, Reflect], |args| less_or_equal(&args[0], &args[1]).map(Value::Bool)),
    plain("gt", &[Reflect, Reflect], |args| less_or_equal(&args[0], &args[1]).map(|le| Value::Bool(!le))),
    plain("ge", &[Reflect, Reflect], |args| less(&args[0], &args[1]).map(|less| Value::Bool(!less))),
];

/// Returns whether the first value equals any of the others.
fn equal_to_any(values: &[Value<'_>]) -> Result<bool, String> {
    let (first, others) = (&values[0], &values[1..]);
    if others.is_empty() {
        return Err("missing argument for comparison".to_owned());
    }
    for other in others {
        if equal(first, other)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn equal(left: &Value<'_>, right: &Value<'_>) -> Result<bool, String> {
    match (left, right) {
        (Value::Bool(left), Value::Bool(right)) => Ok(left == right),
        (Value::Int(left, _), Value::Int(right, _)) => Ok(left == right),
        (Value::Float(left), Value::Float(right)) => Ok(left == right),
        (Value::Text(left), Value::Text(right)) => Ok(left == right),
        (left, right) if left.is_nil() || right.is_nil() => Ok(left.is_nil() && right.is_nil()),
        (left, right) if left.basic_kind() != right.basic_kind() => Err(INCOMPATIBLE.to_owned()),
        (Value::Time(left), Value::Time(right)) => Ok(left == right),
        (left, right) => {
            let odd = if matches!(left, Value::Time(_)) { right } else { left };
            let mut shown = String::new();
            crate::gofmt::print(odd, &mut shown);
            Err(format!("non-comparable type {shown}: {}", odd.type_name()))
        }
    }
}

fn less(left: &Value<'_>, right: &Value<'_>) -> Result<bool, String> {
    let kinds = left.basic_kind().zip(right.basic_kind()).ok_or(BAD_TYPE)?;
    match (left, right) {
        (Value::Int(left, _), Value::Int(right, _)) => Ok(left < right),
        (Value::Float(left), Value::Float(right)) => Ok(left < right),
        (Value::Text(left), Value::Text(right)) => Ok(left.cmp(right) == Ordering::Less),
        _ if kinds.0 != kinds.1 => Err(INCOMPATIBLE.to_owned()),
        _ => {
            debug_assert_eq!(kinds.0, BasicKind::Bool);
            Err(BAD_TYPE.to_owned())
        }
    }
}

fn less_or_equal(left: &Value<'_>, right: &Value<'_>) -> Result<bool, String> {
    Ok(less(left, right)? || equal(left, right)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_must_agree() {
        let t = |s: &'static str| Value::text(s);
        // Two operands, then the expected results of `equal` and `less`.
        type Case = (Value<'static>, Value<'static>, Result<bool, &'static str>, Result<bool, &'static str>);
        let cases: &[Case] = &[
            (Value::int(1), Value::int64(1), Ok(true), Ok(false)),
            (Value::int(1), Value::int(2), Ok(false), Ok(true)),
            (Value::int(1), Value::Float(1.0), Err(INCOMPATIBLE), Err(INCOMPATIBLE)),
            (t("a"), t("b"), Ok(false), Ok(true)),
            (t("1"), Value::int(1), Err(INCOMPATIBLE), Err(INCOMPATIBLE)),
            (Value::Bool(true), Value::Bool(true), Ok(true), Err(BAD_TYPE)),
            (Value::Nil, Value::Null, Ok(true), Err(BAD_TYPE)),
            (Value::Nil, t("a"), Ok(false), Err(BAD_TYPE)),
            (Value::Float(f64::NAN), Value::Float(f64::NAN), Ok(false), Ok(false)),
        ];
        for (a, b, equals, lesser) in cases {
            assert_eq!(equal(a, b), equals.map_err(str::to_owned), "{a:?} {b:?}");
            assert_eq!(less(a, b), lesser.map_err(str::to_owned), "{a:?} {b:?}");
        }
    }
}
