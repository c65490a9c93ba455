//! No file in this repository contains a path from a developer's machine.

use super::{root, text_files};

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

#[test]
fn no_file_names_a_folder_of_a_machine() {
    for (path, text) in text_files(root()) {
        assert_eq!(machine_path(&text), None, "{}", path.display());
    }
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
