//! Files that are still being written. Their last line may be half of one, which would stay beside the whole.

use std::{
    cell::OnceCell,
    collections::HashSet,
    fs,
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

use crate::lines::LINE_BYTES_MAX;

/// Where its writer cannot be seen, a file counts as finished once it is unchanged for this long.
const QUIET_MIN: Duration = Duration::from_mins(1);

/// The files that processes have open for writing, listed on first use.
#[derive(Debug, Default)]
pub(crate) struct Writers(OnceCell<Option<HashSet<PathBuf>>>);

impl Writers {
    /// Returns whether the file at the canonical `path`, which had `length` when it was opened, is being written.
    pub(crate) fn is_writing(&self, path: &Path, length: u64) -> bool {
        let Ok(metadata) = fs::metadata(path) else { return false };
        let open = self.0.get_or_init(open_for_writing).as_ref();
        let user = rustix::process::geteuid();
        let is_visible = open.is_some() && (user.is_root() || user.as_raw() == metadata.uid());
        let is_recent = metadata.modified().is_ok_and(|time| time.elapsed().is_ok_and(|age| age < QUIET_MIN));
        metadata.len() != length || open.is_some_and(|open| open.contains(path)) || !is_visible && is_recent
    }
}

/// Linux shows each descriptor as a link, whose permissions are its access mode.
fn open_for_writing() -> Option<HashSet<PathBuf>> {
    let processes = fs::read_dir("/proc").ok()?.flatten();
    let links = processes.filter_map(|process| fs::read_dir(process.path().join("fd")).ok()).flatten().flatten();
    let writable = links.filter(|link| link.metadata().is_ok_and(|metadata| metadata.mode() & 0o200 != 0));
    Some(writable.filter_map(|link| fs::read_link(link.path()).ok()).collect())
}

/// A reader that keeps back a last line without an ending, if `is_growing` says so.
pub(crate) struct WholeLines<R, F> {
    input: R,
    /// `None` after the end of the input.
    is_growing: Option<F>,
    held: Vec<u8>,
    /// The part of `held` that may be passed on.
    ready: std::ops::Range<usize>,
}

impl<R: Read, F: FnOnce() -> bool> WholeLines<R, F> {
    pub(crate) fn new(input: R, is_growing: F) -> Self {
        Self { input, is_growing: Some(is_growing), held: Vec::new(), ready: 0..0 }
    }

    /// Returns what was kept back.
    pub(crate) fn into_rest(mut self) -> Vec<u8> {
        self.held.split_off(self.ready.end)
    }
}

impl<R: Read, F: FnOnce() -> bool> Read for WholeLines<R, F> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.ready.is_empty() && self.is_growing.is_some() && !out.is_empty() {
            self.held.drain(..std::mem::take(&mut self.ready).end);
            let (before, length) = (self.held.len(), self.input.read(out)?);
            self.held.extend_from_slice(&out[..length]);
            let is_finished =
                self.is_growing.take_if(|_| length == 0).is_some_and(|is_growing| before == 0 || !is_growing());
            self.ready.end = match memchr::memrchr(b'\n', &out[..length]) {
                Some(at) => before + at + 1,
                None if is_finished || self.held.len() > LINE_BYTES_MAX => self.held.len(),
                None => 0,
            };
        }
        let length = (&self.held[self.ready.clone()]).read(out)?;
        self.ready.start += length;
        Ok(length)
    }
}
