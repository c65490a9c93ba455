//! Orders differing values so that likely causes come first, and leaves out those that mirror another.
//!
//! The shares of a field's values add up to one, so the rise of one value is a fall of all others. A value mirrors others
//! if it no longer differs once their lines are taken out of both sides. Equal counts alone make no mirror: a client and
//! a route may both be in all selected lines and no others, and either may be the cause.

use std::{cmp::Reverse, collections::BTreeMap};

use skald_logql::field_names;

use super::{LEVEL_FIELDS, Lines, ValueLines, differs, gap, is_among, log_ratio, stem};

/// Further names of the level, in Python, Serilog, MongoDB and the journal.
const OTHER_LEVEL_FIELDS: [&str; 4] = ["levelname", "_l", "s", "priority"];

/// Fields with the text of an error, in lower case.
const ERROR_TEXT_FIELDS: [&str; 7] =
    ["err", "error", "error_message", "exception", "exception_message", "stacktrace", "stack_trace"];

/// Number of leading rises against which a fall in another field is tested, so that the work stays linear.
const DILUTING_MAX: usize = 20;

/// The two sides of a contrast.
#[derive(Clone, Copy, Debug)]
pub struct Comparison {
    /// All lines.
    pub totals: Lines,
    /// The number of values among which the differing ones were chosen.
    pub compared: u64,
    /// True if the baseline is another time. Only then can a value rise merely because another has stopped.
    pub is_over_time: bool,
}

/// The groups of the result, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// An overrepresented value.
    Rise,
    /// An overrepresented level or message. It describes a failure rather than its circumstances.
    Symptom,
    /// An underrepresented value, or the absence of a field.
    Absence,
}

/// Orders the result of [`differing`](super::differing), and removes mirrors. Among equals, the fields for which
/// `is_label` holds come first.
pub fn causes_first(values: Vec<ValueLines>, sides: Comparison, is_label: impl Fn(&str) -> bool) -> Vec<ValueLines> {
    let mut values = without_mirrors_in_fields(values, sides);
    values.sort_by_cached_key(|found| {
        let size = gap(found.lines, sides.totals).abs();
        (kind(found, sides.totals), Reverse(size), found.value.is_empty(), !is_label(&found.field))
    });
    let mut listed: Vec<ValueLines> = Vec::new();
    for found in values {
        let mut leading = listed.iter().take(DILUTING_MAX);
        if kind(&found, sides.totals) != Kind::Absence || !leading.any(|earlier| explains(earlier, &found, sides)) {
            listed.push(found);
        }
    }
    listed
}

pub(super) fn is_level_or_message(field: &str) -> bool {
    field_names::is_of_message(stem(field))
        || [&LEVEL_FIELDS[..], &OTHER_LEVEL_FIELDS, &ERROR_TEXT_FIELDS].iter().any(|names| is_among(names, field))
}

fn kind(found: &ValueLines, totals: Lines) -> Kind {
    if found.value.is_empty() || gap(found.lines, totals) < 0 {
        Kind::Absence
    } else if is_level_or_message(&found.field) {
        Kind::Symptom
    } else {
        Kind::Rise
    }
}

/// Takes the values of each field by their significance, and tests each among the lines that the earlier ones leave.
fn without_mirrors_in_fields(mut values: Vec<ValueLines>, sides: Comparison) -> Vec<ValueLines> {
    // Both values of a field with two are equally significant, apart from rounding. The stable sort keeps the rise first,
    // unless the other value has stopped and the rising one is not new.
    values.sort_by_cached_key(|found| {
        let significance = (log_ratio(found.lines, sides.totals) * 1e3).round() as u64;
        let is_change = sides.is_over_time && !found.value.is_empty();
        let [is_new, has_stopped] = [found.lines.baseline, found.lines.selected].map(|lines| is_change && lines == 0);
        Reverse((significance, is_new, has_stopped))
    });
    let mut rests: BTreeMap<String, Lines> = BTreeMap::new();
    values.retain(|found| {
        let rest = rests.entry(found.field.clone()).or_insert(sides.totals);
        let is_own = still_differs(found.lines, *rest, sides);
        if is_own {
            *rest = without(*rest, found.lines);
        }
        is_own || !sides.is_over_time && kind(found, sides.totals) != Kind::Absence
    });
    values
}

/// Returns whether `earlier` accounts for an absence in another field.
fn explains(earlier: &ValueLines, absent: &ValueLines, sides: Comparison) -> bool {
    let totals = sides.totals;
    if earlier.field == absent.field || earlier.value.is_empty() {
        return false;
    }
    let lines = if absent.value.is_empty() { without(totals, absent.lines) } else { absent.lines };
    // The field comes and goes with the earlier value.
    if absent.value.is_empty() && lines == earlier.lines {
        return true;
    }
    // The added lines of a rise lower the shares of all that they lack. They make nothing disappear.
    let rest = without(totals, earlier.lines);
    let fits = (1..=rest.selected).contains(&lines.selected) && lines.baseline <= rest.baseline;
    gap(earlier.lines, totals) > 0 && gap(lines, totals) < 0 && fits && !still_differs(lines, rest, sides)
}

/// Returns whether `lines` differ among the `rest` in the same direction as among all lines.
fn still_differs(lines: Lines, rest: Lines, sides: Comparison) -> bool {
    gap(lines, rest).signum() == gap(lines, sides.totals).signum() && differs(lines, rest, sides.compared)
}

fn without(all: Lines, part: Lines) -> Lines {
    // The elements of an array share their lines.
    Lines { selected: all.selected.saturating_sub(part.selected), baseline: all.baseline.saturating_sub(part.baseline) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::contrast::differing;

    /// Orders values such as `app=a 10 20` among 1000 selected lines and 10 000 others.
    fn ordered(values: &str, is_over_time: bool) -> String {
        let value = |text: &str| {
            let [field, value, selected, baseline] = text.split(['=', ' ']).collect::<Vec<_>>()[..] else { panic!() };
            let lines = Lines { selected: selected.parse().unwrap(), baseline: baseline.parse().unwrap() };
            ValueLines { field: field.to_owned(), value: value.to_owned(), lines }
        };
        let sides = Comparison { totals: Lines { selected: 1000, baseline: 10_000 }, compared: 100, is_over_time };
        let values = differing(values.split(", ").map(value).collect(), sides.totals, sides.compared);
        let listed = causes_first(values, sides, |field| field == "app");
        listed.iter().map(|found| format!("{}={}", found.field, found.value)).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn causes_come_first_and_mirrors_are_left_out() {
        for (values, is_over_time, expect) in [
            // The level and the message follow the version, although they differ more.
            (
                "level=error 1000 0, level=info 0 10000, MESSAGE=failed 1000 0, v=new 1000 700, v=old 0 9300",
                false,
                "v=new level=error MESSAGE=failed",
            ),
            ("client=a 1000 0, path=/x 1000 0, app=shop 1000 0", false, "app=shop client=a path=/x"),
            // One service has a burst, which also lowers the share of another's fields.
            ("app=a 450 2800, app=b 275 3600, app=c 275 3600, zone=x 275 3600, zone= 725 6400", true, "app=a"),
            // One service has stopped, with its field.
            ("app=a 0 4000, app=b 500 3000, app=c 500 3000, queue= 1000 6000", true, "app=a"),
            // One of only two services has stopped.
            ("app=a 1000 6000, app=b 0 4000", true, "app=b"),
            // A version has replaced another.
            ("v=new 1000 0, v=old 0 10000", true, "v=new"),
            // Both a stop and a burst have happened.
            ("app=a 0 2000, app=b 700 2000, app=c 150 3000, app=d 150 3000", true, "app=b app=a"),
            // Two of three hosts fail.
            ("host=a 500 3300, host=b 500 3300, host=c 0 3400", false, "host=a host=b host=c"),
            // A value in all selected lines does not explain that another is in none.
            ("level=error 1000 0, region=eu 0 1000", false, "level=error region=eu"),
            ("token= 1000 0, token=a 0 5000, token=b 0 5000", false, "token="),
        ] {
            assert_eq!(ordered(values, is_over_time), expect, "{values}");
        }
    }
}
