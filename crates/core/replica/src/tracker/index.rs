//! A tracker's frames by tenant and confirmation, so that a read visits only those that it returns.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::Bound,
};

use skald_model::TenantId;

use super::{
    agenda::Agenda,
    entry::{Confirmed, Entry},
};
use crate::{FrameId, Progress, Trust};

/// Frames by the process that confirmed them, if any, and within that by its count of frames.
type ByProcess = BTreeMap<Option<u64>, BTreeSet<(u64, FrameId)>>;

#[derive(Debug, Default)]
pub(super) struct Index {
    tenants: HashMap<TenantId, ByProcess>,
    pub(super) agenda: Agenda,
}

impl Index {
    pub(super) fn add<T>(&mut self, frame: FrameId, entry: &Entry<T>) {
        self.agenda.add(frame, entry);
        let (process, count) = place(entry);
        let of_tenant = self.tenants.entry(entry.tenant.clone()).or_default();
        of_tenant.entry(process).or_default().insert((count, frame));
    }

    pub(super) fn remove<T>(&mut self, frame: FrameId, entry: &Entry<T>) {
        self.agenda.remove(frame, entry);
        let (process, count) = place(entry);
        let of_tenant = self.tenants.get_mut(&entry.tenant).expect("every entry is in the index");
        let frames = of_tenant.get_mut(&process).expect("every entry is in the index");
        frames.remove(&(count, frame));
        if frames.is_empty() {
            of_tenant.remove(&process);
        }
        if of_tenant.is_empty() {
            self.tenants.remove(&entry.tenant);
        }
    }

    /// Changes the confirmation of `entry`, and with it its place.
    pub(super) fn set_confirmed<T>(&mut self, frame: FrameId, entry: &mut Entry<T>, confirmed: Option<Confirmed>) {
        self.remove(frame, entry);
        entry.confirmed = confirmed;
        self.add(frame, entry);
    }

    /// Returns the frames of `tenant` that no trusted owner has, and the progress that includes all others.
    pub(super) fn divide(&self, tenant: &str, trust: &Trust) -> (Vec<FrameId>, Vec<Progress>) {
        let mut served = Vec::new();
        let mut owners = Vec::new();
        for (process, frames) in self.tenants.get(tenant).into_iter().flatten() {
            let Some(process) = *process else {
                served.extend(frames.iter().map(|(_, frame)| *frame));
                continue;
            };
            let last_trusted = (trust.frames_of(process), FrameId(u128::MAX));
            served.extend(frames.range((Bound::Excluded(last_trusted), Bound::Unbounded)).map(|(_, frame)| *frame));
            if let Some((count, _)) = frames.range(..=last_trusted).next_back() {
                owners.push(Progress { process, frames: *count });
            }
        }
        (served, owners)
    }
}

fn place<T>(entry: &Entry<T>) -> (Option<u64>, u64) {
    entry.confirmed.map_or((None, 0), |Confirmed { progress, .. }| (Some(progress.process), progress.frames))
}
