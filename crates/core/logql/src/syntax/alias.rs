//! Aliases: Skald's additions to LogQL in the form of label filters, such as `| __top__="3 by took"`.
//!
//! Grafana rewrites queries by its own grammar, which accepts these. The parser expands them, so no tree has one and
//! none is printed. Release 1.0.0 takes them for filters on absent labels. They therefore stay filters in delete
//! requests and ingestion rules, which must select the same lines in every version, and in tasks.

use super::ast::{LabelFilter, LogExpr, Stage};
use crate::label_names::ERROR_NAME;

pub(super) const SEARCH: &str = "__search__";
pub(super) const FIELDS: &str = "__fields__";
pub(super) const IN: &str = "__in__";
pub(super) const DISTINCT: &str = "__distinct__";
pub(super) const CONTEXT: &str = "__context__";

/// The value of [`FIELDS`] for the stage without arguments.
pub(super) const ALL_FIELDS: &str = "all";

/// The name of each alias, and a value for the example in its errors.
const ALIASES: [(&str, &str); 9] = [
    (SEARCH, "timeout status:>=500"),
    (FIELDS, ALL_FIELDS),
    (IN, r#"user in ({app="db"} | logfmt)"#),
    (DISTINCT, "user by (country)"),
    (CONTEXT, "5"),
    ("__top__", "3 by took"),
    ("__bottom__", "3 by took"),
    ("__first__", "1 per user"),
    ("__last__", "1 per user"),
];

/// The meaning of a label filter that has the name of an alias.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aliases {
    /// The addition that it stands for.
    Expanded,
    /// A filter on that label.
    Literal,
}

/// An alias, by its name.
#[derive(Clone, Copy)]
pub(super) struct Alias {
    pub(super) name: &'static str,
    example: &'static str,
}

impl Alias {
    pub(super) fn named(name: &str) -> Option<Self> {
        ALIASES.into_iter().find(|(known, _)| *known == name).map(|(name, example)| Self { name, example })
    }

    /// Returns a valid use of the alias.
    pub(super) fn usage(self) -> String {
        format!("| {}=`{}`", self.name, self.example)
    }
}

/// Returns false if `query` has no alias, no search that is expanded and no check for errors. Otherwise other processes must
/// get its canonical text.
pub fn may_have_alias(query: &str) -> bool {
    let has_signs = query.contains(':') && query.contains(['<', '>', '\'', '!']);
    // A string may have a sign as an escape.
    let has_escape = || [r"\x", r"\u", r"\U", r"\0"].iter().any(|escape| query.contains(escape));
    let may_compare = query.contains("search") && (has_signs || has_escape());
    may_compare || query.contains(ERROR_NAME) || ALIASES.iter().any(|(name, _)| query.contains(name))
}

impl LogExpr {
    /// Returns the first name of an alias in the label filters of a [stored query](crate::parse_stored), or the like in a search.
    pub fn literal_alias(&self) -> Option<&'static str> {
        let is_expanded = |stage: &Stage| matches!(stage, Stage::Search(it) if super::search::expand_comparisons(&it.text) != it.text);
        if self.stages.iter().any(is_expanded) {
            return Some("a comparison of levels, with a limit in quotes or with !=, or a value in single quotes");
        }
        let filters = self.stages.iter().filter_map(|stage| match stage {
            Stage::LabelFilter(filter) => Some(filter),
            _ => None,
        });
        let alias = filters.flat_map(LabelFilter::names).find_map(Alias::named)?;
        Some(alias.name)
    }
}
