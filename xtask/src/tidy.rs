//! Tests that keep the documents true to the code, and the code within their rules.
//!
//! - `edges`: the allowed dependencies between crates.
//! - `cycles`: no import cycles within a crate; `imports` reads the imports.
//! - `dependencies`: a documented reason for each external crate.
//! - `reading_path`: the files and functions that the documents and the reading paths in module comments name.
//! - `pages`: commands and links in the documents.
//! - `features`: selections of packages share their dependencies.
//! - `protobuf`: the committed code is that which `proto/` generates.
//! - `compatibility`: `proto/` stays compatible with the last release.
//! - `machine_paths`: no file contains a path of a developer's machine.

mod compatibility;
mod cycles;
mod dependencies;
mod edges;
mod features;
mod imports;
mod machine_paths;
mod pages;
mod protobuf;
mod reading_path;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use crate::cargo::workspace as root;

fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

/// Every text file below `folder` with its content, except git metadata and build outputs.
fn text_files(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).expect("a readable folder") {
        let path = entry.expect("a readable folder").path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        // A worktree's `.git` is a file, so the names apply to files too.
        if matches!(&*name, ".git" | "target" | "data" | "node_modules") || path.join("CACHEDIR.TAG").exists() {
            continue;
        }
        if path.is_dir() {
            files.extend(text_files(&path));
        } else if let Ok(text) = fs::read_to_string(&path) {
            files.push((path, text));
        }
    }
    files
}

/// The part of `ARCHITECTURE.md` below the heading `title`.
fn section(title: &str) -> String {
    section_of("ARCHITECTURE.md", title)
}

/// The part of a Markdown page below the heading `title`.
fn section_of(page: &str, title: &str) -> String {
    let text = read(page);
    let start = text.find(&format!("## {title}\n")).unwrap_or_else(|| panic!("no section {title:?}"));
    let rest = &text[start + 3..];
    rest[..rest.find("\n## ").unwrap_or(rest.len())].to_owned()
}

/// A crate below `crates/`.
struct Crate {
    folder: PathBuf,
    manifest: String,
}

/// Crates by their names.
fn crates() -> BTreeMap<String, Crate> {
    let mut out = BTreeMap::new();
    for group in ["core", "kit", "store", "net", "service", "bin"] {
        for entry in fs::read_dir(root().join("crates").join(group)).expect("a folder of crates") {
            let folder = entry.expect("a readable folder").path();
            let Ok(manifest) = fs::read_to_string(folder.join("Cargo.toml")) else { continue };
            let name = manifest.lines().find_map(|l| l.strip_prefix("name = ")).expect("a manifest has a name");
            out.insert(name.trim_matches('"').to_owned(), Crate { folder, manifest });
        }
    }
    out
}
