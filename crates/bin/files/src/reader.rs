//! Reads the sources in turn, and gives each file its stream.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use encoding_rs::UTF_8;
use skald_model::Timestamp;

use crate::{
    content::{Content, MODIFIED_MIN, name_of, open},
    encoding::{Archive, CodePage, Decompressed, decoded},
    events::{Emit, Event},
    exclude::Exclude,
    growing::Writers,
    lines::{self, Chunk, Chunks},
    options::EntryOptions,
    rotation::Rotations,
    sources::{Source, Sources},
    stop::Stop,
};

/// Reads [`Sources`].
#[derive(Debug, Default)]
pub struct Reader {
    /// Ends the reading early.
    pub stop: Stop,
    /// The encoding of pipes, and of files that have no byte order mark and are not UTF-8.
    pub code_page: Option<CodePage>,
    /// Passes on the lines of the arguments as they are, unless they are folders, archives or one JSON array. The
    /// failure of an argument then ends the reading.
    pub keeps_named_text: bool,
    /// The same options as for the entries.
    pub options: EntryOptions,
}

impl Reader {
    /// Passes the records of each source in turn to `emit`.
    ///
    /// # Errors
    /// If `emit` fails, a stop interrupts a file, or text that is to be kept cannot be read.
    pub fn read(&self, sources: Sources, emit: Emit<'_>) -> Result<()> {
        let writers = Writers::default();
        let content = self.content(&sources.excluded, &writers);
        let mut rotations = Rotations::new(content);
        let mut done = 0;
        for source in sources.all.into_iter().take_while(|_| !self.stop.is_requested()) {
            let (path, is_named) = match source {
                Source::Named(path) => (path, true),
                Source::Found(path) => (path, false),
                Source::LeftOut(path, reason) => {
                    emit(Event::left_out(&name_of(&path), reason))?;
                    continue;
                }
            };
            let outcome = content.read_path(&path, is_named, &mut done, &mut |mut event| {
                if let Event::Begin(file) = &mut event
                    && !file.is_verbatim
                {
                    rotations.identify(&path, file);
                    // A comparison that was cut short may have chosen another stream than the next push will.
                    ensure!(file.modified.is_none() || !self.stop.is_requested(), "interrupted");
                }
                emit(event)
            });
            match is_named && self.keeps_named_text {
                true => outcome.with_context(|| format!("cannot read {}", name_of(&path)))?,
                false => content.go_on(&name_of(&path), outcome, emit)?,
            }
        }
        Ok(())
    }

    /// Reads `bytes` as the content of a file at `path`.
    ///
    /// # Errors
    /// If they cannot be read, or `emit` fails.
    pub fn read_bytes(&self, path: &Path, mut bytes: &[u8], emit: Emit<'_>) -> Result<()> {
        let writers = Writers::default();
        let content = self.content(&[], &writers);
        content.read(content.describe(path, Some(Timestamp::from_secs(MODIFIED_MIN)), true), &mut bytes, emit)
    }

    fn content<'a>(&'a self, excluded: &'a [Exclude], writers: &'a Writers) -> Content<'a> {
        let Self { ref stop, code_page, keeps_named_text, ref options } = *self;
        Content { stop, code_page, keeps_named_text, options, excluded, writers, holds_back: true }
    }
}

/// Passes the lines of a file, or of stdin for `-`, to `emit`. Calls `note` if it is not plain text.
///
/// # Errors
/// If the file cannot be read, or `emit` fails.
pub fn read_lines(path: &Path, note: impl Fn(&str), mut emit: impl FnMut(Chunk) -> Result<()>) -> Result<()> {
    let unreadable = || format!("cannot read {}", name_of(path));
    let content = open(path).and_then(Decompressed::open).with_context(unreadable)?;
    ensure!(
        content.archive != Some(Archive::Zip),
        "{}: it is compressed with zip; push the output of unzip -p",
        unreadable()
    );
    let text = content.text().with_context(unreadable)?;
    if !text.formats.is_empty() {
        note(&format!("{} is read as {}", name_of(path), text.formats.join(", ")));
    }
    let text = decoded(text.bytes, text.encoding.unwrap_or(UTF_8));
    let mut has_emit_failed = false;
    let emit = &mut |chunk| emit(chunk).inspect_err(|_| has_emit_failed = true);
    let outcome = Chunks::collect(emit, |out| lines::split(text, out));
    if has_emit_failed { outcome } else { outcome.with_context(unreadable) }
}
