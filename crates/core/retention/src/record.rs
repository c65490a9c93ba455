//! The retention record: the histories of all tenants and of the disk, which compactors keep in the bucket.

mod codec;

use std::collections::{BTreeMap, BTreeSet};

use skald_limits::LimitsTable;
use skald_model::{TenantId, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::{History, Moment, RuleSet};

/// The owner of a history.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Subject {
    /// The tenants without a history of their own.
    Defaults,
    /// One tenant.
    Tenant(TenantId),
    /// `compactor.retention_disk_percent`
    Disk,
}

/// The retention settings of a process. The default keeps everything, as while retention is off.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configured {
    defaults: RuleSet,
    /// The tenants with other settings.
    tenants: BTreeMap<TenantId, RuleSet>,
    disk: RuleSet,
}

impl Configured {
    /// The settings of a process with retention enabled.
    pub fn new(limits: &LimitsTable, disk_percent: u32) -> Self {
        let defaults = RuleSet::of(limits.defaults());
        let tenants = limits.tenants().map(|(tenant, limits)| (tenant.clone(), RuleSet::of(limits)));
        let tenants = tenants.filter(|(_, rules)| *rules != defaults).collect();
        Self { defaults, tenants, disk: RuleSet { size: disk_percent.into(), ..RuleSet::default() } }
    }
}

/// The recent rule sets of a cluster. The default stands for a missing record, and keeps everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RetentionRecord {
    defaults: History,
    /// The tenants with another history.
    tenants: BTreeMap<TenantId, History>,
    disk: History,
}

impl RetentionRecord {
    /// The record of a cluster that has had these settings for longer than the delay.
    pub fn settled(configured: &Configured) -> Self {
        let history = |rules: &RuleSet| History::settled(rules.clone());
        let tenants = configured.tenants.iter().map(|(tenant, rules)| (tenant.clone(), history(rules))).collect();
        Self { defaults: history(&configured.defaults), tenants, disk: history(&configured.disk) }
    }

    /// Notes that `configured` is set `now`, and forgets the rule sets whose delay is over.
    pub fn observe(&mut self, configured: &Configured, now: Moment) {
        for tenant in configured.tenants.keys() {
            self.tenants.entry(tenant.clone()).or_insert_with(|| self.defaults.clone());
        }
        self.defaults.observe(&configured.defaults, now);
        self.disk.observe(&configured.disk, now);
        self.tenants.retain(|tenant, history| {
            history.observe(configured.tenants.get(tenant).unwrap_or(&configured.defaults), now);
            *history != self.defaults
        });
    }

    /// The history of `tenant`.
    pub fn of(&self, tenant: &TenantId) -> &History {
        self.tenants.get(tenant).unwrap_or(&self.defaults)
    }

    /// The history of `compactor.retention_disk_percent`.
    pub fn disk(&self) -> &History {
        &self.disk
    }

    /// The owner of the history of `tenant`.
    pub fn subject_of(&self, tenant: &TenantId) -> Subject {
        if self.tenants.contains_key(tenant) { Subject::Tenant(tenant.clone()) } else { Subject::Defaults }
    }

    /// The trusted time at which the next delay ends. `None` if no change is pending.
    pub fn next_end(&self) -> Option<Timestamp> {
        let histories = self.tenants.values().chain([&self.defaults, &self.disk]);
        histories.flat_map(History::replaced).map(|replaced| replaced.until).min()
    }

    /// The name of the change to the current settings of `subject`, such as `3f9a0c11d2e4`.
    ///
    /// It depends on nothing but those settings. So compactors agree on it although a full bucket takes no record, and
    /// it does not name a mistake that is made after the operator has read it.
    pub fn change_id(&self, subject: &Subject) -> String {
        let (name, history) = match subject {
            // No tenant has a name with `|`.
            Subject::Defaults => ("|defaults", &self.defaults),
            Subject::Disk => ("|disk", &self.disk),
            Subject::Tenant(tenant) => (tenant.as_str(), self.of(tenant)),
        };
        let mut bytes = format!("{name}|").into_bytes();
        history.current().inspect(|rules| codec::put_rules(&mut bytes, rules));
        format!("{:012x}", xxh3_64(&bytes) >> 16)
    }

    /// Returns the subjects whose current settings the `ids` name, among the defaults, the disk and `tenants`.
    ///
    /// # Errors
    /// The first ID that names none.
    pub fn find<'a>(&self, ids: &'a [String], tenants: BTreeSet<TenantId>) -> Result<Vec<Subject>, &'a str> {
        let subjects = tenants.into_iter().map(Subject::Tenant).chain([Subject::Defaults, Subject::Disk]);
        let by_id: BTreeMap<String, Subject> = subjects.map(|subject| (self.change_id(&subject), subject)).collect();
        ids.iter().map(|id| by_id.get(id).cloned().ok_or(id.as_str())).collect()
    }

    /// Ends the delay of the current settings of `subject`.
    pub fn apply(&mut self, subject: &Subject) {
        let history = match subject {
            Subject::Defaults => &mut self.defaults,
            Subject::Disk => &mut self.disk,
            Subject::Tenant(tenant) => self.tenants.entry(tenant.clone()).or_insert_with(|| self.defaults.clone()),
        };
        history.replaced.clear();
    }
}
