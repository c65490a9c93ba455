//! Log query results in the wire format between queriers and frontends.

use skald_logql::parse_log_selector;
use skald_logql_engine::{LogEntries, LogEntry, LogEvaluator, LogParams};
use skald_model::{Direction, Timestamp};

/// Decodes the input, visits every entry, and checks that the entries survive a round trip.
pub fn log_entries(data: &[u8]) {
    let Some(entries) = LogEntries::decode(&data.to_vec().into()) else { return };
    let again = LogEntries::decode(&entries.encode().into()).expect("own encoding");
    assert_eq!(again.len(), entries.len());
    assert!(again.iter().map(visited).eq(entries.iter().map(visited)));
}

type Pairs<'a> = Vec<(&'a str, &'a str)>;

/// Returns all fields of an entry.
fn visited(entry: LogEntry<'_>) -> (i64, u64, &[u8], [Pairs<'_>; 4]) {
    let sets = [
        entry.stream().iter().collect(),
        entry.structured_metadata().collect(),
        entry.parsed().collect(),
        entry.labels().collect(),
    ];
    (entry.timestamp().0, entry.arrival(), entry.line(), sets)
}

/// Encoded results of a few queries over the sample rows.
pub(crate) fn answers() -> Vec<Vec<u8>> {
    let rows = crate::sample::rows();
    let answer = |query: &str, direction: Direction, limit: usize| {
        let params = LogParams { start: Timestamp::MIN, end: Timestamp::MAX, direction, limit, interval_ns: 0 };
        let mut evaluator = LogEvaluator::new(&parse_log_selector(query).unwrap(), params).unwrap();
        evaluator.push(&rows).unwrap();
        evaluator.finish().encode()
    };
    vec![
        answer("{pod=\"p-1\"}", Direction::Forward, 0),
        answer("{pod=\"p-1\"}", Direction::Forward, 3),
        answer("{pod=\"p-1\"} | logfmt --keep-empty", Direction::Backward, 100),
        answer("{pod=\"p-1\"} | json | drop pod, trace_id", Direction::Forward, 100),
        answer("{pod=\"p-1\"} | label_format a=`ä {{.service_name}}` | line_format ``", Direction::Backward, 4),
    ]
}
