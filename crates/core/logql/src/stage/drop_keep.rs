//! `| drop …` and `| keep …`: remove labels by name or by matching value.

use skald_go_compat::text::text;

use super::RowContext;
use crate::{
    matcher::Matcher,
    row::{ERROR, ERROR_DETAILS, NameId, Names},
    syntax::ast::NameOrMatcher,
};

#[derive(Clone, Debug)]
struct Items(Vec<(NameId, Option<Matcher>)>);

impl Items {
    fn compile(items: &[NameOrMatcher], names: &mut Names) -> Self {
        let mut compiled = Vec::with_capacity(items.len());
        for item in items {
            compiled.push(match item {
                NameOrMatcher::Name(name) => (names.id(name), None),
                NameOrMatcher::Matcher(matcher) => (names.id(matcher.name()), Some(matcher.clone())),
            });
        }
        Self(compiled)
    }

    fn holds(matcher: Option<&Matcher>, value: &[u8]) -> bool {
        matcher.is_none_or(|matcher| {
            skald_job::spend(value.len());
            matcher.matches_value(&text(value))
        })
    }
}

/// `| drop …`
#[derive(Clone, Debug)]
pub(crate) struct Drop(Items);

impl Drop {
    pub(super) fn compile(items: &[NameOrMatcher], names: &mut Names) -> Self {
        Self(Items::compile(items, names))
    }

    pub(super) fn run(&self, row: &mut RowContext<'_>) {
        for (name, matcher) in &self.0.0 {
            let value = row.labels.get(row.base, *name);
            if !value.is_some_and(|value| Items::holds(matcher.as_ref(), value)) {
                continue;
            }
            match *name {
                ERROR => row.labels.clear_error(),
                ERROR_DETAILS => row.labels.clear_details(),
                name => row.labels.delete(name),
            }
        }
    }
}

/// `| keep …`
#[derive(Clone, Debug)]
pub(crate) struct Keep(Items);

impl Keep {
    pub(super) fn compile(items: &[NameOrMatcher], names: &mut Names) -> Self {
        Self(Items::compile(items, names))
    }

    pub(super) fn run(&self, row: &mut RowContext<'_>) {
        let kept = |name: NameId, value: &[u8]| {
            skald_job::spend(self.0.0.len());
            self.0.0.iter().any(|(listed, matcher)| *listed == name && Items::holds(matcher.as_ref(), value))
        };
        row.labels.retain(row.base, kept);
    }
}
