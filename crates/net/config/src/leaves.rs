//! Merges individual settings into a configuration: precedence, and the locations of invalid values.

use serde::de::DeserializeOwned;
use yaml_serde::Value;

use crate::{
    Problem,
    keys::{leaf::Leaf, schema},
    steps,
};

/// Sorts `leaves` by ascending precedence. A canonical name overrides an alias, regardless of their order in the file.
pub(crate) fn in_order(leaves: Vec<Leaf>) -> Vec<Leaf> {
    let (renamed, direct): (Vec<Leaf>, Vec<Leaf>) = leaves.into_iter().partition(|leaf| leaf.renamed);
    renamed.into_iter().chain(direct).collect()
}

/// Adds a flag's setting. As in Go, repeating the flag of a list appends to it.
pub(crate) fn add(leaves: &mut Vec<Leaf>, leaf: Leaf) {
    let before = leaves.iter_mut().find(|other| other.path == leaf.path).map(|other| &mut other.value);
    match (before, &leaf.value) {
        (Some(Value::Sequence(all)), Value::Sequence(more)) => all.extend(more.iter().cloned()),
        _ => leaves.push(leaf),
    }
}

/// Applies `leaves` to `base` in order and deserializes the result.
///
/// If that fails, each leaf is tried alone, so that a wrong type is reported with its location and the other leaves
/// still apply. Returns `None` only after adding a problem.
pub(crate) fn with_leaves<T: DeserializeOwned>(
    base: &Value,
    leaves: Vec<Leaf>,
    problems: &mut Vec<Problem>,
) -> Option<T> {
    let build = |leaves: &[Leaf]| {
        let mut tree = base.clone();
        for leaf in leaves {
            schema::set(&mut tree, &leaf.path, leaf.value.clone());
        }
        steps::count(1);
        yaml_serde::from_value::<T>(tree)
    };
    if let Ok(whole) = build(&leaves) {
        return Some(whole);
    }
    let mut good = Vec::new();
    for leaf in leaves {
        match build(std::slice::from_ref(&leaf)) {
            Ok(_) => good.push(leaf),
            Err(error) => {
                let error = error.to_string();
                let path = format!("{}: ", leaf.path.join("."));
                let reason = in_plain_words(error.strip_prefix(&path).unwrap_or(&error));
                problems.push(Problem::new(leaf.location, format!("{}: {reason}", leaf.written)));
            }
        }
    }
    build(&good).map_err(|error| problems.push(Problem::new("", error.to_string()))).ok()
}

/// Replaces the name of a Rust type at the end of a parser's error.
fn in_plain_words(error: &str) -> String {
    let Some((start, expected)) = error.rsplit_once("expected ") else { return error.to_owned() };
    let expected = match expected {
        "f32" | "f64" => "a number without a unit",
        "i32" | "i64" => "a whole number without a unit",
        "u8" => "a whole number from 0 to 255",
        "u16" => "a whole number from 0 to 65535",
        "u32" => "a whole number without a unit, from 0 to 4294967295",
        "u64" | "usize" => "a whole number without a unit, 0 or greater",
        other => other,
    };
    format!("{start}expected {expected}")
}

/// The locations of all settings, for problems that are found only after merging.
#[derive(Default)]
pub(crate) struct Locations(Vec<(String, String)>);

impl Locations {
    /// Records the locations of `leaves`, which are in ascending precedence.
    pub(crate) fn of(leaves: &[Leaf]) -> Self {
        Self(leaves.iter().map(|leaf| (leaf.path.join("."), leaf.location.clone())).collect())
    }

    /// Adds a location with the lowest precedence.
    pub(crate) fn add(&mut self, path: &str, location: String) {
        self.0.insert(0, (path.to_owned(), location));
    }

    /// Returns true if `name` is an explicit setting, a block around one, or a part of one.
    pub(crate) fn has(&self, name: &str) -> bool {
        let is_within = |inner: &str, outer: &str| {
            inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
        };
        self.0.iter().any(|(path, _)| is_within(path, name) || is_within(name, path))
    }

    /// The location of the first explicit setting that `text` names. Falls back to the last setting in the block
    /// closest to the first name in `text`.
    pub(crate) fn of_text(&self, text: &str) -> Option<&str> {
        let is_part = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.');
        let named = || text.split(|c| !is_part(c)).map(|word| word.trim_matches('.')).filter(|word| !word.is_empty());
        let location = |matches: &dyn Fn(&str) -> bool| {
            self.0.iter().rev().find(|(path, _)| matches(path)).map(|(_, location)| location.as_str())
        };
        let below = |block: &str| location(&|path| path.strip_prefix(block).is_some_and(|rest| rest.starts_with('.')));
        let first = named().next()?;
        let mut blocks = first.match_indices('.').map(|(end, _)| &first[..end]).rev();
        named()
            .find_map(|name| location(&|path| path == name))
            .or_else(|| below(first))
            .or_else(|| blocks.find_map(below))
    }

    /// Fills in the location of `problem` from the setting that it names, if it has none.
    pub(crate) fn locate(&self, problem: Problem) -> Problem {
        match self.of_text(&problem.text) {
            Some(location) if problem.location.is_empty() => Problem { location: location.to_owned(), ..problem },
            _ => problem,
        }
    }
}
