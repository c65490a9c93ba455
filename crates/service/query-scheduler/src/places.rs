//! The admission of queries. Pure.
//!
//! If all queries of a crowd shared the cores, none would finish in time. So there are a few *places*, and a query
//! *begins* by taking one when its first task starts. The others wait in the fair queue, and can be refused.
//!
//! Only new queries wait for a place. A query that has begun gives its place up while it has no task, or while all its
//! running tasks wait for the bucket, and takes it back even if none is free. So no query waits for a place while it
//! holds anything, and a frontend that dies leaves nothing behind.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use skald_pace::Class;
use skald_wire::pb;
use tokio::time::Instant;

use crate::{
    query::{Query, QueryId, TaskGuard},
    queue::Owner,
};

/// More than one, so that a slot which becomes free finds a task.
const PLACES_PER_SLOT: usize = 2;

/// More waiting queries are a *crowd*. A dashboard of 30 panels is none on a querier with default settings.
const WAITING_PER_SLOT_MAX: usize = 8;

/// Time after a refusal for which the waiting queries are a crowd, however few they are.
const CROWDED_FOR: Duration = Duration::from_secs(10);

/// In a crowd, a user with this many places gets more only while none of them has a queued task.
const BUSY_PLACES_MAX: usize = 2;

/// Time for which a query keeps its place while its frontend divides a task.
pub(crate) const KEPT_FOR: Duration = Duration::from_millis(250);

/// The queries that have tasks.
#[derive(Default)]
pub(crate) struct Queries {
    known: BTreeMap<QueryId, Weak<Query>>,
    /// Each counts as a queued task until the given time.
    expected: BTreeMap<QueryId, (TaskGuard, Instant)>,
    crowded_until: Option<Instant>,
}

impl Queries {
    /// Counts a new task, and returns its query.
    pub(crate) fn add_task(&mut self, request: &pb::ExecuteRequest, owner: &Owner) -> TaskGuard {
        let id = QueryId::of(request, owner);
        let known = self.known.entry(id).or_default();
        let query = known.upgrade().unwrap_or_else(|| Arc::new(Query::new(id, owner.clone())));
        *known = Arc::downgrade(&query);
        self.expected.remove(&id);
        if request.ticket.as_ref().is_some_and(|ticket| ticket.has_begun) {
            query.begin();
        }
        query.add_task()
    }

    /// Keeps the place or the trial of a query for its next task. A task that is too large ends quickly, so without this a whole
    /// crowd could begin before the first query is back with the parts.
    pub(crate) fn expect_task(&mut self, query: &Arc<Query>, now: Instant) {
        self.expected.insert(query.id, (query.add_task(), now + KEPT_FOR));
    }

    pub(crate) fn note_refusal(&mut self, now: Instant) {
        self.crowded_until = Some(now + CROWDED_FOR);
    }

    /// Decides what each query may do next, on queriers that have `slots`.
    pub(crate) fn review(&mut self, slots: u32, now: Instant) {
        self.expected.retain(|_, (_, until)| now < *until);
        self.known.retain(|_, query| query.strong_count() > 0);
        let queries = self.known.values().filter_map(Weak::upgrade);
        let places = PLACES_PER_SLOT * slots as usize;
        if self.known.len() <= places {
            return queries.for_each(|query| query.allow(true, true, true));
        }
        let queries: Vec<_> = queries.collect();
        let census = Census::of(&queries);
        let is_crowded = census.waiting > WAITING_PER_SLOT_MAX * slots as usize
            || self.crowded_until.is_some_and(|until| now < until);
        for query in &queries {
            // Tasks that are preempted, or whose query is refused later, are wasted. In a crowd, most would be.
            let may_preempt = !is_crowded || query.owner.class == Class::Rule || census.is_alone(query);
            // A crowd may consist of small queries. These end soon, whereas large ones use up the trials.
            let may_try = may_preempt || query.is_on_trial() || census.on_trial < slots as usize;
            query.allow(census.has_place_for(&query.owner, places, is_crowded), may_try, may_preempt);
        }
    }
}

/// The use of places by the queries that have tickets.
#[derive(Default)]
struct Census<'a> {
    taken: usize,
    waiting: usize,
    on_trial: usize,
    /// The places of each tenant.
    tenants: BTreeMap<&'a str, usize>,
    /// By tenant and login. Actors do not count, because a client can invent them.
    users: BTreeMap<(&'a str, &'a str), User>,
}

#[derive(Clone, Copy, Default)]
struct User {
    queries: usize,
    places: usize,
    /// Whether a query with a place has a queued task.
    has_backlog: bool,
}

impl<'a> Census<'a> {
    fn of(queries: &'a [Arc<Query>]) -> Self {
        let mut census = Self::default();
        for query in queries.iter().filter(|query| matches!(query.id, QueryId::Ticket(_))) {
            let places = usize::from(query.holds_place());
            census.taken += places;
            census.waiting += usize::from(!query.has_begun());
            census.on_trial += usize::from(query.is_on_trial());
            *census.tenants.entry(&query.owner.tenant).or_default() += places;
            let user = census.users.entry(query.owner.user()).or_default();
            user.queries += 1;
            user.places += places;
            user.has_backlog |= query.holds_place() && query.queued() > 0;
        }
        census
    }

    fn user(&self, owner: &Owner) -> User {
        self.users.get(&owner.user()).copied().unwrap_or_default()
    }

    /// True if its user has no other query.
    fn is_alone(&self, query: &Query) -> bool {
        self.user(&query.owner).queries == usize::from(matches!(query.id, QueryId::Ticket(_)))
    }

    fn has_place_for(&self, owner: &Owner, places: usize, is_crowded: bool) -> bool {
        let user = self.user(owner);
        // A query that begins in a crowd has only half of its time left, too little to share with many large ones.
        if is_crowded && user.places >= BUSY_PLACES_MAX && user.has_backlog {
            return false;
        }
        // Long queries may hold all places for minutes, so the others get their shares beyond the limit.
        let of_tenant = self.tenants.get(&*owner.tenant).copied().unwrap_or(0);
        self.taken < places || user.places == 0 || of_tenant < places / self.tenants.len().max(1)
    }
}
