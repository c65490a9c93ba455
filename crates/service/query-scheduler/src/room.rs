//! The tasks at one querier, and its room for more. Pure.
//!
//! Rules and other queries each have all of the following for themselves:
//!
//! - *Slots* for the tasks that compute. One that waits gives its slot to the next.
//! - *Places* for the tasks that compute or wait, which bound their memory. One tenant gets half of them.
//! - Room for a few *guests* beyond these, so that a small query never waits for large ones. Nobody knows the size of a
//!   query in advance. So a guest that turns out long is displaced by the next, and then waits for a slot.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skald_wire::pb;
use tokio::time::Instant;

use crate::queue::{Path, TO_TENANT};

/// Maximum number of slots and of places that a querier may announce.
pub(crate) const SLOTS_MAX: u32 = 1024;

/// The right by which a task is at a querier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    Regular,
    Guest,
}

/// A task that the querier has not reported as done.
struct Seat {
    path: Path,
    admission: Admission,
    /// The start of its time in a slot that has not been charged yet. `None` while it waits.
    computing_since: Option<Instant>,
    is_long: bool,
    is_cancelled: bool,
}

#[derive(Default)]
pub(crate) struct Room {
    slots: u32,
    /// See [`pb::WorkerReady::places`].
    places: u32,
    seats: BTreeMap<u64, Seat>,
}

impl Room {
    pub(crate) fn resize(&mut self, slots: u32, places: u32) {
        self.slots = slots.min(SLOTS_MAX);
        self.places = places.min(SLOTS_MAX);
    }

    pub(crate) fn slots(&self) -> u32 {
        self.slots
    }

    /// Returns the number of further tasks that it takes of the `owners`: a kind, or the beginning of a longer path.
    pub(crate) fn free(&self, admission: Admission, owners: &[Arc<str>]) -> u32 {
        let left = |max: u32, taken: usize| max.saturating_sub(taken as u32);
        let of_kind = self.seats_of(admission, &owners[..1]);
        let of_tenant = owners.get(..TO_TENANT).map_or(0, |owners| self.seats_of(admission, owners).count());
        match (admission, self.places) {
            (Admission::Regular, 0) => left(self.slots, self.seats.len()),
            (Admission::Guest, 0) => 0,
            (Admission::Regular, places) => {
                let computing = of_kind.clone().filter(|(_, seat)| seat.computing_since.is_some()).count();
                let free_places = left(places, of_kind.count()).min(left(places.div_ceil(2), of_tenant));
                left(self.slots, computing).min(free_places)
            }
            (Admission::Guest, _) => {
                let per_tenant = self.guests_per_tenant();
                left(2 * per_tenant, of_kind.count()).min(left(per_tenant, of_tenant))
            }
        }
    }

    fn guests_per_tenant(&self) -> u32 {
        self.slots.div_ceil(2)
    }

    /// Returns the guest that must leave for a new one of this kind and tenant: the latest, if all in its way are long.
    pub(crate) fn guest_to_displace(&self, owners: &[Arc<str>]) -> Option<u64> {
        let has_own_share = self.seats_of(Admission::Guest, owners).count() >= self.guests_per_tenant() as usize;
        let in_the_way = self.seats_of(Admission::Guest, if has_own_share { owners } else { &owners[..1] });
        let are_long = in_the_way.clone().all(|(_, seat)| seat.is_long && !seat.is_cancelled);
        in_the_way.map(|(&number, _)| number).max().filter(|_| are_long)
    }

    pub(crate) fn has_long_guest(&self) -> bool {
        self.seats_of(Admission::Guest, &[]).any(|(_, seat)| seat.is_long)
    }

    fn seats_of(&self, admission: Admission, owners: &[Arc<str>]) -> impl Iterator<Item = (&u64, &Seat)> + Clone {
        self.seats.iter().filter(move |(_, seat)| seat.admission == admission && seat.path.starts_with(owners))
    }

    /// The numbers of its tasks.
    pub(crate) fn tasks(&self) -> impl Iterator<Item = u64> {
        self.seats.keys().copied()
    }

    pub(crate) fn has(&self, number: u64) -> bool {
        self.seats.contains_key(&number)
    }

    pub(crate) fn enter(&mut self, number: u64, path: Path, admission: Admission, now: Instant) {
        self.seats
            .insert(number, Seat { path, admission, computing_since: Some(now), is_long: false, is_cancelled: false });
    }

    /// Notes that the querier has been told to stop a task.
    pub(crate) fn cancel(&mut self, number: u64) {
        self.seats.entry(number).and_modify(|seat| seat.is_cancelled = true);
    }

    /// Removes a task. Returns its path and its time in a slot, unless that is charged already.
    pub(crate) fn leave(&mut self, number: u64, now: Instant) -> Option<(Path, Duration)> {
        let seat = self.seats.remove(&number)?;
        Some((seat.path, now - seat.computing_since?))
    }

    /// Applies the querier's report, and passes the time that each task has held a slot to `charge`.
    pub(crate) fn update(&mut self, states: &pb::TaskStates, now: Instant, mut charge: impl FnMut(&Path, Duration)) {
        for (number, seat) in &mut self.seats {
            if let Some(since) = seat.computing_since {
                charge(&seat.path, now - since);
            }
            seat.computing_since = (!states.waiting.contains(number)).then_some(now);
            seat.is_long = states.long.contains(number);
        }
    }
}
