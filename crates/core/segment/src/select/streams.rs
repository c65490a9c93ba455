//! The selected streams of a page. Most planned pages are never read, so their labels are built on first use.

use std::{
    collections::BTreeMap,
    fmt,
    ops::{Deref, Range},
    sync::{Arc, Mutex, OnceLock, PoisonError},
};

use skald_model::Labels;

use crate::indexes::streams::{Grouping, Stream, Streams};

/// A stream, and its rows in a page.
pub(crate) type StreamRows = (Labels, Range<usize>);

/// The selected streams of a page, each with its rows.
#[derive(Clone)]
pub(crate) struct PageStreams {
    table: Streams,
    /// The number of each stream, and its rows relative to the page's first row.
    runs: Vec<(u32, Range<u32>)>,
    reduction: Option<Reduction>,
    built: OnceLock<Vec<StreamRows>>,
}

/// Gives all streams of a section that agree in some labels one shared label set, which has only these.
#[derive(Clone)]
pub struct Reduction {
    names: Arc<[Arc<str>]>,
    /// The labels of each group.
    groups: Arc<Mutex<(Grouping, Vec<Labels>)>>,
}

impl Reduction {
    /// Reduces `streams` to the labels with these `names`, and to the labels that any stream has demoted.
    pub fn new(streams: &Streams, names: &[Arc<str>]) -> Self {
        let names: Arc<[Arc<str>]> = names.iter().chain(streams.demoted()).cloned().collect();
        let grouping = streams.grouping(names.iter().map(|name| &**name));
        Self { names, groups: Arc::new(Mutex::new((grouping, Vec::new()))) }
    }

    fn labels<'a>(&self, streams: impl Iterator<Item = Stream<'a>>) -> Vec<Labels> {
        let (grouping, labels) = &mut *self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        let reduce = |stream: Stream<'a>| {
            let group = grouping.group(&stream);
            if group == labels.len() {
                labels.push(stream.labels_among(&self.names));
            }
            labels[group].clone()
        };
        streams.map(reduce).collect()
    }
}

impl PageStreams {
    pub(crate) fn new(table: &Streams) -> Self {
        Self { table: table.clone(), runs: Vec::new(), reduction: None, built: OnceLock::new() }
    }

    /// Adds the stream `number`, before any labels are asked for.
    pub(crate) fn push(&mut self, number: usize, rows: Range<usize>) {
        self.runs.push((number as u32, rows.start as u32..rows.end as u32));
    }

    pub(crate) fn len(&self) -> usize {
        self.runs.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// Returns the rows of each stream.
    pub(crate) fn rows(&self) -> impl Iterator<Item = Range<usize>> {
        self.runs.iter().map(|(_, rows)| rows.start as usize..rows.end as usize)
    }

    /// Returns the labels of the stream at `position`. Few streams of a page may have rows of the result, so the labels of the
    /// others are not built.
    pub(crate) fn labels(&self, position: usize) -> Labels {
        if self.reduction.is_some() || self.built.get().is_some() {
            return self[position].0.clone();
        }
        self.table.get(self.runs[position].0 as usize).labels()
    }

    /// Returns the names of the streams' labels, sorted and distinct.
    pub(crate) fn names(&self) -> Vec<&str> {
        let mut names = self.table.names_of(self.runs.iter().map(|(number, _)| *number as usize));
        if let Some(reduction) = &self.reduction {
            names.retain(|name| reduction.names.iter().any(|kept| **kept == **name));
        }
        names
    }

    /// Groups the streams by their label names, and by which of these are demoted. Returns the labels of one stream of each
    /// group, and the rows of all.
    pub(crate) fn by_names(&self) -> Vec<(Labels, Vec<Range<usize>>)> {
        let mut groups = BTreeMap::new();
        for (position, (stream, rows)) in self.streams().zip(self.rows()).enumerate() {
            let group = groups.entry(stream.names_key()).or_insert_with(|| (self.labels(position), Vec::new()));
            group.1.push(rows);
        }
        groups.into_values().collect()
    }

    /// True if one of the streams has demoted its label `name`.
    pub(crate) fn has_demoted(&self, name: &str) -> bool {
        self.table.demoted().iter().any(|demoted| **demoted == *name)
            && self.streams().any(|stream| stream.is_demoted(name))
    }

    pub(crate) fn reduce(&mut self, reduction: &Reduction) {
        self.reduction = Some(reduction.clone());
        self.built = OnceLock::new();
    }

    fn streams(&self) -> impl Iterator<Item = Stream<'_>> {
        self.runs.iter().map(|(number, _)| self.table.get(*number as usize))
    }
}

impl Deref for PageStreams {
    type Target = [StreamRows];

    fn deref(&self) -> &[StreamRows] {
        self.built.get_or_init(|| match &self.reduction {
            Some(reduction) => reduction.labels(self.streams()).into_iter().zip(self.rows()).collect(),
            None => self.streams().map(|stream| stream.labels()).zip(self.rows()).collect(),
        })
    }
}

impl<'a> IntoIterator for &'a PageStreams {
    type Item = &'a StreamRows;
    type IntoIter = std::slice::Iter<'a, StreamRows>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl fmt::Debug for PageStreams {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.runs.fmt(f)
    }
}
