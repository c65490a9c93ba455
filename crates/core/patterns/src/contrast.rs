//! Contrasts: which values have a different share among selected lines than in a baseline. `counter` and `counts` count
//! them, this module judges the counts, and `causes` orders the result for a reader who looks for a cause. A *deep* contrast
//! also counts `derived` values, and arranges its `rows` further.
//!
//! A difference must be large enough to matter, and too large for chance. For the second, the logarithm of the likelihood
//! ratio `L` of the two-by-two table is compared with a threshold. If both sides have the same distribution, it exceeds
//! `t` with a probability of about `2 exp(-t)` at most. The threshold grows with the number of values that were looked at,
//! so that the chance of any false report in a whole contrast stays below [`FALSE_REPORTS`].

mod causes;
mod counter;
mod counts;
mod derived;
mod rows;

use std::cmp::Reverse;

use skald_logql::{
    field_names::selects,
    label_names::{sanitize, stem},
};
use skald_model::{DETECTED_LEVEL, is_label_name};

pub use causes::{Comparison, causes_first};
pub use counter::ValueCounter;
pub use counts::{ARRAY, BYTES_MAX, Count, FieldCounts, LONG_VALUE, ValueCounts};
pub use derived::{Buckets, Derived, best_range};
pub use rows::{LINE, rows, without_overlaps};

/// Bound on the share of contrasts that report a value although nothing differs, given independent lines.
pub const FALSE_REPORTS: f64 = 0.001;

/// Least difference of shares that is reported, as its inverse: one percentage point.
const DIFFERENCE_PARTS: u64 = 100;

/// Least number of lines of a reported value.
const LINES_MIN: u64 = 3;

/// Fields from which the level of a line is detected, in lower case.
const LEVEL_FIELDS: [&str; 7] =
    [DETECTED_LEVEL, "level", "log_level", "lvl", "severity", "severity_text", "severity_number"];

/// A number of lines on each side.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lines {
    /// Among the selected lines.
    pub selected: u64,
    /// In the baseline.
    pub baseline: u64,
}

/// The lines with one value of a label or field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueLines {
    /// Name of the label or field.
    pub field: String,
    /// Empty for the lines without the field.
    pub value: String,
    /// Their numbers.
    pub lines: Lines,
}

/// Returns whether a difference in `field` would be news. It is none in the `tested` labels, which select the lines, in
/// the time of a line, or in Skald's own labels.
pub fn is_telling(field: &str, tested: &[String]) -> bool {
    let is_level = |name: &str| is_among(&LEVEL_FIELDS, name);
    let is_tested = tested.iter().any(|name| selects(stem(name), stem(field)) || is_level(name) && is_level(field));
    let is_time = skald_timestamps::FIELDS.iter().any(|name| sanitize(name) == stem(field));
    (is_label_name(field) || !field.is_ascii()) && !field.starts_with("__") && !is_tested && !is_time
}

fn is_among(names: &[&str], field: &str) -> bool {
    names.iter().any(|name| name.eq_ignore_ascii_case(stem(field)))
}

/// Returns whether a value with `lines` of the `total` lines of one side has enough to differ from the other side.
pub fn may_differ(lines: u64, total: u64) -> bool {
    lines >= LINES_MIN && lines.saturating_mul(DIFFERENCE_PARTS) >= total
}

/// Returns the `values` whose shares of `totals` differ, largest difference first. They were chosen among `compared`.
pub fn differing(mut values: Vec<ValueLines>, totals: Lines, compared: u64) -> Vec<ValueLines> {
    values.retain(|found| differs(found.lines, totals, compared));
    let gap = |lines| gap(lines, totals);
    // Both values of a field with two have the same difference. The one that the selected lines have is the finding.
    values.sort_by_key(|found| (Reverse(gap(found.lines).abs()), gap(found.lines) < 0));
    values
}

/// Returns whether the shares of `lines` differ, for one of `compared` values.
pub fn differs(lines: Lines, totals: Lines, compared: u64) -> bool {
    let threshold = (2.0 * compared.max(1) as f64 / FALSE_REPORTS).ln();
    let gap_min = i128::from(totals.selected) * i128::from(totals.baseline) / i128::from(DIFFERENCE_PARTS);
    gap(lines, totals).abs() >= gap_min && log_ratio(lines, totals) > threshold
}

/// Returns whether the shares of `lines` differ by less than those of `other`.
pub fn differs_less(lines: Lines, other: Lines, totals: Lines) -> bool {
    gap(lines, totals).abs() < gap(other, totals).abs()
}

/// Returns the difference of the shares, times both totals.
fn gap(lines: Lines, totals: Lines) -> i128 {
    let product = |a: u64, b: u64| i128::from(a) * i128::from(b);
    product(lines.selected, totals.baseline) - product(lines.baseline, totals.selected)
}

/// Returns whether a value says the same as an `earlier` one, as `job="shop/cart"` does after `app="cart"`. `is_label`
/// tells the fields that need no parser.
pub fn repeats(found: &ValueLines, earlier: &ValueLines, is_label: impl Fn(&str) -> bool) -> bool {
    let [a, b] = [&found.value, &earlier.value];
    let is_alike = match (is_label(&found.field), is_label(&earlier.field)) {
        (true, true) => a.is_empty() == b.is_empty() && (a.contains(b) || b.contains(a)),
        (false, false) => false,
        _ => !a.is_empty() && a.eq_ignore_ascii_case(b),
    };
    found.lines == earlier.lines && found.field != earlier.field && is_alike
}

/// Returns the `values` by their selected lines, most first. Those that all lines share come last.
pub fn frequent(mut values: Vec<ValueLines>, totals: Lines) -> Vec<ValueLines> {
    values.retain(|found| !found.value.is_empty());
    values.sort_by_key(|found| (found.lines.selected >= totals.selected, Reverse(found.lines.selected)));
    values
}

/// Returns the logarithm of the likelihood ratio between a share for each side and one for both.
fn log_ratio(lines: Lines, totals: Lines) -> f64 {
    // Lines may arrive between the counts.
    let sides = [(lines.selected, totals.selected), (lines.baseline, totals.baseline)];
    let sides = sides.map(|(lines, total)| (lines.min(total) as f64, total as f64));
    let share = (sides[0].0 + sides[1].0) / (sides[0].1 + sides[1].1);
    let term = |seen: f64, expected: f64| if seen > 0.0 { seen * (seen / expected).ln() } else { 0.0 };
    sides.iter().map(|(lines, total)| term(*lines, total * share) + term(total - lines, total * (1.0 - share))).sum()
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64_with_seed;

    use super::*;

    fn found(value: &str, selected: u64, baseline: u64) -> ValueLines {
        ValueLines { field: "f".to_owned(), value: value.to_owned(), lines: Lines { selected, baseline } }
    }

    #[test]
    fn a_difference_must_be_large_and_beyond_chance() {
        // The lines of a value, all lines, and whether it is reported among 500 values.
        for ((selected, baseline), (all_selected, all_baseline), expect) in [
            ((20, 1000), (20, 10_000), true),
            ((3, 1000), (3, 10_000), false),
            ((0, 5000), (100, 10_000), true),
            ((60, 5000), (100, 10_000), false),
            ((5_050_000, 5_000_000), (10_000_000, 10_000_000), false),
            ((5_150_000, 5_000_000), (10_000_000, 10_000_000), true),
            ((100, 10_000), (100, 10_000), false),
        ] {
            let totals = Lines { selected: all_selected, baseline: all_baseline };
            let reported = differing(vec![found("v", selected, baseline)], totals, 500);
            assert_eq!(!reported.is_empty(), expect, "{selected} of {all_selected}, {baseline} of {all_baseline}");
        }
    }

    #[test]
    fn the_value_of_the_selected_lines_comes_first() {
        let values = vec![found("old", 10, 900), found("new", 90, 100)];
        let reported = differing(values, Lines { selected: 100, baseline: 1000 }, 3);
        assert_eq!(reported.iter().map(|found| &found.value[..]).collect::<Vec<_>>(), ["new", "old"]);
    }

    #[test]
    fn equal_distributions_give_no_report() {
        for seed in 0..300 {
            let totals = Lines { selected: 5 + seed, baseline: 600 };
            let mut values = Vec::new();
            for field in 0..20 {
                let mut lines = vec![Lines::default(); 2 + field as usize];
                for line in 0..totals.selected + totals.baseline {
                    let value = xxh3_64_with_seed(&(line * 20 + field).to_le_bytes(), seed) % (2 + field);
                    let Lines { selected, baseline } = &mut lines[value as usize];
                    *if line < totals.selected { selected } else { baseline } += 1;
                }
                values.extend(lines.iter().map(|lines| found("v", lines.selected, lines.baseline)));
            }
            let compared = values.len() as u64;
            assert_eq!(differing(values, totals, compared), [], "{seed}");
        }
    }

    #[test]
    fn only_labels_with_the_same_lines_and_text_repeat_each_other() {
        let value =
            |field: &str, value: &str, selected| ValueLines { field: field.to_owned(), ..found(value, selected, 0) };
        for (other, expect) in [
            (value("job", "shop/cart", 9), true),
            (value("in_line", "CART", 9), true),
            (value("job", "shop/cart", 8), false),
            (value("zone", "east", 9), false),
            (value("in_line", "cart-1", 9), false),
        ] {
            assert_eq!(repeats(&other, &value("app", "cart", 9), |name| name != "in_line"), expect, "{other:?}");
        }
    }

    #[test]
    fn tested_labels_and_times_tell_nothing() {
        let tested = ["status".to_owned(), "level".to_owned()];
        for field in ["status", "status_extracted", "detected_level", "ts", "_timestamp", "__stream_shard__"] {
            assert!(!is_telling(field, &tested), "{field}");
        }
        let named = ["결과".to_owned(), "gr__e".to_owned()];
        assert!(is_telling("지역", &named) && !is_telling("결과", &named) && !is_telling("größe", &named));
        assert!(is_telling("path", &tested) && is_telling("detected_level", &[]));
    }
}
