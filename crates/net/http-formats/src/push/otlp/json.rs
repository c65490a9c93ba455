//! OTLP in JSON. IDs are hex, and bytes are base64.
//!
//! The format allows numbers as strings, enum names instead of numbers, both spellings of field names, and unknown
//! members. This parser also accepts plain values instead of typed ones, and attributes of any shape. A record with an
//! invalid field is dropped, and [`PushBody::unread`] reports it to the client.

mod fields;
#[cfg(test)]
mod tests;
mod value;
mod walk;

use skald_limits::Limits;
use skald_model::Timestamp;

use super::{Scope, mapping::Mapping};
use crate::push::{
    Allowance, PushBody, PushBodyError,
    reader::{Kind, Reader},
    unexpected::UnexpectedMembers,
    unreadable::Unreadable,
};
use fields::{description, record};
use walk::each;

const EXAMPLE: &str = r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[…]}]}]}"#;

/// Names of the list at each level, in both spellings.
const SCOPES: [&str; 2] = ["scopeLogs", "scope_logs"];
const RECORDS: [&str; 2] = ["logRecords", "log_records"];

/// Parses all readable records.
///
/// # Errors
/// If the body is not JSON, or has other members instead of `resourceLogs`.
pub(in crate::push) fn parse<'a>(
    bytes: &'a [u8],
    limits: &Limits,
    now: Timestamp,
    allowance: &'a Allowance,
) -> Result<PushBody<'a>, PushBodyError> {
    let nothing = |found_text: String| PushBodyError::NothingFound(format!("no logs to ingest: {found_text}"));
    let mut mapping = Mapping::new(limits, now, allowance);
    let mut reader = Reader::new(bytes, allowance);
    let kind = reader.kind()?;
    if kind != Kind::Object {
        return Err(nothing(format!("expected {EXAMPLE}, found {kind}")));
    }
    let (mut unexpected, mut found) = (UnexpectedMembers::default(), false);
    reader.members(|reader, name| {
        if !["resourceLogs", "resource_logs"].contains(&&*name) {
            unexpected.add(&name);
            return reader.skip().map(drop);
        }
        found = true;
        match reader.kind()? {
            Kind::Null | Kind::List => each(reader, |reader, index| resource_logs(reader, index, &mut mapping)),
            kind => Err(nothing(format!("\"{name}\" must be an array, as in {EXAMPLE}, and is {kind}"))),
        }
    })?;
    reader.end()?;
    // `{}` is an export without logs, because protobuf's JSON mapping omits empty lists.
    match found || unexpected.is_empty() {
        true => Ok(mapping.finish()),
        false => Err(nothing(unexpected.message(EXAMPLE))),
    }
}

fn resource_logs<'a>(
    reader: &mut Reader<'a>,
    index: usize,
    mapping: &mut Mapping<'a, '_>,
) -> Result<(), PushBodyError> {
    level(
        reader,
        &[index],
        ("resource", &[SCOPES, RECORDS]),
        mapping,
        |mapping, resource| mapping.resource(resource.attributes),
        |reader, scope, mapping| scope_logs(reader, [index, scope], mapping),
    )
}

fn scope_logs<'a>(
    reader: &mut Reader<'a>,
    [resource, scope]: [usize; 2],
    mapping: &mut Mapping<'a, '_>,
) -> Result<(), PushBodyError> {
    level(reader, &[resource, scope], ("scope", &[RECORDS]), mapping, Mapping::scope, |reader, index, mapping| {
        if let Err(unreadable) = reader.read_or_skip(|reader| mapping.record(record(reader)?))? {
            mapping.reject(1, &[resource, scope, index], &unreadable);
        }
        Ok(())
    })
}

/// Reads the resource or scope at `indexes`. Passes its description to `begin`, and then each item of its list to `child`.
/// `lists` has the names of that list and of those below it.
fn level<'a, 'l>(
    reader: &mut Reader<'a>,
    indexes: &[usize],
    (description_name, lists): (&str, &[[&str; 2]]),
    mapping: &mut Mapping<'a, 'l>,
    begin: impl Fn(&mut Mapping<'a, 'l>, Scope<'a>) -> Result<(), PushBodyError>,
    child: impl Fn(&mut Reader<'a>, usize, &mut Mapping<'a, 'l>) -> Result<(), PushBodyError>,
) -> Result<(), PushBodyError> {
    let start = reader.clone();
    let (mut described, mut has_list, mut unexpected) = (None, false, UnexpectedMembers::default());
    let read = reader.read_or_skip(|reader| {
        reader.members(|reader, name| {
            if name == description_name && !has_list {
                described = Some(description(reader)?);
                return Ok(());
            }
            if !lists[0].contains(&&*name) {
                if !["schemaUrl", "schema_url"].contains(&&*name) {
                    unexpected.add(&name);
                }
                return reader.skip().map(drop);
            }
            if !has_list {
                // Members may come in any order. Exporters write the description first, which saves a second pass.
                begin(
                    mapping,
                    described.take().map_or_else(|| find_description(start.clone(), description_name), Ok)?,
                )?;
                has_list = true;
            }
            // An error between two items loses the rest of the list, since its items cannot be separated.
            let list = reader.read_or_skip(|reader| each(reader, |reader, index| child(reader, index, mapping)))?;
            if let Err(unreadable) = list {
                mapping.reject(1, indexes, &Unreadable { bytes: 0, ..unreadable });
            }
            Ok(())
        })?;
        if !has_list && !unexpected.is_empty() {
            return Err(PushBodyError::Invalid(unexpected.message(&format!("{:?}", lists[0][0]))));
        }
        Ok(())
    })?;
    match read {
        Ok(()) => {}
        // The records before the error are kept.
        Err(unreadable) if has_list => mapping.reject(1, indexes, &Unreadable { bytes: 0, ..unreadable }),
        Err(unreadable) => mapping.reject(count_records(start, lists), indexes, &unreadable),
    }
    Ok(())
}

/// Reads the description `name` of the resource or scope at `reader`, or returns an empty one.
fn find_description<'a>(mut reader: Reader<'a>, name: &str) -> Result<Scope<'a>, PushBodyError> {
    let mut found = Scope::default();
    reader.members(|reader, member| {
        if member == name {
            found = description(reader)?;
            return Ok(());
        }
        reader.skip().map(drop)
    })?;
    Ok(found)
}

/// Counts the records below an object. Returns at least one.
fn count_records(reader: Reader<'_>, levels: &[[&str; 2]]) -> u64 {
    fn count(mut reader: Reader<'_>, levels: &[[&str; 2]]) -> u64 {
        let Some((names, below)) = levels.split_first() else { return 1 };
        let mut records = 0;
        // An error stops the count.
        let _ = reader.members(|reader, name| match names.contains(&&*name) {
            true => each(reader, |reader, _| {
                records += count(reader.clone(), below);
                reader.skip().map(drop)
            }),
            false => reader.skip().map(drop),
        });
        records
    }
    count(reader, levels).max(1)
}
