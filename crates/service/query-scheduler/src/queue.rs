//! The queued tasks. The queue is fair to tenants by the CPU time that they have used, and to the actors within each.

use std::{sync::Arc, time::Duration};

use skald_pace::{Class, FairQueue, Order};
use skald_wire::{RpcError, pb};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The lead in time that the queue remembers.
const LEAD_MAX: Duration = Duration::from_mins(1);

/// The owner of a task.
#[derive(Clone, Debug)]
pub(crate) struct Owner {
    /// Rules and other queries have separate limits, in the queue and at queriers.
    pub(crate) class: Class,
    pub(crate) tenant: Arc<str>,
    /// The user and three levels of actors. Missing names are empty.
    actors: [Arc<str>; 4],
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Level {
    Class(Class),
    Tenant(Class, Arc<str>),
    Actor(Arc<str>),
}

impl Owner {
    pub(crate) fn of(request: &pb::ExecuteRequest) -> Self {
        let class = if request.is_rule { Class::Rule } else { Class::Query };
        let actor = |level: usize| request.actors.get(level).map_or_else(Arc::default, |name| name.as_str().into());
        Self { class, tenant: request.tenant.as_str().into(), actors: std::array::from_fn(actor) }
    }

    /// Hashes of the user and of the tenant. Actors do not count, because a client can invent them.
    pub(crate) fn hashes(&self) -> [u64; 2] {
        let tenant = xxh3_64(self.tenant.as_bytes());
        [xxh3_64_with_seed(self.actors[0].as_bytes(), tenant), tenant]
    }

    fn path(&self) -> [Level; 6] {
        let [user, first, second, third] = self.actors.clone().map(Level::Actor);
        [Level::Class(self.class), Level::Tenant(self.class, self.tenant.clone()), user, first, second, third]
    }
}

/// Queue of the tasks of all tenants. Task numbers ascend in order of arrival, so a requeued task regains its position.
#[derive(Debug)]
pub(crate) struct TaskQueue<T> {
    tasks: FairQueue<Level, T, 6>,
    tasks_per_tenant_max: usize,
}

impl<T> TaskQueue<T> {
    /// Creates an empty queue that allows `tasks_per_tenant_max` tasks per tenant, and as many for its rules.
    pub(crate) fn new(tasks_per_tenant_max: usize) -> Self {
        Self { tasks: FairQueue::new(LEAD_MAX.as_micros() as u64), tasks_per_tenant_max }
    }

    /// Checks that a new task may be added for `owner`.
    ///
    /// # Errors
    /// When the tenant's queue is full. One actor must not lock the others out, so those who hold less than half of the
    /// limit may fill the queue to twice the limit.
    pub(crate) fn check_limit(&self, owner: &Owner) -> Result<(), RpcError> {
        let max = self.tasks_per_tenant_max;
        let queued = self.count(owner.class, &owner.tenant);
        if queued >= max && (queued / 2 >= max || 2 * self.tasks.count(&owner.path()) >= max) {
            let cause = format!("{max} parts of the tenant's queries wait already, which is the limit");
            return Err(RpcError::Exhausted(format!("too many outstanding requests: {cause}")));
        }
        Ok(())
    }

    /// Adds a task, whatever the limit.
    pub(crate) fn push(&mut self, owner: &Owner, number: u64, task: T) {
        self.tasks.push(owner.path(), number, task);
    }

    /// Returns the next task that is `ready`. `has_capacity` is asked for a class, and then for each tenant in it.
    pub(crate) fn find(
        &self,
        order: Order,
        has_capacity: impl Fn(Class, Option<&str>) -> bool,
        ready: impl Fn(&T) -> bool,
    ) -> Option<(u64, &T)> {
        let may_go = |level: &Level| match level {
            Level::Class(class) => has_capacity(*class, None),
            Level::Tenant(class, tenant) => has_capacity(*class, Some(tenant)),
            Level::Actor(_) => true,
        };
        self.tasks.find(order, may_go, ready)
    }

    /// Records that a task has used this CPU `time`.
    pub(crate) fn charge(&mut self, owner: &Owner, time: Duration) {
        self.tasks.charge(&owner.path(), time.as_micros() as u64);
    }

    /// Returns the task with this number, if it is queued.
    pub(crate) fn get(&self, number: u64) -> Option<&T> {
        self.tasks.get(number)
    }

    /// Removes the task with this number, if it is queued.
    pub(crate) fn remove(&mut self, number: u64) -> Option<T> {
        self.tasks.remove(number)
    }

    /// Removes all tasks.
    pub(crate) fn clear(&mut self) {
        self.tasks.drain();
    }

    /// Number of queued tasks of `tenant`.
    pub(crate) fn len_of(&self, tenant: &str) -> usize {
        self.count(Class::Rule, tenant) + self.count(Class::Query, tenant)
    }

    fn count(&self, class: Class, tenant: &str) -> usize {
        self.tasks.count(&[Level::Class(class), Level::Tenant(class, tenant.into())])
    }

    /// Number of queued tasks.
    pub(crate) fn len(&self) -> usize {
        self.tasks.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenants_and_actors_are_queued_fairly_within_their_limits() {
        // The limit, the tenant and actors of the tasks 0, 1 and so on, and the order in which those admitted come out.
        let cases: [(usize, &str, &[u64]); 8] = [
            (9, "t t t u v u", &[0, 3, 4, 1, 5, 2]),
            (9, "t|a t|a t|a t|b t|b", &[0, 3, 1, 4, 2]),
            (9, "t|a|x t|a|y t|a|z t|b t|b", &[0, 3, 1, 4, 2]),
            (9, "t|a|x t|a|x t|a t|a|y", &[0, 2, 3, 1]),
            (4, "t|a t|a t|a t|a t|a t|b t|b t|b", &[0, 5, 1, 6, 2, 3]),
            (2, "t|a t|b t|c t|d t|e", &[0, 1, 2, 3]),
            (2, "t t t u", &[0, 3, 1]),
            (1, "t|a t|b t|c t|rule", &[0, 3, 1]),
        ];
        for (limit, paths, expect) in cases {
            let mut queue = TaskQueue::new(limit);
            for (number, names) in (0..).zip(paths.split(' ')) {
                let mut actors: Vec<_> = names.split('|').map(str::to_owned).collect();
                let (tenant, is_rule) = (actors.remove(0), names.ends_with("rule"));
                let owner = Owner::of(&pb::ExecuteRequest { tenant, actors, is_rule, ..Default::default() });
                if queue.check_limit(&owner).is_ok() {
                    queue.push(&owner, number, number);
                }
            }
            let pop = || queue.remove(queue.find(Order::OldestFirst, |_, _| true, |_| true)?.0);
            assert_eq!(std::iter::from_fn(pop).collect::<Vec<_>>(), expect, "{paths}");
        }
    }
}
