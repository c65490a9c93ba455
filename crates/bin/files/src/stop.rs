//! Ending the input early, so that all that was read still passes through the buffers and decoders.
#![allow(unsafe_code, reason = "calls `poll()` of the C library")]

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    os::fd::AsRawFd,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

/// Time for which a pipe is still read. Ctrl-C also reaches the program that writes to it, which may log its own end.
const PIPE_GRACE: Duration = Duration::from_secs(1);

/// Interval at which the reader of an idle pipe looks for a stop.
const POLL_MS: libc::c_int = 250;

/// A request to stop reading, shared between threads.
#[derive(Clone, Debug, Default)]
pub struct Stop(Arc<OnceLock<Instant>>);

impl Stop {
    /// Asks all readers to stop.
    pub fn request(&self) {
        self.0.get_or_init(Instant::now);
    }

    /// Returns whether a stop was requested.
    pub fn is_requested(&self) -> bool {
        self.0.get().is_some()
    }

    /// Returns a reader of `file` that obeys the request.
    pub(crate) fn reader(&self, file: File) -> io::Result<impl Read + Seek + use<>> {
        Ok(Stoppable { is_regular: file.metadata()?.is_file(), file, stop: self.clone() })
    }
}

struct Stoppable {
    file: File,
    is_regular: bool,
    stop: Stop,
}

impl Read for Stoppable {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.stop.0.get() {
                // An error drops the incomplete last line, which the file still has.
                Some(_) if self.is_regular => return Err(io::Error::other("interrupted")),
                Some(since) if since.elapsed() >= PIPE_GRACE => return Ok(0),
                _ if self.is_regular || wait_for_input(&self.file)? => return self.file.read(out),
                _ => {}
            }
        }
    }
}

impl Seek for Stoppable {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}

/// Waits up to [`POLL_MS`]. Returns whether a read would return at once.
fn wait_for_input(file: &File) -> io::Result<bool> {
    let mut watched = libc::pollfd { fd: file.as_raw_fd(), events: libc::POLLIN, revents: 0 };
    // SAFETY: the pointer is valid for one entry, whose descriptor stays open during the call.
    let ready = unsafe { libc::poll(&raw mut watched, 1, POLL_MS) };
    if ready >= 0 {
        return Ok(ready > 0);
    }
    let error = io::Error::last_os_error();
    if error.kind() == io::ErrorKind::Interrupted { Ok(false) } else { Err(error) }
}
