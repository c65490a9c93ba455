//! Finds the metrics that a source file registers.
//!
//! A process does not show a metric with labels before its first series, so only the sources have them all. A registration is a
//! name followed by its help text, either of which may be bound by `let`. The tests compare the result with a running cluster.

use std::collections::HashMap;

/// The beginnings of all full names.
const PREFIXES: [&str; 3] = ["loki_", "skald_", "process_"];

/// The types of metrics, as they occur in the names of Rust's types, functions and constants.
const KINDS: [&str; 3] = ["counter", "gauge", "histogram"];

/// A registered metric.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Metric {
    /// Its name, without the `_total` of a counter.
    pub name: String,
    /// Its type, if the source tells it.
    pub kind: Option<&'static str>,
    /// Its help text.
    pub help: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Token<'a> {
    Word(&'a str),
    Text(&'a str),
    Mark(char),
}

use Token::{Mark, Text, Word};

/// Returns the metrics that `source` registers outside its tests.
pub fn find(source: &str) -> Vec<Metric> {
    let tokens = tokens(source.split("#[cfg(test)]").next().unwrap_or_default());
    let prefix = tokens.windows(3).find_map(|window| match window {
        [Word("sub_registry_with_prefix"), _, Text(prefix)] => Some(format!("{prefix}_")),
        _ => None,
    });
    let prefix = prefix.unwrap_or_default();
    let is_full = |name: &str| PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    let mut bound = HashMap::new();
    let mut metrics = Vec::new();
    for at in 0..tokens.len() {
        let text = |token: Token<'_>| match token {
            Text(text) => Some(text.to_owned()),
            Word(word) => bound.get(word).cloned(),
            Mark(_) => None,
        };
        match tokens[at..] {
            [Word("let"), Word(variable), Mark('='), Text(text), ..] => _ = bound.insert(variable, text.to_owned()),
            [Mark('('), name, Mark(','), help, ..] => {
                let Some((name, help)) = text(name).zip(text(help)) else { continue };
                let name = if is_full(&name) { name } else { format!("{prefix}{name}") };
                if is_full(&name) && is_sentence(&help) {
                    metrics.push(Metric { name, kind: kind_at(&tokens, at), help });
                }
            }
            _ => {}
        }
    }
    metrics
}

fn is_sentence(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_uppercase() || first.is_ascii_digit())
}

/// Returns the type of the metric whose arguments begin at `at`. The registration names it, or the declaration of a variable
/// or field in it does, or the name of the table that it is a row of.
fn kind_at(tokens: &[Token<'_>], at: usize) -> Option<&'static str> {
    let start = start_of(tokens, at, &[',', ';', '{', '}', '[']);
    if start == at {
        return named_kind(
            &tokens[start_of(tokens, at, &['}'])..at].rsplit(|token| is_declaration(*token)).next()?[..1],
        );
    }
    let own = &tokens[start..end_of(tokens, at)];
    named_kind(own).or_else(|| words(own).find_map(|word| declared_kind(tokens, word, at)))
}

/// Returns the type in the last declaration of `name` before `at` that has one, or that uses an alias with one.
fn declared_kind(tokens: &[Token<'_>], name: &str, at: usize) -> Option<&'static str> {
    let is_field = |at: usize| tokens[at + 1] == Mark(':') && tokens[at + 2] != Mark(':');
    let starts =
        (1..at).rev().filter(|&at| tokens[at] == Word(name) && (is_declaration(tokens[at - 1]) || is_field(at)));
    starts.into_iter().find_map(|start| {
        let declaration = &tokens[start..end_of(tokens, start)];
        let mut aliases =
            words(declaration).filter(|word| tokens[..start].windows(2).any(|pair| pair == [Word("type"), Word(word)]));
        named_kind(declaration).or_else(|| aliases.find_map(|alias| declared_kind(tokens, alias, start)))
    })
}

fn is_declaration(token: Token<'_>) -> bool {
    matches!(token, Word("let" | "const" | "type"))
}

/// Returns the type that `tokens` name, unless they name several.
fn named_kind(tokens: &[Token<'_>]) -> Option<&'static str> {
    let mut kinds = KINDS.into_iter().filter(|kind| words(tokens).any(|word| word.to_lowercase().contains(kind)));
    kinds.next().filter(|_| kinds.next().is_none())
}

fn words<'a>(tokens: &[Token<'a>]) -> impl Iterator<Item = &'a str> {
    tokens.iter().filter_map(|token| if let Word(word) = token { Some(*word) } else { None })
}

/// Returns the position after the last of the `marks` before `at`.
fn start_of(tokens: &[Token<'_>], at: usize, marks: &[char]) -> usize {
    tokens[..at].iter().rposition(|token| matches!(token, Mark(mark) if marks.contains(mark))).map_or(0, |at| at + 1)
}

/// Returns the position of the comma, semicolon or bracket that ends the item from `at` on.
fn end_of(tokens: &[Token<'_>], at: usize) -> usize {
    let mut depth = 0;
    let is_end = |token: &Token<'_>| {
        match token {
            Mark('(' | '[' | '{' | '<') => depth += 1,
            Mark(')' | ']' | '}' | '>') => depth -= 1,
            _ => {}
        }
        depth < 0 || (depth == 0 && matches!(token, Mark(',' | ';')))
    };
    tokens[at..].iter().position(is_end).map_or(tokens.len(), |len| at + len)
}

/// Splits Rust into tokens, without comments. Texts must have no escaped quotes.
fn tokens(source: &str) -> Vec<Token<'_>> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut tokens = Vec::new();
    let mut rest = source.trim_start();
    while let Some(first) = rest.chars().next() {
        let (token, after) = match first {
            '/' if rest.starts_with("//") => (None, rest.split_once('\n').map_or("", |(_, after)| after)),
            '"' => rest[1..].split_once('"').map_or((None, ""), |(text, after)| (Some(Text(text)), after)),
            _ if is_word(first) => {
                let (word, after) = rest.split_at(rest.find(|c| !is_word(c)).unwrap_or(rest.len()));
                (Some(Word(word)), after)
            }
            _ => (Some(Mark(first)), &rest[first.len_utf8()..]),
        };
        tokens.extend(token);
        rest = after.trim_start();
    }
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn registrations_are_found_in_each_style() {
        for (source, expect) in [
            (r#"struct M { a: Family<L, Gauge> } M { a: r.metric("skald_a", "An a") }"#, "skald_a gauge An a"),
            (r#"let help = "1 if b"; counter("loki_b", help, &m.b);"#, "loki_b counter 1 if b"),
            (r#"let c = ConstGauge::new(1); let name = "process_c"; e(name, "C", c.kind());"#, "process_c gauge C"),
            (r#"const COUNTERS: T = [("d", "D", f)]; r.sub_registry_with_prefix("skald_x");"#, "skald_x_d counter D"),
            (r#"gauge("skald_g", "G"); r.sub_registry_with_prefix("loki_x");"#, "skald_g gauge G"),
            (r#"f("skald_e_total", "tenant"); // g("skald_f", "F")"#, ""),
        ] {
            let shown = |metric: &Metric| format!("{} {} {}", metric.name, metric.kind.unwrap_or("?"), metric.help);
            assert_eq!(String::from_iter(find(source).iter().map(shown)), expect, "{source}");
        }
    }
}
