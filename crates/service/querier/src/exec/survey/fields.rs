//! The survey of fields. Duplicates do not affect it.

use std::collections::HashSet;

use skald_logql_engine::LogEntries;
use skald_model::{Distinct, ValueSink};
use skald_patterns::fields::FieldDetector;
use skald_segment::ColumnPage;
use skald_wire::pb;

use crate::{error::Failure, snapshot::Survey};

impl Survey for FieldDetector {
    const COUNTS: bool = false;
    const COLUMN_BYTES: u64 = 16;
    const NEEDS_TIMES: bool = false;

    fn entries(&mut self, entries: &LogEntries, _: f64) {
        self.add_entries(entries);
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, _: f64) -> Result<(), Failure> {
        page.values(self)?;
        // The rows that are left have shapes that hide keys.
        page.subsample(self.thinning.stride_of_rows(), &mut HashSet::new())?;
        self.add_lines(&page.rows()?);
        Ok(())
    }

    fn sketch_sink(&mut self) -> Option<&mut dyn ValueSink> {
        Some(self)
    }

    fn finish(self) -> pb::SurveyOutcome {
        let fields = self.fields.finish().into_iter().map(|(name, field)| {
            let (mut least_hashes, mut hyper_log_log) = (Vec::new(), Vec::new());
            match field.distinct {
                Distinct::Exact(hashes) => least_hashes = hashes,
                Distinct::Estimated(sketch) => sketch.encode(&mut hyper_log_log),
            }
            pb::DetectedField {
                name,
                kind: field.kind as u32,
                parsers: field.parsers.into_iter().map(str::to_owned).collect(),
                json_path: field.json_path,
                least_hashes,
                hyper_log_log: hyper_log_log.into(),
                values: field.values.into_iter().collect(),
            }
        });
        pb::SurveyOutcome { fields: fields.collect(), sampled: self.thinning.has_skipped, ..Default::default() }
    }
}
