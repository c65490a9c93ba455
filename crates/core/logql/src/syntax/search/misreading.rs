//! The words of a search that look like an operator or a comparison, as other tools write them.
//!
//! Such text may also be pasted from a line, so it keeps its meaning, and only gets a warning.

use std::sync::LazyLock;

use regex::{Captures, Regex};

use super::{
    Lexer, SearchTerm, TEXT_BYTES_MAX, Token, comparison,
    expansion::{level_list, unquoted},
    split_operator,
};

/// Most terms that a warning names.
const NAMED_MAX: usize = 3;

const NAME: &str = r"[A-Za-z_@[^\s[:ascii:]]](?:[-\w.@[^\s[:ascii:]]]*[\w@[^\s[:ascii:]]])?";
const QUOTED: &str = r#""(?:[^"\\]|\\.)*"|'[^']*'|“[^”]*”"#;

const NEEDS_LIMIT: &str = "A comparison needs a number, a duration, a size or a level, as in `took:>1.5s`";
const NO_REGEX: &str = "A search has the wildcard `*`, but regular expressions need LogQL";

/// The words of a search that were probably not meant as words.
#[derive(Debug, PartialEq, Eq)]
pub struct Misreading {
    /// The sentences that name them, and the form to write.
    pub warning: String,
    /// The search with that form, if there is one.
    pub corrected: Option<String>,
}

/// The form that some text should have, or the reason why there is none.
type Meant = Result<String, &'static str>;

impl Misreading {
    /// Examines the text of a search, as it was typed.
    pub fn of(text: &str) -> Option<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return None;
        }
        let mut lexer = Lexer::expanding(text).run();
        if !lexer.groups.is_empty() {
            lexer = Lexer { has_groups: false, ..Lexer::expanding(text) }.run();
        }
        let (mut named, mut reason) = (Vec::new(), None);
        let (mut corrected, mut copied) = (String::new(), 0);
        for (at, place) in lexer.places.iter().enumerate() {
            if place.start < copied {
                continue;
            }
            let Some((len, meant)) = lexer.meant(at) else { continue };
            let typed = &text[place.start..place.start + len];
            corrected.extend([&text[copied..place.start], meant.as_deref().unwrap_or(typed)]);
            copied = place.start + len;
            reason = reason.or(meant.err());
            let name = format!("`{typed}`");
            if named.len() < NAMED_MAX && !named.contains(&name) {
                named.push(name);
            }
        }
        let verb = match named.len() {
            0 => return None,
            1 => "was",
            _ => "were",
        };
        let corrected = Some(corrected + &text[copied..]).filter(|corrected| corrected != text);
        let mut warning = format!("{} {verb} searched as text", named.join(", "));
        warning.extend(corrected.iter().map(|it| format!(". Unless you mean that text, write `{it}`")));
        warning.extend(reason.map(|reason| format!(". {reason}")));
        Some(Self { warning, corrected })
    }
}

impl Lexer<'_> {
    /// Returns the length of the misread text that begins with token `at`, and its meaning.
    fn meant(&self, at: usize) -> Option<(usize, Meant)> {
        let (token, place) = (&self.tokens[at], &self.places[at]);
        if !matches!(token, Token::Term(_) | Token::Minus) {
            return None;
        }
        let (word, rest) = (&self.text[place.clone()], &self.text[place.start..]);
        let follows_term = at > 0 && matches!(self.tokens[at - 1], Token::Term(_) | Token::Close);
        let precedes_term = self.tokens.get(at + 1).is_some_and(|next| *next != Token::Close);
        let operator = match &*word.to_ascii_lowercase() {
            "or" | "||" if follows_term && precedes_term => Some("OR".to_owned()),
            "and" | "&&" if follows_term && precedes_term => Some("AND".to_owned()),
            "not" if precedes_term => Some("NOT".to_owned()),
            _ => within_word(word),
        };
        let has_field = matches!(token, Token::Term(SearchTerm::Field { .. }));
        operator.map(|meant| (word.len(), Ok(meant))).or_else(|| form(rest)).or_else(|| test(rest, has_field))
    }
}

/// Corrects `!a`, `a|b` and `name:a|b`.
fn within_word(word: &str) -> Option<String> {
    let is_plain = |text: &str| !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || c == '_');
    if let Some(negated) = word.strip_prefix('!') {
        return negated.starts_with(char::is_alphanumeric).then(|| format!("-{negated}"));
    }
    let value = super::split_field(word).1;
    let alternatives: Vec<_> = value.split("||").flat_map(|part| part.split('|')).collect();
    (alternatives.len() > 1 && alternatives.iter().all(|it| is_plain(it)))
        .then(|| format!("{}({})", &word[..word.len() - value.len()], alternatives.join(" OR ")))
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant pattern")
}

/// Corrects `a:5xx`, `a:[1 TO 2]`, `a:1..2` and curly quotes at the start of `text`.
fn form(text: &str) -> Option<(usize, Meant)> {
    static FORMS: LazyLock<Regex> = LazyLock::new(|| {
        let number = r"[0-9]+(?:\.[0-9]+)?[A-Za-z]*";
        let class = r"(?<class>[1-5])(?i:xx)(?-u:\b)";
        let range = format!(r"\[(?<from>[\w.]+) (?i:to) (?<to>[\w.]+)\]|(?<low>{number})\.\.(?<high>{number})");
        regex(&format!(r#"^(?:(?<name>-?{NAME})[:=](?:{class}|{range})|(?<head>-?(?:{NAME}:=?)?)“(?<text>[^”"\\]*)”)"#))
    });
    let found = FORMS.captures(text)?;
    let part = |name| found.name(name).map(|part| part.as_str());
    let meant = match (part("name"), part("class")) {
        (Some(name), Some(class)) => format!("{name}:(>={class}00 <={class}99)"),
        (Some(name), None) => {
            format!("{name}:(>={} <={})", part("from").or(part("low"))?, part("to").or(part("high"))?)
        }
        (None, _) => format!("{}\"{}\"", part("head")?, part("text")?),
    };
    Some((found[0].len(), Ok(meant)))
}

/// Corrects a test of a field at the start of `text`, such as `a=1`, `a => 1` or `a:>1 sec`. In a group such as `a:(=>1)`, the
/// term `has_field` without naming it.
fn test(text: &str, has_field: bool) -> Option<(usize, Meant)> {
    static TEST: LazyLock<Regex> = LazyLock::new(|| {
        let operator = r"(?<before>\s*)(?<op>=>|=<|<>|[=!]?~|[=!]={0,2}|[<>]=?)(?<after>\s*)";
        let value = format!(r"(?<value>{QUOTED}|[^\s)=][^\s)]*)(?: (?<unit>[A-Za-z]+)(?:[\s)]|$))?");
        regex(&format!(r"^(?:(?<not>-)?(?<name>{NAME})(?<colon>:)?)?{operator}{value}"))
    });
    let found = TEST.captures(text)?;
    let head = match found.name("name") {
        Some(name) => format!("{}:", name.as_str()),
        None if has_field => String::new(),
        None => return None,
    };
    let (op, value, len) = (&found["op"], &found["value"], found.name("value")?.end());
    let (has_colon, is_negated) = (found.name("colon").is_some() || head.is_empty(), found.name("not").is_some());
    let is_attached = has_colon && found["before"].is_empty() && found["after"].is_empty();
    let minus = |negates: bool| if is_negated == negates { "" } else { "-" };
    let meant = match op {
        "=>" | "=<" | "<" | ">" | "<=" | ">=" => {
            let (len, meant) = ordering(&found, is_attached)?;
            return Some((len, meant.map(|test| format!("{}{head}{test}", minus(false)))));
        }
        "=" | "!=" | "!==" if is_attached => return None,
        // `~/src` is a path, and `!` ends a sentence.
        "~" if !is_attached || !value.starts_with(['"', '\'']) => return None,
        "!" if !is_attached => return None,
        "~" | "=~" | "!~" => Err(NO_REGEX),
        // In `user= took=5`, the first value is empty.
        _ if !has_colon && found["before"].is_empty() && !found["after"].is_empty() => return None,
        _ => {
            let equals = if has_colon && op != "!" { "=" } else { "" };
            let value = value.strip_circumfix('“', '”').map_or_else(|| value.to_owned(), |it| format!("\"{it}\""));
            match minus(!op.starts_with('=')) {
                "-" if head.is_empty() => Ok(format!("NOT {equals}{value}")),
                minus => Ok(format!("{minus}{head}{equals}{value}")),
            }
        }
    };
    Some((len, meant))
}

/// Corrects the operator and the limit of a comparison. Text such as `List<String>` has no valid limit, and is left alone.
fn ordering(found: &Captures<'_>, is_attached: bool) -> Option<(usize, Meant)> {
    let (typed_op, value) = (&found["op"], found.name("value")?);
    let (op, _) = split_operator(match typed_op {
        "=>" => ">=",
        "=<" => "<=",
        other => other,
    })?;
    let is_valid_form = is_attached && typed_op == op.symbol();
    if let Some(unit) = found.name("unit")
        && value.as_str().parse::<f64>().is_ok()
        && let Some(limit) = with_short_unit(value.as_str(), unit.as_str())
    {
        return Some((unit.end(), Ok(format!("{}{limit}", op.symbol()))));
    }
    let read = |limit: &str| level_list(op, limit).map(|_| format!("{}{limit}", op.symbol())).or(unquoted(op, limit));
    let limit = value.as_str().trim_matches(['"', '\'', '“', '”']);
    let is_in_valid_quotes =
        ['"', '\''].into_iter().any(|mark| value.as_str().strip_circumfix(mark, mark) == Some(limit));
    if is_valid_form && read(limit).is_some() && (is_in_valid_quotes || limit == value.as_str()) {
        return None;
    }
    let (number, unit) = limit.split_at(limit.find(char::is_alphabetic).unwrap_or(limit.len()));
    match read(limit).or_else(|| read(&with_short_unit(number.trim(), unit)?)) {
        Some(test) => Some((value.end(), Ok(test))),
        // Mail servers log `from:<ann@example.org>`.
        None => (is_valid_form && !limit.contains('>')).then_some((value.end(), Err(NEEDS_LIMIT))),
    }
}

/// Returns `number` with a `unit` of time or size as LogQL writes it: `5` and `minutes` give `5m`.
pub(crate) fn with_short_unit(number: &str, unit: &str) -> Option<String> {
    let short = match &*unit.to_ascii_lowercase() {
        "ms" | "msec" | "msecs" | "millis" | "millisecond" | "milliseconds" => "ms",
        "s" | "sec" | "secs" | "second" | "seconds" => "s",
        "min" | "mins" | "minute" | "minutes" => "m",
        "h" | "hr" | "hrs" | "hour" | "hours" => "h",
        "byte" | "bytes" => "B",
        "ns" | "us" | "m" | "kb" | "mb" | "gb" | "tb" | "kib" | "mib" | "gib" | "tib" => unit,
        _ => return None,
    };
    let limit = format!("{number}{short}");
    comparison(&format!(">{limit}")).map(|_| limit)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_forms_of_other_tools_are_corrected() {
        for (typed, expect) in [
            ("error or timeout", "error OR timeout"),
            ("a Or b and not c || orange && (d or e)", "a OR b AND NOT c OR orange AND (d OR e)"),
            ("!debug a|b c:d||e", "-debug (a OR b) c:(d OR e)"),
            (r#"a.b == "x=1" (c >= 5 d!=e) -f<>1 g='h i'"#, r#"a.b:"x=1" (c:>=5 -d:e) f:1 g:'h i'"#),
            ("a => 500 b:=<5 c: >5 d:> 5 e>'5' level>=warn", "a:>=500 b:<=5 c:>5 d:>5 e:>5 level:>=warn"),
            ("a:==b c:= d e:<>f g:!h", "a:=b c:=d -e:=f -g:h"),
            (r#"a:>1.5 s b:>1sec c>10 MB d:<"2 minutes" e:>“5” x"#, "a:>1.5s b:>1s c:>10MB d:<2m e:>5 x"),
            ("a:(500 or =>502 <>503)", "a:(500 OR >=502 NOT =503)"),
            ("결과=실패 код:5xx -code=4XX", "결과:실패 код:(>=500 <=599) -code:(>=400 <=499)"),
            ("a:[500 TO 504] b:1s..2.5s", "a:(>=500 <=504) b:(>=1s <=2.5s)"),
            ("“a or b” -c:“d”", r#""a or b" -c:"d""#),
            ("level:>=warn or (a", "level:>=warn OR (a"),
        ] {
            assert_eq!(Misreading::of(typed).and_then(|it| it.corrected).as_deref(), Some(expect), "{typed}");
            assert_eq!(Misreading::of(expect), None, "{expect}");
        }
    }

    #[test]
    fn the_warning_names_the_text_and_the_form_to_write() {
        for (typed, expect) in [
            ("a or b or c", "`or` was searched as text. Unless you mean that text, write `a OR b OR c`".to_owned()),
            ("took:>slow", format!("`took:>slow` was searched as text. {NEEDS_LIMIT}")),
            ("a=~b.* c:>2026-01-01", format!("`a=~b.*`, `c:>2026-01-01` were searched as text. {NO_REGEX}")),
        ] {
            assert_eq!(Misreading::of(typed).unwrap().warning, expect);
        }
    }

    #[test]
    fn valid_forms_and_everyday_text_get_no_warning() {
        for text in [
            r#"a:=b a:="b or c" a:!=1 a:!='b c' a:'x=1 or y' a:>=500 a:>"1.5 s" a:>'5' level:>=warn a:(>1 <5) a:=5xx"#,
            r#""a or b" "a=1" a OR b NOT c"#,
            "or a (and b) c not",
            "a:>500 slow",
            "error: timeout KeyError: 'info' 5xx",
            "List<String> a -> b a->5 x => y from:<ann@example.org> a=<none> dir:~/src hello! done!now abc== user= a",
            "https://example.org/?a=b 1+1=2 a | b > 5x",
        ] {
            assert_eq!(Misreading::of(text), None, "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn no_text_panics(text in r#"([aé5:="'“”|!~()<> -]|or|xx|sec){0,14}"#) {
            prop_assert!(Misreading::of(&text).is_none_or(|it| it.corrected.as_ref() != Some(&text)));
        }

        /// Every way to write a comparison is either read as one, or corrected to it.
        #[test]
        fn a_comparison_is_read_or_corrected(
            name in "(took|a\\.b|결과)", colon in ":?", before in " ?", op in "(>=|=>)", after in " ?",
            mark in "[\"']?", unit in " ?(s|sec|seconds)",
        ) {
            let typed = format!("x {name}{colon}{before}{op}{after}{mark}1.5{unit}{mark} y");
            let text = Misreading::of(&typed).and_then(|it| it.corrected).unwrap_or(typed);
            prop_assert_eq!(super::super::expand_comparisons(&text), format!("x {name}:>=1.5s y"));
        }
    }
}
