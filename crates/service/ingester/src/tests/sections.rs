//! Tests of memory sections: when they are encoded and dropped, and that each row is in a section or sent, never both.

use std::{assert_matches, ops::Range};

use futures::StreamExt;
use skald_catalog::WINDOW_NS;
use skald_memory::Part;
use skald_model::TenantId;
use skald_segment::SectionEntry;

use super::*;

/// Pushes about `kilobytes` of lines in two streams, from the timestamp `first` on.
pub(super) async fn push_lines(ingester: &Ingester, first: i64, kilobytes: i64) -> Vec<Row> {
    let padding = "x".repeat(1000);
    let mut pushed = Vec::new();
    let mut batches = Vec::new();
    for app in ["a", "b"] {
        let times = first..first + kilobytes / 2;
        let lines: Vec<_> = times.map(|time| (time, format!("app={app} n={time} text={padding}"))).collect();
        batches.push(batch(app, first as u64, &lines));
        pushed.extend(lines.into_iter().map(|(time, line)| (app.to_owned(), time, line)));
    }
    ingester.push(push_of(first as u64, batches)).await.unwrap();
    pushed
}

pub(super) fn with_sections() -> pb::QueryRows {
    pb::QueryRows { sections: true, ..all() }
}

/// Lets time pass, well within the age of a memtable, until the ingester has a memory section.
pub(super) async fn pause_until_encoded(world: &World, ingester: &Ingester) {
    let shared = ingester.shared();
    // The ingester must see the rows before the pause begins.
    shared.sections.next_object(&shared.tables.active(), &TenantId::new("t").unwrap());
    world.now_ns.fetch_add(3_000_000_000, Relaxed);
    while shared.sections.bytes() == 0 {
        tokio::time::sleep(shared.settings.tick).await;
    }
}

struct Answer {
    sections: Vec<pb::MemorySection>,
    sent: Vec<Row>,
}

async fn ask(ingester: &Ingester, request: pb::QueryRows) -> Answer {
    let parts: Vec<pb::QueryRowsPart> = ingester.query(request).await.unwrap().try_collect().await.unwrap();
    let sent = parts[1..].iter().flat_map(|part| flatten(&Rows::decode(&part.rows).unwrap())).collect();
    Answer { sections: parts[0].sections.clone(), sent }
}

async fn ask_until(ingester: &Ingester, is_done: impl Fn(&Answer) -> bool) -> Answer {
    loop {
        let answer = ask(ingester, with_sections()).await;
        if is_done(&answer) {
            return answer;
        }
        tokio::task::yield_now().await;
    }
}

async fn read(ingester: &Ingester, object: &str, ranges: &[Range<u64>]) -> Result<Vec<Bytes>, RpcError> {
    let ranges = ranges.iter().map(|range| pb::ByteRange { start: range.start, end: range.end }).collect();
    Ok(ingester.read_section(pb::SectionRanges { object: object.to_owned(), ranges }).await?.ranges)
}

/// The sorted rows of an answer and its sections.
async fn rows_of(ingester: &Ingester, answer: &Answer) -> Result<Vec<Row>, RpcError> {
    let mut rows = answer.sent.clone();
    for section in &answer.sections {
        let entry = SectionEntry::decode(&section.entry).unwrap();
        let region = read(ingester, &section.object, std::slice::from_ref(&entry.index)).await?;
        let index = SectionIndex::decode(&entry, &region[0]).unwrap();
        for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages {
            rows.extend(flatten(&page.decode(&read(ingester, &section.object, &page.ranges).await?).unwrap()));
        }
    }
    rows.sort();
    Ok(rows)
}

#[tokio::test]
async fn queries_turn_rows_into_sections_and_small_sections_into_one() {
    let world = World::new(1);
    let ingester = world.start().await;
    let mut pushed = Vec::new();
    for round in 1..=3 {
        pushed.extend(push_lines(&ingester, round * 1000, 200).await);
        pushed.sort();
        let before = ask(&ingester, with_sections()).await;
        let after = ask_until(&ingester, |answer| answer.sent.is_empty() && answer.sections.len() == 1).await;
        assert_eq!(before.sent.len(), 200, "only the recent rows are sent");
        assert!(rows_of(&ingester, &before).await.unwrap() == pushed, "a replaced section stays readable");
        assert!(rows_of(&ingester, &after).await.unwrap() == pushed);
        let of_old_querier = ask(&ingester, all()).await;
        assert!(of_old_querier.sections.is_empty() && of_old_querier.sent == pushed);
    }
}

/// These queries take so little CPU time that they would never pay for a section.
#[tokio::test]
async fn refreshes_from_other_processes_soon_get_a_section_in_place_of_the_rows() {
    let latest = pb::QueryRows { limit: 1000, backward: true, ..with_sections() };
    let search = pb::QueryRows { query: r#"{} |= "text""#.to_owned(), ..with_sections() };
    // (query, kilobytes, refreshes until the section is due)
    for (request, kilobytes, refreshes) in [(&latest, 400, 1), (&search, 400, 1), (&latest, 60, 5)] {
        let world = World::new(1);
        let ingester = world.start().await;
        let mut pushed = push_lines(&ingester, 1, kilobytes).await;
        pushed.sort();
        let shared = ingester.shared();
        let tenant = TenantId::new("t").unwrap();
        let is_due =
            || shared.sections.next_object(&shared.tables.active(), &tenant).is_some() || shared.sections.bytes() > 0;
        for compress in [false, true] {
            assert!(!is_due(), "{request:?}: rows that stay in the process cost nothing");
            for _ in 0..refreshes {
                ingester.query(pb::QueryRows { compress, ..request.clone() }).await.unwrap().count().await;
            }
        }
        assert!(is_due(), "{request:?}");
        let answer = ask_until(&ingester, |answer| answer.sent.is_empty()).await;
        assert!(rows_of(&ingester, &answer).await.unwrap() == pushed, "{request:?}");
    }
}

#[tokio::test]
async fn only_the_sections_of_the_tenant_and_the_range_are_offered() {
    let world = World::new(1);
    let ingester = world.start().await;
    push_lines(&ingester, WINDOW_NS - 30, 200).await;
    ask_until(&ingester, |answer| answer.sent.is_empty()).await;
    for (tenant, from, to, rows) in
        [("t", 0, i64::MAX, 200), ("t", 0, WINDOW_NS, 60), ("t", WINDOW_NS, i64::MAX, 140), ("u", 0, i64::MAX, 0)]
    {
        let selection = Some(pb::Selection { tenant: tenant.into(), ..selection("{}", from, to) });
        let answer = ask(&ingester, pb::QueryRows { selection, ..with_sections() }).await;
        assert_eq!(rows_of(&ingester, &answer).await.unwrap().len(), rows, "{tenant} {from}..{to}");
    }
}

#[tokio::test]
async fn a_flushed_section_is_readable_until_its_lease_ends() {
    let world = World::new(1);
    let ingester = world.start().await;
    let pushed = push_lines(&ingester, 1, 200).await;
    let answer = ask_until(&ingester, |answer| answer.sent.is_empty()).await;
    ingester.flush().await;
    assert!(world.bucket_rows().await == pushed && rows_of(&ingester, &answer).await.unwrap() == pushed);
    for (start, end) in [(0, 1 << 20), (0, u64::MAX), (9, 8), (u64::MAX, 0)] {
        assert!(read(&ingester, &answer.sections[0].object, &[0..1, start..end]).await.is_err(), "{start}..{end}");
    }
    world.now_ns.fetch_add(11_000_000_000, Relaxed);
    while world.process.reserved(Part::Rows) > 0 {
        tokio::time::sleep(ingester.shared().settings.tick).await;
    }
    assert_matches!(rows_of(&ingester, &answer).await, Err(RpcError::Unavailable(_)));
}

#[tokio::test]
async fn sections_give_their_memory_to_pushes() {
    let world = World { process: Memory::new(256 << 20), ..World::new(1) };
    let ingester = world.start().await;
    let mut pushed = push_lines(&ingester, 1, 200).await;
    ask_until(&ingester, |answer| answer.sent.is_empty()).await;
    let mut others = Vec::new();
    while let Some(share) = Some(world.process.share(Part::Rows)).filter(|share| share.hold_if_free(1)) {
        others.push(share);
    }
    pushed.extend(push_lines(&ingester, 1000, 2).await);
    pushed.sort();
    let answer = ask(&ingester, with_sections()).await;
    assert!(answer.sections.is_empty() && answer.sent == pushed);
}

#[tokio::test]
async fn a_flush_file_is_offered_while_the_bucket_is_down() {
    let world = World::new(1);
    let ingester = world.start().await;
    let pushed = push_lines(&ingester, 1, 200).await;
    world.store.reject_next(u64::MAX);
    ingester.freeze().await;
    let tables = &ingester.shared().tables;
    tables.wait_until(|tables| matches!(tables.frozen()[0].backing(), Backing::File(_))).await;
    let answer = ask(&ingester, with_sections()).await;
    assert_eq!(answer.sections[0].flush_id[..], tables.frozen()[0].entry().unwrap().flush_id.to_le_bytes());
    assert!(answer.sent.is_empty() && rows_of(&ingester, &answer).await.unwrap() == pushed);
}

#[tokio::test]
async fn skipping_batches_and_stages_loses_no_matching_row() {
    let world = World::new(1);
    let ingester = world.start().await;
    for first in [10, 20, 30] {
        push_lines(&ingester, first, 4).await;
    }
    let cases = [
        (r#"|= "n=11""#, 2),
        (r#"|= "n=11" or "n=30" |= "app=b""#, 2),
        (r#"!= "n=1""#, 8),
        (r#"|~ "(?i)N=2""#, 4),
        (r#"|= "absent""#, 0),
        (r#"| logfmt | n="31" | drop n"#, 2),
        (r#"| line_format "new" |= "new" | json"#, 12),
        ("| json", 12),
    ];
    for (stages, rows) in cases {
        let request = pb::QueryRows { query: format!("{{}} {stages}"), ..with_sections() };
        assert_eq!(ask(&ingester, request).await.sent.len(), rows, "{stages}");
    }
}
