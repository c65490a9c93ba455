//! No file in this repository contains a path from a developer's machine.

use std::{fs, path::Path};

use super::root;

/// Prefixes of such paths, split in two so that this file does not contain them.
const FOLDERS: [(&str, &str); 4] = [("/wo", "rk/"), ("/ro", "ot/"), ("/ho", "me/"), ("/Us", "ers/")];

/// Returns the first such path in `text`. It must start a word, which excludes URLs and relative paths.
fn machine_path(text: &str) -> Option<&str> {
    let begins_a_word = |at: usize| !text[..at].ends_with(|c: char| c.is_ascii_alphanumeric() || "._-}$".contains(c));
    FOLDERS.iter().find_map(|(a, b)| {
        let folder = format!("{a}{b}");
        let mut found = text.match_indices(folder.as_str()).map(|(at, _)| at).filter(|at| begins_a_word(*at));
        let at = found.next()?;
        text[at..].lines().next()
    })
}

/// Checks every text file below `folder`, except git metadata and build outputs.
fn check(folder: &Path) {
    for entry in fs::read_dir(folder).expect("a readable folder") {
        let path = entry.expect("a readable folder").path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if path.is_dir() {
            let is_build = path.join("CACHEDIR.TAG").exists();
            if !is_build && !matches!(name.as_str(), ".git" | "target" | "data" | "node_modules") {
                check(&path);
            }
        // A worktree's `.git` is a file that contains an absolute path.
        } else if name != ".git"
            && let Ok(text) = fs::read_to_string(&path)
        {
            let found = machine_path(&text);
            assert!(found.is_none(), "{} holds {:?}", path.display(), found.unwrap_or_default());
        }
    }
}

#[test]
fn no_file_names_a_folder_of_a_machine() {
    check(root());
}

#[test]
fn finds_them() {
    for (text, expect) in [
        (format!("see {}rk/a.md", "/wo"), true),
        (format!("\"{}ot/.cargo\"", "/ro"), true),
        (format!("http://a{}rk/b", "/wo"), false),
        (format!("net{}rk/b", "/wo"), false),
        ("a/b".to_owned(), false),
    ] {
        assert_eq!(machine_path(&text).is_some(), expect, "{text}");
    }
}
