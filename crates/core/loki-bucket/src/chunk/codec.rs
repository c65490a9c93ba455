//! Compression codecs of blocks and symbols.

use std::io::{self, Read};

use crate::FormatError;

#[derive(Clone, Copy, Debug)]
pub(super) enum Codec {
    None,
    Gzip,
    Lz4Frame,
    SnappyFramed,
    Deflate,
    Zstd,
}

impl Codec {
    pub(super) fn from_number(number: u8) -> Result<Self, FormatError> {
        Ok(match number {
            0 => Self::None,
            1 => Self::Gzip,
            // These differ only in the frame's block size.
            3 | 5 | 6 | 7 => Self::Lz4Frame,
            4 => Self::SnappyFramed,
            8 => Self::Deflate,
            9 => Self::Zstd,
            _ => return Err(FormatError::Unknown("codec", number)),
        })
    }

    /// Replaces the content of `out` with the decompressed bytes, of which there may be `bytes_max`.
    pub(super) fn decompress(
        self,
        packed: &[u8],
        out: &mut Vec<u8>,
        bytes_max: u64,
        part: &'static str,
    ) -> Result<(), FormatError> {
        out.clear();
        let read = self.decoder(packed).and_then(|decoder| decoder.take(bytes_max + 1).read_to_end(out));
        match read {
            Ok(len) if len as u64 > bytes_max => Err(FormatError::TooLarge(part, bytes_max)),
            Ok(_) => Ok(()),
            Err(error) => Err(FormatError::Compression(part, error)),
        }
    }

    fn decoder(self, packed: &[u8]) -> io::Result<Box<dyn Read + '_>> {
        Ok(match self {
            Self::None => Box::new(packed),
            Self::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(packed)),
            Self::Lz4Frame => Box::new(lz4_flex::frame::FrameDecoder::new(packed)),
            Self::SnappyFramed => Box::new(snap::read::FrameDecoder::new(packed)),
            Self::Deflate => Box::new(flate2::bufread::DeflateDecoder::new(packed)),
            Self::Zstd => Box::new(zstd::stream::read::Decoder::with_buffer(packed)?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expansion_is_limited() {
        for number in skald_loki_writer::CODECS {
            let packed = skald_loki_writer::compress(number, &[7; 1000]);
            let (codec, mut out) = (Codec::from_number(number).unwrap(), Vec::new());
            codec.decompress(&packed, &mut out, 1000, "a block").unwrap();
            assert_eq!(out, [7; 1000]);
            let error = codec.decompress(&packed, &mut out, 999, "a block").unwrap_err();
            assert_eq!(error.to_string(), "a block exceeds the limit of 999");
        }
    }
}
