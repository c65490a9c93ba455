//! The fields in which loggers put the time of a record.

use skald_model::Timestamp;

/// The fields in order of preference, with dots between nested names. The last only adds a fraction to the one before.
pub const FIELDS: [&str; 28] = [
    "@timestamp",
    "timestamp",
    "time",
    "ts",                   // zap, Caddy
    "@t",                   // Serilog
    "Timestamp",            // .NET
    "_time",                // VictoriaLogs, Splunk
    "__REALTIME_TIMESTAMP", // the journal
    "_SOURCE_REALTIME_TIMESTAMP",
    "t.$date",               // MongoDB
    "t",                     // Grafana
    "T",                     // zap in development
    "asctime",               // Python
    "record.time.timestamp", // Loguru
    "datetime",              // Monolog
    "timeMillis",            // Log4j
    "time_iso8601",          // nginx
    "time_local",
    "Time",
    "timeStamp",
    "@time",
    "eventTime",                // CloudTrail
    "EventTime",                // NXLog
    "requestReceivedTimestamp", // Kubernetes' audit log
    "timereported",             // rsyslog
    "date",                     // Fluent Bit
    "instant.epochSecond",      // Log4j
    "instant.nanoOfSecond",
];

/// Number of leading [`FIELDS`] that seldom hold anything but the time of the record.
pub const CERTAIN_FIELDS: usize = 4;

const NANOS_FIELD: usize = FIELDS.len() - 1;

/// Returns the index and the time of the first of [`FIELDS`] in whose value `read` finds one. Both closures get the index.
pub fn in_fields<'v>(
    value_of: impl Fn(usize) -> Option<&'v str>,
    read: impl Fn(usize, &str) -> Option<Timestamp>,
) -> Option<(usize, Timestamp)> {
    let (field, time) = (0..NANOS_FIELD).find_map(|field| Some((field, read(field, value_of(field)?)?)))?;
    let nanos = (field + 1 == NANOS_FIELD).then(|| value_of(NANOS_FIELD)?.parse::<i64>().ok()).flatten();
    Some((field, time.saturating_add(nanos.filter(|nanos| (0..1_000_000_000).contains(nanos)).unwrap_or(0))))
}
