//! Output that the commands of `bucket` share.

use std::{fmt::Display, path::Path};

use serde_json::json;
use skald_catalog::{Extent, LossRecord, LossSubject};
use skald_model::{TenantId, Timestamp};

use crate::{
    cli::BucketArgs,
    printout::Printout,
    session::Session,
    shell,
    time::{rfc3339_millis, rfc3339_nanos},
};

/// A line about the object `key`, and an indented one for each extent. `kind` is a word for its state, or for a repair.
pub(super) fn finding(
    session: &Session,
    kind: &str,
    key: impl Display,
    detail: impl Display,
    extents: &[Extent],
) -> Printout {
    let lines = extents.iter().map(|extent| match extent.rows {
        Some(rows) => format!("{:15}{rows} lines of {extent}\n", ""),
        None => format!("{:15}lines of {extent}\n", ""),
    });
    let text = format!("{kind:<13}{key}: {detail}\n{}", lines.collect::<String>());
    let extents = Vec::from_iter(extents.iter().map(|extent| {
        let is_known = |time: &Timestamp| ![Timestamp::MIN, Timestamp::MAX].contains(time);
        let [from, to] = [extent.from, extent.through]
            .map(|time| is_known(&time).then(|| rfc3339_nanos(time.as_nanos(), &session.zone)));
        json!({"tenant": extent.tenant.as_ref().map(TenantId::as_str), "from": from, "to": to, "lines": extent.rows})
    }));
    let record = json!({"kind": kind, "key": key.to_string(), "detail": detail.to_string(), "extents": extents});
    Printout::new(session.mode, [record], text)
}

/// The shell command that plans the repair of this bucket.
pub(super) fn repair_command(bucket: &BucketArgs) -> String {
    let mut words = vec!["skaldctl bucket repair".to_owned()];
    words.extend(bucket.config_file.as_deref().map(|file| format!("--config.file {}", quoted(file))));
    words.extend(bucket.expand_env.then(|| "--config.expand-env".to_owned()));
    words.extend(bucket.folder.as_deref().map(|folder| format!("--folder {}", quoted(folder))));
    words.join(" ")
}

fn quoted(path: &Path) -> String {
    shell::quoted(&path.display().to_string())
}

/// Describes a loss record, with a line for each of its extents.
pub(super) fn loss_lines(record: &LossRecord, session: &Session) -> Printout {
    let at = rfc3339_millis(record.found_at.as_nanos(), &session.zone);
    let state = if record.is_dismissed { "dismissed" } else { record.state.name() };
    let kind = if matches!(record.subject, LossSubject::Gap { .. }) { "gap of " } else { "" };
    finding(
        session,
        state,
        format!("{kind}{}", record.subject),
        format!("{}; found at {at}", record.cause),
        &record.extents,
    )
}
