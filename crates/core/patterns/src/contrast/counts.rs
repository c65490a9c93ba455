//! The number of lines with each value of each field, in bounded memory.
//!
//! Whenever the values outgrow their room, the rarer half is forgotten. A value that comes again may then have missed as
//! many lines as the most frequent forgotten one of its field had. So a frequent value that comes early is counted exactly,
//! and the others have bounds, which tell whether they are worth a second pass.
//!
//! Identifiers take most of the room. Their fields forget first, so that all others stay exact and need no second pass.

use std::collections::{HashMap, HashSet};

use rapidhash::{fast::RandomState, v3::rapidhash_v3};

use super::derived::{self, Buckets, Derived};

/// Limit on the memory of the counts.
pub const BYTES_MAX: usize = 16 << 20;
/// Memory of a value and of a field, apart from their texts.
const VALUE_BYTES: usize = 80;
const FIELD_BYTES: usize = 320;
const BUCKET_BYTES: usize = 24;

/// A field with more values is among the first to forget some.
const FEW_VALUES_MAX: usize = 256;

/// Longer values are all counted as [`LONG_VALUE`].
const VALUE_BYTES_MAX: usize = 2048;
/// Stands for the values that are too long to compare.
pub const LONG_VALUE: &str = "\0long";

/// The bit of [`FieldCounts::parsers`] for a field of which some line has several values, in an array or under a
/// repeated key. No parser gives them all.
pub const ARRAY: u32 = 1 << 3;

/// A number of lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Count {
    /// Those that were counted.
    pub lines: u64,
    /// The most that were not.
    pub missed: u64,
}

impl Count {
    /// Returns the most lines that it may stand for.
    pub fn most(self) -> u64 {
        self.lines + self.missed
    }

    fn at_most(missed: u64) -> Self {
        Self { lines: 0, missed }
    }

    fn plus(self, other: Self) -> Self {
        Self { lines: self.lines + other.lines, missed: self.missed + other.missed }
    }
}

/// The counts of one field.
#[derive(Clone, Debug, Default)]
pub struct FieldCounts {
    /// The lines that have it.
    pub present: Count,
    /// Bit `n` is set if some line needs that [stage](skald_logql::FieldParser::STAGES) for it.
    pub parsers: u32,
    /// The lines of each value.
    pub values: HashMap<Box<str>, Count, RandomState>,
    /// The most lines that a value can have if it is not listed.
    pub unlisted_max: u64,
    /// The lines with a number, a duration or a size. They are never forgotten before their field.
    pub buckets: Buckets,
    /// The number of the last line that had it.
    last_line: u64,
    /// The hash of its first value in that line.
    first_value: u64,
}

impl FieldCounts {
    /// Creates the counts of a field without listed values.
    pub fn new(present: Count, parsers: u32, unlisted_max: u64) -> Self {
        Self { present, parsers, unlisted_max, ..Self::default() }
    }

    /// Creates the counts of a field that is not listed, and may have had so many `lines`.
    fn unlisted(lines: u64) -> Self {
        Self::new(Count::at_most(lines), 0, lines)
    }

    fn merge(&mut self, mut other: Self) {
        let [ours, theirs] = [self.unlisted_max, other.unlisted_max].map(Count::at_most);
        for (value, count) in &mut self.values {
            *count = count.plus(other.values.remove(value).unwrap_or(theirs));
        }
        self.values.extend(other.values.into_iter().map(|(value, count)| (value, count.plus(ours))));
        other.buckets.into_iter().for_each(|(bucket, lines)| *self.buckets.entry(bucket).or_default() += lines);
        self.present = self.present.plus(other.present);
        self.parsers |= other.parsers;
        self.unlisted_max += other.unlisted_max;
    }

    /// Forgets the values with at most so many `lines`.
    fn forget(&mut self, lines: u64) {
        for (_, count) in self.values.extract_if(|_, count| count.most() <= lines) {
            self.unlisted_max = self.unlisted_max.max(count.most());
        }
        self.values.shrink_to(2 * self.values.len());
    }
}

/// The counts of some lines.
#[derive(Clone, Debug, Default)]
pub struct ValueCounts {
    /// All lines.
    pub lines: u64,
    /// The most lines that a field can have if it is not listed.
    pub unlisted_max: u64,
    /// The number of values that were listed at some time.
    pub seen_values: u64,
    /// Whether to count the [derived](Derived) values too.
    pub derives: bool,
    /// True if only the first value of a field in the text of a line counts, since a label filter will test it.
    pub(super) takes_first: bool,
    fields: HashMap<Box<str>, FieldCounts, RandomState>,
    /// The last line with a further value of a field, and the hashes of its further values with their names.
    elements: (u64, HashSet<u64, RandomState>),
    /// The key of the last template.
    key: String,
    bytes: usize,
    /// True if only the listed values are counted.
    is_closed: bool,
}

impl ValueCounts {
    /// Creates exact counts of only these fields and values. The empty value asks for the field alone.
    pub fn only<'a>(values: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut counts = Self { is_closed: true, ..Self::default() };
        for (name, value) in values {
            let field = counts.fields.entry(name.into()).or_default();
            field.values.extend((!value.is_empty()).then(|| (value.into(), Count::default())));
        }
        counts
    }

    /// Returns the fields in no order.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &FieldCounts)> {
        self.fields.iter().map(|(name, field)| (&**name, field))
    }

    /// Returns the lines with a value. The empty one stands for the lines without the field.
    pub fn get(&self, name: &str, value: &str) -> Count {
        let unlisted = FieldCounts::unlisted(self.unlisted_max);
        let FieldCounts { present, values, unlisted_max, buckets, .. } = self.fields.get(name).unwrap_or(&unlisted);
        if value.is_empty() {
            return Count { lines: self.lines.saturating_sub(present.most()), missed: present.missed };
        }
        if let Some(Derived::Range(range)) = Derived::of(value) {
            return Count { lines: buckets.range(range).map(|(_, lines)| lines).sum(), missed: present.missed };
        }
        values.get(value).copied().unwrap_or(Count::at_most(*unlisted_max))
    }

    /// Returns whether only the lines that have the field `name` are counted, and none of its values.
    pub(super) fn ignores_values(&self, name: &str) -> bool {
        self.is_closed && self.fields.get(name).is_some_and(|field| field.values.is_empty())
    }

    /// Counts `lines` with a field's value, which `parsers` find. If they are one line with this `number`, which is not 0,
    /// each of its values counts once.
    pub(super) fn add(&mut self, name: &str, value: &str, lines: u64, parsers: u32, number: u64) {
        self.add_value(name, value, lines, parsers, (number, false));
    }

    /// Like [`ValueCounts::add`], for an element of a label that has an array.
    pub(super) fn add_element(&mut self, name: &str, value: &str, lines: u64, number: u64) {
        self.add_value(name, value, lines, 0, (number, true));
    }

    fn add_value(&mut self, name: &str, value: &str, lines: u64, parsers: u32, (number, is_element): (u64, bool)) {
        if value.is_empty() || lines == 0 {
            return;
        }
        let hash = if number == 0 { 0 } else { rapidhash_v3(value.as_bytes()) };
        let field = match self.fields.get_mut(name) {
            Some(field) => field,
            None if self.is_closed => return,
            None => {
                self.bytes += FIELD_BYTES + name.len();
                self.fields.entry(name.into()).or_insert(FieldCounts::unlisted(self.unlisted_max))
            }
        };
        let is_first = number == 0 || field.last_line != number;
        if is_first {
            field.present.lines += lines;
            field.parsers |= parsers;
            (field.last_line, field.first_value) = (number, hash);
        } else {
            if self.elements.0 != number {
                self.elements.0 = number;
                self.elements.1.clear();
            }
            if self.takes_first && !is_element
                || hash == field.first_value
                || !self.elements.1.insert(hash ^ rapidhash_v3(name.as_bytes()).rotate_left(1))
            {
                return;
            }
            field.parsers |= if parsers == 0 { 0 } else { ARRAY };
        }
        let mut count = |field: &mut FieldCounts, value: &str| match field.values.get_mut(value) {
            Some(count) => count.lines += lines,
            None if self.is_closed => {}
            None => {
                field.values.insert(value.into(), Count { lines, missed: field.unlisted_max });
                self.bytes += VALUE_BYTES + value.len();
                self.seen_values += 1;
            }
        };
        // Times differ between any two ranges, and are mostly distinct.
        if !is_time(value) {
            count(field, if value.len() > VALUE_BYTES_MAX { LONG_VALUE } else { value });
        }
        // The ranges and templates of several elements would count their line several times. Only `ARRAY` tells of that.
        if self.derives && (parsers != 0 || is_first && !is_element) {
            if derived::template(value, &mut self.key) {
                count(field, &self.key);
            }
            if let Some(bucket) = derived::bucket(value) {
                let sum = field.buckets.entry(bucket).or_default();
                self.bytes += if *sum == 0 { BUCKET_BYTES } else { 0 };
                *sum += lines;
            }
        }
        self.shrink_to(BYTES_MAX);
    }

    /// Lists a field as another collector has reported it.
    pub fn insert(&mut self, name: &str, field: FieldCounts) {
        self.fields.insert(name.into(), field);
    }

    /// Adds the counts of other lines.
    pub fn merge(&mut self, mut other: Self) {
        for name in other.fields.keys() {
            self.fields.entry(name.clone()).or_insert_with(|| FieldCounts::unlisted(self.unlisted_max));
        }
        for (name, field) in &mut self.fields {
            field.merge(other.fields.remove(name).unwrap_or(FieldCounts::unlisted(other.unlisted_max)));
        }
        self.lines += other.lines;
        self.unlisted_max += other.unlisted_max;
        self.seen_values += other.seen_values;
        self.measure();
        self.shrink_to(BYTES_MAX);
    }

    /// Forgets the rarest values until the others take at most `bytes_max`.
    #[inline]
    pub fn shrink_to(&mut self, bytes_max: usize) {
        while self.bytes > bytes_max && !self.is_closed {
            self.forget_half();
        }
    }

    /// Forgets half of the values of the fields with many, or half of everything if those are the smaller part.
    fn forget_half(&mut self) {
        let has_many = |field: &FieldCounts| field.values.len() > FEW_VALUES_MAX;
        let (mut counts, mut others) = (Vec::new(), Vec::new());
        for field in self.fields.values() {
            let list = if has_many(field) { &mut counts } else { &mut others };
            list.extend(field.values.values().map(|count| count.most()));
            others.push(field.present.most());
        }
        let concerns_all = counts.len() < others.len();
        if concerns_all {
            counts.append(&mut others);
        }
        skald_job::spend(counts.len());
        let middle = counts.len() / 2;
        let (_, &mut median, _) = counts.select_nth_unstable(middle);
        self.fields.values_mut().filter(|field| concerns_all || has_many(field)).for_each(|field| field.forget(median));
        for (_, field) in self.fields.extract_if(|_, field| concerns_all && field.present.most() <= median) {
            self.unlisted_max = self.unlisted_max.max(field.present.most());
        }
        self.measure();
    }

    fn measure(&mut self) {
        let of_field = |(name, field): (&str, &FieldCounts)| {
            FIELD_BYTES
                + name.len()
                + field.buckets.len() * BUCKET_BYTES
                + field.values.keys().map(|value| VALUE_BYTES + value.len()).sum::<usize>()
        };
        self.bytes = self.fields().map(of_field).sum();
    }
}

/// Returns whether `value` begins with a date and an hour, such as `2026-01-02T15`.
pub(super) fn is_time(value: &str) -> bool {
    const FORM: &[u8] = b"0000-00-00T00";
    let fits = |(byte, form): (u8, &u8)| match form {
        b'0' => byte.is_ascii_digit(),
        b'-' => matches!(byte, b'-' | b'/'),
        _ => matches!(byte, b'T' | b' '),
    };
    value.len() >= FORM.len() && value.bytes().zip(FORM).all(fits)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn every_count_lies_within_its_bounds(
            parts in prop::collection::vec(prop::collection::vec(("[a-c]{1,2}", "[a-d]{0,3}"), 0..300), 1..4),
            identifiers in prop::collection::vec("[a-h]{3}", 0..600),
            bytes_max in 500..50_000usize,
        ) {
            let mut parts = parts;
            parts[0].extend(identifiers.into_iter().map(|value| ("a".to_owned(), value)));
            let mut all = ValueCounts::default();
            for part in &parts {
                let mut counts = ValueCounts { lines: part.len() as u64, ..ValueCounts::default() };
                for (name, value) in part {
                    counts.add(name, value, 1, 0, 0);
                    counts.shrink_to(bytes_max);
                }
                all.merge(counts);
                all.shrink_to(bytes_max);
            }
            let lines: Vec<_> = parts.iter().flatten().collect();
            for (name, value) in &lines {
                let has_it = |line: &&&(String, String)| *if line.0 == *name { &line.1[..] } else { "" } == **value;
                let count = all.get(name, value);
                prop_assert!((count.lines..=count.most()).contains(&(lines.iter().filter(has_it).count() as u64)));
            }
        }
    }

    #[test]
    fn a_time_counts_only_for_its_field() {
        let mut counts = ValueCounts { lines: 5, ..ValueCounts::default() };
        counts.add("at", "2026-01-02T15:04:05Z", 3, 0, 0);
        assert_eq!(["2026-01-02T15:04:05Z", ""].map(|value| counts.get("at", value).most()), [0, 2]);
    }

    #[test]
    fn a_frequent_value_among_identifiers_is_counted_exactly() {
        let mut counts = ValueCounts::default();
        for line in 0..600_000 {
            counts.add("client", &if line % 100 == 0 { "a".to_owned() } else { line.to_string() }, 1, 0, 0);
        }
        assert_eq!(counts.get("client", "a"), Count { lines: 6000, missed: 0 });
        assert!((1..10).contains(&counts.get("client", "1").missed) && counts.bytes <= BYTES_MAX);
    }

    #[test]
    fn identifiers_leave_the_rare_values_of_other_fields_exact() {
        let mut all = ValueCounts::default();
        for status in ["418", "502"] {
            let mut part = ValueCounts::default();
            part.add("status", status, 1, 0, 0);
            (0..5000).for_each(|line| part.add("id", &format!("{status}-{line}"), 1, 0, 0));
            part.shrink_to(100_000);
            all.merge(part);
        }
        let counts = [("status", "418"), ("status", "200"), ("other", "1"), ("id", "418-7")];
        let bounds = counts.map(|(name, value)| all.get(name, value)).map(|count| (count.lines, count.most()));
        assert_eq!(bounds, [(1, 1), (0, 0), (0, 0), (0, 2)]);
    }
}
