//! `try-rules`: runs ingestion rules on sample lines, with the distributor's own code.

use std::{collections::BTreeMap, fs};

use anyhow::{Context, anyhow, ensure};
use serde_json::json;
use skald_config::{Config, Program, overrides};
use skald_distributor::{Trial, TrialOutcome};
use skald_files::{Chunk, read_lines, without_ending};
use skald_http_formats::push::DocumentMapping;
use skald_limits::Limits;
use skald_model::{Labels, TenantId, Timestamp};

use crate::{cli::TryRulesArgs, notes, session::Session, values::Mode};

/// The tenant of a server with `auth_enabled: false`.
const DEFAULT_TENANT: &str = "fake";

/// Prints each sample after the rules of `tenant`, then names the rules that had no effect.
///
/// # Errors
/// If the configuration is invalid or has no rules, or a sample cannot be read.
pub(crate) fn run(session: &Session, tenant: Option<&str>, args: &TryRulesArgs) -> anyhow::Result<()> {
    let file = args.config_file.as_ref().map(|file| format!("-config.file={file}"));
    let flags = file.into_iter().chain(args.expand_env.then(|| "-config.expand-env".to_owned()));
    let loaded = Config::load(Program::Tool, flags).inspect_err(|error| notes::warn(&error.warnings))?;
    notes::warn(&loaded.warnings);
    let tenant = tenant.unwrap_or(DEFAULT_TENANT);
    let limits = tenant_limits(&loaded.config, tenant, args)?;
    let mut idle: Vec<String> = limits.ingestion_rules.iter().map(|rule| rule.name.clone()).collect();
    ensure!(!idle.is_empty(), "the tenant '{tenant}' has no ingestion_rules; --org-id names another");

    let trial = Trial::new(limits).map_err(anyhow::Error::msg)?;
    let mapping = DocumentMapping::new(loaded.config.distributor.elasticsearch_labels);
    let metadata = args.metadata.clone().unwrap_or_else(Labels::empty);
    each_line(session, args, |number, line| {
        let now = Timestamp(session.now + number);
        let outcome = match args.documents {
            true if line.is_empty() => return Ok(()),
            true => trial.document(line, &args.labels, &mapping, now),
            false => trial.line(line, &args.labels, &metadata, now),
        };
        let outcome = outcome.map_err(|error| anyhow!("line {number}: {error}"))?;
        idle.retain(|name| !outcome.rules.contains(name));
        session.print([record(&outcome)], describe(session.mode, number, &outcome))
    })?;
    if !idle.is_empty() {
        session.notes.print(&format!("rules without effect on these lines: {}", idle.join(", ")));
    }
    Ok(())
}

fn tenant_limits(config: &Config, tenant: &str, args: &TryRulesArgs) -> anyhow::Result<Limits> {
    let file = args.overrides.as_ref().unwrap_or(&config.runtime_config.file);
    if file.as_os_str().is_empty() {
        return Ok(config.limits_config.clone());
    }
    let name = file.display().to_string();
    let text = fs::read_to_string(file).with_context(|| format!("cannot read {name}, see --overrides"))?;
    // Overrides alone are meant for a server with tenants.
    let config = Config { auth_enabled: config.auth_enabled || args.config_file.is_none(), ..config.clone() };
    let (table, warnings) = overrides::parse(&name, &text, &config)?;
    notes::warn(&warnings);
    Ok(Limits::clone(table.for_tenant(&TenantId::new(tenant).context("--org-id")?)))
}

fn each_line(
    session: &Session,
    args: &TryRulesArgs,
    mut each: impl FnMut(i64, &[u8]) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut numbers = 1..;
    let mut each_of =
        |lines: Chunk| lines.iter().zip(&mut numbers).try_for_each(|(line, number)| each(number, without_ending(line)));
    args.files.iter().try_for_each(|file| read_lines(file, |text| session.notes.print(text), &mut each_of))
}

fn record(TrialOutcome { rules, row }: &TrialOutcome) -> serde_json::Value {
    let Some(row) = row else { return json!({"rules": rules, "dropped": true}) };
    let labels: BTreeMap<_, _> = row.labels.iter().collect();
    let metadata: BTreeMap<_, _> = row.metadata.iter().collect();
    json!({"rules": rules, "labels": labels, "line": row.line, "metadata": metadata})
}

fn describe(mode: Mode, number: i64, TrialOutcome { rules, row }: &TrialOutcome) -> String {
    match (mode, row) {
        (Mode::Raw, None) => String::new(),
        (Mode::Raw, Some(row)) => format!("{}\n", row.line),
        (_, None) => format!("{number}: dropped by {}\n", rules.last().map_or("", String::as_str)),
        (_, Some(row)) => {
            let effect =
                if rules.is_empty() { "unchanged".to_owned() } else { format!("changed by {}", rules.join(", ")) };
            let metadata =
                if row.metadata.is_empty() { String::new() } else { format!("  metadata {}\n", row.metadata) };
            format!("{number}: {effect}\n  {} {}\n{metadata}", row.labels, row.line)
        }
    }
}
