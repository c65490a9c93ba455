//! The streams table of format 1: a dictionary and the codes of all streams, in one block of the index.

use bytes::Bytes;
use skald_model::varint::Reader;

use crate::{
    error::Fault,
    indexes::streams::{
        StreamMeta, Streams,
        codes::{Codes, Origin},
        dictionary::{Dictionary, SchemaLabel},
        numbering::Numbering,
    },
};

/// Appends the table.
pub(crate) fn encode_streams(out: &mut Vec<u8>, streams: &[StreamMeta]) {
    let mut numbering = Numbering::default();
    let (codes, _) = numbering.add(streams);
    numbering.put(out, |slot| slot.name.into());
    codes.encode(out, numbering.names.list.len(), &numbering.schemas, Origin::default());
}

/// Decodes the output of [`encode_streams`].
pub(crate) fn decode_streams(bytes: &Bytes) -> Result<Streams, Fault> {
    let malformed = Fault::Malformed("streams table");
    let reader = &mut Reader::new(bytes);
    let dictionary = Dictionary::take(bytes, reader, |name| SchemaLabel { name, is_local: false }).ok_or(malformed)?;
    let codes = Codes::decode(reader, &dictionary, Origin::default()).ok_or(malformed)?;
    let streams = Streams::single(dictionary, codes);
    streams.check()?;
    Ok(streams)
}
