//! Lists members of the workspace.

use std::{collections::BTreeSet, path::PathBuf};

use anyhow::Result;

use crate::{cargo::cargo, system::lines};

/// A member of the workspace.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Package {
    pub(crate) name: String,
    pub(crate) folder: PathBuf,
}

/// Returns the members that `cargo tree` lists with these `arguments`.
pub(crate) fn tree(arguments: &[&str]) -> Result<BTreeSet<Package>> {
    let mut command = cargo(&["tree", "--quiet", "--workspace", "--prefix=none"]);
    Ok(lines(command.args(arguments))?.iter().filter_map(|line| parse(line)).collect())
}

/// Reads a line such as `skald-model v1.0.0 (/src/crates/core/model) (*)`.
pub(crate) fn parse(line: &str) -> Option<Package> {
    let (name, rest) = line.split_once(' ')?;
    let folder = rest.trim_end_matches(" (*)").split_once(" (")?.1.strip_suffix(')')?;
    Some(Package { name: name.to_owned(), folder: folder.into() })
}
