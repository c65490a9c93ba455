//! Reading of lines from files and stdin, in chunks. `format` decompresses and decodes the input.
//!
//! A chunk ends when no complete line is buffered, so that lines of a slow source are not delayed.

mod decode;
mod format;
mod stop;

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read},
    os::fd::AsFd,
    path::{Path, PathBuf},
};

use anyhow::{Context, anyhow, ensure};

pub(crate) use stop::Stop;

/// Size of the read buffer.
const READ_BYTES: usize = 256 * 1024;
/// Target size of a chunk, which bounds the memory between reader and sender.
const CHUNK_BYTES: usize = 64 * 1024;
/// Longer lines are not log lines. By default, servers reject lines from 256 kB.
const LINE_BYTES_MAX: usize = 8 << 20;

/// Raw lines, including their line endings.
pub(crate) type Chunk = Vec<Vec<u8>>;

/// An encoding that the user has named.
pub(crate) type CodePage = &'static encoding_rs::Encoding;

/// A source of lines.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// `-`
    Stdin,
    /// A file, perhaps a pipe.
    File(PathBuf),
}

/// Returns `line` without its line ending.
pub(crate) fn without_ending(line: &[u8]) -> &[u8] {
    line.strip_suffix(b"\n").map_or(line, |text| text.strip_suffix(b"\r").unwrap_or(text))
}

/// The sources named by `files`, and their total size if it is known.
///
/// # Errors
/// If a file is missing or is a directory.
pub(crate) fn sources(files: &[PathBuf]) -> anyhow::Result<(Vec<Source>, Option<u64>)> {
    let mut total = Some(0);
    let mut sources = Vec::new();
    for file in files {
        if file == Path::new("-") {
            total = None;
            sources.push(Source::Stdin);
            continue;
        }
        let metadata = fs::metadata(file).with_context(|| format!("cannot read {}", file.display()))?;
        ensure!(!metadata.is_dir(), "cannot read {}: it is a directory", file.display());
        // The decoded size of a compressed file is not known in advance.
        let is_plain = metadata.is_file()
            && File::open(file)
                .and_then(format::is_plain)
                .with_context(|| format!("cannot read {}", file.display()))?;
        total = total.filter(|_| is_plain).map(|sum: u64| sum.saturating_add(metadata.len()));
        sources.push(Source::File(file.clone()));
    }
    Ok((sources, total))
}

/// Passes the lines of each source in turn to `emit`, until a source fails or `emit` returns false. Calls `note` with
/// the detected format of each source that is not plain text.
pub(crate) fn read(
    sources: Vec<Source>,
    code_page: Option<CodePage>,
    note: impl Fn(&str),
    emit: impl FnMut(anyhow::Result<Chunk>) -> bool,
) {
    read_until(&Stop::default(), sources, code_page, note, emit);
}

/// Like [`read`]. After `stop`, it ends with the lines that it has taken from the current source.
pub(crate) fn read_until(
    stop: &Stop,
    sources: Vec<Source>,
    code_page: Option<CodePage>,
    note: impl Fn(&str),
    mut emit: impl FnMut(anyhow::Result<Chunk>) -> bool,
) {
    for source in sources {
        let (name, file) = match &source {
            // The buffer of `Stdin` would hide input from a wait on its descriptor.
            Source::Stdin => ("stdin".to_owned(), io::stdin().as_fd().try_clone_to_owned().map(File::from)),
            Source::File(path) => (path.display().to_string(), File::open(path)),
        };
        let input = file.and_then(|file| stop.reader(file)).with_context(|| format!("cannot read {name}"));
        let done = input.and_then(|input| chunks(&name, text(&name, input, code_page, &note)?, &mut emit));
        match done {
            Ok(true) if !stop.is_requested() => {}
            Ok(_) => return,
            Err(error) => {
                // Reading stops regardless of the result.
                let _ = emit(Err(error));
                return;
            }
        }
    }
}

/// The text in `input`, decompressed and as UTF-8.
fn text<'a>(
    name: &str,
    input: impl Read + 'a,
    code_page: Option<CodePage>,
    note: impl Fn(&str),
) -> anyhow::Result<Box<dyn Read + 'a>> {
    let (formats, text) = format::open(input, code_page).with_context(|| format!("cannot read {name}"))?;
    if !formats.is_empty() {
        note(&format!("{name} is read as {}", formats.join(", ")));
    }
    Ok(text)
}

/// Splits `input` into chunks. Returns false if `emit` did.
fn chunks(name: &str, input: impl Read, emit: &mut impl FnMut(anyhow::Result<Chunk>) -> bool) -> anyhow::Result<bool> {
    let mut input = BufReader::with_capacity(READ_BYTES, input);
    let mut chunk = Chunk::new();
    let mut bytes = 0;
    for number in 1u64.. {
        let mut line = Vec::new();
        let read = (&mut input).take(LINE_BYTES_MAX as u64 + 1).read_until(b'\n', &mut line);
        if let Err(error) = read {
            // Emit the complete lines before the error, as in a truncated file.
            return if emit(Ok(chunk)) { Err(error).with_context(|| format!("cannot read {name}")) } else { Ok(false) };
        }
        if line.is_empty() {
            break;
        }
        if line.len() > LINE_BYTES_MAX {
            return Err(anyhow!("line {number} of {name} is longer than {LINE_BYTES_MAX} bytes"));
        }
        bytes += line.len();
        chunk.push(line);
        if bytes >= CHUNK_BYTES || !input.buffer().contains(&b'\n') {
            bytes = 0;
            if !emit(Ok(std::mem::take(&mut chunk))) {
                return Ok(false);
            }
        }
    }
    Ok(chunk.is_empty() || emit(Ok(chunk)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Yields one part per read, like a pipe.
    struct Parts(Vec<&'static [u8]>);

    impl Read for Parts {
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
            let mut got = Vec::new();
            let mut emit = |chunk: anyhow::Result<Chunk>| {
                got.push(chunk.unwrap());
                true
            };
            assert!(chunks("x", Parts(parts.to_vec()), &mut emit).unwrap());
            assert_eq!(got, *expect);
        }
    }

    #[test]
    fn large_sources_come_in_parts_and_endless_lines_do_not_fill_memory() {
        let mut sizes = Vec::new();
        let mut emit = |chunk: anyhow::Result<Chunk>| {
            sizes.push(chunk.unwrap().iter().map(Vec::len).sum::<usize>());
            true
        };
        assert!(chunks("x", &*b"0123456789abcde\n".repeat(10_000), &mut emit).unwrap());
        assert_eq!(sizes, [CHUNK_BYTES, CHUNK_BYTES, 160_000 - 2 * CHUNK_BYTES]);
        let error = chunks("x", io::repeat(b'x'), &mut |_| true).unwrap_err();
        assert_eq!(error.to_string(), "line 1 of x is longer than 8388608 bytes");
    }

    #[test]
    fn a_stopped_file_ends_with_the_complete_lines_that_were_read() {
        const LINE: &[u8] = b"0123456789\n";
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, LINE.repeat(100_000)).unwrap();
        let stop = Stop::default();
        let mut lines = Vec::new();
        let emit = |chunk: anyhow::Result<Chunk>| {
            stop.request();
            lines.extend(chunk.unwrap_or_default());
            true
        };
        read_until(&stop, vec![Source::File(file.path().to_owned())], None, |_| {}, emit);
        assert_eq!(lines.len(), READ_BYTES / LINE.len());
        assert!(lines.iter().all(|line| line == LINE));
    }

    #[test]
    fn sizes_are_known_for_files_only() {
        let dir = tempfile::tempdir().unwrap();
        let (a, missing) = (dir.path().join("a"), dir.path().join("b"));
        fs::write(&a, "12345").unwrap();
        assert_eq!(sources(&[a.clone(), a.clone()]).unwrap().1, Some(10));
        assert_eq!(sources(&[a.clone(), "-".into()]).unwrap(), (vec![Source::File(a), Source::Stdin], None));
        assert!(sources(&[missing]).is_err());
        assert!(sources(&[dir.path().to_owned()]).is_err());
    }
}
