//! The counts of all tenants on one day.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    sync::Arc,
};

use skald_model::TenantId;

use crate::{
    account::{Account, Hours, Subject},
    refusal::{TENANTS_MAX, Unit},
};

/// A table of usage takes at most one part in this many of a process's memory, and at most this many bytes.
const MEMORY_PART: u64 = 32;
const MEMORY_BYTES_MAX: u64 = 64 << 20;

/// What a table counts. The kinds share no budget and no object, so that a flood of refusals cannot coarsen usage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Kind {
    /// Bytes received by stream, and bytes read by selector.
    #[default]
    Usage,
    /// Refused and dropped lines by stream and reason.
    Refusals,
}

impl Kind {
    /// The size to which a process with `memory_limit` bytes [shrinks](Table::shrink_to) a table of this kind.
    pub fn table_bytes_max(self, memory_limit: u64) -> usize {
        self.part_of((memory_limit / MEMORY_PART).min(MEMORY_BYTES_MAX))
    }

    /// The budget of this kind, if usage has `bytes`.
    pub(crate) fn part_of(self, bytes: u64) -> usize {
        match self {
            Self::Usage => bytes as usize,
            Self::Refusals => bytes as usize / 2,
        }
    }
}

/// The counts of one [`Kind`] for each tenant and hour of a day.
#[derive(Debug, Default)]
pub struct Table {
    pub(crate) kind: Kind,
    pub(crate) accounts: BTreeMap<TenantId, Account>,
    /// The refusals that are counted by reason alone.
    pub(crate) without_tenant: Account,
    /// The size of `accounts`.
    memory_bytes: usize,
}

impl Table {
    /// An empty table.
    pub fn of(kind: Kind) -> Self {
        Self { kind, ..Self::default() }
    }

    /// [`Kind::table_bytes_max`] of usage.
    pub fn bytes_max(memory_limit: u64) -> usize {
        Kind::Usage.table_bytes_max(memory_limit)
    }

    /// Estimated size in memory; 0 if the table is empty.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes + self.without_tenant.memory_bytes
    }

    pub(crate) fn add(&mut self, tenant: &TenantId, subject: Subject, hours: &Hours) {
        let account = self.accounts.entry(tenant.clone()).or_default();
        self.memory_bytes -= account.memory_bytes;
        account.add(subject, hours);
        self.memory_bytes += account.memory_bytes;
    }

    pub(crate) fn remove(&mut self, tenant: &TenantId) -> Option<Account> {
        self.accounts.remove(tenant).inspect(|account| self.memory_bytes -= account.memory_bytes)
    }

    /// Gives up detail until the table fits into `bytes_max`, always that of the tenant with the largest account. A table
    /// of refusals also gives up tenants, if there are too many.
    pub fn shrink_to(&mut self, bytes_max: usize) {
        self.merge_tenants_while(|table| table.accounts.len() > TENANTS_MAX);
        self.coarsen(bytes_max.saturating_sub(self.without_tenant.memory_bytes));
        self.merge_tenants_while(|table| table.memory_bytes() > bytes_max);
    }

    /// Counts the tenants with the fewest refusals by reason alone.
    fn merge_tenants_while(&mut self, is_too_large: impl Fn(&Self) -> bool) {
        if self.kind == Kind::Usage || !is_too_large(self) {
            return;
        }
        let refused = |account: &Account| {
            let rows = account.rows.iter().filter(|(subject, _)| !matches!(subject, Subject::Refused(_, Unit::Bytes)));
            rows.flat_map(|(_, hours)| hours).copied().fold(0, u64::saturating_add)
        };
        let mut smallest: BinaryHeap<_> =
            self.accounts.iter().map(|(tenant, account)| Reverse((refused(account), tenant.clone()))).collect();
        while is_too_large(self)
            && let Some(Reverse((_, tenant))) = smallest.pop()
        {
            for (subject, hours) in self.remove(&tenant).unwrap_or_default().rows {
                if let Subject::Refused(refusal, unit) = subject {
                    self.without_tenant.add(Subject::Refused(Arc::new(refusal.reason_alone()), unit), &hours);
                }
            }
        }
    }

    fn coarsen(&mut self, bytes_max: usize) {
        if self.memory_bytes <= bytes_max {
            return;
        }
        let mut accounts: Vec<&mut Account> = self.accounts.values_mut().collect();
        let mut largest: BinaryHeap<_> = accounts.iter().map(|account| account.memory_bytes).zip(0usize..).collect();
        while self.memory_bytes > bytes_max
            && let Some((before, index)) = largest.pop()
        {
            let account = &mut accounts[index];
            if account.coarsen() {
                largest.push((account.memory_bytes, index));
            }
            self.memory_bytes = self.memory_bytes - before + account.memory_bytes;
        }
    }

    /// Adds the counts of `other`, moved `hours_later` within the day.
    pub fn merge(&mut self, other: Self, hours_later: usize) {
        for (tenant, account) in other.accounts {
            for (subject, mut hours) in account.rows {
                hours.rotate_right(hours_later);
                self.add(&tenant, subject, &hours);
            }
        }
        for (subject, mut hours) in other.without_tenant.rows {
            hours.rotate_right(hours_later);
            self.without_tenant.add(subject, &hours);
        }
    }
}
