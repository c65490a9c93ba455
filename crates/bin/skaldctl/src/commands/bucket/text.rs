//! Texts that the commands of `bucket` share.

use std::{io::Write as _, path::Path};

use skald_catalog::{Extent, LossRecord, LossSubject};

use crate::{cli::BucketArgs, error::mark_closed_output, session::Session, terminal, time::rfc3339_millis};

/// One indented line for each extent.
pub(super) fn extent_lines(extents: &[Extent]) -> String {
    let lines = extents.iter().map(|extent| match extent.rows {
        Some(rows) => format!("{:15}{rows} lines of {extent}\n", ""),
        None => format!("{:15}lines of {extent}\n", ""),
    });
    lines.collect()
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
    let text = path.display().to_string();
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// Describes a loss record, with a line for each of its extents.
pub(super) fn loss_lines(record: &LossRecord, session: &Session) -> String {
    let at = rfc3339_millis(record.found_at.as_nanos(), &session.zone);
    let state = if record.is_dismissed { "dismissed" } else { record.state.name() };
    let kind = if matches!(record.subject, LossSubject::Gap { .. }) { "gap of " } else { "" };
    format!("{state:<13}{kind}{}: {}; found at {at}\n{}", record.subject, record.cause, extent_lines(&record.extents))
}

pub(super) fn print(text: &str) -> anyhow::Result<()> {
    Ok(terminal::stdout().write_all(text.as_bytes()).map_err(mark_closed_output)?)
}
