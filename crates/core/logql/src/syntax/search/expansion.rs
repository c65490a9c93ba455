//! The forms of a search that are rewritten before it is parsed, so that queriers of every version agree on their meaning.
//!
//! | Typed | Sent to other processes |
//! |---|---|
//! | `level:>=critical` | `level:(critical OR crit OR …)` |
//! | `status:>="500"`, `took:>'1.5 s'` | `status:>=500`, `took:>1.5s` |
//! | `status:!=200` | `NOT status:=200` |
//! | `user:='ann b'` | `user:="ann b"` |
//! | `user:'ann'` | `(user:"ann" OR "user:'ann'")`, because that text may be pasted from a line |

use std::borrow::Cow;

use skald_model::level;

use super::{CompareOp, Group, Lexer, SearchTerm, SearchText, TEXT_BYTES_MAX, comparison, phrase, split_operator};

/// Replaces the forms of this module in a search.
pub(crate) fn expand_comparisons(text: &str) -> Cow<'_, str> {
    match expanded(text) {
        // A new quote may close a stray one, and so make other terms. A second expansion must change nothing.
        Some(result) if expanded(&result).is_none() => result.into(),
        _ => text.into(),
    }
}

fn expanded(text: &str) -> Option<String> {
    if text.len() > TEXT_BYTES_MAX || !text.contains(['<', '>', '\'', '!']) {
        return None;
    }
    let balanced;
    let mut lexer = Lexer::expanding(text).run();
    if !lexer.expansions.is_empty() && !lexer.groups.is_empty() {
        balanced = without_open_groups(&lexer);
        lexer = Lexer::expanding(&balanced).run();
    }
    if lexer.expansions.is_empty() || !lexer.groups.is_empty() {
        return None;
    }
    let mut expanded = lexer.text.to_owned();
    for (place, expansion) in lexer.expansions.into_iter().rev() {
        expanded.replace_range(place, &expansion);
    }
    Some(expanded)
}

/// An unclosed parenthesis makes all parentheses text, also those of a list. So this closes a group that begins with an
/// expanded form. Any other unclosed parenthesis gets a wildcard before it, which makes it part of a word.
fn without_open_groups(lexer: &Lexer<'_>) -> String {
    let text = lexer.text;
    let is_one_word = |start: usize, end: usize| start < end && !text[start..end].contains(char::is_whitespace);
    let (mut balanced, mut copied, mut ends) = (String::new(), 0, String::new());
    for &Group { start, .. } in &lexer.groups {
        if lexer.expansions.iter().any(|(place, _)| is_one_word(start, place.start)) {
            ends.push_str(" )");
        } else if balanced.is_empty() || !is_one_word(copied, start) {
            balanced.extend([&text[copied..start], "*"]);
            copied = start;
        }
    }
    balanced + &text[copied..] + &ends
}

impl<'a> Lexer<'a> {
    pub(super) fn expanding(text: &'a str) -> Self {
        Self { expands: true, ..Self::new(text) }
    }

    /// Expands a `!=` that begins the `value` of the current term. Returns the test that it negates, or else `value`.
    pub(super) fn expand_negation(&mut self, value: &'a str) -> &'a str {
        let Some(after) = value.strip_prefix("!=") else { return value };
        if self.word_len(after) == 0 {
            return value;
        }
        let test = if after.starts_with(['(', '=']) { after } else { &value[1..] };
        let (start, end) = (self.offset(self.rest), self.offset(test));
        self.expansions.push((start..end, format!("NOT {}", &self.text[start..self.offset(value)])));
        test
    }

    /// Expands the `value` of the current term, and moves past it. Returns false if it needs no expansion.
    pub(super) fn expand_value(&mut self, own_field: Option<&str>, value: &'a str) -> bool {
        let mut start = self.offset(value);
        let (len, text) = if let Some((op, limit)) = split_operator(value) {
            let in_quotes = phrase(limit, '"').or_else(|| phrase(limit, '\''));
            let len = in_quotes.as_ref().map_or_else(|| self.word_len(limit), |(len, _)| *len);
            let expansion = match in_quotes {
                Some((_, limit)) => level_list(op, &limit).or_else(|| unquoted(op, &limit)),
                None => level_list(op, &limit[..len]),
            };
            let Some(text) = expansion else { return false };
            (op.symbol().len() + len, text)
        } else {
            let (equals, rest) = value.split_at(usize::from(value.starts_with('=')));
            let Some((len, content)) = phrase(rest, '\'') else { return false };
            let mut text = format!("{equals}{}", quoted(content));
            if let Some(name) = own_field
                && equals.is_empty()
            {
                start = self.offset(self.rest);
                text = format!("({name}:{text} OR {})", quoted(format!("{name}:{}", &rest[..len])));
            }
            (equals.len() + len, text)
        };
        self.rest = &value[len..];
        self.expansions.push((start..self.offset(self.rest), text));
        true
    }
}

fn quoted(text: String) -> SearchTerm {
    SearchTerm::Text(SearchText::Phrase(text))
}

/// Returns the comparison with a limit that was in quotes, where a space may precede its unit.
pub(super) fn unquoted(op: CompareOp, limit: &str) -> Option<String> {
    let (number, unit) = limit.split_at(limit.find(char::is_alphabetic).unwrap_or(limit.len()));
    let text = format!("{}{}{}", op.symbol(), number.trim(), unit.trim());
    comparison(&text).map(|_| text)
}

pub(super) fn level_list(op: CompareOp, limit: &str) -> Option<String> {
    let limit = level::rank(limit)?;
    let passes = |rank: u8| match op {
        CompareOp::Gt => rank > limit,
        CompareOp::Gte => rank >= limit,
        CompareOp::Lt => rank < limit,
        _ => rank <= limit,
    };
    let spellings: Vec<_> = level::spellings(passes).collect();
    (!spellings.is_empty()).then(|| format!("({})", spellings.join(" OR ")))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{
        super::{Search, tests::shown},
        *,
    };

    #[test]
    fn comparisons_of_levels_become_lists() {
        const WORST: &str =
            "(critical OR crit OR alert OR emerg OR emergency OR panic OR dpanic OR fatal OR ftl OR fata)";
        for (text, expect) in [
            ("a -level:>=FATAL b", "a -level:$ b"),
            ("(level:>err OR detected_level:>=critical) é", "(level:$ OR detected_level:$) é"),
            ("level:>='fatal'", "level:$"),
            ("severity:(debug OR >error)", "severity:(debug OR $)"),
            ("log.level:>=fatal Lvl:>error уровень:>err", "log.level:$ Lvl:$ уровень:$"),
            ("((a level:>error -(b c:(d", "*((a level:$ -*(b c:*(d"),
            ("(a OR level:>error) (", "(a OR level:$) *("),
            ("a (level:>error OR b", "a (level:$ OR b )"),
            ("level:(>error (b", "level:($ *(b )"),
            (r#"log.level:>="fatal" (a:>"500" OR b:<="1.5s")"#, "log.level:$ (a:>500 OR b:<=1.5s)"),
            ("level:<dbg", "level:(trace OR trc OR trce OR verbose OR vrb OR finer OR finest)"),
        ] {
            assert_eq!(expand_comparisons(text), expect.replace('$', WORST));
        }
        for same in [
            "level:>=40",
            "level:>unknown",
            "level:>fatal",
            "*:>warn",
            "level:=>warn",
            "\"level:>warn\"",
            "(a level:>5",
            "a:>\"b\"",
            "a:>\"5",
        ] {
            assert_eq!(expand_comparisons(same), same);
        }
    }

    #[test]
    fn an_unclosed_parenthesis_stays_in_its_word_beside_a_list() {
        let search = Search::parse(&expand_comparisons("b) lvl:<debug (a")).unwrap();
        let [first, SearchTerm::Any(list), last] = search.conditions() else { panic!("{search:?}") };
        assert_eq!([first, &list[0], last].map(shown), ["b)", "lvl has trace", "*(a"]);
    }

    #[test]
    fn after_a_field_single_quotes_quote_and_an_inequality_negates() {
        for (text, expect) in [
            (r#"a:>='500' b:>"1.5 s" c:<'10 KB'"#, "a:>=500 b:>1.5s c:<10KB"),
            ("a:!=200 -b:!==x", "NOT a:=200 -NOT b:=x"),
            (r#"(a:!="b c" OR 결과:!='d \'e\' "f"')"#, r#"(NOT a:="b c" OR NOT 결과:="d 'e' \"f\"")"#),
            ("a:!=(1 OR 2) b:(!=3 !='4' '5 6')", r#"NOT a:(1 OR 2) b:(NOT =3 NOT ="4" "5 6")"#),
            ("-a:'b c' d", r#"-(a:"b c" OR "a:'b c'") d"#),
            ("a:(b* -'c d') -'e'", r#"a:(b* -"c d") -'e'"#),
            ("(x a:'b'", r#"*(x (a:"b" OR "a:'b'")"#),
        ] {
            assert_eq!(expand_comparisons(text), expect);
        }
        for pasted in [
            "'info'",
            "KeyError: 'info'",
            "a != b",
            "a!=b",
            "a:!=",
            "(a:!=)",
            "a:'b',",
            "a:'it's'",
            "*:'a'",
            "a:>'1 2'",
        ] {
            assert_eq!(expand_comparisons(pasted), pasted);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 5000, failure_persistence: None, ..ProptestConfig::default() })]

        /// Queriers parse the text that the frontend has expanded.
        #[test]
        fn a_search_is_expanded_once(text in r#"([é"'()* =-]|a:|!=|<debug|<"5"|OR){0,14}"#) {
            let expanded = expand_comparisons(&text);
            prop_assert_eq!(expand_comparisons(&expanded), &*expanded);
        }

        #[test]
        fn any_value_means_the_same_in_both_quotes(value in r#"[aé"'\\()!= -]{0,6}"#, around in "(x |\\(x\\) |y:1 OR )?") {
            let single = format!("'{}'", value.replace('\\', r"\\").replace('\'', r"\'"));
            let term = |text: String| Search::parse(&expand_comparisons(&format!("{around}{text}"))).unwrap().term;
            let double = quoted(value);
            prop_assert_eq!(term(format!("a:={single}")), term(format!("a:={double}")));
            prop_assert_eq!(term(format!("a:!={single}")), term(format!("-a:={double}")));
            prop_assert_eq!(term(format!("a:(b -{single})")), term(format!("a:(b -{double})")));
        }
    }
}
