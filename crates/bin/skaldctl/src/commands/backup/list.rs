//! `backup list`.

use std::collections::HashSet;

use anstyle::Style;
use anyhow::ensure;
use serde::Serialize;
use skald_backup::{BackupError, Repository};

use super::console::Console;
use crate::{
    cli::BackupListArgs,
    session::Session,
    table::{self, Align, Cell},
    time::rfc3339_millis,
    values::Mode,
};

const HEADINGS: [(&str, Align); 5] = [
    ("BACKUP", Align::Left),
    ("TAKEN", Align::Left),
    ("OBJECTS", Align::Right),
    ("SIZE", Align::Right),
    ("STATE", Align::Left),
];

const DAMAGED: &str = "damaged";

#[derive(Default, Serialize)]
struct Listed {
    id: String,
    taken_at: String,
    objects: usize,
    bytes: u64,
    state: &'static str,
}

pub(super) async fn run(
    session: &Session,
    console: &Console,
    repository: &Repository,
    args: &BackupListArgs,
) -> anyhow::Result<()> {
    let mut backups = Vec::new();
    let mut intact = HashSet::new();
    for id in repository.ids().await? {
        let manifest = match repository.manifest(&id).await {
            Err(error @ BackupError::Damaged { .. }) => {
                console.warning(&error.to_string());
                backups.push(Listed { id, state: DAMAGED, ..Listed::default() });
                continue;
            }
            outcome => outcome?,
        };
        let damaged = if args.verify { repository.verify(&manifest, &mut intact).await? } else { Vec::new() };
        console.faults(&damaged);
        let state = match (damaged.is_empty(), manifest.faults.is_empty()) {
            (false, _) => DAMAGED,
            (true, false) => "incomplete",
            (true, true) => "complete",
        };
        let taken_at = rfc3339_millis(manifest.taken_at.0, &session.zone);
        backups.push(Listed { id, taken_at, objects: manifest.object_count(), bytes: manifest.bytes(), state });
    }
    print(session, console, &backups)?;
    ensure!(
        backups.iter().all(|backup| backup.state != DAMAGED),
        "the repository is damaged: `skaldctl backup create --verify` replaces the objects that the cluster still has"
    );
    Ok(())
}

fn print(session: &Session, console: &Console, backups: &[Listed]) -> anyhow::Result<()> {
    let text = match session.mode {
        Mode::Raw => backups.iter().map(|backup| format!("{}\n", backup.id)).collect(),
        _ => table::render(&HEADINGS, &Vec::from_iter(backups.iter().map(row)), session.palette.heading()),
    };
    console.result(backups, text)
}

fn row(backup: &Listed) -> Vec<Cell> {
    let Listed { id, taken_at, objects, bytes, state } = backup;
    let texts = [id.clone(), taken_at.clone(), objects.to_string(), table::bytes(*bytes), (*state).to_owned()];
    texts.map(|text| (text, Style::new())).into()
}
