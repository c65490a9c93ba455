//! The canonical text of a query: a single line that parses to the same tree. Used in cache keys and messages.

mod label_filter;

use std::fmt::{self, Display, Formatter};

use skald_go_compat::{
    duration,
    literal::{format_general, quote},
};
use skald_model::{RankOrder, Ranking};

use super::{
    ast::{
        Binary, Conversion, Expr, Extraction, Group, Grouping, LabelFormat, LabelFormatSource, LabelReplace,
        LineFilter, LineFilterText, LogExpr, LogRange, MetricExpr, NameOrMatcher, RangeAggregation, ResultStage, Stage,
        Unwrap, VectorAggregation, VectorMatching,
    },
    separator::with_separators,
};

/// Writes `items` with `separator` between them.
pub(super) fn join<T>(
    f: &mut Formatter<'_>,
    items: &[T],
    separator: &str,
    mut write: impl FnMut(&mut Formatter<'_>, &T) -> fmt::Result,
) -> fmt::Result {
    for (i, item) in items.iter().enumerate() {
        if i > 0 {
            f.write_str(separator)?;
        }
        write(f, item)?;
    }
    Ok(())
}

impl Display for Expr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(log) => log.fmt(f),
            Self::Metric(metric) => metric.fmt(f),
        }
    }
}

impl Display for LogExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write_log(f, self, |f, stage| stage.fmt(f))
    }
}

fn write_log(
    f: &mut Formatter<'_>,
    log: &LogExpr,
    write_stage: impl Fn(&mut Formatter<'_>, &Stage) -> fmt::Result,
) -> fmt::Result {
    f.write_str("{")?;
    join(f, &log.matchers, ", ", |f, matcher| matcher.fmt(f))?;
    f.write_str("}")?;
    for stage in with_separators(&log.stages) {
        f.write_str(" ")?;
        write_stage(f, stage)?;
    }
    Ok(())
}

impl Display for Stage {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::LineFilter(filter) => filter.fmt(f),
            Self::Search(search) => write!(f, "| search {}", quote(&search.text)),
            Self::Json(extractions) => {
                f.write_str("| json")?;
                write_extractions(f, extractions)
            }
            Self::Logfmt { strict, keep_empty, extractions } => {
                f.write_str("| logfmt")?;
                if *strict {
                    f.write_str(" --strict")?;
                }
                if *keep_empty {
                    f.write_str(" --keep-empty")?;
                }
                write_extractions(f, extractions)
            }
            Self::Regexp(pattern) => write!(f, "| regexp {}", quote(pattern)),
            Self::Pattern(pattern) => write!(f, "| pattern {}", quote(pattern)),
            Self::Result(ResultStage::Ranked(ranking)) => write_ranking(f, ranking),
            Self::Result(ResultStage::Context { before, after }) => {
                write!(f, "| context before={before} after={after}")
            }
            Self::Fields(bindings) => {
                f.write_str("| fields")?;
                write_extractions(f, bindings)
            }
            Self::Unpack => f.write_str("| unpack"),
            Self::Decolorize => f.write_str("| decolorize"),
            Self::LabelFilter(filter) => write!(f, "| {filter}"),
            Self::LineFormat(template) => write!(f, "| line_format {}", quote(template)),
            Self::LabelFormat(formats) => {
                f.write_str("| label_format ")?;
                join(f, formats, ",", |f, format| format.fmt(f))
            }
            Self::Drop(items) => {
                f.write_str("| drop ")?;
                join(f, items, ",", |f, item| item.fmt(f))
            }
            Self::Keep(items) => {
                f.write_str("| keep ")?;
                join(f, items, ",", |f, item| item.fmt(f))
            }
        }
    }
}

fn write_ranking(f: &mut Formatter<'_>, Ranking { order, count, per }: &Ranking) -> fmt::Result {
    match order {
        RankOrder::First => write!(f, "| first {count}")?,
        RankOrder::Last => write!(f, "| last {count}")?,
        RankOrder::Top(label) => write!(f, "| top {count} by {label}")?,
        RankOrder::Bottom(label) => write!(f, "| bottom {count} by {label}")?,
    }
    if per.is_empty() { Ok(()) } else { write!(f, " per {}", per.join(",")) }
}

fn write_extractions(f: &mut Formatter<'_>, extractions: &[Extraction]) -> fmt::Result {
    if !extractions.is_empty() {
        f.write_str(" ")?;
    }
    join(f, extractions, ",", |f, e| write!(f, "{}={}", e.label, quote(&e.source)))
}

impl Display for LineFilter {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", self.op.symbol())?;
        join(f, &self.alternatives, " or ", |f, text| match text {
            LineFilterText::Text(text) => f.write_str(&quote(text)),
            LineFilterText::Ip(pattern) => write!(f, "ip({})", quote(pattern)),
        })
    }
}

impl Display for LabelFormat {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.source {
            LabelFormatSource::Label(source) => write!(f, "{}={source}", self.label),
            LabelFormatSource::Template(template) => write!(f, "{}={}", self.label, quote(template)),
        }
    }
}

impl Display for NameOrMatcher {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => f.write_str(name),
            Self::Matcher(matcher) => matcher.fmt(f),
        }
    }
}

/// Prints a number as an expression that folds to the same value. LogQL has no literals for NaN and infinities.
struct ScalarLiteral(f64);

impl Display for ScalarLiteral {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.0 {
            value if value.is_nan() => f.write_str("(0 / 0)"),
            value if value.is_infinite() => write!(f, "({}1e308 * 10)", if value < 0.0 { "-" } else { "" }),
            value => f.write_str(&format_general(value)),
        }
    }
}

/// Formats a number with six decimals, or more if they are needed to round-trip.
fn vector_literal(value: f64) -> String {
    let text = format!("{value:.6}");
    if text.parse() == Ok(value) { text } else { format_general(value) }
}

impl Display for MetricExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) => range.fmt(f),
            Self::Vector(vector) => vector.fmt(f),
            Self::Binary(binary) => binary.fmt(f),
            Self::Literal(value) => ScalarLiteral(*value).fmt(f),
            Self::VectorLiteral(value) => write!(f, "vector({})", vector_literal(*value)),
            Self::LabelReplace(replace) => replace.fmt(f),
        }
    }
}

impl RangeAggregation {
    /// Returns the argument before the range: a quantile, or the label whose values are counted.
    pub(super) fn first_argument(&self) -> Option<String> {
        let counted = self.range.unwrap.as_ref().filter(|unwrap| unwrap.conversion == Conversion::Hash);
        counted.map(|unwrap| unwrap.label.clone()).or_else(|| self.param.map(|param| param.to_string()))
    }
}

impl LogRange {
    /// Returns the `unwrap` that the query's text has.
    pub(super) fn written_unwrap(&self) -> Option<&Unwrap> {
        self.unwrap.as_ref().filter(|unwrap| unwrap.conversion != Conversion::Hash)
    }
}

impl Display for RangeAggregation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}(", self.op.name())?;
        if let Some(param) = self.first_argument() {
            write!(f, "{param},")?;
        }
        write!(f, "{})", self.range)?;
        self.grouping.iter().try_for_each(|grouping| write!(f, " {}", GroupingText(grouping, ",")))
    }
}

impl Display for LogRange {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.selector.fmt(f)?;
        self.written_unwrap().iter().try_for_each(|unwrap| write!(f, " {unwrap}"))?;
        write!(f, "[{}]", duration::format_prometheus(self.range_ns))?;
        if self.offset_ns != 0 {
            write!(f, " offset {}", duration::format_go(self.offset_ns))?;
        }
        Ok(())
    }
}

impl Unwrap {
    /// Returns the text without the filters that follow.
    pub(super) fn without_filters(&self) -> String {
        let label = &self.label;
        match self.conversion {
            Conversion::Number | Conversion::Hash => format!("| unwrap {label}"),
            Conversion::Bytes => format!("| unwrap bytes({label})"),
            Conversion::Duration => format!("| unwrap duration({label})"),
            Conversion::DurationSeconds => format!("| unwrap duration_seconds({label})"),
        }
    }
}

impl Display for Unwrap {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.without_filters())?;
        self.filters.iter().try_for_each(|filter| write!(f, " | {filter}"))
    }
}

impl Display for VectorAggregation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.op.name())?;
        self.grouping.iter().try_for_each(|grouping| write!(f, " {}", GroupingText(grouping, ",")))?;
        f.write_str("(")?;
        if let Some(k) = self.k {
            write!(f, "{k},")?;
        }
        write!(f, "{})", self.inner)
    }
}

/// Prints `by (a,b)`. The second field is the separator between names.
pub(super) struct GroupingText<'a>(pub(super) &'a Grouping, pub(super) &'a str);

impl Display for GroupingText<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self(Grouping { without, labels }, separator) = self;
        write!(f, "{} ({})", if *without { "without" } else { "by" }, labels.join(separator))
    }
}

impl Display for Binary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "({} {}{} {})", self.left, self.op.name(), Modifiers(self, ","), self.right)
    }
}

/// Prints the modifiers between a binary operator and its right operand. The second field is the separator between
/// names. The space after `on (…)` is printed even without a group modifier.
pub(super) struct Modifiers<'a>(pub(super) &'a Binary, pub(super) &'a str);

impl Display for Modifiers<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self(binary, separator) = self;
        if binary.return_bool {
            f.write_str(" bool")?;
        }
        let Some(VectorMatching { on, labels, group }) = &binary.matching else { return Ok(()) };
        write!(f, " {} ({}) ", if *on { "on" } else { "ignoring" }, labels.join(separator))?;
        let Some(Group { left, include }) = group else { return Ok(()) };
        f.write_str(if *left { "group_left" } else { "group_right" })?;
        if include.is_empty() { Ok(()) } else { write!(f, " ({})", include.join(separator)) }
    }
}

impl Display for LabelReplace {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let [dst, replacement, src, regex] =
            [&self.dst, &self.replacement, &self.src, &self.regex].map(|text| quote(text));
        write!(f, "label_replace({},{dst},{replacement},{src},{regex})", self.inner)
    }
}
