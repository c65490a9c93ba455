//! Splits text into lines, and passes records on in chunks.

use std::io::{BufRead, BufReader, Read};

use anyhow::{Result, ensure};

/// Size of the read buffer.
pub(crate) const READ_BYTES: usize = 256 * 1024;
/// Target size of a chunk, which bounds the memory between reader and sender.
const CHUNK_BYTES: usize = 64 * 1024;
/// Longer lines are not log lines. By default, servers reject lines above 1 MiB.
pub(crate) const LINE_BYTES_MAX: usize = 8 << 20;

/// Raw lines, including their line endings.
pub type Chunk = Vec<Vec<u8>>;

/// Returns `line` without its line ending.
pub fn without_ending(line: &[u8]) -> &[u8] {
    line.strip_suffix(b"\n").map_or(line, |text| text.strip_suffix(b"\r").unwrap_or(text))
}

/// Collects records into chunks.
pub(crate) struct Chunks<'a> {
    chunk: Chunk,
    bytes: usize,
    emit: &'a mut dyn FnMut(Chunk) -> Result<()>,
}

impl<'a> Chunks<'a> {
    /// Emits all records that `fill` adds, also those before a failure, as in a truncated file.
    pub(crate) fn collect(
        emit: &'a mut dyn FnMut(Chunk) -> Result<()>,
        fill: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let mut chunks = Self { chunk: Chunk::new(), bytes: 0, emit };
        let outcome = fill(&mut chunks);
        chunks.flush().and(outcome)
    }

    pub(crate) fn add(&mut self, record: Vec<u8>) -> Result<()> {
        self.bytes += record.len();
        self.chunk.push(record);
        if self.bytes >= CHUNK_BYTES { self.flush() } else { Ok(()) }
    }

    /// Ends the chunk. Call it before a read that may wait, so that the records of a slow source are not delayed.
    pub(crate) fn flush(&mut self) -> Result<()> {
        self.bytes = 0;
        if self.chunk.is_empty() { Ok(()) } else { (self.emit)(std::mem::take(&mut self.chunk)) }
    }
}

/// The lines of a text.
pub(crate) struct Lines<R> {
    input: BufReader<R>,
    number: u64,
}

impl<R: Read> Lines<R> {
    pub(crate) fn new(input: R) -> Self {
        Self { input: BufReader::with_capacity(READ_BYTES, input), number: 0 }
    }

    /// Returns whether the next line has to be read first.
    pub(crate) fn may_wait(&self) -> bool {
        !self.input.buffer().contains(&b'\n')
    }

    /// Returns the next line with its ending. Flushes `out` before any wait.
    pub(crate) fn next(&mut self, out: &mut Chunks<'_>) -> Result<Option<Vec<u8>>> {
        if self.may_wait() {
            out.flush()?;
        }
        self.number += 1;
        let mut line = Vec::new();
        (&mut self.input).take(LINE_BYTES_MAX as u64 + 1).read_until(b'\n', &mut line)?;
        ensure!(line.len() <= LINE_BYTES_MAX, "line {} is longer than {LINE_BYTES_MAX} bytes", self.number);
        Ok(Some(line).filter(|line| !line.is_empty()))
    }
}

/// Makes a record of each line.
pub(crate) fn split(input: impl Read, out: &mut Chunks<'_>) -> Result<()> {
    let mut lines = Lines::new(input);
    while let Some(line) = lines.next(out)? {
        out.add(line)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    fn chunks(input: impl Read) -> Result<Vec<Chunk>> {
        let mut all = Vec::new();
        let mut emit = |chunk| {
            all.push(chunk);
            Ok(())
        };
        Chunks::collect(&mut emit, |out| split(input, out))?;
        Ok(all)
    }

    /// Yields one part per read, like a pipe.
    struct Pipe(Vec<&'static [u8]>);

    impl Read for Pipe {
        fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
            if self.0.is_empty() {
                return Ok(0);
            }
            let part = self.0.remove(0);
            out[..part.len()].copy_from_slice(part);
            Ok(part.len())
        }
    }

    #[test]
    fn chunks_end_where_the_source_pauses() {
        let cases: &[(&[&[u8]], &[&[&[u8]]])] = &[
            (&[], &[]),
            (&[b"a\nb\n", b"c\n"], &[&[b"a\n", b"b\n"], &[b"c\n"]]),
            (&[b"a\nb", b"b\nc"], &[&[b"a\n"], &[b"bb\n"], &[b"c"]]),
            (&[b"\n\n"], &[&[b"\n", b"\n"]]),
        ];
        for (parts, expect) in cases {
            assert_eq!(chunks(Pipe(parts.to_vec())).unwrap(), *expect);
        }
    }

    #[test]
    fn large_sources_come_in_parts_and_endless_lines_do_not_fill_memory() {
        let parts = chunks(&*b"0123456789abcde\n".repeat(10_000)).unwrap();
        let sizes: Vec<usize> = parts.iter().map(|chunk| chunk.concat().len()).collect();
        assert_eq!(sizes, [CHUNK_BYTES, CHUNK_BYTES, 160_000 - 2 * CHUNK_BYTES]);
        assert_eq!(chunks(io::repeat(b'x')).unwrap_err().to_string(), "line 1 is longer than 8388608 bytes");
    }
}
