//! The syntax of plain search: words, quotes, `-word`, `OR`, parentheses and `field:value`.
//!
//! People paste pieces of log lines, so no text is a syntax error. A quote, parenthesis or operator that does not fit
//! is part of a word. `expansion` rewrites the forms that only users write, and `misreading` finds the words that were
//! probably meant as operators.

mod expansion;
mod misreading;

use std::{
    fmt::{self, Display, Formatter},
    iter::Peekable,
    ops::Range,
    vec::IntoIter,
};

use skald_go_compat::{bytes, duration};

use super::{
    ParseError,
    ast::{CompareOp, FieldTest, Search, SearchTerm, SearchText, Unit},
};
use crate::{field_names, number::Number};
pub(crate) use expansion::expand_comparisons;
pub use misreading::Misreading;
pub(crate) use misreading::with_short_unit;

/// Limit on the words of a search, and on its operators and parentheses, which bound the depth of its tree.
const WORDS_MAX: usize = 256;
const TOKENS_MAX: usize = 2 * WORDS_MAX;

/// Limit on the text of a search.
const TEXT_BYTES_MAX: usize = 8 << 10;

const COMPARISONS: [CompareOp; 4] = [CompareOp::Gte, CompareOp::Lte, CompareOp::Gt, CompareOp::Lt];

#[derive(Debug, PartialEq)]
enum Token {
    Term(SearchTerm),
    Minus,
    Open,
    Close,
    /// `AND`, `OR` or `NOT`.
    Operator(&'static str),
}

type Tokens = Peekable<IntoIter<Token>>;

impl Search {
    /// Parses a plain search.
    ///
    /// # Errors
    /// It is too long, or has too many words.
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(ParseError::general(format!("a search can have at most {TEXT_BYTES_MAX} bytes")));
        }
        let mut lexer = Lexer::new(text).run();
        if !lexer.groups.is_empty() {
            lexer = Lexer { has_groups: false, ..Lexer::new(text) }.run();
        }
        let words = lexer.tokens.iter().filter(|token| matches!(token, Token::Term(_))).count();
        if words.max(lexer.tokens.len() - words) > WORDS_MAX {
            return Err(ParseError::general(format!("a search can have at most {WORDS_MAX} words")));
        }
        let term = group(&mut lexer.tokens.into_iter().peekable());
        Ok(Self { text: text.to_owned(), term })
    }
}

fn split_operator(text: &str) -> Option<(CompareOp, &str)> {
    COMPARISONS.into_iter().find_map(|op| Some((op, text.strip_prefix(op.symbol())?)))
}

/// Parses terms up to the end, or through a closing parenthesis.
fn group(tokens: &mut Tokens) -> SearchTerm {
    let (mut alternatives, mut terms) = (Vec::new(), Vec::new());
    while let Some(token) = tokens.next() {
        let is_between_terms = !terms.is_empty() && has_term(tokens);
        match token {
            Token::Close => break,
            Token::Operator("AND") if is_between_terms => {}
            Token::Operator("OR") if is_between_terms => {
                alternatives.push(joined(std::mem::take(&mut terms), SearchTerm::All));
            }
            token => terms.push(term(token, tokens)),
        }
    }
    alternatives.push(joined(terms, SearchTerm::All));
    joined(alternatives, SearchTerm::Any)
}

fn term(first: Token, tokens: &mut Tokens) -> SearchTerm {
    let negates = matches!(first, Token::Minus | Token::Operator("NOT"));
    if negates && let Some(next) = tokens.next_if(|next| *next != Token::Close) {
        return SearchTerm::Not(Box::new(term(next, tokens)));
    }
    match first {
        Token::Term(term) => term,
        Token::Open => group(tokens),
        Token::Operator(text) => word(text),
        Token::Minus => word("-"),
        Token::Close => word(")"),
    }
}

fn has_term(tokens: &mut Tokens) -> bool {
    tokens.peek().is_some_and(|next| *next != Token::Close)
}

fn joined(mut terms: Vec<SearchTerm>, join: fn(Vec<SearchTerm>) -> SearchTerm) -> SearchTerm {
    if terms.len() == 1 { terms.remove(0) } else { join(terms) }
}

fn word(text: &str) -> SearchTerm {
    SearchTerm::Text(SearchText::Word(text.to_owned()))
}

/// An open group.
struct Group<'a> {
    /// The offset of its parenthesis.
    start: usize,
    /// The field that its terms test, as in `status:(500 OR 502)`.
    field: Option<&'a str>,
}

struct Lexer<'a> {
    text: &'a str,
    rest: &'a str,
    /// True if parentheses group terms. Otherwise they are text.
    has_groups: bool,
    groups: Vec<Group<'a>>,
    tokens: Vec<Token>,
    /// The bytes of each token.
    places: Vec<Range<usize>>,
    /// True if the forms of `expansion` are recognised. Their tokens are then only placeholders.
    expands: bool,
    /// The place of each such form, and its replacement, in order.
    expansions: Vec<(Range<usize>, String)>,
}

impl<'a> Lexer<'a> {
    fn new(text: &'a str) -> Self {
        let (groups, tokens, places, expansions) = Default::default();
        Self { text, rest: text.trim_start(), has_groups: true, groups, tokens, places, expands: false, expansions }
    }

    fn run(mut self) -> Self {
        while !self.rest.is_empty() && self.tokens.len() <= TOKENS_MAX {
            let start = self.offset(self.rest);
            let token = self.token();
            self.tokens.push(token);
            self.places.push(start..self.offset(self.rest));
            self.rest = self.rest.trim_start();
        }
        self
    }

    /// Returns the offset at which `end`, an end of the text, begins.
    fn offset(&self, end: &str) -> usize {
        self.text.len() - end.len()
    }

    fn token(&mut self) -> Token {
        // `->` and `--force` are words.
        let begins_term = |c: char| c.is_alphanumeric() || "\"(*/_@.[".contains(c);
        let has_single_quotes =
            self.expands && self.groups.last().and_then(|group| group.field).is_some_and(|name| name != "*");
        let is_quoted = |text: &str| has_single_quotes && phrase(text, '\'').is_some();
        let is_term = |text: &&str| text.starts_with(begins_term) || split_field(text).0.is_some() || is_quoted(text);
        if let Some(after) = self.rest.strip_prefix('-').filter(is_term) {
            self.rest = after;
            return Token::Minus;
        }
        if let Some(after) = self.rest.strip_prefix(')')
            && !self.groups.is_empty()
        {
            self.rest = after;
            self.groups.pop();
            return Token::Close;
        }
        let (own_field, mut value) = split_field(self.rest);
        if let Some(name) = own_field
            && !name.is_ascii()
            && let Some(term) = self.word_in_parentheses(name, value)
        {
            return Token::Term(term);
        }
        let field = own_field.or(self.groups.last().and_then(|group| group.field));
        if self.expands && field.is_some_and(|name| name != "*") {
            value = self.expand_negation(value);
            if self.expand_value(own_field, value) {
                return Token::Term(word(""));
            }
        }
        if let Some(after) = value.strip_prefix('(').filter(|after| self.has_groups && !after.starts_with(')')) {
            self.rest = after;
            self.groups.push(Group { start: self.offset(value), field });
            return Token::Open;
        }
        let field = field.filter(|name| *name != "*");
        let equals = usize::from(field.is_some() && value.starts_with('='));
        let (len, text) = match phrase(&value[equals..], '"') {
            Some((len, phrase)) => (equals + len, SearchText::Phrase(phrase)),
            None => {
                let len = self.word_len(value).max(equals);
                (len, SearchText::Word(value[equals..len].to_owned()))
            }
        };
        let (value, rest) = value.split_at(len);
        self.rest = rest;
        match (["AND", "OR", "NOT"].into_iter().find(|operator| own_field.is_none() && *operator == value), field) {
            (Some(operator), _) => Token::Operator(operator),
            (None, None) => Token::Term(SearchTerm::Text(text)),
            (None, Some(name)) => Token::Term(SearchTerm::Field {
                name: field_names::of_key(name),
                test: field_test(text, equals > 0),
                written: format!("{name}:{value}"),
            }),
        }
    }

    /// Reads `name:(word)` as one term. Unlike a group, it then finds that very text in records without the field: scripts
    /// without spaces often have it in prose.
    fn word_in_parentheses(&mut self, name: &str, text: &'a str) -> Option<SearchTerm> {
        let (value, rest) = text.split_at(self.word_len(text));
        let word = value.strip_circumfix('(', ')')?;
        if word.is_empty() || word.starts_with(['-', '=']) || word.contains(['(', ')', '"', ':']) {
            return None;
        }
        self.rest = rest;
        let test = field_test(SearchText::Word(word.to_owned()), false);
        Some(SearchTerm::Field { name: field_names::of_key(name), test, written: format!("{name}:{value}") })
    }

    /// Returns the length of the word that begins `text`, without the parentheses at its end that close groups.
    fn word_len(&self, text: &str) -> usize {
        let word = text.split(char::is_whitespace).next().unwrap_or_default();
        let unopened = word.matches(')').count().saturating_sub(word.matches('(').count());
        let trailing = word.len() - word.trim_end_matches(')').len();
        word.len() - trailing.min(unopened).min(self.groups.len())
    }
}

/// Splits `name:` from the start of `text`, if a value follows it.
fn split_field(text: &str) -> (Option<&str>, &str) {
    let in_name = |c: char| field_names::is_kept(c) || "_.-@".contains(c);
    let len = if text.starts_with('*') { 1 } else { text.find(|c| !in_name(c)).unwrap_or(text.len()) };
    let (name, after) = text.split_at(len);
    // `12:30` is a time, but `1월` is a name.
    let is_number = name.is_ascii() && name.starts_with(|c: char| c.is_ascii_digit());
    let is_name = name.starts_with(|c| !".-".contains(c)) && !is_number;
    match after.strip_prefix(':') {
        Some(value) if is_name && value.starts_with(|c: char| !c.is_whitespace() && c != ')') => (Some(name), value),
        _ => (None, text),
    }
}

/// Reads the quoted text that begins `text`, and returns its length and content. The closing quote must end a word,
/// so that `"status":502` is none.
fn phrase(text: &str, quote: char) -> Option<(usize, String)> {
    let mut content = String::new();
    let mut characters = text.strip_prefix(quote)?.chars();
    loop {
        let character = characters.next()?;
        let rest = characters.as_str();
        match character {
            '\\' if rest.starts_with([quote, '\\']) => content.extend(characters.next()),
            _ if character != quote => content.push(character),
            _ if rest.chars().next().is_none_or(|c| c.is_whitespace() || c == ')') => {
                return Some((text.len() - rest.len(), content));
            }
            _ => return None,
        }
    }
}

fn field_test(text: SearchText, is_exact: bool) -> FieldTest {
    match text {
        SearchText::Word(text) if is_exact => FieldTest::Equals(text),
        SearchText::Phrase(text) if is_exact => FieldTest::Is(text),
        SearchText::Word(word) => comparison(&word).unwrap_or(FieldTest::Has(SearchText::Word(word))),
        phrase => FieldTest::Has(phrase),
    }
}

/// Parses `>500`, `<=1.5s` or `>10KB`.
fn comparison(text: &str) -> Option<FieldTest> {
    let (op, limit) = split_operator(text)?;
    let number = limit.parse::<f64>().ok().filter(|number| number.is_finite()).map(|n| (Unit::Number, n));
    let seconds = || duration::read_go(limit).ok().map(|ns| (Unit::Duration, duration::seconds(ns)));
    let size = || bytes::read(limit).ok().map(|bytes| (Unit::Bytes, bytes as f64));
    let (unit, rounded) = number.or_else(seconds).or_else(size)?;
    Some(FieldTest::Compare(op, unit, Number::new(limit, rounded)))
}

/// Writes the term as a plain search.
impl Display for SearchTerm {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let list = |terms: &[Self], joint| terms.iter().map(Self::to_string).collect::<Vec<_>>().join(joint);
        match self {
            Self::Text(SearchText::Word(text)) | Self::Field { written: text, .. } => f.write_str(text),
            Self::Text(SearchText::Phrase(text)) => write!(f, "\"{}\"", text.replace('\\', r"\\").replace('"', "\\\"")),
            Self::Not(term) => write!(f, "NOT {term}"),
            Self::All(terms) => write!(f, "({})", list(terms, " ")),
            Self::Any(terms) => write!(f, "({})", list(terms, " OR ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Prints a tree without ambiguity.
    pub(super) fn shown(term: &SearchTerm) -> String {
        let list = |terms: &[SearchTerm]| terms.iter().map(shown).collect::<Vec<_>>().join(", ");
        let text = |text: &SearchText| match text {
            SearchText::Word(word) => word.clone(),
            SearchText::Phrase(phrase) => format!("«{phrase}»"),
        };
        match term {
            SearchTerm::Text(searched) => text(searched),
            SearchTerm::Field { name, test: FieldTest::Has(searched), .. } => format!("{name} has {}", text(searched)),
            SearchTerm::Field { name, test: FieldTest::Equals(value) | FieldTest::Is(value), .. } => {
                format!("{name} is {value}")
            }
            SearchTerm::Field { name, test: FieldTest::Compare(op, kind, limit), .. } => {
                format!("{name} {} {} {kind:?}", op.symbol(), limit.rounded)
            }
            SearchTerm::Not(term) => format!("not[{}]", shown(term)),
            SearchTerm::All(terms) => format!("all[{}]", list(terms)),
            SearchTerm::Any(terms) => format!("any[{}]", list(terms)),
        }
    }

    #[test]
    fn forms() {
        for (text, expect) in [
            ("", "all[]"),
            (" a  b ", "all[a, b]"),
            (r#""a b" -"c \"d\" \\ \n""#, r#"all[«a b», not[«c "d" \ \n»]]"#),
            ("a b OR c AND -d", "any[all[a, b], all[c, not[d]]]"),
            ("a (b OR f(x)) NOT (c d)", "all[a, any[b, f(x)], not[all[c, d]]]"),
            ("http.status:50* -user:*", "all[http_status has 50*, not[user has *]]"),
            (r#"a:"b c" a:=b a:="b c" *:d"#, "all[a has «b c», a is b, a is b c, d]"),
            ("a:>500 a:<=1.5s a:>=2KB a:>b", "all[a > 500 Number, a <= 1.5 Duration, a >= 2000 Bytes, a has >b]"),
            ("a:(1 OR >5 -b:2)", "any[a has 1, all[a > 5 Number, not[b has 2]]]"),
            ("결과:실패 -запрос.код:>5 größe:=9", "all[결과 has 실패, not[запрос_код > 5 Number], größe is 9]"),
            ("-№:(1 OR 2) 1월:a e\u{301}:b", "all[not[any[№ has 1, № has 2]], _1월 has a, e\u{301} has b]"),
            ("(错误:(超时) OR الحالة:(>5))", "any[错误 has 超时, الحالة > 5 Number]"),
            // Pieces of log lines.
            ("ошибка: нет --имя:a -№5", "all[ошибка:, нет, --имя:a, -№5]"),
            ("OR a or b AND", "all[OR, a, or, b, AND]"),
            ("a -> b - --force NOT", "all[a, ->, b, -, --force, NOT]"),
            (r#""status":502 "open"#, r#"all["status":502, "open]"#),
            ("(a b", "all[(a, b]"),
            ("a) () 12:30:45 error: x", "all[a), (), 12:30:45, error:, x]"),
            ("https://a/b", "https has //a/b"),
        ] {
            assert_eq!(shown(&Search::parse(text).unwrap().term), expect, "{text}");
        }
    }

    #[test]
    fn the_size_is_bounded() {
        for (text, expect) in [
            ("a ".repeat(256), ""),
            ("a OR ".repeat(255) + "a", ""),
            ("a ".repeat(257), "a search can have at most 256 words"),
            ("(".repeat(127) + "a" + &")".repeat(127), ""),
            ("NOT ".repeat(257), "a search can have at most 256 words"),
            ("a".repeat(8193), "a search can have at most 8192 bytes"),
        ] {
            assert_eq!(Search::parse(&text).err().map(|error| error.message).unwrap_or_default(), expect);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 5000, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn any_text_is_a_search(text in r#"([aé1:="\\()* >-]|OR|NOT){0,14}"#) {
            prop_assert!(Search::parse(&text).is_ok());
        }
    }
}
