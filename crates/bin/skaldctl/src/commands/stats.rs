//! `stats`: shows how much data a selector covers.

use std::io::Write;

use crate::{
    cli::StatsArgs, error::mark_closed_output, params::nanos_param, response::IndexStats, session::Session, table,
    terminal,
};

/// Runs `stats`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &StatsArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let params =
        vec![("query", args.matcher.clone()), ("start", nanos_param(range.start)), ("end", nanos_param(range.end))];
    let stats: IndexStats = session.client.get("loki/api/v1/index/stats", params).await?;
    let text = if session.is_logcli { logcli_text(&stats) } else { text(&stats) };
    terminal::stdout().write_all(text.as_bytes()).map_err(mark_closed_output)?;
    Ok(())
}

fn text(stats: &IndexStats) -> String {
    let IndexStats { streams, chunks, bytes, entries } = *stats;
    format!("streams  {streams}\nchunks   {chunks}\nentries  {entries}\nbytes    {bytes} ({})\n", table::bytes(bytes))
}

fn logcli_text(stats: &IndexStats) -> String {
    let IndexStats { streams, chunks, bytes, entries } = *stats;
    let bytes = two_digits(bytes);
    format!("{{\n  bytes: {bytes}\n  chunks: {chunks}\n  streams: {streams}\n  entries: {entries}\n}}\n")
}

/// Formats a size like `4.2MB` or `12MB`: with a decimal only below ten units.
fn two_digits(bytes: u64) -> String {
    let text = table::bytes(bytes);
    let (number, unit) = text.split_once(' ').unwrap_or_default();
    match number.parse::<f64>() {
        Ok(value) if value >= 10.0 => format!("{value:.0}{unit}"),
        _ => format!("{number}{unit}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_for_logcli() {
        for (bytes, expect) in [(0, "0B"), (999, "999B"), (4_240_000, "4.2MB"), (11_669_299, "12MB")] {
            assert_eq!(two_digits(bytes), expect);
        }
    }

    #[test]
    fn amounts_are_exact_and_readable() {
        let stats = IndexStats { streams: 2, chunks: 3, bytes: 1_234_567, entries: 40 };
        assert_eq!(text(&stats), "streams  2\nchunks   3\nentries  40\nbytes    1234567 (1.2 MB)\n");
    }
}
