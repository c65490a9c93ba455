use skald_effort::Random;
use skald_job::{Limits, TooCostly, limited};

use super::*;

/// Under a limit, all searches are stepwise.
const LIMITS: Limits = Limits { operations: 1 << 30, bytes: 1 << 30 };

fn random_pattern(random: &mut Random, depth: usize) -> String {
    if depth == 0 {
        return random.one_of(&["a", "b", "ab", "é", ".", "[^a]", r"\w", r"\b", "^", "$", "(?m:$)", ""]).to_owned();
    }
    let form = random.one_of(&["XY", "XY", "X|Y", "(X)Y", "(X)*", "(?:X)+?Y", "(X)?Y", "(X|Y){1,2}"]);
    form.replace('X', &random_pattern(random, depth - 1)).replace('Y', &random_pattern(random, depth - 1))
}

fn replace_all(regex: &Regex, text: &str, replacement: &str) -> Result<String, NotLinear> {
    let replacement = Replacement::parse(regex, replacement);
    let mut matches = Matches::new(regex, text, true);
    let mut out = String::new();
    let mut copied = 0;
    while let Some(groups) = matches.advance()? {
        out.push_str(&text[copied..groups.range(0).start]);
        let expected_len = out.len() + replacement.expanded_len(groups);
        replacement.expand(groups, text, &mut out);
        assert_eq!(out.len(), expected_len);
        copied = groups.range(0).end;
    }
    Ok(out + &text[copied..])
}

#[test]
fn all_engines_agree_with_the_regex_crate() {
    let mut random = Random::musl(1);
    for case in 0..600 {
        let pattern = random_pattern(&mut random, 1 + case % 3);
        let reference = TextRegex::new(&pattern).unwrap();
        let regex = Regex::with_groups(&pattern).unwrap();
        for len in 0..10 {
            let text: String = (0..len).map(|_| random.one_of(&["a", "a", "b", "é", " ", "\n"])).collect();
            let replacement = random.one_of(&["<$0,$1,$2,$3>", "${1}x$1x", "$$1$", "${1$-"]);
            let expected = (reference.is_match(&text), Ok(reference.replace_all(&text, replacement).into_owned()));
            let search = || (regex.is_match(text.as_bytes()), replace_all(&regex, &text, replacement));
            assert_eq!(search(), expected, "{pattern} in {text:?}");
            assert_eq!(limited(LIMITS, search), Ok(expected), "stepwise: {pattern} in {text:?}");
        }
    }
}

#[test]
fn a_long_search_is_interrupted() {
    let regex = Regex::with_groups("(a)[ab]{1000}[ab]{1000}c").unwrap();
    let mut random = Random::musl(1);
    let text: String = (0..200_000).map(|_| random.one_of(&["a", "b"])).collect();
    assert_eq!(regex.short_search(text.len()), None);
    let limits = Limits { operations: 2 << 20, ..LIMITS };
    assert_eq!(limited(limits, || regex.is_match(text.as_bytes())), Err(TooCostly::Work(2 << 20)));
    assert_eq!(limited(limits, || replace_all(&regex, &text, "")), Err(TooCostly::Work(2 << 20)));
}

#[test]
fn only_quadratic_iteration_fails() {
    let text = "a ".repeat(20_000);
    assert_eq!(replace_all(&Regex::new(".*b|a").unwrap(), &text, ""), Err(NotLinear));
    assert_eq!(replace_all(&Regex::new(r"\s+").unwrap(), &text, ""), Ok("a".repeat(20_000)));
}

#[test]
fn patterns_that_are_costly_to_prepare_are_refused() {
    for pattern in ["(a?)".repeat(2000), r"\pL".repeat(2000), r"(?i)[a-\x{10ffff}]".repeat(100)] {
        assert!(Regex::with_groups(&pattern).unwrap_err().contains("expression too large"), "{}", &pattern[..20]);
    }
    assert!(Regex::new(&"(a?)".repeat(2000)).is_ok(), "its groups need no table");
}

#[test]
fn a_name_stands_for_the_first_of_its_groups_that_took_part() {
    for (pattern, replacement, text, expect) in [
        (r"job (?P<id>\d)|task-(?P<id>\d)", "<$id>", "job 7 task-8", "<7> <8>"),
        ("(?P<a>x)(?P<a>y)", "${a}$2", "xy", "xy"),
        ("(?P<1st>x)", "<${1st}${_1st}>", "x", "<x>"),
    ] {
        let regex = Regex::with_groups(pattern).unwrap();
        assert_eq!(replace_all(&regex, text, replacement).unwrap(), expect, "{pattern}");
        let regex = TextRegex::new(pattern).unwrap();
        assert_eq!(
            regex.replace_all(text, |groups: &regex::Captures<'_>| regex.expand(groups, text, replacement)),
            expect
        );
    }
}
