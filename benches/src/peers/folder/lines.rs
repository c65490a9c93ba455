//! Reads the lines of files, as an agent would send them.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::{Path, PathBuf},
};

use flate2::bufread::MultiGzDecoder;

/// Longer lines are cut, because the servers reject those above 256 KB.
const LINE_BYTES_MAX: usize = 250_000;

/// Size of a read. The first decides whether a file is binary.
const BUFFER_BYTES: usize = 64 << 10;
/// A file is binary if more than one in this many bytes are control characters. Logs have a few, as after a crash.
const BYTES_PER_CONTROL_MIN: usize = 20;

const GZIP: &[u8] = b"\x1f\x8b";
/// The first bytes of xz, zstd, bzip2, LZ4 and zip.
const OTHER_COMPRESSION: [&[u8]; 5] = [b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"BZh", b"\x04\x22\x4d\x18", b"PK\x03\x04"];
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Returns those of `paths` that hold text, and the number of its bytes.
pub(super) fn text_files(mut paths: Vec<PathBuf>, notes: &mut Vec<String>) -> (Vec<PathBuf>, u64) {
    let mut bytes = 0;
    paths.retain(|path| {
        let size = text_bytes(path).inspect_err(|error| notes.push(format!("{} is left out: {error}", path.display())));
        size.map(|size| bytes += size).is_ok()
    });
    (paths, bytes)
}

fn text_bytes(path: &Path) -> io::Result<u64> {
    let (mut text, is_gzip) = open(path)?;
    let start = text.fill_buf()?;
    if OTHER_COMPRESSION.iter().any(|magic| start.starts_with(magic)) {
        return Err(io::Error::other("only gzip is unpacked"));
    }
    if is_binary(start) {
        return Err(io::Error::other("it is binary, or text in UTF-16"));
    }
    if !is_gzip {
        return Ok(path.metadata()?.len());
    }
    let mut bytes = 0;
    // Damage ends the count, and `read` reports it.
    while let Ok(length @ 1..) = text.fill_buf().map(<[u8]>::len) {
        text.consume(length);
        bytes += length as u64;
    }
    Ok(bytes)
}

fn is_binary(start: &[u8]) -> bool {
    // Colours begin with the escape character.
    let controls = start.iter().filter(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace() && **byte != 0x1b);
    controls.count() * BYTES_PER_CONTROL_MIN > start.len()
}

/// Opens a file, and says whether it is unpacked.
fn open(path: &Path) -> io::Result<(Box<dyn BufRead>, bool)> {
    let mut file = BufReader::with_capacity(BUFFER_BYTES, File::open(path)?);
    if file.fill_buf()?.starts_with(GZIP) {
        return Ok((Box::new(BufReader::with_capacity(BUFFER_BYTES, MultiGzDecoder::new(file))), true));
    }
    Ok((Box::new(file), false))
}

/// Reads the lines that begin in the first `bytes` of the files. A damaged file gives those before the damage.
pub(super) fn read(paths: &[PathBuf], bytes: u64, notes: &mut Vec<String>) -> Vec<String> {
    let mut reading = Reading { lines: Vec::new(), bytes_left: bytes, cut_lines: 0 };
    for path in paths {
        if let Err(error) = open(path).and_then(|(text, _)| reading.take_from(text)) {
            notes.push(format!("the rest of {} is left out: {error}", path.display()));
        }
        if let cut @ 1.. = std::mem::take(&mut reading.cut_lines) {
            notes.push(format!("{} has {cut} lines that are cut to {LINE_BYTES_MAX} bytes", path.display()));
        }
    }
    reading.lines
}

struct Reading {
    lines: Vec<String>,
    bytes_left: u64,
    cut_lines: u64,
}

impl Reading {
    /// Drops the ends of lines and empty lines, and replaces bytes that are not UTF-8.
    fn take_from(&mut self, mut text: impl BufRead) -> io::Result<()> {
        let mut bytes = Vec::new();
        while self.bytes_left > 0 {
            bytes.clear();
            // Two more, for the end of a line that is just short enough.
            let mut length = text.by_ref().take(LINE_BYTES_MAX as u64 + 2).read_until(b'\n', &mut bytes)?;
            if length == 0 {
                break;
            }
            if length > LINE_BYTES_MAX && !bytes.ends_with(b"\n") {
                length += text.skip_until(b'\n')?;
            }
            self.bytes_left = self.bytes_left.saturating_sub(length as u64);
            let line = String::from_utf8_lossy(bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&bytes));
            let line = line.trim_end_matches(['\n', '\r']);
            self.cut_lines += u64::from(line.len() > LINE_BYTES_MAX);
            if !line.trim().is_empty() {
                self.lines.push(line[..line.floor_char_boundary(LINE_BYTES_MAX)].to_owned());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reading(text: &[u8]) -> Reading {
        let mut reading = Reading { lines: Vec::new(), bytes_left: u64::MAX, cut_lines: 0 };
        reading.take_from(text).unwrap();
        reading
    }

    #[test]
    fn drops_marks_and_ends_but_keeps_blanks() {
        assert_eq!(reading(b"\xef\xbb\xbfa\r\n \n\n\tb \nc").lines, ["a", "\tb ", "c"]);
    }

    #[test]
    fn a_few_control_characters_make_no_binary_file() {
        let cases = [
            (String::new(), false),
            ("\x1b[1m\ta\r\n".to_owned(), false),
            ("line\n".repeat(100) + "\0\0\0\0", false),
            ("l\0i\0n\0e\0".to_owned(), true),
        ];
        for (text, expected) in cases {
            assert_eq!(is_binary(text.as_bytes()), expected, "{text:?}");
        }
    }

    #[test]
    fn cuts_long_lines_at_a_character() {
        let cases = [
            (vec![b'x'; LINE_BYTES_MAX], LINE_BYTES_MAX, 0),
            (vec![b'x'; LINE_BYTES_MAX + 1], LINE_BYTES_MAX, 1),
            (vec![b'x'; 3 * LINE_BYTES_MAX], LINE_BYTES_MAX, 1),
            // Each becomes three bytes.
            (vec![0xff; LINE_BYTES_MAX / 2], LINE_BYTES_MAX / 3 * 3, 1),
        ];
        for (line, length, cut_lines) in cases {
            let reading = reading(&[line.as_slice(), b"\r\nnext\n".as_slice()].concat());
            assert_eq!(reading.lines.iter().map(String::len).collect::<Vec<_>>(), [length, 4]);
            assert_eq!(reading.cut_lines, cut_lines);
        }
    }
}
