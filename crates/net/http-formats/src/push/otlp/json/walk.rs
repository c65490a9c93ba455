//! Iteration over arrays and objects that skips nulls, as protobuf's JSON mapping does.

use crate::push::{
    PushBodyError,
    reader::{Kind, Reader},
    unexpected::UnexpectedMembers,
};

/// Calls `read` with each non-null item and its index. `null` counts as an empty array.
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

/// Calls `read` for each non-null item. A value that is not an array counts as a single item.
pub(super) fn one_or_more<'a>(
    reader: &mut Reader<'a>,
    mut read: impl FnMut(&mut Reader<'a>) -> Result<(), PushBodyError>,
) -> Result<(), PushBodyError> {
    match reader.kind()? {
        Kind::Null | Kind::List => each(reader, |reader, _| read(reader)),
        _ => read(reader),
    }
}

/// Calls `read` for each non-null member. It returns whether it knows the name, and consumes the value only if so.
/// Returns the unknown members if there are some and no known ones.
pub(super) fn members<'a>(
    reader: &mut Reader<'a>,
    mut read: impl FnMut(&mut Reader<'a>, &str) -> Result<bool, PushBodyError>,
) -> Result<Option<UnexpectedMembers>, PushBodyError> {
    if reader.kind()? == Kind::Null {
        return reader.skip().map(|_| None);
    }
    let (mut unexpected, mut known) = (UnexpectedMembers::default(), false);
    reader.members(|reader, name| {
        if reader.kind()? == Kind::Null {
            return reader.skip().map(drop);
        }
        if read(reader, &name)? {
            known = true;
            return Ok(());
        }
        unexpected.add(&name);
        reader.skip().map(drop)
    })?;
    Ok((!known && !unexpected.is_empty()).then_some(unexpected))
}
