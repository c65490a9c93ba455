//! The workloads, with their usual sizes, limits and server settings.

use std::{fmt::Write, fs, path::Path};

use anyhow::{Context, Result};
use clap::ValueEnum;

/// A dimension in which usage grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Workload {
    Streams,
    Tenants,
    Entries,
    LineKilobytes,
    MetadataNames,
    RefusedLabels,
    RefusedEntries,
    Alternatives,
    Hours,
    Panels,
    Tails,
    ListedStreams,
    RetentionRules,
    Overrides,
    RuleGroups,
}

/// Rounds at the smallest size, enough to lift the cost above the clock's resolution.
const ROUNDS_MAX: u64 = 100;

impl Workload {
    /// All workloads, in report order.
    pub(super) const ALL: [Self; 15] = [
        Self::Streams,
        Self::Tenants,
        Self::Entries,
        Self::LineKilobytes,
        Self::MetadataNames,
        Self::RefusedLabels,
        Self::RefusedEntries,
        Self::Alternatives,
        Self::Hours,
        Self::Panels,
        Self::Tails,
        Self::ListedStreams,
        Self::RetentionRules,
        Self::Overrides,
        Self::RuleGroups,
    ];

    /// Name in the report.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Streams => "streams, pushed",
            Self::Tenants => "tenants, pushing",
            Self::Entries => "entries in one push",
            Self::LineKilobytes => "kilobytes in each of 200 lines",
            Self::MetadataNames => "metadata names in one stream",
            Self::RefusedLabels => "labels of one refused stream",
            Self::RefusedEntries => "refused entries in one push",
            Self::Alternatives => "alternatives in a line filter",
            Self::Hours => "hours of a query",
            Self::Panels => "queries at once",
            Self::Tails => "tails that nobody reads",
            Self::ListedStreams => "streams, their labels listed",
            Self::RetentionRules => "retention rules, labels listed",
            Self::Overrides => "tenants in the overrides file",
            Self::RuleGroups => "rule groups",
        }
    }

    /// Typical number of items.
    pub(super) const fn usual(self) -> u64 {
        match self {
            Self::LineKilobytes | Self::Hours | Self::Panels => 1,
            Self::Tails | Self::RetentionRules | Self::RefusedLabels => 10,
            Self::Tenants | Self::RuleGroups => 20,
            Self::Overrides => 50,
            Self::Alternatives | Self::MetadataNames => 100,
            Self::Streams | Self::ListedStreams | Self::Entries | Self::RefusedEntries => 1000,
        }
    }

    /// The setting that limits the number of items, with its default.
    pub(super) fn limit(self) -> &'static str {
        match self {
            Self::Streams | Self::ListedStreams => "max_global_streams_per_user 5000",
            Self::Tenants | Self::Overrides => "none",
            Self::Entries | Self::RefusedEntries => "distributor.max_recv_msg_size 100MB",
            Self::LineKilobytes => "max_line_size 1MB",
            Self::MetadataNames => "max_structured_metadata_entries_count 128, of one entry",
            Self::RefusedLabels => "max_label_names_per_series 15",
            Self::Alternatives => "max_query_memory 512MB",
            Self::Hours => "max_query_length 721h",
            Self::Panels => "querier.max_concurrent 4, others wait",
            Self::Tails => "max_concurrent_tail_requests 10",
            Self::RetentionRules => "none",
            Self::RuleGroups => "ruler_max_rule_groups_per_tenant 0",
        }
    }

    /// Number of rounds for `number` items. Workloads that leave no state behind are repeated for precision.
    pub(super) fn rounds(self, number: u64) -> u64 {
        match self {
            Self::RefusedLabels
            | Self::RefusedEntries
            | Self::Alternatives
            | Self::Hours
            | Self::Panels
            | Self::ListedStreams
            | Self::RetentionRules => (ROUNDS_MAX * self.usual() / number).max(3),
            _ => 1,
        }
    }

    /// Returns whether the items are part of the configuration, which the server reads at startup.
    pub(super) fn is_read_at_start(self) -> bool {
        self == Self::Overrides
    }

    /// Server settings for `number` items. Any files are written to `folder`.
    pub(super) fn settings(self, number: u64, folder: &Path) -> Result<Vec<(&'static str, String)>> {
        let mut settings = vec![("limits_config.max_concurrent_tail_requests", "0".to_owned())];
        match self {
            Self::Tenants => settings.push(("auth_enabled", "true".to_owned())),
            Self::Overrides => {
                let mut text = "overrides:\n".to_owned();
                for tenant in 0..number {
                    write!(text, "  tenant-{tenant}:\n    ingestion_rate_mb: 8\n    max_query_series: 600\n")?;
                }
                settings.push(("runtime_config.file", write_overrides(folder, &text)?));
            }
            Self::RetentionRules => {
                let mut text = "overrides:\n  fake:\n    retention_stream:\n".to_owned();
                for rule in 0..number {
                    writeln!(text, "      - {{selector: '{{app=\"app-{rule}\"}}', priority: {rule}, period: 720h}}")?;
                }
                settings.push(("runtime_config.file", write_overrides(folder, &text)?));
                settings.push(("compactor.retention_enabled", "true".to_owned()));
            }
            _ => {}
        }
        Ok(settings)
    }
}

fn write_overrides(folder: &Path, text: &str) -> Result<String> {
    let path = folder.join("overrides.yaml");
    fs::write(&path, text).with_context(|| path.display().to_string())?;
    Ok(path.display().to_string())
}
