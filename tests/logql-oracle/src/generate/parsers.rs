//! Generates parsers that find fields in the example's line.

use regex::escape;
use skald_logql::syntax::ast::{Extraction, Stage};

use super::{
    Choices, Kind,
    example::{Example, is_nameable, piece},
};
use crate::{
    raw_bytes::as_read,
    reference::{
        fields,
        json::{self, Json},
        record::sanitize,
        text,
    },
};

/// Picks a kind of stage with which a person would begin to parse `line`.
pub(super) fn fitting(choices: &mut Choices<'_>, line: &str) -> Kind {
    use Kind::*;
    choices.pick(match line {
        _ if line.contains("\"_entry\"") => &[Unpack, Unpack, Unpack, Json, Fields],
        _ if line.contains('\u{1b}') => &[Decolorize, Decolorize, Fields, Pattern],
        _ if line.starts_with('{') => &[Json, Json, Json, Json, JsonPaths, JsonPaths, Fields, Bindings, Regexp],
        _ if line.contains('=') => &[Logfmt, Logfmt, Logfmt, LogfmtKeys, Fields, Bindings, Pattern, Regexp],
        _ => &[Pattern, Pattern, Regexp, Regexp, Fields],
    })
}

/// Generates the paths of `json`. They may have `[*]` only `with_stars`.
pub(super) fn json_paths(choices: &mut Choices<'_>, example: &mut Example, with_stars: bool) -> Stage {
    choices.note("json expressions");
    let mut paths = Vec::new();
    let _ = json::object(&example.wanted.line, &mut |keys, value| {
        let is_plain = |c: char| c.is_ascii_graphic() && !"\"\\[]#".contains(c);
        if !keys.iter().all(|key| !key.is_empty() && key.chars().all(is_plain)) {
            return;
        }
        let step = |key: &String| if sanitize(key) == *key { format!(".{key}") } else { format!("[\"{key}\"]") };
        let path = keys.iter().map(step).collect::<String>().trim_start_matches('.').to_owned();
        if let Json::Array(items, _) = value {
            paths.extend((0..items.len().min(2)).map(|index| format!("{path}[{index}]")));
            paths.extend(with_stars.then(|| format!("{path}[*]")));
        }
        paths.push(path);
    });
    let others = ["n", "level", "o.n", "size[2].n", "[\"a.b\"]", "n[1]", "o", "o.o.level"];
    let extractions = extractions(choices, example, &paths, &others);
    if extractions.iter().any(|extraction| extraction.source.contains(']')) {
        choices.note("json path with index");
    }
    Stage::Json(extractions)
}

pub(super) fn logfmt(choices: &mut Choices<'_>, example: &mut Example, names_keys: bool) -> Stage {
    let (strict, keep_empty) = (choices.once_in(6), choices.once_in(6));
    choices.note("logfmt");
    if strict {
        choices.note("logfmt --strict");
    }
    if keep_empty {
        choices.note("logfmt --keep-empty");
    }
    if !names_keys {
        return Stage::Logfmt { strict, keep_empty, extractions: Vec::new() };
    }
    choices.note("logfmt expressions");
    let pairs = text::logfmt(&example.wanted.line).into_iter().flatten();
    let keys: Vec<String> =
        pairs.filter(|(key, value)| key.is_ascii() && !value.is_empty()).map(|(key, _)| sanitize(&key)).collect();
    Stage::Logfmt { strict, keep_empty, extractions: extractions(choices, example, &keys, &["n", "level", "missing"]) }
}

/// Generates `fields` with arguments, which prefer names beyond ASCII.
pub(super) fn bindings(choices: &mut Choices<'_>, example: &mut Example) -> Stage {
    choices.note("fields with bindings");
    let mut names: Vec<String> = fields::of_line(&example.wanted.line).into_iter().map(|(name, _)| name).collect();
    if names.iter().any(|name| !name.is_ascii()) && choices.once_in(2) {
        names.retain(|name| !name.is_ascii());
    }
    let others = ["n", "level", "app", "app_extracted", "o.n", "결과", "o.지역", "__", "gr__e", "made0", ""];
    let mut bindings = extractions(choices, example, &names, &others);
    for binding in &mut bindings {
        binding.source.push_str(choices.pick(&["", "[*]"]));
    }
    Stage::Fields(bindings)
}

/// Picks sources, mostly from those `in_line`, and a distinct label for each.
fn extractions(
    choices: &mut Choices<'_>,
    example: &mut Example,
    in_line: &[String],
    others: &[&str],
) -> Vec<Extraction> {
    let mut extractions: Vec<Extraction> = Vec::new();
    let count = 1 + choices.below(3);
    for label in example.new_names(choices, count) {
        let source = choices.any(in_line).filter(|_| !choices.once_in(6)).cloned();
        let source = source.unwrap_or_else(|| choices.pick(others).to_owned());
        let keeps_name = choices.once_in(2) && sanitize(&source) == source && is_nameable(&source);
        let label = if keeps_name { source.clone() } else { label };
        if extractions.iter().all(|earlier| earlier.label != label) {
            extractions.push(Extraction { label, source });
        }
    }
    extractions
}

pub(super) fn pattern_stage(choices: &mut Choices<'_>, example: &mut Example) -> Stage {
    choices.note("pattern");
    let count = 1 + choices.below(4);
    let mut captures = example.new_names(choices, count);
    if choices.once_in(2) {
        return Stage::Pattern(pattern(choices, &example.wanted.line, &captures));
    }
    for _ in 0..choices.below(10) {
        captures.insert(choices.below(captures.len()), "_".to_owned());
    }
    Stage::Pattern(pattern_of_words(choices, &example.wanted.line, &captures))
}

/// Generates a pattern with some of `captures` that mostly matches `line`. Its literals usually begin at punctuation.
pub(super) fn pattern(choices: &mut Choices<'_>, line: &str, captures: &[String]) -> String {
    let line = as_read(line);
    // A literal must not look like a capture, or stand for invalid bytes.
    let mut line = line.chars().take_while(|c| !"<\u{fffd}".contains(*c)).peekable();
    let mut pattern: String = line.by_ref().take(choices.pick(&[0, 0, 1, 5])).collect();
    for capture in captures {
        pattern += &format!("<{capture}>");
        let reach = choices.pick(&[4, 4, 60]);
        line.nth(choices.below(reach));
        let is_exact = !choices.once_in(4);
        while line.next_if(|next| is_exact && !" \"=,])".contains(*next)).is_some() {}
        if line.peek().is_none() {
            return pattern;
        }
        pattern.extend(line.by_ref().take(choices.pick(&[1, 1, 2, 4])));
    }
    pattern + "<_>"
}

/// Returns a pattern with a capture for each of the first words of `line`, or for all words within quotes or brackets.
fn pattern_of_words(choices: &mut Choices<'_>, line: &str, captures: &[String]) -> String {
    let mut pattern = String::new();
    let mut rest = line;
    for name in captures {
        let (open, close) = match rest.chars().next() {
            Some('"') if !choices.once_in(3) => ("\"", "\" "),
            Some('[') => ("[", "] "),
            _ => ("", " "),
        };
        let Some((_, after)) = rest[open.len()..].split_once(close) else {
            return format!("{pattern}<{}>", captures[captures.len() - 1]);
        };
        pattern += &format!("{open}<{name}>{close}");
        rest = after;
    }
    pattern + "<_>"
}

pub(super) fn regexp(choices: &mut Choices<'_>, example: &mut Example) -> Stage {
    const GROUPS: [&str; 11] =
        [r"\S+", r#"[^ ",]*"#, r"\d+", "[^\"]*", ".*", ".+?", r"\w*", r"\d{1,3}", "info|err|200", r"[^ \]]+?", "7?"];
    const BETWEEN: [&str; 9] = ["", " ", " ", "\"", " \"", r"\W+", ".*? ", "(?: |$)", "?"];
    choices.note("regexp");
    let line = as_read(&example.wanted.line);
    let keys: Vec<&str> =
        crate::reference::regex(r#"[a-z]+(?:=|":| )"?"#).find_iter(&line).map(|key| key.as_str()).collect();
    let mut regexp = match choices.below(5) {
        0 | 1 => escape(choices.any(&keys).unwrap_or(&"")),
        2 => escape(&piece(choices, &line)),
        3 => format!("^(?:[^ ]+ ){{{}}}", choices.below(8)),
        _ => choices.pick(&["", "^", " ", "\"", r#""n":"?"#, r"\b(?:took|by) "]).to_owned(),
    };
    let count = choices.pick(&[1, 1, 2, 3]);
    for name in example.new_names(choices, count) {
        // The first few match most texts.
        let (group, between) = match choices.once_in(2) {
            true => (choices.pick(&GROUPS), choices.pick(&BETWEEN)),
            false => (choices.pick(&GROUPS[..2]), choices.pick(&BETWEEN[..count])),
        };
        regexp += &format!("(?P<{name}>{group}){between}");
    }
    Stage::Regexp(regexp)
}
