//! The zone that the name of a column or a field states, as in `timestamp [UTC]`, `TimeUTC` or `Date (GMT+9)`.

use std::sync::LazyLock;

use regex::Regex;

use super::written::Written;

/// Returns the zone as it would follow a time, or a text in brackets that may be one. A name that is only partly understood
/// has none, because no option corrects a stated zone.
pub(crate) fn of_name(name: &str) -> Option<String> {
    static FORMS: LazyLock<[Regex; 3]> = LazyLock::new(|| {
        // The letters also occur in `outcome` and `mgmt`.
        let utc = r"(?:^|[^A-Za-z/]|(?i:time|stamp|date))(?i:utc|gmt)|[a-z](?:UTC|GMT|Utc|Gmt)";
        [
            format!(r"(?:{utc}|[(\[]) *([+-]) *(\d\d?(?::?\d\d)?)[)\]]?$"),
            format!(r"(?:{utc})[)\]]?$|^(?i:(?:utc|gmt)[ _-]?(?:date|time|stamp|ts)+)$"),
            r"[(\[]([A-Z]{3,5}|[A-Z][a-z]+/[A-Za-z/_]+)[)\]]$".to_owned(),
        ]
        .map(|form| Regex::new(&form).expect("a constant pattern"))
    });
    let (name, [with_offset, utc, bracketed]) = (name.replace('\u{2212}', "-"), &*FORMS);
    if let Some(found) = with_offset.captures(&name) {
        return Some(format!("UTC{}{}", &found[1], &found[2]));
    }
    if utc.is_match(&name) { Some("UTC".to_owned()) } else { Some(bracketed.captures(&name)?[1].to_owned()) }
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
            ("Time (UTC \u{2212}05:00)", "UTC-05:00"),
            ("Time (+0200)", "UTC+0200"),
            ("TIME_MGMT", ""),
            ("OUTCOME_TIME", ""),
            ("utcOffset.time", ""),
            ("time_utc_plus_8", ""),
            ("Time (GMT Standard Time)", ""),
            ("Time (UTC+5.5)", ""),
            ("Time (Etc/GMT+5)", ""),
            ("outcome_time", ""),
            ("mgmt_time", ""),
            ("time (ms)", ""),
        ] {
            assert_eq!(super::of_name(name).unwrap_or_default(), expect, "{name}");
        }
    }
}
