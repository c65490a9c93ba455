//! The streams table of format 1: a dictionary and the codes of all streams, in one block of the index.

use bytes::Bytes;
use skald_model::varint::Reader;

use crate::{
    error::Fault,
    indexes::streams::{
        Streams,
        codes::{Codes, Origin},
        dictionary::{Dictionary, SchemaLabel},
    },
};

/// Decodes the table.
pub(crate) fn decode_streams(bytes: &Bytes) -> Result<Streams, Fault> {
    let malformed = Fault::Malformed("streams table");
    let reader = &mut Reader::new(bytes);
    let dictionary = Dictionary::take(bytes, reader, |name| SchemaLabel { name, is_local: false }).ok_or(malformed)?;
    let codes = Codes::decode(reader, &dictionary, Origin::default()).ok_or(malformed)?;
    let streams = Streams::single(dictionary, codes);
    streams.check()?;
    Ok(streams)
}
