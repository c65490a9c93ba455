//! `bucket repair`: shows how a damaged bucket would be repaired, and does it with `--apply`.

use std::sync::Arc;

use anyhow::Context;
use serde_json::json;
use skald_catalog::{Action, Catalog, Repair, SHARD_ZERO, Step};
use skald_runtime::Clock;

use super::{
    examine::{Findings, examine},
    text::{finding, repair_command},
};
use crate::{bucket, cli::RepairArgs, printout::Printout, session::Session};

/// Runs `bucket repair`.
///
/// # Errors
/// If the bucket fails, a step cannot be applied, or writing to stdout fails.
pub(crate) async fn repair(session: &Session, args: &RepairArgs) -> anyhow::Result<()> {
    let config = bucket::config(&args.check.bucket)?;
    let catalog = Catalog::new(bucket::open_storage(&config.storage_config)?, SHARD_ZERO);
    let repair = Repair {
        catalog,
        clock: Clock::system(),
        ids: Arc::new(rand::random),
        spare_replicas: config.common.replication_factor as usize / 2,
        field_columns: config.compactor.field_columns,
    };
    let Findings { mut audit, damaged, .. } = examine(session, &repair.catalog, args.check.quick).await?;
    audit.losses.extend(damaged);
    let steps = repair.plan(&audit).await?;
    let given_up = steps.iter().flat_map(Step::given_up).map(|extent| extent.rows).sum::<Option<u64>>();
    let record = |is_applied: bool| {
        [json!({"kind": "summary", "steps": steps.len(), "lines_given_up": given_up, "applied": is_applied})]
    };
    if steps.is_empty() {
        return session.print(record(false), "there is nothing to repair\n");
    }
    let (plan, summary) = (Printout::from_iter(steps.iter().map(|step| describe(session, step))), summary(given_up));
    if !args.apply {
        plan.print()?;
        let command = repair_command(&args.check.bucket);
        return session
            .print(record(false), format!("{summary}; nothing was changed. To apply it: {command} --apply\n"));
    }
    // A closed pipe must not pass for a finished repair.
    plan.write().context("nothing was changed")?;
    for step in &steps {
        repair.apply(step).await.with_context(|| format!("the repair stopped at {}, and can be repeated", step.key))?;
    }
    let mut text = format!("{summary}; it is applied\n");
    if steps.iter().any(|step| matches!(step.action, Action::Refer(_) | Action::Requeue(_))) {
        text += "a compactor does the rest; to wait for it: skaldctl bucket compact --wait\n";
    }
    session.print(record(true), text)
}

fn describe(session: &Session, step: &Step) -> Printout {
    let (verb, detail) = match &step.action {
        Action::Rebuild => ("rebuild", "from the directories of the objects".to_owned()),
        Action::Fix(flaw) if !flaw.has_copy() => ("remove", "it has no copy, and no lines depend on it".to_owned()),
        Action::Fix(_) | Action::FixLedger => ("rewrite", "its content is known".to_owned()),
        Action::Note(_) => ("record", "no reader needs it".to_owned()),
        Action::Forget(_) => {
            ("forget", "these delete requests no longer apply, unless a backup returns them".to_owned())
        }
        Action::Refer(_) => ("heal", "its lines have copies, from which a compactor heals it".to_owned()),
        Action::Salvage(_) if step.given_up().is_empty() => ("rewrite", "all its lines can be read".to_owned()),
        Action::Salvage(_) => ("give up", "these lines cannot be read; its other lines are kept".to_owned()),
        Action::GiveUp(_) => ("give up", "these lines cannot be read; copies in other objects are kept".to_owned()),
        Action::Requeue(objects) => ("requeue", format!("{} unread objects move into a new log", objects.len())),
    };
    finding(session, verb, &step.key, detail, step.given_up())
}

fn summary(given_up: Option<u64>) -> String {
    match given_up {
        Some(0) => "the plan gives up no lines".to_owned(),
        Some(rows) => format!("the plan gives up {rows} lines"),
        None => "the plan gives up an unknown number of lines".to_owned(),
    }
}
