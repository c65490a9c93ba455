//! Values and attributes in all the shapes that clients send.

use std::borrow::Cow;

use super::walk::{members, one_or_more};
use crate::push::{
    PushBodyError,
    otlp::{Attributes, Value, numbers::whole_number, value::base64},
    reader::{Kind, Reader},
};

/// Limit on nested lists and maps, since each level uses stack. Deeper values are kept as JSON text.
const DEPTH_MAX: usize = 64;

/// Reads attributes given as a list of `{"key":…,"value":…}`, or as a plain object.
pub(super) fn attributes<'a>(reader: &mut Reader<'a>, depth: usize) -> Result<Attributes<'a>, PushBodyError> {
    let allowance = reader.allowance;
    let mut out = Vec::new();
    match reader.kind()? {
        Kind::Object => reader.members(|reader, name| allowance.push(&mut out, (name, any_value(reader, depth)?)))?,
        _ => one_or_more(reader, |reader| allowance.push(&mut out, attribute(reader, depth)?))?,
    }
    Ok(out)
}

/// Reads `{"key":…,"value":…}`. Any other shape is kept as text with an empty name.
fn attribute<'a>(reader: &mut Reader<'a>, depth: usize) -> Result<(Cow<'a, str>, Value<'a>), PushBodyError> {
    let (mut key, mut value) = (Cow::Borrowed(""), Value::Empty);
    if reader.kind()? != Kind::Object {
        return Ok((key, Value::Text(reader.any_text()?)));
    }
    let start = reader.clone();
    let unexpected = members(reader, |reader, name| {
        match name {
            "key" => key = reader.any_text()?,
            "value" => value = any_value(reader, depth)?,
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    Ok((key, if unexpected.is_some() { Value::Text(reader.since(&start)?) } else { value }))
}

/// Reads a value keyed by its type. A plain value, or an object without a known type, becomes text.
pub(super) fn any_value<'a>(reader: &mut Reader<'a>, depth: usize) -> Result<Value<'a>, PushBodyError> {
    match reader.kind()? {
        Kind::Null => return reader.skip().map(|_| Value::Empty),
        Kind::Object if depth < DEPTH_MAX => {}
        _ => return reader.any_text().map(Value::Text),
    }
    let (start, mut out) = (reader.clone(), Value::Empty);
    let unexpected = members(reader, |reader, name| {
        out = match name {
            "stringValue" | "string_value" => Value::Text(reader.any_text()?),
            "boolValue" | "bool_value" => typed(reader, |text| text.parse().ok().map(Value::Bool))?,
            "intValue" | "int_value" => {
                typed(reader, |text| whole_number(text).and_then(|n| i64::try_from(n).ok()).map(Value::Int))?
            }
            "doubleValue" | "double_value" => typed(reader, |text| text.parse().ok().map(Value::Double))?,
            "bytesValue" | "bytes_value" => {
                let text = reader.any_text()?;
                // Normalizing copies, decodes and encodes it.
                reader.allowance.reserve(3 * text.len())?;
                Value::Text(base64(text))
            }
            "arrayValue" | "array_value" => Value::List(list(reader, depth + 1)?),
            "kvlistValue" | "kvlist_value" => Value::Map(map(reader, depth + 1)?),
            _ => return Ok(false),
        };
        Ok(true)
    })?;
    Ok(if unexpected.is_some() { Value::Text(reader.since(&start)?) } else { out })
}

/// Converts a string or number with `read`, and keeps it as text if that fails.
fn typed<'a>(
    reader: &mut Reader<'a>,
    read: impl FnOnce(&str) -> Option<Value<'a>>,
) -> Result<Value<'a>, PushBodyError> {
    let text = reader.any_text()?;
    Ok(read(&text).unwrap_or(Value::Text(text)))
}

/// Reads `{"values":[…]}` or a bare array.
fn list<'a>(reader: &mut Reader<'a>, depth: usize) -> Result<Vec<Value<'a>>, PushBodyError> {
    let allowance = reader.allowance;
    let mut out = Vec::new();
    let mut items =
        |reader: &mut Reader<'a>| one_or_more(reader, |reader| allowance.push(&mut out, any_value(reader, depth)?));
    match reader.kind()? {
        Kind::Object => reader.members(|reader, name| match &*name {
            "values" => items(reader),
            _ => reader.skip().map(drop),
        })?,
        _ => items(reader)?,
    }
    Ok(out)
}

/// Reads `{"values":[{"key":…,"value":…}]}` or a plain object.
fn map<'a>(reader: &mut Reader<'a>, depth: usize) -> Result<Attributes<'a>, PushBodyError> {
    if reader.kind()? != Kind::Object {
        return attributes(reader, depth);
    }
    let allowance = reader.allowance;
    let (mut values, mut plain) = (None, Vec::new());
    reader.members(|reader, name| match &*name {
        "values" => {
            let values = values.get_or_insert_default();
            attributes(reader, depth)?.into_iter().try_for_each(|pair| allowance.push(values, pair))
        }
        _ => allowance.push(&mut plain, (name, any_value(reader, depth)?)),
    })?;
    // OTLP requires a receiver to ignore unknown fields, so members beside `values` are no data.
    Ok(values.unwrap_or(plain))
}
