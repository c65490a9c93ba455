//! Query limits. A query that exceeds one fails with a message that suggests a fix.

use skald_logql::{Budget, Expr, QueryError, StatusClass, parse};
use skald_logql_engine::{LogEvaluator, LogParams, MetricEvaluator, MetricParams};
use skald_model::{Direction, Labels, Rows, RowsBuilder, Timestamp};

const SECOND: i64 = 1_000_000_000;

/// Builds rows of streams `a0`, `a1`, …, one second apart, each with a unique number.
fn rows(count: usize, streams: usize) -> Rows {
    let mut builder = RowsBuilder::new();
    for stream in 0..streams {
        let labels = Labels::from_pairs([("app", format!("a{stream}"))]);
        for i in (stream..count).step_by(streams) {
            let line = format!("n={i} padding padding padding padding");
            builder.push(&labels, Timestamp(i as i64 * SECOND), i as u64, line.as_bytes(), []);
        }
    }
    builder.finish()
}

/// Runs a query over small batches of rows. Also returns the peak memory use.
fn run(query: &str, rows: &Rows, limit: usize, interval_ns: i64, budget: &Budget) -> (Result<usize, QueryError>, u64) {
    let batches: Vec<Rows> = (0..rows.len()).step_by(100).map(|i| rows.slice(i..(i + 100).min(rows.len()))).collect();
    let end = Timestamp(100_000 * SECOND);
    let mut most = 0;
    let result = match parse(query).unwrap() {
        Expr::Log(log) => {
            let params = LogParams { start: Timestamp(0), end, direction: Direction::Backward, limit, interval_ns };
            let mut evaluator = LogEvaluator::new(&log, params).unwrap().with_budget(budget);
            batches
                .iter()
                .try_for_each(|batch| {
                    evaluator.push(batch)?;
                    most = most.max(budget.used());
                    Ok(())
                })
                .map(|()| evaluator.finish().len())
        }
        expr @ Expr::Metric(_) => {
            let params = MetricParams {
                start: Timestamp(SECOND),
                end: Timestamp(4001 * SECOND),
                step_ns: 10 * SECOND,
                max_series: limit,
            };
            let mut evaluator = MetricEvaluator::new(&expr, params).unwrap().with_budget(budget);
            batches
                .iter()
                .try_for_each(|batch| {
                    evaluator.push(0, batch)?;
                    most = most.max(budget.used());
                    Ok(())
                })
                .and_then(|()| evaluator.finish())
                .map(|_| 0)
        }
    };
    (result, most)
}

#[test]
fn memory_that_grows_with_the_data_is_charged() {
    let rows = rows(4_000, 40);
    // Each query exceeds the limit for a different reason.
    let beyond = [
        ("series", "count_over_time({app=~\".+\"} | logfmt [1s])"),
        ("windows", "count_over_time({app=~\".+\"}[1h])"),
        ("samples", "sum(quantile_over_time(0.5, {app=~\".+\"} | logfmt | unwrap n [1h]) by (none))"),
        ("counters", "sum(rate_counter({app=~\".+\"} | logfmt | unwrap n [1h]))"),
        ("identities", "sum_over_time({app=~\".+\"} | logfmt | unwrap n [10s])"),
        ("lines", "{app=~\".+\"}"),
        ("lines and labels", "{app=~\".+\"} | logfmt"),
    ];
    const MAX: u64 = 60_000;
    for (reason, query) in beyond {
        let budget = Budget::new(MAX);
        let (result, most) = run(query, &rows, 1_000_000, 0, &budget);
        let error = result.expect_err(reason);
        assert_eq!(error, QueryError::Memory { limit: MAX }, "{reason}");
        assert_eq!(error.status_class(), StatusClass::Limit);
        assert!(most <= MAX, "{reason}: pushed on with {most} bytes in use");
        let (result, most) = run(query, &rows, 1_000_000, 0, &Budget::new(100_000_000));
        assert!(result.is_ok() && most > MAX / 2, "{reason}: {result:?} with {most}");
    }
    let (result, _) = run("{app=~\".+\"}", &rows, 1_000_000, SECOND, &Budget::new(MAX));
    assert_eq!(result, Err(QueryError::Memory { limit: MAX }), "candidates of an interval");
}

#[test]
fn released_memory_is_refunded() {
    // The newest lines come last, so every other line is buffered and then evicted.
    let rows = rows(4_000, 1);
    let (result, most) = run("{app=~\".+\"} | logfmt", &rows, 10, 0, &Budget::new(60_000));
    assert_eq!(result, Ok(10));
    assert!(most > 0);
    let budget = Budget::new(60_000);
    let (result, _) = run("sum(count_over_time({app=~\".+\"}[1s]))", &rows, 10, 0, &budget);
    assert_eq!(result, Ok(0));
    assert!(budget.used() < 60_000);
}

#[test]
fn topk_needs_no_memory_for_all_series() {
    let rows = rows(4_000, 40);
    const MAX: u64 = 4_000_000;
    let sums = "sum by (n) (count_over_time({app=~\".+\"} | logfmt [10s]))";
    let (result, _) = run(sums, &rows, 1_000_000, 0, &Budget::new(MAX));
    assert_eq!(result, Err(QueryError::Memory { limit: MAX }));
    let (result, _) = run(&format!("topk(3, {sums})"), &rows, 1_000_000, 0, &Budget::new(MAX));
    assert_eq!(result, Ok(0));
}

#[test]
fn series_that_are_aggregated_further_may_be_more_than_a_result_can_have() {
    const COUNT: usize = 200_001;
    let rows = rows(COUNT, 1);
    let instant = |query: &str| {
        let at = Timestamp(COUNT as i64 * SECOND);
        let params = MetricParams { start: at, end: at, step_ns: 0, max_series: 500 };
        // Building the labels of each series would take more.
        let budget = Budget::new(200 * COUNT as u64);
        let mut evaluator = MetricEvaluator::new(&parse(query).unwrap(), params).unwrap().with_budget(&budget);
        evaluator.push(0, &rows)?;
        let series = evaluator.finish()?.into_series();
        Ok(series.iter().map(|series| format!("{} {}", series.labels, series.points[0].1)).collect::<Vec<_>>())
    };
    let sums = "sum by (n) (count_over_time({app=`a0`} | logfmt [100h]))";
    assert_eq!(instant(sums), Err(QueryError::SeriesLimit { limit: 200_000 }));
    assert_eq!(instant(&format!("count({sums} > 0)")), Ok(vec![format!("{{}} {COUNT}")]));
    assert_eq!(instant(&format!("topk(2, {sums})")), Ok(vec![r#"{n="0"} 1"#.to_owned(), r#"{n="1"} 1"#.to_owned()]));
}

#[test]
fn errors_suggest_a_fix() {
    let memory = QueryError::Memory { limit: 512 << 20 };
    assert_eq!(
        memory.to_string(),
        "the query needs more than 512MiB of memory (max_query_memory); consider more specific stream selectors, \
         grouping by fewer labels, a larger step or a shorter time range"
    );
    let (result, _) = run("count_over_time({app=~\".+\"}[1h])", &rows(40, 4), 3, 0, &Budget::unlimited());
    let text = result.unwrap_err().to_string();
    assert!(text.starts_with("maximum number of series (3) reached for a single query;"), "{text}");
}
