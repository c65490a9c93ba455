//! Arithmetic. Integers are 64 bits wide and wrap. The `…f` functions use decimal rather than binary arithmetic.

use super::{
    Definition,
    Param::{Any, Float, Int},
    decimal, plain, variadic,
};
use crate::value::Value;

pub(super) static TABLE: &[Definition] = &[
    plain("int", &[Any], |args| Ok(Value::int(args[0].to_int()))),
    plain("float64", &[Any], |args| Ok(Value::Float(args[0].to_float()))),
    variadic("add", &[], Any, |args| Ok(Value::int64(args.iter().fold(0, |n, v| n.wrapping_add(v.to_int()))))),
    plain("sub", &[Any, Any], |args| Ok(Value::int64(args[0].to_int().wrapping_sub(args[1].to_int())))),
    variadic("mul", &[Any], Any, |args| Ok(Value::int64(args.iter().fold(1, |n, v| n.wrapping_mul(v.to_int()))))),
    plain("div", &[Any, Any], |args| integer(args, i64::wrapping_div)),
    plain("mod", &[Any, Any], |args| integer(args, i64::wrapping_rem)),
    variadic("addf", &[], Any, |args| folded(&[&[Value::Float(0.0)], args].concat(), decimal::Op::Add)),
    variadic("subf", &[Any], Any, |args| folded(args, decimal::Op::Sub)),
    variadic("mulf", &[Any], Any, |args| folded(args, decimal::Op::Mul)),
    variadic("divf", &[Any], Any, |args| folded(args, decimal::Op::Div)),
    variadic("max", &[Any], Any, |args| Ok(Value::int64(args.iter().map(Value::to_int).max().unwrap_or_default()))),
    variadic("min", &[Any], Any, |args| Ok(Value::int64(args.iter().map(Value::to_int).min().unwrap_or_default()))),
    variadic("maxf", &[Any], Any, |args| Ok(extreme(args, f64::gt))),
    variadic("minf", &[Any], Any, |args| Ok(extreme(args, f64::lt))),
    plain("ceil", &[Any], |args| Ok(Value::Float(args[0].to_float().ceil()))),
    plain("floor", &[Any], |args| Ok(Value::Float(args[0].to_float().floor()))),
    variadic("round", &[Any, Int], Float, |args| {
        let threshold = args.get(2).map_or(0.5, Value::to_float);
        Ok(Value::Float(round(args[0].to_float(), args[1].as_int(), threshold)))
    }),
];

fn integer<'r>(args: &[Value<'r>], op: fn(i64, i64) -> i64) -> Result<Value<'r>, String> {
    match args[1].to_int() {
        0 => Err("runtime error: integer divide by zero".to_owned()),
        divisor => Ok(Value::int64(op(args[0].to_int(), divisor))),
    }
}

fn folded<'r>(args: &[Value<'r>], op: decimal::Op) -> Result<Value<'r>, String> {
    let numbers: Vec<f64> = args.iter().map(Value::to_float).collect();
    decimal::fold(&numbers, op).map(Value::Float)
}

/// Returns the minimum or maximum, or NaN if any argument is NaN.
fn extreme<'r>(args: &[Value<'r>], better: fn(&f64, &f64) -> bool) -> Value<'r> {
    let best = |m: f64, n: f64| {
        if m.is_nan() || n.is_nan() {
            f64::NAN
        } else if better(&n, &m) {
            n
        } else {
            m
        }
    };
    Value::Float(args.iter().map(Value::to_float).reduce(best).unwrap_or_default())
}

/// Rounds to `places` decimals, upwards if the remaining fraction is at least `threshold`.
fn round(value: f64, places: i64, threshold: f64) -> f64 {
    let scale = 10f64.powi(places.clamp(-400, 400) as i32);
    let digit = scale * value;
    let rounded = if digit.fract() >= threshold { digit.ceil() } else { digit.floor() };
    rounded / scale
}
