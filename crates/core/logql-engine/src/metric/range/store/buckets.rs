//! The storage of one series.

use smallvec::SmallVec;

use crate::metric::range::Bucket;

/// The buckets of one series, from the first used bucket to the last.
#[derive(Clone, Debug, Default)]
pub(super) struct Buckets<B> {
    pub(super) base: usize,
    /// Where series are many, most never get a second bucket.
    pub(super) list: SmallVec<B, 1>,
}

impl<B: Bucket> Buckets<B> {
    #[inline(always)]
    pub(super) fn at(&mut self, id: usize) -> &mut B {
        let at = id.wrapping_sub(self.base);
        if at < self.list.len() { &mut self.list[at] } else { self.extend_to(id) }
    }

    #[inline(never)]
    fn extend_to(&mut self, id: usize) -> &mut B {
        if self.list.is_empty() {
            self.base = id;
        }
        if id < self.base {
            let missing = self.base - id;
            self.list.splice(..0, std::iter::repeat_n(B::default(), missing));
            self.base = id;
        }
        let at = id - self.base;
        if at >= self.list.len() {
            self.list.resize_with(at + 1, B::default);
        }
        &mut self.list[at]
    }

    /// Returns the size of the buckets if there are several, excluding their own allocations.
    pub(super) fn bytes(&self) -> usize {
        if self.list.spilled() { self.list.capacity() * size_of::<B>() } else { 0 }
    }

    pub(super) fn get(&self, id: usize) -> Option<&B> {
        self.list.get(id.checked_sub(self.base)?)
    }
}
