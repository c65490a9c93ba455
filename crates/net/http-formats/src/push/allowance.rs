//! The memory of one push while it is decoded.
//!
//! Two bytes of a body can become an entry of fifty, so the size of the body says little. Decoders reserve each entry,
//! pair and copy of a text before they allocate it.

use std::sync::{
    OnceLock,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use skald_memory::Share;

use super::PushBodyError;

/// The share grows by this much at a time, so that most reservations are one addition.
const STEP_BYTES: usize = 64 << 10;

/// Length up to which the spare places of a list do not matter.
pub(super) const SHORT_LIST_MAX: usize = 8192;

/// A running total of reserved bytes. Only one thread at a time may reserve.
///
/// After the first failure every call fails. Parsers skip entries that they cannot read, and must not mistake a lack
/// of memory for one.
#[derive(Debug)]
pub struct Allowance {
    /// `None` if there is no limit.
    share: Option<Share>,
    used: AtomicUsize,
    /// The total up to which the share need not be asked.
    granted: AtomicUsize,
    failure: OnceLock<PushBodyError>,
}

impl Allowance {
    /// Creates an allowance that reserves in `share`, beginning with the bytes that it holds already.
    pub fn new(share: Share) -> Self {
        let granted = share.reserved() as usize;
        Self::with(Some(share), granted)
    }

    /// The allowance for input whose size is bounded in another way.
    pub fn unlimited() -> &'static Self {
        static UNLIMITED: Allowance = Allowance::with(None, 0);
        &UNLIMITED
    }

    const fn with(share: Option<Share>, granted: usize) -> Self {
        Self { share, used: AtomicUsize::new(0), granted: AtomicUsize::new(granted), failure: OnceLock::new() }
    }

    /// Reserves `bytes` more.
    ///
    /// # Errors
    /// If there is no room, or decoding has failed before.
    #[inline]
    pub fn reserve(&self, bytes: usize) -> Result<(), PushBodyError> {
        let Some(share) = &self.share else { return Ok(()) };
        let used = self.used().saturating_add(bytes);
        self.used.store(used, Relaxed);
        if used > self.granted.load(Relaxed) {
            self.grow(share, used.saturating_add(STEP_BYTES));
        }
        self.check()
    }

    #[cold]
    fn grow(&self, share: &Share, bytes: usize) {
        match share.hold(bytes as u64) {
            Ok(()) => self.granted.store(bytes, Relaxed),
            Err(shortage) => _ = self.failure.set(PushBodyError::Memory(shortage)),
        }
    }

    /// Appends `item` to `list`, whose places must all have come from this allowance.
    #[inline]
    pub(super) fn push<T>(&self, list: &mut Vec<T>, item: T) -> Result<(), PushBodyError> {
        if list.len() == list.capacity() {
            // Short lists double. Long ones grow by a quarter, so that little is reserved in vain.
            self.add_places(list, list.len().clamp(4, SHORT_LIST_MAX).max(list.len() / 4))?;
        }
        list.push(item);
        Ok(())
    }

    /// Reserves and allocates `count` more places in a full `list`.
    pub(super) fn add_places<T>(&self, list: &mut Vec<T>, count: usize) -> Result<(), PushBodyError> {
        self.reserve(count * size_of::<T>())?;
        list.reserve_exact(count);
        Ok(())
    }

    /// The reserved bytes.
    #[inline]
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Lowers the total to `bytes`. The share keeps the rest for the next reservations.
    pub(super) fn reuse_above(&self, bytes: usize) {
        if self.share.is_some() {
            self.used.store(bytes, Relaxed);
        }
    }

    /// Sets the total and the share to `bytes` that are in use, even if there is no room.
    pub fn settle(&self, bytes: usize) {
        if let Some(share) = &self.share {
            share.force_hold(bytes as u64);
            self.used.store(bytes, Relaxed);
            self.granted.store(bytes, Relaxed);
        }
    }

    /// Makes the decoder fail at its next entry. Any thread may call it.
    pub fn cancel(&self) {
        if self.share.is_some() {
            self.failure.get_or_init(|| PushBodyError::invalid("the push was cancelled"));
        }
    }

    /// Checks that decoding may go on.
    ///
    /// # Errors
    /// The first failure.
    #[inline]
    pub fn check(&self) -> Result<(), PushBodyError> {
        self.failure.get().map_or(Ok(()), |failure| Err(failure.clone()))
    }
}
