//! Which objects cover the standby frames of each file, and what a root means for them. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use skald_catalog::{LossState, Root};
use skald_model::{CommitVector, LogPosition};
use skald_replica::FrameId;
use skald_wal::{Coverage, KeptFile, SettledFile};

/// The covered frames whose objects may still be lost.
#[derive(Default)]
pub(super) struct Covers {
    files: BTreeMap<u64, File>,
    /// The objects of the covers that were dropped because they are folded.
    folded: CommitVector,
    /// `folded` and the objects of all covers.
    need: CommitVector,
    next_id: u64,
}

#[derive(Default)]
struct File {
    covers: Vec<Cover>,
    is_settled: bool,
}

/// Frames of one file, and the objects that have their rows between them.
struct Cover {
    id: u64,
    objects: Vec<LogPosition>,
    /// Monotonic time at which this process learnt of the objects.
    since: Duration,
    /// Empty once the file is settled.
    frames: Vec<FrameId>,
}

/// Some of the covered frames of one file.
pub(crate) struct Selection {
    pub(crate) file: u64,
    covers: Vec<u64>,
    /// `None` for all. Losses are rare, so a settled file is used whole rather than keep its frames' ids.
    frames: Option<BTreeSet<FrameId>>,
}

impl Selection {
    pub(super) fn contains(&self, frame: FrameId) -> bool {
        self.frames.as_ref().is_none_or(|frames| frames.contains(&frame))
    }
}

impl Covers {
    pub(super) fn from_stored(stored: Coverage, now: Duration) -> Self {
        let mut covers = Self { need: stored.folded.clone(), folded: stored.folded, ..Self::default() };
        for SettledFile { number, objects, .. } in stored.settled {
            covers.add(number, &[], &objects, now);
            covers.settle(number);
        }
        covers
    }

    /// What a restart needs to know of `files`.
    pub(super) fn to_stored(&self, files: &[KeptFile]) -> Coverage {
        let settled = files.iter().filter_map(|&KeptFile { number, salt, .. }| {
            let file = self.files.get(&number).filter(|file| file.is_settled)?;
            let objects: BTreeSet<&LogPosition> = file.covers.iter().flat_map(|cover| &cover.objects).collect();
            Some(SettledFile { number, salt, objects: objects.into_iter().cloned().collect() })
        });
        Coverage { folded: self.folded.clone(), settled: settled.collect() }
    }

    pub(super) fn add(&mut self, file: u64, frames: &[FrameId], objects: &[LogPosition], since: Duration) {
        let file = self.files.entry(file).or_default();
        if !objects.is_empty() {
            file.covers.push(Cover { id: self.next_id, objects: objects.to_vec(), since, frames: frames.to_vec() });
            self.next_id += 1;
            raise(&mut self.need, objects);
        }
    }

    /// Notes that `file` gets no further covers.
    pub(super) fn settle(&mut self, file: u64) {
        let file = self.files.entry(file).or_default();
        file.is_settled = true;
        for cover in &mut file.covers {
            cover.frames = Vec::new();
        }
    }

    pub(super) fn need(&self) -> &CommitVector {
        &self.need
    }

    pub(super) fn is_settled(&self, file: u64) -> bool {
        self.files.get(&file).is_some_and(|file| file.is_settled)
    }

    /// Whether a frame of `file` has ever been covered.
    pub(super) fn knows(&self, file: u64) -> bool {
        self.files.contains_key(&file)
    }

    pub(super) fn has_covers(&self, file: u64) -> bool {
        self.files.get(&file).is_some_and(|file| !file.covers.is_empty())
    }

    /// The objects of all covers.
    pub(super) fn objects(&self) -> impl Iterator<Item = &LogPosition> {
        self.files.values().flat_map(|file| &file.covers).flat_map(|cover| &cover.objects)
    }

    /// Selects at least the frames that a `wanted` object covers, oldest file first.
    pub(super) fn select(&self, wanted: impl Fn(&LogPosition) -> bool) -> Vec<Selection> {
        let mut selections = Vec::new();
        for (&number, file) in &self.files {
            let mut covers: Vec<&Cover> =
                file.covers.iter().filter(|cover| cover.objects.iter().any(&wanted)).collect();
            if covers.is_empty() {
                continue;
            }
            if file.is_settled {
                covers = file.covers.iter().collect();
            }
            let frames = (!file.is_settled).then(|| covers.iter().flat_map(|cover| &cover.frames).copied().collect());
            selections.push(Selection { file: number, covers: covers.iter().map(|cover| cover.id).collect(), frames });
        }
        selections
    }

    /// Drops the covers of `selection`.
    pub(super) fn remove(&mut self, selection: &Selection) {
        if let Some(file) = self.files.get_mut(&selection.file) {
            file.covers.retain(|cover| !selection.covers.contains(&cover.id));
        }
        self.update_need();
    }

    /// Forgets a file without covers.
    pub(super) fn release(&mut self, file: u64) {
        self.files.remove(&file);
    }

    /// Drops the covers that `root` has folded and whose time `is_old`, and the positions that readers need not or cannot
    /// cover. Returns whether it has dropped a cover.
    pub(super) fn follow(&mut self, root: &Root, is_old: impl Fn(Duration) -> bool) -> bool {
        let is_done = |cover: &mut Cover| is_old(cover.since) && cover.objects.iter().all(|it| is_folded(root, it));
        let mut has_dropped = false;
        for file in self.files.values_mut() {
            for cover in file.covers.extract_if(.., &is_done) {
                has_dropped = true;
                raise(&mut self.folded, &cover.objects);
            }
        }
        if !root.is_recovered() {
            // Only a bucket that was put back has consumed less than before. Every view covers what is collected.
            let consumed = self.folded.iter().map(|(writer, seq)| (writer.clone(), seq.min(root.consumed.get(writer))));
            self.folded = consumed.filter(|(writer, seq)| *seq > root.collected.get(writer)).collect();
        }
        self.update_need();
        has_dropped
    }

    fn update_need(&mut self) {
        let mut need = self.folded.clone();
        raise(&mut need, self.objects());
        self.need = need;
    }
}

/// Whether the bucket may lack rows of `object`. Even a healed loss counts: it was judged without this ingester if that
/// was forgotten, and a needless copy does no harm.
pub(super) fn is_lost(root: &Root, object: &LogPosition) -> bool {
    root.has_cut_off(object)
        || root.losses.iter().any(|loss| loss.state != LossState::Expired && loss.subject.includes(object))
}

/// A fold that steps over damage records the loss in the same root.
fn is_folded(root: &Root, object: &LogPosition) -> bool {
    object.seq <= root.consumed.get(&object.writer) && !is_lost(root, object)
}

fn raise<'a>(vector: &mut CommitVector, objects: impl IntoIterator<Item = &'a LogPosition>) {
    for object in objects {
        vector.raise(&object.writer, object.seq);
    }
}
