//! Tells plain search from LogQL, and turns it into LogQL.

use crate::{
    parse::{parse_allow_empty, parse_matchers_allow_empty},
    syntax::quote,
};

/// The functions with which a metric query can begin, apart from those that end in `_over_time` or `rate`.
const FUNCTIONS: &str = "sum avg min max count stddev stdvar topk bottomk approx_topk sort sort_desc vector \
                         label_replace rate_counter approx_count_distinct";

/// Text that is meant as a plain search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlainSearch<'a> {
    /// The stream selector with which it begins, if any.
    pub selector: Option<&'a str>,
    pub(crate) words: &'a str,
}

impl<'a> PlainSearch<'a> {
    /// Returns `None` if `text` is empty or is meant as LogQL, even if it has mistakes.
    pub fn of(text: &'a str) -> Option<Self> {
        let text = text.trim();
        if let Some((selector, words)) = split_selector(text) {
            let is_logql = ["|", "!", "#", "[", "=", "~", "}", "//", "/*"].iter().any(|start| words.starts_with(start));
            return (!words.is_empty() && !is_logql).then_some(Self { selector: Some(selector), words });
        }
        // `502` and `2026-01-31` are valid LogQL too, but nobody means them so.
        let is_sum = text.contains('+') && !text.starts_with('+') && parse_allow_empty(text).is_ok();
        (!text.is_empty() && !is_sum && !looks_like_logql(text)).then_some(Self { selector: None, words: text })
    }

    /// Returns the LogQL query. Unless the search has a selector, it selects the streams that have `label`.
    pub fn to_logql(self, label: &str) -> String {
        let selector = self.selector.map_or_else(|| format!(r#"{{{label}=~".+"}}"#), str::to_owned);
        match self.words {
            "*" => selector,
            words if words.contains(['"', '\\']) && !words.contains(['`', '\r']) => {
                format!("{selector} | search `{words}`")
            }
            words => format!("{selector} | search {}", quote(words)),
        }
    }
}

/// Splits a valid selector from the start of `text`.
pub(crate) fn split_selector(text: &str) -> Option<(&str, &str)> {
    text.starts_with('{').then_some(())?;
    let (mut open_quote, mut is_escaped) = (None, false);
    let end = text.find(|character| {
        match open_quote {
            _ if is_escaped => is_escaped = false,
            Some('"') if character == '\\' => is_escaped = true,
            Some(quote) if character == quote => open_quote = None,
            None if matches!(character, '"' | '`') => open_quote = Some(character),
            _ => {}
        }
        open_quote.is_none() && character == '}'
    })?;
    let (selector, words) = text.split_at(end + 1);
    parse_matchers_allow_empty(selector).ok().map(|_| (selector, words.trim_start()))
}

/// Returns whether `text` has the start of a selector or of a metric query. Pasted JSON has neither.
fn looks_like_logql(text: &str) -> bool {
    let code: String = text.split_inclusive('\n').filter(|line| !line.trim_start().starts_with('#')).collect();
    let start = code.trim_start_matches(|c: char| c.is_whitespace() || c == '(');
    if let Some(inside) = start.strip_prefix('{') {
        return !is_dumped(inside.trim_start());
    }
    let has_selector = code
        .split('(')
        .skip(1)
        .filter_map(|after| after.trim_start().strip_prefix('{'))
        .any(|inside| inside.trim_start().trim_start_matches(in_name).trim_start().starts_with(['=', '!']));
    has_selector || begins_metric(start) || code.contains("vector(")
}

/// Returns whether the text after a brace is that of JSON, or of a map or a struct as programs print them.
fn is_dumped(inside: &str) -> bool {
    let (name, after) = split_name(inside.trim_start_matches('\''));
    let after = after.trim_start_matches('\'').trim_start();
    // `{app:"shop"}` is a mistyped selector.
    let is_key =
        after.strip_prefix(':').is_some_and(|value| inside.starts_with('\'') || !value.trim_start().starts_with('"'));
    inside.starts_with('"') || is_key || name.starts_with(|c: char| c.is_ascii_digit())
}

/// Returns whether `text` begins with a function of LogQL. SQL has some of the same names, but other arguments.
fn begins_metric(text: &str) -> bool {
    let (name, after) = split_name(text);
    let (name, after) = (name.to_ascii_lowercase(), after.trim_start());
    let is_range = name.ends_with("_over_time") || matches!(&*name, "rate" | "bytes_rate");
    let grouping = after.strip_prefix("by").or(after.strip_prefix("without"));
    let Some(arguments) = grouping.unwrap_or(after).trim_start().strip_prefix('(') else { return false };
    let (first, rest) = split_name(arguments.trim_start());
    let is_column =
        rest.starts_with('*') || first.starts_with(|c: char| !c.is_ascii_digit()) && rest.starts_with([')', '.']);
    is_range || FUNCTIONS.split(' ').any(|function| function == name) && (grouping.is_some() || !is_column)
}

fn in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

fn split_name(text: &str) -> (&str, &str) {
    text.split_at(text.find(|character| !in_name(character)).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{parse_log_selector, syntax::ast::Stage};

    #[test]
    fn plain_text_becomes_a_search_stage() {
        for (text, expect) in [
            (" status:502 -mail ", r#"{l=~".+"} | search "status:502 -mail""#),
            ("*", r#"{l=~".+"}"#),
            ("502", r#"{l=~".+"} | search "502""#),
            ("#12 count of generate(x)", r##"{l=~".+"} | search "#12 count of generate(x)""##),
            ("{'added': 0,", r#"{l=~".+"} | search "{'added': 0,""#),
            ("{Name:ann Age:3}", r#"{l=~".+"} | search "{Name:ann Age:3}""#),
            ("count(*) from carts", r#"{l=~".+"} | search "count(*) from carts""#),
            ("max(c.id)", r#"{l=~".+"} | search "max(c.id)""#),
            (r#"{"a":1}"#, r#"{l=~".+"} | search `{"a":1}`"#),
            (r#"" | drop a `"#, r#"{l=~".+"} | search "\" | drop a `""#),
            (r#"{a="}\"", b=`\`} "x y""#, r#"{a="}\"", b=`\`} | search `"x y"`"#),
        ] {
            let plain = PlainSearch::of(text).unwrap();
            assert_eq!(plain.to_logql("l"), expect);
            let stages = parse_log_selector(expect).unwrap().stages;
            assert!(stages.iter().all(|stage| matches!(stage, Stage::Search(search) if search.text == plain.words)));
        }
    }

    #[test]
    fn logql_stays_even_with_mistakes() {
        for text in [
            " ",
            r#"{a="b"}"#,
            r#"{a="b"} |= "x""#,
            r#"{a="b"} # all"#,
            "{a=",
            "# note\n{a=\"b\"}",
            "sum by (a",
            "sum by (a)",
            "sum(",
            "sum(rate(x[5m]))",
            "topk(3, x)",
            r#"{a:"b"}"#,
            "{'a'='b'}",
            "{a}",
            r#"2 * cuont_over_time({a="b"}[1m])"#,
            "1+1",
            "2 * vector(1)",
        ] {
            assert_eq!(PlainSearch::of(text), None, "{text}");
        }
    }
}
