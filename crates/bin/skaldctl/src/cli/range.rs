//! Options that select a time range.

use std::time::Duration;

use anyhow::anyhow;
use clap::{ArgGroup, Args, Command};
use jiff::tz::TimeZone;

use crate::{
    error::Usage,
    time::{Range, rfc3339_nanos},
    values::{self, Moment},
};

/// A time range. Times are RFC 3339, a date, `now`, `now-15m`, or a Unix time in s, ms, µs or ns.
#[derive(Debug, Clone, Args)]
pub(crate) struct RangeArgs {
    /// Length of the range, unless --from is given
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = values::parse_duration)]
    pub(crate) since: Duration,
    /// Start of the range, for example 2024-01-31T10:00:00Z, now-15m, yesterday or a Unix time in s, ms, µs or ns
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) from: Option<Moment>,
    /// End of the range, exclusive
    #[arg(long, value_name = "TIME", default_value = "now", allow_hyphen_values = true, value_parser = values::parse_moment)]
    pub(crate) to: Moment,
}

impl RangeArgs {
    /// Resolves the options into a range.
    ///
    /// # Errors
    /// If the range is empty or one of its ends is invalid (usage errors).
    pub(crate) fn resolve(&self, now: i64, zone: &TimeZone) -> anyhow::Result<Range> {
        let end = self.to.resolve(now, zone)?;
        let start = match &self.from {
            Some(from) => from.resolve(now, zone)?,
            None => Moment::BeforeNow(self.since).resolve(end, zone)?,
        };
        if start >= end {
            let (start, end) = (rfc3339_nanos(start, zone), rfc3339_nanos(end, zone));
            return Err(anyhow!(Usage(format!("the range is empty: it begins at {start} and ends at {end}"))));
        }
        Ok(Range { start, end })
    }
}

/// The group of the options that give the start of a range.
pub(crate) const RANGE_START: &str = "range_start";

/// A command that removes or moves lines must not silently cover only the last hour. Its options, which include
/// [`RangeArgs`], take the attribute `#[command(require_range())]`.
pub(super) trait RequireRange {
    /// Makes it a usage error to give neither `--since` nor `--from`.
    fn require_range(self) -> Self;
}

impl RequireRange for Command {
    fn require_range(self) -> Self {
        self.group(ArgGroup::new(RANGE_START).args(["since", "from"]).multiple(true).required(true))
            .mut_arg("since", |since| since.hide_default_value(true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::parse_moment;

    const NOW: i64 = 1_700_000_000_000_000_000;

    #[test]
    fn ranges() {
        let hour = 3_600_000_000_000;
        let cases = [
            (None, "now", Some((NOW - hour, NOW))),
            (None, "1700003600", Some((NOW, NOW + hour))),
            (Some("now-2h"), "now-1h", Some((NOW - 2 * hour, NOW - hour))),
            (Some("yesterday 22:13:20"), "today", Some((NOW - 24 * hour, NOW - NOW % (24 * hour)))),
            (Some("now"), "now", None),
            (Some("now"), "now-1h", None),
        ];
        for (from, to, expect) in cases {
            let args = RangeArgs {
                since: Duration::from_secs(3600),
                from: from.map(|text| parse_moment(text).unwrap()),
                to: parse_moment(to).unwrap(),
            };
            let got = args.resolve(NOW, &TimeZone::UTC).ok();
            assert_eq!(got, expect.map(|(start, end)| Range { start, end }), "{from:?} {to}");
        }
    }
}
