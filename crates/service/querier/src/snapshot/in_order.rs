//! Decodes a sequence of pages on all free workers, once that is worth it.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use skald_segment::PageRead;
use skald_server::TimeSlice;

use super::open::context::ReadContext;
use crate::{
    cost::Timer,
    cpu::{Compute, share},
    error::Failure,
};

/// Memory of an answer for each row, besides its line: its number, timestamp, group, sample and digest.
const ROW_BYTES: u64 = 48;

/// Calls `consume` with each of `pages`, in their order, and the result of `work` for it. See [`share`].
pub(crate) fn in_order<P: AsRef<PageRead> + Send + 'static, T: Send + 'static>(
    context: &Arc<ReadContext>,
    time_slice: &TimeSlice,
    pages: impl Iterator<Item = P>,
    work: impl Fn(&ReadContext, &mut P) -> Result<T, Failure> + Send + Sync + 'static,
    mut consume: impl FnMut(P, T) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let (fetcher, workers, shared) = (&context.attempt.storage.fetcher, context.workers(), context.clone());
    let decode = move |page: &mut P| {
        let _timer = Timer::start(&shared.attempt.cost.times.decode);
        work(&shared, page)
    };

    // Another thread must compile the query and learn its shapes again, which a short task would not gain from.
    let decoded_for = || Duration::from_nanos(context.attempt.cost.times.decode.load(Relaxed));
    let stays_alone = || workers.concurrency() == 1 || decoded_for() < fetcher.thresholds.alone_for;
    let mut pages = pages.peekable();
    while let Some(mut page) = pages.next_if(|_| stays_alone()) {
        time_slice.check()?;
        let result = decode(&mut page)?;
        consume(page, result)?;
    }

    let sized = pages.map(|page| {
        let (rows, line_bytes) = page.as_ref().size();
        (rows * ROW_BYTES + line_bytes, page)
    });
    share(workers, &fetcher.memory, time_slice, sized, decode, consume)
}
