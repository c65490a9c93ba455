//! Shares the work on a sequence of pages among free workers, and takes the results in the order of the pages.
//!
//! The calling job can do all the work itself, and needs no memory beyond one page for that. Helpers only work ahead of it, with
//! workers and memory that are free. Sums, ties and the first error depend on the order alone, and so not on the helpers.

use std::{
    collections::VecDeque,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use parking_lot::Mutex;
use skald_memory::Part;
use skald_segment::PageRead;
use skald_server::TimeSlice;
use tokio_util::task::AbortOnDropHandle;

use super::open::context::ReadContext;
use crate::{cost::Timer, cpu::Compute, error::Failure};

/// Pages in the queue for each worker. With fewer, all would wait whenever one page takes longer than the others.
const PAGES_PER_WORKER: usize = 4;

/// Memory of an answer for each row, besides its line: its number, timestamp, group, sample and digest.
const ROW_BYTES: u64 = 48;

/// A page with its result, once there is one. It is locked during the work, and empty after its turn.
type Slot<P, T> = Arc<Mutex<Option<(P, Option<Result<T, Failure>>)>>>;

/// A page in the queue.
struct Entry<P, T> {
    slot: Slot<P, T>,
    is_taken: bool,
    /// An upper estimate of its result.
    bytes: u64,
}

/// The pages that the calling job has not come to yet.
struct Queue<P, T, W> {
    context: Arc<ReadContext>,
    work: W,
    entries: Mutex<VecDeque<Entry<P, T>>>,
}

/// Calls `consume` with each of `pages` and the result of `work` for it. If a helper is stopped in the middle of a page,
/// `work` runs on that again.
pub(crate) fn in_order<P: AsRef<PageRead> + Send + 'static, T: Send + 'static>(
    context: &Arc<ReadContext>,
    time_slice: &TimeSlice,
    pages: impl Iterator<Item = P>,
    work: impl Fn(&ReadContext, &mut P) -> Result<T, Failure> + Send + Sync + 'static,
    mut consume: impl FnMut(P, T) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let queue = Arc::new(Queue { context: context.clone(), work, entries: Mutex::default() });
    let (fetcher, workers) = (&context.attempt.storage.fetcher, context.workers());
    let mut pages = pages.peekable();

    // Another thread must compile the query and learn its shapes again, which a short task would not gain from.
    let decoded_for = || Duration::from_nanos(context.attempt.cost.times.decode.load(Relaxed));
    while let Some(mut page) =
        pages.next_if(|_| workers.concurrency() == 1 || decoded_for() < fetcher.thresholds.alone_for)
    {
        time_slice.check()?;
        let result = queue.work_on(&mut page)?;
        consume(page, result)?;
    }

    let share = fetcher.memory.share(Part::Queries);
    // Evicting it would free nothing, since no task listens for that.
    share.settle();
    let mut helpers: Vec<AbortOnDropHandle<()>> = Vec::new();
    loop {
        time_slice.check()?;
        let mut entries = queue.entries.lock();
        // The first page needs no room, so a full memory only ends the sharing.
        let mut held: u64 = entries.iter().skip(1).map(|entry| entry.bytes).sum();
        while entries.len() < PAGES_PER_WORKER * workers.concurrency()
            && let Some(bytes) = pages.peek().map(result_bytes)
            && (entries.is_empty() || share.hold_if_free(held + bytes))
        {
            held += if entries.is_empty() { 0 } else { bytes };
            let slot = Arc::new(Mutex::new(pages.next().map(|page| (page, None))));
            entries.push_back(Entry { slot, is_taken: false, bytes });
        }
        let Some(first) = entries.pop_front() else { return Ok(()) };
        // A helper is worth its start if it finds two pages.
        let wanted = entries.iter().filter(|entry| !entry.is_taken).count() / 2;
        drop(entries);
        helpers.retain(|helper| !helper.is_finished());
        helpers.extend((0..wanted).map_while(|_| {
            let queue = queue.clone();
            workers.run_if_free(move |time_slice| while time_slice.stays_free() && queue.work_ahead() {})
        }));
        let (page, result) = queue.finish(&first.slot, time_slice)?;
        consume(page, result)?;
    }
}

fn result_bytes(page: &impl AsRef<PageRead>) -> u64 {
    let (rows, line_bytes) = page.as_ref().size();
    rows * ROW_BYTES + line_bytes
}

impl<P, T, W: Fn(&ReadContext, &mut P) -> Result<T, Failure>> Queue<P, T, W> {
    fn work_on(&self, page: &mut P) -> Result<T, Failure> {
        let _timer = Timer::start(&self.context.attempt.cost.times.decode);
        (self.work)(&self.context, page)
    }

    /// Works on the first page that nobody has taken. Returns false if there is none.
    fn work_ahead(&self) -> bool {
        let slot = self.entries.lock().iter_mut().find(|entry| !entry.is_taken).map(|entry| {
            entry.is_taken = true;
            entry.slot.clone()
        });
        let Some(slot) = slot else { return false };
        // The calling job may have come to the page meanwhile.
        if let Some(Some((page, result))) = slot.try_lock().as_deref_mut() {
            *result = Some(self.work_on(page));
        }
        true
    }

    /// Returns the page of `slot` with its result. While a helper has that page, it works on later ones.
    fn finish(&self, slot: &Slot<P, T>, time_slice: &TimeSlice) -> Result<(P, T), Failure> {
        loop {
            if let Some((mut page, result)) = slot.try_lock().and_then(|mut slot| slot.take()) {
                let result = result.unwrap_or_else(|| self.work_on(&mut page))?;
                return Ok((page, result));
            }
            if !self.work_ahead() {
                // The helper may be paused, and wait for this job's worker.
                time_slice.wait(|| drop(slot.lock()));
            }
            time_slice.check()?;
        }
    }
}
