//! `rules check` and `rules test`, which need no server.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, bail};
use serde_json::json;
use skald_rules::{RuleFile, RuleGroup, unit::TestFile};

use crate::{session::Session, table};

/// Reads and checks a rule file.
pub(super) fn read(path: &Path) -> anyhow::Result<RuleFile> {
    let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    RuleFile::parse(&text).with_context(|| path.display().to_string())
}

/// `rules check`: reports every error in every file.
pub(super) fn check(session: &Session, files: &[PathBuf]) -> anyhow::Result<()> {
    let mut invalid = 0;
    for path in files {
        let name = path.display().to_string();
        match read(path) {
            Ok(file) => {
                let (rules, groups) =
                    (file.groups.iter().map(|group| group.rules.len()).sum::<usize>(), file.groups.len());
                let text =
                    format!("{name}: ok, {} in {}\n", table::counted(rules, "rule"), table::counted(groups, "group"));
                session.print([json!({"file": name, "ok": true, "rules": rules, "groups": groups})], text)?;
            }
            Err(error) => {
                invalid += 1;
                let error = format!("{error:#}");
                session.print([json!({"file": name, "ok": false, "error": error})], format!("{error}\n"))?;
            }
        }
    }
    if invalid > 0 {
        bail!("{invalid} of {} cannot be used", table::counted(files.len(), "file"));
    }
    session.notes.print("all files can be used");
    Ok(())
}

/// `rules test`: runs every test in every file.
pub(super) fn test(session: &Session, files: &[PathBuf]) -> anyhow::Result<()> {
    let (mut passed, mut failed) = (0, 0);
    for path in files {
        let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        let file = TestFile::parse(&text).map_err(anyhow::Error::msg).with_context(|| path.display().to_string())?;
        let mut groups: Vec<RuleGroup> = Vec::new();
        for rules in &file.rule_files {
            groups.extend(read(&path.parent().unwrap_or(Path::new("")).join(rules))?.groups);
        }
        for (i, test) in file.tests.iter().enumerate() {
            let name = if test.name.is_empty() { format!("test {}", i + 1) } else { test.name.clone() };
            let failures = match test.run(&groups, file.evaluation_interval) {
                Ok(failures) => failures,
                Err(error) => vec![format!("{error}\n")],
            };
            let source = path.display().to_string();
            let record = json!({"file": source, "test": name, "ok": failures.is_empty(), "failures": failures});
            let report = if failures.is_empty() {
                passed += 1;
                format!("{source}: {name}: ok\n")
            } else {
                failed += 1;
                format!("{source}: {name}: FAILED\n  {}", failures.join("  "))
            };
            session.print([record], report)?;
        }
    }
    if failed > 0 {
        bail!("{} failed, {passed} passed", table::counted(failed, "test"));
    }
    session.notes.print(&format!("{} passed", table::counted(passed, "test")));
    Ok(())
}
