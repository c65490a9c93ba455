//! Compression codecs of blocks and symbols.

use std::io::{self, Read};

use super::frames;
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
        self.append(packed, out, bytes_max).map_err(|error| FormatError::Compression(part, error))?;
        if out.len() as u64 > bytes_max { Err(FormatError::TooLarge(part, bytes_max)) } else { Ok(()) }
    }

    /// Decompresses until `packed` ends or `out` exceeds `bytes_max`.
    fn append(self, packed: &[u8], out: &mut Vec<u8>, bytes_max: u64) -> io::Result<()> {
        let decoder: Box<dyn Read> = match self {
            Self::SnappyFramed => return frames::snappy(packed, out, bytes_max as usize),
            Self::Lz4Frame if frames::is_plain_lz4(packed) => {
                return frames::plain_lz4(packed, out, bytes_max as usize);
            }
            Self::Lz4Frame => Box::new(lz4_flex::frame::FrameDecoder::new(packed)),
            Self::None => Box::new(packed),
            Self::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(packed)),
            Self::Deflate => Box::new(flate2::bufread::DeflateDecoder::new(packed)),
            Self::Zstd => Box::new(zstd::stream::read::Decoder::with_buffer(packed)?),
        };
        decoder.take(bytes_max + 1).read_to_end(out).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use lz4_flex::frame::{BlockMode, FrameEncoder, FrameInfo};
    use proptest::{collection::vec, prelude::*};

    use super::*;

    fn unpacked(codec: Codec, packed: &[u8]) -> Result<Vec<u8>, FormatError> {
        let mut out = Vec::new();
        codec.decompress(packed, &mut out, 1 << 24, "a block").map(|()| out)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        /// Short runs are stored uncompressed, and long ones span several blocks and expand more than expected.
        #[test]
        fn frames_of_the_libraries_are_read(
            runs in vec((any::<u8>(), prop_oneof![9 => 1..3usize, 1 => 0..99_000usize]), 0..30),
        ) {
            let bytes = runs.iter().map(|&(byte, len)| vec![byte; len]).collect::<Vec<_>>().concat();
            for number in [3, 4, 7] {
                let codec = Codec::from_number(number).unwrap();
                let packed = skald_loki_writer::compress(number, &bytes);
                prop_assert!(unpacked(codec, &packed).unwrap() == bytes);
                prop_assert!(bytes.is_empty() || unpacked(codec, &packed[..packed.len() - 1]).is_err());
            }
            let info = FrameInfo::new().block_mode(BlockMode::Linked).content_checksum(true);
            let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
            encoder.write_all(&bytes).unwrap();
            prop_assert!(unpacked(Codec::Lz4Frame, &encoder.finish().unwrap()).unwrap() == bytes);
        }
    }

    #[test]
    fn snappy_verifies_checksums_and_skips_padding() {
        let mut packed = skald_loki_writer::compress(4, b"abc");
        assert_eq!(unpacked(Codec::SnappyFramed, &[&packed[..], b"\xfe\x01\0\0x"].concat()).unwrap(), b"abc");
        *packed.last_mut().unwrap() ^= 1;
        assert!(unpacked(Codec::SnappyFramed, &packed).unwrap_err().to_string().ends_with("wrong checksum"));
    }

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
