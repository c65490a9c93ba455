//! Parameters of a tail.

use skald_access::Bound;
use skald_http_formats::params::{self, LIMIT_DEFAULT, Params, SINCE_DEFAULT_NS};
use skald_limits::Limits;
use skald_logql::{LogExpr, Matcher, syntax::quote};

use super::cursor::Cursor;

/// Maximum `delay_for`, in seconds.
const DELAY_MAX: i64 = 5;

/// Validated parameters of a tail.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct TailParams {
    pub(super) query: String,
    pub(super) expr: LogExpr,
    pub(super) start_ns: i64,
    pub(super) limit: u64,
    pub(super) delay_secs: u64,
    /// Whether labels are sent by origin.
    pub(super) categorize: bool,
    /// Whether categories include the fields in each line.
    pub(super) with_fields: bool,
    pub(super) resumption: Resumption,
}

/// The client's use of cursors.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Resumption {
    /// It knows only Loki's messages.
    Unused,
    /// It begins a tail that it may resume later.
    New,
    /// It resumes a tail, so `start_ns` and `limit` do not apply.
    From(Cursor),
}

impl TailParams {
    pub(super) fn parse(query_string: &str, now_ns: i64) -> Result<Self, String> {
        let params = Params::parse("", query_string)?;
        let query = match params.get("regexp") {
            "" => params.get("query").to_owned(),
            regexp => format!("{} |~ {}", params.get("query"), quote(regexp)),
        };
        let expr = skald_logql::parse_log_selector(&query).map_err(|error| error.with_hint(&query).to_string())?;
        let query = if skald_logql::syntax::may_have_alias(&query) { expr.to_string() } else { query };
        let start_ns = params::time(params.get("start"), now_ns.saturating_sub(SINCE_DEFAULT_NS))?;
        let limit = params::integer(params.get("limit"), LIMIT_DEFAULT)?;
        let limit = u64::try_from(limit).ok().filter(|&l| l > 0).ok_or("limit must be a positive value")?;
        let delay = params::integer(params.get("delay_for"), 0)?;
        if delay > DELAY_MAX {
            return Err(format!("delay_for can't be greater than {DELAY_MAX}"));
        }
        let delay_secs = u64::try_from(delay).unwrap_or(0);
        // Browsers cannot set custom headers on a websocket.
        let categorize = params.get("categorize_labels") == "true";
        let resumption = match params.get("cursor") {
            "" => Resumption::Unused,
            "new" => Resumption::New,
            cursor => Resumption::From(cursor.parse()?),
        };
        Ok(Self {
            query,
            expr,
            start_ns,
            limit,
            delay_secs,
            categorize,
            with_fields: params.get("fields") == "all",
            resumption,
        })
    }

    /// Applies the tenant's limits on queries. The stored lines are cut to them rather than refused, because clients
    /// choose `start` and `limit` without asking their users.
    pub(super) fn limited(mut self, limits: &Limits, now_ns: i64) -> Result<Self, String> {
        let names: Vec<&str> = self.expr.matchers.iter().map(Matcher::name).collect();
        if let Some(text) = limits.selector_error(&names) {
            return Err(text);
        }
        if limits.max_entries_limit_per_query > 0 {
            self.limit = self.limit.min(limits.max_entries_limit_per_query.into());
        }
        for reach in [limits.max_query_lookback, limits.max_query_length].into_iter().filter(|reach| !reach.is_zero()) {
            let earliest_ns = now_ns.saturating_sub(reach.as_nanos());
            self.start_ns = self.start_ns.max(earliest_ns);
            if let Resumption::From(cursor) = &mut self.resumption {
                cursor.oldest_ns = cursor.oldest_ns.max(earliest_ns);
            }
        }
        Ok(self)
    }

    /// Restricts the query to a user's `bound`, and turns its matchers on metadata into filters.
    pub(super) fn within(mut self, bound: &Bound, limits: &Limits) -> Self {
        let written = self.expr.clone();
        bound.apply_to(&mut self.expr);
        self.expr.test_metadata(&|name| limits.demote_labels.tests_metadata(name));
        if self.expr != written {
            self.query = self.expr.to_string();
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use skald_limits::Period;

    use super::*;

    #[test]
    fn the_limits_of_the_tenant_apply() {
        const HOUR: i64 = 3_600_000_000_000;
        let parsed = TailParams::parse("query={a=\"b\"}&limit=9000&start=1&cursor=0_0_0", 0).unwrap();
        // (lookback and length in hours, limit on entries, first hour, limit)
        for (lookback, length, entries, first, limit) in
            [(1, 5, 100, 9, 100), (0, 5, 0, 5, 9000), (7, 2, 9001, 8, 9000)]
        {
            let limits = Limits {
                max_query_lookback: Period::hours(lookback),
                max_query_length: Period::hours(length),
                max_entries_limit_per_query: entries,
                ..Limits::default()
            };
            let limited = parsed.clone().limited(&limits, 10 * HOUR).unwrap();
            let Resumption::From(cursor) = limited.resumption else { panic!("no cursor") };
            assert_eq!((limited.start_ns, cursor.oldest_ns, limited.limit), (first * HOUR, first * HOUR, limit));
        }
        let limits = Limits { required_labels: vec!["app".to_owned()], ..Limits::default() };
        assert!(parsed.limited(&limits, 0).unwrap_err().contains("limits_config.required_labels"));
    }

    #[test]
    fn parameters() {
        let parsed = TailParams::parse("query={a=\"b\"}&limit=5&start=7&delay_for=3&regexp=x%07", 100).unwrap();
        assert_eq!((parsed.limit, parsed.start_ns, parsed.delay_secs), (5, 7_000_000_000, 3));
        assert_eq!(parsed.query, "{a=\"b\"} |~ \"x\\a\"");
        let now = 7_200_000_000_000;
        let parsed = TailParams::parse("query={a=\"b\"}", now).unwrap();
        assert_eq!((parsed.limit, parsed.start_ns, parsed.delay_secs), (100, now / 2, 0));
        let parsed = TailParams::parse("query={a=`b`}|__search__=`c`", now).unwrap();
        assert_eq!(parsed.query, r#"{a="b"} | search "c""#);
        for (query_string, expect) in [
            ("query={a=\"b\"}&limit=0", "limit must be a positive value"),
            ("query={a=\"b\"}&delay_for=6", "delay_for can't be greater than 5"),
            ("query={a=\"b\"}&cursor=7", "cursor must be 'new', or the cursor of a live tail's message"),
        ] {
            assert_eq!(TailParams::parse(query_string, 0).unwrap_err(), expect);
        }
        assert!(TailParams::parse("query=rate({a=\"b\"}[1m])", 0).is_err());
    }
}
