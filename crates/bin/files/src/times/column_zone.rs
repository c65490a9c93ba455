//! The zone that the name of a column or a field states, as in `timestamp [UTC]`, `TimeUTC` or `Date (GMT+9)`.

use std::sync::LazyLock;

use regex::Regex;

use super::written::Written;

/// Returns the zone as it would follow a time, or a text in brackets that may be one.
pub(crate) fn of_name(name: &str) -> Option<String> {
    static ZONE: LazyLock<Regex> = LazyLock::new(|| {
        // The letters also occur in `outcome` and `mgmt`.
        let utc = r"(?:^|[^A-Za-z]|time|stamp|date)(utc|gmt)([+-][0-9:]+)?(?:$|[^a-z])|(UTC|GMT|Utc|Gmt)([+-][0-9:]+)?(?:$|[^a-z])";
        Regex::new(&format!(r"{utc}|[(\[]([A-Z][A-Za-z/_]+)[)\]]")).expect("a constant pattern")
    });
    let found = ZONE.captures(name)?;
    Some(match found.get(5) {
        Some(bracketed) => bracketed.as_str().to_owned(),
        None => format!("UTC{}", found.get(2).or(found.get(4)).map_or("", |offset| offset.as_str())),
    })
}

/// Returns `value` with `zone`, if it is a time that has no zone of its own.
pub(crate) fn added(value: &str, zone: &str) -> Option<String> {
    let has_zone = |text: &str| Some(Written::parse(text)?.time.has_zone());
    Some(format!("{value} {zone}"))
        .filter(|with_zone| has_zone(value) == Some(false) && has_zone(with_zone) == Some(true))
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_with_a_zone() {
        for (name, expect) in [
            ("timestamp [UTC]", "UTC"),
            ("EventTimeUtc", "UTC"),
            ("utc_time", "UTC"),
            ("timeutc", "UTC"),
            ("Date (GMT+09:00)", "UTC+09:00"),
            ("Time (Asia/Seoul)", "Asia/Seoul"),
            ("outcome_time", ""),
            ("mgmt_time", ""),
            ("time (ms)", ""),
        ] {
            assert_eq!(super::of_name(name).unwrap_or_default(), expect, "{name}");
        }
    }
}
