//! Opens files and the members of archives, and passes on their records. Nothing is unpacked to disk.

use std::{
    fs::File,
    io::{self, BufReader, Read, Seek},
    os::{
        fd::AsFd,
        unix::fs::{FileExt, MetadataExt},
    },
    path::{Component, Path, PathBuf},
};

use anyhow::{Context, Result, bail, ensure};
use jiff::{civil, tz::Offset};
use skald_model::Timestamp;

use crate::{
    encoding::{CodePage, Decompressed},
    lines::{self, Chunk, Chunks},
    names,
    records::{self, Format, Lookahead},
    sources::{STDIN, Source, Sources},
    stop::Stop,
};

const ZIP_MARK: [u8; 4] = *b"PK\x03\x04";

/// Limit on archives within archives.
const DEPTH_MAX: usize = 4;

/// The year 1990, in seconds. Earlier times are placeholders, as in reproducible archives.
const MODIFIED_MIN: i64 = 631_152_000;

/// A file, a pipe, or a member of an archive.
#[derive(Clone, Debug)]
pub struct LogFile {
    /// The name for messages.
    pub name: String,
    /// The absolute path without links. An archive counts as a folder.
    pub path: PathBuf,
    /// The time of its last change. A pipe has none.
    pub modified: Option<Timestamp>,
    /// True if its lines are to stay as they are: see [`Reader::keeps_named_text`].
    pub is_verbatim: bool,
    /// The names of its compression, encoding and format. Plain text has none.
    pub formats: Vec<&'static str>,
    pub(crate) format: Format,
    /// True if it is an argument.
    is_named: bool,
    /// The number of archives around it.
    depth: usize,
}

impl LogFile {
    /// Returns the path that the file shares with its rotated predecessors.
    pub fn unrotated_path(&self) -> PathBuf {
        names::unrotated(&self.path).0
    }

    /// Returns a name for the program that has written the file.
    pub fn service(&self) -> String {
        names::service(&self.path)
    }

    /// Describes a member of this archive, unless it is hidden.
    fn member(&self, path: &Path, modified_seconds: Option<i64>) -> Option<Self> {
        let path: PathBuf = path.components().filter(|part| matches!(part, Component::Normal(_))).collect();
        let modified = modified_seconds.filter(|seconds| *seconds >= MODIFIED_MIN).map(Timestamp::from_secs);
        (!path.ancestors().any(names::is_hidden)).then(|| Self {
            name: format!("{}/{}", self.name, path.display()),
            path: self.path.join(&path),
            // No member is newer than its archive, whatever its clock says.
            modified: modified.into_iter().chain(self.modified).min(),
            is_verbatim: false,
            is_named: false,
            depth: self.depth + 1,
            ..self.clone()
        })
    }
}

/// A step of a [`Reader`].
#[derive(Debug)]
pub enum Event {
    /// The records of this file follow.
    Begin(LogFile),
    /// Records of the current file.
    Records(Chunk),
    /// The current file has no more records.
    End,
    /// The number of bytes of the [`Sources`] that are read.
    Progress(u64),
    /// A sentence about a file that is no log.
    Skipped(String),
    /// A sentence about a file that cannot be read, or not to its end. The reader goes on with the next.
    Failed(String),
}

type Emit<'a> = &'a mut dyn FnMut(Event) -> Result<()>;

/// Reads [`Sources`].
#[derive(Debug, Default)]
pub struct Reader {
    /// Ends the reading early.
    pub stop: Stop,
    /// The encoding of text that does not show its own.
    pub code_page: Option<CodePage>,
    /// Passes on the lines of the arguments as they are, unless they are folders, archives or one JSON array. The
    /// failure of an argument then ends the reading.
    pub keeps_named_text: bool,
}

impl Reader {
    /// Passes the records of each source in turn to `emit`.
    ///
    /// # Errors
    /// If `emit` fails, a stop interrupts a file, or text that is to be kept cannot be read.
    pub fn read(&self, sources: Sources, emit: Emit<'_>) -> Result<()> {
        let mut done = 0;
        for source in sources.all.into_iter().take_while(|_| !self.stop.is_requested()) {
            let (path, is_named) = match source {
                Source::Named(path) => (path, true),
                Source::Found(path) => (path, false),
                Source::Other(path, reason) => {
                    emit(Event::Skipped(format!("{} is left out: {reason}", path.display())))?;
                    continue;
                }
                Source::Unreadable(path, error) => {
                    self.go_on(&name_of(&path), Err(error.into()), emit)?;
                    continue;
                }
            };
            let outcome = self.read_path(&path, is_named, &mut done, emit);
            match is_named && self.keeps_named_text {
                true => outcome.with_context(|| format!("cannot read {}", name_of(&path)))?,
                false => self.go_on(&name_of(&path), outcome, emit)?,
            }
        }
        Ok(())
    }

    /// Reads `bytes` as the content of a file at `path`, which is no zip archive.
    ///
    /// # Errors
    /// If they cannot be read, or `emit` fails.
    pub fn read_bytes(&self, path: &Path, mut bytes: &[u8], emit: Emit<'_>) -> Result<()> {
        self.read_content(self.describe(path, Some(Timestamp::from_secs(MODIFIED_MIN)), true), &mut bytes, emit)
    }

    fn describe(&self, path: &Path, modified: Option<Timestamp>, is_named: bool) -> LogFile {
        let name = name_of(path);
        let path = path.canonicalize().unwrap_or_else(|_| PathBuf::from(&name));
        let is_verbatim = is_named && self.keeps_named_text;
        LogFile { name, path, modified, is_verbatim, formats: Vec::new(), format: Format::Lines, is_named, depth: 0 }
    }

    /// Reports the failure of one file. Only a stop is an error.
    fn go_on(&self, name: &str, outcome: Result<()>, emit: Emit<'_>) -> Result<()> {
        match outcome.with_context(|| format!("cannot read {name}")) {
            Err(error) if !self.stop.is_requested() => emit(Event::Failed(format!("{error:#}"))),
            outcome => outcome,
        }
    }

    /// Reads a file or a pipe, and adds its size to `done`.
    fn read_path(&self, path: &Path, is_named: bool, done: &mut u64, emit: Emit<'_>) -> Result<()> {
        let mut handle = open(path)?;
        let metadata = handle.metadata()?;
        let modified = metadata.is_file().then(|| Timestamp::from_secs(metadata.mtime().max(MODIFIED_MIN)));
        let file = self.describe(path, modified, is_named);
        let mut mark = [0; ZIP_MARK.len()];
        let is_zip = handle.read_exact_at(&mut mark, 0).is_ok() && mark == ZIP_MARK;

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
        if is_zip { self.read_zip(&file, input, emit) } else { self.read_content(file, &mut input, emit) }
    }

    fn read_content(&self, mut file: LogFile, input: &mut dyn Read, emit: Emit<'_>) -> Result<()> {
        let content = Decompressed::open(input)?;
        if content.is_tar {
            return self.read_tar(&file, content.bytes, emit);
        }
        let (formats, text) = content.text(self.code_page)?;
        let is_pipe = file.modified.is_none();
        let mut text = Lookahead::new(text);
        let detected = match file.is_verbatim {
            true => Ok(records::array_or_lines(&mut text)),
            false => records::detect(&mut text, &file.unrotated_path(), is_pipe),
        };
        let format = match detected {
            Ok(format) => format,
            Err(reason) if file.is_named => bail!(reason),
            Err(reason) => return emit(Event::Skipped(format!("{} is left out: {reason}", file.name))),
        };
        file.format = format;
        file.formats = formats.into_iter().chain(format.name()).collect();
        emit(Event::Begin(file))?;
        let emit_chunk = &mut |chunk| emit(Event::Records(chunk));
        let outcome = Chunks::collect(emit_chunk, |out| format.split(text.into_reader(), is_pipe, out));
        // The last entry of an interrupted file may be half of one.
        if outcome.is_ok() || !self.stop.is_requested() {
            emit(Event::End)?;
        }
        outcome
    }

    fn read_tar(&self, archive: &LogFile, input: impl Read, emit: Emit<'_>) -> Result<()> {
        ensure!(archive.depth < DEPTH_MAX, "it lies within {DEPTH_MAX} other archives");
        for entry in tar::Archive::new(input).entries()? {
            let mut entry = entry?;
            let kind = entry.header().entry_type();
            let modified = entry.header().mtime().ok().and_then(|seconds| seconds.try_into().ok());
            let member = archive.member(&entry.path()?, modified).filter(|_| kind.is_file() || kind.is_gnu_sparse());
            if let Some(member) = member {
                let outcome = self.read_content(member.clone(), &mut entry, emit);
                self.go_on(&member.name, outcome, emit)?;
            }
        }
        Ok(())
    }

    fn read_zip(&self, archive: &LogFile, input: impl Read + Seek, emit: Emit<'_>) -> Result<()> {
        let mut zip = zip::ZipArchive::new(BufReader::new(input))?;
        // Office documents and Java's libraries are zip archives too.
        if ["[Content_Types].xml", "mimetype", "META-INF/MANIFEST.MF"]
            .iter()
            .any(|name| zip.index_for_name(name).is_some())
        {
            return emit(Event::Skipped(format!("{} is left out: it is a document or a program", archive.name)));
        }
        for index in 0..zip.len() {
            let entry = zip.by_index_raw(index)?;
            let path = String::from_utf8_lossy(entry.name_raw()).replace('\\', "/");
            let member = archive.member(Path::new(&path), entry.last_modified().and_then(seconds_of));
            let Some(member) = member.filter(|_| entry.is_file()) else { continue };
            drop(entry);
            let entry = zip.by_index(index).map_err(anyhow::Error::from);
            let outcome = entry.and_then(|mut entry| self.read_content(member.clone(), &mut entry, emit));
            self.go_on(&member.name, outcome, emit)?;
        }
        Ok(())
    }
}

/// Passes the lines of a file, or of stdin for `-`, to `emit`. Calls `note` if it is not plain text.
///
/// # Errors
/// If the file cannot be read, or `emit` fails.
pub fn read_lines(path: &Path, note: impl Fn(&str), mut emit: impl FnMut(Chunk) -> Result<()>) -> Result<()> {
    let unreadable = || format!("cannot read {}", name_of(path));
    let content = open(path).and_then(Decompressed::open);
    let (formats, text) = content.and_then(|content| content.text(None)).with_context(unreadable)?;
    if !formats.is_empty() {
        note(&format!("{} is read as {}", name_of(path), formats.join(", ")));
    }
    let mut has_emit_failed = false;
    let emit = &mut |chunk| emit(chunk).inspect_err(|_| has_emit_failed = true);
    let outcome = Chunks::collect(emit, |out| lines::split(text, out));
    if has_emit_failed { outcome } else { outcome.with_context(unreadable) }
}

fn name_of(path: &Path) -> String {
    if path == STDIN { "stdin".to_owned() } else { path.display().to_string() }
}

fn open(path: &Path) -> io::Result<File> {
    // The buffer of `Stdin` would hide input from a wait on its descriptor.
    if path == STDIN { io::stdin().as_fd().try_clone_to_owned().map(File::from) } else { File::open(path) }
}

/// Zip stores local times without their zone, which is taken to be UTC.
fn seconds_of(time: zip::DateTime) -> Option<i64> {
    let [month, day, hour, minute, second] =
        [time.month(), time.day(), time.hour(), time.minute(), time.second()].map(u8::cast_signed);
    let local = civil::DateTime::new(time.year().cast_signed(), month, day, hour, minute, second, 0).ok()?;
    Some(Offset::UTC.to_timestamp(local).ok()?.as_second())
}
