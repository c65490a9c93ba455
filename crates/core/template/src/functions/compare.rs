//! Comparison by Go's rules: kinds must match, except that integers of any size are comparable.

use std::cmp::Ordering;

use super::{Definition, Param::Reflect, plain, variadic};
use crate::value::{BasicKind, Value};

const BAD_TYPE: &str = "invalid type for comparison";
const INCOMPATIBLE: &str = "incompatible types for comparison";

pub(super) static TABLE: &[Definition] = &[
    variadic("eq", &[Reflect], Reflect, |a| equal_to_any(a).map(Value::Bool)),
    plain("ne", &[Reflect, Reflect], |a| equal_to_any(a).map(|equal| Value::Bool(!equal))),
    plain("lt", &[Reflect, Reflect], |a| less(&a[0], &a[1]).map(Value::Bool)),
    plain("le", &[Reflect, Reflect], |a| less_or_equal(&a[0], &a[1]).map(Value::Bool)),
    plain("gt", &[Reflect, Reflect], |a| less_or_equal(&a[0], &a[1]).map(|le| Value::Bool(!le))),
    plain("ge", &[Reflect, Reflect], |a| less(&a[0], &a[1]).map(|less| Value::Bool(!less))),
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

fn equal(a: &Value<'_>, b: &Value<'_>) -> Result<bool, String> {
    match (a, b) {
        (Value::Bool(a), Value::Bool(b)) => Ok(a == b),
        (Value::Int(a, _), Value::Int(b, _)) => Ok(a == b),
        (Value::Float(a), Value::Float(b)) => Ok(a == b),
        (Value::Text(a), Value::Text(b)) => Ok(a == b),
        (a, b) if a.is_nil() || b.is_nil() => Ok(a.is_nil() && b.is_nil()),
        (a, b) if a.basic_kind() != b.basic_kind() => Err(INCOMPATIBLE.to_owned()),
        (Value::Time(a), Value::Time(b)) => Ok(a == b),
        (a, b) => {
            let odd = if matches!(a, Value::Time(_)) { b } else { a };
            let mut shown = String::new();
            crate::gofmt::print(odd, &mut shown);
            Err(format!("non-comparable type {shown}: {}", odd.type_name()))
        }
    }
}

fn less(a: &Value<'_>, b: &Value<'_>) -> Result<bool, String> {
    let kinds = a.basic_kind().zip(b.basic_kind()).ok_or(BAD_TYPE)?;
    match (a, b) {
        (Value::Int(a, _), Value::Int(b, _)) => Ok(a < b),
        (Value::Float(a), Value::Float(b)) => Ok(a < b),
        (Value::Text(a), Value::Text(b)) => Ok(a.cmp(b) == Ordering::Less),
        _ if kinds.0 != kinds.1 => Err(INCOMPATIBLE.to_owned()),
        _ => {
            debug_assert_eq!(kinds.0, BasicKind::Bool);
            Err(BAD_TYPE.to_owned())
        }
    }
}

fn less_or_equal(a: &Value<'_>, b: &Value<'_>) -> Result<bool, String> {
    Ok(less(a, b)? || equal(a, b)?)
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
