//! Log queries: a selector and the stages behind it.

use super::LabelFilter;
use crate::matcher::Matcher;

/// Which streams, and what happens to their lines.
#[derive(Clone, Debug, PartialEq)]
pub struct LogExpr {
    /// All must match.
    pub matchers: Vec<Matcher>,
    /// Applied in order to every line.
    pub stages: Vec<Stage>,
}

impl LogExpr {
    /// The query up to its last filter: later stages change rows, but drop none.
    #[must_use]
    pub fn filtering(&self) -> Self {
        let last = self.stages.iter().rposition(|stage| matches!(stage, Stage::LineFilter(_) | Stage::LabelFilter(_)));
        Self { matchers: self.matchers.clone(), stages: self.stages[..last.map_or(0, |last| last + 1)].to_vec() }
    }
}

/// One step of a pipeline.
#[derive(Clone, Debug, PartialEq)]
pub enum Stage {
    /// `|= "text"` and its kin.
    LineFilter(LineFilter),
    /// `| json`, with the labels to extract, or all when empty.
    Json(Vec<Extraction>),
    /// `| logfmt`.
    Logfmt {
        /// Stop at the first bad pair with an error.
        strict: bool,
        /// Keep keys without a value.
        keep_empty: bool,
        /// The labels to extract, or all when empty.
        extractions: Vec<Extraction>,
    },
    /// `| regexp "…"`.
    Regexp(String),
    /// `| pattern "…"`.
    Pattern(String),
    /// `| unpack`.
    Unpack,
    /// `| decolorize`.
    Decolorize,
    /// `| name op value …`.
    LabelFilter(LabelFilter),
    /// `| line_format "template"`.
    LineFormat(String),
    /// `| label_format a=b, c="template"`.
    LabelFormat(Vec<LabelFormat>),
    /// `| drop …`.
    Drop(Vec<NameOrMatcher>),
    /// `| keep …`.
    Keep(Vec<NameOrMatcher>),
}

impl Stage {
    /// True when later stages may see another line.
    pub fn changes_line(&self) -> bool {
        matches!(self, Self::Unpack | Self::Decolorize | Self::LineFormat(_))
    }
}

/// A filter on the whole line: passes when one of the alternatives does (for negative operators: none).
#[derive(Clone, Debug, PartialEq)]
pub struct LineFilter {
    /// How the alternatives are compared.
    pub op: LineFilterOp,
    /// Joined by `or`; at least one.
    pub alternatives: Vec<LineFilterText>,
}

/// What a line filter looks for.
#[derive(Clone, Debug, PartialEq)]
pub enum LineFilterText {
    /// Text, regular expression or pattern, as the operator says.
    Text(String),
    /// `ip("…")`: an address, range or network.
    Ip(String),
}

/// The operators of line filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineFilterOp {
    /// `|=`
    Contains,
    /// `!=`
    NotContains,
    /// `|~`
    Regex,
    /// `!~`
    NotRegex,
    /// `|>`
    Pattern,
    /// `!>`
    NotPattern,
}

impl LineFilterOp {
    /// True for the operators that drop what they find.
    pub fn is_negative(self) -> bool {
        matches!(self, Self::NotContains | Self::NotRegex | Self::NotPattern)
    }

    /// As written in a query.
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Contains => "|=",
            Self::NotContains => "!=",
            Self::Regex => "|~",
            Self::NotRegex => "!~",
            Self::Pattern => "|>",
            Self::NotPattern => "!>",
        }
    }
}

/// `label="expression"` of `json` and `logfmt`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Extraction {
    /// The label to set.
    pub label: String,
    /// Where its value is.
    pub source: String,
}

/// One assignment of `label_format`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LabelFormat {
    /// The label to set.
    pub label: String,
    /// From what.
    pub source: LabelFormatSource,
}

/// Where `label_format` takes a value from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LabelFormatSource {
    /// Renames this label.
    Label(String),
    /// Evaluates this template.
    Template(String),
}

/// An item of `drop` and `keep`.
#[derive(Clone, Debug, PartialEq)]
pub enum NameOrMatcher {
    /// Whatever the value.
    Name(String),
    /// Only where the value matches.
    Matcher(Matcher),
}
