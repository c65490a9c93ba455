//! Every way of reading a snapshot yields each visible row once, wherever its copies are.

use std::sync::Arc;

use skald_limits::{Limits, Period, StreamRetention};
use skald_logql_engine::{LogEntries, MetricEvaluator, MetricParams};
use skald_model::Timestamp;
use skald_retention::Retention;
use skald_segment::ColumnPage;
use skald_server::TimeSlice;
use skald_wire::{pb, task::LogTask};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    cancel::{attempt_with, storage},
    fakes::{Location, SECOND, WINDOW, World, row},
    log_task, mixed_locations,
};
use crate::{
    error::Failure,
    snapshot::{
        AllRows, Attempt, Batch, Consumer, FirstRows, Horizon, OrderedRequest, ScanRequest, Scope, Snapshot, Storage,
        Survey,
    },
};

const ROWS: u64 = 240;

/// Records the timestamp of each row that it gets. No two rows of the test share one.
#[derive(Default)]
struct Recorder(Vec<i64>);

impl Consumer for Recorder {
    fn consume(&mut self, batch: Batch<'_>, _: &TimeSlice) -> Result<(), Failure> {
        match batch {
            Batch::Rows(rows) | Batch::Stubs(rows) => self.0.extend(rows.timestamps.iter()),
            Batch::Groups { .. } | Batch::Counts { .. } | Batch::Table(_) => return Err(Batch::unrequested()),
        }
        Ok(())
    }
}

impl Survey for Recorder {
    const COUNTS: bool = true;
    const COLUMN_BYTES: u64 = 1;
    const NEEDS_TIMES: bool = true;

    fn entries(&mut self, entries: &LogEntries, weight: f64) {
        assert_eq!(weight, 1.0, "all pages fit the budget");
        self.0.extend(entries.iter().map(|entry| entry.timestamp().0));
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(), Failure> {
        assert_eq!(weight, 1.0, "all pages fit the budget");
        self.0.extend(page.selection.timestamps());
        Ok(())
    }

    fn finish(self) -> pb::SurveyOutcome {
        unreachable!("the test takes the recorder itself")
    }
}

#[derive(Clone, Copy, Debug)]
enum Method {
    Ordered { backward: bool },
    Scan,
    Sample,
}

async fn read(attempt: &Arc<Attempt>, method: Method) -> Result<Recorder, Failure> {
    let task = LogTask::from(log_task(matches!(method, Method::Ordered { backward: true }), 2 * ROWS));
    let expr = Arc::new(skald_logql::parse_log_selector_allow_empty(&task.query)?);
    let scope = Scope::of_rows(attempt, expr, task.range).unwrap();
    match method {
        Method::Ordered { .. } => {
            let horizon = Arc::new(Horizon::new(task.direction, task.limit as usize));
            let request = OrderedRequest::new(&task, &scope, horizon);
            let first_rows = FirstRows::of(task, &scope);
            Snapshot::open(attempt, scope, first_rows).await?.read_ordered(request, Recorder::default()).await
        }
        Method::Scan => {
            let expr = skald_logql::parse(&format!("count_over_time({}[4h])", task.query))?;
            let params = MetricParams { start: task.range.1, end: task.range.1, step_ns: 0, max_series: usize::MAX };
            let mut need = MetricEvaluator::new(&expr, params)?.needs()[0].clone();
            // Counts do not tell which rows they stand for.
            need.takes_counts = false;
            let snapshot = Snapshot::open(attempt, scope, AllRows::for_range(&need)).await?;
            let request = Arc::new(ScanRequest {
                filter: Default::default(),
                words: Default::default(),
                need,
                fields: None,
                idle_readers: Default::default(),
                bytes_max: None,
                divisible: false,
                lists_series: false,
            });
            snapshot.scan(&request, Recorder::default()).await
        }
        Method::Sample => {
            let snapshot = Snapshot::open(attempt, scope, AllRows::WHOLE).await?;
            Ok(snapshot
                .sample(crate::snapshot::SampleSize { bytes_max: 1 << 30, ratio: None }, Recorder::default())
                .await?
                .survey)
        }
    }
}

fn time(row: u64) -> i64 {
    WINDOW + (row as i64 * 60 + 1) * SECOND
}

/// Returns a number below `ROWS` that depends only on the arguments.
fn draw(seed: u64, purpose: &str) -> u64 {
    xxh3_64_with_seed(purpose.as_bytes(), seed) % ROWS
}

#[tokio::test]
async fn each_visible_row_is_yielded_once() {
    let rule = StreamRetention { selector: "{app=\"b\"}".into(), priority: 1, period: Period::days(1) };
    let limits = Limits { retention_period: Period::days(9), retention_stream: vec![rule], ..Limits::default() };
    for seed in 0..12 {
        let deleted = time(draw(seed, "delete"))..=time(draw(seed, "delete") + 60);
        let retained_since = time(draw(seed, "retention"));
        let mut rows = Vec::new();
        let mut expect = Vec::new();
        for i in 0..ROWS {
            let app = ["a", "b", "c"][i as usize % 3];
            let line = ["kind=plain", "kind=secret"][i as usize % 2];
            let is_folded = i < draw(seed, "fold");
            let locations =
                if is_folded { vec![Location::Folded] } else { mixed_locations(draw(seed, &i.to_string()) as usize) };
            rows.push((row(app, time(i), i, line), locations));
            let is_deleted = app == "a" && (seed % 2 == 0 || line.contains("secret")) && deleted.contains(&time(i));
            let is_expired = app == "b" && time(i) < retained_since;
            if !is_deleted && !is_expired {
                expect.push(time(i));
            }
        }
        let world = World::new(&rows).await;
        // Flushed rows then appear only if the view is asked for the ingesters' positions.
        world.gateway_lags();
        world.delete(["{app=\"a\"}", "{app=\"a\"} |= \"secret\""][seed as usize % 2], *deleted.start(), *deleted.end());
        let now = Timestamp(retained_since + 86_400 * SECOND);

        for method in
            [Method::Ordered { backward: false }, Method::Ordered { backward: true }, Method::Scan, Method::Sample]
        {
            let retention = Retention::new(&limits).unwrap();
            let attempt = attempt_with(Storage { retention, ..storage(&world) }, now, 1);
            let Recorder(mut found) = read(&attempt, method).await.unwrap();
            found.sort_unstable();
            assert_eq!(found, expect, "seed {seed}, {method:?}");
        }
    }
}

#[tokio::test]
async fn rows_of_a_finished_request_stay_hidden_when_they_come_back() {
    let line = |i: u64| ["kind=plain", "kind=secret"][i as usize % 2];
    // Rows that arrived after the request had finished are new.
    let expect: Vec<_> = (0..40).filter(|i| i % 2 == 0 || *i > 20).map(time).collect();
    for locations in [vec![Location::Memory(0), Location::Memory(1)], vec![Location::Flushed(0)]] {
        let rows: Vec<_> = (0..40).map(|i| (row("a", time(i), i, line(i)), locations.clone())).collect();
        let world = World::new(&rows).await;
        world.delete("{app=\"a\"} |= \"secret\"", time(0), time(40));
        world.finish_deletes(20);
        for method in [Method::Ordered { backward: true }, Method::Scan, Method::Sample] {
            let attempt = attempt_with(storage(&world), Timestamp(time(ROWS)), 1);
            let Recorder(mut found) = read(&attempt, method).await.unwrap();
            found.sort_unstable();
            assert_eq!(found, expect, "{method:?}");
        }
    }
}
