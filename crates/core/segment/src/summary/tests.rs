use skald_model::{CommitVector, Labels, RowsBuilder, TenantId};

use super::*;
use crate::{Level, ObjectWriter, SectionIndex, SectionKey, WriterOptions};

const MINUTE: i64 = Histogram::INTERVAL_NS;

/// A summary of four sections, with the streams table of segment format 1.
const FORMAT_1: &[u8] = include_bytes!("../../tests/samples/summary-v1.sum");

/// Service, pod, timestamp and level of a line of four bytes.
type Line = (&'static str, &'static str, i64, &'static [u8]);

const FIRST: &[Line] = &[("api", "1", MINUTE, b"info"), ("api", "1", 60 * MINUTE + 1, b""), ("web", "1", 5, b"warn")];
const SECOND: &[Line] = &[("api", "1", 60 * MINUTE, b"info"), ("api", "2", 7, b"warn"), ("api", "2", 9, b"info")];

fn add(builder: &mut SummaryWriter, object: &str, lines: &[Line], histogram: bool) {
    let mut rows = RowsBuilder::new();
    for &(service, pod, time, level) in lines {
        let labels = Labels::from_pairs([("service_name", service), ("pod", pod)]);
        rows.push(&labels, Timestamp(time), 0, b"line", [(Histogram::LEVEL_KEY, level)]);
    }
    let rows = rows.finish();
    let tenant = TenantId::new("t").unwrap();
    let key = SectionKey { shard: 0, tenant, window_start: Timestamp(0), window_len: 120 * MINUTE as u64 };
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions { histogram, ..WriterOptions::default() }).unwrap();
    writer.begin_section(key, Level::FOLDED, 1, CommitVector::new()).unwrap();
    writer.push(&rows).unwrap();
    let (bytes, directory) = writer.finish(None).unwrap();
    let entry = &directory.sections[0];
    let region = Bytes::from(bytes).slice(entry.index.start as usize..entry.index.end as usize);
    if !builder.add_section(SectionSpan::of(object, entry), &SectionIndex::decode(entry, &region).unwrap()) {
        builder.add_rows(&rows);
    }
}

fn finish(builder: SummaryWriter) -> Summary {
    Summary::decode(&builder.finish().unwrap().into()).unwrap()
}

/// Each cell as `group minute level rows bytes`.
fn cells(summary: &Summary, resolution: Resolution) -> Vec<String> {
    let histogram = summary.histogram(resolution).unwrap().unwrap();
    let mut cells = Vec::new();
    for group in 0..histogram.groups() {
        for cell in histogram.cells(group) {
            let level = &histogram.levels()[usize::from(cell.level)];
            cells.push(format!("{group} {} {level} {} {}", cell.until.0 / MINUTE, cell.rows, cell.line_bytes));
        }
    }
    cells
}

#[test]
fn histograms_rows_and_earlier_summaries_add_up_alike() {
    let inexact = TimeSet::union([(Timestamp(3), Timestamp(8))]);
    let cases = [(true, false), (true, true), (false, false), (false, true)];
    for (histogram, resumes) in cases {
        let mut builder = SummaryWriter::default();
        add(&mut builder, "a", FIRST, histogram);
        builder.add_inexact(&inexact);
        if resumes {
            builder = SummaryWriter::resume(&finish(builder)).unwrap();
        }
        add(&mut builder, "b", SECOND, histogram);
        let summary = finish(builder);
        let streams: Vec<_> = summary.streams().iter().map(|s| (s.rows, s.raw_bytes, s.tmin.0, s.tmax.0)).collect();
        assert_eq!(streams, [(3, 20, MINUTE, 60 * MINUTE + 1), (2, 16, 7, 9), (1, 8, 5, 5)]);
        let hours = ["0 60 info 2 8", "0 120  1 4", "1 60 info 1 4", "1 60 warn 1 4", "2 60 warn 1 4"];
        assert_eq!(cells(&summary, Resolution::StreamHours), hours);
        let minutes = ["0 1 info 2 8", "0 1 warn 1 4", "0 60 info 1 4", "0 61  1 4", "1 1 warn 1 4"];
        assert_eq!(cells(&summary, Resolution::ServiceMinutes), minutes);
        assert_eq!((summary.sections().len(), summary.inexact()), (2, &inexact));
    }
}

#[test]
fn a_level_that_cannot_be_stored_makes_the_counts_inexact() {
    let mut builder = SummaryWriter::default();
    add(&mut builder, "a", &[("api", "1", 5, b"\xff")], true);
    assert!(finish(builder).inexact().contains((Timestamp(5), Timestamp(6))));
}

#[test]
fn a_summary_of_format_1_is_continued() {
    let mut builder = SummaryWriter::resume(&Summary::decode(&Bytes::from_static(FORMAT_1)).unwrap()).unwrap();
    add(&mut builder, "a", FIRST, true);
    let summary = finish(builder);
    assert_eq!(summary.sections().len(), 4 + 1);
    assert_eq!(Vec::from_iter(summary.streams().iter().map(|stream| stream.rows)), [8, 2, 4, 1]);
}

#[test]
fn every_changed_or_missing_byte_is_noticed() {
    let mut builder = SummaryWriter::default();
    add(&mut builder, "a", FIRST, true);
    [builder.finish().unwrap(), FORMAT_1.to_vec()].into_iter().for_each(check_damage);
}

fn check_damage(bytes: Vec<u8>) {
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 1;
        for damaged in [changed, bytes[..at].to_vec()] {
            assert!(Summary::decode(&damaged.into()).and_then(|found| SummaryWriter::resume(&found)).is_err(), "{at}");
        }
    }
}
