//! The table of streams, and one stream in it.

use std::{
    cmp::Ordering,
    fmt,
    ops::Range,
    sync::{Arc, OnceLock},
};

use skald_model::{Labels, LabelsBuilder, SERVICE_NAME_LABEL, StreamRange, TimeRange, Timestamp};

use super::{
    StreamMeta, TOO_MANY_LABEL_BYTES,
    block::StreamBlock,
    codes::{Codes, Record},
    dictionary::{Dictionary, SchemaLabel},
    numbering::Numbering,
    set::StreamSet,
};
use crate::{encoding::format::LABEL_BYTES_MAX, error::Fault};

/// A whole table of up to this many streams keeps the labels that it has built. Most queries ask for the same ones.
const KEPT_LABELS_MAX: usize = 4096;
/// Approximate size of a label set apart from its texts.
const LABELS_BYTES: usize = 192;
/// The shift of a table that is a single block.
const SINGLE_BLOCK: u32 = usize::BITS - 1;

/// The sorted streams of a section or a summary, which are known by their numbers. Cheap to clone.
///
/// A table of format 2 may have only some of its blocks loaded. Methods then see only the streams of these.
#[derive(Clone, Debug)]
pub struct Streams(Arc<Table>);

#[derive(Debug)]
struct Table {
    dictionary: Arc<Dictionary>,
    len: usize,
    /// A block has 2 to this power streams.
    shift: u32,
    blocks: Vec<Option<StreamBlock>>,
    /// Empty unless the labels are kept.
    labels: Vec<OnceLock<Labels>>,
}

/// One stream of a table.
#[derive(Clone, Copy)]
pub struct Stream<'a> {
    /// Its position in the table.
    pub number: usize,
    /// Number of rows.
    pub rows: u64,
    /// Number of rows of all streams before it.
    pub first_row: u64,
    /// Earliest timestamp.
    pub tmin: Timestamp,
    /// Latest timestamp.
    pub tmax: Timestamp,
    /// Bytes of lines and metadata values.
    pub raw_bytes: u64,
    table: &'a Table,
    pub(super) block: &'a StreamBlock,
    pub(super) record: &'a Record,
}

impl Streams {
    /// Creates a table of `streams`. They need to be sorted only for the methods that search by labels.
    pub fn from_metas(streams: &[StreamMeta]) -> Self {
        let mut numbering = Numbering::default();
        let (codes, _) = numbering.add(streams);
        let labels = streams.iter().map(|stream| stream.labels.clone().into()).collect();
        Self(Arc::new(Table { labels, ..Table::single(numbering.into_dictionary(), codes) }))
    }

    /// Creates a table of a single block without local texts.
    pub(crate) fn single(dictionary: Dictionary, codes: Codes) -> Self {
        Self(Arc::new(Table::single(dictionary, codes).keeping_labels()))
    }

    /// Creates a table of `len` streams in `blocks` of `1 << shift`.
    pub(crate) fn new(dictionary: Arc<Dictionary>, len: usize, shift: u32, blocks: Vec<Option<StreamBlock>>) -> Self {
        Self(Arc::new(Table { dictionary, len, shift, blocks, labels: Vec::new() }.keeping_labels()))
    }

    /// Returns the number of streams, loaded or not.
    pub fn len(&self) -> usize {
        self.0.len
    }

    /// True if the table has no stream.
    pub fn is_empty(&self) -> bool {
        self.0.len == 0
    }

    /// The distinct label names of all streams, loaded or not.
    pub fn names(&self) -> &[Arc<str>] {
        &self.0.dictionary.names
    }

    /// The names of the labels that some stream, loaded or not, has demoted.
    pub fn demoted(&self) -> &[Arc<str>] {
        &self.0.dictionary.demoted
    }

    /// Returns the numbers of all streams.
    pub fn all(&self) -> StreamSet {
        let mut all = StreamSet::default();
        self.loaded().for_each(|numbers| all.push(numbers));
        all
    }

    /// Returns the stream `number`.
    ///
    /// # Panics
    /// If there is none, or it is not loaded.
    #[inline]
    pub fn get(&self, number: usize) -> Stream<'_> {
        self.try_get(number).expect("selections have only loaded streams")
    }

    /// Returns all streams, ascending.
    pub fn iter(&self) -> impl Iterator<Item = Stream<'_>> + Clone {
        self.loaded().flatten().map(|number| self.get(number))
    }

    /// Returns the `selected` streams, ascending.
    pub fn of<'a>(&'a self, selected: &StreamSet) -> impl Iterator<Item = Stream<'a>> + Clone {
        selected.iter().map(|number| self.get(number))
    }

    /// Returns the stream with these `labels`.
    pub fn find(&self, labels: &Labels) -> Option<Stream<'_>> {
        let number = self.partition_point(labels, Ordering::is_lt);
        self.try_get(number).filter(|stream| stream.cmp_labels(labels).is_eq())
    }

    /// Returns the numbers of the streams from `first` through `last`.
    pub fn between(&self, first: &Labels, last: &Labels) -> Range<usize> {
        self.partition_point(first, Ordering::is_lt)..self.partition_point(last, Ordering::is_le)
    }

    /// Returns the numbers of the streams in `range`.
    pub fn in_range(&self, range: &StreamRange) -> Range<usize> {
        let start = if range.from.is_empty() { 0 } else { self.partition_point(&range.from, Ordering::is_lt) };
        start..range.to.as_ref().map_or(self.len(), |to| self.partition_point(to, Ordering::is_lt))
    }

    /// Returns the approximate heap size, including the labels that the table may come to keep.
    pub fn heap_bytes(&self) -> usize {
        let Table { dictionary, blocks, labels, .. } = &*self.0;
        let loaded = blocks.iter().flatten();
        let mut bytes = dictionary.heap_bytes() + size_of_val(&**blocks);
        bytes += loaded.clone().map(StreamBlock::heap_bytes).sum::<usize>();
        if !labels.is_empty() {
            bytes += labels.len() * LABELS_BYTES;
            bytes += loaded.map(|block| block.codes.label_bytes + block.texts().heap_bytes()).sum::<usize>();
        }
        bytes
    }

    /// Checks that the streams ascend strictly, and that their labels are within the limit of readers.
    pub(crate) fn check(&self) -> Result<(), Fault> {
        let bytes: usize = self.0.blocks.iter().flatten().map(|block| block.label_bytes(self.schemas())).sum();
        if bytes > LABEL_BYTES_MAX {
            return Err(TOO_MANY_LABEL_BYTES);
        }
        let keys = self.iter().map(|stream| (stream.service(), stream));
        let ascends = keys.is_sorted_by(|a, b| a.0.cmp(b.0).then_with(|| a.1.pairs().cmp(b.1.pairs())).is_lt());
        if ascends { Ok(()) } else { Err(Fault::Malformed("streams are not sorted")) }
    }

    /// Returns the stream `number`, if it exists and is loaded.
    #[inline]
    pub(crate) fn try_get(&self, number: usize) -> Option<Stream<'_>> {
        let table = &*self.0;
        let block = table.blocks.get(number >> table.shift)?.as_ref()?;
        let record = block.codes.records.get(number & ((1 << table.shift) - 1))?;
        let Record { first_row, rows, tmin, tmax, raw_bytes, .. } = *record;
        Some(Stream { number, rows, first_row, tmin, tmax, raw_bytes, table, block, record })
    }

    pub(super) fn dictionary(&self) -> &Dictionary {
        &self.0.dictionary
    }

    fn schemas(&self) -> &[Vec<SchemaLabel>] {
        &self.0.dictionary.schemas
    }

    /// Returns the streams of each loaded block.
    pub(super) fn loaded(&self) -> impl Iterator<Item = Range<usize>> + Clone {
        self.0.blocks.iter().enumerate().filter_map(|(number, block)| {
            let first = number << self.0.shift;
            Some(first..first + block.as_ref()?.codes.records.len())
        })
    }

    /// Returns the number of the first stream whose order relative to `labels` is not one that `is_before` accepts.
    fn partition_point(&self, labels: &Labels, is_before: fn(Ordering) -> bool) -> usize {
        let is_before = |number: usize| is_before(self.get(number).cmp_labels(labels));
        let blocks: Vec<Range<usize>> = self.loaded().filter(|numbers| !numbers.is_empty()).collect();
        let block = blocks.partition_point(|numbers| is_before(numbers.end - 1));
        let Some(&Range { mut start, mut end }) = blocks.get(block) else { return self.len() };
        while start < end {
            let middle = start.midpoint(end);
            if is_before(middle) { start = middle + 1 } else { end = middle }
        }
        start
    }
}

impl Table {
    fn single(mut dictionary: Dictionary, codes: Codes) -> Self {
        let demoted = codes.demoted(&dictionary.schemas, dictionary.placeholder);
        dictionary.demoted = demoted.into_iter().map(|name| dictionary.names[name as usize].clone()).collect();
        let len = codes.records.len();
        let blocks = vec![Some(StreamBlock::new(codes))];
        Self { dictionary: Arc::new(dictionary), len, shift: SINGLE_BLOCK, blocks, labels: Vec::new() }
    }

    fn keeping_labels(mut self) -> Self {
        let is_whole = self.blocks.iter().all(|block| block.as_ref().is_some_and(|block| !block.is_packed()));
        if is_whole && self.len <= KEPT_LABELS_MAX {
            self.labels.resize_with(self.len, OnceLock::new);
        }
        self
    }
}

impl<'a> Stream<'a> {
    /// The times from the first row through the last.
    pub fn times(&self) -> TimeRange {
        (self.tmin, self.tmax.next())
    }

    /// Builds the labels.
    pub fn labels(&self) -> Labels {
        let build = || self.labels_where(|_, _| true);
        self.table.labels.get(self.number).map_or_else(build, |kept| kept.get_or_init(build).clone())
    }

    /// Builds the labels that have one of these `names`, or are demoted.
    pub fn labels_among(&self, names: &[Arc<str>]) -> Labels {
        let dictionary = &*self.table.dictionary;
        self.labels_where(|slot, value| {
            dictionary.is_placeholder(slot, value) || names.contains(&dictionary.names[slot.name as usize])
        })
    }

    /// Returns the stream with its labels built.
    pub fn to_meta(&self) -> StreamMeta {
        let Self { rows, first_row, tmin, tmax, raw_bytes, .. } = *self;
        StreamMeta { labels: self.labels(), rows, first_row, tmin, tmax, raw_bytes }
    }

    /// Returns the value of the label `name`.
    pub fn value(&self, name: &str) -> Option<&'a str> {
        self.code_of(name).map(|(slot, value)| self.text(slot, value))
    }

    /// True if it has the label `name`, demoted or not.
    pub fn has(&self, name: &str) -> bool {
        self.code_of(name).is_some()
    }

    /// True if its label `name` is demoted.
    pub fn is_demoted(&self, name: &str) -> bool {
        self.code_of(name).is_some_and(|(slot, value)| self.table.dictionary.is_placeholder(slot, value))
    }

    /// True if any of its labels is demoted.
    pub fn has_demoted(&self) -> bool {
        let dictionary = &*self.table.dictionary;
        dictionary.placeholder.is_some() && self.codes().any(|(slot, value)| dictionary.is_placeholder(slot, value))
    }

    /// Returns the names of its labels, ascending.
    pub fn names(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let dictionary = &*self.table.dictionary;
        self.codes().map(move |(slot, _)| dictionary.name(slot))
    }

    /// Returns a key that is equal only for streams of the table with the same label names, and the same of them demoted.
    pub(crate) fn names_key(&self) -> (u32, Vec<u32>) {
        let dictionary = &*self.table.dictionary;
        if dictionary.placeholder.is_none() {
            return (self.record.schema, Vec::new());
        }
        let demoted = self.codes().filter(|&(slot, value)| dictionary.is_placeholder(slot, value));
        (self.record.schema, demoted.map(|(slot, _)| slot.name).collect())
    }

    /// Returns its labels, each with the number of its value.
    pub(super) fn codes(&self) -> impl Iterator<Item = (SchemaLabel, u32)> + use<'a> {
        self.block.codes.labels(self.record, &self.table.dictionary.schemas)
    }

    /// Returns the label at a `position` of its schema, with the number of its value.
    #[inline]
    pub(super) fn code_at(&self, position: usize) -> (SchemaLabel, u32) {
        let slot = self.table.dictionary.schemas[self.record.schema as usize][position];
        (slot, self.block.codes.values[self.record.start as usize + position])
    }

    /// Returns the number of its block. Local values are comparable only within one.
    pub(super) fn block_number(&self) -> usize {
        self.number >> self.table.shift
    }

    pub(super) fn text(&self, slot: SchemaLabel, value: u32) -> &'a str {
        if slot.is_local { self.block.texts().get(value) } else { self.table.dictionary.values.get(value) }
    }

    fn bytes(&self, slot: SchemaLabel, value: u32) -> &'a [u8] {
        if slot.is_local { self.block.texts().bytes(value) } else { self.table.dictionary.values.bytes(value) }
    }

    fn code_of(&self, name: &str) -> Option<(SchemaLabel, u32)> {
        self.codes().find(|&(slot, _)| self.table.dictionary.name(slot) == name)
    }

    fn labels_where(&self, is_kept: impl Fn(SchemaLabel, u32) -> bool) -> Labels {
        let kept = || self.codes().filter(|&(slot, value)| is_kept(slot, value));
        let name = |slot| self.table.dictionary.name(slot);
        let bytes = kept().map(|(slot, value)| name(slot).len() + self.bytes(slot, value).len()).sum();
        let mut builder = LabelsBuilder::with_capacity(bytes);
        kept().for_each(|(slot, value)| builder.push(name(slot), self.text(slot, value)));
        builder.build()
    }

    fn service(&self) -> &'a [u8] {
        self.code_of(SERVICE_NAME_LABEL).map_or(&[], |(slot, value)| self.bytes(slot, value))
    }

    /// Returns the names and values that [`Stream::labels`] has.
    pub fn pairs(self) -> impl Iterator<Item = (&'a str, &'a [u8])> {
        let pairs = self.codes().map(move |(slot, value)| (self.table.dictionary.name(slot), self.bytes(slot, value)));
        pairs.filter(|(_, value)| !value.is_empty())
    }

    /// Compares as [`Labels`] do. The service mostly decides, and is rarely local.
    fn cmp_labels(&self, labels: &Labels) -> Ordering {
        let service = labels.get(SERVICE_NAME_LABEL).unwrap_or_default();
        let pairs = labels.iter().map(|(name, value)| (name, value.as_bytes()));
        self.service().cmp(service.as_bytes()).then_with(|| self.pairs().cmp(pairs))
    }
}

impl fmt::Debug for Stream<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_meta().fmt(f)
    }
}
