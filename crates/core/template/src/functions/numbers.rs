//! Arithmetic. Integers are 64 bits wide and wrap. The `…f` functions use decimal rather than binary arithmetic.

use super::{
    Definition,
    Param::{Any, Float, Int},
    decimal, plain, variadic,
};
use crate::value::Value;

pub(super) static TABLE: &[Definition] = &[
    plain("int", &[Any], |a| Ok(Value::int(a[0].to_int()))),
    plain("float64", &[Any], |a| Ok(Value::Float(a[0].to_float()))),
    variadic("add", &[], Any, |a| Ok(Value::int64(a.iter().fold(0, |n, v| n.wrapping_add(v.to_int()))))),
    plain("sub", &[Any, Any], |a| Ok(Value::int64(a[0].to_int().wrapping_sub(a[1].to_int())))),
    variadic("mul", &[Any], Any, |a| Ok(Value::int64(a.iter().fold(1, |n, v| n.wrapping_mul(v.to_int()))))),
    plain("div", &[Any, Any], |a| integer(a, i64::wrapping_div)),
    plain("mod", &[Any, Any], |a| integer(a, i64::wrapping_rem)),
    variadic("addf", &[], Any, |a| folded(&[&[Value::Float(0.0)], a].concat(), decimal::Op::Add)),
    variadic("subf", &[Any], Any, |a| folded(a, decimal::Op::Sub)),
    variadic("mulf", &[Any], Any, |a| folded(a, decimal::Op::Mul)),
    variadic("divf", &[Any], Any, |a| folded(a, decimal::Op::Div)),
    variadic("max", &[Any], Any, |a| Ok(Value::int64(a.iter().map(Value::to_int).max().unwrap_or_default()))),
    variadic("min", &[Any], Any, |a| Ok(Value::int64(a.iter().map(Value::to_int).min().unwrap_or_default()))),
    variadic("maxf", &[Any], Any, |a| Ok(extreme(a, f64::gt))),
    variadic("minf", &[Any], Any, |a| Ok(extreme(a, f64::lt))),
    plain("ceil", &[Any], |a| Ok(Value::Float(a[0].to_float().ceil()))),
    plain("floor", &[Any], |a| Ok(Value::Float(a[0].to_float().floor()))),
    variadic("round", &[Any, Int], Float, |a| {
        let threshold = a.get(2).map_or(0.5, Value::to_float);
        Ok(Value::Float(round(a[0].to_float(), a[1].as_int(), threshold)))
    }),
];

fn integer<'r>(a: &[Value<'r>], op: fn(i64, i64) -> i64) -> Result<Value<'r>, String> {
    match a[1].to_int() {
        0 => Err("runtime error: integer divide by zero".to_owned()),
        divisor => Ok(Value::int64(op(a[0].to_int(), divisor))),
    }
}

fn folded<'r>(a: &[Value<'r>], op: decimal::Op) -> Result<Value<'r>, String> {
    let numbers: Vec<f64> = a.iter().map(Value::to_float).collect();
    decimal::fold(&numbers, op).map(Value::Float)
}

/// Returns the minimum or maximum, or NaN if any argument is NaN.
fn extreme<'r>(a: &[Value<'r>], better: fn(&f64, &f64) -> bool) -> Value<'r> {
    let best = |m: f64, n: f64| {
        if m.is_nan() || n.is_nan() {
            f64::NAN
        } else if better(&n, &m) {
            n
        } else {
            m
        }
    };
    Value::Float(a.iter().map(Value::to_float).reduce(best).unwrap_or_default())
}

/// Rounds to `places` decimals, upwards if the remaining fraction is at least `threshold`.
fn round(value: f64, places: i64, threshold: f64) -> f64 {
    let scale = 10f64.powi(places.clamp(-400, 400) as i32);
    let digit = scale * value;
    let rounded = if digit.fract() >= threshold { digit.ceil() } else { digit.floor() };
    rounded / scale
}
