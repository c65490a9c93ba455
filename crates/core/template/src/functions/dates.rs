//! Functions that parse and format times with Go's layouts.

use super::{
    Body, Definition,
    Param::{Any, Text, Time as Instant},
    plain,
};
use skald_go_compat::literal::quote;

use crate::{
    gotime::{Time, Zone, format, parse},
    value::Value,
};

pub(super) static TABLE: &[Definition] = &[
    Definition { name: "now", params: &[], rest: None, body: Body::Now },
    Definition {
        name: "date",
        params: &[Text, Any],
        rest: None,
        body: Body::WithNow(|args, now| {
            let time = match &args[1] {
                Value::Time(time) => time.in_zone(Zone::Utc),
                Value::Int(seconds, _) => Time::unix(*seconds, 0),
                // Any other type counts as no date, which means now.
                _ => Time::utc(now),
            };
            Ok(Value::text(format::format(&time, args[0].as_text())))
        }),
    },
    plain("toDate", &[Text, Text], |args| Ok(Value::Time(read(args[0].as_text(), args[1].as_text(), &Zone::Utc)))),
    plain("toDateInZone", &[Text, Text, Text], |args| {
        let zone = Zone::load(args[1].as_text()).unwrap_or(Zone::Utc);
        Ok(Value::Time(read(args[0].as_text(), args[2].as_text(), &zone)))
    }),
    plain("unixEpoch", &[Instant], |args| Ok(Value::text(args[0].as_time().seconds.to_string()))),
    plain("unixEpochMillis", &[Instant], |args| Ok(Value::text(args[0].as_time().unix_scaled(1000).to_string()))),
    plain("unixEpochNanos", &[Instant], |args| {
        Ok(Value::text(args[0].as_time().unix_scaled(1_000_000_000).to_string()))
    }),
    plain("unixToTime", &[Text], |args| unix_to_time(args[0].as_text()).map(Value::Time)),
];

/// Parses a time. Returns the zero time if the text does not match the layout.
fn read(layout: &str, text: &str, zone: &Zone) -> Time {
    parse::parse(layout, text, zone).unwrap_or_else(Time::zero)
}

/// Parses a Unix time. The number of digits selects the unit: days, seconds, milli-, micro- or nanoseconds.
fn unix_to_time(epoch: &str) -> Result<Time, String> {
    let parse_error = |why: &str| Err(format!("unable to parse time '{epoch}': {why}"));
    let Ok(n) = epoch.parse::<i64>() else {
        let digits = epoch.strip_prefix(['+', '-']).unwrap_or(epoch);
        let number = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
        let why = if number { "value out of range" } else { "invalid syntax" };
        return parse_error(&format!("strconv.ParseInt: parsing {}: {why}", quote(epoch)));
    };
    let parts = |per_second: i64| {
        let nanos = n.rem_euclid(per_second) * (1_000_000_000 / per_second);
        Ok(Time::unix(n.div_euclid(per_second), nanos as u32))
    };
    match epoch.len() {
        5 => Ok(Time::unix(n.saturating_mul(86_400), 0)),
        10 => parts(1),
        13 => parts(1_000),
        16 => parts(1_000_000),
        19 => parts(1_000_000_000),
        _ => parse_error("%!w(<nil>)"),
    }
}
