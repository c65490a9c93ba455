//! `rules diff`, `push` and `pull`: comparison and synchronisation of rule files with a server.

use std::{collections::BTreeMap, fs, path::Path, time::Duration};

use anyhow::{Context, bail};
use reqwest::Method;
use serde::Serialize;
use serde_json::json;
use skald_model::ErrorCode;
use skald_rules::{RuleFile, RuleGroup, check_namespace, escape_within, listing_from_yaml};

use super::files::read;
use crate::{
    cli::{RulesPullArgs, RulesSyncArgs},
    client::ServerError,
    params::path_segment,
    session::Session,
    table,
};

const API: &str = "loki/api/v1/rules";

/// File systems allow 255 bytes in a name, including `.yaml`.
const STEM_BYTES_MAX: usize = 250;

/// Groups by namespace and name.
type Groups = BTreeMap<(String, String), RuleGroup>;

/// A change to a group on the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Change {
    Add,
    Replace,
    Remove,
}

impl Change {
    const fn sign(self) -> char {
        match self {
            Self::Add => '+',
            Self::Replace => '~',
            Self::Remove => '-',
        }
    }
}

/// `rules diff`.
pub(super) async fn diff(session: &Session, args: &RulesSyncArgs) -> anyhow::Result<()> {
    let (local, changes) = plan(session, args).await?;
    show(session, &changes)?;
    session.notes.print(&format!("{} of {} would change", changes.len(), table::counted(local.len(), "group")));
    Ok(())
}

/// `rules push`.
pub(super) async fn push(session: &Session, args: &RulesSyncArgs) -> anyhow::Result<()> {
    let (local, changes) = plan(session, args).await?;
    // The HTTP client resolves dots in a path, even escaped ones, and would address something else.
    for ((namespace, name), change) in &changes {
        if namespace == "." || (*change == Change::Remove && matches!(name.as_str(), "." | "..")) {
            bail!("{namespace}/{name} cannot be part of a URL here: change this group with `curl --path-as-is`");
        }
    }
    for (key, change) in &changes {
        let (namespace, name) = key;
        let namespace = format!("{API}/{}", path_segment(namespace));
        let (method, path, body) = match change {
            Change::Remove => (Method::DELETE, format!("{namespace}/{}", path_segment(name)), String::new()),
            Change::Add | Change::Replace => (Method::POST, namespace, local[key].to_yaml()),
        };
        session.client.write(method, &path, body).await.with_context(|| format!("{}/{name}", key.0))?;
        show(session, &[(key.clone(), *change)])?;
    }
    session.notes.print(&format!(
        "{} changed, {} unchanged",
        table::counted(changes.len(), "group"),
        unchanged(&local, &changes)
    ));
    Ok(())
}

/// `rules pull`.
pub(super) async fn pull(session: &Session, args: &RulesPullArgs) -> anyhow::Result<()> {
    fs::create_dir_all(&args.folder).with_context(|| args.folder.display().to_string())?;
    let remote = fetch_rules(session).await?;
    let files = remote.len();
    for (namespace, groups) in remote {
        // Namespaces may hold slashes.
        let path = args.folder.join(format!("{}.yaml", escape_within(&namespace, STEM_BYTES_MAX, path_segment)));
        let record = json!({"namespace": namespace, "file": path.display().to_string()});
        let text = RuleFile { namespace, groups }.to_yaml();
        fs::write(&path, text).with_context(|| path.display().to_string())?;
        session.print([record], format!("{}\n", path.display()))?;
    }
    session.notes.print(&format!("{} written", table::counted(files, "file")));
    Ok(())
}

fn show(session: &Session, changes: &[((String, String), Change)]) -> anyhow::Result<()> {
    let line =
        |((namespace, name), change): &((String, String), Change)| format!("{} {namespace}/{name}\n", change.sign());
    let text: String = changes.iter().map(line).collect();
    let records = changes
        .iter()
        .map(|((namespace, name), change)| json!({"change": change, "namespace": namespace, "group": name}));
    session.print(records, text)
}

/// Returns the groups of the files, and the changes that make the server match them.
async fn plan(session: &Session, args: &RulesSyncArgs) -> anyhow::Result<(Groups, Vec<((String, String), Change)>)> {
    let (mut local, mut namespaces) = (Groups::new(), Vec::new());
    for path in &args.files {
        let file = read(path)?;
        let namespace = match (&args.namespace, file.namespace.as_str()) {
            (Some(namespace), _) => namespace.clone(),
            (None, "") => stem(path)?,
            (None, namespace) => namespace.to_owned(),
        };
        check_namespace(&namespace).map_err(anyhow::Error::msg).with_context(|| path.display().to_string())?;
        for group in file.groups {
            let key = (namespace.clone(), group.name.clone());
            if local.insert(key, group).is_some() {
                bail!(
                    "{}: a group of namespace {namespace} is defined in several files; rename or remove one",
                    path.display()
                );
            }
        }
        namespaces.push(namespace);
    }
    let remote = fetch_rules(session).await?.into_iter();
    let remote: Groups = remote
        .flat_map(|(namespace, groups)| groups.into_iter().map(move |g| ((namespace.clone(), g.name.clone()), g)))
        .collect();
    let changes = changes(&local, &remote, if args.prune { &namespaces } else { &[] });
    Ok((local, changes))
}

/// A server's groups by namespace.
async fn fetch_rules(session: &Session) -> anyhow::Result<BTreeMap<String, Vec<RuleGroup>>> {
    match session.client.text(API, Duration::MAX).await {
        Ok(text) => listing_from_yaml(&text).context("cannot parse the rule groups that the server returned"),
        Err(error) if is_empty(&error) => Ok(BTreeMap::new()),
        Err(error) => Err(error),
    }
}

/// Returns true for Loki's 404 for a tenant without rules.
fn is_empty(error: &anyhow::Error) -> bool {
    let server = error.downcast_ref::<ServerError>();
    server.is_some_and(|e| e.code == ErrorCode::NoRuleGroups)
}

/// Changes that turn `remote` into `local`. Groups are removed only from the namespaces in `pruned`.
fn changes(local: &Groups, remote: &Groups, pruned: &[String]) -> Vec<((String, String), Change)> {
    let mut changes = Vec::new();
    for (key, group) in local {
        match remote.get(key) {
            None => changes.push((key.clone(), Change::Add)),
            Some(other) if other != group => changes.push((key.clone(), Change::Replace)),
            Some(_) => {}
        }
    }
    let removed = remote.keys().filter(|key| !local.contains_key(*key) && pruned.contains(&key.0));
    changes.extend(removed.map(|key| (key.clone(), Change::Remove)));
    changes
}

/// Number of groups in the files that the server already has. Removed groups are not in the files.
fn unchanged(local: &Groups, changes: &[((String, String), Change)]) -> usize {
    local.len() - changes.iter().filter(|(_, change)| *change != Change::Remove).count()
}

fn stem(path: &Path) -> anyhow::Result<String> {
    let stem = path.file_stem().and_then(|stem| stem.to_str());
    Ok(stem
        .with_context(|| format!("cannot derive a namespace from the file name {}; give --namespace", path.display()))?
        .to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_add_replace_and_prune() {
        let groups = |names: &[(&str, &str, usize)]| -> Groups {
            let group = |limit| RuleGroup { limit, ..RuleGroup::default() };
            names.iter().map(|(ns, name, limit)| (((*ns).to_owned(), (*name).to_owned()), group(*limit))).collect()
        };
        let local = groups(&[("a", "new", 1), ("a", "same", 1), ("a", "other", 2)]);
        let remote = groups(&[("a", "same", 1), ("a", "other", 1), ("a", "old", 1), ("b", "foreign", 1)]);
        // An empty file for `b` empties that namespace.
        for (pruned, expect) in
            [(&[][..], "+new ~other "), (&["a"], "+new ~other -old "), (&["a", "b"], "+new ~other -old -foreign ")]
        {
            let pruned: Vec<String> = pruned.iter().map(|namespace| (*namespace).to_owned()).collect();
            let mut got = changes(&local, &remote, &pruned);
            assert_eq!(unchanged(&local, &got), 1);
            got.sort_by_key(|(key, change)| (change.sign() == '-', key.clone()));
            let got: String = got.iter().map(|((_, name), change)| format!("{}{name} ", change.sign())).collect();
            assert_eq!(got, expect);
        }
    }
}
