//! Coverage marks for the fast paths of queries and the encodings of columns.
//!
//! A fast path does not show in an answer, so a test of generated queries could pass without ever taking it. The code
//! therefore sets a mark, and the querier's combination test fails unless it has seen every one. Only tests read marks.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

macro_rules! marks {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A place in the code that generated queries must reach.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mark {
            $($(#[$doc])* $name,)*
        }

        impl Mark {
            /// All marks.
            pub const ALL: &[Self] = &[$(Self::$name),*];
        }
    };
}

marks! {
    /// A window filter has excluded a section.
    WindowFilter,
    /// The range of its metadata values has excluded a page.
    MetadataRange,
    /// A text filter has excluded a page for a line filter or a label filter.
    TextFilter,
    /// A text filter has excluded a page for a plain search.
    SearchFilter,
    /// A text filter has excluded the lines of a page for one term of a plain search.
    TermFilter,
    /// The full-text index has decided a line filter or a term in a page.
    FullTextIndex,
    /// It has excluded a page.
    FullTextSkip,
    /// The search for deleted rows has spared other rows the test of a delete request.
    DeleteSearch,
    /// A summary has counted rows.
    SummaryCount,
    /// The index of a section has counted rows.
    IndexCount,
    /// A list of values has taken them from the dictionary of a page's metadata.
    MetadataDictionary,
    /// A selector on the demoted level has excluded cells of a histogram.
    LevelCells,
    /// A text filter has excluded a page for Grafana's link from a trace.
    TraceLink,
    /// A scan has dropped a page before it fetched the lines.
    LateScan,
    /// A log query has dropped a page before it fetched the lines.
    Prefilter,
    /// The limit of a log query has excluded a page.
    Horizon,
    /// A ranking has left out lines by their columns.
    RankBound,
    /// The cells of a table came from columns.
    TableCells,
    /// Runs of minutes were read in place of timestamps.
    Minutes,
    /// Only the lines with a hit were decoded from a page of text.
    TextHits,
    /// The head of a page has shown that all rows fail a filter.
    HeadTest,
    /// Columns were searched for a line filter.
    LineTest,
    /// A line filter ran on only the slots that its matches can reach.
    FilterReach,
    /// A typed column was ruled out without printing it.
    TypedSearch,
    /// The pool of texts was ruled out as a whole.
    PoolSearch,
    /// The columns that a query reads were searched for the text that its label filters require.
    LabelSearch,
    /// The values of a tested column were searched for the text that its label filters require.
    ValueSearch,
    /// A label filter ran on a dictionary before the line filters.
    DictionaryTest,
    /// A label filter ran on the texts of a column.
    TextTest,
    /// A label filter ran on stored numbers.
    NumberTest,
    /// A label filter ran on stored addresses.
    AddressTest,
    /// A label filter ran on a column of metadata.
    MetadataTest,
    /// `field:value` ran on a column.
    FieldSlot,
    /// `field:value` ran on excerpts of lines.
    FieldExcerpt,
    /// A plan came from a path index that is derived from the shapes of a page.
    DerivedPaths,
    /// A plan came from the path index that a page stores.
    StoredPaths,
    /// A plan has read extracted columns.
    ExtractedColumns,
    /// Only some rows of a shape had such a value.
    OptionalColumn,
    /// `field:value` found its columns through the path index.
    TermPaths,
    /// A plan has read some rows by their paths, and the doubtful rows by their shapes.
    DoubtfulShapes,
    /// A plan has given whole lines to the parsers.
    WholeLines,
    /// Objects were cut down to the members that the query reads.
    CutObjects,
    /// `pattern` was matched against a shape.
    PatternShape,
    /// `regexp` was matched against the types of a shape's columns.
    RegexpShape,
    /// `regexp` ran on only the slots that its matches can reach.
    RegexpReach,
    /// `fields` read the slots of a shape.
    FieldsShape,
    /// `unpack` read the slots of a shape.
    PackedShape,
    /// A parser read the slots of a text within a JSON string.
    InnerShape,
    /// Groups that differ only in the labels of their series have shared an example.
    KeyedGroups,
    /// The codes of a label were gathered from several columns in one pass.
    GatheredColumns,
    /// Series were told apart by hashes of columns.
    Digests,
    /// `unwrap` took its samples from a column.
    Samples,
    /// The lengths of lines were computed without the lines.
    Lengths,
    /// A constant column was read.
    ConstantColumn,
    /// A column with a dictionary in the head was read.
    DictionaryColumn,
    /// A column of decimals was read.
    NumberColumn,
    /// A column of decimals with leading zeros was read.
    PaddedColumn,
    /// A column of instants was read.
    InstantColumn,
    /// A column of instants relative to the rows' timestamps was read.
    RelativeInstantColumn,
    /// A column of addresses was read.
    AddressColumn,
    /// A column of identifiers was read.
    IdentifierColumn,
    /// A column of texts was read.
    TextColumn,
    /// A column with a large dictionary was read.
    CodedColumn,
    /// A column in the pool of texts was read.
    PooledColumn,
    /// A column of objects was read.
    ObjectColumn,
}

static REACHED: [AtomicBool; Mark::ALL.len()] = [const { AtomicBool::new(false) }; _];

impl Mark {
    /// Notes that the process has reached the mark.
    #[inline]
    pub fn hit(self) {
        self.hit_if(true);
    }

    /// Like [`Mark::hit`], if it `is_reached`.
    #[inline]
    pub fn hit_if(self, is_reached: bool) {
        // Each mark is written once, so threads do not contend for it.
        if is_reached && !REACHED[self as usize].load(Relaxed) {
            REACHED[self as usize].store(true, Relaxed);
        }
    }

    /// Returns the marks that the process has reached since the last call.
    pub fn take() -> impl Iterator<Item = Self> {
        let reached = REACHED.each_ref().map(|is_reached| is_reached.swap(false, Relaxed));
        Self::ALL.iter().copied().filter(move |mark| reached[*mark as usize])
    }

    /// Returns whether the mark is an encoding, which a query without optimisations reads too.
    pub fn is_encoding(self) -> bool {
        self >= Self::ConstantColumn
    }
}
