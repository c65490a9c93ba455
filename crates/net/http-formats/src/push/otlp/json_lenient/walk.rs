//! Ways through lists and objects that leave out what is null, as JSON of protobuf does.

use crate::push::{
    PushBodyError,
    form::Others,
    reader::{Kind, Reader},
};

/// Calls `read` for each item that is not null, with its number. `null` is an array without items.
pub(super) fn each<'a>(
    reader: &mut Reader<'a>,
    mut read: impl FnMut(&mut Reader<'a>, usize) -> Result<(), PushBodyError>,
) -> Result<(), PushBodyError> {
    if reader.kind()? == Kind::Null {
        return reader.skip().map(drop);
    }
    let mut index = 0;
    reader.items(|reader| {
        index += 1;
        match reader.kind()? {
            Kind::Null => reader.skip().map(drop),
            _ => read(reader, index - 1),
        }
    })
}

/// Calls `read` for each item that is not null; what is no array counts as one.
pub(super) fn one_or_more<'a>(
    reader: &mut Reader<'a>,
    mut read: impl FnMut(&mut Reader<'a>) -> Result<(), PushBodyError>,
) -> Result<(), PushBodyError> {
    match reader.kind()? {
        Kind::Null | Kind::List => each(reader, |reader, _| read(reader)),
        _ => read(reader),
    }
}

/// Calls `read` for each member that is not null; it says whether it knows the name, and takes the value only then.
/// When none was known but there are others, these are the outcome.
pub(super) fn members<'a>(
    reader: &mut Reader<'a>,
    mut read: impl FnMut(&mut Reader<'a>, &str) -> Result<bool, PushBodyError>,
) -> Result<Option<Others>, PushBodyError> {
    if reader.kind()? == Kind::Null {
        return reader.skip().map(|_| None);
    }
    let (mut others, mut known) = (Others::default(), false);
    reader.members(|reader, name| {
        if reader.kind()? == Kind::Null {
            return reader.skip().map(drop);
        }
        if read(reader, &name)? {
            known = true;
            return Ok(());
        }
        others.add(&name);
        reader.skip().map(drop)
    })?;
    Ok((!known && !others.is_empty()).then_some(others))
}
