//! The state that the tasks of one query share. Pure.

use std::time::Duration;

use skald_pace::Caller;
use skald_wire::pb;
use tokio::time::Instant;

use crate::queue::Owner;

/// The CPU time from which a query is large. Queriers report at this interval, so a finer limit would have no effect.
pub(crate) const LARGE_FROM: Duration = Duration::from_millis(50);

/// The identity of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum QueryId {
    Ticket(u64),
    /// The tasks of rules, and of checks before a query, have no ticket.
    Request(Caller),
}

impl QueryId {
    pub(crate) fn of(request: &pb::ExecuteRequest, owner: &Owner) -> Self {
        match &request.ticket {
            Some(ticket) if !request.is_rule => Self::Ticket(ticket.id),
            _ => Self::Request(Caller::new(owner.class, &owner.tenant, &request.request_id)),
        }
    }
}

/// The phase of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// In the first half of its timeout, the query can be paused.
    Pausable,
    /// The query had its turn at half its timeout, and runs to its end.
    Admitted,
    /// The query had no turn at half its timeout.
    Rejected,
    /// A rule, a check or a started export. The query is never paused, and makes no other query pause.
    Exempt,
}

/// A position in a round robin. Lower positions go first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    /// The number of its owner's queries that are ahead of the query.
    pub(crate) round: u32,
    pub(crate) since: Instant,
}

/// A query, while the scheduler has a task of the query or expects one.
#[derive(Debug)]
pub(crate) struct Query {
    /// See [`Owner::hashes`].
    pub(crate) owners: [u64; 2],
    /// Its positions among the users of its tenant, and among the tenants.
    pub(crate) positions: [Position; 2],
    /// The number of its first task, which orders queries by age.
    pub(crate) number: u64,
    pub(crate) arrived_at: Instant,
    pub(crate) timeout: Duration,
    pub(crate) phase: Phase,
    pub(crate) cpu_time: Duration,
    /// Whether the query has used [`LARGE_FROM`], or a querier has found a task too large to run whole.
    pub(crate) is_large: bool,
    pub(crate) has_started: bool,
    /// Its queued and running tasks.
    pub(crate) tasks: u32,
    /// Its tasks at queriers.
    pub(crate) running: u32,
    /// Those of its running tasks that wait for the bucket or for another process.
    pub(crate) blocked: u32,
    pub(crate) last_task_ended_at: Instant,
    /// Whether the query is among the few that run whatever CPU time they have used.
    pub(crate) has_turn: bool,
    /// The number of tasks that the query may have at queriers. With 0 the query is paused.
    pub(crate) running_max: u32,
}

impl Query {
    pub(crate) fn new(number: u64, request: &pb::ExecuteRequest, owner: &Owner, now: Instant) -> Self {
        let has_ticket = matches!(QueryId::of(request, owner), QueryId::Ticket(_));
        Self {
            owners: owner.hashes(),
            positions: [Position { round: 0, since: now }; 2],
            number,
            arrived_at: now,
            timeout: Duration::from_millis(request.timeout_ms),
            phase: if has_ticket { Phase::Pausable } else { Phase::Exempt },
            cpu_time: Duration::ZERO,
            is_large: false,
            has_started: false,
            tasks: 0,
            running: 0,
            blocked: 0,
            last_task_ended_at: now,
            has_turn: false,
            running_max: 0,
        }
    }

    pub(crate) fn charge(&mut self, cpu_time: Duration) {
        self.cpu_time += cpu_time;
        self.is_large |= self.cpu_time >= LARGE_FROM;
    }

    /// The number of CPU slots that the query could use. If all its running tasks are blocked, further tasks would be too.
    pub(crate) fn demand(&self) -> u32 {
        if self.running > 0 && self.blocked == self.running { 0 } else { self.tasks - self.blocked }
    }
}
