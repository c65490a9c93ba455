//! `len`, `index`, `slice`.

use std::rc::Rc;

use super::{Definition, Param::Reflect, plain, variadic};
use crate::value::{IntKind, Value};

pub(super) static TABLE: &[Definition] = &[
    plain("len", &[Reflect], |args| match args[0].len() {
        Some(len) => Ok(Value::int(len as i64)),
        None if args[0].is_nil() => Err("reflect: call of reflect.Value.Type on zero Value".to_owned()),
        None => Err(format!("len of type {}", args[0].type_name())),
    }),
    variadic("index", &[Reflect], Reflect, |args| {
        args[1..].iter().try_fold(start(&args[0], "index")?, |item, at| index(&item, at))
    }),
    variadic("slice", &[Reflect], Reflect, slice),
];

fn start<'r>(item: &Value<'r>, what: &str) -> Result<Value<'r>, String> {
    if item.is_nil() { Err(format!("{what} of untyped nil")) } else { Ok(item.clone()) }
}

/// Converts a value to a position in a sequence of `len` elements.
fn position(at: &Value<'_>, len: usize) -> Result<usize, String> {
    match at {
        Value::Int(n, _) if usize::try_from(*n).is_ok_and(|n| n <= len) => Ok(*n as usize),
        Value::Int(n, _) => Err(format!("index out of range: {n}")),
        at if at.is_nil() => Err("cannot index slice/array with nil".to_owned()),
        at => Err(format!("cannot index slice/array with type {}", at.type_name())),
    }
}

fn key<'a>(at: &'a Value<'_>) -> Result<&'a str, String> {
    match at {
        Value::Text(text) => Ok(text),
        at if at.is_nil() => Err("value is nil; should be of type string".to_owned()),
        at => Err(format!("value has type {}; should be string", at.type_name())),
    }
}

fn index<'r>(item: &Value<'r>, at: &Value<'r>) -> Result<Value<'r>, String> {
    match item {
        Value::List(list) => {
            let at = position(at, list.len())?;
            list.get(at).cloned().ok_or_else(|| "reflect: slice index out of range".to_owned())
        }
        Value::Text(text) => {
            let at = position(at, text.len())?;
            let byte = text.as_bytes().get(at).ok_or("reflect: string index out of range")?;
            Ok(Value::Int(i64::from(*byte), IntKind::Uint8))
        }
        Value::Map(map) => Ok(map.get(key(at)?).cloned().unwrap_or(Value::Null)),
        Value::TextMap(map) => Ok(Value::text(map.get(key(at)?).cloned().unwrap_or_default())),
        Value::Nil | Value::Null => Err("index of nil pointer".to_owned()),
        item => Err(format!("can't index item of type {}", item.type_name())),
    }
}

fn slice<'r>(args: &[Value<'r>]) -> Result<Value<'r>, String> {
    let item = start(&args[0], "slice")?;
    let indexes = &args[1..];
    if indexes.len() > 3 {
        return Err(format!("too many slice indexes: {}", indexes.len()));
    }
    let len = match &item {
        Value::Text(_) if indexes.len() == 3 => return Err("cannot 3-index slice a string".to_owned()),
        Value::Text(text) => text.len(),
        Value::List(list) => list.len(),
        item => return Err(format!("can't slice item of type {}", item.type_name())),
    };
    let mut bounds = [0, len, len];
    for (bound, at) in bounds.iter_mut().zip(indexes) {
        *bound = position(at, len)?;
    }
    let [from, to, most] = bounds;
    if from > to {
        return Err(format!("invalid slice index: {from} > {to}"));
    }
    if to > most {
        return Err(format!("invalid slice index: {to} > {most}"));
    }
    Ok(match item {
        // A bound inside a character moves back to its start, to keep the string valid UTF-8.
        Value::Text(text) => Value::text(text[text.floor_char_boundary(from)..text.floor_char_boundary(to)].to_owned()),
        Value::List(list) => Value::List(Rc::new(list[from..to].to_vec())),
        item => item,
    })
}
