//! The expansion of [aliases](crate::syntax::alias). Their values go through the rules of the additions themselves.

use super::{
    Kind, ParseError, Parsed, Parser, Value,
    pipeline::{Distinct, Stages},
};
use crate::syntax::{
    alias::{ALL_FIELDS, Alias, Aliases, CONTEXT, DISTINCT, FIELDS, IN, SEARCH},
    ast::{Extraction, LabelFilter, Search, Stage},
    lexer::{RangeUnit, tokens},
    search::expand_comparisons,
};

/// Values of the metadata `__context__` in results. Grafana filters by them after a click on that field.
const CONTEXT_MARKS: [&str; 3] = ["", "before", "after"];

impl Parser {
    /// Returns the alias that the current token names.
    pub(super) fn alias(&self) -> Option<Alias> {
        if self.aliases == Aliases::Literal {
            return None;
        }
        let alias = Alias::named(self.text_ahead(0, Kind::Identifier)?)?;
        let has_mark = self.text_ahead(2, Kind::String).is_some_and(|value| CONTEXT_MARKS.contains(&value));
        (alias.name != CONTEXT || !has_mark).then_some(alias)
    }

    /// Parses the text of a `search` stage. Its comparisons are expanded where aliases are.
    pub(super) fn search(&self, text: &str) -> Parsed<Stage> {
        let text = if self.aliases == Aliases::Literal { text.into() } else { expand_comparisons(text) };
        Ok(Stage::Search(Search::parse(&text)?))
    }

    fn text_ahead(&self, ahead: usize, kind: Kind) -> Option<&str> {
        let token = self.tokens.get(self.at + ahead)?;
        match &token.value {
            Value::Text(text) if token.kind == kind => Some(text),
            _ => None,
        }
    }

    /// Parses the stage after a `|` into `stages`, if it is the alias of a whole stage. Returns whether it is.
    pub(super) fn stage_alias(&mut self, stages: &mut Stages) -> Parsed<bool> {
        let Some(alias) = self.alias().filter(|alias| alias.name != IN) else { return Ok(false) };
        let value = self.alias_value(alias)?;
        if matches!(self.kind(), Kind::And | Kind::Or | Kind::Comma | Kind::Identifier | Kind::OpenParen) {
            return Err(misused(alias));
        }
        match alias.name {
            SEARCH => stages.list.push(self.search(&value)?),
            FIELDS if value == ALL_FIELDS => stages.list.push(Stage::ALL_FIELDS),
            FIELDS => stages.list.push(Stage::Fields(self.within(alias, &value, Self::bindings)?)),
            DISTINCT => {
                let distinct = self.within(alias, &value, Self::distinct)?;
                if stages.distinct.replace(distinct).is_some() {
                    return Err(ParseError::general(format!("a pipeline can have only one {DISTINCT}")));
                }
            }
            name => {
                let text = format!("{} {value}", name.trim_matches('_'));
                stages.set_result(self.within(alias, &text, Self::result_stage)?)?;
            }
        }
        Ok(true)
    }

    /// Parses an alias within a label filter.
    ///
    /// Other filters on these names are refused, since `__in__ in ("…")` would be printed as an alias, and so hide an
    /// inner query from a user's selector.
    pub(super) fn filter_alias(&mut self, alias: Alias) -> Parsed<LabelFilter> {
        if alias.name != IN {
            return Err(misused(alias));
        }
        let value = self.alias_value(alias)?;
        self.within(alias, &value, |parser| {
            let is_valid = parser.is_at_membership() && parser.alias().is_none();
            is_valid.then(|| parser.membership()).transpose()
        })
    }

    /// Parses `label="field", …`. A lone word is more likely a mistake for [`ALL_FIELDS`] than a field.
    fn bindings(&mut self) -> Parsed<Option<Vec<Extraction>>> {
        (self.kind() == Kind::Identifier && self.kind_after() == Kind::Eq).then(|| self.extractions()).transpose()
    }

    fn distinct(&mut self) -> Parsed<Option<Distinct>> {
        if self.alias().is_some() {
            return Ok(None);
        }
        let label = self.expect_text(Kind::Identifier)?;
        Ok(Some(Distinct { label, grouping: self.grouping()? }))
    }

    /// Parses `name="value"`.
    fn alias_value(&mut self, alias: Alias) -> Parsed<String> {
        self.advance();
        if !self.accept(Kind::Eq) || self.kind() != Kind::String {
            return Err(misused(alias));
        }
        self.expect_text(Kind::String)
    }

    /// Parses all of `text` by `rule`. It counts towards the limits of the whole query.
    fn within<T>(&mut self, alias: Alias, text: &str, rule: impl FnOnce(&mut Self) -> Parsed<Option<T>>) -> Parsed<T> {
        let outer_tokens = std::mem::replace(&mut self.tokens, tokens(text, RangeUnit::Millisecond));
        let outer_at = std::mem::take(&mut self.at);
        let parsed = rule(self).and_then(|found| found.map(|found| self.end().map(|()| found)).transpose());
        self.tokens = outer_tokens;
        self.at = outer_at;
        // A position within the value would point at the wrong place of the query.
        let found = parsed.map_err(|error| ParseError::general(format!("in {}: {}", alias.name, error.message)))?;
        found.ok_or_else(|| misused(alias))
    }
}

fn misused(alias: Alias) -> ParseError {
    ParseError::general(format!("{} must be written as in: {}", alias.name, alias.usage()))
}
