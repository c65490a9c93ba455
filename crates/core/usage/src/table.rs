//! The counts of all tenants on one day.

use std::collections::{BTreeMap, BinaryHeap};

use skald_model::TenantId;

use crate::account::{Account, Hours, Subject};

/// A table takes at most one part in this many of a process's memory, and at most this many bytes.
const MEMORY_PART: u64 = 32;
const MEMORY_BYTES_MAX: u64 = 64 << 20;

/// Bytes received by stream and bytes read by selector, for each tenant and hour of a day.
#[derive(Debug, Default)]
pub struct Table {
    pub(crate) accounts: BTreeMap<TenantId, Account>,
    memory_bytes: usize,
}

impl Table {
    /// The size to which a process with `memory_limit` bytes [shrinks](Table::shrink_to) a table.
    pub fn bytes_max(memory_limit: u64) -> usize {
        (memory_limit / MEMORY_PART).min(MEMORY_BYTES_MAX) as usize
    }

    /// Estimated size in memory; 0 if the table is empty.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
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

    /// Gives up detail until the table fits into `bytes_max`, always that of the tenant with the largest account.
    pub fn shrink_to(&mut self, bytes_max: usize) {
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
    }
}
