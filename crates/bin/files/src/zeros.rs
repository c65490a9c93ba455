//! Runs of zero bytes in a log. `copytruncate` leaves them at its start, and a crash in its middle.

use std::io::{self, BufRead, BufReader, Read};

/// Fewer zeros may belong to the text, or to its encoding.
pub(crate) const RUN_BYTES_MIN: u64 = 4;

/// More zeros than this at the start mean a binary file. A sparse `lastlog` in an archive may unpack to a terabyte.
const LEADING_BYTES_MAX: u64 = 16 << 30;

const BLOCK: [u8; 8192] = [0; 8192];

/// Returns `input` without the run at its start.
pub(crate) fn skip_leading<'a>(input: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut input = BufReader::with_capacity(BLOCK.len(), input);
    let zeros = skip(&mut (&mut input).take(LEADING_BYTES_MAX))?;
    Ok(Box::new(io::repeat(0).take(if zeros < RUN_BYTES_MIN { zeros } else { 0 }).chain(input)))
}

fn skip(input: &mut impl BufRead) -> io::Result<u64> {
    let mut total = 0;
    loop {
        let buffer = input.fill_buf()?;
        let zeros =
            if buffer.starts_with(&BLOCK) { BLOCK.len() } else { buffer.iter().take_while(|byte| **byte == 0).count() };
        if zeros == 0 {
            return Ok(total);
        }
        input.consume(zeros);
        total += zeros as u64;
    }
}

/// A reader without runs of zeros. A run ends its line, whose rest was lost.
pub(crate) struct WithoutRuns<R> {
    input: R,
    is_within_line: bool,
    /// The bytes that stand for the zeros last skipped.
    pending: &'static [u8],
}

impl<R: BufRead> WithoutRuns<R> {
    pub(crate) fn new(input: R) -> Self {
        Self { input, is_within_line: false, pending: &[] }
    }
}

impl<R: BufRead> Read for WithoutRuns<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.pending.is_empty() {
            self.pending = match skip(&mut self.input)? {
                zeros @ ..RUN_BYTES_MIN => &BLOCK[..zeros as usize],
                _ if self.is_within_line && !self.input.fill_buf()?.is_empty() => b"\n",
                _ => b"",
            };
        }
        if !self.pending.is_empty() {
            return self.pending.read(out);
        }
        let buffer = self.input.fill_buf()?;
        let buffer = &buffer[..buffer.len().min(out.len())];
        let length = memchr::memchr(0, buffer).unwrap_or(buffer.len());
        out[..length].copy_from_slice(&buffer[..length]);
        self.is_within_line = !buffer[..length].ends_with(b"\n");
        self.input.consume(length);
        Ok(length)
    }
}
