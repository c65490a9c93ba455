//! A buffer for assembling lines from short pieces.

/// Pieces up to this length are copied at this fixed length, which takes a few instructions.
pub(crate) const SHORT: usize = 32;

/// A preallocated buffer that is filled from the front.
#[derive(Debug)]
pub(crate) struct OutputBuffer {
    /// Padded at the end, so that short pieces can be copied at a fixed length.
    bytes: Vec<u8>,
    at: usize,
}

impl OutputBuffer {
    /// Creates a buffer for `len` bytes.
    pub(crate) fn new(len: usize) -> Self {
        Self { bytes: vec![0; len + SHORT], at: 0 }
    }

    /// Returns the number of bytes written.
    pub(crate) fn len(&self) -> usize {
        self.at
    }

    /// Returns the bytes written.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes[..self.at]
    }

    /// Drops all but the first `len` bytes.
    pub(crate) fn truncate(&mut self, len: usize) {
        self.at = self.at.min(len);
    }

    /// Calls `write`. While it fails, doubles the capacity, up to `limit` bytes, and retries.
    #[inline(always)]
    pub(crate) fn write_growing(&mut self, limit: usize, mut write: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        let start = self.at;
        while write(self).is_none() {
            self.at = start;
            self.grow(limit)?;
        }
        Some(())
    }

    #[cold]
    fn grow(&mut self, limit: usize) -> Option<()> {
        let capacity = (self.bytes.len() * 2).min(limit + SHORT);
        (capacity > self.bytes.len()).then(|| self.bytes.resize(capacity, 0))
    }

    /// Appends `from[start..end]`. Returns `None` if the buffer is full or `from` is too short.
    #[inline(always)]
    pub(crate) fn put(&mut self, from: &[u8], start: usize, end: usize) -> Option<()> {
        self.put_first(end - start, from.get(start..)?)
    }

    /// Appends the first `len` bytes of `from`. Returns `None` if the buffer is full or `from` is too short.
    #[inline(always)]
    pub(crate) fn put_first(&mut self, len: usize, from: &[u8]) -> Option<()> {
        let room = self.bytes.get_mut(self.at..)?;
        if len <= SHORT
            && let Some(from) = from.first_chunk::<SHORT>()
            && let Some(to) = room.first_chunk_mut()
        {
            *to = *from;
        } else {
            put_long(from.get(..len)?, room)?;
        }
        self.at += len;
        Some(())
    }

    /// Lets `write` fill the start of the unused capacity. It returns the number of bytes it wrote.
    #[inline(always)]
    pub(crate) fn put_with(&mut self, write: impl FnOnce(&mut [u8]) -> Option<usize>) -> Option<()> {
        self.at += write(self.bytes.get_mut(self.at..)?)?;
        Some(())
    }

    /// Returns the bytes if exactly `len` were written.
    pub(crate) fn finish(mut self, len: usize) -> Option<Vec<u8>> {
        if self.at != len {
            return None;
        }
        self.bytes.truncate(len);
        Some(self.bytes)
    }
}

/// Copies `from` to the start of `room`. Cold, so that callers keep their registers for short pieces.
#[cold]
fn put_long(from: &[u8], room: &mut [u8]) -> Option<()> {
    room.get_mut(..from.len())?.copy_from_slice(from);
    Some(())
}
