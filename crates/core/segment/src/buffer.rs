//! Lines put together out of short pieces.

/// Pieces up to this long are copied as if they had this length, which takes a few instructions.
pub(crate) const SHORT: usize = 32;

/// Bytes of a known length that fill from the front.
#[derive(Debug)]
pub(crate) struct OutputBuffer {
    /// With a few bytes behind the last one, so that short pieces can be copied as longer ones.
    bytes: Vec<u8>,
    at: usize,
}

impl OutputBuffer {
    /// Room for `len` bytes.
    pub(crate) fn new(len: usize) -> Self {
        Self { bytes: vec![0; len + SHORT], at: 0 }
    }

    /// How many bytes there are.
    pub(crate) fn len(&self) -> usize {
        self.at
    }

    /// The bytes so far.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes[..self.at]
    }

    /// Drops all but the first `len` bytes.
    pub(crate) fn truncate(&mut self, len: usize) {
        self.at = self.at.min(len);
    }

    /// Calls `write`, again with twice the room while it fails, up to `most` bytes in all.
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

    /// Appends `from[start..end]`; `None` where there is no room, or `from` is shorter.
    #[inline(always)]
    pub(crate) fn put(&mut self, from: &[u8], start: usize, end: usize) -> Option<()> {
        let len = end - start;
        match (from.get(start..start + SHORT), self.bytes.get_mut(self.at..self.at + SHORT)) {
            (Some(from), Some(to)) if len <= SHORT => to.copy_from_slice(from),
            _ => self.bytes.get_mut(self.at..self.at + len)?.copy_from_slice(from.get(start..end)?),
        }
        self.at += len;
        Some(())
    }

    /// Appends what `write` puts at the start of the room that is left; it says how long that is.
    #[inline(always)]
    pub(crate) fn put_with(&mut self, write: impl FnOnce(&mut [u8]) -> Option<usize>) -> Option<()> {
        self.at += write(self.bytes.get_mut(self.at..)?)?;
        Some(())
    }

    /// The bytes, if there are `len`.
    pub(crate) fn finish(mut self, len: usize) -> Option<Vec<u8>> {
        if self.at != len {
            return None;
        }
        self.bytes.truncate(len);
        Some(self.bytes)
    }
}
