//! The contract between storage that keeps the fields of lines as columns and a query that reads few of them.
//!
//! Storage shows the query's [`FieldReader`] each [`PathValue`] that it wants, and each [`LineShape`] that paths do not
//! settle. The reader names the values that can affect its result. Rows that agree in those values form a group ([`GroupedRows`]), and the query runs its normal stages on
//! one example line per group. Storage therefore needs no query language, and parsers and filters are implemented once.
//!
//! Filters come before that: storage deselects the rows that a [`LineTest`], a [`Searcher`] or the [`Outcome`] of one
//! value rules out. Values that only name a series or give a sample travel beside the groups, and need no example
//! each.

mod search;
mod shape;
mod sink;
mod wanted;

use std::{
    net::Ipv4Addr,
    ops::{Range, RangeInclusive},
    sync::Arc,
};

pub use search::{
    FieldConditions, FieldLocations, Findings, Hidden, Lacking, SearchProfile, SearchTree, Searcher, Shown,
    TermConditions, TermProfile,
};
pub use shape::{ExampleLine, ExampleValue, LineKind, LineShape};
pub use sink::{FIRST_CONTAINER, ShapeFields, ValueSink};
pub use wanted::{PathUse, PathValue, Wanted, WantedPaths};

use crate::{LineColumn, LineCondition, Rows};

/// The slots of a shape that a query reads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShapeUse {
    /// Slots in which the rows of a group must agree, ascending.
    pub compared: Vec<usize>,
    /// Slots whose values only name the series of a row: see [`KeyedValues`].
    pub keyed: Vec<KeyedSlot>,
    /// A further slot that only gives the row's sample: see [`Converter::sample`].
    pub sampled: Option<usize>,
    /// Slots that label filters test. They may be compared or sampled as well.
    pub tested: Vec<TestedSlot>,
    /// Slots that only enter the row's [digest](GroupedRows::digests). They require an excerpt, which lacks them.
    pub hashed: Vec<HashedSlot>,
    /// The same for a label that has several slots.
    pub hashed_string: Option<HashedString>,
    /// Compared slots with objects of which only some members matter. Example lines may lack the others.
    pub members: Vec<Members>,
    /// The form of example lines, if they need not have the whole shape.
    pub excerpt: Option<Excerpt>,
    /// True if lines that meet [`QueryProfile::exception`] must be read whole.
    pub has_exceptions: bool,
}

impl ShapeUse {
    /// True if the query reads the value of `slot` in any way.
    pub fn reads(&self, slot: usize) -> bool {
        self.sampled == Some(slot)
            || self.compared.binary_search(&slot).is_ok()
            || self.keyed.iter().any(|keyed| keyed.slot == slot)
            || self.tested.iter().any(|tested| tested.slot == slot)
            || self.hashed.iter().any(|hashed| hashed.slot == slot)
            || self.hashed_string.iter().any(|hashed| hashed.value.slots.contains(&slot))
    }
}

/// A slot that is the whole value of a keyed label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyedSlot {
    /// The slot.
    pub slot: usize,
    /// The number of the label, less than [`QueryProfile::keyed_labels`]. A shape has at most one slot for each.
    pub key: usize,
    /// True if the label is the value with its escapes resolved. Otherwise only the stages know what escapes give.
    pub unescapes: bool,
}

/// The way a query reads a metadata key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetadataUse {
    /// The part that its values have in the result.
    pub role: MetadataRole,
    /// The number of the [test](LabelTests::test) that its values meet.
    pub test: Option<usize>,
    /// True if a row without the key lacks the label, so that the test of an empty value applies to it.
    pub is_only_source: bool,
}

impl MetadataUse {
    /// The use that suits every key.
    pub const COMPARED: Self = Self { role: MetadataRole::Compared, test: None, is_only_source: false };
}

/// The part that the values of a metadata key have in a result, like the lists of a [`ShapeUse`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetadataRole {
    /// The rows of a group must agree in it.
    Compared,
    /// It is the keyed label with this number.
    Keyed(usize),
    /// It gives the row's sample.
    Sampled,
    /// It only enters the row's digest, with this hash of its name.
    Hashed(u64),
    /// Only its presence and the outcome of its test matter.
    Tested,
}

/// A slot whose values are passed to [`LabelTests::test`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TestedSlot {
    /// The slot.
    pub slot: usize,
    /// The number of the test. A shape has at most one slot for each.
    pub test: usize,
}

/// A slot whose values are passed to [`Converter::digest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashedSlot {
    /// The slot.
    pub slot: usize,
    /// A hash of the name of its label.
    pub name_hash: u64,
}

/// A JSON string that is [cut like text](LineShape::is_part_of_string), and is passed to [`Converter::digest`] whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HashedString {
    /// Its content, with escapes.
    pub value: Excerpt,
    /// A hash of the name of its label.
    pub name_hash: u64,
}

/// The members that a query reads in the [objects](LineShape::is_object) of a slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Members {
    /// The slot.
    pub slot: usize,
    /// Their keys. Storage keeps each member whose key's letters and digits begin the letters and digits of one of these keys. It cuts
    /// inner objects likewise: `UserAgent` keeps only `Agent` within `User`, and `User` keeps all of it.
    pub keys: Arc<[String]>,
}

/// The result of the filters on one label, for one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The query drops the row, whatever its other values.
    Dropped,
    /// The filters cannot tell apart the values of one class, which is less than [`Outcome::CLASSES`].
    Class(u8),
    /// Only the stages can decide.
    Unknown,
}

impl Outcome {
    /// The number of classes.
    pub const CLASSES: u8 = 64;
}

/// A shape without the keys that a query ignores, such as `{"status":_}` for a line with forty keys.
///
/// The query gives the same result for an excerpt as for its line. Rows of different shapes can share a group if their
/// excerpts are equal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Excerpt {
    /// The slots that remain, in their order.
    pub slots: Vec<usize>,
    /// The text before each of these slots.
    pub before: Vec<Vec<u8>>,
    /// The text after the last slot.
    pub after: Vec<u8>,
}

/// A line filter, as far as storage can apply it without restoring lines.
#[derive(Clone, Debug)]
pub struct LineTest {
    /// Every line in which the filter finds a match meets this.
    pub condition: LineCondition,
    /// True if the filter also finds a match in every line that meets the condition.
    pub is_exact: bool,
    /// True if the filter drops the lines with a match.
    pub is_negative: bool,
    /// If the condition is not exact, there may be words such that the filter finds a match in just the lines with one.
    pub words: Option<Vec<Word>>,
}

/// Text that a filter finds, also within a longer word unless it must be at the start and the end of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Word {
    /// Its bytes.
    pub text: Box<[u8]>,
    /// As for a [literal](LineCondition::Literal).
    pub is_in_any_case: bool,
    /// True if `\b` precedes it, for which only ASCII letters, digits and `_` are parts of words.
    pub is_at_start: bool,
    /// True if `\b` follows it.
    pub is_at_end: bool,
}

/// The facts about a query that are the same in every page.
#[derive(Debug, Default)]
pub struct QueryProfile {
    /// False if nothing but line filters, the search and lengths read stored lines. Examples are then empty lines.
    pub parses_lines: bool,
    /// The paths that its parsers read, or `None` if that is any, or the text between them.
    pub wanted: Option<WantedPaths>,
    /// The filters on stored lines. Only the rows that pass all of them are grouped.
    pub line_tests: Vec<LineTest>,
    /// The same for its plain searches, as one.
    pub search: Option<SearchProfile>,
    /// The number of used labels that `logfmt` may set. It may find their pairs within the strings of JSON, unless that many
    /// paths [hide](PathUse::Read::hides_pair) them.
    pub pair_labels: usize,
    /// The number of labels whose values only name the series of a row.
    pub keyed_labels: usize,
    /// True if a group must not span streams, even if they agree in all labels that the query reads.
    pub separates_streams: bool,
    /// True when the sample of a row is the length of its line.
    pub reads_lengths: bool,
    /// True if the sample of a plain decimal number is that number.
    pub samples_numbers: bool,
    /// See [`ShapeUse::has_exceptions`].
    pub exception: Option<LineCondition>,
}

/// The interface of a query towards storage.
pub trait FieldReader {
    /// Only readers with the same answers may share one profile, because storage keeps its analysis of a page for each.
    fn profile(&self) -> &Arc<QueryProfile>;

    /// Starts a page. `names` are the labels of its streams and the metadata keys of its rows, sorted and distinct.
    fn begin_page(&mut self, names: &[&str]);

    /// The use of the metadata with this `name`; `None`: the query reads neither that nor such a stream label.
    fn label_use(&self, name: &str) -> Option<MetadataUse>;

    /// The use of a value at one of the [wanted](QueryProfile::wanted) paths.
    fn path_use(&mut self, _value: &PathValue<'_>) -> PathUse {
        PathUse::Doubtful
    }

    /// The slots that the query reads; `None`: it needs whole lines.
    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>>;

    /// Required if the profile has line tests.
    fn line_filters(&self) -> Option<&dyn LineFilters> {
        None
    }

    /// Required if the profile has a search.
    fn searcher(&mut self) -> Option<&mut dyn Searcher> {
        None
    }

    /// Required if a slot or a metadata key is tested.
    fn label_tests(&mut self) -> Option<&mut dyn LabelTests> {
        None
    }

    /// Required if a slot or a metadata key is sampled or hashed.
    fn converter(&mut self) -> Option<&mut dyn Converter> {
        None
    }
}

/// The line filters of a query, for the rows that its [tests](QueryProfile::line_tests) leave undecided.
pub trait LineFilters {
    /// The ascending slots whose values can decide the filters; `None`: any can.
    fn filtered_slots(&self, shape: &dyn LineShape) -> Option<Vec<usize>>;

    /// Keeps the ascending `rows` whose `lines` pass all filters. These may have placeholders in the other slots.
    fn filter_lines(&self, lines: &LineColumn, rows: &mut Vec<u32>);
}

/// The label filters of a query, as numbered tests of one value each.
pub trait LabelTests {
    /// The outcome of test `number` for the value of a [tested](ShapeUse::tested) slot.
    fn test(&mut self, number: usize, value: &[u8]) -> Outcome;

    /// Like [`LabelTests::test`], for plain decimal numbers; `None`: the test needs their text.
    fn test_numbers(&self, number: usize, values: &[f64]) -> Option<Vec<Outcome>>;

    /// Like [`LabelTests::test`], for addresses; `None`: the test needs their text.
    fn test_addresses(&self, number: usize, values: &[Ipv4Addr]) -> Option<Vec<Outcome>>;

    /// A condition that every value meets for which test `number` does not give [`Outcome::Dropped`], if there is one.
    fn required(&self, _number: usize) -> Option<&LineCondition> {
        None
    }

    /// True if test `number` gives [`Outcome::Dropped`] for every plain decimal number in `range`.
    fn drops_numbers(&self, number: usize, range: RangeInclusive<f64>) -> bool;
}

/// Turns values into the numbers that travel beside the groups.
pub trait Converter {
    /// The sample that the value of a [sampled](ShapeUse::sampled) slot gives; `None`: the value must be compared.
    fn sample(&self, value: &[u8]) -> Option<f64>;

    /// The hash of the label that a [hashed](ShapeUse::hashed) slot or key gives. Escapes in `value` are resolved.
    fn digest(&self, name_hash: u64, value: &[u8]) -> u128;

    /// A cache in which storage may keep samples across pages.
    fn sample_cache(&mut self) -> &mut SampleCache;
}

/// Cached samples of small numbers that recur in every page, such as latencies in milliseconds.
#[derive(Debug, Default)]
pub struct SampleCache(Vec<(Box<[u8]>, Vec<f64>)>);

impl SampleCache {
    const NOTATIONS_MAX: usize = 8;
    const NUMBER_MAX: u64 = (1 << 15) - 1;

    /// Returns the samples of numbers in `notation`, indexed by number, up to `greatest` or a fixed limit. NaN means
    /// not cached yet.
    pub fn of(&mut self, notation: &[u8], greatest: u64) -> &mut [f64] {
        let at = self.0.iter().position(|(existing, _)| **existing == *notation).unwrap_or(self.0.len());
        if at == self.0.len() && at < Self::NOTATIONS_MAX {
            self.0.push((notation.into(), Vec::new()));
        }
        let Some((_, samples)) = self.0.get_mut(at) else { return &mut [] };
        samples.resize(samples.len().max(greatest.min(Self::NUMBER_MAX) as usize + 1), f64::NAN);
        samples
    }
}

/// Rows in groups that a query distinguishes only by timestamp, sample and digest. A group may span streams.
#[derive(Clone, Debug, Default)]
pub struct GroupedRows {
    /// One row a group, unless groups are `keyed`, with the metadata that is read. Its line is an [`Excerpt`], or has
    /// placeholders in the slots that are not read. The rows have passed the line filters and the search, which
    /// their examples may not.
    pub examples: Rows,
    /// The values in which the groups of one example differ.
    pub keyed: Option<KeyedValues>,
    /// The number of rows in each group.
    pub sizes: Vec<u32>,
    /// The timestamp of each row, ascending within a stream.
    pub timestamps: Vec<i64>,
    /// The group of each row.
    pub groups: Vec<u32>,
    /// The sample of each row. If it is NaN or the list is empty, the example's sample applies.
    pub samples: Vec<f64>,
    /// For each row, the wrapping sum of the [hashes](Converter::digest) of its hashed slots and metadata, less the hashes
    /// of its example's metadata. Empty if all are 0.
    pub digests: Vec<u128>,
    /// The number of rows whose whole lines were read, including rows that were then deselected.
    pub whole_rows: usize,
}

/// The values of keyed labels, such as `path` in `sum by (path)`. The stages do not read them, so groups that differ in
/// nothing else share an example, and a group's values replace the values of that example in the result.
#[derive(Clone, Debug, Default)]
pub struct KeyedValues {
    /// The example of each group.
    pub examples: Vec<u32>,
    /// The number of keyed labels.
    pub keys: usize,
    /// For each group and label, the place of its value in `text`. It is empty if the example's label applies.
    pub spans: Vec<Range<u32>>,
    /// The values.
    pub text: Vec<u8>,
}

impl KeyedValues {
    /// True if every parser turns the stored `value` into a label as it is. Other values get examples of their own.
    #[inline]
    pub fn is_plain(value: &[u8]) -> bool {
        Self::is_label(value) && !value.contains(&b'\\')
    }

    /// True if a `value` without escapes is a label as it is.
    #[inline]
    pub fn is_label(value: &[u8]) -> bool {
        !value.is_empty() && (value.is_ascii() || str::from_utf8(value).is_ok())
    }

    /// Returns the value that a group has for a label, unless its example has the same value.
    #[inline]
    pub fn get(&self, group: usize, key: usize) -> Option<&[u8]> {
        let span = &self.spans[group * self.keys + key];
        (!span.is_empty()).then(|| &self.text[span.start as usize..span.end as usize])
    }
}

impl GroupedRows {
    /// Returns the index of a group's example.
    #[inline]
    pub fn example_of(&self, group: u32) -> usize {
        self.keyed.as_ref().map_or(group, |keyed| keyed.examples[group as usize]) as usize
    }

    /// Returns the sample of a row, unless its example has the same sample.
    #[inline]
    pub fn sample(&self, row: usize) -> Option<f64> {
        self.samples.get(row).copied().filter(|sample| !sample.is_nan())
    }
}
