//! Matching of rows against a delete request.
//!
//! A request may be too costly to evaluate. Its rows must then neither be shown nor be removed, so filtering them
//! fails. Rows outside its selector and time range are not affected.

use std::ops::Range;

use skald_job::{TooCostly, limited};
use skald_logql::{LogExpr, Matcher, ParseError, Pipeline, QueryError, demoted, parse_stored, syntax::ast::Stage};
use skald_model::{Labels, Rows, TimeRange, Timestamp};

use crate::cost;

/// Part of the error for an oversized regular expression. A version with wider limits may have stored it, so the request
/// is too costly rather than invalid.
const TOO_LARGE: &str = "error parsing regexp: expression too large";
const TOO_LARGE_LIMIT: TooCostly = TooCostly::Memory(cost::COMPILING.bytes);

/// Error from compiling the query of a delete request.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum DeletionError {
    /// It does not parse.
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// It contains an invalid pattern or template.
    #[error(transparent)]
    Query(#[from] QueryError),
}

/// The rows of a stream that a delete request covers at some times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Covered {
    /// No row.
    None,
    /// Every row.
    All,
    /// It depends on their times, lines, metadata, demoted labels or arrival numbers.
    AskRows,
}

/// A compiled delete request. It covers rows of matching streams that are in its time range and pass its pipeline.
#[derive(Debug)]
pub struct Deletion {
    matchers: Vec<Matcher>,
    /// The source of `pipeline`, if that has compiled.
    stages: Vec<Stage>,
    /// `None`: every row of a matching stream.
    pipeline: Option<Result<Pipeline, TooCostly>>,
    from: Timestamp,
    through: Timestamp,
    /// Rows with a higher arrival number are not deleted.
    arrived_by: Option<u64>,
    hides_undecided: bool,
    is_lenient: bool,
    exceeded_limit: Option<String>,
    marked: u64,
}

impl Deletion {
    /// Compiles a deletion of the rows of `query` in `from..=through`. Removed labels
    /// [keep their names](Pipeline::keeping_removed_names), and rows with an error [pass `ip()`](LogExpr::let_errors_pass_addresses).
    ///
    /// # Errors
    /// When the query is invalid.
    pub fn new(query: &str, from: Timestamp, through: Timestamp) -> Result<Self, DeletionError> {
        Self::with_naming(query, from, through, Pipeline::keeping_removed_names)
    }

    /// Like [`Deletion::new`], for a request of Loki 4.0, in which a removed label frees its name as in a query.
    ///
    /// # Errors
    /// When the query is invalid.
    pub fn freeing_removed_names(query: &str, from: Timestamp, through: Timestamp) -> Result<Self, DeletionError> {
        // Without stages it joins no screen, which would name labels as other requests do.
        Ok(Self { stages: Vec::new(), ..Self::with_naming(query, from, through, std::convert::identity)? })
    }

    fn with_naming(
        query: &str,
        from: Timestamp,
        through: Timestamp,
        naming: fn(Pipeline) -> Pipeline,
    ) -> Result<Self, DeletionError> {
        let mut stages = Vec::new();
        let (matchers, pipeline) = match limited(cost::COMPILING, || parse_stored(query)) {
            Ok(Err(error)) if error.message.contains(TOO_LARGE) => (Vec::new(), Some(Err(TOO_LARGE_LIMIT))),
            Ok(log) => {
                let mut log = log?;
                log.let_errors_pass_addresses();
                let pipeline = if log.stages.is_empty() { None } else { Some(compile(&log, through, naming)?) };
                if matches!(pipeline, Some(Ok(_))) {
                    stages = log.stages;
                }
                (log.matchers, pipeline)
            }
            Err(limit) => (Vec::new(), Some(Err(limit))),
        };
        Ok(Self {
            matchers,
            stages,
            pipeline,
            from,
            through,
            arrived_by: None,
            hides_undecided: false,
            is_lenient: false,
            exceeded_limit: None,
            marked: 0,
        })
    }

    /// Covers the rows on which a template reaches its limit, instead of failing.
    pub fn hiding_undecided(self) -> Self {
        Self { hides_undecided: true, ..self }
    }

    /// Covers nothing from the first rows on that it cannot decide, instead of failing. The caller must look at
    /// [`Deletion::has_failed`].
    pub fn lenient(self) -> Self {
        Self { is_lenient: true, ..self }
    }

    /// True if it has met rows that it could neither decide nor hide.
    pub fn has_failed(&self) -> bool {
        self.exceeded_limit.is_some() && (!self.hides_undecided || matches!(self.pipeline, Some(Err(_))))
    }

    /// Describes the request and the limit that it has exceeded, if any. The text has no part of the query.
    pub fn problem(&self) -> Option<String> {
        let limit = self.exceeded_limit.as_ref()?;
        Some(format!(
            "the delete request with start={} and end={} cannot be evaluated: {limit}; cancel it and file a simpler one",
            self.from.as_millis() / 1000,
            self.through.as_millis() / 1000
        ))
    }

    /// Excludes rows with an arrival number above `arrival`, if that is given.
    pub fn arrived_by(self, arrival: Option<u64>) -> Self {
        Self { arrived_by: arrival, ..self }
    }

    /// Returns the rows of the stream `labels` that it covers at `times`.
    pub fn covers(&self, labels: &Labels, times: TimeRange) -> Covered {
        if !self.touches(times) || !demoted::may_match(&self.matchers, labels) {
            return Covered::None;
        }
        let (from, to) = self.times();
        let tests_rows =
            self.pipeline.is_some() || self.needs_arrivals() || demoted::tests_rows(&self.matchers, labels);
        if !tests_rows && from <= times.0 && times.1 <= to { Covered::All } else { Covered::AskRows }
    }

    /// The times of the rows that it may cover.
    pub fn times(&self) -> TimeRange {
        (self.from, self.through.next())
    }

    /// True if it may cover rows at some of these times.
    pub(crate) fn touches(&self, (from, to): TimeRange) -> bool {
        from < to && self.from < to && self.through >= from
    }

    /// Its selector.
    pub fn matchers(&self) -> &[Matcher] {
        &self.matchers
    }

    /// True if it has stages, and so may cover only some lines of a stream.
    pub fn has_stages(&self) -> bool {
        self.pipeline.is_some()
    }

    /// Returns a query without matchers that passes all covered rows. It may pass more, so it only finds candidates.
    pub fn candidate_query(&self) -> LogExpr {
        // A row on which a template reaches its limit is covered, whatever the later stages say.
        let stages = self.stages.iter().take_while(|it| !matches!(it, Stage::LineFormat(_) | Stage::LabelFormat(_)));
        let mut query = LogExpr { matchers: Vec::new(), stages: stages.cloned().collect() };
        // A query would give the parsed labels other names.
        while query.parses_after_removal() {
            query.stages.pop();
        }
        query
    }

    pub(crate) fn stages(&self) -> &[Stage] {
        &self.stages
    }

    /// Names of the labels that its selector tests.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.matchers.iter().map(Matcher::name)
    }

    /// Number of rows marked so far, excluding those that were already marked.
    pub fn marked(&self) -> u64 {
        self.marked
    }

    /// True if it tests arrival numbers.
    pub fn needs_arrivals(&self) -> bool {
        self.arrived_by.is_some()
    }

    /// True if the pipeline reads lines.
    pub fn needs_lines(&self) -> bool {
        self.pipeline.iter().flatten().any(Pipeline::needs_lines)
    }

    /// True if the pipeline may read structured metadata.
    pub fn needs_metadata(&self) -> bool {
        self.pipeline.iter().flatten().any(Pipeline::needs_metadata)
    }

    /// Marks the covered rows in `hidden`. If there are `candidates`, no other row passes its pipeline.
    ///
    /// # Errors
    /// When its pipeline is too costly for these rows.
    pub(crate) fn mark(
        &mut self,
        rows: &Rows,
        candidates: Option<&[u32]>,
        hidden: &mut [bool],
    ) -> Result<(), QueryError> {
        let time = self.from.0..=self.through.0;
        let arrived_by = self.arrived_by;
        let is_covered = |i: usize| {
            time.contains(&rows.timestamps[i]) && arrived_by.is_none_or(|arrival| rows.arrivals[i] <= arrival)
        };
        let streams = rows
            .streams()
            .flat_map(|(labels, range)| ranges_among(range, candidates).map(move |range| (labels, range)));
        let streams = streams.filter(|(labels, _)| demoted::may_match(&self.matchers, labels));
        let matching =
            streams.flat_map(|(labels, range)| demoted::matching_rows(&self.matchers, labels, &rows.metadata, range));
        let mut covered: Vec<u32> = matching.filter(|&i| is_covered(i)).map(|i| i as u32).collect();
        if covered.is_empty() {
            return Ok(());
        }
        if !self.has_failed() {
            self.narrow(rows, &mut covered);
        }
        if self.has_failed() {
            return if self.is_lenient {
                Ok(())
            } else {
                Err(QueryError::BadRequest(self.problem().unwrap_or_default()))
            };
        }
        for i in covered {
            self.marked += u64::from(!std::mem::replace(&mut hidden[i as usize], true));
        }
        Ok(())
    }

    /// Keeps the rows that pass the pipeline, and notes an exceeded limit.
    fn narrow(&mut self, rows: &Rows, covered: &mut Vec<u32>) {
        let narrowed = match &mut self.pipeline {
            None => return,
            Some(Ok(pipeline)) => limited(cost::of_batch(rows, covered), || pipeline.narrow(rows, covered)),
            Some(Err(limit)) => Err(*limit),
        };
        match narrowed {
            Ok(None) => {}
            Ok(Some(template_limit)) => self.exceeded_limit = Some(template_limit.to_owned()),
            Err(limit) => {
                self.exceeded_limit = Some(limit.to_string());
                self.pipeline = Some(Err(limit));
            }
        }
    }
}

/// Returns `range`, or each of the ascending `candidates` within it.
fn ranges_among(range: Range<usize>, candidates: Option<&[u32]>) -> impl Iterator<Item = Range<usize>> {
    let listed = candidates.unwrap_or_default();
    let [start, end] = [range.start, range.end].map(|bound| listed.partition_point(|&row| (row as usize) < bound));
    let single = listed[start..end].iter().map(|&row| row as usize..row as usize + 1);
    single.chain(candidates.is_none().then_some(range))
}

fn compile(
    log: &LogExpr,
    now: Timestamp,
    naming: fn(Pipeline) -> Pipeline,
) -> Result<Result<Pipeline, TooCostly>, QueryError> {
    match limited(cost::COMPILING, || Pipeline::compile(log, now).map(naming)) {
        Ok(Err(error)) if error.to_string().contains(TOO_LARGE) => Ok(Err(TOO_LARGE_LIMIT)),
        Ok(compiled) => compiled.map(Ok),
        Err(limit) => Ok(Err(limit)),
    }
}

#[cfg(test)]
mod tests {
    use skald_logql::anchoring::widened;
    use skald_model::RowsBuilder;

    use super::*;

    #[test]
    fn a_pattern_begins_the_line_unless_it_is_widened() {
        let mut rows = RowsBuilder::new();
        for line in ["card 1", "my card 2", "other"] {
            rows.push(&Labels::from_pairs([("app", "a")]), Timestamp(1), 0, line.as_bytes(), []);
        }
        let rows = rows.finish();
        let (finds, spares) = (r#"{app="a"} |> "card <_>""#, r#"{app="a"} !> "card <_>""#);
        for (query, expect) in [
            (finds.to_owned(), [true, false, false]),
            (spares.to_owned(), [false, true, true]),
            (widened(finds), [true, true, false]),
            (widened(spares), [false, false, true]),
        ] {
            let mut hidden = [false; 3];
            Deletion::new(&query, Timestamp(0), Timestamp(9)).unwrap().mark(&rows, None, &mut hidden).unwrap();
            assert_eq!(hidden, expect, "{query}");
        }
    }

    #[test]
    fn a_stored_request_keeps_the_lines_on_which_a_stage_fails() {
        let mut rows = RowsBuilder::new();
        for line in [r#"{"a":"::1","n":1}"#, r#"{"a":"::2","n":1}"#, r#"{"a":"::2","n":"-"}"#, r#"{"a":"::2","#, "text"]
        {
            rows.push(&Labels::from_pairs([("app", "a")]), Timestamp(1), 0, line.as_bytes(), []);
        }
        let rows = rows.finish();
        for (stages, expect) in [
            ("| json | a=ip(`::1`)", [true, false, false, true, true]),
            ("| json | a!=ip(`::2`)", [true, false, false, true, true]),
            ("| json | a=ip(`::1`) | drop __error__", [true, false, false, true, true]),
            ("| json | drop __error__ | a=ip(`::1`)", [true, false, false, false, false]),
            ("| json | n > 0 and a=ip(`::1`)", [true, false, true, false, false]),
            ("| json | n > 1 or a=ip(`::1`)", [true, false, true, true, true]),
            ("| json | __error__=`` | n > 1", [false, false, true, false, false]),
            ("| json | a=`::2`", [false, true, true, true, false]),
        ] {
            let mut hidden = [false; 5];
            let mut deletion = Deletion::new(&format!("{{}} {stages}"), Timestamp(0), Timestamp(9)).unwrap();
            deletion.mark(&rows, None, &mut hidden).unwrap();
            assert_eq!(hidden, expect, "{stages}");
        }
    }

    #[test]
    fn a_removed_label_still_renames_a_field() {
        let mut rows = RowsBuilder::new();
        for line in ["zone=b", "zone=c"] {
            rows.push(&Labels::from_pairs([("zone", "a")]), Timestamp(1), 0, line.as_bytes(), []);
        }
        let rows = rows.finish();
        for removal in ["drop zone", "drop zone=`a`", "keep app", "label_format old=zone"] {
            // The rows that a request covers, and those that it covers in Loki 4.0.
            for (filter, expect) in
                [("zone_extracted!=`b`", [[false, true], [true, true]]), ("zone=`b`", [[false, false], [true, false]])]
            {
                let query = format!("{{}} | {removal} | logfmt | {filter}");
                let mut hidden = [[false; 2]; 2];
                let mut deletion = Deletion::new(&query, Timestamp(0), Timestamp(9)).unwrap();
                deletion.mark(&rows, None, &mut hidden[0]).unwrap();
                let mut of_loki_4 = Deletion::freeing_removed_names(&query, Timestamp(0), Timestamp(9)).unwrap();
                of_loki_4.mark(&rows, None, &mut hidden[1]).unwrap();
                assert_eq!(hidden, expect, "{query}");
                assert!(crate::parse_request(&query).unwrap_err().contains("removes a label"), "{query}");
            }
        }
        for stages in ["| logfmt | drop zone", "| json | drop __error__ | logfmt", "| label_format zone=`x` | logfmt"] {
            assert_eq!(crate::parse_request(&format!("{{a=`b`}} {stages}")).err(), None, "{stages}");
        }
    }

    #[test]
    fn the_name_of_an_alias_is_a_label() {
        let mut rows = RowsBuilder::new();
        let labels = Labels::from_pairs([("app", "a")]);
        rows.push(&labels, Timestamp(1), 0, b"card", []);
        rows.push(&labels, Timestamp(2), 0, b"other", [("__search__", b"card".as_slice())]);
        let rows = rows.finish();
        for (query, expect) in [
            ("{} | __search__=`card`", [false, true]),
            ("{} | __search__!=`card`", [true, false]),
            ("{} | __last__=`1`", [false, false]),
        ] {
            let mut hidden = [false; 2];
            Deletion::new(query, Timestamp(0), Timestamp(9)).unwrap().mark(&rows, None, &mut hidden).unwrap();
            assert_eq!(hidden, expect, "{query}");
        }
    }
}
