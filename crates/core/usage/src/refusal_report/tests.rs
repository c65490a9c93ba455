use skald_logql::parse_matchers_allow_empty;

use super::*;
use crate::{Meter, refusal::TENANTS_MAX};

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).unwrap()
}

fn meter() -> Meter {
    Meter::of(Kind::Refusals, u64::MAX)
}

fn refuse(meter: &Meter, id: &str, reason: Reason, labels: &[(&str, &str)], lines: u64) {
    let refusal = Refusal::of_stream(reason, &Labels::from_pairs(labels.iter().copied()));
    meter.refused(Some(&tenant(id)), refusal, Amount::of_lines(lines, 10 * lines));
}

fn finished(mut report: RefusalReport, encoded: &[u8]) -> Refusals {
    assert!(report.add_day(1, encoded));
    report.finish(usize::MAX)
}

/// An empty report of the tenant `t`.
fn of_selector(hours: Range<i64>, selector: &str, hides_streams: bool) -> RefusalReport {
    let selection = Selection { matchers: parse_matchers_allow_empty(selector).unwrap(), hides_streams };
    RefusalReport::new(hours, Some([(tenant("t"), selection)].into()))
}

fn of_operator(encoded: &[u8]) -> Refusals {
    finished(RefusalReport::new(0..99, None), encoded)
}

fn text(refusals: &Refusals) -> Vec<String> {
    let row = |row: &RefusalRow| {
        let RefusalRow { tenant, reason, rule, retryable, amount, hours, .. } = row;
        format!("{tenant}{} {reason}:{rule} {retryable} {amount} {hours:?}", Labels::from_pairs(&row.labels))
    };
    refusals.rows.iter().map(row).collect()
}

/// The table of the stored sample.
fn sample() -> Table {
    let (meter, mut table) = (meter(), Table::of(Kind::Refusals));
    refuse(&meter, "t", Reason::LineTooLong, &[("team", "a")], 5);
    refuse(&meter, "u", Reason::TooOld, &[("team", "a")], 1);
    table.merge(meter.take(), 3);
    refuse(&meter, "t", Reason::LineTooLong, &[("team", "a")], 2);
    let b = Labels::from_pairs([("team", "b")]);
    meter.refused(Some(&tenant("t")), Refusal::of_stream(Reason::RuleDrop, &b).by_rule("r"), Amount::of_lines(4, 9));
    let busy = Refusal { is_retryable: true, ..Refusal::new(Reason::Unavailable) };
    meter.refused(Some(&tenant("t")), busy, Amount::of_push(70));
    meter.refused(None, Refusal::new(Reason::NoTenant), Amount::of_push(0));
    table.merge(meter.take(), 5);
    table
}

#[test]
fn the_stored_sample_is_read_and_any_damage_is_noticed() {
    let stored = include_bytes!("../../samples/refusals-v1.bin");
    for encoded in [&sample().encode()[..], stored] {
        let of_tenant = [
            r#"t{team="a"} line_too_long: false 7 lines [(97200, 5, 0, 50), (104400, 2, 0, 20)]"#,
            r#"t{team="b"} dropped_by_rule:r false 4 lines [(104400, 4, 0, 9)]"#,
            "t{} unavailable: true 1 push [(104400, 0, 1, 70)]",
        ];
        assert_eq!(text(&finished(of_selector(0..99, "{}", false), encoded)), of_tenant);
        let of_all = [
            "t{} line_too_long: false 7 lines [(97200, 5, 0, 50), (104400, 2, 0, 20)]",
            "t{} dropped_by_rule:r false 4 lines [(104400, 4, 0, 9)]",
            "{} missing_tenant: false 1 push [(104400, 0, 1, 0)]",
            "t{} unavailable: true 1 push [(104400, 0, 1, 70)]",
            "u{} greater_than_max_sample_age: false 1 line [(97200, 1, 0, 10)]",
        ];
        assert_eq!(text(&of_operator(encoded)), of_all);
    }
    assert!(Table::decode(stored, |_| true).is_none(), "refusals are no usage");
    for at in 0..stored.len() {
        let mut damaged = stored.to_vec();
        damaged[at] ^= 1;
        assert!(!RefusalReport::new(0..99, None).add_day(1, &damaged));
    }
}

#[test]
fn a_user_sees_only_streams_that_certainly_match() {
    let meter = meter();
    let (long, names) = ("a".repeat(300), Vec::from_iter((0..70).map(|n| format!("l{n}"))));
    let many: Vec<_> = names.iter().map(|name| (name.as_str(), "x")).chain([("team", "b")]).collect();
    refuse(&meter, "t", Reason::LineTooLong, &[("team", "a")], 1);
    refuse(&meter, "t", Reason::LineTooLong, &[("team", "b")], 2);
    refuse(&meter, "t", Reason::InvalidLabels, &[("team", "a"), ("bad name", "secret")], 4);
    refuse(&meter, "t", Reason::LabelValueTooLong, &[("team", &long)], 8);
    refuse(&meter, "t", Reason::MaxLabelNames, &many, 16);
    refuse(&meter, "t", Reason::MissingLabels, &[], 32);
    refuse(&meter, "other", Reason::LineTooLong, &[("team", "a")], 64);
    let encoded = meter.take().encode();
    let lines = |totals: &[ReasonTotal]| totals.iter().map(|total| total.amount.lines).sum::<u64>();
    for (selector, hides_streams, expect) in [
        ("{}", false, (63, 0)),
        ("{team=~`a+`}", false, (5, 56)),
        ("{team=~`a+`}", true, (5, 0)),
        ("{team!=`b`}", true, (5, 0)),
    ] {
        let found = finished(of_selector(0..99, selector, hides_streams), &encoded);
        assert_eq!((lines(&found.reasons), lines(&found.unattributed)), expect, "{selector}");
        let shown = format!("{found:?}");
        assert!(!shown.contains("secret") && !shown.contains("aaa"), "{shown}");
        assert!(shown.contains(r#""__invalid_name__": "bad name""#) && shown.contains("credentials"), "{shown}");
    }
}

#[test]
fn lines_with_wrong_timestamps_explain_queries_of_any_range() {
    let meter = meter();
    refuse(&meter, "t", Reason::TooOld, &[("team", "a")], 1);
    refuse(&meter, "t", Reason::LineTooLong, &[("team", "a")], 1);
    let encoded = meter.take().encode();
    assert!(finished(of_selector(0..1, "{}", false), &encoded).reasons.is_empty());
    let found = finished(of_selector(0..1, "{}", false).of_timestamps(), &encoded).reasons;
    assert_eq!(Vec::from_iter(found.iter().map(|total| total.reason.as_str())), [Reason::TooOld.name()]);
}

/// The table of the stored sample with expired lines.
fn expired_sample() -> Table {
    let meter = meter();
    refuse(&meter, "t", Reason::Expired, &[("team", "a")], 8);
    refuse(&meter, "t", Reason::Expired, &[("team", "b")], 4);
    refuse(&meter, "t", Reason::Expired, &[], 2);
    refuse(&meter, "t", Reason::LineTooLong, &[("team", "b")], 1);
    meter.take()
}

#[test]
fn expired_lines_are_listed_apart() {
    for encoded in [&expired_sample().encode()[..], include_bytes!("../../samples/refusals-v1-expired.bin")] {
        let lines = |totals: &[ReasonTotal]| totals.iter().map(|total| total.amount.lines).sum::<u64>();
        // The refused lines, and the expired ones with their listed and omitted rows.
        for (mut report, expect) in [
            (RefusalReport::new(0..99, None), (1, Some((14, 1, 0)))),
            (of_selector(0..99, "{}", false), (1, Some((14, 2, 1)))),
            (of_selector(0..99, "{team=`a`}", false), (0, Some((8, 1, 0)))),
            (of_selector(0..99, "{team=`b`}", true), (1, Some((4, 1, 0)))),
            (of_selector(0..99, "{team=`c`}", false), (0, None)),
            (of_selector(0..1, "{}", false), (0, None)),
            (of_selector(0..1, "{team=`b`}", false).of_timestamps(), (0, Some((4, 1, 0)))),
        ] {
            assert!(report.add_day(1, encoded));
            let found = report.finish(2);
            let expired = found.expired.as_ref().map(|it| (it.total.amount.lines, it.rows.len(), it.omitted));
            assert_eq!((lines(&found.reasons), expired), expect, "{found:?}");
            assert!(found.unattributed.is_empty(), "{found:?}");
            assert!(found.rows.iter().all(|row| row.reason == Reason::LineTooLong.name()), "{found:?}");
        }
    }
}

#[test]
fn a_reason_of_a_later_version_is_reported() {
    let meter = meter();
    let later = Refusal { reason: "later".into(), ..Refusal::new(Reason::Blocked) };
    meter.refused(Some(&tenant("t")), later, Amount::of_push(1));
    assert_eq!(of_operator(&meter.take().encode()).reasons[0].message, UNKNOWN_REASON);
}

/// `docs/usage.md` states these bounds.
#[test]
fn a_million_streams_stay_within_32_mib_and_keep_their_sum() {
    const BYTES_MAX: usize = 32 << 20;
    let (meter, mut table) = (meter(), Table::of(Kind::Refusals));
    let (flooding, mut table_bytes) = (tenant("t"), 0);
    for round in 0..4 {
        refuse(&meter, "quiet", Reason::LineTooLong, &[("pod", &round.to_string())], 1);
        let counting = allocation_counter::measure(|| {
            for pod in round * 250_000..(round + 1) * 250_000 {
                let labels = Labels::from_pairs([("pod", pod.to_string().as_str()), ("team", "a")]);
                meter.refused(
                    Some(&flooding),
                    Refusal::of_stream(Reason::StreamLimit, &labels),
                    Amount::of_lines(1, 0),
                );
            }
        });
        assert!(counting.bytes_max <= BYTES_MAX as u64, "the meter: {counting:?}");
        let adding = allocation_counter::measure(|| {
            table.merge(meter.take(), round);
            table.shrink_to(Kind::Refusals.table_bytes_max(u64::MAX));
        });
        assert!(adding.bytes_max <= 2 * BYTES_MAX as u64, "while counts are passed on: {adding:?}");
        table_bytes += counting.bytes_current + adding.bytes_current;
        assert!(table_bytes <= BYTES_MAX as i64, "the table has {table_bytes} bytes");
    }
    assert_eq!(table.accounts[&tenant("quiet")].rows.len(), 8, "the other tenant keeps its streams");
    let encoded = table.encode();
    assert_eq!(of_operator(&encoded).reasons[0].amount, Amount::of_lines(1_000_000, 0));
    assert!(finished(of_selector(0..99, "{team=`a`}", true), &encoded).reasons[0].amount.lines > 0);
}

#[test]
fn a_flood_of_one_tenant_takes_no_labels_from_another() {
    let meter = Meter::of(Kind::Refusals, 256 << 20);
    for pod in 0..10_000 {
        refuse(&meter, "flood", Reason::StreamLimit, &[("pod", &pod.to_string())], 1);
    }
    refuse(&meter, "t", Reason::LineTooLong, &[("team", "a")], 3);
    let table = meter.take();
    assert!(table.accounts[&tenant("flood")].rows.len() < 10_000, "the meter was full");
    let found = finished(of_selector(0..99, "{team=`a`}", true), &table.encode());
    assert_eq!(Vec::from_iter(found.rows.iter().map(|row| row.amount.lines)), [3]);
}

#[test]
fn invented_tenants_are_counted_by_reason_alone() {
    for memory_limit in [u64::MAX, 16 << 20] {
        let (meter, mut table) = (Meter::of(Kind::Refusals, memory_limit), Table::of(Kind::Refusals));
        let bytes_max = Kind::Refusals.table_bytes_max(memory_limit);
        for round in 0..3 {
            refuse(&meter, "t", Reason::LineTooLong, &[("team", "a")], 2);
            (0..3000).for_each(|n| refuse(&meter, &format!("{round}-{n}"), Reason::LineTooLong, &[("team", "a")], 1));
            assert!(meter.memory_bytes() <= bytes_max);
            let counts = meter.take();
            assert!(counts.accounts.len() <= TENANTS_MAX);
            table.merge(counts, 0);
            table.shrink_to(bytes_max);
            assert!(table.accounts.len() <= TENANTS_MAX && table.memory_bytes() <= bytes_max);
        }
        let encoded = table.encode();
        assert_eq!(of_operator(&encoded).reasons[0].amount.lines, 9006);
        assert_eq!(finished(of_selector(0..99, "{}", false), &encoded).reasons[0].amount.lines, 6);
    }
}
