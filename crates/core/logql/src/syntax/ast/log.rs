//! Log queries: a selector followed by stages.

mod label_filter;
mod search;

use skald_model::Ranking;

pub use label_filter::{CompareOp, Comparison, InnerQuery, LabelFilter};
pub use search::{FieldTest, Search, SearchTerm, SearchText, Unit};

use crate::{
    label_names::is_reserved,
    matcher::{MatchOp, Matcher},
};

/// A stream selector and its pipeline.
#[derive(Clone, Debug, PartialEq)]
pub struct LogExpr {
    /// Matchers that a stream must all satisfy.
    pub matchers: Vec<Matcher>,
    /// Stages applied to every line, in order.
    pub stages: Vec<Stage>,
}

impl LogExpr {
    /// Describes the first stage that is valid, but probably not meant.
    pub fn warning(&self) -> Option<String> {
        self.stages.iter().find_map(|stage| {
            let Stage::LabelFilter(filter) = stage else { return None };
            // `| json != "x"` parses lines and filters them, but `fields` is also a valid name of a label.
            let is_line_filter = match filter {
                LabelFilter::Matcher(it) => {
                    it.name() == "fields" && matches!(it.op(), MatchOp::Ne | MatchOp::NotRe) && !it.value().is_empty()
                }
                LabelFilter::Ip { name, negative, .. } => name == "fields" && *negative,
                _ => false,
            };
            let text = is_line_filter.then(|| filter.to_string())?;
            let line_filter = text["fields".len()..].trim_start();
            Some(format!(
                "`| {text}` tests a label named fields, and neither parses nor filters lines. For that, write \
                 `{line_filter} | fields`"
            ))
        })
    }

    /// Returns the query up to its last filter. Later stages change rows but never drop them.
    #[must_use]
    pub fn filtering(&self) -> Self {
        let last = self.stages.iter().rposition(Stage::is_filter);
        Self { matchers: self.matchers.clone(), stages: self.stages[..last.map_or(0, |last| last + 1)].to_vec() }
    }

    /// Returns whether its stages leave lines and labels as they are, apart from errors and from the labels that
    /// [`Stage::Fields`] also finds. A summary of its lines can then read them as they are stored.
    pub fn only_selects(&self) -> bool {
        self.stages.iter().all(|stage| match stage {
            Stage::Json(extractions) | Stage::Logfmt { extractions, keep_empty: false, .. } => extractions.is_empty(),
            Stage::Drop(items) => items.iter().all(|item| is_reserved(item.name())),
            Stage::Fields(bindings) => bindings.is_empty(),
            stage => stage.is_filter(),
        })
    }

    /// Returns whether a parser follows a stage that may remove a label, and so may use the name of that label.
    pub fn parses_after_removal(&self) -> bool {
        self.stages.iter().skip_while(|stage| !stage.removes_labels()).any(Stage::is_parser)
    }

    /// Removes and returns the [`ResultStage`].
    pub fn take_result_stage(&mut self) -> Option<ResultStage> {
        match self.stages.pop_if(|stage| matches!(stage, Stage::Result(_)))? {
            Stage::Result(stage) => Some(stage),
            _ => None,
        }
    }
}

/// One step of a pipeline.
#[derive(Clone, Debug, PartialEq)]
pub enum Stage {
    /// A line filter, such as `|= "text"`.
    LineFilter(LineFilter),
    /// `| search "…"`.
    Search(Search),
    /// `| json`, with the labels to extract, or all when empty.
    Json(Vec<Extraction>),
    /// `| logfmt`.
    Logfmt {
        /// Stop with an error at the first malformed pair.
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
    /// `| fields`, with the labels to bind to fields, or all fields of the line when empty.
    Fields(Vec<Extraction>),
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
    /// `| top …`, `| last …` or `| context …`. Always the last stage, and never part of a metric query.
    Result(ResultStage),
}

/// A stage that works on all matching lines together. Pipelines pass over it, and the query frontend carries it out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResultStage {
    /// `| top 20 by duration`, `| last 1 per user`, and likewise `bottom` and `first`.
    Ranked(Ranking),
    /// `| context before=2 after=10`.
    Context {
        /// Number of earlier lines to add to each match.
        before: u32,
        /// Number of later lines.
        after: u32,
    },
}

impl Stage {
    /// `| fields` without arguments.
    pub const ALL_FIELDS: Self = Self::Fields(Vec::new());

    /// Returns whether the stage may drop a row.
    pub fn is_filter(&self) -> bool {
        matches!(self, Self::LineFilter(_) | Self::Search(_) | Self::LabelFilter(_))
    }

    fn is_parser(&self) -> bool {
        matches!(
            self,
            Self::Json(_) | Self::Logfmt { .. } | Self::Regexp(_) | Self::Pattern(_) | Self::Fields(_) | Self::Unpack
        )
    }

    /// Returns whether the stage may remove a label, other than those of errors.
    pub fn removes_labels(&self) -> bool {
        match self {
            Self::Drop(items) => items.iter().any(|item| !is_reserved(item.name())),
            Self::Keep(_) => true,
            Self::LabelFormat(formats) => formats
                .iter()
                .any(|format| matches!(&format.source, LabelFormatSource::Label(source) if !is_reserved(source))),
            _ => false,
        }
    }

    /// Returns whether the stage may change the line.
    pub fn changes_line(&self) -> bool {
        matches!(self, Self::Unpack | Self::Decolorize | Self::LineFormat(_))
    }
}

/// A filter on the whole line. A line passes if any alternative matches or, for a negative operator, if none does.
#[derive(Clone, Debug, PartialEq)]
pub struct LineFilter {
    /// The operator.
    pub op: LineFilterOp,
    /// The alternatives, joined by `or`. Never empty.
    pub alternatives: Vec<LineFilterText>,
}

/// An operand of a line filter.
#[derive(Clone, Debug, PartialEq)]
pub enum LineFilterText {
    /// A string, regular expression or pattern, depending on the operator.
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
    /// Returns whether the operator drops matching lines.
    pub fn is_negative(self) -> bool {
        matches!(self, Self::NotContains | Self::NotRegex | Self::NotPattern)
    }

    /// Returns the operator as written in a query.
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

/// `label="expression"` of `json`, `logfmt` and `fields`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Extraction {
    /// The label to set.
    pub label: String,
    /// The path, key or field of its value.
    pub source: String,
}

/// One assignment of `label_format`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LabelFormat {
    /// The label to set.
    pub label: String,
    /// The source of its value.
    pub source: LabelFormatSource,
}

/// The source of a value in `label_format`.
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
    /// A label with any value.
    Name(String),
    /// A label whose value matches.
    Matcher(Matcher),
}

impl NameOrMatcher {
    /// Returns the name of the label.
    pub fn name(&self) -> &str {
        match self {
            Self::Name(name) => name,
            Self::Matcher(matcher) => matcher.name(),
        }
    }
}
