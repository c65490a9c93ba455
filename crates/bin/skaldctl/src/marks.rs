//! Colours the text that a query has searched for.

use std::borrow::Cow;

use anstyle::Style;
use regex::{Captures, Regex};
use skald_logql::{
    Expr,
    syntax::ast::{FieldTest, LineFilterOp, LineFilterText, SearchTerm, SearchText, Stage},
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Marks(Option<Regex>);

impl Marks {
    pub(crate) fn of(query: &str) -> Self {
        let Ok(Expr::Log(log)) = skald_logql::parse_allow_empty(query) else { return Self::default() };
        let patterns = log.stages.iter().flat_map(of_stage).filter(|pattern| !pattern.is_empty());
        let patterns: String = patterns.map(|pattern| format!("|(?:{pattern})")).collect();
        // The first group passes over the line's own colours, which a mark would break.
        Self(Regex::new(&format!(r"(\x1b\[[0-9;]*m){patterns}")).ok())
    }

    pub(crate) fn paint<'a>(&self, line: &'a str, style: Style) -> Cow<'a, str> {
        let Some(regex) = self.0.as_ref() else { return line.into() };
        if style.is_plain() {
            return line.into();
        }
        regex.replace_all(line, |found: &Captures<'_>| match &found[0] {
            text if text.is_empty() || found.get(1).is_some() => text.to_owned(),
            text => format!("{style}{text}{style:#}"),
        })
    }
}

fn of_stage(stage: &Stage) -> Vec<String> {
    let of_filter = |op: LineFilterOp, text: &LineFilterText| match (op, text) {
        (LineFilterOp::Contains, LineFilterText::Text(text)) => Some(regex::escape(text)),
        (LineFilterOp::Regex, LineFilterText::Text(pattern)) => Some(pattern.clone()),
        _ => None,
    };
    match stage {
        Stage::Search(search) => of_term(&search.term),
        Stage::LineFilter(filter) => filter.alternatives.iter().filter_map(|text| of_filter(filter.op, text)).collect(),
        _ => Vec::new(),
    }
}

fn of_term(term: &SearchTerm) -> Vec<String> {
    match term {
        SearchTerm::Text(text) => of_text(text),
        SearchTerm::Field { test: FieldTest::Has(text), .. } => {
            of_text(text).iter().map(|value| format!(r"\b{{start-half}}{value}\b{{end-half}}")).collect()
        }
        SearchTerm::All(terms) | SearchTerm::Any(terms) => terms.iter().flat_map(of_term).collect(),
        SearchTerm::Field { .. } | SearchTerm::Not(_) => Vec::new(),
    }
}

fn of_text(text: &SearchText) -> Vec<String> {
    match text {
        SearchText::Phrase(phrase) => vec![regex::escape(phrase)],
        SearchText::Word(word) => {
            word.split('*').filter(|part| !part.is_empty()).map(|part| format!("(?i){}", regex::escape(part))).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn searched_text_is_marked() {
        for (stages, line, expected) in [
            (r#"| search "user -root status:50""#, "User root 50 503", "<User> root <50> 503"),
            (r#"|= "" |= "a." != "b" |~ "c+""#, "a. ax b cc", "<a.> ax b <cc>"),
            (r#"|= "3""#, "\x1b[32m3", "\x1b[32m<3>"),
        ] {
            let painted = Marks::of(&format!("{{}} {stages}")).paint(line, Style::new().bold());
            assert_eq!(painted.replace("\x1b[1m", "<").replace("\x1b[0m", ">"), expected);
        }
    }
}
