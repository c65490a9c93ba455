//! Encodes rows of a memtable in the object format, for flushes and for memory sections.

mod parallel;
mod window;

use std::{
    io::{self, Write},
    ops::Range,
};

use bytes::Bytes;
use skald_model::{CommitVector, LogPosition};
use skald_segment::{
    Codec, CommitInfo, Directory, Level, ObjectWriter, SectionEntry, SectionKey, WriteError, WriterOptions,
};

pub(crate) use window::WindowRows;

/// The content of one section of an object.
pub(crate) enum SectionInput {
    /// Rows that a fold will encode again, written with the least work.
    Draft(WindowRows),
    /// Rows that get all that a folded section has.
    Complete(WindowRows, Codec),
    /// A section to copy from the bytes of another object.
    Encoded(Bytes, Box<SectionEntry>),
}

impl SectionInput {
    /// Returns the inputs that copy all sections of `object`.
    pub(crate) fn copies(object: &Bytes, sections: &[SectionEntry]) -> Vec<Self> {
        sections.iter().map(|entry| Self::Encoded(object.clone(), Box::new(entry.clone()))).collect()
    }

    /// Returns the bytes of rows that must still be encoded as a complete section.
    pub(crate) fn complete_bytes(&self) -> u64 {
        if let Self::Complete(rows, _) = self { rows.raw_bytes() } else { 0 }
    }

    fn key(&self) -> &SectionKey {
        match self {
            Self::Draft(rows) | Self::Complete(rows, _) => &rows.key,
            Self::Encoded(_, entry) => &entry.key,
        }
    }
}

/// The parameters of one object.
#[derive(Clone, Debug)]
pub(crate) struct Encoding {
    /// The source of its rows.
    pub(crate) position: LogPosition,
    /// The run id of its sections.
    pub(crate) run_id: u128,
    /// Whether complete sections store structured lines as columns.
    pub(crate) field_columns: bool,
    pub(crate) bytes_max: u64,
}

impl Encoding {
    /// Writes the object to `out`. CPU-bound.
    ///
    /// # Errors
    /// If `out` fails, or with [`io::ErrorKind::FileTooLarge`] if the object exceeds its size limit.
    pub(crate) fn write<W: Write>(
        &self,
        out: W,
        mut inputs: Vec<SectionInput>,
        commit: Option<CommitInfo>,
    ) -> Result<(W, Directory), WriteError> {
        let out = Bounded { out, remaining: self.bytes_max };
        let mut writer = ObjectWriter::new(out, WriterOptions::complete(self.field_columns))?;
        let sources: CommitVector = [(self.position.writer.clone(), self.position.seq)].into_iter().collect();
        inputs.sort_by(|a, b| a.key().cmp(b.key()));
        for input in inputs {
            match input {
                SectionInput::Draft(rows) => {
                    writer.begin_draft(rows.key.clone(), self.run_id, sources.clone())?;
                    rows.sorted().try_for_each(|rows| writer.push(&rows))?;
                }
                SectionInput::Complete(rows, codec) => {
                    writer.begin_section(rows.key.clone(), Level::FLUSHED, self.run_id, sources.clone())?;
                    writer.set_codec(codec);
                    rows.sorted().try_for_each(|rows| writer.push(&rows))?;
                }
                SectionInput::Encoded(object, entry) => {
                    let data = slice(&object, &entry.data)?;
                    let index = slice(&object, &entry.index)?;
                    let entry = SectionEntry { run_id: self.run_id, sources: sources.clone(), ..*entry };
                    writer.copy_section(entry, &data, &index)?;
                }
            }
        }
        let (bounded, directory) = writer.finish(commit)?;
        Ok((bounded.out, directory))
    }

    /// Like [`Self::write`], into a buffer without spare capacity.
    pub(crate) fn write_in_memory(
        &self,
        inputs: Vec<SectionInput>,
        commit: Option<CommitInfo>,
    ) -> Result<(Bytes, Directory), WriteError> {
        let (out, directory) = self.write(Vec::<u8>::new(), inputs, commit)?;
        Ok((out.into_boxed_slice().into(), directory))
    }
}

/// Returns `range` of `object`, or fails if the object has no such range.
pub(crate) fn slice(object: &Bytes, range: &Range<u64>) -> io::Result<Bytes> {
    if range.start > range.end || range.end > object.len() as u64 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(object.slice(range.start as usize..range.end as usize))
}

/// A writer that fails with [`io::ErrorKind::FileTooLarge`] instead of exceeding a size limit.
struct Bounded<W> {
    out: W,
    remaining: u64,
}

impl<W: Write> Write for Bounded<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.len() as u64 > self.remaining {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let written = self.out.write(bytes)?;
        self.remaining -= written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
