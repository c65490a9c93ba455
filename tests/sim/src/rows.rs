//! Test data: distinguishable rows, and their conversion to and from columns and flushed objects.

use std::{collections::BTreeMap, ops::Range, sync::LazyLock};

use bytes::Bytes;
use skald_model::{CommitVector, Labels, LogPosition, Rows, RowsBuilder, TenantId, Timestamp, Writer};
use skald_segment::{
    Columns, CommitInfo, Directory, Level, ObjectWriter, PageRead, SectionEntry, SectionIndex, SectionKey,
    SegmentError, WriterOptions, plan_read, sort_rows,
};

/// Window length: two hours, as in production.
const WINDOW_NS: i64 = 2 * 3600 * 1_000_000_000;

/// The tenants of a history.
pub(crate) const TENANTS: [&str; 2] = ["a", "b"];

/// The number of the tenant with this id.
pub(crate) fn tenant(id: &str) -> usize {
    TENANTS.iter().position(|&candidate| candidate == id).expect("a tenant of the simulation")
}

/// Streams per tenant.
pub(crate) const STREAMS: u8 = 4;

/// One row. The line holds `id`, so that rows of equal time and stream differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) id: u64,
    pub(crate) tenant: usize,
    pub(crate) stream: u8,
    pub(crate) timestamp: i64,
    /// A client's retry is the same row with a new arrival time.
    pub(crate) arrival: u64,
}

impl Row {
    /// The ring token of its stream.
    pub(crate) fn ring_token(&self) -> u32 {
        skald_ring::stream_token(TENANTS[self.tenant], labels(self.tenant, self.stream).hash64())
    }
}

/// A pushed row, and whether its client got an acknowledgement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PushedRow {
    pub(crate) row: Row,
    pub(crate) acknowledged: bool,
}

/// The rows that a query selects: all of a tenant, or those of one of its streams.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Selector {
    pub(crate) tenant: usize,
    pub(crate) stream: Option<u8>,
}

impl Selector {
    pub(crate) fn selects(&self, row: &Row) -> bool {
        row.tenant == self.tenant && self.stream.is_none_or(|stream| row.stream == stream)
    }

    /// The selected streams.
    pub(crate) fn streams(&self) -> Range<u8> {
        self.stream.map_or(0..STREAMS, |stream| stream..stream + 1)
    }
}

/// The labels of a stream. Merging leaves few entries, so one tenant has long labels that make the root spill into
/// pages.
pub(crate) fn labels(tenant: usize, stream: u8) -> Labels {
    static ALL: LazyLock<Vec<Vec<Labels>>> = LazyLock::new(|| {
        let one = |filler: &str, stream: u8| Labels::from_pairs([("app", &*stream.to_string()), ("filler", filler)]);
        let all = |length| (0..STREAMS).map(|stream| one(&"-".repeat(length), stream)).collect();
        vec![all(0), all(1_500)]
    });
    ALL[tenant][usize::from(stream)].clone()
}

/// Rows as columns, in the order given.
pub(crate) fn columns<'a>(rows: impl IntoIterator<Item = &'a Row>) -> Rows {
    let mut builder = RowsBuilder::new();
    for row in rows {
        // Delete requests match the end of the line.
        let line = format!("line {}, ends with {}", row.id, row.id % 10);
        builder.push(&labels(row.tenant, row.stream), Timestamp(row.timestamp), row.arrival, line.as_bytes(), []);
    }
    builder.finish()
}

/// The flushed object of `rows` at a position.
pub(crate) fn flushed_object(rows: &[Row], position: LogPosition, flush_id: u128) -> (Bytes, Directory) {
    let mut groups: BTreeMap<SectionKey, Vec<Row>> = BTreeMap::new();
    for row in rows {
        let key = SectionKey {
            shard: 0,
            tenant: TenantId::new(TENANTS[row.tenant]).expect("valid id"),
            window_start: Timestamp(row.timestamp.div_euclid(WINDOW_NS) * WINDOW_NS),
            window_len: WINDOW_NS as u64,
        };
        groups.entry(key).or_default().push(*row);
    }
    let sources: CommitVector = [(position.writer.clone(), position.seq)].into_iter().collect();
    // A fold may adopt the sections of every other flush.
    let options = if position.seq.is_multiple_of(2) { WriterOptions::complete(true) } else { WriterOptions::default() };
    let mut object = ObjectWriter::new(Vec::new(), options).expect("memory takes all bytes");
    for (key, rows) in groups {
        object.begin_section(key, Level::FLUSHED, flush_id, sources.clone()).expect("memory takes all bytes");
        for batch in sort_rows(vec![columns(&rows)]) {
            object.push(&batch).expect("rows are sorted and within their window");
        }
    }
    let commit = CommitInfo { position, flush_id, row_hash: 0, receipts: Vec::new() };
    let (bytes, directory) = object.finish(Some(commit)).expect("memory takes all bytes");
    (bytes.into(), directory)
}

/// Writer `incarnation` of ingester `i`.
pub(crate) fn writer(i: usize, incarnation: u32) -> Writer {
    Writer::new(&format!("ingester-{i}-{incarnation}")).expect("valid id")
}

/// A section read back.
#[derive(Default)]
pub(crate) struct Section {
    pub(crate) columns: Vec<Rows>,
    pub(crate) rows: Vec<Row>,
}

/// All rows of a section of `object`.
pub(crate) fn of_section(object: &Bytes, entry: &SectionEntry) -> Result<Section, SegmentError> {
    let cut = |range: &Range<u64>| object.slice(range.start as usize..range.end as usize);
    let index = SectionIndex::decode(entry, &cut(&entry.index))?;
    let plan = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL);
    let decode = |page: &PageRead| page.decode(&page.ranges.iter().map(cut).collect::<Vec<_>>());
    let columns: Vec<Rows> = plan.pages.iter().map(decode).collect::<Result<_, _>>()?;
    let rows = columns.iter().flat_map(|rows| written(entry.key.tenant.as_str(), rows)).collect();
    Ok(Section { columns, rows })
}

/// Converts the columns `rows` of `tenant` back into [`Row`]s, in order.
pub(crate) fn written<'a>(tenant: &str, rows: &'a Rows) -> impl Iterator<Item = Row> + 'a {
    let tenant = self::tenant(tenant);
    let id = |line: &[u8]| std::str::from_utf8(line).ok()?.strip_prefix("line ")?.split(',').next()?.parse().ok();
    rows.streams().flat_map(move |(labels, range)| {
        let stream = labels.get("app").and_then(|app| app.parse().ok()).expect("a stream of the simulation");
        range.map(move |i| Row {
            id: id(rows.lines.get(i)).expect("the simulation wrote this line"),
            tenant,
            stream,
            timestamp: rows.timestamps[i],
            arrival: rows.arrivals[i],
        })
    })
}
