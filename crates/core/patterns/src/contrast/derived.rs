//! Values that stand for many others: templates, such as `/news/<_>/show`, and ranges of numbers.
//!
//! Identifiers and measurements are nearly all distinct, so none is frequent enough to differ. A template or a bucket
//! follows from one value alone, so all queriers and both sides of a contrast agree on them. Each is defined so that a
//! label filter selects exactly its lines.
//!
//! Among the counts, a derived value has a *key* in place of a text.

use std::{collections::BTreeMap, ops::Range, sync::LazyLock};

use skald_logql::{
    stage::unwrap::convert,
    syntax::{ast::Conversion, quote},
};

use super::Lines;
use crate::tokens::is_in_word;

const TEMPLATE: &str = "\0template ";
const RANGE: &str = "\0range ";

/// Stands for a word with a digit in the key of a template.
const GAP: char = '\u{1}';
const GAP_REGEX: &str = r"[\w.-]*\d[\w.-]*";

/// Stands for the rest of a long value, such as a stack trace.
const REST: char = '\u{2}';

/// A template ends at the first sign behind this many bytes, and must not exceed the second limit before it.
const TEMPLATE_BYTES: usize = 256;
const TEMPLATE_BYTES_MAX: usize = 512;

/// The limits of the buckets within a power of ten, in tenths. They are round, because they appear in filters.
const STEPS: [u32; 10] = [10, 12, 15, 20, 25, 30, 40, 50, 60, 80];

/// A bucket's number is this times the index of its unit, plus its position.
const BUCKETS_PER_UNIT: u32 = 256;

/// The lines of each bucket.
pub type Buckets = BTreeMap<u32, u64>;

/// The limits between the buckets of numbers, of durations and of sizes, as written and as a filter reads them.
static UNITS: LazyLock<[Unit; 3]> = LazyLock::new(|| {
    [
        Unit::new(Conversion::Number, -6..12, &[(0, "")]),
        Unit::new(Conversion::Duration, -6..5, &[(-6, "us"), (-3, "ms"), (0, "s")]),
        Unit::new(Conversion::Bytes, 1..13, &[(0, "B"), (3, "KB"), (6, "MB"), (9, "GB")]),
    ]
});

struct Unit {
    conversion: Conversion,
    texts: Vec<String>,
    limits: Vec<f64>,
}

impl Unit {
    /// Each of the `suffixes` applies from its power of ten on.
    fn new(conversion: Conversion, powers: Range<i32>, suffixes: &[(i32, &str)]) -> Self {
        let texts = powers.flat_map(|power| {
            let (base, suffix) = suffixes.iter().rfind(|(base, _)| *base <= power).unwrap_or(&suffixes[0]);
            STEPS.map(|step| format!("{}{suffix}", format!("{step}e{}", power - base - 1).parse().unwrap_or(0.0_f64)))
        });
        let (limits, texts) = texts.filter_map(|text| Some((convert(conversion, &text).ok()?, text))).unzip();
        Self { conversion, texts, limits }
    }
}

/// Returns the bucket of a number, a duration or a size.
pub(super) fn bucket(value: &str) -> Option<u32> {
    let bytes = value.as_bytes();
    if !matches!(bytes, [b'0'..=b'9' | b'-' | b'+' | b'.', ..] | [b'I' | b'i', b'n' | b'N', b'f' | b'F', ..]) {
        return None;
    }
    let of = |index: usize, number: f64| {
        index as u32 * BUCKETS_PER_UNIT + UNITS[index].limits.partition_point(|limit| *limit <= number) as u32
    };
    if let Some(number) = value.parse().ok().filter(|number: &f64| number.is_finite()) {
        return Some(of(0, number));
    }
    // Addresses, dates and identifiers also begin with digits, and a conversion that fails is slow.
    let is_in_unit = |byte: &u8| b"nuKkMmGgTtPpEeiIBbsh".contains(byte) || !byte.is_ascii();
    let has_unit = bytes.last().is_some_and(is_in_unit)
        && bytes.iter().all(|byte| byte.is_ascii_digit() || b"+-., ".contains(byte) || is_in_unit(byte));
    let mut units =
        UNITS.iter().enumerate().filter(|(index, _)| if *index == 0 { value.ends_with(['f', 'y']) } else { has_unit });
    units.find_map(|(index, unit)| Some(of(index, convert(unit.conversion, value).ok()?)))
}

/// Writes the key of the template of `value` to `key`. Returns false if it has none. Words with digits become gaps, and
/// the template of a path or a URL leaves out the query string.
pub(super) fn template(value: &str, key: &mut String) -> bool {
    let is_path = is_path(value);
    let mut rest = if is_path { value.split('?').next().unwrap_or(value) } else { value };
    if !is_path && !value.bytes().any(|byte| byte.is_ascii_digit()) {
        return false;
    }
    key.clear();
    key.push_str(TEMPLATE);
    let is_word = |byte: u8| byte.is_ascii() && is_in_word(byte);
    while let Some(first) = rest.bytes().next() {
        let (run, after) = rest.split_at(rest.bytes().take_while(|byte| is_word(*byte) == is_word(first)).count());
        if is_word(first) && run.bytes().any(|byte| byte.is_ascii_digit()) {
            key.push(GAP);
        } else if !is_word(first) && key.len() >= TEMPLATE_BYTES && !run.starts_with([GAP, REST]) {
            key.extend(run.chars().take(1).chain([REST]));
            break;
        } else if key.len() + run.len() > TEMPLATE_BYTES_MAX || run.contains([GAP, REST]) {
            return false;
        } else {
            key.push_str(run);
        }
        rest = after;
    }
    is_path || key.contains(GAP) && key[TEMPLATE.len()..].contains(char::is_alphabetic)
}

fn is_path(value: &str) -> bool {
    ["/", "http://", "https://"].iter().any(|start| value.starts_with(start))
}

/// Returns the range of buckets that the selected lines exceed the baseline in most, and the number of ranges that it was
/// chosen among. `buckets` has the lines of both sides.
pub fn best_range(buckets: &BTreeMap<u32, Lines>, totals: Lines) -> Option<(String, u64)> {
    let excess =
        |lines: &Lines| lines.selected as f64 / totals.selected as f64 - lines.baseline as f64 / totals.baseline as f64;
    // A filter on sizes also reads plain numbers, and `5m` as a size. Filters of all units read `0`.
    let has_only_sizes = buckets.range(1..2 * BUCKETS_PER_UNIT).next().is_none();
    let mut best: Option<(f64, Range<u32>)> = None;
    for (index, unit) in (0..).zip(&*UNITS).filter(|(index, _)| *index < 2 || has_only_sizes) {
        let base = index * BUCKETS_PER_UNIT;
        let all = base + u32::from(index > 0)..base + unit.limits.len() as u32 + 1;
        // Kadane's algorithm for the largest sum.
        let (mut sum, mut start, mut own) = (0.0, all.start, None::<(f64, Range<u32>)>);
        for (&bucket, lines) in buckets.range(all.clone()) {
            if sum <= 0.0 {
                (sum, start) = (0.0, bucket);
            }
            sum += excess(lines);
            if sum > own.as_ref().map_or(0.0, |own| own.0) {
                own = Some((sum, start..bucket + 1));
            }
        }
        let Some((sum, mut range)) = own else { continue };
        // One limit is easier to read than two, and the second is often chance.
        let costs_little =
            |part: Range<u32>| buckets.range(part).map(|(_, lines)| excess(lines)).sum::<f64>() > -0.05 * sum;
        if range.start > base && costs_little(range.end..all.end) && buckets.range(..range.start).next().is_some() {
            range.end = all.end;
        } else if index == 0 && range.end < all.end && costs_little(all.start..range.start) {
            range.start = all.start;
        }
        if range != all && best.as_ref().is_none_or(|best| sum > best.0) {
            best = Some((sum, range));
        }
    }
    let tried = (buckets.len() * (buckets.len() + 1) / 2) as u64;
    best.map(|(_, range)| (format!("{RANGE}{} {}", range.start, range.end), tried))
}

/// A template or a range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Derived<'k> {
    /// The values with this template.
    Template(&'k str),
    /// The values in these buckets.
    Range(Range<u32>),
}

impl<'k> Derived<'k> {
    /// Returns `None` if `key` is an ordinary value.
    pub fn of(key: &'k str) -> Option<Self> {
        if let Some(template) = key.strip_prefix(TEMPLATE) {
            return Some(Self::Template(template));
        }
        let (start, end) = key.strip_prefix(RANGE)?.split_once(' ')?;
        let range: Range<u32> = start.parse().ok()?..end.parse().ok()?;
        (!range.is_empty() && range.start / BUCKETS_PER_UNIT < UNITS.len() as u32).then_some(Self::Range(range))
    }

    /// Returns whether it stands for `value`.
    pub(super) fn covers(&self, value: &str) -> bool {
        let mut key = String::new();
        match self {
            Self::Template(text) => template(value, &mut key) && key[TEMPLATE.len()..] == **text,
            Self::Range(range) => bucket(value).is_some_and(|bucket| range.contains(&bucket)),
        }
    }

    /// Returns whether it is a range without an upper limit.
    pub(super) fn is_open_ended(&self) -> bool {
        matches!(self, Self::Range(range) if limits(range).1.is_none())
    }

    /// Returns it as users read it.
    pub fn text(&self) -> String {
        match self {
            Self::Template(text) => text.replace([GAP, REST], "<_>"),
            Self::Range(range) => match limits(range) {
                (Some(from), Some(to)) => format!("{from} to under {to}"),
                (Some(from), None) => format!("{from} or more"),
                (None, to) => format!("under {}", to.unwrap_or_default()),
            },
        }
    }

    /// Returns the stages that keep its values of `label`. They need lines without an earlier error.
    pub fn filter(&self, label: &str) -> String {
        match self {
            Self::Template(text) => {
                let escaped = |c: char| match c {
                    GAP => GAP_REGEX.to_owned(),
                    REST => "(?s:.*)".to_owned(),
                    _ if r"\.+*?()|[]{}^$".contains(c) => format!("\\{c}"),
                    _ => c.to_string(),
                };
                let regex: String = text.chars().map(escaped).collect();
                let regex = if is_path(text) { regex + r"(\?(?s:.*))?" } else { regex };
                let is_raw = !regex.contains(|c: char| c == '`' || c.is_control());
                format!("| {label}=~{}", if is_raw { format!("`{regex}`") } else { quote(&regex) })
            }
            Self::Range(range) => {
                let (from, to) = limits(range);
                let tests = [from.map(|from| format!("{label}>={from}")), to.map(|to| format!("{label}<{to}"))];
                // A value that is no number passes a comparison with an error.
                format!(r#"| {} | __error__="""#, Vec::from_iter(tests.into_iter().flatten()).join(" and "))
            }
        }
    }
}

/// Returns the limits of a range as they are written.
fn limits(range: &Range<u32>) -> (Option<&'static str>, Option<&'static str>) {
    let texts = &UNITS[(range.start / BUCKETS_PER_UNIT) as usize].texts;
    let below = |bucket: u32| Some(texts.get((bucket % BUCKETS_PER_UNIT).checked_sub(1)? as usize)?.as_str());
    (below(range.start), below(range.end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn templates() {
        for (value, expect) in [
            ("/news/17/show?id=3", "/news/<_>/show"),
            ("/about", "/about"),
            ("https://a.example/item/7?ref=mail", "https://a.example/item/<_>"),
            (&format!("job 7 {}: at line 9", "x".repeat(300)), &*format!("job <_> {}:<_>", "x".repeat(300))),
            (&format!("job {}: at line 9", "x".repeat(300)), ""),
            ("job é12 took 1.5s: ok", "job é<_> took <_>: ok"),
            ("no digits", ""),
            ("10.0.0.1:80", ""),
        ] {
            let mut key = String::new();
            let text = template(value, &mut key).then(|| Derived::of(&key).unwrap().text());
            assert_eq!(text.unwrap_or_default(), expect, "{value}");
        }
    }

    #[test]
    fn the_range_is_the_one_that_differs_most() {
        // The values of the selected lines, and of the baseline.
        for (selected, baseline, expect) in [
            ("3.2 9", "0.01 0.2 -1 x", r#"3 or more | a>=3 | __error__="""#),
            ("502 503", "200 404 700", r#"500 to under 600 | a>=500 and a<600 | __error__="""#),
            ("0 0.5", "7 9", r#"under 0.6 | a<0.6 | __error__="""#),
            ("1.3s 2m", "900us 20ms", r#"1.2s or more | a>=1.2s | __error__="""#),
            ("2MiB", "1.5KB 0", r#"2MB or more | a>=2MB | __error__="""#),
            ("2MiB", "1500", ""),
            ("1 2", "1 2", ""),
        ] {
            let mut buckets = BTreeMap::<u32, Lines>::new();
            selected.split(' ').filter_map(bucket).for_each(|it| buckets.entry(it).or_default().selected += 1);
            baseline.split(' ').filter_map(bucket).for_each(|it| buckets.entry(it).or_default().baseline += 1);
            let [selected_lines, baseline_lines] = [selected, baseline].map(|values| values.split(' ').count() as u64);
            let best = best_range(&buckets, Lines { selected: selected_lines, baseline: baseline_lines });
            let shown = best
                .as_ref()
                .and_then(|(key, _)| Derived::of(key))
                .map(|it| format!("{} {}", it.text(), it.filter("a")));
            assert_eq!(shown.unwrap_or_default(), expect, "{selected}");
        }
    }
}
