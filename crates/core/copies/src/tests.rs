//! The search in both directions, over real sections.

mod collisions;
mod variants;

use std::sync::Arc;

use bytes::Bytes;
use skald_limits::Limits;
use skald_model::{CommitVector, Labels, Rows, RowsBuilder, TenantId, Timestamp};
use skald_segment::{Level, ObjectWriter, SectionEntry, SectionIndex, SectionKey, WriterOptions, sort_rows};

use crate::{Identity, Origin, Search};

/// Arrival numbers as a distributor and an import assign them.
const PUSHED: u64 = 1 << 60;
const IMPORTED: u64 = 1;

/// Parses rows written as `labels timestamp line metadata`. Pairs are `name=value`, joined by commas, or `-` for none.
fn rows(texts: &[impl AsRef<str>], arrival: u64) -> Vec<Rows> {
    fn pairs(text: &str) -> impl Iterator<Item = (&str, &str)> {
        text.split(',').filter_map(|pair| pair.split_once('='))
    }
    let mut rows = RowsBuilder::new();
    for text in texts {
        let [labels, time, line, metadata] = text.as_ref().split(' ').collect::<Vec<_>>()[..] else { panic!() };
        let (labels, time) = (Labels::from_pairs(pairs(labels)), Timestamp(time.parse().unwrap()));
        rows.push(&labels, time, arrival, line.as_bytes(), pairs(metadata).map(|(n, v)| (n, v.as_bytes())));
    }
    sort_rows(vec![rows.finish()]).collect()
}

struct Stored {
    object: Bytes,
    entry: SectionEntry,
    index: SectionIndex,
}

fn store(rows: &[Rows]) -> Stored {
    let key =
        SectionKey { shard: 0, tenant: TenantId::new("t").unwrap(), window_start: Timestamp(0), window_len: 9999 };
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions { page_bytes: 8, ..Default::default() }).unwrap();
    writer.begin_section(key, Level::FOLDED, 1, CommitVector::new()).unwrap();
    rows.iter().for_each(|rows| writer.push(rows).unwrap());
    let (object, mut directory) = writer.finish(None).unwrap();
    let (object, entry) = (Bytes::from(object), directory.sections.remove(0));
    let index = SectionIndex::decode(&entry, &object.slice(entry.index.start as usize..entry.index.end as usize));
    Stored { object, entry, index: index.unwrap() }
}

/// Returns the timestamps of the rows without a copy, and the number of pages whose lines were read.
fn search(origin: &Origin, rows: Vec<Rows>, stored: &Stored) -> (Vec<i64>, usize) {
    let (before, whole_pages) = (rows.iter().map(Rows::len).sum::<usize>(), std::cell::Cell::new(0));
    let mut search = Search::new(origin, rows);
    if search.may_be_in(&stored.entry) {
        search = search.open(&stored.index);
        while let Some(ranges) = search.ranges() {
            let fetched: Vec<_> =
                ranges.iter().map(|r| stored.object.slice(r.start as usize..r.end as usize)).collect();
            let count = |rows: &Rows| whole_pages.update(|pages| pages + usize::from(!rows.lines.buffer().is_empty()));
            search = search.read(&fetched, |page, bytes| page.decode(bytes).inspect(count)).unwrap();
        }
    }
    let (left, copies) = search.finish();
    let left: Vec<i64> = left.into_iter().flat_map(|rows| rows.timestamps).collect();
    assert_eq!(left.len() + copies as usize, before);
    (left, whole_pages.get())
}

/// Checks cases of (imported row, pushed row, whether they are one line), whichever is stored first.
fn check(identity: &Identity, cases: &[(&str, &str, bool)]) {
    for &(from_loki, from_agent, is_copy) in cases {
        let (imported, pushed) = (rows(&[from_loki], IMPORTED), rows(&[from_agent], PUSHED));
        let (of_imported, of_pushed) = (store(&imported), store(&pushed));
        let late_push = search(&Origin::Pushed(identity.clone()), pushed, &of_imported).0.is_empty();
        let late_import = search(&Origin::Imported(identity.clone()), imported, &of_pushed).0.is_empty();
        assert_eq!((late_push, late_import), (is_copy, is_copy), "{from_loki} | {from_agent}");
        let times = identity.shared_times(of_pushed.index.streams().iter(), of_imported.index.streams().iter());
        assert!(!is_copy || times.ranges() == [(Timestamp(5), Timestamp(6))], "{from_loki} | {from_agent}");
    }
}

#[test]
fn additions_of_the_servers_are_ignored() {
    check(
        &Identity::default(),
        &[
            ("app=a 5 x detected_level=unknown", "app=a 5 x detected_level=info", true),
            ("app=a 5 x -", "app=a 5 x detected_level=info", true),
            ("app=a,__stream_shard__=3 5 x -", "app=a 5 x -", true),
            ("app=a,__time_shard__=0_9 5 x -", "app=a,__stream_shard__=1 5 x -", true),
            ("app=a 5 x -", "app=a,service_name=a 5 x -", true),
            ("service_name=a 5 x trace.id=1", "service_name=a 5 x trace_id=1", true),
            ("app=a,service_name=a 5 x -", "app=a 5 x -", false),
            ("app=a,service_name=b 5 x -", "app=a,service_name=a 5 x -", false),
            ("app=a 5 x -", "app=a,pod=1 5 x -", false),
            ("app=a 5 x -", "app=a 6 x -", false),
            ("app=a 5 x -", "app=a 5 y -", false),
            ("app=a 5 x trace_id=1", "app=a 5 x trace_id=2", false),
        ],
    );
}

#[test]
fn demoted_labels_are_restored() {
    check(
        &Identity::default(),
        &[
            ("app=a,pod=1 5 x -", "app=a,pod=__demoted__ 5 x pod=1", true),
            ("ip=2,pod=1 5 x n=3", "ip=__demoted__,pod=__demoted__,service_name=s 5 x ip=2,n=3,pod=1", true),
            ("app=a,pod=1 5 x pod=2", "app=a,pod=__demoted__ 5 x pod=1,pod_extracted=2", true),
            ("app=a,pod=__demoted__ 5 x -", "app=a,pod=__demoted__ 5 x pod=__demoted__", true),
            ("app=a,pod=1 5 x -", "app=a,pod=__demoted__ 5 x pod=2", false),
            ("app=a,pod=1 5 x -", "app=b,pod=__demoted__ 5 x pod=1", false),
            ("app=a 5 x pod=1", "app=a,pod=__demoted__ 5 x pod=1", false),
        ],
    );
}

#[test]
fn ingestion_rules_are_applied_to_the_imported_row() {
    let rules = r#"
        - {name: a, action: rename, from: ns, to: namespace}
        - {name: b, action: replace, regex: 'secret\d', replacement: '*'}
        - {name: c, action: replace, fields: [pin], selector: '{namespace="bank"} |= "login"'}
        - {name: d, action: relabel, relabel_configs: [{action: labeldrop, regex: '.*_hash'}]}
        - {name: e, action: rename, from: tool, to: app}
    "#;
    let limits = Limits { ingestion_rules: yaml_serde::from_str(rules).unwrap(), ..Limits::default() };
    check(
        &Identity::new(&Arc::new(limits)),
        &[
            ("app=a,service_name=a 5 x-secret1 n=secret2", "app=a,service_name=a 5 x-* n=*", true),
            ("app=a,service_name=a 5 x-secret1 -", "app=a,service_name=a 5 x-secret1 -", true),
            ("app=a,ns=n 5 x ns=m", "app=a,namespace=n,service_name=a 5 x namespace=m", true),
            ("app=a,ns=bank 5 login pin=1", "app=a,namespace=bank 5 login pin=<redacted>", true),
            ("app=a,pod_hash=1,service_name=a 5 x -", "app=a,service_name=a 5 x -", true),
            ("app=a,pod_hash=1,pod=2 5 x -", "app=a,pod=__demoted__,service_name=a 5 x pod=2", true),
            ("tool=a,service_name=unknown_service 5 x -", "app=a,service_name=a 5 x -", true),
            ("app=secret1,service_name=secret1 5 x -", "app=*,service_name=* 5 x -", true),
            ("app=a,ns=bank 5 logout pin=1", "app=a,namespace=bank 5 logout pin=<redacted>", false),
            ("app=a,ns=shop 5 login pin=1", "app=a,namespace=shop 5 login pin=<redacted>", false),
            ("app=a,ns=n,service_name=own 5 x -", "app=a,namespace=n,service_name=a 5 x -", false),
            ("app=a 5 x-secret1 -", "app=a 5 y-* -", false),
        ],
    );
}

#[test]
fn a_level_that_a_rule_sets_decides_which_later_rules_change_the_imported_row() {
    let rules = r#"
        - {name: a, action: set_level, field: status, mapping: {5xx: error, 2xx: debug}}
        - {name: b, action: replace, fields: [body], replacement: '*', selector: '{} | detected_level="debug"'}
    "#;
    let identity = |count: usize| {
        let ingestion_rules = yaml_serde::from_str::<Vec<_>>(rules).unwrap()[..count].to_vec();
        Identity::new(&Arc::new(Limits { ingestion_rules, ..Limits::default() }))
    };
    assert!(!identity(1).may_rename_services(), "levels alone need no replay");
    check(&identity(1), &[("app=a 5 status=500 detected_level=info", "app=a 5 status=500 detected_level=error", true)]);
    check(
        &identity(2),
        &[
            ("app=a 5 status=200 body=x,detected_level=info", "app=a 5 status=200 body=*,detected_level=debug", true),
            ("app=a 5 status=302 body=x,detected_level=debug", "app=a 5 status=302 body=*,detected_level=debug", true),
            ("app=a 5 status=500 body=x,detected_level=debug", "app=a 5 status=500 body=*,detected_level=error", false),
            ("detected_level=info 5 status=200 body=x", "detected_level=info 5 status=200 body=*", false),
        ],
    );
}

#[test]
fn rows_of_one_origin_must_be_equal() {
    let texts = ["app=a 1 x detected_level=info", "app=a 2 x -", "app=a,__stream_shard__=1 3 x -"];
    let stored = ["app=a 1 x detected_level=warn", "app=a 2 x -", "app=a 3 x -"];
    for (origin, arrival, left) in [
        (Origin::Any, PUSHED, vec![1]),
        (Origin::Any, IMPORTED, vec![1, 3]),
        (Origin::Imported(Identity::default()), IMPORTED, vec![1, 3]),
        (Origin::Pushed(Identity::default()), PUSHED, vec![1, 2, 3]),
        (Origin::Pushed(Identity::default()), IMPORTED, vec![1, 2, 3]),
    ] {
        let mut found = search(&origin, rows(&texts, arrival), &store(&rows(&stored, arrival))).0;
        found.sort_unstable();
        assert_eq!(found, left, "{origin:?} {arrival}");
    }
}

#[test]
fn only_pages_with_a_colliding_timestamp_are_read_whole() {
    // Each of these rows fills a page.
    let texts = |times: Vec<i64>| times.iter().map(|time| format!("app=a {time} line-{time:04} -")).collect::<Vec<_>>();
    let stored = store(&rows(&texts((0..1000).step_by(2).collect()), IMPORTED));
    let pushed = rows(&texts((0..1000).step_by(3).collect()), PUSHED);
    let (left, whole_pages) = search(&Origin::Pushed(Identity::default()), pushed, &stored);
    assert_eq!((left, whole_pages), ((3..1000).step_by(6).collect(), 167));
}

#[test]
fn rows_that_were_shifted_behind_a_repeat_are_found() {
    let texts = |rows: &str| rows.split(", ").map(|row| format!("app=a {row} -")).collect::<Vec<_>>();
    // (imported rows, pushed rows, the imported and the pushed ones without a copy)
    let cases: [(&str, &str, &[i64], &[i64]); 4] = [
        ("5 a, 5 ok, 5 b, 5 c, 5 d", "5 a, 5 ok, 5 b, 6 ok, 6 c, 7 ok, 7 d", &[], &[6, 7]),
        // An earlier search has left only the repeats, and a line that Loki lacks.
        ("5 a, 5 ok", "5 x, 6 ok, 7 ok", &[5, 5], &[5, 6, 7]),
        ("5 a, 5 b", "5 a, 6 b", &[5], &[6]),
        ("5 a, 5 b", "5 a, 6 a, 8 b", &[5], &[6, 8]),
    ];
    for (from_loki, from_agent, new_imported, new_pushed) in cases {
        let (imported, pushed) = (rows(&texts(from_loki), IMPORTED), rows(&texts(from_agent), PUSHED));
        let (of_imported, of_pushed, identity) = (store(&imported), store(&pushed), Identity::default());
        assert_eq!(search(&Origin::Imported(identity.clone()), imported, &of_pushed).0, new_imported, "{from_agent}");
        assert_eq!(search(&Origin::Pushed(identity.clone()), pushed, &of_imported).0, new_pushed, "{from_agent}");
        let times = identity.shared_times(of_pushed.index.streams().iter(), of_imported.index.streams().iter());
        assert!(times.contains((Timestamp(5), Timestamp(7))), "{from_agent}");
    }
}
