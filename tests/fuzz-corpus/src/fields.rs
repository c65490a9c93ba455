//! Checks that lines stored as field columns and as text give the same lines and query results.

use bytes::Bytes;
use skald_logql::LineConditions;
use skald_logql_engine::{FieldQuery, MetricEvaluator, MetricParams};
use skald_model::{CommitVector, Labels, Rows, RowsBuilder, TenantId, Timestamp};
use skald_segment::{
    Columns, Directory, DirectoryRead, Grouped, Groups, Level, ObjectWriter, PageRead, PageReader, Precision,
    SectionIndex, SectionKey, WriterOptions, plan_read,
};

/// Maximum number of input lines. More would slow runs down without finding more bugs.
const LINES_MAX: usize = 400;
/// Repetitions of each line, because rare line shapes are not stored as columns.
const COPIES: usize = 8;

/// Writes the lines of the input to a folded object, reads them back, and queries them.
pub fn fields(data: &[u8]) {
    let rows = rows_of(data);
    check(&rows, &write(&rows, WriterOptions { fields: true, ..WriterOptions::default() }));
}

/// Returns several copies of the lines of `data`.
pub(crate) fn rows_of(data: &[u8]) -> Rows {
    let lines: Vec<&[u8]> = data.split(|&byte| byte == b'\n').take(LINES_MAX).collect();
    let labels = Labels::from_pairs([("service_name", "api")]);
    let mut builder = RowsBuilder::new();
    for (at, line) in (0..).zip(lines.iter().cycle().take(lines.len() * COPIES)) {
        builder.push(&labels, Timestamp(1_700_000_000_000_000_000 + at * 1_000_000_007), 0, line, []);
    }
    builder.finish()
}

/// Returns a folded object with `rows`.
pub(crate) fn write(rows: &Rows, options: WriterOptions) -> Bytes {
    let mut writer = ObjectWriter::new(Vec::new(), options).expect("writing to memory cannot fail");
    let tenant = TenantId::new("t").expect("a valid tenant id");
    let key = SectionKey { shard: 0, tenant, window_start: Timestamp::MIN, window_len: u64::MAX };
    writer.begin_section(key, Level::FOLDED, 1, CommitVector::new()).expect("writing to memory cannot fail");
    writer.push(rows).expect("rows are in order");
    writer.finish(None).expect("writing to memory cannot fail").0.into()
}

fn check(rows: &Rows, object: &Bytes) {
    let Ok(DirectoryRead::Directory(directory)) = Directory::locate(object, object.len() as u64) else {
        panic!("the whole object is at hand");
    };
    let cut = |range: &std::ops::Range<u64>| object.slice(range.start as usize..range.end as usize);
    let entry = &directory.sections[0];
    let index = SectionIndex::decode(entry, &cut(&entry.index)).expect("the index was just written");
    let mut read = Vec::new();
    for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages {
        let fetched: Vec<Bytes> = page.ranges.iter().map(cut).collect();
        let rows = page.decode(&fetched).expect("the page was just written");
        for query in QUERIES {
            let mut by_line = evaluator(query);
            by_line.push(0, &rows).expect("errors are filtered");
            let by_group = grouped(query, &page, object);
            assert_eq!(by_group.is_some(), page.has_columns(), "{query}");
            if let Some(by_group) = by_group {
                assert_eq!(format!("{:?}", by_group.finish()), format!("{:?}", by_line.finish()), "{query}");
            }
        }
        read.extend(rows.lines.iter().map(<[u8]>::to_vec));
    }
    assert!(read.iter().eq(rows.lines.iter()), "other lines came back");
}

/// Queries that search, compare, sample and measure columns.
pub(crate) const QUERIES: [&str; 8] = [
    r#"sum by (status, a_b) (count_over_time({a="b"} | json | __error__="" [1h]))"#,
    r#"max_over_time({a="b"} | logfmt | unwrap duration(took) | __error__="" [1h]) without (id)"#,
    r#"sum(bytes_over_time({a="b"} |= "0" != "l=w" [1h]))"#,
    r#"sum by (c) (count_over_time({a="b"} | pattern "<_> <b> <c> <_>" | b=~"2.*" [1h]))"#,
    r#"sum by (level) (count_over_time({a="b"} |> "<_>=<_>1<_>" | json | logfmt | drop __error__ [1h]))"#,
    r#"sum by (status, level, a_b) (count_over_time({a="b"} | fields | drop __error__ [1h]))"#,
    r#"sum(count_over_time({a="b"} | search "status:>=400 OR level:warn OR -started" [1h]))"#,
    r#"sum by (level) (count_over_time({a="b"} | decolorize | logfmt | drop __error__ [1h]))"#,
];

pub(crate) fn evaluator(query: &str) -> MetricEvaluator {
    let end = Timestamp(1_700_003_500_000_000_000);
    let params = MetricParams { start: end, end, step_ns: 0, max_series: usize::MAX };
    MetricEvaluator::new(&skald_logql::parse(query).expect("a valid query"), params).expect("a valid query")
}

/// Returns an evaluator fed with the groups of a page, or `None` if the page is stored as text or is corrupt.
pub(crate) fn grouped(query: &str, page: &PageRead, object: &Bytes) -> Option<MetricEvaluator> {
    let (mut evaluator, mut page) = (evaluator(query), PageReader::new(page.clone()));
    let need = &evaluator.needs()[0];
    let reader = FieldQuery::new(need.fields.clone().expect("the query reads fields")).expect("a valid query");
    let condition = LineConditions::of(&need.selector).given(&|_| false);
    // Only the chunks that the page asks for are at hand.
    let part = |range: &std::ops::Range<u64>| {
        object.slice_ref(object.get(range.start as usize..range.end as usize).unwrap_or_default())
    };
    let mut question = Groups { condition: &condition, readers: &mut [reader], precision: Precision::Exact };
    let Grouped::Groups(found) = page.ask_with(&mut question, part).ok()? else { return None };
    evaluator.push_groups(0, &found.groups[0]).ok()?;
    Some(evaluator)
}

/// Lines that are stored as columns, and some near misses.
pub(crate) const SEEDS: [&str; 5] = [
    "{\"status\":200,\"path\":\"/a\"}\n{\"status\":404,\"path\":\"\"}\n{\"status\":5e2,\"path\":\"\\\"x\\u00e9\"}\n{\"status\":1",
    "level=info took=12ms id=0123456789abcdef\nlevel=warn took=7ms id=fedcba9876543210\nlevel= took=\"\" x",
    "{\"t\":\"2023-11-14T22:13:20.123Z\",\"a\":{\"b\":[1,null,true]}}\n{\"t\":\"2024-02-30T22:13:20.123Z\",\"a\":{\"b\":[2,null,false]}}",
    "I1114 22:13:20.123456 7 main.go:12] \"Started\" ip=\"10.0.0.7\"\nI1114 22:13:21.123456 7 main.go:13] \"Started\" ip=\"10.0.0.256\"",
    "1700000000 0.50 7f3a9c21-77de-4b1e-a0c9-1f2e3d4c5b6a\n1700000001 0.05 7f3a9c21-77de-4b1e-a0c9-1f2e3d4c5b6b\n\n",
];
