//! A zero-copy reader of protobuf fields. Callers skip the fields that they do not know.

use skald_model::varint::Reader;

use super::PushBodyError;

/// The fields of one message.
pub(super) struct Fields<'a>(Reader<'a>);

/// A field's value, by wire type.
pub(super) enum Value<'a> {
    /// Integers, booleans, enums.
    Varint(u64),
    /// `fixed64`, `double`.
    Fixed64(u64),
    /// `fixed32`, `float`.
    Fixed32(u32),
    /// Strings, bytes and messages.
    Bytes(&'a [u8]),
}

impl<'a> Fields<'a> {
    /// Starts reading the message in `bytes`.
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self(Reader::new(bytes))
    }

    /// The next field's number and value, or `None` at the end.
    #[inline(always)]
    pub(super) fn next(&mut self) -> Result<Option<(u64, Value<'a>)>, PushBodyError> {
        if self.0.remaining() == 0 {
            return Ok(None);
        }
        let field = self.field().ok_or_else(|| PushBodyError::invalid("malformed protobuf push request"))?;
        Ok(Some(field))
    }

    #[inline(always)]
    fn field(&mut self) -> Option<(u64, Value<'a>)> {
        let key = self.0.u64()?;
        let value = match key & 7 {
            0 => Value::Varint(self.0.u64()?),
            1 => Value::Fixed64(u64::from_le_bytes(self.0.take(8)?.try_into().ok()?)),
            2 => Value::Bytes(self.0.bytes()?),
            5 => Value::Fixed32(u32::from_le_bytes(self.0.take(4)?.try_into().ok()?)),
            _ => return None,
        };
        (key >> 3 != 0).then_some((key >> 3, value))
    }
}
