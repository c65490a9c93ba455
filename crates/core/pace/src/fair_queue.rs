//! A hierarchical fair queue: on each level, the owner that has used least goes first.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

/// Leads fade by at least this fraction of each waiting owner's share. Otherwise a stream of newcomers would keep the
/// others out for ever.
const FADING_DIVISOR: u64 = 8;

/// The order among the items of one path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// By ascending number.
    OldestFirst,
    /// By descending number.
    NewestFirst,
}

/// Numbered items, each under a path of `N` owners, such as a tenant and a user.
///
/// On each level the owner with the least *lead* goes first: what it has used beyond the others. Equal ones go round-robin.
/// Use is free while nobody waits.
#[derive(Debug)]
pub struct FairQueue<K, T, const N: usize> {
    items: BTreeMap<u64, ([K; N], T)>,
    root: Owner<K>,
    lead_max: u64,
    /// Counts arrivals and removals.
    clock: u64,
}

#[derive(Debug)]
struct Owner<K> {
    /// Number of items below it.
    len: usize,
    lead: u64,
    waits_since: u64,
    /// Each has items or a lead.
    children: BTreeMap<K, Owner<K>>,
    /// Only the last level has any.
    numbers: BTreeSet<u64>,
}

impl<K: Ord + Clone, T, const N: usize> FairQueue<K, T, N> {
    /// Creates a queue that remembers leads up to `lead_max`, in the unit of [`FairQueue::charge`].
    pub fn new(lead_max: u64) -> Self {
        Self { items: BTreeMap::new(), root: Owner::new(), lead_max, clock: 0 }
    }

    /// Adds an item under a `number` that is not in the queue.
    pub fn push(&mut self, path: [K; N], number: u64, item: T) {
        self.clock += 1;
        let mut owner = &mut self.root;
        owner.len += 1;
        for name in &path {
            owner = owner.children.entry(name.clone()).or_insert_with(Owner::new);
            if owner.len == 0 {
                owner.waits_since = self.clock;
            }
            owner.len += 1;
        }
        owner.numbers.insert(number);
        self.items.insert(number, (path, item));
    }

    /// Returns the next item among those that are `ready` and whose owners all `may_go`.
    pub fn find(&self, order: Order, may_go: impl Fn(&K) -> bool, ready: impl Fn(&T) -> bool) -> Option<(u64, &T)> {
        let first_ready = |numbers: &BTreeSet<u64>| {
            let is_ready = |number: &u64| ready(&self.items[number].1);
            match order {
                Order::OldestFirst => numbers.iter().copied().find(is_ready),
                Order::NewestFirst => numbers.iter().copied().rfind(is_ready),
            }
        };
        let number = self.root.find(&may_go, &first_ready)?;
        Some((number, &self.items[&number].1))
    }

    /// Returns an item if it is queued.
    pub fn get(&self, number: u64) -> Option<&T> {
        self.items.get(&number).map(|(_, item)| item)
    }

    /// Removes an item if it is queued. Its owners go behind those with the same lead.
    pub fn remove(&mut self, number: u64) -> Option<T> {
        let (path, item) = self.items.remove(&number)?;
        self.clock += 1;
        self.root.remove(&path, number, self.clock);
        Some(item)
    }

    /// Records that the owners of `path` have used an `amount` of the resource.
    pub fn charge(&mut self, path: &[K; N], amount: u64) {
        self.root.charge(path, amount, self.lead_max);
    }

    /// Removes all items.
    pub fn drain(&mut self) -> Vec<T> {
        self.root = Owner::new();
        std::mem::take(&mut self.items).into_values().map(|(_, item)| item).collect()
    }

    /// Number of items whose paths begin with `names`.
    pub fn count(&self, names: &[K]) -> usize {
        names.iter().try_fold(&self.root, |owner, name| owner.children.get(name)).map_or(0, |owner| owner.len)
    }

    /// Number of items.
    pub fn len(&self) -> usize {
        self.items.len()
    }

    /// Returns whether there is no item.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }
}

impl<K: Ord + Clone> Owner<K> {
    fn new() -> Self {
        Self { len: 0, lead: 0, waits_since: 0, children: BTreeMap::new(), numbers: BTreeSet::new() }
    }

    fn find(&self, may_go: &dyn Fn(&K) -> bool, first_ready: &dyn Fn(&BTreeSet<u64>) -> Option<u64>) -> Option<u64> {
        if !self.numbers.is_empty() {
            return first_ready(&self.numbers);
        }
        let mut waiting: Vec<_> = self.children.iter().filter(|(_, child)| child.len > 0).collect();
        waiting.sort_unstable_by_key(|(_, child)| (child.lead, child.waits_since));
        waiting.into_iter().filter(|(name, _)| may_go(name)).find_map(|(_, child)| child.find(may_go, first_ready))
    }

    fn remove(&mut self, path: &[K], number: u64, clock: u64) {
        self.len -= 1;
        self.waits_since = clock;
        let Some((name, rest)) = path.split_first() else {
            self.numbers.remove(&number);
            return;
        };
        let child = self.children.get_mut(name).expect("the number is at this path");
        child.remove(rest, number, clock);
        if child.len == 0 && child.lead == 0 {
            self.children.remove(name);
        }
    }

    fn charge(&mut self, path: &[K], amount: u64, lead_max: u64) {
        let Some((name, rest)) = path.split_first().filter(|_| self.len > 0) else {
            self.children.clear();
            return;
        };
        let child = self.children.entry(name.clone()).or_insert_with(Owner::new);
        child.lead = child.lead.saturating_add(amount).min(lead_max);
        child.charge(rest, amount, lead_max);

        let leads = self.children.values().filter(|child| child.len > 0).map(|child| child.lead);
        let faded = amount.min(lead_max).div_ceil(FADING_DIVISOR * leads.clone().count() as u64);
        let forgiven = leads.min().unwrap_or(0).max(faded);
        self.children.retain(|_, child| {
            child.lead = child.lead.saturating_sub(forgiven);
            child.len > 0 || child.lead > 0
        });
    }
}
