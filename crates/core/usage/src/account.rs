//! One tenant's counts of one day.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use skald_model::{DEMOTED_VALUE, Labels};

use crate::{
    DAY_HOURS,
    refusal::{Refusal, Unit},
};

/// The count in each hour of a day.
pub(crate) type Hours = [u64; DAY_HOURS as usize];

/// The selector of reads whose own selector was not kept.
pub(crate) const ALL_STREAMS: &str = "{}";

/// What is counted.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Subject {
    /// Bytes received for a stream. It has no labels if they were not kept.
    Received(Labels),
    /// Bytes read by queries with a stream selector.
    Read(String),
    /// Lines, pushes or bytes that are not stored. Only tables of refusals have these, and they have no others.
    Refused(Arc<Refusal>, Unit),
}

impl Subject {
    /// The same kind of subject without labels or matchers.
    pub(crate) fn anonymous(&self) -> Self {
        match self {
            Self::Read(_) => Self::Read(ALL_STREAMS.to_owned()),
            _ => self.with_stream(|_| Labels::empty()),
        }
    }

    pub(crate) fn stream(&self) -> Option<&Labels> {
        match self {
            Self::Received(labels) => Some(labels),
            Self::Refused(refusal, _) => Some(&refusal.labels),
            Self::Read(_) => None,
        }
    }

    /// The subject with what `change` makes of its stream, if it has one.
    pub(crate) fn with_stream(&self, change: impl FnOnce(&Labels) -> Labels) -> Self {
        match self {
            Self::Received(labels) => Self::Received(change(labels)),
            Self::Refused(refusal, unit) => {
                Self::Refused(Arc::new(refusal.with_labels(change(&refusal.labels))), *unit)
            }
            Self::Read(_) => self.clone(),
        }
    }

    /// Size in memory of a hash table's entry with this key and a `Value`.
    pub(crate) fn row_bytes<Value>(&self) -> usize {
        // A hash table may be half empty.
        let slots = 2 * size_of::<(Self, Value)>();
        match self {
            Self::Received(labels) => slots + labels.heap_bytes(),
            Self::Read(selector) => slots + selector.len(),
            Self::Refused(refusal, _) => slots + refusal.memory_bytes(),
        }
    }
}

/// One tenant's counts.
#[derive(Debug, Default)]
pub(crate) struct Account {
    pub(crate) rows: HashMap<Subject, Hours>,
    pub(crate) memory_bytes: usize,
    /// Labels whose values are no longer told apart.
    demoted: BTreeSet<String>,
}

impl Account {
    pub(crate) fn add(&mut self, mut subject: Subject, hours: &Hours) {
        if !self.demoted.is_empty() {
            subject = subject.with_stream(|labels| demote(labels, &self.demoted));
        }
        let sums = self.rows.entry(subject).or_insert_with_key(|subject| {
            self.memory_bytes += subject.row_bytes::<Hours>();
            Hours::default()
        });
        for (sum, bytes) in sums.iter_mut().zip(hours) {
            *sum = sum.saturating_add(*bytes);
        }
    }

    /// The streams, each with its counts.
    pub(crate) fn streams(&self) -> impl Iterator<Item = (&Labels, &Hours)> {
        self.rows.iter().filter_map(|(subject, hours)| Some((subject.stream()?, hours)))
    }

    /// Gives up the detail that causes most rows, and keeps the sums. Returns false if none is left.
    pub(crate) fn coarsen(&mut self) -> bool {
        let drops_selectors = self.rows.len() > 2 * self.streams().count() + 1;
        let label = if drops_selectors { None } else { self.most_varied_label() };
        let drops_all = !drops_selectors && label.is_none();
        self.demoted.extend(label);
        self.memory_bytes = 0;
        for (subject, hours) in std::mem::take(&mut self.rows) {
            let is_dropped = drops_all || (drops_selectors && matches!(subject, Subject::Read(_)));
            self.add(if is_dropped { subject.anonymous() } else { subject }, &hours);
        }
        !drops_all
    }

    fn most_varied_label(&self) -> Option<String> {
        // Each demotion is a pass over all rows, and senders can invent any number of names.
        const DEMOTED_MAX: usize = 16;
        let mut values = BTreeMap::<&str, HashSet<&str>>::new();
        for (name, value) in self.streams().flat_map(|(labels, _)| labels.iter()) {
            values.entry(name).or_default().insert(value);
        }
        let (name, values) = values.into_iter().max_by_key(|(_, values)| values.len())?;
        (values.len() > 1 && self.demoted.len() < DEMOTED_MAX).then(|| name.to_owned())
    }
}

pub(crate) fn demote(labels: &Labels, names: &BTreeSet<String>) -> Labels {
    Labels::from_pairs(
        labels.iter().map(|(name, value)| (name, if names.contains(name) { DEMOTED_VALUE } else { value })),
    )
}
