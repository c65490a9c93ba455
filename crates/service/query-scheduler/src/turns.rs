//! Decides which queries run and which pause: a feedback queue with two levels. Pure.
//!
//! If twenty large queries shared the cores, none would finish in time. So only a few queries have their *turn*. Each of
//! the others runs until the query has used an *allowance* of CPU time, within which a small query ends, and then pauses.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use tokio::time::Instant;

use crate::query::{LARGE_FROM, Phase, Position, Query, QueryId};

/// This many queries have their turn, however large they are. So two tenants cannot keep a third waiting.
const TURNS_MIN: u32 = 3;

/// Time for which a query without a task is remembered, since its frontend may be about to send the next task. Small
/// queries are many, and their results are merged quickly.
const LARGE_REMEMBERED_FOR: Duration = Duration::from_secs(1);
const SMALL_REMEMBERED_FOR: Duration = Duration::from_millis(50);

/// The allowances together are this fraction of the slots' time within a timeout, since the work of a rejected query is
/// lost. With 4 slots and a timeout of 60 s, they are 2.4 s.
const ALLOWANCES_DIVISOR: u32 = 100;

/// Each user's part of the allowances is at least this fraction of the timeout: 0.3 s of 60 s.
const USER_ALLOWANCE_DIVISOR: u32 = 200;

/// A user may start this many queries without a turn, however small the user's allowance is.
const STARTS_MIN: u32 = 4;

pub(crate) type Queries = BTreeMap<QueryId, Query>;

/// Sets [`Query::has_turn`] and [`Query::running_max`] for queriers that have `slots`, and forgets ended queries.
pub(crate) fn assign(queries: &mut Queries, slots: u32, now: Instant) {
    queries.retain(|_, query| {
        let remembered_for = if query.is_large { LARGE_REMEMBERED_FOR } else { SMALL_REMEMBERED_FOR };
        query.tasks > 0 || now < query.last_task_ended_at + remembered_for
    });
    let mut line = Vec::new();
    for query in queries.values_mut() {
        match query.phase {
            Phase::Exempt => query.running_max = slots,
            Phase::Rejected => query.running_max = 0,
            Phase::Pausable | Phase::Admitted => line.push(query),
        }
    }
    sort_round_robin(&mut line, now);
    give_turns(&mut line, slots, now);
    line.retain(|query| !query.has_turn && query.tasks > 0);
    give_allowances(&mut line, slots);
}

/// Sorts the large queries by round robin between tenants and between the users of each, and a user's queries by age.
/// For example, `a1 a2 a3 b1` becomes `a1 b1 a2 a3`. The other queries follow, because they can run on their allowances.
fn sort_round_robin(line: &mut [&mut Query], now: Instant) {
    // An older query that turns out large later must not pause a half-finished one, whose work a rejection would waste.
    line.sort_unstable_by_key(|query| {
        let last_round = if query.has_turn { query.positions[0].round } else { u32::MAX };
        (!query.is_large, last_round, query.number)
    });
    for level in 0..2 {
        let mut rounds = HashMap::<u64, u32>::new();
        for query in &mut *line {
            let round = rounds.entry(query.owners[level]).or_default();
            // When `a1` ends, `a2` goes behind `b1`. By age alone, a dashboard would be ahead with all its panels.
            if query.positions[level].round != *round {
                query.positions[level] = Position { round: *round, since: now };
            }
            *round += 1;
        }
        line.sort_by_key(|query| (!query.is_large, query.positions[level]));
    }
}

/// Gives turns to the first queries of the line, until their tasks fill three quarters of the slots. A task also uses
/// its querier's free cores, so that keeps the queriers busy.
fn give_turns(line: &mut [&mut Query], slots: u32, now: Instant) {
    let mut computing: Vec<(Duration, u32)> = Vec::new();
    for query in line {
        // A query of an hour, under another tenant's timeout, must not get every query of that hour rejected.
        let ahead = computing.iter().filter(|(age, _)| *age < query.timeout);
        let (count, demand) = ahead.fold((0, 0), |(count, sum), (_, demand)| (count + 1, sum + demand));
        query.has_turn = query.phase == Phase::Admitted || count < TURNS_MIN || demand < slots * 3 / 4;
        query.running_max = if query.has_turn { slots } else { 0 };
        if query.has_turn && query.demand() > 0 {
            computing.push((now - query.arrived_at, query.demand()));
        }
    }
}

/// Divides the allowances between the tenants, their users and their queries, and lets the queries run that have some left.
fn give_allowances(line: &mut [&mut Query], slots: u32) {
    let same = |level: usize| move |left: &&mut Query, right: &&mut Query| left.owners[level] == right.owners[level];
    // The newest queries start first. In an overload, the oldest would be rejected just after they have started.
    line.sort_unstable_by_key(|query| (query.owners[1], query.owners[0], !query.has_started, Reverse(query.number)));
    let running_max = slots.div_ceil(line.len().max(1) as u32);
    let tenants = line.chunk_by(same(1)).count();
    for of_tenant in line.chunk_by_mut(same(1)) {
        let shares = (tenants * of_tenant.chunk_by(same(0)).count()) as u32;
        for of_user in of_tenant.chunk_by_mut(same(0)) {
            let (queries, mut used_ahead) = (of_user.len() as u32, Duration::ZERO);
            for (ahead, query) in (0..).zip(of_user) {
                let of_all = query.timeout / ALLOWANCES_DIVISOR * slots;
                let of_user = (of_all / shares).max(query.timeout / USER_ALLOWANCE_DIVISOR);
                let has_room = LARGE_FROM * queries <= of_user || used_ahead < of_user;
                let may_start = query.has_started || ahead < STARTS_MIN || has_room;
                // A query overruns a small allowance, because its querier reports the CPU time only at intervals.
                used_ahead += query.cpu_time.max(LARGE_FROM);
                if may_start && query.cpu_time < (of_user / queries).max(LARGE_FROM) {
                    query.running_max = running_max;
                }
            }
        }
    }
}
