//! The fields of records, scopes and resources. An invalid field is an error.

use std::borrow::Cow;

use super::{
    value::{any_value, attributes},
    walk::members,
};
use crate::push::{
    PushBodyError,
    otlp::{
        Record, Scope,
        identifier::Identifier,
        numbers::{severity, whole_number},
    },
    reader::{Kind, Reader},
    unexpected::truncated,
};

/// Reads a scope, or a resource, which has a subset of a scope's members.
pub(super) fn description<'a>(reader: &mut Reader<'a>) -> Result<Scope<'a>, PushBodyError> {
    let mut out = Scope::default();
    if reader.kind()? != Kind::Object {
        out.attributes = attributes(reader, 0)?;
        return Ok(out);
    }
    members(reader, |reader, name| {
        match name {
            "name" => out.name = reader.any_text()?,
            "version" => out.version = reader.any_text()?,
            "attributes" => out.attributes = attributes(reader, 0)?,
            "droppedAttributesCount" | "dropped_attributes_count" => {
                out.dropped_attributes = reader.read_or_skip(|reader| number(reader, name))?.unwrap_or_default();
            }
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    Ok(out)
}

pub(super) fn record<'a>(reader: &mut Reader<'a>) -> Result<Record<'a>, PushBodyError> {
    let mut out = Record::default();
    let unexpected = members(reader, |reader, name| {
        match name {
            "timeUnixNano" | "time_unix_nano" => out.time_ns = nanoseconds(reader, name)?,
            "observedTimeUnixNano" | "observed_time_unix_nano" => out.observed_ns = nanoseconds(reader, name)?,
            "severityNumber" | "severity_number" => out.severity_number = severity_number(reader)?,
            "severityText" | "severity_text" => out.severity_text = reader.any_text()?,
            "body" => out.body = any_value(reader, 0)?,
            "attributes" => out.attributes = attributes(reader, 0)?,
            "droppedAttributesCount" | "dropped_attributes_count" => out.dropped_attributes = number(reader, name)?,
            "flags" => out.flags = number(reader, name)?,
            "traceId" | "trace_id" => out.trace_id = identifier(reader, Identifier::Trace)?,
            "spanId" | "span_id" => out.span_id = identifier(reader, Identifier::Span)?,
            "eventName" | "event_name" => out.event_name = reader.any_text()?,
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    match unexpected {
        Some(unexpected) => {
            Err(PushBodyError::Invalid(unexpected.message("a log record with \"timeUnixNano\" and \"body\"")))
        }
        None => Ok(out),
    }
}

fn nanoseconds(reader: &mut Reader<'_>, name: &str) -> Result<u64, PushBodyError> {
    let text = reader.any_text()?;
    whole_number(&text).and_then(|number| number.try_into().ok()).ok_or_else(|| {
        PushBodyError::invalid(format!("{name} {:?} is not a number of nanoseconds since 1970", truncated(&text)))
    })
}

fn number(reader: &mut Reader<'_>, name: &str) -> Result<u32, PushBodyError> {
    let text = reader.any_text()?;
    whole_number(&text)
        .and_then(|number| number.try_into().ok())
        .ok_or_else(|| PushBodyError::invalid(format!("{name} {:?} is not a number of 32 bits", truncated(&text))))
}

fn severity_number(reader: &mut Reader<'_>) -> Result<i32, PushBodyError> {
    let text = reader.any_text()?;
    severity(&text)
        .or_else(|| whole_number(&text)?.try_into().ok())
        .ok_or_else(|| PushBodyError::invalid(format!("severityNumber {:?} is not known", truncated(&text))))
}

/// Reads an ID given as a string or as a list of bytes.
fn identifier<'a>(reader: &mut Reader<'a>, kind: Identifier) -> Result<Cow<'a, str>, PushBodyError> {
    if reader.kind()? != Kind::List {
        return kind.of_text(reader.any_text()?);
    }
    let mut bytes = Vec::new();
    reader.items(|reader| {
        let byte = whole_number(&reader.any_text()?).and_then(|number| u8::try_from(number).ok());
        // Skipping a number that is not a byte leaves the ID too short, so it is rejected.
        byte.map_or(Ok(()), |byte| reader.allowance.push(&mut bytes, byte))
    })?;
    kind.of_bytes(&bytes).map(|digits| Cow::Owned(digits.into_owned()))
}
