//! Finds the packages that have doctests. Running doctests takes one rustdoc per package, and half a minute for all
//! packages, of which few have a code block in Rust.

use std::{fs, path::Path};

use anyhow::{Context, Result};

use crate::{cargo::workspace, members};

/// Code block attributes with which rustdoc still compiles a block.
const RUST: [&str; 5] = ["rust", "no_run", "should_panic", "compile_fail", "edition2024"];

/// Returns the names of the packages below `crates/` that have a doctest.
pub(crate) fn packages() -> Result<Vec<String>> {
    let mut names = Vec::new();
    for package in members::tree(&["--depth=0"])? {
        if package.folder.starts_with(workspace().join("crates")) && exist_below(&package.folder)? {
            names.push(package.name);
        }
    }
    Ok(names)
}

/// Returns whether any source file below `folder` has a doctest.
fn exist_below(folder: &Path) -> Result<bool> {
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry.with_context(|| folder.display().to_string())?.path();
        let found = match path.is_dir() {
            true => exist_below(&path)?,
            false if path.extension().is_some_and(|e| e == "rs") => {
                has_one(&fs::read_to_string(&path).with_context(|| path.display().to_string())?)
            }
            false => false,
        };
        if found {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether `source` has a doctest. `ignore` blocks count, because they are reported as skipped.
fn has_one(source: &str) -> bool {
    let mut inside = false;
    for line in source.lines() {
        let line = line.trim_start();
        let Some(text) = line.strip_prefix("//!").or_else(|| line.strip_prefix("///")) else {
            inside = false;
            continue;
        };
        let Some(info) = text.trim_start().strip_prefix("```") else { continue };
        let words = || info.split([',', ' ']).map(str::trim).filter(|word| !word.is_empty());
        if !inside && words().all(|word| RUST.contains(&word) || word.starts_with("ignore")) {
            return true;
        }
        inside = !inside;
    }
    false
}

#[cfg(test)]
mod tests {
    use super::{has_one, packages};

    #[test]
    fn the_examples_of_the_main_crates_are_found() {
        let found = packages().unwrap();
        for name in ["skald-logql", "skald-segment", "skald-wal"] {
            assert!(found.iter().any(|package| package == name), "{name} is not among {found:?}");
        }
    }

    #[test]
    fn blocks_of_other_languages_are_no_tests() {
        for (source, expect) in [
            ("//! ```text\n//! a picture\n//! ```\n", false),
            ("/// ```yaml\n/// a: b\n/// ```\n/// ```\n/// f();\n/// ```\n", true),
            ("    /// ```\n    /// f();\n    /// ```\n", true),
            ("/// ```rust,no_run\n/// f();\n/// ```\n", true),
            ("/// ```ignore\n/// f();\n/// ```\n", true),
            ("let s = \"```\"; // ```\n", false),
            ("fn f() {}\n", false),
        ] {
            assert_eq!(has_one(source), expect, "{source}");
        }
    }
}
