//! Compiled pipeline stages, one file per stage.
//!
//! A stage processes one row at a time ([`RowContext`]). [`crate::pipeline`] first takes out the stages that can run
//! over whole columns. Compilation tracks which labels later stages and the result use ([`Needed`]), and parsers
//! extract only those.

pub mod arrays;
pub mod decolorize;
mod drop_keep;
mod fields;
mod json;
mod json_expressions;
mod json_text;
mod keys;
mod label_filter;
mod label_format;
pub mod line_fields;
mod line_filter;
mod line_format;
mod line_text;
pub mod logfmt;
mod many_texts;
mod needed;
pub mod path;
mod pattern;
mod pattern_filter;
mod prefilter;
mod regexp;
pub mod search;
mod sink;
mod step;
mod template;
mod text_test;
pub mod unpack;
pub mod unwrap;
mod words;

pub(crate) use label_filter::read_number;
pub use label_filter::{INNER_QUERY_UNSUPPORTED, LabelFilterExec};
pub use line_fields::{Field, FieldParser, line_fields};
pub use line_filter::{DENSE_SHARE, LineFilterExec};
use logfmt::Logfmt;
pub use needed::Needed;
pub use pattern_filter::PatternFilter;
pub(crate) use prefilter::{Prefilter, TEXT_BYTES_MIN, TEXTS_MAX, keep};
pub use search::{Escapes, SearchCondition, SearchHits, TermLookup};
pub use step::{Step, StepKind};
pub use text_test::wildcard_bytes_min;

use skald_job::Reservation;

use crate::{
    optimizations::Optimizations,
    row::{BaseLabels, LineBuffer, Names, RowLabels},
    syntax::ast::{LabelFilter, LogExpr, Stage},
};

/// Work of compiling a stage, apart from its templates and regular expressions.
const COMPILE_OPERATIONS: usize = 2 << 10;
/// Memory of a compiled stage with its caches, and for each byte of its text.
const STAGE_BYTES: usize = 4 << 10;
const BYTES_PER_TEXT_BYTE: usize = 32;

/// The row that the stages are processing.
pub(crate) struct RowContext<'a> {
    /// The stored line. `line` may have a replacement.
    pub(crate) original: &'a [u8],
    /// Nanoseconds since the epoch.
    pub(crate) timestamp: i64,
    /// Value of `now` in templates, in nanoseconds since the epoch.
    pub(crate) now: i64,
    pub(crate) base: &'a BaseLabels<'a>,
    pub(crate) line: &'a mut LineBuffer,
    pub(crate) labels: &'a mut RowLabels,
    pub(crate) names: &'a mut Names,
    /// Buffer for building a line or a value.
    pub(crate) scratch: &'a mut Vec<u8>,
    /// Receives the error of a template that reached a limit. Unlike the error labels, no stage can clear it.
    pub(crate) limit_error: &'a mut Option<&'static str>,
}

/// A compiled stage.
#[derive(Clone, Debug)]
pub(crate) enum StageExec {
    LineFilter(LineFilterExec),
    Search(search::SearchExec),
    Json(json::Json),
    JsonExpressions(json_expressions::Expressions),
    Logfmt(Logfmt),
    Regexp(regexp::Regexp),
    Pattern(pattern::Pattern),
    Fields(fields::Fields),
    Bindings(fields::Bindings),
    Unpack,
    Decolorize,
    LabelFilter(LabelFilterExec),
    LineFormat(line_format::LineFormat),
    LabelFormat(label_format::LabelFormats),
    Drop(drop_keep::Drop),
    Keep(drop_keep::Keep),
}

impl StageExec {
    /// Applies the stage. Returns false to drop the row.
    #[inline]
    pub(crate) fn run(&mut self, row: &mut RowContext<'_>) -> bool {
        match self {
            Self::LineFilter(filter) => return filter.matches(row.line.get(row.original)),
            Self::LabelFilter(filter) => return filter.matches(row.base, row.labels),
            Self::Search(search) => return search.matches(row),
            Self::Json(stage) => stage.run(row),
            Self::JsonExpressions(stage) => stage.run(row),
            Self::Logfmt(stage) => stage.run(row),
            Self::Regexp(stage) => stage.run(row),
            Self::Pattern(stage) => stage.run(row),
            Self::Fields(stage) => stage.run(row),
            Self::Bindings(stage) => stage.run(row),
            Self::Unpack => unpack::run(row),
            Self::Decolorize => decolorize::run(row),
            Self::LineFormat(stage) => stage.run(row),
            Self::LabelFormat(stage) => stage.run(row),
            Self::Drop(stage) => stage.run(row),
            Self::Keep(stage) => stage.run(row),
        }
        true
    }

    /// Returns whether the stage reads the line.
    pub(crate) fn reads_line(&self) -> bool {
        match self {
            Self::LineFilter(_)
            | Self::Search(_)
            | Self::Json(_)
            | Self::JsonExpressions(_)
            | Self::Logfmt(_)
            | Self::Regexp(_)
            | Self::Pattern(_)
            | Self::Fields(_)
            | Self::Bindings(_)
            | Self::Unpack
            | Self::Decolorize => true,
            Self::LineFormat(_) => true,
            Self::LabelFormat(formats) => formats.reads_line(),
            Self::LabelFilter(_) | Self::Drop(_) | Self::Keep(_) => false,
        }
    }
}

/// Compiles the stages of `log`, omitting parsers whose labels are unused. `needed` has the labels that the result
/// uses. Without `optimizations`, all labels count as used.
///
/// Returns each stage with its description, and the input labels that the pipeline needs. Parsers may look at other
/// input labels too. `reservation` grows with the stages.
///
/// # Errors
/// A pattern, expression, template or regular expression is invalid.
pub(crate) fn compile(
    log: &LogExpr,
    names: &mut Names,
    needed: Needed,
    optimizations: Optimizations,
    reservation: &mut Reservation,
) -> Result<(Vec<(StageExec, Step)>, Needed), String> {
    let mut needed = if optimizations.are_on() { needed } else { Needed::All };
    let mut out = Vec::with_capacity(log.stages.len());
    let mut bytes = 0;
    for stage in log.stages.iter().rev() {
        let text = stage.to_string();
        // Each parser has its own list of the needed labels.
        let is_parser = extracts_needed(stage) || matches!(stage, Stage::Logfmt { .. });
        let listed = if is_parser { needed.bytes(names) } else { 0 };
        skald_job::spend(listed);
        bytes += STAGE_BYTES + text.len() * BYTES_PER_TEXT_BYTE + listed;
        if let Stage::Search(search) = stage {
            bytes += search.text.len() * search::BYTES_PER_TEXT_BYTE;
        }
        reservation.grow_to(bytes);
        let exec = compile_one(stage, names, &needed).map_err(|error| stage_error(stage, error))?;
        if let Some(exec) = exec {
            let labels = extracts_needed(stage).then(|| needed.texts(names)).flatten();
            out.push((exec, Step { text, kind: StepKind::Row { labels } }));
        }
        if optimizations.are_on() {
            needed.before(stage, names)?;
        }
    }
    out.reverse();
    Ok((out, needed))
}

/// Returns whether the stage is a parser that extracts only the needed labels.
fn extracts_needed(stage: &Stage) -> bool {
    match stage {
        Stage::Json(extractions) | Stage::Logfmt { extractions, .. } => extractions.is_empty(),
        Stage::Fields(bindings) => bindings.is_empty(),
        Stage::Regexp(_) | Stage::Pattern(_) => true,
        _ => false,
    }
}

/// Prefixes an error with its stage, except for the stages that are checked during parsing.
fn stage_error(stage: &Stage, error: String) -> String {
    match stage {
        Stage::Regexp(_) | Stage::Pattern(_) => error,
        stage => format!("stage '{stage}' : {error}"),
    }
}

fn compile_one(stage: &Stage, names: &mut Names, needed: &Needed) -> Result<Option<StageExec>, String> {
    skald_job::spend(COMPILE_OPERATIONS);
    let unneeded = needed.nothing();
    Ok(Some(match stage {
        Stage::LineFilter(filter) => StageExec::LineFilter(LineFilterExec::compile(filter)?),
        Stage::Search(search) => StageExec::Search(search::SearchExec::compile(search)),
        Stage::Json(extractions) if extractions.is_empty() => {
            if unneeded {
                return Ok(None);
            }
            StageExec::Json(json::Json::new(needed.clone()))
        }
        Stage::Json(extractions) => {
            StageExec::JsonExpressions(json_expressions::Expressions::compile(extractions, names)?)
        }
        Stage::Logfmt { strict, keep_empty, extractions } => {
            if unneeded && extractions.is_empty() {
                return Ok(None);
            }
            StageExec::Logfmt(Logfmt::compile(*strict, *keep_empty, extractions, names, needed.clone())?)
        }
        Stage::Regexp(pattern) => {
            let stage =
                regexp::Regexp::compile(pattern, names, needed).map_err(|e| format!("invalid regexp parser: {e}"))?;
            StageExec::Regexp(stage)
        }
        Stage::Pattern(pattern) => {
            let stage = pattern::Pattern::compile(pattern, names, needed)
                .map_err(|e| format!("invalid pattern parser: {e}"))?;
            StageExec::Pattern(stage)
        }
        Stage::Fields(_) if unneeded => return Ok(None),
        Stage::Fields(bindings) if bindings.is_empty() => StageExec::Fields(fields::Fields::new(needed.clone(), names)),
        Stage::Fields(bindings) => return Ok(fields::Bindings::new(bindings, names).map(StageExec::Bindings)),
        Stage::Result(_) => return Ok(None),
        Stage::Unpack => StageExec::Unpack,
        Stage::Decolorize => StageExec::Decolorize,
        Stage::LabelFilter(filter) => StageExec::LabelFilter(LabelFilterExec::compile(filter, names)?),
        Stage::LineFormat(template) => StageExec::LineFormat(line_format::LineFormat::compile(template, names)?),
        Stage::LabelFormat(formats) => StageExec::LabelFormat(label_format::LabelFormats::compile(formats, names)?),
        Stage::Drop(items) => StageExec::Drop(drop_keep::Drop::compile(items, names)),
        Stage::Keep(items) => StageExec::Keep(drop_keep::Keep::compile(items, names)),
    }))
}

/// Checks that a stage compiles.
///
/// # Errors
/// Its pattern, expression, template or regular expression is invalid.
pub(crate) fn check_stage(stage: &Stage) -> Result<(), String> {
    compile_one(stage, &mut Names::new(), &Needed::All).map(|_| ())
}

/// Checks that all stages of `log` compile.
///
/// # Errors
/// The first error in the order in which Loki builds the stages. Loki runs line filters as one stage, ahead of other
/// stages that do not change the line.
pub(crate) fn check(log: &LogExpr) -> Result<(), String> {
    for stages in log.stages.split_inclusive(Stage::changes_line) {
        let (filters, others): (Vec<&Stage>, Vec<&Stage>) =
            stages.iter().partition(|stage| matches!(stage, Stage::LineFilter(_)));
        for stage in &filters {
            check_stage(stage).map_err(|error| {
                let texts: Vec<String> = filters.iter().map(ToString::to_string).collect();
                format!("stage '{}' : {error}", texts.join(" "))
            })?;
        }
        for stage in others {
            check_stage(stage).map_err(|error| stage_error(stage, error))?;
        }
    }
    Ok(())
}

/// Checks that a label filter compiles.
///
/// # Errors
/// The first error in the filter.
pub(crate) fn check_label_filter(filter: &LabelFilter) -> Result<(), String> {
    LabelFilterExec::compile(filter, &mut Names::new()).map(|_| ())
}
