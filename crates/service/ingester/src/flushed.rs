//! The ingester's own objects after their commit. A store may acknowledge a write before it syncs it, so their WAL files
//! stay until a check, long enough after the commit, has found them intact. A lost object is flushed again.
//!
//! The keeper runs the checks as it follows the root. The uploader runs them at the start, and before it gives a log up.
//! `rows` reads the files. `docs/decisions/kept-files.md` has the design.

mod rows;

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_blob::BlobError;
use skald_catalog::{Catalog, CatalogError, CommitId, Gap, LogObject, LogRead, Remedy, Root, keys, matches_checksums};
use skald_memory::{Memory, Part};
use skald_model::LogPosition;
use skald_runtime::blocking;
use skald_segment::Directory;
use skald_wal::{FlushedObject, WalDir, WalError};

use crate::{
    gateways::{self, Gateways},
    integrity::{Check, Integrity},
    settings::{Entropy, random128},
};
pub(crate) use rows::Rows;

/// Failure of a check. The caller retries.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CheckError {
    #[error(transparent)]
    Wal(#[from] WalError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The bucket has had the object since this monotonic time, as far as this process knows.
    Stored(Duration),
    /// Only the files have the rows, which wait for the keeper to give them a new position.
    Lost,
    /// The files may go.
    Released,
}

/// The part of an object that a check reads.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Depth {
    /// Shows a missing or truncated object.
    Footer,
    Whole,
}

/// The outcome of a check.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Intact,
    Unreadable(Remedy),
}

/// Dependencies of [`Flushed`].
pub(crate) struct FlushedParts {
    /// [`crate::Settings::keep_period`].
    pub(crate) period: Duration,
    pub(crate) object_bytes_max: u64,
    pub(crate) dir: Arc<WalDir>,
    pub(crate) catalog: Catalog,
    pub(crate) gateways: Gateways,
    pub(crate) integrity: Arc<Integrity>,
    pub(crate) memory: Memory,
    pub(crate) entropy: Entropy,
}

/// The committed objects whose files are kept.
pub(crate) struct Flushed {
    parts: Arc<FlushedParts>,
    /// Oldest first.
    objects: Mutex<Vec<(FlushedObject, State)>>,
    /// Held during checks. Has the last root whose losses were acted on.
    checking: tokio::sync::Mutex<Option<(u64, CommitId)>>,
}

impl Flushed {
    /// The period of the objects of earlier processes begins anew, since no clock tells how long the store has run.
    pub(crate) fn new(parts: FlushedParts) -> Self {
        let state = State::Stored(parts.integrity.monotonic.now());
        let objects = parts.dir.flushed().into_iter().map(|object| (object, state)).collect();
        Self { parts: Arc::new(parts), objects: Mutex::new(objects), checking: Default::default() }
    }

    /// Keeps the files of the uploaded object `seq` beyond its commit. Blocking.
    pub(crate) fn keep(&self, seq: u64) -> Result<(), WalError> {
        if !self.parts.period.is_zero()
            && let Some(object) = self.parts.dir.keep_flushed(seq)?
        {
            let mut objects = self.objects.lock();
            objects.retain(|(other, _)| other.position != object.position);
            objects.push((object, State::Stored(self.parts.integrity.monotonic.now())));
        }
        Ok(())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.objects.lock().is_empty()
    }

    /// Acts on `root`, which was the newest at `read_at`: checks the objects that it has consumed and whose period is
    /// over, and those that it casts doubt on.
    pub(crate) async fn follow(&self, root: &Root, read_at: Duration) -> Result<(), CheckError> {
        let mut followed = self.checking.lock().await;
        let is_new = *followed != Some((root.generation, root.commit));
        for (object, since) in self.stored() {
            let position = &object.position;
            let is_consumed = position.seq <= root.consumed.get(&position.writer);
            let mut unsettled = root.losses.iter().filter(|loss| !loss.state.is_settled());
            let is_recorded = unsettled.clone().any(|loss| loss.subject.includes(position));
            let may_be_input = is_consumed && unsettled.any(|loss| loss.subject.is_folded());
            // A fold within the period proves nothing, because the store may forget its output too.
            let is_due = is_consumed && !is_recorded && read_at.saturating_sub(since) >= self.parts.period;
            if root.has_written_off(position) {
                self.set(position, State::Lost);
            } else if is_due || is_new && (is_recorded || may_be_input) {
                let verdict = self.mend(&object, Depth::Whole).await?;
                if is_due && verdict == Verdict::Intact {
                    self.set(position, State::Released);
                }
            }
        }
        *followed = Some((root.generation, root.commit));
        Ok(())
    }

    /// Puts back the objects that are missing or truncated. The volume must be the bucket's own.
    pub(crate) async fn put_back_missing(&self) -> Result<(), CheckError> {
        let _checking = self.checking.lock().await;
        for (object, _) in self.stored() {
            self.mend(&object, Depth::Footer).await?;
        }
        Ok(())
    }

    /// Like [`Self::put_back_missing`], for an upload that the bucket shows signs of, and the manifest has not noted.
    /// Returns whether it was put back.
    pub(crate) async fn put_back_uncommitted(&self) -> Result<bool, CheckError> {
        let _checking = self.checking.lock().await;
        let dir = self.parts.dir.clone();
        let object = blocking(move || dir.uncommitted()).await.expect("cloning does not panic");
        let Some(object) = object else { return Ok(false) };
        if self.parts.period.is_zero() {
            return Ok(false);
        }
        Ok(self.mend(&object, Depth::Footer).await? == Verdict::Unreadable(Remedy::PutBack))
    }

    /// The objects whose rows need a new position.
    pub(crate) fn lost(&self) -> Vec<FlushedObject> {
        let objects = self.objects.lock();
        objects.iter().filter(|(_, state)| *state == State::Lost).map(|(object, _)| object.clone()).collect()
    }

    /// Whether all rows of `gap` are going to be flushed again.
    pub(crate) fn makes_up_for(&self, gap: &Gap) -> bool {
        let lost = self.lost();
        let is_lost = |seq| lost.iter().any(|it| it.position.writer == gap.writer && it.position.seq == seq);
        gap.seqs.clone().all(is_lost)
    }

    /// Reads the rows of the lost `object`, and reports those that its files have lost as well.
    pub(crate) async fn read_lost(&self, object: &FlushedObject) -> Result<Rows, WalError> {
        let (dir, job) = (self.parts.dir.clone(), object.clone());
        let mut rows = blocking(move || Rows::read(&dir, &job)).await.expect("reading does not panic")?;
        for damage in rows.damage.drain(..) {
            self.parts.integrity.damaged(object.position.writer.clone(), damage);
        }
        Ok(rows)
    }

    /// Notes that the rows of the lost `object` are in the WAL anew.
    pub(crate) fn replaced(&self, object: &FlushedObject) {
        self.parts.integrity.metrics.flushed_again.inc();
        self.set(&object.position, State::Released);
    }

    /// Removes the files of the oldest object that is not known to be lost. Returns false if there is none.
    pub(crate) async fn give_way(&self) -> bool {
        // The volume of another cluster must stay as it is.
        let is_own = matches!(self.parts.integrity.check(), Check::Trusted | Check::Passed);
        let position = {
            let mut objects = self.objects.lock();
            let oldest = objects.iter_mut().find(|(_, state)| is_own && *state != State::Lost);
            let Some((object, state)) = oldest else { return false };
            *state = State::Released;
            object.position.clone()
        };
        tracing::warn!(
            object = keys::log_key(&position.writer, position.seq),
            "the WAL disk is short of space; deleting the local copy of a flushed object early: enlarge the disk if \
             the object store may lose its last writes"
        );
        self.remove_released().await;
        true
    }

    /// Removes the files that may go.
    pub(crate) async fn remove_released(&self) {
        let released: Vec<LogPosition> = {
            let mut objects = self.objects.lock();
            objects.extract_if(.., |(_, state)| *state == State::Released).map(|(object, _)| object.position).collect()
        };
        if released.is_empty() {
            return;
        }
        let dir = self.parts.dir.clone();
        if let Err(error) = blocking(move || dir.release_flushed(&released)).await.expect("releasing does not panic") {
            tracing::warn!(%error, "the WAL's list of flushed files could not be written; no line is lost, but check the ingester's disk");
        }
    }

    /// The objects that count as stored, with the time since when.
    fn stored(&self) -> Vec<(FlushedObject, Duration)> {
        let objects = self.objects.lock();
        let stored = objects.iter().filter_map(|(object, state)| match state {
            State::Stored(since) => Some((object.clone(), *since)),
            State::Lost | State::Released => None,
        });
        stored.collect()
    }

    /// Changes the state of an object that has not given way meanwhile.
    fn set(&self, position: &LogPosition, new: State) {
        let mut objects = self.objects.lock();
        if let Some((_, state)) = objects.iter_mut().find(|(object, _)| object.position == *position) {
            *state = new;
        }
        self.parts.integrity.set_lacks_rows(objects.iter().any(|(_, state)| *state == State::Lost));
    }

    /// Checks `object`, and applies the remedy if it is unreadable.
    async fn mend(&self, object: &FlushedObject, depth: Depth) -> Result<Verdict, CheckError> {
        let Verdict::Unreadable(mut remedy) = self.examine(object, depth).await? else { return Ok(Verdict::Intact) };
        if remedy == Remedy::PutBack && !self.put_back(object).await? {
            remedy = Remedy::NewPosition;
        }
        match remedy {
            Remedy::Needless => self.set(&object.position, State::Released),
            Remedy::PutBack => self.set(&object.position, State::Stored(self.parts.integrity.monotonic.now())),
            Remedy::NewPosition => self.set(&object.position, State::Lost),
            Remedy::Wait => {}
        }
        Ok(Verdict::Unreadable(remedy))
    }

    async fn examine(&self, object: &FlushedObject, depth: Depth) -> Result<Verdict, CatalogError> {
        let key = keys::log_key(&object.position.writer, object.position.seq);
        let is_own = |directory: &Directory| directory.commit.as_ref().is_some_and(|it| it.flush_id == object.flush_id);
        let is_intact = match self.parts.catalog.read_footer(&key).await? {
            LogRead::Found(LogObject::Flushed(directory)) if is_own(&directory) => {
                depth == Depth::Footer || self.has_intact_pages(&key, directory).await?
            }
            LogRead::Found(_) => return Ok(Verdict::Unreadable(Remedy::NewPosition)),
            LogRead::Absent | LogRead::Corrupt(_) => false,
        };
        if is_intact {
            return Ok(Verdict::Intact);
        }
        self.parts.catalog.remedy(&object.position).await.map(Verdict::Unreadable)
    }

    async fn has_intact_pages(&self, key: &str, directory: Arc<Directory>) -> Result<bool, CatalogError> {
        let memory = self.parts.memory.share(Part::Rows);
        memory.force_hold(directory.sections.iter().map(|section| section.index.end).max().unwrap_or(0));
        let body = match self.parts.catalog.store().get(key).await {
            Err(BlobError::NotFound { .. } | BlobError::NotServed { .. }) => return Ok(false),
            body => body?,
        };
        Ok(blocking(move || matches_checksums(&directory.sections, &body)).await.expect("checksums do not panic"))
    }

    /// Encodes `object` again and stores it at its position. Returns false if that cannot be done with all its rows.
    async fn put_back(&self, object: &FlushedObject) -> Result<bool, CheckError> {
        let (parts, job) = (self.parts.clone(), object.clone());
        let encoded = blocking(move || {
            let rows = Rows::read(&parts.dir, &job)?;
            let memory = parts.memory.share(Part::Rows);
            memory.force_hold(rows.bytes());
            Ok::<_, WalError>(rows.encode(&job, random128(&parts.entropy), parts.object_bytes_max).zip(Some(memory)))
        });
        let Some(((body, directory), _memory)) = encoded.await.expect("encoding does not panic")? else {
            return Ok(false);
        };
        if !self.parts.catalog.put_back(&object.position, body).await? {
            return Ok(false);
        }
        let key = keys::log_key(&object.position.writer, object.position.seq);
        tracing::warn!(object = key, "the object store has lost a flushed object; it is stored again");
        self.parts.integrity.metrics.flushed_again.inc();
        gateways::notify_commit((self.parts.gateways)(), object.position.clone(), directory).await;
        Ok(true)
    }
}
