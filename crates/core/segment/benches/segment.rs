//! Benchmarks of writing and reading objects. Prints MB of lines per CPU-second next to the required limits, then the
//! wall-clock time of each step. Run with `cargo bench -p skald-segment`.
#![allow(clippy::unwrap_used, reason = "test support: `clippy.toml` covers only `#[test]` and `#[cfg(test)]`")]

use std::{convert::Infallible, sync::LazyLock};

use bytes::Bytes;
use divan::{Bencher, counter::BytesCount};
use skald_effort::Random;
use skald_model::{CommitVector, Labels, LineCondition, Rows, StreamBatchBuilder, TenantId, Timestamp};
use skald_segment::*;

const STREAMS: usize = 400;
const LINE_BYTES: usize = 48 << 20;
const BATCH_ROWS: usize = 40;

fn main() {
    println!("{} MB of lines in {STREAMS} streams, folded with all filters and tables", LINE_BYTES >> 20);
    print_shares();
    print_page_sizes();
    print_codecs();
    println!("{:<28} {:>14} {:>7} {:>7}", "best of 5", "MB/CPU-second", "limit", "ratio");
    let bytes = bytes_of(&PARTS);
    let flush = |parts: Vec<Rows>| write(sort_rows(parts), WriterOptions { fields: true, ..WriterOptions::default() });
    report("sort", 500.0, bytes, || PARTS.clone(), |parts| sort_rows(parts).count());
    report("flush", 250.0, bytes, || PARTS.clone(), flush);
    report(
        "flush, lz4",
        250.0,
        bytes,
        || PARTS.clone(),
        |parts| write(sort_rows(parts), WriterOptions { codec: Codec::Lz4, ..WriterOptions::default() }),
    );
    let words = WriterOptions { text_filters: TextFilters::Words, ..WriterOptions::default() };
    report("flush with words filters", 250.0, bytes, || PARTS.clone(), |parts| write(sort_rows(parts), words));
    report("flush, 4.5 KB a stream", 225.0, bytes_of(&MANY_STREAMS), || MANY_STREAMS.clone(), flush);
    let sorted: Vec<Rows> = sort_rows(PARTS.clone()).collect();
    let fold = |text_filters| move |merge| write(Merged(merge), WriterOptions { text_filters, ..FOLD });
    let replicas = || three_replicas(&sorted);
    let bare = report("fold of three replicas, bare", 110.0, bytes, replicas, fold(TextFilters::None));
    let words = report("fold with words filters", 110.0, bytes, replicas, fold(TextFilters::Words));
    let full = report("fold with all filters", 110.0, bytes, replicas, fold(TextFilters::Full));
    for (name, with, limit) in [("words filters alone", words, 500.0), ("all filters alone", full, 250.0)] {
        let alone = 1.0 / (1.0 / with - 1.0 / bare);
        println!("{name:<28} {alone:>14.0} {limit:>7.0} {:>7.2}", alone / limit);
    }
    print_lookups(&write(sorted.iter().cloned(), FOLD));
    let mut compressor = zstd::bulk::Compressor::new(1).unwrap();
    let mut compress = |r: &Rows| compressor.compress(r.lines.buffer()).unwrap();
    report("zstd-1 alone", 500.0, bytes, || (), |()| sorted.iter().map(|r| compress(r).len()).sum::<usize>());
    let frames: Vec<_> = sorted.iter().map(|r| (compress(r), r.lines.buffer().len())).collect();
    let mut decompressor = zstd::bulk::Decompressor::new().unwrap();
    let mut decompress = |(frame, len): &(Vec<u8>, usize)| decompressor.decompress(frame, *len).unwrap().len();
    let alone = report(
        "zstd decompression alone",
        1500.0,
        bytes,
        || (),
        |()| frames.iter().map(&mut decompress).sum::<usize>(),
    );
    let object = write(sorted.iter().cloned(), WriterOptions::default());
    for (name, columns) in [
        ("decode all", Columns::ALL),
        ("decode lines", Columns { metadata: MetadataSelection::None, arrivals: false, ..Columns::ALL }),
    ] {
        let pages = plan(&object, &columns);
        let decode =
            |p: &PageRead| p.decode(&p.ranges.iter().map(|r| cut(&object, r)).collect::<Vec<_>>()).unwrap().len();
        report(name, alone * 0.8, bytes, || (), |()| pages.iter().map(decode).sum::<usize>());
    }
    divan::main();
}

/// Runs `work` five times on fresh `input` and prints the best rate. Uses the thread's CPU time, which other processes
/// disturb less than wall-clock time.
fn report<I, T>(name: &str, limit: f64, bytes: usize, input: impl Fn() -> I, work: impl FnMut(I) -> T) -> f64 {
    let best = best_of_5(bytes, input, work);
    println!("{name:<28} {best:>14.0} {limit:>7.0} {:>7.2}", best / limit);
    best
}

fn best_of_5<I, T>(bytes: usize, input: impl Fn() -> I, mut work: impl FnMut(I) -> T) -> f64 {
    let mut best = 0f64;
    for _ in 0..5 {
        let input = input();
        let start = cpu_nanos();
        std::hint::black_box(work(input));
        best = best.max(bytes as f64 * 1e3 / (cpu_nanos() - start) as f64);
    }
    best
}

/// Returns this thread's CPU time, the first number in its scheduler statistics.
fn cpu_nanos() -> u64 {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").expect("the bench runs on Linux");
    text.split_whitespace().next().unwrap().parse().unwrap()
}

fn bytes_of(parts: &[Rows]) -> usize {
    parts.iter().map(|p| p.lines.buffer().len()).sum()
}

fn three_replicas(sorted: &[Rows]) -> Merge<Batches> {
    merge((0..3).map(|_| Batches(Vec::from(sorted).into_iter())).collect())
}

/// Pushes of JSON access logs, logfmt and klog lines, most with a 128-bit identifier.
static PARTS: LazyLock<Vec<Rows>> = LazyLock::new(|| parts(STREAMS, LINE_BYTES, BATCH_ROWS));
/// Pushes with the same bytes per stream as 256 MB in 57 000 streams.
static MANY_STREAMS: LazyLock<Vec<Rows>> = LazyLock::new(|| parts(57_000 * (LINE_BYTES >> 20) / 256, LINE_BYTES, 10));

fn parts(streams: usize, bytes: usize, batch_rows: usize) -> Vec<Rows> {
    let mut random = Random::xorshift(0x9e37_79b9_7f4a_7c15);
    let labels: Vec<Labels> = (0..streams)
        .map(|i| {
            let pairs = [
                ("service_name", format!("svc-{}", i % 40)),
                ("pod", format!("svc-{}-{:08x}", i % 40, i * 7919)),
                ("cluster", "eu-1".to_owned()),
            ];
            Labels::from_pairs(pairs)
        })
        .collect();
    let (mut parts, mut total, mut now) = (Vec::new(), 0, 1_700_000_000_000_000_000i64);
    while total < bytes {
        let stream = (random.next() % streams as u64) as usize;
        let mut batch = StreamBatchBuilder::with_capacity(8192);
        for _ in 0..batch_rows {
            now += (random.next() % 400_000) as i64;
            let level = ["info", "info", "info", "warn", "error"][(random.next() % 5) as usize];
            batch.push(
                Timestamp(now),
                line(stream, level, &mut random).as_bytes(),
                [("detected_level", level.as_bytes())],
            );
        }
        total += batch.line_bytes();
        parts.push(batch.finish(&labels[stream], now as u64).unwrap().rows());
    }
    parts
}

fn line(stream: usize, level: &str, random: &mut Random) -> String {
    let id = format!("{:016x}{:016x}", random.next(), random.next());
    let (status, path, took) =
        ([200, 200, 200, 304, 404, 500][(random.next() % 6) as usize], random.next() % 200, random.next() % 3000);
    match stream % 3 {
        0 => format!(
            r#"{{"level":"{level}","method":"GET","path":"/api/v1/items/{path}","status":{status},"took_ms":{took},"trace_id":"{id}"}}"#
        ),
        1 => format!(
            "level={level} caller=handler.go:{path} msg=\"request finished\" status={status} duration={took}ms trace_id={id} component=frontend"
        ),
        _ => format!(
            "I1121 01:02:03.{took:06}   12345 controller.go:{path}] \"Reconciled object\" kind=Pod namespace=default attempt={status} uid={id}"
        ),
    }
}

fn line_bytes(parts: &[Rows]) -> BytesCount {
    BytesCount::new(bytes_of(parts))
}

fn write(rows: impl Iterator<Item = Rows>, options: WriterOptions) -> Bytes {
    let key = SectionKey {
        shard: 0,
        tenant: TenantId::new("fake").unwrap(),
        window_start: Timestamp(0),
        window_len: i64::MAX as u64,
    };
    let mut writer = ObjectWriter::new(Vec::with_capacity(32 << 20), options).unwrap();
    if options.fields && !options.histogram {
        writer.begin_draft(key, 0, CommitVector::new()).unwrap();
    } else {
        writer.begin_section(key, Level::FOLDED, 0, CommitVector::new()).unwrap();
    }
    rows.for_each(|rows| writer.push(&rows).unwrap());
    writer.finish(None).unwrap().0.into()
}

fn plan(object: &Bytes, columns: &Columns) -> Vec<PageRead> {
    let (_, index) = open(object);
    plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, columns).pages
}

fn cut(object: &Bytes, range: &std::ops::Range<u64>) -> Bytes {
    object.slice(range.start as usize..range.end as usize)
}

/// Options for folded objects.
const FOLD: WriterOptions = WriterOptions {
    page_bytes: 1 << 20,
    codec: Codec::Zstd(1),
    keep_arrivals: Arrivals::EqualTimestamps,
    text_filters: TextFilters::Full,
    histogram: true,
    fields: false,
};
/// Limit on stored bytes over raw bytes, for folded logs with 128 random bits per line.
const STORED_LIMIT: f64 = 0.21;
/// Limit on the text filters' share of the stored bytes.
const FILTERS_LIMIT: f64 = 0.06;

/// Prints the size of each column of a folded object.
fn print_shares() {
    let object = write(sort_rows(PARTS.clone()), FOLD);
    let (directory, index) = open(&object);
    let raw = directory.sections[0].raw_bytes as f64;
    let description = describe(&directory, &[index]);
    let shares = description.sections[0].1.as_ref().unwrap();
    for share in shares {
        println!("  {:<26} {:>7.3} % of raw  {}", share.column, share.stored as f64 * 100.0 / raw, share.encodings);
    }
    let filters: u64 = shares.iter().filter(|s| s.column.starts_with("text filter")).map(|s| s.stored).sum();
    let stored = object.len() as f64;
    for (name, value, limit) in
        [("stored, of raw", stored / raw, STORED_LIMIT), ("filters, of stored", filters as f64 / stored, FILTERS_LIMIT)]
    {
        println!("{name:<28} {value:>14.4} {limit:>7.3} {:>7.2}", value / limit);
    }
}

/// Prints the effects of the page size.
fn print_page_sizes() {
    println!("{:<28} {:>10} {:>10} {:>12} {:>14}", "lines in a page", "stored", "filters", "page", "absent id");
    let gigabytes = bytes_of(&PARTS) as f64 / 1e9;
    for kib in [256usize, 512, 1024, 2048, 4096] {
        let object = write(sort_rows(PARTS.clone()), WriterOptions { page_bytes: kib << 10, ..FOLD });
        let (directory, index) = open(&object);
        let description = describe(&directory, std::slice::from_ref(&index));
        let shares = description.sections[0].1.as_ref().unwrap();
        let filters: u64 = shares.iter().filter(|s| s.column.starts_with("text filter")).map(|s| s.stored).sum();
        let raw = directory.sections[0].raw_bytes as f64;
        let mut pages = plan(&object, &Columns::ALL);
        let page_kb = (object.len() as u64 - filters) as f64 / pages.len() as f64 / 1e3;
        // Ignore the last page, which is only partly full.
        pages.pop();
        let passed = look_up(&object, &index, &pages, &absent_ids(ABSENT_IDS)).passed as f64;
        println!(
            "{:<28} {:>10.4} {:>10.4} {page_kb:>9.0} KB {:>5.2} pages/GB",
            format!("{kib} KiB"),
            object.len() as f64 / raw,
            filters as f64 / raw,
            passed / ABSENT_IDS as f64 / gigabytes
        );
    }
}

/// Prints the effects of the codec. Rates are in MB of lines per CPU-second.
fn print_codecs() {
    println!("{:<28} {:>10} {:>10} {:>10}", "codec", "stored", "write", "read");
    let sorted: Vec<Rows> = sort_rows(PARTS.clone()).collect();
    let bytes = bytes_of(&PARTS);
    for codec in [Codec::None, Codec::Snappy, Codec::Lz4, Codec::Zstd(1), Codec::Zstd(3), Codec::Zstd(9)] {
        let options = WriterOptions { codec, text_filters: TextFilters::None, ..FOLD };
        let object = write(sorted.iter().cloned(), options);
        let written = best_of_5(bytes, || (), |()| write(sorted.iter().cloned(), options));
        let pages = plan(&object, &Columns::ALL);
        let decode =
            |p: &PageRead| p.decode(&p.ranges.iter().map(|r| cut(&object, r)).collect::<Vec<_>>()).unwrap().len();
        let read = best_of_5(bytes, || (), |()| pages.iter().map(decode).sum::<usize>());
        let stored = object.len() as f64 / bytes as f64;
        println!("{:<28} {stored:>10.4} {written:>10.0} {read:>10.0}", format!("{codec:?}"));
    }
}

/// Number of absent identifiers to look up, enough for a stable mean.
const ABSENT_IDS: usize = 20_000;

fn absent_ids(count: usize) -> Vec<String> {
    let mut random = Random::xorshift(0xfeed);
    (0..count).map(|_| format!("{:016x}{:016x}", random.next(), random.next())).collect()
}

/// Cost and results of looking up needles in an object's text filters.
#[derive(Default)]
struct LookedUp {
    bytes: u64,
    ranges: usize,
    passed: usize,
}

fn look_up(object: &Bytes, index: &SectionIndex, pages: &[PageRead], needles: &[String]) -> LookedUp {
    let mut found = LookedUp::default();
    for needle in needles {
        let condition = LineCondition::literal(needle.as_bytes());
        let plan = FilterPlan::new(index, &condition, pages).unwrap();
        let fetched: Vec<Bytes> = plan.ranges.iter().map(|r| cut(object, r)).collect();
        found.bytes += plan.bytes();
        found.ranges += plan.ranges.len();
        found.passed += plan.evaluate(&fetched).passes.iter().filter(|&&passes| passes).count();
    }
    found
}

/// Prints the cost of absent needles per GB of lines: bytes and ranges of filters read, and false-positive pages.
fn print_lookups(object: &Bytes) {
    let (_, index) = open(object);
    // Ignore the last page, which is only partly full.
    let mut pages = plan(object, &Columns::ALL);
    pages.pop();
    let per_gb = 1e9 / bytes_of(&PARTS) as f64;
    let words = ["OOMKilled", "deadlock", "certificate expired", "broken pipe", "NXDOMAIN"].map(str::to_owned).to_vec();
    for (name, needles) in [("absent id, per GB", absent_ids(ABSENT_IDS)), ("absent word, per GB", words)] {
        let found = look_up(object, &index, &pages, &needles);
        let each = |total: f64| total * per_gb / needles.len() as f64;
        println!(
            "{name:<28} {:.0} KB of filters (limit 1000) in {} ranges a section, {:.3} pages read by mistake",
            each(found.bytes as f64) / 1e3,
            found.ranges / needles.len(),
            each(found.passed as f64)
        );
    }
}

fn open(object: &Bytes) -> (Directory, SectionIndex) {
    let DirectoryRead::Directory(directory) = Directory::locate(object, object.len() as u64).unwrap() else {
        unreachable!("all bytes are at hand")
    };
    let entry = &directory.sections[0];
    let index = SectionIndex::decode(entry, &cut(object, &entry.index)).unwrap();
    (directory, index)
}

/// Sorts a memtable.
#[divan::bench(sample_count = 5)]
fn sort(bencher: Bencher) {
    bencher
        .counter(line_bytes(&PARTS))
        .with_inputs(|| PARTS.clone())
        .bench_values(|parts| sort_rows(parts).map(|rows| rows.len()).sum::<usize>());
}

/// Sorts and encodes a memtable.
#[divan::bench(sample_count = 5, args = [Codec::Zstd(1), Codec::Lz4, Codec::Snappy, Codec::None])]
fn flush_limit_250(bencher: Bencher, codec: Codec) {
    let options = WriterOptions { codec, ..WriterOptions::default() };
    bencher
        .counter(line_bytes(&PARTS))
        .with_inputs(|| PARTS.clone())
        .bench_values(|parts| write(sort_rows(parts), options));
}

/// Sorts and encodes the same number of bytes in thousands of streams.
#[divan::bench(sample_count = 5)]
fn flush_many_streams_limit_225(bencher: Bencher) {
    let options = WriterOptions::default();
    bencher
        .counter(line_bytes(&MANY_STREAMS))
        .with_inputs(|| MANY_STREAMS.clone())
        .bench_values(|parts| write(sort_rows(parts), options));
}

/// Decodes all rows of an object.
#[divan::bench(sample_count = 5, args = [Codec::Zstd(1), Codec::Lz4, Codec::Snappy])]
fn decode(bencher: Bencher, codec: Codec) {
    let object = write(sort_rows(PARTS.clone()), WriterOptions { codec, ..WriterOptions::default() });
    let pages = plan(&object, &Columns::ALL);
    let fetched: Vec<Vec<Bytes>> = pages.iter().map(|p| p.ranges.iter().map(|r| cut(&object, r)).collect()).collect();
    bencher
        .counter(line_bytes(&PARTS))
        .bench(|| pages.iter().zip(&fetched).map(|(p, f)| p.decode(f).unwrap().len()).sum::<usize>());
}

/// Decompresses the same lines with zstd alone, as the baseline for `decode`.
#[divan::bench(sample_count = 5)]
fn codec_alone(bencher: Bencher) {
    let sorted: Vec<Rows> = sort_rows(PARTS.clone()).collect();
    let mut compressor = zstd::bulk::Compressor::new(1).unwrap();
    let frames: Vec<(Vec<u8>, usize)> =
        sorted.iter().map(|r| (compressor.compress(r.lines.buffer()).unwrap(), r.lines.buffer().len())).collect();
    let mut decompressor = zstd::bulk::Decompressor::new().unwrap();
    bencher.counter(line_bytes(&PARTS)).bench_local(|| {
        frames.iter().map(|(frame, len)| decompressor.decompress(frame, *len).unwrap().len()).sum::<usize>()
    });
}

/// A source of in-memory batches.
struct Batches(std::vec::IntoIter<Rows>);

impl RowSource for Batches {
    type Error = Infallible;

    fn next(&mut self) -> Result<Option<Rows>, Infallible> {
        Ok(self.0.next())
    }
}

/// A merge as an iterator.
struct Merged(Merge<Batches>);

impl Iterator for Merged {
    type Item = Rows;

    fn next(&mut self) -> Option<Rows> {
        let Ok(rows) = self.0.next();
        rows
    }
}

/// Folds three replicas into one segment. Counts MB of output lines.
#[divan::bench(sample_count = 5)]
fn fold_three_replicas_limit_110(bencher: Bencher) {
    let sorted: Vec<Rows> = sort_rows(PARTS.clone()).collect();
    let replicas = || three_replicas(&sorted);
    bencher.counter(line_bytes(&PARTS)).with_inputs(replicas).bench_values(|merge| write(Merged(merge), FOLD));
}

/// Merges three replicas without writing.
#[divan::bench(sample_count = 5)]
fn merge_three_replicas(bencher: Bencher) {
    let sorted: Vec<Rows> = sort_rows(PARTS.clone()).collect();
    let replicas = || three_replicas(&sorted);
    bencher
        .counter(line_bytes(&PARTS))
        .with_inputs(replicas)
        .bench_values(|merge| Merged(merge).map(|rows| rows.len()).sum::<usize>());
}

/// Merges three sources that have the same streams at different times.
#[divan::bench(sample_count = 5)]
fn merge_disjoint_sources(bencher: Bencher) {
    let thirds: Vec<Vec<Rows>> =
        PARTS.chunks(PARTS.len().div_ceil(3)).map(|parts| sort_rows(parts.to_vec()).collect()).collect();
    let sources = || merge(thirds.iter().map(|rows| Batches(rows.clone().into_iter())).collect());
    bencher
        .counter(line_bytes(&PARTS))
        .with_inputs(sources)
        .bench_values(|merge| Merged(merge).map(|rows| rows.len()).sum::<usize>());
}
