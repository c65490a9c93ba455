//! Comments name things instead of describing them: "Cost of a task", not "What one task has cost".
//!
//! A few pronouns mark the describing style reliably. Comparable projects have 2 to 5 such lines in a thousand.

use std::{fs, path::Path};

use super::root;

const PRONOUNS: [&str; 6] = ["what", "whatever", "who", "whoever", "nobody", "somebody"];

/// Limit of comment lines with one of [`PRONOUNS`], per thousand.
const PER_THOUSAND_MAX: usize = 5;

/// Appends the comment lines of all Rust files below `folder`, each with its file.
fn collect_comments(folder: &Path, comments: &mut Vec<(String, String)>) {
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            collect_comments(&path, comments);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let lines = text.lines().map(str::trim).filter(|line| line.starts_with("//"));
            comments.extend(lines.map(|line| (path.display().to_string(), line.to_owned())));
        }
    }
}

fn has_pronoun(line: &str) -> bool {
    line.to_lowercase().split(|c: char| !c.is_alphabetic()).any(|word| PRONOUNS.contains(&word))
}

#[test]
fn comments_name_things() {
    let mut comments = Vec::new();
    collect_comments(&root().join("crates"), &mut comments);
    let describing: Vec<_> = comments.iter().filter(|(_, line)| has_pronoun(line)).collect();
    assert!(comments.len() > 1000 && describing.len() * 1000 <= comments.len() * PER_THOUSAND_MAX, "{describing:#?}");
}

#[test]
fn pronouns_are_whole_words() {
    assert!(has_pronoun("/// What one task has cost.") && !has_pronoun("/// Cost of a whole task, somewhat rounded."));
}
