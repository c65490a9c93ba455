//! The rows of a deep contrast. Causes come before symptoms, and values that select the same lines share a row.
//!
//! Counts cannot tell a cause from a symptom: a client that fails every request has the same counts as the size of the error
//! page. So only a field's name, or its absence from the baseline, makes it a symptom, and a symptom is never hidden.

use std::cmp::Reverse;

use skald_logql::field_names::{is_of_error, words};

use super::{Derived, Lines, ValueLines, causes::is_level_or_message, gap};

/// The field of the patterns of whole lines, named as in LogQL's templates.
pub const LINE: &str = "__line__";

/// Last words of the names of a request's outcome.
const OUTCOMES: [&str; 13] = [
    "status",
    "statuscode",
    "outcome",
    "result",
    "success",
    "ok",
    "failed",
    "failure",
    "rejected",
    "reason",
    "backtrace",
    "traceback",
    "stack",
];

/// Last words of the names of a response's size. An error page has one size, or a few. Large responses may be a cause.
const SIZES: [&str; 6] = ["size", "bytes", "length", "len", "sent", "reslen"];

/// The words of which the name of a request's whole duration is made. The duration of a part has another word too.
const DURATIONS: [&str; 16] = [
    "duration", "latency", "elapsed", "took", "time", "request", "response", "total", "event", "http", "s", "ms", "us",
    "ns", "seconds", "millis",
];

/// Keeps either a derived value or the values that it stands for, whichever says more.
pub fn without_overlaps(mut values: Vec<ValueLines>, totals: Lines) -> Vec<ValueLines> {
    let (derived, plain): (Vec<_>, Vec<_>) = values.iter().partition(|found| Derived::of(&found.value).is_some());
    let mut redundant = std::collections::HashSet::new();
    for general in derived {
        let Some(meaning) = Derived::of(&general.value) else { continue };
        skald_job::spend(plain.len());
        let covered: Vec<_> =
            plain.iter().filter(|it| it.field == general.field && meaning.covers(&it.value)).collect();
        let size = gap(general.lines, totals);
        if size <= 0 || covered.iter().any(|it| 10 * gap(it.lines, totals) >= 9 * size) {
            redundant.insert((general.field.clone(), general.value.clone()));
        } else {
            redundant.extend(covered.iter().map(|it| (it.field.clone(), it.value.clone())));
        }
    }
    values.retain(|found| !redundant.contains(&(found.field.clone(), found.value.clone())));
    values
}

/// Returns up to `limit` rows of `values`. `is_symptom` tells the fields that the caller knows to describe the failure.
pub fn rows(
    mut values: Vec<ValueLines>,
    totals: Lines,
    limit: usize,
    is_symptom: impl Fn(&str) -> bool,
) -> Vec<Vec<ValueLines>> {
    let is_symptom = |found: &ValueLines| is_symptom(&found.field) || has_name_of_symptom(found);
    let is_rise = |found: &ValueLines| !found.value.is_empty() && gap(found.lines, totals) > 0;
    values.sort_by_cached_key(|found| {
        (!is_rise(found), is_rise(found) && is_symptom(found), Reverse(gap(found.lines, totals).abs()))
    });
    let place = values.iter().position(|found| is_rise(found) && coincides(found.lines, totals));
    let (shared, others): (Vec<_>, Vec<_>) =
        values.into_iter().partition(|found| is_rise(found) && coincides(found.lines, totals));
    let has_other_cause = others.first().is_some_and(|first| is_rise(first) && !is_symptom(first));
    let mut rows: Vec<_> = others.into_iter().take(limit).map(|found| vec![found]).collect();
    if let Some(mut place) = place {
        // Among symptoms, a value with an unknown name is more likely another symptom than the cause.
        if has_other_cause && 2 * shared.iter().filter(|found| is_symptom(found)).count() > shared.len() {
            place = place.max(1);
        }
        rows.insert(place.min(limit - 1).min(rows.len()), shared);
    }
    rows.truncate(limit);
    rows
}

/// Returns whether a value has nearly all selected lines, and hardly any others. Any two such values have nearly the same
/// lines, which equal counts alone would not prove.
fn coincides(lines: Lines, totals: Lines) -> bool {
    20 * lines.selected >= 19 * totals.selected && 20 * lines.baseline <= totals.selected.min(totals.baseline)
}

fn has_name_of_symptom(found: &ValueLines) -> bool {
    let words = words(&found.field);
    let last = words.iter().rfind(|word| !matches!(&***word, "code" | "name" | "extracted")).map_or("", |word| word);
    let is_size = SIZES.contains(&last) && !Derived::of(&found.value).is_some_and(|derived| derived.is_open_ended());
    let is_duration =
        words.iter().all(|word| DURATIONS.contains(&&**word)) && words.len() > usize::from(last.len() <= 2);
    found.field == LINE
        || is_level_or_message(&found.field)
        || is_of_error(&found.field)
        || OUTCOMES.contains(&last)
        || is_size
        || is_duration
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn causes_lead_and_values_with_the_same_lines_share_a_row() {
        // Each value has its field, and its lines of 100 selected ones and of 1000 others.
        for (values, limit, expect) in [
            ("errCode:100:0 size:100:3 version:90:150 level:100:300", 6, "version, errCode size, level"),
            ("client:100:0 size:100:0 agent:100:200", 6, "client size, agent"),
            ("mood:100:0 errCode:100:0 status:100:0 version:90:150", 6, "version, mood errCode status"),
            ("a:50:9 b:40:9 c:30:9 msg:100:0", 2, "a, msg"),
            (
                "request_time:90:9 redis_duration_s:80:9 only_here:70:0 gone:0:900",
                6,
                "redis_duration_s, request_time, only_here, gone",
            ),
        ] {
            let value = |text: &str| {
                let [field, selected, baseline] = text.split(':').collect::<Vec<_>>()[..] else { panic!("{text}") };
                let lines = Lines { selected: selected.parse().unwrap(), baseline: baseline.parse().unwrap() };
                ValueLines { field: field.to_owned(), value: "x".to_owned(), lines }
            };
            let totals = Lines { selected: 100, baseline: 1000 };
            let rows = rows(values.split(' ').map(value).collect(), totals, limit, |field| field == "only_here");
            let fields = |row: &Vec<ValueLines>| row.iter().map(|found| &*found.field).collect::<Vec<_>>().join(" ");
            assert_eq!(rows.iter().map(fields).collect::<Vec<_>>().join(", "), expect);
        }
    }
}
