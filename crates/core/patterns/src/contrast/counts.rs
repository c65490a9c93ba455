//! The number of lines with each value of each field, in bounded memory.
//!
//! Whenever the values outgrow their room, the rarer half is forgotten. A value that comes again may then have missed as
//! many lines as the most frequent forgotten one had. So a frequent value that comes early is counted exactly, and the
//! others have bounds, which tell whether they are worth a second pass.

use std::collections::HashMap;

use rapidhash::fast::RandomState;

/// Limit on the memory of the counts.
pub const BYTES_MAX: usize = 16 << 20;
/// Memory of a value and of a field, apart from their texts.
const VALUE_BYTES: usize = 80;
const FIELD_BYTES: usize = 320;

/// Longer values are all counted as [`LONG_VALUE`].
const VALUE_BYTES_MAX: usize = 2048;
/// Stands for the values that are too long to compare.
pub const LONG_VALUE: &str = "\0long";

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
    /// The number of the last line that had it.
    last_line: u64,
}

/// The counts of some lines.
#[derive(Clone, Debug, Default)]
pub struct ValueCounts {
    /// All lines.
    pub lines: u64,
    /// The most lines that a value or a field can have if it is not listed.
    pub unlisted_max: u64,
    /// The number of values that were listed at some time.
    pub seen_values: u64,
    fields: HashMap<Box<str>, FieldCounts, RandomState>,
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
        let unlisted = Count { lines: 0, missed: self.unlisted_max };
        let field = self.fields.get(name);
        if value.is_empty() {
            let present = field.map_or(unlisted, |field| field.present);
            return Count { lines: self.lines.saturating_sub(present.most()), missed: present.missed };
        }
        field.and_then(|field| field.values.get(value)).copied().unwrap_or(unlisted)
    }

    /// Counts `lines` with a field's value, which `parsers` find. If they are one line with this `number`, which is not 0,
    /// only its first value of the field counts.
    pub(super) fn add(&mut self, name: &str, value: &str, lines: u64, parsers: u32, number: u64) {
        self.add_all(name, [value].into_iter(), lines, parsers, number);
    }

    /// Like [`ValueCounts::add`], for the distinct elements of an array.
    pub(super) fn add_all<'v>(
        &mut self,
        name: &str,
        values: impl Iterator<Item = &'v str>,
        lines: u64,
        parsers: u32,
        number: u64,
    ) {
        let mut values = values.filter(|value| !value.is_empty()).peekable();
        if values.peek().is_none() || lines == 0 {
            return;
        }
        let fresh = Count { lines: 0, missed: self.unlisted_max };
        let field = match self.fields.get_mut(name) {
            Some(field) if number > 0 && field.last_line == number => return,
            Some(field) => field,
            None if self.is_closed => return,
            None => {
                self.bytes += FIELD_BYTES + name.len();
                self.fields.entry(name.into()).or_insert(FieldCounts { present: fresh, ..FieldCounts::default() })
            }
        };
        field.present.lines += lines;
        field.parsers |= parsers;
        field.last_line = number;
        // Times differ between any two ranges, and are mostly distinct.
        let values = values.filter(|value| !is_time(value));
        for value in values.map(|value| if value.len() > VALUE_BYTES_MAX { LONG_VALUE } else { value }) {
            match field.values.get_mut(value) {
                Some(count) => count.lines += lines,
                None if self.is_closed => {}
                None => {
                    field.values.insert(value.into(), Count { lines, ..fresh });
                    self.bytes += VALUE_BYTES + value.len();
                    self.seen_values += 1;
                }
            }
        }
        self.shrink_to(BYTES_MAX);
    }

    /// Lists a field as another collector has reported it.
    pub fn insert(&mut self, name: &str, present: Count, parsers: u32, values: impl Iterator<Item = (String, Count)>) {
        let values = values.map(|(value, count)| (value.into(), count)).collect();
        self.fields.insert(name.into(), FieldCounts { present, parsers, values, last_line: 0 });
    }

    /// Adds the counts of other lines.
    pub fn merge(&mut self, mut other: Self) {
        let [ours, theirs] = [&*self, &other].map(|counts| Count { lines: 0, missed: counts.unlisted_max });
        for name in other.fields.keys() {
            self.fields.entry(name.clone()).or_insert_with(|| FieldCounts { present: ours, ..FieldCounts::default() });
        }
        for (name, field) in &mut self.fields {
            let mut added =
                other.fields.remove(name).unwrap_or(FieldCounts { present: theirs, ..FieldCounts::default() });
            field.present = field.present.plus(added.present);
            field.parsers |= added.parsers;
            for (value, count) in &mut field.values {
                *count = count.plus(added.values.remove(value).unwrap_or(theirs));
            }
            field.values.extend(added.values.into_iter().map(|(value, count)| (value, count.plus(ours))));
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

    fn forget_half(&mut self) {
        let of_field =
            |field: &FieldCounts| field.values.values().chain([&field.present]).map(|it| it.most()).collect::<Vec<_>>();
        let mut counts: Vec<u64> = self.fields.values().flat_map(of_field).collect();
        skald_job::spend(counts.len());
        let middle = counts.len() / 2;
        let (_, &mut median, _) = counts.select_nth_unstable(middle);
        self.unlisted_max = self.unlisted_max.max(median);
        self.fields.retain(|_, field| {
            field.values.retain(|_, count| count.most() > median);
            field.values.shrink_to(2 * field.values.len());
            field.present.most() > median || !field.values.is_empty()
        });
        self.measure();
    }

    fn measure(&mut self) {
        let of_field = |(name, field): (&str, &FieldCounts)| {
            FIELD_BYTES + name.len() + field.values.keys().map(|value| VALUE_BYTES + value.len()).sum::<usize>()
        };
        self.bytes = self.fields().map(of_field).sum();
    }
}

/// Returns whether `value` begins with a date and an hour, such as `2026-01-02T15`.
pub fn is_time(value: &str) -> bool {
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
            bytes_max in 500..20_000usize,
        ) {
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
        assert!((1..10).contains(&counts.unlisted_max) && counts.bytes <= BYTES_MAX);
    }
}
