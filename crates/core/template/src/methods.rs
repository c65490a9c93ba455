//! Methods that templates can call on times, months, weekdays and durations.

use skald_go_compat::duration;

use crate::{
    functions::Param,
    gotime::{Time, Zone, format},
    value::{IntKind, Value},
};

const NONE: &[Param] = &[];

const TIME_METHODS: &[(&str, &[Param])] = &[
    ("Add", &[Param::Duration]),
    ("AddDate", &[Param::Int, Param::Int, Param::Int]),
    ("After", &[Param::Time]),
    ("Before", &[Param::Time]),
    ("Compare", &[Param::Time]),
    ("Day", NONE),
    ("Equal", &[Param::Time]),
    ("Format", &[Param::Text]),
    ("Hour", NONE),
    ("IsZero", NONE),
    ("Local", NONE),
    ("Minute", NONE),
    ("Month", NONE),
    ("Nanosecond", NONE),
    ("Second", NONE),
    ("String", NONE),
    ("Sub", &[Param::Time]),
    ("UTC", NONE),
    ("Unix", NONE),
    ("UnixMicro", NONE),
    ("UnixMilli", NONE),
    ("UnixNano", NONE),
    ("Weekday", NONE),
    ("Year", NONE),
    ("YearDay", NONE),
];

const DURATION_METHODS: &[(&str, &[Param])] = &[
    ("Hours", NONE),
    ("Microseconds", NONE),
    ("Milliseconds", NONE),
    ("Minutes", NONE),
    ("Nanoseconds", NONE),
    ("Seconds", NONE),
    ("String", NONE),
];

/// Returns the parameters of the method `name` of `value`, or `None` if there is no such method.
pub(crate) fn find(value: &Value<'_>, name: &str) -> Option<&'static [Param]> {
    let table = match value {
        Value::Time(_) => TIME_METHODS,
        Value::Int(_, IntKind::Duration) => DURATION_METHODS,
        Value::Int(_, IntKind::Month | IntKind::Weekday) if name == "String" => return Some(NONE),
        _ => return None,
    };
    table.iter().find(|(method, _)| *method == name).map(|(_, params)| *params)
}

/// Calls a method that [`find`] has found. The arguments must match its parameters.
///
/// # Errors
/// The result is out of range.
pub(crate) fn call<'r>(value: &Value<'r>, name: &str, args: &[Value<'r>]) -> Result<Value<'r>, String> {
    match value {
        Value::Time(time) => call_on_time(time, name, args),
        Value::Int(nanos, IntKind::Duration) => Ok(call_on_duration(*nanos, name)),
        value => {
            let mut text = String::new();
            super::gofmt::print(value, &mut text);
            Ok(Value::text(text))
        }
    }
}

fn call_on_time<'r>(time: &Time, name: &str, args: &[Value<'r>]) -> Result<Value<'r>, String> {
    let civil = time.civil();
    let other = || args[0].as_time();
    let order = |time: &Time, other: &Time| (time.seconds, time.nanos).cmp(&(other.seconds, other.nanos));
    Ok(match name {
        "Add" => Value::Time(time.plus(args[0].as_int())),
        "AddDate" => Value::Time(
            time.plus_date(args[0].as_int(), args[1].as_int(), args[2].as_int()).ok_or("date out of range")?,
        ),
        "After" => Value::Bool(order(time, &other()).is_gt()),
        "Before" => Value::Bool(order(time, &other()).is_lt()),
        "Compare" => Value::int(order(time, &other()) as i64),
        "Equal" => Value::Bool(order(time, &other()).is_eq()),
        "Sub" => {
            let other = other();
            let nanos = (i128::from(time.seconds) - i128::from(other.seconds)) * 1_000_000_000 + i128::from(time.nanos)
                - i128::from(other.nanos);
            Value::Int(nanos.clamp(i64::MIN.into(), i64::MAX.into()) as i64, IntKind::Duration)
        }
        "Format" => Value::text(format::format(time, args[0].as_text())),
        "String" => Value::text(format::string(time)),
        "IsZero" => Value::Bool(*time == Time::zero()),
        "Local" | "UTC" => Value::Time(time.in_zone(Zone::Utc)),
        "Unix" => Value::int64(time.seconds),
        "UnixMilli" => Value::int64(time.unix_scaled(1_000)),
        "UnixMicro" => Value::int64(time.unix_scaled(1_000_000)),
        "UnixNano" => Value::int64(time.unix_scaled(1_000_000_000)),
        "Year" => Value::int(civil.year),
        "Month" => Value::Int(i64::from(civil.month), IntKind::Month),
        "Day" => Value::int(i64::from(civil.day)),
        "Hour" => Value::int(i64::from(civil.hour)),
        "Minute" => Value::int(i64::from(civil.minute)),
        "Second" => Value::int(i64::from(civil.second)),
        "Nanosecond" => Value::int(i64::from(time.nanos)),
        "Weekday" => Value::Int(i64::from(civil.weekday), IntKind::Weekday),
        _ => Value::int(i64::from(civil.year_day)),
    })
}

fn call_on_duration<'r>(nanos: i64, name: &str) -> Value<'r> {
    match name {
        "Hours" => Value::Float(duration::seconds(nanos) / 3600.0),
        "Minutes" => Value::Float(duration::seconds(nanos) / 60.0),
        "Seconds" => Value::Float(duration::seconds(nanos)),
        "Milliseconds" => Value::int64(nanos / 1_000_000),
        "Microseconds" => Value::int64(nanos / 1_000),
        "Nanoseconds" => Value::int64(nanos),
        _ => Value::text(duration::format_go(nanos)),
    }
}
