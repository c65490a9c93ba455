//! Compares the regular expressions with Go's on generated patterns. Needs Go 1.27 or newer.
//!
//! `cargo run -p skald-go-compat --example compare_with_go [PATTERNS] [SEED]`
//!
//! It fails if a pattern that Go accepts is rejected, or has another first match. Patterns that only Go rejects, and
//! other texts of errors, are listed too.

use std::{collections::BTreeMap, error::Error, process::Command};

use skald_go_compat::regexp::{Regex, TextRegex};

const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/compare_with_go/verdicts.go");

/// Number of the shortest examples that are shown for each kind of difference.
const EXAMPLES_MAX: usize = 15;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    Rejected,
    OtherMatch,
    Accepted,
    OtherError,
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let [count, seed] = ["50000", "1"].map(|default| arguments.next().unwrap_or(default.to_owned()));
    let output = Command::new("go").args(["run", PROGRAM, &count, &seed]).output();
    let output = output.map_err(|error| format!("cannot run go: {error}"))?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into());
    }
    let verdicts = String::from_utf8(output.stdout)?;
    let mut differences: BTreeMap<Difference, Vec<String>> = BTreeMap::new();
    for verdict in verdicts.lines() {
        if let Some((kind, example)) = compare(verdict)? {
            differences.entry(kind).or_default().push(example);
        }
    }
    println!("{} patterns, of which Go accepts {}", verdicts.lines().count(), verdicts.matches(" ok ").count());
    for (kind, examples) in &mut differences {
        examples.sort_by_key(String::len);
        println!("{kind:?}: {}", examples.len());
        examples.iter().take(EXAMPLES_MAX).for_each(|example| println!("  {example}"));
    }
    let has_faults = differences.keys().any(|kind| matches!(kind, Difference::Rejected | Difference::OtherMatch));
    if has_faults { Err("the expressions differ from Go's".into()) } else { Ok(()) }
}

/// Checks one line of the Go program's output.
fn compare(verdict: &str) -> Result<Option<(Difference, String)>, Box<dyn Error>> {
    let words: Vec<&str> = verdict.split(' ').collect();
    let [pattern, outcome, details @ ..] = &words[..] else { return Err("a line without a verdict".into()) };
    let pattern = from_hex(pattern)?;
    let compiled = TextRegex::new(&pattern).and_then(|_| Regex::with_groups(&pattern));
    Ok(match (*outcome, compiled) {
        ("ok", Ok(regex)) => {
            other_match(&regex, details)?.map(|text| (Difference::OtherMatch, format!("{pattern:?} {text}")))
        }
        ("ok", Err(error)) => Some((Difference::Rejected, format!("{pattern:?}: {error}"))),
        (_, Ok(_)) => Some((Difference::Accepted, format!("{pattern:?}"))),
        (_, Err(error)) => {
            let expected = from_hex(&details.concat())?;
            (error != expected).then(|| (Difference::OtherError, format!("{pattern:?}: {error} / Go: {expected}")))
        }
    })
}

/// Describes the first of Go's `searches` that has another result here.
fn other_match(regex: &Regex, searches: &[&str]) -> Result<Option<String>, Box<dyn Error>> {
    for search in searches {
        let (text, expected) = search.split_once(':').ok_or("a search without a result")?;
        let text = from_hex(text)?;
        let found = regex.captures(text.as_bytes()).map(|groups| groups.range(0));
        // A documented difference: `\B` alone also matches within a character.
        if found.as_ref().is_some_and(|range| range.is_empty() && !text.is_char_boundary(range.start)) {
            continue;
        }
        let found = found.map_or("-1:-1".to_owned(), |range| format!("{}:{}", range.start, range.end));
        if found != expected {
            return Ok(Some(format!("in {text:?}: {found} / Go: {expected}")));
        }
    }
    Ok(None)
}

fn from_hex(hex: &str) -> Result<String, Box<dyn Error>> {
    let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16));
    Ok(String::from_utf8(bytes.collect::<Result<_, _>>()?)?)
}
