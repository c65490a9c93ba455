//! State shared by all commands: the client, time zone, colours and start time.

use std::{collections::HashSet, env, io, io::IsTerminal, sync::Mutex};

use anyhow::anyhow;
use serde::Serialize;
use skald_http_formats::MAY_LACK_LINES;
use skald_logql::Optimizations;

use jiff::tz::TimeZone;

use crate::{
    cli::Global,
    client::Client,
    error::Usage,
    marks::Marks,
    notes::Notes,
    palette::Palette,
    printout::Printout,
    response::Stats,
    table,
    values::{ColorChoice, Mode, TimestampFormat},
};

/// One run of the program.
pub(crate) struct Session {
    /// Client for the server.
    pub(crate) client: Client,
    /// Applies to the queries that run without a server.
    pub(crate) optimizations: Optimizations,
    /// Messages on stderr.
    pub(crate) notes: Notes,
    /// Output mode.
    pub(crate) mode: Mode,
    /// Whether results are printed as `logcli` does.
    pub(crate) is_logcli: bool,
    /// Colours of stdout.
    pub(crate) palette: Palette,
    /// The text that the query searches for.
    pub(crate) marks: Marks,
    /// Timestamp format of the default output; `None` for RFC 3339 with milliseconds.
    pub(crate) time_format: Option<TimestampFormat>,
    /// Whether to query stdin instead of the server.
    pub(crate) stdin: bool,
    /// Whether to print the statistics of queries.
    pub(crate) stats: bool,
    /// The zone of printed times.
    pub(crate) zone: TimeZone,
    /// True unless the user has named the zone.
    pub(crate) is_zone_local: bool,
    /// Start of the program in nanoseconds since the epoch. All ranges of a run share this `now`.
    pub(crate) now: i64,
    /// The warnings that were printed. A search and each page of its result have the same ones.
    warned: Mutex<HashSet<String>>,
}

impl Session {
    /// Creates a session from the global options and the environment.
    ///
    /// # Errors
    /// If an option is invalid (a usage error).
    pub(crate) fn new(global: &Global) -> anyhow::Result<Self> {
        let no_color = env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        let coloured = match global.color {
            ColorChoice::Always => true,
            ColorChoice::Never => false,
            ColorChoice::Auto => global.colored_output || (!no_color && io::stdout().is_terminal()),
        };
        Ok(Self {
            client: Client::new(&global.server)?,
            optimizations: Optimizations::off_if(global.server.no_optimizations),
            notes: Notes { quiet: global.quiet },
            mode: global.output,
            palette: Palette::new(coloured),
            marks: Marks::default(),
            is_logcli: global.logcli_output,
            time_format: global.output_timestamp_format.or(global.logcli_output.then_some(TimestampFormat::Rfc3339)),
            stdin: global.stdin,
            stats: global.stats,
            zone: zone(&global.timezone)?,
            is_zone_local: global.timezone.eq_ignore_ascii_case("local"),
            now: now(),
            warned: Mutex::default(),
        })
    }

    /// Prints a result as `text`, or as its `records` with `--output jsonl`.
    ///
    /// # Errors
    /// If writing to stdout fails.
    pub(crate) fn print(
        &self,
        records: impl IntoIterator<Item: Serialize>,
        text: impl Into<String>,
    ) -> anyhow::Result<()> {
        Printout::new(self.mode, records, text).print()
    }

    /// Prints the warnings and statistics that came with a result.
    pub(crate) fn report(&self, warnings: &[String], stats: Option<&Stats>) {
        // The client has printed these from the header, which every kind of response has.
        for warning in warnings.iter().filter(|warning| !warning.starts_with(MAY_LACK_LINES)) {
            if self.warned.lock().is_ok_and(|mut warned| warned.insert(warning.clone())) {
                self.notes.print(&format!("warning: {warning}"));
            }
        }
        if let Some(Stats { summary, .. }) = stats
            && self.stats
        {
            // `--stats` is an explicit request, so `--quiet` does not suppress it.
            crate::notes::print(&format!(
                "{} and {} processed in {:.3} s ({:.3} s queued), {} returned",
                table::bytes(summary.total_bytes_processed),
                table::counted(summary.total_lines_processed, "line"),
                summary.exec_time,
                summary.queue_time,
                table::counted(summary.total_entries_returned, "line")
            ));
        }
    }
}

/// Current time in nanoseconds since the epoch.
pub(crate) fn now() -> i64 {
    i64::try_from(jiff::Timestamp::now().as_nanosecond()).expect("the year lies before 2262")
}

fn zone(name: &str) -> anyhow::Result<TimeZone> {
    match name.to_ascii_lowercase().as_str() {
        "local" => Ok(TimeZone::system()),
        "utc" => Ok(TimeZone::UTC),
        _ => TimeZone::get(name).map_err(|error| anyhow!(Usage(format!("timezone {name:?} is not known: {error}")))),
    }
}
