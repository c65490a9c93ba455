//! Input of an import: its scope, its destination and its budgets.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

use skald_catalog::Catalog;
use skald_limits::{ChunkEncoding, LimitsTable};
use skald_logql::Matcher;
use skald_model::{TenantId, TimeRange, Timestamp};
use skald_retention::{Keep, Retention, RetentionRecord, RuleSet, SelectorError};
use skald_runtime::{Clock, MonotonicClock};
use skald_segment::{Codec, TextFilters, WriterOptions};

use crate::{
    error::{ImportError, Result},
    ingesters::Ingesters,
};

/// Scope and mode of an import.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Tenants to import. Empty: all.
    pub tenants: BTreeSet<TenantId>,
    /// Half-open time range to import.
    pub times: TimeRange,
    /// The time from which `times` was computed. Retention is applied as of this time, so a range of the last 30 days
    /// stays within a period of 30 days however long the import takes.
    pub started_at: Timestamp,
    /// Matchers that a stream must satisfy.
    pub selector: Vec<Matcher>,
    /// Days that belong to this process.
    pub share: Share,
    /// Only plan and report. Nothing is written.
    pub dry_run: bool,
    /// Ignore the journal, and compare every chunk with Skald's rows again.
    pub recheck: bool,
    /// Directory for temporary files. They have no names, so a crash leaves none behind.
    pub temp_dir: PathBuf,
    /// Sizes of buffers and objects.
    pub budgets: Budgets,
}

impl Settings {
    /// Settings that import everything.
    pub fn new(temp_dir: PathBuf, started_at: Timestamp) -> Self {
        Self {
            tenants: BTreeSet::new(),
            times: (Timestamp::MIN, Timestamp::MAX),
            started_at,
            selector: Vec::new(),
            share: Share::ALL,
            dry_run: false,
            recheck: false,
            temp_dir,
            budgets: Budgets::default(),
        }
    }

    pub(crate) fn includes(&self, tenant: &str) -> bool {
        self.tenants.is_empty() || self.tenants.contains(tenant)
    }
}

/// One process's share of the days: every `count`-th.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share {
    number: u16,
    count: u16,
}

impl Share {
    /// All days.
    pub const ALL: Self = Self { number: 1, count: 1 };

    /// Share `number` of `count`. `None` unless `number` is in `1..=count`.
    pub fn new(number: u16, count: u16) -> Option<Self> {
        (1..=count).contains(&number).then_some(Self { number, count })
    }

    pub(crate) fn includes(self, day: i64) -> bool {
        day.rem_euclid(self.count.into()) + 1 == i64::from(self.number)
    }
}

/// Sizes that bound an import's memory and disk. Tests shrink them to reach every path with little data.
#[derive(Clone, Copy, Debug)]
pub struct Budgets {
    /// Stored bytes after which an object is committed. It is held in memory, and is the most that a crash wastes.
    pub pack_bytes: u64,
    /// Target for the decoded rows of one slice. A few slices are in the pipeline at a time.
    pub slice_bytes: u64,
    /// Memory of a sort before it spills to disk. Two sorts run at a time.
    pub sort_bytes: usize,
    /// Memory for fetched chunks that await decoding. Further ones wait on disk.
    pub chunk_memory_bytes: u64,
    /// Disk for chunks that span several windows or days. Beyond it, these are fetched once for each.
    pub chunk_disk_bytes: u64,
    /// Uncompressed size up to which a tenant's day becomes one window. It corresponds to the compactors' limit of 2 GB
    /// stored.
    pub day_window_bytes: u64,
}

impl Default for Budgets {
    fn default() -> Self {
        Self {
            pack_bytes: skald_segment::PACK_BYTES,
            slice_bytes: 12 << 20,
            sort_bytes: 32 << 20,
            chunk_memory_bytes: 32 << 20,
            chunk_disk_bytes: 10 << 30,
            day_window_bytes: 16 << 30,
        }
    }
}

/// The Skald cluster that receives the rows.
#[derive(Clone)]
pub struct Destination {
    /// Its catalog.
    pub catalog: Catalog,
    /// Its ingesters. `None`: their flushes are not awaited.
    pub ingesters: Option<Arc<dyn Ingesters>>,
    /// Its tenants' limits, for retention, compression, ingestion rules and the age of pushed rows.
    pub limits: LimitsTable,
    /// Its recent retention settings.
    pub retention_record: RetentionRecord,
    /// `compactor.retention_enabled`.
    pub retention_enabled: bool,
    /// `compactor.field_columns`.
    pub field_columns: bool,
    /// Wall clock, for retention and the names of objects.
    pub clock: Clock,
    /// Clock that counts suspension, for following roots.
    pub monotonic: MonotonicClock,
    /// A random number, different for every process. All names are derived from it.
    pub seed: u128,
}

impl Destination {
    /// The options with which its compactors write packs.
    pub fn writer_options(&self) -> WriterOptions {
        WriterOptions {
            text_filters: TextFilters::Full,
            histogram: true,
            fields: self.field_columns,
            ..WriterOptions::default()
        }
    }

    /// The compression of a tenant's rows.
    pub fn codec(&self, tenant: &TenantId) -> Codec {
        match self.limits.for_tenant(tenant).chunk_encoding {
            ChunkEncoding::Zstd => Codec::default(),
            ChunkEncoding::Lz4 => Codec::Lz4,
            ChunkEncoding::Snappy => Codec::Snappy,
            ChunkEncoding::None => Codec::None,
        }
    }

    /// The retention rules by which its queries hide the rows of a tenant.
    ///
    /// # Errors
    /// If a rule is invalid.
    pub fn configured_retention(&self, tenant: &TenantId) -> Result<Retention> {
        as_written(self.retention_enabled.then_some(&self.limits), tenant)
    }

    /// The retention rules by which the rows of a tenant may be left out.
    ///
    /// # Errors
    /// If a rule is invalid.
    pub fn retention(&self, tenant: &TenantId) -> Result<Retention> {
        if !self.retention_enabled {
            return Ok(Retention::forever());
        }
        let configured = RuleSet::of(self.limits.for_tenant(tenant));
        self.retention_record
            .of(tenant)
            .for_removal(&configured, Keep::Forever)
            .map_err(|error| invalid(tenant, &error))
    }
}

/// Compiles a tenant's rules in `limits`. Without limits, everything is kept.
pub(crate) fn as_written(limits: Option<&LimitsTable>, tenant: &TenantId) -> Result<Retention> {
    let Some(table) = limits else { return Ok(Retention::forever()) };
    Retention::new(table.for_tenant(tenant)).map_err(|error| invalid(tenant, &error))
}

fn invalid(tenant: &TenantId, error: &SelectorError) -> ImportError {
    ImportError::Retention(format!("{tenant}: {error}"))
}
