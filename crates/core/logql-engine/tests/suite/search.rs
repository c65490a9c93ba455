//! The conditions by which storage skips rows for generated plain searches.

use std::cell::Cell;

use skald_logql::{Escapes, Pipeline, SearchCondition, syntax::ast::Stage};
use skald_logql_oracle::generate::{self, Choices, Kind, Queries};
use skald_model::Timestamp;

use crate::compare;

#[test]
fn no_matching_row_is_skipped() {
    let (matching, skipped) = (Cell::new(0), Cell::new(0));
    compare::run(compare::cases(1_500), |seed, coverage| {
        let rows = generate::rows(&seed.rows, coverage);
        let queries = Queries { pair: Some([Kind::Search, Kind::Decolorize]), ..Queries::over(&rows) };
        let (_, mut log) = queries.log(&mut Choices::new(&seed.query, coverage));
        log.stages.retain(|stage| matches!(stage, Stage::Search(_)));
        let Some(condition) = SearchCondition::of(&log) else { return Ok(()) };
        let mut pipeline = Pipeline::compile(&log, Timestamp(0)).unwrap();
        let mut passed = Vec::new();
        for batch in compare::batches(&rows, &[]) {
            for row in (0..batch.len()).map(|row| batch.slice(row..row + 1)) {
                let mut hits = condition.no_hits();
                condition.add_labels(&row.runs[0].labels, &mut hits);
                condition.add_metadata(&row, &mut hits);
                let line = row.lines.get(0);
                let is_verbatim = !skald_model::escapes::may_hide_plain(line);
                let in_filters = condition.of_filters(&hits, Escapes::known(is_verbatim, false));
                let is_read = condition.of_lines(&hits, is_verbatim).matches(line)
                    && in_filters.matches(&line.to_ascii_lowercase());
                pipeline.select(&row, &mut passed).unwrap();
                if !is_read && !passed.is_empty() {
                    return Err(format!("{log} skips {row:?}"));
                }
                matching.update(|rows| rows + passed.len());
                skipped.update(|rows| rows + usize::from(!is_read));
            }
        }
        Ok(())
    });
    assert!(matching.get() > 500 && skipped.get() > 500, "{matching:?} {skipped:?}");
}
