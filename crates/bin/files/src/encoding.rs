//! Detection of an input's compression and text encoding from its first bytes. File names are ignored.

use std::io::{self, BufReader, Cursor, Read};

use bzip2::read::MultiBzDecoder;
use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;
use lzma_rust2::XzReader;

use crate::lines::READ_BYTES;

/// An encoding of text.
pub type CodePage = &'static encoding_rs::Encoding;

/// The mark in the first header of a tar archive, and its offset.
const TAR_MARKS: [&[u8]; 2] = [b"ustar\x0000", b"ustar  \0"];
const TAR_MARK_AT: usize = 257;

pub(crate) const ZIP_MARK: [u8; 4] = *b"PK\x03\x04";

/// Magic bytes of a format. [`ANY`] matches any byte.
type Magic = &'static [u16];

const ANY: u16 = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Compression {
    Gzip,
    Zstd,
    Bzip2,
    Xz,
    /// An unsupported format: its name, and a command that decompresses it.
    Unsupported(&'static str, &'static str),
}

const COMPRESSIONS: [(Magic, Compression); 9] = [
    (&[0x1f, 0x8b, 0x08], Compression::Gzip),
    (&[0x28, 0xb5, 0x2f, 0xfd], Compression::Zstd),
    // pzstd begins with a skippable frame.
    (&[0x50, 0x2a, 0x4d, 0x18], Compression::Zstd),
    // "BZh", the level, and the magic of a block or, in an empty file, of the end of the stream.
    (&[0x42, 0x5a, 0x68, ANY, 0x31, 0x41, 0x59, 0x26, 0x53, 0x59], Compression::Bzip2),
    (&[0x42, 0x5a, 0x68, ANY, 0x17, 0x72, 0x45, 0x38, 0x50, 0x90], Compression::Bzip2),
    (&[0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00], Compression::Xz),
    (&[0x04, 0x22, 0x4d, 0x18], Compression::Unsupported("lz4", "lz4 -dc")),
    (&[0x1f, 0x9d], Compression::Unsupported("compress", "gzip -dc")),
    (&[0x37, 0x7a, 0xbc, 0xaf, 0x27, 0x1c], Compression::Unsupported("7z", "7z x -so")),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    /// With a byte order mark.
    Utf8,
    Utf16(Order),
    Utf32,
}

/// Byte order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    Little,
    Big,
}

/// Encodings by their byte order marks.
const MARKS: [(Magic, Encoding); 5] = [
    (&[0xef, 0xbb, 0xbf], Encoding::Utf8),
    (&[0xff, 0xfe, 0x00, 0x00], Encoding::Utf32),
    (&[0x00, 0x00, 0xfe, 0xff], Encoding::Utf32),
    (&[0xff, 0xfe], Encoding::Utf16(Order::Little)),
    (&[0xfe, 0xff], Encoding::Utf16(Order::Big)),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Archive {
    Tar,
    Zip,
}

/// An input without its compression and its byte order mark.
pub(crate) struct Text<'a> {
    /// The names of both. Plain text has none.
    pub(crate) formats: Vec<&'static str>,
    /// The encoding, if the first bytes show it.
    pub(crate) encoding: Option<CodePage>,
    pub(crate) bytes: Box<dyn Read + 'a>,
}

/// An input without its compression.
pub(crate) struct Decompressed<'a> {
    compression: Option<&'static str>,
    pub(crate) archive: Option<Archive>,
    pub(crate) bytes: Box<dyn Read + 'a>,
}

impl<'a> Decompressed<'a> {
    /// # Errors
    /// If the input cannot be read or its compression is unsupported.
    pub(crate) fn open(mut input: impl Read + 'a) -> io::Result<Self> {
        let start = prefix(&mut input, |prefix| COMPRESSIONS.iter().any(|(mark, _)| may_match(mark, prefix)))?;
        let found = COMPRESSIONS.iter().find(|(mark, _)| starts_with(&start, mark));
        let buffered = BufReader::with_capacity(READ_BYTES, Cursor::new(start).chain(input));
        let (compression, mut bytes): (_, Box<dyn Read + 'a>) = match found.map(|(_, compression)| compression) {
            None => (None, Box::new(buffered)),
            Some(Compression::Gzip) => (Some("gzip"), Box::new(MultiGzDecoder::new(buffered))),
            Some(Compression::Zstd) => (Some("zstd"), Box::new(zstd::stream::read::Decoder::with_buffer(buffered)?)),
            Some(Compression::Bzip2) => (Some("bzip2"), Box::new(MultiBzDecoder::new(buffered))),
            Some(Compression::Xz) => (Some("xz"), Box::new(XzReader::new(buffered, true))),
            Some(Compression::Unsupported(name, program)) => {
                return Err(unsupported(&format!("it is compressed with {name}; push the output of {program}")));
            }
        };
        let header_bytes = TAR_MARK_AT + TAR_MARKS[0].len();
        let start = prefix(&mut bytes, |prefix| prefix.len() < header_bytes && !prefix.ends_with(b"\n"))?;
        let is_tar = start.get(TAR_MARK_AT..).is_some_and(|mark| TAR_MARKS.contains(&mark));
        let archive = if start.starts_with(&ZIP_MARK) { Some(Archive::Zip) } else { is_tar.then_some(Archive::Tar) };
        Ok(Self { compression, archive, bytes: Box::new(Cursor::new(start).chain(bytes)) })
    }

    /// # Errors
    /// If the input cannot be read or its encoding is unsupported.
    pub(crate) fn text(mut self) -> io::Result<Text<'a>> {
        let prefix = prefix(&mut self.bytes, is_encoding_undecided)?;
        let (encoding, mark) = encoding(&prefix).unzip();
        let mut rest = Cursor::new(prefix);
        rest.set_position(mark.unwrap_or(0) as u64);
        let text = rest.chain(self.bytes);
        let (name, encoding) = match encoding {
            None => (None, None),
            Some(Encoding::Utf8) => (Some("UTF-8 with a byte order mark"), Some(UTF_8)),
            Some(Encoding::Utf16(Order::Little)) => (Some("UTF-16, little endian"), Some(UTF_16LE)),
            Some(Encoding::Utf16(Order::Big)) => (Some("UTF-16, big endian"), Some(UTF_16BE)),
            Some(Encoding::Utf32) => {
                return Err(unsupported("it is UTF-32; push the output of iconv -f utf-32 -t utf-8"));
            }
        };
        Ok(Text { formats: self.compression.into_iter().chain(name).collect(), encoding, bytes: Box::new(text) })
    }
}

/// Returns a reader of `input` as UTF-8, in which invalid sequences become U+FFFD. Those of UTF-8 itself stay, so that they
/// can be told from a U+FFFD that was written.
pub(crate) fn decoded<'a>(input: impl Read + 'a, encoding: CodePage) -> Box<dyn Read + 'a> {
    match encoding == UTF_8 {
        true => Box::new(input),
        false => Box::new(DecodeReaderBytesBuilder::new().encoding(Some(encoding)).build(input)),
    }
}

fn unsupported(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, reason)
}

/// Reads single bytes while `wants_more` holds. Reading ahead would delay the first line of a slow source.
fn prefix(input: &mut impl Read, wants_more: impl Fn(&[u8]) -> bool) -> io::Result<Vec<u8>> {
    let mut prefix = Vec::new();
    while wants_more(&prefix) && input.by_ref().take(1).read_to_end(&mut prefix)? > 0 {}
    Ok(prefix)
}

fn matches_so_far(mark: Magic, prefix: &[u8]) -> bool {
    mark.iter().zip(prefix).all(|(mark, byte)| *mark == ANY || *mark == u16::from(*byte))
}

fn starts_with(prefix: &[u8], mark: Magic) -> bool {
    prefix.len() >= mark.len() && matches_so_far(mark, prefix)
}

fn may_match(mark: Magic, prefix: &[u8]) -> bool {
    prefix.len() < mark.len() && matches_so_far(mark, prefix)
}

/// The encoding and the length of its byte order mark, or `None` for plain UTF-8.
fn encoding(prefix: &[u8]) -> Option<(Encoding, usize)> {
    let marked =
        MARKS.iter().find(|(mark, _)| starts_with(prefix, mark)).map(|(mark, encoding)| (*encoding, mark.len()));
    marked.or(match *prefix {
        // Without a mark, look for two ASCII characters, with which most lines start.
        [1..=255, 0, 1..=255, 0] => Some((Encoding::Utf16(Order::Little), 0)),
        [0, 1..=255, 0, 1..=255] => Some((Encoding::Utf16(Order::Big), 0)),
        _ => None,
    })
}

/// Whether more bytes are needed to detect the encoding.
fn is_encoding_undecided(prefix: &[u8]) -> bool {
    let unmarked = match *prefix {
        [] => true,
        // After an empty line, the next byte may be long in coming.
        [first] => first != b'\n',
        [first, second] | [first, second, _] => (first == 0) != (second == 0),
        _ => false,
    };
    unmarked || MARKS.iter().any(|(mark, _)| may_match(mark, prefix))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    const XZ: &[u8] = b"\xfd\x37\x7a\x58\x5a\x00\x00\x04\xe6\xd6\xb4\x46\x02\x00\x21\x01\x0c\x00\x00\x00\
        \x8f\x98\x41\x9c\x01\x00\x01\x61\x0a\x00\x00\x00\x13\x47\x3f\xb8\x93\x9d\x45\xd4\
        \x00\x01\x1a\x02\xdc\x2e\xa5\x7e\x1f\xb6\xf3\x7d\x01\x00\x00\x00\x00\x04\x59\x5a";

    fn read(input: &[u8]) -> Result<(String, String), String> {
        let Text { formats, encoding, bytes } =
            Decompressed::open(input).and_then(|bytes| bytes.text()).map_err(|error| error.to_string())?;
        let mut text = decoded(bytes, encoding.unwrap_or(UTF_8));
        let mut got = String::new();
        text.read_to_string(&mut got).map_err(|error| error.to_string())?;
        Ok((formats.join(", "), got))
    }

    fn gzip(text: &[u8]) -> Vec<u8> {
        let mut out = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        out.write_all(text).unwrap();
        out.finish().unwrap()
    }

    fn bzip2(text: &[u8]) -> Vec<u8> {
        let mut out = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
        out.write_all(text).unwrap();
        out.finish().unwrap()
    }

    #[test]
    fn formats_are_detected_by_content() {
        let zstd = |text: &[u8]| zstd::encode_all(text, 1).unwrap();
        let utf16 = |text: &str, first: &[u8]| {
            [first, &text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()].concat()
        };
        let swapped = |bytes: Vec<u8>| bytes.chunks(2).flat_map(|pair| [pair[1], pair[0]]).collect::<Vec<_>>();
        let (little, big) = ("UTF-16, little endian", "UTF-16, big endian");
        let table = [
            (b"a\nb".to_vec(), "", "a\nb"),
            (b"".to_vec(), "", ""),
            (b"\n".to_vec(), "", "\n"),
            (b"BZh is no compression".to_vec(), "", "BZh is no compression"),
            (b"(".to_vec(), "", "("),
            (b"\0\0\0".to_vec(), "", "\0\0\0"),
            (b"\xef\xbb\xbfa\n".to_vec(), "UTF-8 with a byte order mark", "a\n"),
            (utf16("ü\r\n", b"\xff\xfe"), little, "ü\r\n"),
            (swapped(utf16("ü\r\n", b"\xff\xfe")), big, "ü\r\n"),
            (b"\xff\xfe".to_vec(), little, ""),
            (b"\xff\xfea\0\x3d\xd8b\0c".to_vec(), little, "a\u{fffd}b\u{fffd}"),
            (utf16("no mark", b""), little, "no mark"),
            (swapped(utf16("no mark", b"")), big, "no mark"),
            (gzip(b"a\nb"), "gzip", "a\nb"),
            ([gzip(b"a\n"), gzip(b"b\n")].concat(), "gzip", "a\nb\n"),
            (zstd(b"a\nb"), "zstd", "a\nb"),
            ([zstd(b"a\n"), zstd(b"b\n")].concat(), "zstd", "a\nb\n"),
            ([b"\x50\x2a\x4d\x18\x04\0\0\0size".to_vec(), zstd(b"a")].concat(), "zstd", "a"),
            (bzip2(b"a\nb"), "bzip2", "a\nb"),
            ([bzip2(b"a\n"), bzip2(b"b\n")].concat(), "bzip2", "a\nb\n"),
            (XZ.repeat(2), "xz", "a\na\n"),
            (bzip2(b""), "bzip2", ""),
            (gzip(&utf16("a\n", b"\xff\xfe")), "gzip, UTF-16, little endian", "a\n"),
        ];
        for (input, formats, text) in table {
            assert_eq!(read(&input), Ok((formats.to_owned(), text.to_owned())), "{input:?}");
        }
    }

    #[test]
    fn other_formats_are_named() {
        let table: [(&[u8], &str); 2] = [
            (b"\x04\x22\x4d\x18", "it is compressed with lz4; push the output of lz4 -dc"),
            (b"\xff\xfe\0\0a\0\0\0", "it is UTF-32; push the output of iconv -f utf-32 -t utf-8"),
        ];
        for (input, expect) in table {
            assert_eq!(read(input).unwrap_err(), expect);
        }
        assert!(read(&gzip(b"some text")[..20]).is_err());
    }

    #[test]
    fn first_line_is_not_delayed() {
        /// A source that yields one line and then stalls.
        struct Paused(&'static [u8]);
        impl Read for Paused {
            fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
                assert!(!self.0.is_empty(), "more is waited for");
                self.0.read(out)
            }
        }
        for line in ["\n", "a\n", "BZ\n", "(\n"] {
            let mut text = Decompressed::open(Paused(line.as_bytes())).unwrap().text().unwrap().bytes;
            let mut got = vec![0; line.len()];
            text.read_exact(&mut got).unwrap();
            assert_eq!(got, line.as_bytes());
        }
    }
}
