//! Reads one file or archive, from its bytes to its records. Nothing is unpacked to disk.

use std::{
    cell::Cell,
    fs::File,
    io::{self, BufReader, Cursor, Read, Seek, SeekFrom},
    ops::ControlFlow,
    os::{
        fd::AsFd,
        unix::fs::{FileExt, MetadataExt},
    },
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE};
use skald_model::Timestamp;

use crate::{
    archives::{self, Member},
    charset::{Charset, Converted},
    encoding::{Archive, CodePage, Decompressed, ZIP_MARK, decoded},
    events::{Emit, Event, LogFile, Reason},
    exclude::{Exclude, is_excluded},
    growing::{WholeLines, Writers},
    lines::{Chunks, READ_BYTES},
    names,
    options::EntryOptions,
    records::{self, Format, Lookahead},
    sample::Sample,
    sources::STDIN,
    stop::Stop,
    zeros::{self, WithoutRuns},
};

/// Limit on archives within archives.
const DEPTH_MAX: usize = 4;

/// A zip archive is read from its end, so one in a pipe or in another archive has to fit in memory.
const INNER_ZIP_BYTES_MAX: u64 = 256 << 20;

/// The year 1990, in seconds. Earlier times are placeholders, as in reproducible archives.
pub(crate) const MODIFIED_MIN: i64 = 631_152_000;

#[derive(Clone, Copy)]
pub(crate) struct Content<'a> {
    pub(crate) stop: &'a Stop,
    pub(crate) code_page: Option<CodePage>,
    pub(crate) keeps_named_text: bool,
    pub(crate) options: &'a EntryOptions,
    pub(crate) excluded: &'a [Exclude],
    pub(crate) writers: &'a Writers,
    /// Leaves out the files with ambiguous dates, unless they are arguments.
    pub(crate) holds_back: bool,
}

impl Content<'_> {
    pub(crate) fn describe(&self, path: &Path, modified: Option<Timestamp>, is_named: bool) -> LogFile {
        let name = name_of(path);
        let path = path.canonicalize().unwrap_or_else(|_| PathBuf::from(&name));
        LogFile { is_named, is_verbatim: is_named && self.keeps_named_text, ..LogFile::new(name, path, modified) }
    }

    /// Reports the failure of one file. Only a stop is an error.
    pub(crate) fn go_on(&self, name: &str, outcome: Result<()>, emit: Emit<'_>) -> Result<()> {
        match outcome {
            Err(error) if !self.stop.is_requested() => {
                emit(Event::left_out(name, Reason::Unreadable(format!("{error:#}"))))
            }
            outcome => outcome.with_context(|| format!("cannot read {name}")),
        }
    }

    /// Reads a file or a pipe, and adds its size to `done`.
    pub(crate) fn read_path(&self, path: &Path, is_named: bool, done: &mut u64, emit: Emit<'_>) -> Result<()> {
        let mut handle = open(path)?;
        let metadata = handle.metadata()?;
        let modified = metadata.is_file().then(|| Timestamp::from_secs(metadata.mtime().max(MODIFIED_MIN)));
        let mut file = self.describe(path, modified, is_named);
        let mut mark = [0; ZIP_MARK.len()];
        let is_zip = handle.read_exact_at(&mut mark, 0).is_ok() && mark == ZIP_MARK;
        if metadata.is_file() && path != STDIN && !file.is_verbatim {
            file.length = Some(metadata.len());
            skip_hole(&mut handle)?;
        }

        // The clone shares its position with `handle`.
        let mut input = self.stop.reader(handle.try_clone()?)?;
        let before = *done;
        *done += metadata.len();
        let emit = &mut |event| {
            if let Ok(position) = handle.stream_position() {
                emit(Event::Progress(before + position))?;
            }
            emit(event)
        };
        if is_zip { self.read_zip(&file, input, emit) } else { self.read(file, &mut input, emit) }
    }

    /// Reads a file until `visit` breaks. Errors end the events too, and are not reported.
    pub(crate) fn read_until(&self, path: &Path, mut visit: impl FnMut(Event) -> ControlFlow<()>) {
        let mut is_wanted = true;
        let _ = self.read_path(path, false, &mut 0, &mut |event| {
            is_wanted = is_wanted && visit(event).is_continue();
            ensure!(is_wanted, "the events have no receiver");
            Ok(())
        });
    }

    pub(crate) fn read(&self, file: LogFile, input: &mut dyn Read, emit: Emit<'_>) -> Result<()> {
        let content = Decompressed::open(input)?;
        ensure!(
            content.archive.is_none() || file.depth < DEPTH_MAX,
            "it is nested within {DEPTH_MAX} other archives; unpack them first"
        );
        match content.archive {
            Some(Archive::Tar) => {
                archives::each_of_tar(content.bytes, &mut |member| self.read_member(&file, member, emit))
            }
            Some(Archive::Zip) => {
                let mut bytes = Vec::new();
                let length = content.bytes.take(INNER_ZIP_BYTES_MAX + 1).read_to_end(&mut bytes)?;
                ensure!(
                    length as u64 <= INNER_ZIP_BYTES_MAX,
                    "it is a zip archive of over 256 MiB; save it as a file, and push that"
                );
                self.read_zip(&file, Cursor::new(bytes), emit)
            }
            None => self.read_text(file, content, emit),
        }
    }

    fn read_zip(&self, archive: &LogFile, input: impl Read + Seek, emit: Emit<'_>) -> Result<()> {
        match archives::each_of_zip(input, &mut |member| self.read_member(archive, member, emit))? {
            true => Ok(()),
            false => emit(Event::left_out(&archive.name, Reason::NoLog("it is a document or a program"))),
        }
    }

    fn read_member(&self, archive: &LogFile, member: Member<'_>, emit: Emit<'_>) -> Result<()> {
        let name = format!("{}/{}", archive.name, member.path.display());
        if is_excluded(self.excluded, Path::new(&name), member.path.iter().count()) {
            return emit(Event::left_out(&name, Reason::Excluded));
        }
        if names::is_hidden_member(&member.path) {
            return emit(Event::left_out(&name, Reason::HiddenMember));
        }
        let is_compressed_file = member.is_alone && names::is_zip_of(&archive.path, &member.path);
        let path = if is_compressed_file { archive.path.clone() } else { archive.path.join(&member.path) };
        let modified = member.modified_seconds.filter(|seconds| *seconds >= MODIFIED_MIN).map(Timestamp::from_secs);
        // No member is newer than its archive, whatever its clock says.
        let modified = modified.into_iter().chain(archive.modified).min();
        let file = LogFile { depth: archive.depth + 1, ..LogFile::new(name.clone(), path, modified) };
        let outcome = member.content.and_then(|mut content| self.read(file, &mut content, emit));
        self.go_on(&name, outcome, emit)
    }

    fn read_text(&self, mut file: LogFile, content: Decompressed<'_>, emit: Emit<'_>) -> Result<()> {
        let charset = Cell::new(None);
        let mut text = Lookahead::new(self.decode(&file, content, &charset)?);
        let is_pipe = file.modified.is_none();
        file.format = if file.is_verbatim {
            records::array_or_lines(&mut text)
        } else {
            match records::detect_binary(&mut text, is_pipe) {
                Err(reason) => return emit(Event::left_out(&file.name, Reason::NoLog(reason))),
                Ok(Some(format)) => format,
                Ok(None) => {
                    let buffered = BufReader::with_capacity(READ_BYTES, text.into_reader());
                    text = Lookahead::new(Box::new(WithoutRuns::new(buffered)));
                    records::detect(&mut text, &names::unrotated(&file.path).0, is_pipe)
                }
            }
        };
        if let Some(modified) = file.modified {
            let (modified, named_date) = (modified.as_nanos(), names::date(&file.path));
            let mut sample = Sample { text: &mut text, format: file.format, modified, named_date };
            file.times = Some(Box::new(sample.times(self.options, file.is_verbatim)));
        }
        let ambiguous = file.times.as_ref().and_then(|times| times.ambiguous.clone()).map(Reason::AmbiguousDate);
        if let Some(reason) = ambiguous.as_ref()
            && file.is_verbatim
            && self.options.asks_for_times()
        {
            anyhow::bail!("{reason}");
        }
        if let Some(reason) = ambiguous
            && self.holds_back
            && !file.is_named
        {
            return emit(Event::left_out(&file.name, reason));
        }
        self.split(file, text.into_reader(), &charset, emit)
    }

    /// Returns the text as UTF-8. Sets `charset` as soon as it is decided.
    fn decode<'a>(
        &self,
        file: &LogFile,
        mut content: Decompressed<'a>,
        charset: &'a Cell<Option<Charset>>,
    ) -> Result<Box<dyn Read + 'a>> {
        if !file.is_verbatim {
            content.bytes = zeros::skip_leading(content.bytes)?;
        }
        let text = content.text()?;
        let is_pipe = file.modified.is_none();
        // A pipe cannot be sampled, and UTF-16 may pass for ASCII.
        let imposed = self.code_page.filter(|given| is_pipe || [UTF_16LE, UTF_16BE].contains(given));
        if let Some(encoding) = text.encoding.or(imposed).or(is_pipe.then_some(UTF_8)) {
            charset.set(Some(Charset::Known(encoding)));
            return Ok(decoded(text.bytes, encoding));
        }
        let mut input = Lookahead::new(text.bytes);
        // Converting binary data would waste time, and break the lengths in a journal.
        let is_text =
            file.is_verbatim && self.code_page.is_some() || records::detect_binary(&mut input, false) == Ok(None);
        let input = input.into_reader();
        Ok(if is_text { Box::new(Converted::new(input, self.code_page, charset)) } else { Box::new(input) })
    }

    fn split(&self, file: LogFile, text: impl Read, charset: &Cell<Option<Charset>>, emit: Emit<'_>) -> Result<()> {
        let (format, is_pipe, path) = (file.format, file.modified.is_none(), file.path.clone());
        let length = if matches!(format, Format::Json | Format::Journal) { None } else { file.length };
        emit(Event::Begin(file))?;
        let (mut reported, mut rest) = (None, Vec::new());
        let emit_chunk = &mut |chunk| {
            if let Some(decided) = charset.get().filter(|decided| reported.replace(*decided).is_none()) {
                emit(Event::Charset(decided))?;
            }
            emit(Event::Records(chunk))
        };
        let outcome = Chunks::collect(emit_chunk, |out| {
            let Some(length) = length else { return format.split(text, is_pipe, out) };
            let mut lines = WholeLines::new(text, || self.writers.is_writing(&path, length));
            format.split(&mut lines, is_pipe, out)?;
            rest = lines.into_rest();
            Ok(())
        });
        if !rest.is_empty() {
            emit(Event::Unfinished(rest))?;
        }
        // The last entry of an interrupted file may be half of one.
        if outcome.is_ok() || !self.stop.is_requested() {
            emit(Event::End)?;
        }
        outcome
    }
}

/// Skips most of the hole at the start of a sparse file, which may have terabytes.
fn skip_hole(file: &mut File) -> io::Result<()> {
    let start = match rustix::fs::seek(&*file, rustix::fs::SeekFrom::Data(0)) {
        Ok(data) => data,
        Err(rustix::io::Errno::NXIO) => file.metadata()?.len(),
        Err(_unsupported) => return Ok(()),
    };
    file.seek(SeekFrom::Start(start.saturating_sub(zeros::RUN_BYTES_MIN))).map(drop)
}

pub(crate) fn name_of(path: &Path) -> String {
    if path == STDIN { "stdin".to_owned() } else { path.display().to_string() }
}

pub(crate) fn open(path: &Path) -> io::Result<File> {
    // The buffer of `Stdin` would hide input from a wait on its descriptor.
    if path == STDIN { io::stdin().as_fd().try_clone_to_owned().map(File::from) } else { File::open(path) }
}
