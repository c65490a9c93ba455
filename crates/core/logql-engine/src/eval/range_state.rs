//! The state of one range aggregation: turns rows into samples and assigns them to series.

mod groups;
mod keys;
mod rows;

use std::sync::Arc;

use skald_go_compat::text::text;
use skald_logql::{
    Optimizations, QueryError,
    analysis::{Pushdown, simplified},
    budget::{Account, Budget},
    label_names,
    pipeline::{Program, SelectedRun, stored_runs},
    row::{ERROR, NameId, Names},
    stage::{Step, unwrap::UnwrapExec},
    syntax::ast::{Grouping, LogExpr, RangeAggregation, RangeOp},
};
use skald_model::{Labels, LabelsBuilder, MetadataColumn, Rows, Timestamp};
use smallvec::SmallVec;

use super::{
    by_column,
    hashed_series::HashedSeries,
    range_need::{RangeNeed, RowCounts},
    series::{Identities, Keying, LabelledSeries, SeriesTable},
};
use crate::{
    fields::FieldPlan,
    metric::{
        ABSENT, Grid, LabelEncoder, RangeStore, RunSeries, RunValues, SeriesSet, StepSeries, TrimmedValues, is_absent,
        new_store,
    },
};

/// The source of a row's sample value.
#[derive(Debug)]
enum SampleKind {
    Line,
    LineBytes,
    Unwrapped(UnwrapExec),
}

impl SampleKind {
    /// Returns the sample values of rows that need no row-by-row stages.
    fn of_rows<'a>(&self, rows: &'a Rows) -> RunValues<'a> {
        match self {
            Self::LineBytes => RunValues::LineBytes(&rows.lines),
            Self::Line | Self::Unwrapped(_) => RunValues::Ones,
        }
    }
}

/// Destination of the rows that passed the stages.
enum Samples<'a> {
    /// Each row adds one sample to the store.
    Each,
    /// Each row adds the number of samples given here.
    Counted(&'a [RowCounts]),
    /// The series and value of each row are written here instead of to the store. Those for the further elements of
    /// its arrays go to the second list, each with its number among them and its row.
    Kept(&'a mut [Option<(u32, f64)>], &'a mut Vec<(usize, usize, (u32, f64))>),
}

/// The state of one range aggregation.
#[derive(Debug)]
pub(super) struct RangeState {
    /// The log query that `program` runs.
    selector: LogExpr,
    program: Program,
    /// Set if optimisations are off: the program that parses only the needed labels. See [`Self::push_unoptimized`].
    lenient: Option<Box<Program>>,
    keying: Keying,
    /// If set, series have the labels of their streams, and of metadata only these keys, where `by` names them.
    shown_metadata: Option<Vec<Arc<str>>>,
    fields: Option<Arc<FieldPlan>>,
    kind: SampleKind,
    /// Whether rows with errors produce samples instead of failing the query.
    keeps_errors: bool,
    /// True if series have `__error_details__` only beside an error, because the grouping as written lacks that label.
    hides_lone_details: bool,
    /// Whether each sample needs the hash of all labels of its stream. See [`Position`](crate::metric::Position).
    orders_samples: bool,
    grid: Grid,
    identities: Identities,
    account: Account,
    series: SeriesTable,
    store: Box<dyn RangeStore>,
    key: Vec<u8>,
    previous: Vec<u8>,
    builder: LabelsBuilder,
    encoder: LabelEncoder,
    selection: Vec<u32>,
}

impl RangeState {
    /// Sets the value of `now` in templates.
    pub(super) fn set_now(&mut self, now: Timestamp) {
        self.program.set_now(now);
        if let Some(lenient) = &mut self.lenient {
            lenient.set_now(now);
        }
    }

    /// Compiles the aggregation. `now` is the value of `now` in templates.
    pub(super) fn new(
        aggregation: &RangeAggregation,
        grid: Grid,
        pushdown: &Pushdown,
        series_max: usize,
        now: Timestamp,
        optimizations: Optimizations,
    ) -> Result<Self, QueryError> {
        let mut names = Names::new();
        let unwrap = aggregation.range.unwrap.as_ref();
        let nothing = Grouping { without: false, labels: Vec::new() };
        let asks_for_errors = aggregation.range.asks_for_errors();
        // Samples with errors stay apart from the others, whatever the function's own `by` or `without` names.
        let own = aggregation.grouping.as_ref();
        let with_errors = if asks_for_errors { own.map(Grouping::with_errors) } else { None };
        let grouping = match aggregation.op {
            // Only the presence of samples matters, not their series.
            RangeOp::AbsentOverTime => Some(&nothing),
            _ => with_errors.as_ref().or(own).or(pushdown.grouping()),
        };
        let simple = simplified(aggregation, grouping);
        let mut keying = Keying::new(grouping, &mut names);
        let mut needed = keying.needed();
        // The query as written parses whole lines, so an error after the last needed label must still fail it.
        if matches!(pushdown, Pushdown::Extreme(_)) {
            needed.add(ERROR);
        }
        let kept = pushdown.kept();
        let series = match kept {
            Some(labels) => SeriesTable::Hashed(Box::new(HashedSeries::new(labels, &mut names))),
            None => SeriesTable::Labelled(LabelledSeries::new(series_max)),
        };
        if let Some(unwrap) = unwrap {
            needed.add_unwrap(unwrap, &mut names);
        }
        let kind = match (unwrap, aggregation.op) {
            (Some(unwrap), _) => {
                SampleKind::Unwrapped(UnwrapExec::compile(unwrap, &mut names).map_err(QueryError::BadRequest)?)
            }
            (None, RangeOp::BytesOverTime | RangeOp::BytesRate) => SampleKind::LineBytes,
            (None, _) => SampleKind::Line,
        };
        let spread = keying.spread(unwrap.map(|unwrap| names.id(&unwrap.label)));
        // Exclude the unwrapped label, or each distinct value would create a series.
        if let (SampleKind::Unwrapped(unwrap), Keying::Without(labels)) = (&kind, &mut keying) {
            labels.push(unwrap.label);
        }
        let compile = |log: &LogExpr, names, needed, optimizations| {
            let mut program = Program::with_optimizations(log, names, needed, now, optimizations)?;
            program.spread = spread.clone();
            Ok::<_, QueryError>(program)
        };
        let (fields, selector, lenient) = match optimizations {
            Optimizations::On => (FieldPlan::of_aggregation(&simple, grouping, kept), simple.range.selector, None),
            Optimizations::Off => {
                let lenient = compile(&simple.range.selector, names.duplicate(), needed.clone(), Optimizations::On)?;
                (None, aggregation.range.selector.clone(), Some(Box::new(lenient)))
            }
        };
        let program = compile(&selector, names, needed, optimizations)?;
        Ok(Self {
            keeps_errors: asks_for_errors || matches!(&keying, Keying::By(labels) if labels.contains(&ERROR)),
            hides_lone_details: asks_for_errors && own.is_some_and(|own| !own.keeps(label_names::ERROR_DETAILS_NAME)),
            orders_samples: aggregation.op.orders_samples(),
            program,
            lenient,
            keying,
            shown_metadata: None,
            fields: fields.map(Arc::new),
            selector,
            kind,
            grid,
            identities: Identities::default(),
            account: Account::new(Budget::unlimited()),
            series,
            store: new_store(aggregation, grid),
            key: Vec::new(),
            previous: Vec::new(),
            builder: LabelsBuilder::new(),
            encoder: LabelEncoder::default(),
            selection: Vec::new(),
        })
    }

    pub(super) fn steps(&self) -> &[Step] {
        self.program.steps()
    }

    pub(super) fn rows_left(&self) -> Vec<u64> {
        self.program.rows_left()
    }

    pub(super) fn has_more_series_than(&self, count: usize) -> bool {
        self.store.has_more_series_than(count)
    }

    /// Sets the budget. Must be called before rows are pushed.
    pub(super) fn set_budget(&mut self, budget: &Budget) {
        self.account = Account::new(budget.clone());
    }

    fn is_optimized(&self) -> bool {
        self.lenient.is_none()
    }

    /// Returns whether rows become samples without any row-by-row stage.
    fn is_plain(&self) -> bool {
        self.is_optimized() && self.program.only_line_filters() && !matches!(self.kind, SampleKind::Unwrapped(_))
    }

    pub(super) fn need(&self, aggregation: &RangeAggregation, grid: Grid, index: usize) -> RangeNeed {
        let (from, to) = grid.bounds();
        let by_nothing = matches!(&self.keying, Keying::By(labels) if labels.is_empty());
        let reads_lines = !self.is_optimized() || self.program.reads_lines();
        let counts = matches!(
            aggregation.op,
            RangeOp::CountOverTime
                | RangeOp::Rate
                | RangeOp::BytesOverTime
                | RangeOp::BytesRate
                | RangeOp::AbsentOverTime
        );
        let plain = self.is_plain();
        RangeNeed {
            index,
            text: aggregation.range.selector.to_string(),
            selector: self.selector.clone(),
            from: Timestamp(from),
            to: Timestamp(to),
            needs_lines: reads_lines || matches!(self.kind, SampleKind::LineBytes),
            only_lengths: !reads_lines,
            needs_metadata: !(by_nothing && plain),
            metadata_keys: None,
            labels: if self.orders_samples { None } else { self.program.used_labels() },
            takes_counts: counts
                && self.is_optimized()
                && self.program.reads_only_labels()
                && !matches!(self.kind, SampleKind::Unwrapped(_)),
            // A query whose templates read the time has no plan of fields.
            takes_minutes: grid.has_whole_minutes() && !self.orders_samples && self.fields.is_some(),
            fields: self.fields.clone(),
            grid,
        }
    }

    /// See [`MetricEvaluator::ignore_metadata`](super::MetricEvaluator::ignore_metadata).
    pub(super) fn ignore_metadata(&mut self, need: &mut RangeNeed) {
        let tested: Vec<Arc<str>> = self.selector.leading_filters().map(|filter| filter.name().into()).collect();
        need.needs_metadata = !tested.is_empty();
        if need.needs_metadata {
            // Groups of rows would put their own values of metadata into series.
            (need.fields, need.takes_minutes) = (None, false);
            need.metadata_keys = Some(tested.clone());
            self.shown_metadata = Some(tested);
        }
    }

    pub(super) fn push(&mut self, rows: &Rows, from: i64, to: i64) -> Result<(), QueryError> {
        let mut selection = std::mem::take(&mut self.selection);
        selection.clear();
        let gaps = self.grid.has_gaps();
        let counts =
            |timestamp: i64| (from..to).contains(&timestamp) && (!gaps || self.grid.locate(timestamp).is_some());
        if !gaps && rows.timestamps.iter().all(|timestamp| (from..to).contains(timestamp)) {
            selection.extend(0..rows.len() as u32);
        } else {
            selection.extend((0..rows.len()).filter(|i| counts(rows.timestamps[*i])).map(|i| i as u32));
        }
        self.program.filter_lines(rows, &mut selection);
        let plain = self.is_plain();
        let is_by_streams = plain && self.is_by_streams(rows);
        for (labels, selected) in stored_runs(rows, &selection) {
            if plain && self.keying.ignores_demoted(labels, &self.program.names) {
                match is_by_streams {
                    true => self.push_stream(rows, labels, selected)?,
                    false => self.push_plain(rows, &SelectedRun::new(labels, selected))?,
                }
                continue;
            }
            for run in SelectedRun::restore(rows, labels, selected) {
                match plain {
                    true => self.push_plain(rows, &run)?,
                    false if self.is_optimized() => self.push_rows(rows, &run, Samples::Each)?,
                    false => self.push_unoptimized(rows, &run)?,
                }
            }
        }
        self.selection = selection;
        self.end_batch();
        self.program.check_spread()
    }

    /// Returns whether the series of `rows` follow from the stream labels in `by`, because no metadata is among them.
    fn is_by_streams(&self, rows: &Rows) -> bool {
        let Keying::By(list) = &self.keying else { return false };
        let mut keys = list.iter().flat_map(|name| label_names::origins(self.program.names.text(*name)));
        let is_metadata = |key: &str| rows.metadata.columns().iter().any(|column| *column.name == *key);
        !self.keeps_errors && rows.metadata.sparse().is_empty() && !keys.any(is_metadata)
    }

    /// Adds rows of one stream without setting up its base labels, which cost more than a short run does.
    fn push_stream(&mut self, rows: &Rows, labels: &Labels, selected: &[u32]) -> Result<(), QueryError> {
        let series = RunSeries::One(self.series_of_stream(labels)?);
        let grown = self.store.add_run(series, &rows.timestamps, selected, self.kind.of_rows(rows));
        self.account.add(grown)
    }

    /// Adds the rows of a run that need no row-by-row stages.
    fn push_plain(&mut self, rows: &Rows, run: &SelectedRun<'_>) -> Result<(), QueryError> {
        let base = self.program.base_labels(rows, run);
        if base.sparse_names().any(|name| self.keying.keeps(name)) {
            return self.push_rows(rows, run, Samples::Each);
        }
        let grouped_columns = base.metadata().iter().filter(|(name, _)| self.keying.keeps(*name));
        let grouped_columns: SmallVec<_, 2> = grouped_columns.take(2).collect();
        match *grouped_columns {
            [] => {
                let series = RunSeries::One(self.plain_series(&run.labels, None)?);
                let grown = self.store.add_run(series, &rows.timestamps, &run.selected, self.kind.of_rows(rows));
                self.account.add(grown)
            }
            [(name, column)] => self.push_by_column(rows, &run.labels, (*name, column), &run.selected),
            _ => self.push_rows(rows, run, Samples::Each),
        }
    }

    fn end_batch(&mut self) {
        if self.program.end_batch() {
            // Identities contain name ids, which were just reset.
            self.identities.clear(&mut self.account);
        }
    }

    /// Returns the series for rows identified by their stream labels and at most one metadata value.
    fn plain_series(&mut self, labels: &Labels, metadata: Option<(NameId, &[u8])>) -> Result<u32, QueryError> {
        self.builder.clear();
        for (name, value) in labels.iter() {
            // Creating the run's base labels interned all its names.
            if self.program.names.find(name).is_some_and(|id| self.keying.keeps(id)) {
                self.builder.push(name, value);
            }
        }
        if let Some((name, value)) = metadata {
            self.builder.push(self.program.names.text(name), &text(value));
        }
        let labels = self.builder.build();
        self.series.number(&labels, &mut self.account)
    }

    /// Adds the rows of a run whose series depends on one metadata column, with one series per value.
    fn push_by_column(
        &mut self,
        rows: &Rows,
        labels: &Labels,
        (name, column): (NameId, &MetadataColumn),
        selected: &[u32],
    ) -> Result<(), QueryError> {
        let (numbers, values) = by_column::numbers(&column.values, selected);
        let of_value = |value: &[u8]| self.plain_series(labels, (!value.is_empty()).then_some((name, value)));
        let series = values.into_iter().map(of_value).collect::<Result<Vec<u32>, _>>()?;
        let series = RunSeries::Several { series: &series, numbers: &numbers };
        let grown = self.store.add_run(series, &rows.timestamps, selected, self.kind.of_rows(rows));
        self.account.add(grown)
    }

    /// Returns the series. The samples of each are freed as its values are computed.
    pub(super) fn into_series(self, aggregation: &RangeAggregation) -> SeriesSet {
        let Self { series, mut store, account, grid, .. } = self;
        if aggregation.op == RangeOp::AbsentOverTime {
            let mut present = TrimmedValues::default();
            store.take(0, &mut present);
            let present = present.padded(grid.steps().count);
            let values = present.into_iter().map(|value| if is_absent(value) { 1.0 } else { ABSENT }).collect();
            let labels =
                Labels::from_pairs(aggregation.range.selector.sole_equalities().map(|it| (it.name(), it.value())));
            return SeriesSet::of(vec![StepSeries { labels, values }]);
        }
        let (labels, members) = series.into_parts();
        SeriesSet { labels, members, values: store, account }
    }
}
