//! The forms that work for searches that are written as other tools would take them. Pure.

use std::{net::IpAddr, sync::LazyLock};

use regex::{Captures, Regex};
use skald_logql::{
    LogExpr, field_names, nameable, parse_log_selector_allow_empty,
    syntax::{Misreading, ast::Stage, quote},
};

const NAME: &str = r"[A-Za-z_@[^\s[:ascii:]]][-\w.@[^\s[:ascii:]]]*";
const PHRASE: &str = r#""(?:[^"\\]|\\.)*""#;

/// A query that its author may have meant.
pub(super) struct Rewrite {
    pub(super) log: LogExpr,
    /// Its plain search, unless it needs further stages.
    pub(super) search: Option<String>,
    /// The text that shows the user the difference.
    pub(super) shown: String,
    /// The sentence that tells why the search has not worked, if that is not plain to see.
    pub(super) cause: Option<String>,
}

/// Returns the rewrites of the first search in `log`, the likeliest first.
pub(super) fn rewrites(log: &LogExpr) -> Vec<Rewrite> {
    let mut searches = log.stages.iter().enumerate().filter_map(|(at, stage)| match stage {
        Stage::Search(search) => Some((at, search.text.as_str())),
        _ => None,
    });
    let Some((at, typed)) = searches.next() else { return Vec::new() };
    let rewrite = |words: String, stages: String, cause: Option<String>| {
        let search = if words.is_empty() { String::new() } else { format!("| search {}", quote(&words)) };
        let added = parse_log_selector_allow_empty(&format!("{{}} {search} {stages}")).ok()?.stages;
        if words == typed {
            return None;
        }
        let mut log = log.clone();
        log.stages.splice(at..=at, added);
        let shown = if stages.is_empty() { words.clone() } else { log.to_string() };
        Some(Rewrite { log, search: stages.is_empty().then_some(words), shown, cause })
    };
    let (words, stages) = without_subnets(&with_operators(typed));
    let (pasted, negated) = with_dashes_quoted(typed);
    let leaves_out = negated.map(|word| format!("{word} leaves out the lines with {}.", &word[1..]));
    let in_any_case = Some("Quoted text is found only in its own case.".to_owned());
    let all = [
        rewrite(words, stages, None),
        rewrite(pasted, String::new(), leaves_out),
        rewrite(without_quotes(typed), String::new(), in_any_case),
    ];
    all.into_iter().flatten().collect()
}

/// Compiles an expression that begins at the start of a word. Phrases match too, so that nothing is found within them.
fn outside_phrases(pattern: &str) -> Regex {
    Regex::new(&format!(r"{PHRASE}|(?<start>^|[\s(]){pattern}")).expect("the expressions of this file are valid")
}

/// Replaces each match of an expression from [`outside_phrases`] for which `change` has a text.
fn replaced(text: &str, regex: &Regex, mut change: impl FnMut(&Captures<'_>) -> Option<String>) -> String {
    let replace = |found: &Captures<'_>| {
        let changed = found.name("start").and_then(|start| Some(start.as_str().to_owned() + &change(found)?));
        changed.unwrap_or_else(|| found[0].to_owned())
    };
    regex.replace_all(text, replace).into_owned()
}

/// Corrects the misread words. Unlike their warning, it also guesses at `a: 1` and `5xx`, which are common in pasted text.
fn with_operators(text: &str) -> String {
    static GUESS: LazyLock<Regex> =
        LazyLock::new(|| outside_phrases(&format!(r"(?:(?<name>-?{NAME}): +|(?<not>-?)(?<class>[1-5](?i:xx))\b)")));
    let text = replaced(text, &GUESS, |found| match found.name("name") {
        Some(name) => Some(format!("{}:", name.as_str())),
        None => Some(format!("{}status:{}", &found["not"], &found["class"])),
    });
    Misreading::of(&text).and_then(|misreading| misreading.corrected).unwrap_or(text)
}

/// Returns `text` without its subnets, and the stages that test these. Only a condition on all lines can be a stage.
fn without_subnets(text: &str) -> (String, String) {
    static SUBNET: LazyLock<Regex> = LazyLock::new(|| {
        let subnet = r"(?:\d{1,3}(?:\.\d{1,3}){3}|[0-9a-fA-F]{0,4}(?::[0-9a-fA-F]{0,4}){2,7})/\d{1,3}";
        outside_phrases(&format!(r"(?<not>-)?(?:(?<name>{NAME}):=?)??(?<subnet>{subnet})\b"))
    });
    let mut stages = Vec::new();
    let words = replaced(text, &SUBNET, |found| {
        let (address, bits) = found["subnet"].split_once('/')?;
        let bits_max = if address.parse::<IpAddr>().ok()?.is_ipv4() { 32 } else { 128 };
        bits.parse::<u8>().ok().filter(|&bits| bits <= bits_max)?;
        let (subnet, is_negated) = (quote(&found["subnet"]), found.name("not").is_some());
        stages.push(match found.name("name").map(|name| field_names::of_key(name.as_str())) {
            Some(name) => {
                let (label, stage) = if name.is_ascii() { (name, None) } else { nameable(&name) };
                let op = if is_negated { "!=" } else { "=" };
                format!("{} | {label} {op} ip({subnet})", stage.unwrap_or(Stage::ALL_FIELDS))
            }
            None => format!("{} ip({subnet})", if is_negated { "!=" } else { "|=" }),
        });
        Some(String::new())
    });
    match stages.is_empty() || text.contains(" OR ") {
        true => (text.to_owned(), String::new()),
        false => (words.trim().to_owned(), stages.join(" ")),
    }
}

/// Returns `text` with its negated words in quotes, and the first of these.
fn with_dashes_quoted(text: &str) -> (String, Option<String>) {
    static NEGATED: LazyLock<Regex> = LazyLock::new(|| outside_phrases(r#"(?<word>-[\w/.@][^\s"\\)]*)"#));
    let mut first = None;
    let quoted = replaced(text, &NEGATED, |found| {
        first.get_or_insert_with(|| found["word"].to_owned());
        Some(format!("\"{}\"", &found["word"]))
    });
    (quoted, first)
}

/// Returns `text` with the words of its phrases, which are then found in any case.
fn without_quotes(text: &str) -> String {
    static WORDS: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#"(^|\s)"(\w[\w ]*)""#).expect("the expressions of this file are valid"));
    WORDS.replace_all(text, |found: &Captures<'_>| found[1].to_owned() + &found[2].to_lowercase()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_misses_get_the_form_that_works() {
        let cases: &[(&str, &[&str])] = &[
            ("status=502", &["status:502"]),
            (r#"a.b == "x=1" (c >= 5 d!=e) f: 1"#, &[r#"a.b:"x=1" (c:>=5 -d:e) f:1"#]),
            ("결과=실패 код:5xx", &["결과:실패 код:(>=500 <=599)"]),
            ("level>=warn", &["level:>=warn"]),
            ("status:5xx", &["status:(>=500 <=599)"]),
            ("code=4XX 5xx", &["code:(>=400 <=499) status:(>=500 <=599)"]),
            ("status:[500 TO 504]", &["status:(>=500 <=504)"]),
            ("a or b and not c || orange", &["a OR b AND NOT c OR orange"]),
            ("client:10.0.0.0/8", &[r#"{a="b"} | fields | client=ip("10.0.0.0/8")"#]),
            ("denied fd00::/8", &[r#"{a="b"} | search "denied" |= ip("fd00::/8")"#]),
            ("a OR 10.0.0.0/8", &[]),
            ("exited with code -1", &[r#"exited with code "-1""#]),
            (r#""Payment Failed" x=1"#, &[r#""Payment Failed" x:1"#, "payment failed x=1"]),
            (r#""a=1 or -2" status:502 a-b 999.0.0.0/8"#, &[]),
        ];
        for (typed, expect) in cases {
            let log = skald_logql::parse_log_selector(&format!(r#"{{a="b"}} | search {}"#, quote(typed))).unwrap();
            assert_eq!(rewrites(&log).iter().map(|rewrite| &rewrite.shown).collect::<Vec<_>>(), *expect, "{typed}");
        }
    }
}
