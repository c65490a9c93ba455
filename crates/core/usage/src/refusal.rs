//! What the record of refusals counts, and the bounds on its labels and tenants.

use std::{borrow::Cow, fmt, ops::AddAssign};

use serde::{Deserialize, Serialize};
use skald_model::{DEMOTED_VALUE, Labels, is_label_name};

use crate::{DAY_HOURS, HOUR_NS, reason::Reason};

/// Without users, senders can invent tenants. Those beyond this number are counted by reason alone.
pub(crate) const TENANTS_MAX: usize = 2000;

/// Refused labels may have any size and number.
const LABELS_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 128;
const VALUE_BYTES_MAX: usize = 256;

/// The label of a stream that has further labels, which were not kept.
pub(crate) const INCOMPLETE_LABEL: &str = "__incomplete__";

/// The label whose value is the first name that was invalid or too long to keep.
const INVALID_NAME_LABEL: &str = "__invalid_name__";

/// Returns the first day since the epoch whose refusals are kept at `now_ns`, which is yesterday.
pub fn first_day_of_refusals(now_ns: i64) -> u32 {
    (now_ns / HOUR_NS / DAY_HOURS - 1).max(0) as u32
}

/// A stream, and the reason why some of its lines are not stored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Refusal {
    /// Empty if the stream is unknown.
    pub(crate) labels: Labels,
    /// The name of a [`Reason`], which may be one of a later version.
    pub(crate) reason: Cow<'static, str>,
    /// The name of the ingestion rule that has dropped the lines, or empty.
    pub(crate) rule: String,
    /// Whether the sender was asked to retry. The same lines may then be counted again, or stored.
    pub(crate) is_retryable: bool,
}

impl Refusal {
    /// A refusal of lines whose stream is unknown.
    pub fn new(reason: Reason) -> Self {
        Self { labels: Labels::empty(), reason: reason.name().into(), rule: String::new(), is_retryable: false }
    }

    /// A refusal of lines of a stream. Secrets in its `labels` must have been replaced.
    pub fn of_stream(reason: Reason, labels: &Labels) -> Self {
        Self { labels: bounded(labels), reason: reason.name().into(), rule: String::new(), is_retryable: false }
    }

    /// Names the ingestion rule that has dropped the lines.
    #[must_use]
    pub fn by_rule(self, name: &str) -> Self {
        Self { rule: name.to_owned(), ..self }
    }

    /// Says whether the sender was asked to retry.
    #[must_use]
    pub fn retryable(self, is_retryable: bool) -> Self {
        Self { is_retryable, ..self }
    }

    /// Whether the sender was asked to retry.
    pub fn is_retryable(&self) -> bool {
        self.is_retryable
    }

    pub(crate) fn with_labels(&self, labels: Labels) -> Self {
        Self { labels, ..self.clone() }
    }

    /// The refusal without anything that belongs to a tenant.
    pub(crate) fn reason_alone(&self) -> Self {
        Self { rule: String::new(), ..self.with_labels(Labels::empty()) }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        2 * size_of::<usize>() + size_of::<Self>() + self.labels.heap_bytes() + self.reason.len() + self.rule.len()
    }
}

/// A long value is replaced as a whole, because a user's selector might match its beginning and not the value.
fn bounded(labels: &Labels) -> Labels {
    let is_kept = |name: &str| name.len() <= NAME_BYTES_MAX && is_label_name(name);
    if labels.len() <= LABELS_MAX && labels.iter().all(|(name, value)| is_kept(name) && value.len() <= VALUE_BYTES_MAX)
    {
        return labels.clone();
    }
    let kept = labels.iter().filter(|(name, _)| is_kept(name)).take(LABELS_MAX);
    let mut pairs: Vec<_> =
        kept.map(|(name, value)| (name, if value.len() > VALUE_BYTES_MAX { DEMOTED_VALUE } else { value })).collect();
    if pairs.len() < labels.len() {
        pairs.push((INCOMPLETE_LABEL, "true"));
    }
    if let Some((name, _)) = labels.iter().find(|(name, _)| !is_kept(name)) {
        pairs.retain(|(kept, _)| *kept != INVALID_NAME_LABEL);
        pairs.push((INVALID_NAME_LABEL, &name[..name.floor_char_boundary(NAME_BYTES_MAX)]));
    }
    Labels::from_pairs(pairs)
}

/// The size of refusals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Amount {
    /// Lines.
    pub lines: u64,
    /// Whole pushes whose lines were not read, and so are not among `lines`.
    pub pushes: u64,
    /// Bytes of the lines without their structured metadata, and of the bodies of the pushes.
    pub bytes: u64,
}

/// A field of [`Amount`]. A table has a row for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Unit {
    Lines = 0,
    Pushes = 1,
    Bytes = 2,
}

impl Unit {
    pub(crate) const ALL: [Self; 3] = [Self::Lines, Self::Pushes, Self::Bytes];
}

impl Amount {
    /// Some lines.
    pub fn of_lines(lines: u64, bytes: u64) -> Self {
        Self { lines, pushes: 0, bytes }
    }

    /// One push whose lines were not read.
    pub fn of_push(bytes: u64) -> Self {
        Self { lines: 0, pushes: 1, bytes }
    }

    pub(crate) fn of(unit: Unit, count: u64) -> Self {
        match unit {
            Unit::Lines => Self { lines: count, ..Self::default() },
            Unit::Pushes => Self { pushes: count, ..Self::default() },
            Unit::Bytes => Self { bytes: count, ..Self::default() },
        }
    }

    /// The fields that are not zero.
    pub(crate) fn counts(self) -> impl Iterator<Item = (Unit, u64)> {
        Unit::ALL.into_iter().zip([self.lines, self.pushes, self.bytes]).filter(|(_, count)| *count > 0)
    }
}

impl AddAssign for Amount {
    fn add_assign(&mut self, other: Self) {
        self.lines = self.lines.saturating_add(other.lines);
        self.pushes = self.pushes.saturating_add(other.pushes);
        self.bytes = self.bytes.saturating_add(other.bytes);
    }
}

/// Such as `3 lines`, or `1 line and 2 pushes`.
impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { lines, pushes, .. } = *self;
        let of_lines = format!("{lines} {}", if lines == 1 { "line" } else { "lines" });
        let of_pushes = format!("{pushes} {}", if pushes == 1 { "push" } else { "pushes" });
        match (lines, pushes) {
            (_, 0) => f.write_str(&of_lines),
            (0, _) => f.write_str(&of_pushes),
            _ => write!(f, "{of_lines} and {of_pushes}"),
        }
    }
}
