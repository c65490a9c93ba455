//! Reads a plan as slices that fit in memory, in the order in which their rows are written. All functions block.

use std::{
    collections::VecDeque,
    io::{self, BufReader, Seek, SeekFrom},
    sync::Arc,
};

use skald_retention::Keep;
use tempfile::SpooledTempFile;

use super::{Plan, TenantPlan, piece::Piece};
use crate::{
    records::{corrupt, read_record},
    snapshot::Target,
};

/// Pieces that are decoded together and go into one section.
#[derive(Clone)]
pub(crate) struct Slice {
    pub(crate) target: Arc<Target>,
    /// Retention period of all its streams.
    pub(crate) keep: Keep,
    /// In the order of rows.
    pub(crate) pieces: Vec<Piece>,
}

impl Slice {
    /// Divides the slice in two, by streams or else by time. `None` if it is one stream at one instant.
    pub(crate) fn halve(&self) -> Option<[Self; 2]> {
        let halves = match &self.pieces[..] {
            [piece] => {
                let (from, to) = piece.span()?;
                let middle = from.saturating_add((to.0 - from.0) / 2);
                [vec![piece.clip((from, middle))?], vec![piece.clip((middle, to))?]]
            }
            pieces => <[_; 2]>::from(pieces.split_at(pieces.len() / 2)).map(<[Piece]>::to_vec),
        };
        Some(halves.map(|pieces| Self { target: self.target.clone(), keep: self.keep, pieces }))
    }
}

pub(crate) struct Slicer {
    file: BufReader<SpooledTempFile>,
    slice_bytes: u64,
    /// The windows that are not started yet, each with its tenant's plan.
    targets: VecDeque<(Arc<Target>, TenantPlan)>,
    /// The current window, and the number of its tenant's streams that are not read yet.
    current: Option<(Arc<Target>, u64)>,
    /// Remaining pieces of the stream that was read last.
    pieces: VecDeque<Piece>,
}

impl Slicer {
    /// A slicer that visits `targets` in order.
    pub(crate) fn new(plan: Plan, targets: Vec<Arc<Target>>, slice_bytes: u64) -> Self {
        let with_plan = |target: Arc<Target>| plan.tenants.get(&target.key.tenant).map(|tenant| (target, *tenant));
        let targets = targets.into_iter().filter_map(with_plan).collect();
        Self { file: BufReader::new(plan.file), slice_bytes, targets, current: None, pieces: VecDeque::new() }
    }

    pub(crate) fn next(&mut self) -> io::Result<Option<Slice>> {
        loop {
            if let Some(slice) = self.next_of_window()? {
                return Ok(Some(slice));
            }
            let Some((target, tenant)) = self.targets.pop_front() else { return Ok(None) };
            self.file.seek(SeekFrom::Start(tenant.offset))?;
            self.current = Some((target, tenant.pending_streams));
        }
    }

    fn next_of_window(&mut self) -> io::Result<Option<Slice>> {
        let Some((target, unread)) = &mut self.current else { return Ok(None) };
        let (mut slice, mut bytes) = (None::<Slice>, 0);
        loop {
            let Some(piece) = self.pieces.front() else {
                if *unread == 0 {
                    return Ok(slice);
                }
                *unread -= 1;
                let stream = Piece::decode(&read_record(&mut self.file)?).ok_or_else(corrupt)?;
                self.pieces
                    .extend(stream.clip(target.times()).into_iter().flat_map(|piece| piece.cut(self.slice_bytes)));
                continue;
            };
            let keep = target.retention.of(&piece.labels);
            bytes += piece.memory();
            if slice.as_ref().is_some_and(|slice| slice.keep != keep || bytes > self.slice_bytes) {
                return Ok(slice);
            }
            let slice = slice.get_or_insert_with(|| Slice { target: target.clone(), keep, pieces: Vec::new() });
            slice.pieces.extend(self.pieces.pop_front());
        }
    }
}
