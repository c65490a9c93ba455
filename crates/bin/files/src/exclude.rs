//! The patterns of files to leave out.

use std::{path::Path, str::FromStr};

use glob::{Pattern, PatternError};

/// A shell pattern. As in tar, it may match from any name of a path on, and `*` also matches `/`.
#[derive(Clone, Debug)]
pub struct Exclude(Pattern);

impl FromStr for Exclude {
    type Err = PatternError;

    fn from_str(text: &str) -> Result<Self, PatternError> {
        Pattern::new(text.trim_start_matches("./").trim_end_matches('/')).map(Self)
    }
}

/// Returns whether one of `patterns` matches the end of `path`, whose last `depth` names lie below an argument. A
/// pattern without `/` sees only one name, so that `*test*` does not match the folders above the argument.
pub(crate) fn is_excluded(patterns: &[Exclude], path: &Path, depth: usize) -> bool {
    let matches = |Exclude(pattern): &Exclude, path: &Path| {
        let path = path.to_string_lossy();
        let ends = path.rmatch_indices('/').map(|(at, _)| &path[at + 1..]).chain([&*path]);
        ends.take(if pattern.as_str().contains('/') { usize::MAX } else { 1 }).any(|end| pattern.matches(end))
    };
    patterns.iter().any(|pattern| path.ancestors().take(depth).any(|path| matches(pattern, path)))
}
