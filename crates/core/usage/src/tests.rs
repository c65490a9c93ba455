use std::ops::Range;

use skald_logql::parse_matchers_allow_empty;
use skald_model::{Labels, TenantId};

use crate::{DayObjects, Grouping, INCREMENT_ID_MIN, Meter, Report, Selection, Table, meter::selectors};

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).unwrap()
}

fn stream(team: &str, pod: &str) -> Labels {
    Labels::from_pairs([("team", team), ("pod", pod)])
}

/// A report of `table` as day 1, with a selection for the tenant `t`.
fn report(table: &Table, hours: Range<i64>, by: &str, selector: &str, hides_streams: bool) -> Report {
    let selection = Selection { matchers: parse_matchers_allow_empty(selector).unwrap(), hides_streams };
    let grouping = Grouping { hours, step_hours: Some(2), by: vec![by.to_owned()] };
    let mut report = Report::new(grouping, [(tenant("t"), selection)].into());
    report.add_day(1, table, || Ok::<_, ()>(())).unwrap();
    report
}

/// Each row as `tenant:value received stored read`.
fn text(report: Report) -> String {
    let rows = report.finish(100).rows.into_iter().map(|row| {
        let [stored, read] = [row.bytes.stored, row.bytes.read].map(|n| n.map_or("-".to_owned(), |n| n.to_string()));
        format!(
            "{}:{} {} {stored} {read}",
            row.tenant,
            row.labels.into_values().collect::<String>(),
            row.bytes.received
        )
    });
    rows.collect::<Vec<_>>().join(", ")
}

/// Pushes in hour 3 and queries in hour 5.
fn day() -> Table {
    let meter = Meter::new(1 << 30);
    let mut table = Table::default();
    meter.received(&tenant("t"), vec![(stream("a", "x"), 300), (stream("a", "y"), 50), (stream("b", "x"), 100)]);
    meter.received(&tenant("other"), vec![(stream("a", "x"), 1)]);
    table.merge(meter.take(), 3);
    meter.read(&tenant("t"), "{pod=`x`} |= `a`", 40);
    meter.read(&tenant("t"), "rate({team=`silent`}[1m]) / rate({team=~`b|c`}[1m])", 7);
    table.merge(meter.take(), 5);
    Table::decode(&table.encode(), |id| id.as_str() == "t").unwrap()
}

#[test]
fn bytes_are_grouped_by_any_label() {
    for (hours, by, selector, hides_streams, expect) in [
        (0..99, "", "{}", false, "t: 450 0 47"),
        (0..99, "team", "{}", false, "t:a 350 0 30, t:b 100 0 13, t:silent 0 0 4"),
        (0..99, "pod", "{team=`a`}", false, "t:x 300 0 30, t:y 50 0 0"),
        (0..99, "team", "{team!=`a`}", true, "t:b 100 - -"),
        (27..29, "", "{}", false, "t: 450 0 0"),
        (28..30, "", "{}", false, "t: 0 0 47"),
        (0..27, "", "{}", false, ""),
    ] {
        assert_eq!(text(report(&day(), hours, by, selector, hides_streams)), expect, "{selector} by {by}");
    }
}

#[test]
fn the_total_includes_omitted_rows() {
    let summary = report(&day(), 0..99, "team", "{}", false).finish(1);
    assert_eq!((summary.omitted, summary.total.received), (2, 450));
    assert_eq!(summary.rows[0].samples, [(26 * 3600, 350, 0), (28 * 3600, 0, 30)]);
}

#[test]
fn stored_bytes_are_divided_by_volume() {
    let mut report = report(&Table::default(), 0..1, "team", "{pod!=`y`}", false);
    report.add_stored(&tenant("t"), 100, vec![(stream("a", "x"), 6.0), (stream("a", "y"), 3.0), (stream("", ""), 1.0)]);
    assert_eq!(text(report), "t:a 0 60 0, t: 0 10 0");
}

#[test]
fn a_full_table_loses_detail_of_its_largest_tenant_but_no_bytes() {
    let meter = Meter::new(1 << 30);
    for pod in 0..500 {
        meter.received(&tenant("t"), vec![(stream(["a", "b"][pod % 2], &pod.to_string()), 2)]);
        meter.read(&tenant("t"), &format!("{{pod=`{pod}`}}"), 4);
    }
    meter.received(&tenant("u"), vec![(stream("a", "x"), 2), (stream("a", "y"), 1)]);
    let mut table = meter.take();
    table.shrink_to(10_000);
    assert!(table.memory_bytes() <= 10_000);
    assert_eq!(text(report(&table, 0..99, "team", "{}", false)), "t:a 500 0 1000, t:b 500 0 1000, u:a 3 0 0");
    assert_eq!(text(report(&table, 0..99, "pod", "{pod!=`7`}", true)), "u:x 2 0 0, u:y 1 0 0");
    table.shrink_to(0);
    assert_eq!(text(report(&table, 0..99, "team", "{}", false)), "t: 1000 0 2000, u: 3 0 0");
}

#[test]
fn a_full_meter_counts_new_streams_without_labels() {
    let meter = Meter::new(1024);
    meter.received(&tenant("t"), ["a", "b", "a"].map(|team| (stream(team, "x"), 5)));
    let table = meter.take();
    assert_eq!(text(report(&table, 0..99, "team", "{}", false)), "t:a 10 0 0, t: 5 0 0");
    assert_eq!(text(report(&table, 0..99, "team", "{team!=`b`}", true)), "t:a 10 - -");
}

#[test]
fn selectors_are_found_outside_strings_and_comments() {
    let query = "rate({a=\"}\\\"é\"} | line_format `{{.x}}\\` [1m]) # {c=\"\n / rate({b=`#`}[1m])";
    assert_eq!(selectors(query), ["{a=\"}\\\"é\"}", "{b=`#`}"]);
    assert_eq!(selectors("vector(1)"), ["{}"]);
}

#[test]
fn the_stored_sample_is_read_and_any_damage_is_noticed() {
    let sample = include_bytes!("../samples/table-v1.bin");
    let table = Table::decode(sample, |_| true).unwrap();
    assert_eq!(text(report(&table, 27..28, "team", "{}", false)), "t:a 300 0 40");
    for at in 0..sample.len() {
        let mut damaged = sample.to_vec();
        damaged[at] ^= 1;
        assert!(Table::decode(&damaged, |_| true).is_none());
        assert!(Table::decode(&sample[..at], |_| true).is_none());
    }
}

#[test]
fn the_stored_sample_of_a_merged_table_is_read() {
    let sample = include_bytes!("../samples/merged-v1.bin");
    let table = Table::decode(sample, |_| true).unwrap();
    assert_eq!(text(report(&table, 27..28, "team", "{}", false)), "t:a 300 0 40");
    assert_eq!(Table::contained(sample), [INCREMENT_ID_MIN, INCREMENT_ID_MIN + 7]);
}

#[test]
fn expired_streams_leave_their_sums_and_the_labels_with_few_values() {
    let meter = Meter::new(1 << 30);
    let pods = (0..600).map(|pod| (stream(["a", "b"][pod % 2], &format!("pod-{pod}")), 10));
    meter.received(&tenant("t"), pods);
    meter.received(&tenant("small"), vec![(stream("a", "x"), 1)]);
    meter.read(&tenant("t"), "{team=`a`, pod=`pod-2`}", 40);
    let mut table = meter.take();
    let by_team = text(report(&table, 0..99, "team", "{}", false));
    let names_pod = |table: &Table, pod: &str| format!("{table:?}").contains(pod);
    assert_eq!(table.tenants_with_streams(), [tenant("t")]);

    assert!(!table.expire(&tenant("t"), |_| false));
    assert!(table.expire(&tenant("t"), |labels| labels.get("team") == Some("b")));
    assert!(names_pod(&table, "pod-598") && !names_pod(&table, "pod-599"));
    assert_eq!(table.tenants_with_streams(), [tenant("t")]);

    assert!(table.expire(&tenant("t"), |_| true));
    assert!(!names_pod(&table, "pod-") && table.tenants_with_streams().is_empty());
    assert!(!table.expire(&tenant("t"), |_| true) && !table.expire(&tenant("small"), |_| true));
    assert_eq!(text(report(&table, 0..99, "team", "{}", false)), by_team);
    assert_eq!(table.memory_bytes(), Table::decode(&table.encode(), |_| true).unwrap().memory_bytes());
}

#[test]
fn combinations_of_labels_with_few_values_expire_too() {
    let meter = Meter::new(1 << 30);
    let streams = (0..6000).map(|n| (stream(&format!("team-{}", n % 50), &format!("node-{}", n / 50)), 1));
    meter.received(&tenant("t"), streams);
    let mut table = meter.take();
    let by_team = text(report(&table, 0..99, "team", "{}", false));
    assert!(table.expire(&tenant("t"), |_| true));
    assert_eq!(table.accounts[&tenant("t")].rows.len(), 50);
    assert_eq!(text(report(&table, 0..99, "team", "{}", false)), by_team);
}

#[test]
fn only_the_highest_generation_and_the_increments_that_it_lacks_count() {
    let [a, b, c] = [0, 1, 2].map(|n| INCREMENT_ID_MIN + n);
    let encoded = day().encode_merged(&[c, a]);
    assert_eq!(Table::decode(&encoded, |_| true).unwrap().memory_bytes(), day().memory_bytes());
    let mut days = DayObjects::by_day([(5, c), (5, 2), (6, a), (5, b), (5, 1), (5, a)]);
    let mut objects = days.remove(&5).unwrap();
    objects.exclude(&Table::contained(&encoded));
    assert_eq!(objects, DayObjects { merged: Some(2), increments: vec![b], replaced: vec![1, a, c] });
    assert_eq!([objects.next_generation(), days[&6].next_generation()], [3, 1]);
}
