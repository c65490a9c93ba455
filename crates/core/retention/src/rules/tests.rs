mod changes;

use skald_effort::Random;
use skald_limits::{Period, StreamRetention};
use skald_logql::parse_matchers;
use skald_model::{DEMOTED_VALUE, Rows, RowsBuilder};

use super::*;
use crate::Visible;

fn rules(period_days: u64, streams: &[(&str, i64, u64)]) -> Retention {
    Retention::new(&limits(period_days, streams, &[])).unwrap()
}

fn limits(period_days: u64, streams: &[(&str, i64, u64)], listed: &[&str]) -> Limits {
    let stream = |&(selector, priority, days): &(&str, i64, u64)| StreamRetention {
        selector: selector.into(),
        priority,
        period: Period::days(days),
    };
    let mut limits = Limits {
        retention_period: Period::days(period_days),
        retention_stream: streams.iter().map(stream).collect(),
        ..Limits::default()
    };
    limits.demote_labels.metadata = listed.iter().map(|name| (*name).to_owned()).collect();
    limits
}

fn days(days: u64) -> Keep {
    Keep::from_period(Period::days(days).0)
}

fn day(number: i64) -> Timestamp {
    Timestamp::from_secs(number * 86_400)
}

type Pairs<'a> = [(&'a str, &'a str)];

/// Returns a batch of one row.
fn row(labels: &Pairs<'_>, metadata: &Pairs<'_>, time: Timestamp) -> Rows {
    let (labels, mut rows) = (Labels::from_pairs(labels.iter().copied()), RowsBuilder::new());
    rows.push(&labels, time, 0, b"", metadata.iter().map(|(name, value)| (*name, value.as_bytes())));
    rows.finish()
}

fn period_of(limits: &Limits, labels: &Pairs<'_>, metadata: &Pairs<'_>) -> Keep {
    let (retention, rows) = (Retention::new(limits).unwrap(), row(labels, metadata, day(0)));
    retention.of_rows(&rows.runs[0].labels, &rows.metadata)(0)
}

#[test]
fn the_highest_priority_decides_and_among_equals_the_shortest_period() {
    let labels = Labels::from_pairs([("ns", "dev"), ("app", "web")]);
    // period, rules as selector, priority, days → days kept, 0 for ever
    type Case<'a> = (u64, &'a [(&'a str, i64, u64)], u64);
    let cases: [Case<'_>; 8] = [
        (0, &[], 0),
        (30, &[], 30),
        (30, &[("{ns=\"prod\"}", 9, 1)], 30),
        (30, &[("{ns=\"dev\"}", 1, 2)], 2),
        (30, &[("{ns=\"dev\"}", 1, 90)], 90),
        (30, &[("{ns=\"dev\"}", 1, 2), ("{app=~\"w.*\"}", 2, 7)], 7),
        (30, &[("{ns=\"dev\"}", 2, 7), ("{app=\"web\"}", 2, 3)], 3),
        (0, &[("{ns=\"dev\", app!=\"web\"}", 2, 7)], 0),
    ];
    for (period, streams, days) in cases {
        let expect = Keep::from_period(Period::days(days).0);
        assert_eq!(rules(period, streams).of(&labels), expect, "{period} {streams:?}");
    }
}

#[test]
fn the_level_and_listed_metadata_replace_a_label_and_other_metadata_only_lengthens() {
    let level = |value| [("detected_level", value)];
    // the only rule and its days beside the default of 30, listed names, a label, metadata → days
    type Case<'a> = (&'a str, u64, &'a [&'a str], &'a Pairs<'a>, &'a Pairs<'a>, u64);
    let cases: [Case<'_>; 15] = [
        (r#"{job="j", detected_level!="error"}"#, 7, &[], &[], &level("error"), 30),
        (r#"{job="j", detected_level!="error"}"#, 7, &[], &[], &level("info"), 7),
        (r#"{job="j", detected_level!="error"}"#, 7, &[], &[], &[], 7),
        (r#"{detected_level="debug"}"#, 3, &[], &[], &level("debug"), 3),
        (r#"{detected_level="debug"}"#, 3, &[], &level("info"), &level("debug"), 30),
        (r#"{detected_level="debug"}"#, 3, &[], &level(DEMOTED_VALUE), &level("debug"), 3),
        (r#"{pod="a"}"#, 3, &["pod"], &[], &[("pod", "a")], 3),
        (r#"{pod="a"}"#, 3, &["pod"], &[("pod", "b")], &[("pod", "a")], 30),
        (r#"{pod="a"}"#, 3, &[], &[], &[("pod", "a")], 30),
        (r#"{pod="a"}"#, 3, &[], &[("pod", DEMOTED_VALUE)], &[("pod", "a")], 3),
        (r#"{pod="a"}"#, 90, &[], &[], &[("pod", "a")], 90),
        (r#"{pod="a"}"#, 90, &[], &[("pod", "b")], &[("pod", "a")], 30),
        (r#"{job="j", pod!="a"}"#, 3, &[], &[], &[("pod", "a")], 30),
        (r#"{job="j", pod!="a"}"#, 90, &[], &[], &[("pod", "a")], 90),
        (r#"{pod="a", zone!="b"}"#, 90, &[], &[], &[("pod", "a"), ("zone", "b")], 90),
    ];
    for case @ (selector, period, listed, label, metadata, expect) in cases {
        let labels = [label, &[("job", "j")][..]].concat();
        assert_eq!(
            period_of(&limits(30, &[(selector, 0, period)], listed), &labels, metadata),
            days(expect),
            "{case:?}"
        );
    }
}

#[test]
fn a_row_with_very_many_unlisted_values_gets_the_longest_period_that_they_could_give() {
    let names: Vec<String> = (10..50).map(|number| format!("n{number}")).collect();
    let matchers: Vec<String> = names.iter().map(|name| format!("{name}=\"x\"")).collect();
    let metadata: Vec<_> = names.iter().map(|name| (name.as_str(), "x")).collect();
    for (period, expect) in [(3, 30), (90, 90)] {
        let limits = limits(30, &[(&format!("{{{}}}", matchers.join(",")), 0, period)], &[]);
        assert_eq!(period_of(&limits, &[("job", "j")], &metadata), days(expect));
    }
}

#[test]
fn short_rules_on_labels_ask_no_row_and_need_no_metadata() {
    let retention = rules(30, &[(r#"{app="dev"}"#, 1, 2), (r#"{app=~"qa|test"}"#, 1, 7), (r#"{ns="tmp"}"#, 1, 2)]);
    for (name, value, expect) in [("app", "dev", 2), ("app", "shop", 30), ("job", "cron", 30)] {
        assert_eq!(retention.possible(&Labels::from_pairs([(name, value)])), [days(expect)], "{value}");
    }
    assert!(!Visible::new(retention, day(100), Vec::new()).needs_metadata((day(0), day(100))));

    let visible = Visible::new(rules(30, &[(r#"{detected_level="error"}"#, 1, 365)]), day(100), Vec::new());
    assert!(visible.needs_metadata((day(69), day(100))) && !visible.needs_metadata((day(70), day(100))));
}

#[test]
fn the_fingerprint_has_a_version_and_the_listed_names_that_the_rules_use() {
    let selector = r#"{pod="a", detected_level="info"}"#;
    let of = |listed| Retention::new(&limits(30, &[(selector, 1, 2)], listed)).unwrap().fingerprint();
    assert_ne!(of(&[]), of(&["pod"]));
    assert_eq!(of(&[]), of(&["detected_level", "zone"]));

    // Version 1.3 stored this one, for rules that saw no metadata.
    let default = xxh3_64_with_seed(b"For(2592000s)", 0);
    let stored = xxh3_64_with_seed(b"{app=\"a\"}\n1\nFor(172800s)", default) as u32;
    assert!(![stored, !stored].contains(&(rules(30, &[(r#"{app="a"}"#, 1, 2)]).fingerprint() as u32)));
}

const NAMES: [&str; 4] = ["detected_level", "x", "y", "z"];

/// Tries every rule on every set of labels that the row may be said to have.
fn reference(limits: &Limits, labels: &Pairs<'_>, metadata: &Pairs<'_>) -> Keep {
    let mut readings = vec![Vec::from_iter(labels.iter().copied().filter(|(_, value)| *value != DEMOTED_VALUE))];
    for &(name, value) in metadata {
        let label = labels.iter().find(|(own, _)| *own == name).map(|(_, value)| *value);
        let with = Vec::from_iter(readings.iter().map(|pairs| [&pairs[..], &[(name, value)]].concat()));
        match label {
            Some(DEMOTED_VALUE) => readings = with,
            Some(_) => {}
            None if name == NAMES[0] || limits.demote_labels.lists_metadata(name) => readings = with,
            None => readings.extend(with),
        }
    }
    let period = |pairs| {
        let labels = Labels::from_pairs(pairs);
        let matches =
            |rule: &&StreamRetention| parse_matchers(&rule.selector).unwrap().iter().all(|it| it.matches(&labels));
        let matching = limits.retention_stream.iter().filter(matches);
        let first = matching.map(|rule| (-rule.priority, Keep::from_period(rule.period.0))).min();
        first.map_or(Keep::from_period(limits.retention_period.0), |(_, keep)| keep)
    };
    readings.into_iter().map(period).max().unwrap()
}

fn random_pairs(random: &mut Random, values: &[&'static str]) -> Vec<(&'static str, &'static str)> {
    NAMES.into_iter().map(|name| (name, random.one_of(values))).filter(|(_, value)| !value.is_empty()).collect()
}

fn random_limits(random: &mut Random) -> Limits {
    let tests = [r#"="a""#, r#"="a""#, r#"="b""#, r#"=~"a|c""#, r#"!="a""#, r#"="""#, r#"!="""#, r#"=~"|b""#];
    let names = &NAMES[random.one_of(&[0, 1])..];
    let mut selectors = Vec::new();
    for _ in 0..random.one_of(&[1, 1, 2, 3, 6]) {
        let matchers =
            (0..random.one_of(&[1, 1, 2, 3])).map(|_| format!(", {}{}", random.one_of(names), random.one_of(&tests)));
        selectors.push(format!("{{job=~\".+\"{}}}", matchers.collect::<String>()));
    }
    let rules =
        Vec::from_iter(selectors.iter().map(|it| (&it[..], random.one_of(&[0, 1]), random.one_of(&[0, 1, 2, 3, 4]))));
    limits(random.one_of(&[0, 2, 3]), &rules, random.one_of(&[&[][..], &[], &["x"], &["x", "y"]]))
}

#[test]
fn every_row_has_the_period_of_the_reference() {
    let mut random = Random::xxh3(7);
    let mut decided_by_metadata = 0;
    for _ in 0..400 {
        let limits = random_limits(&mut random);
        let retention = Retention::new(&limits).unwrap();
        let mut unlisted = limits.clone();
        unlisted.demote_labels.metadata.pop();
        for _ in 0..12 {
            let labels =
                [random_pairs(&mut random, &["", "", "", "a", "b", DEMOTED_VALUE]), vec![("job", "j")]].concat();
            let metadata = random_pairs(&mut random, &["", "a", "a", "b", "c", DEMOTED_VALUE]);
            let case = format!("{labels:?} {metadata:?} {:?} {:?}", limits.retention_stream, limits.demote_labels);
            let expect = reference(&limits, &labels, &metadata);
            assert_eq!(period_of(&limits, &labels, &metadata), expect, "{case}");
            assert!(period_of(&unlisted, &labels, &metadata) >= expect, "{case}");

            let stream = Labels::from_pairs(labels.iter().copied());
            assert!(retention.possible(&stream).contains(&expect) && retention.of(&stream) >= expect, "{case}");
            let is_stored = |name: &str| metadata.iter().any(|(own, _)| *own == name);
            assert!(retention.possible_with(&stream, is_stored).contains(&expect), "{case}");

            // A reader loads only the values of demoted labels, and the metadata that it is told to.
            let demoted =
                Vec::from_iter(metadata.iter().copied().filter(|(name, _)| stream.get(name) == Some(DEMOTED_VALUE)));
            decided_by_metadata += usize::from(period_of(&limits, &labels, &demoted) != expect);
            let mut visible = Visible::new(retention.clone(), day(5), Vec::new());
            for time in (0..=5).map(day) {
                let loaded = if visible.needs_metadata((time, time.next())) { &metadata } else { &demoted };
                let is_kept = !visible.keep(row(&labels, loaded, time)).unwrap().is_empty();
                assert_eq!(is_kept, time >= expect.since(day(5)), "{time:?} {case}");
            }
        }
    }
    assert!(decided_by_metadata > 200, "{decided_by_metadata}");
}

#[test]
fn bounds_over_all_streams() {
    let mixed = rules(0, &[("{a=\"b\"}", 1, 2), ("{c=\"d\"}", 1, 5)]);
    assert_eq!((mixed.shortest(), mixed.longest(), mixed.uniform()), (days(2), Keep::Forever, None));
    assert_eq!(rules(7, &[]).uniform(), Some(days(7)));
    assert_eq!(Retention::forever().uniform(), Some(Keep::Forever));
    assert_ne!(mixed.fingerprint(), rules(0, &[("{a=\"b\"}", 1, 3), ("{c=\"d\"}", 1, 5)]).fingerprint());
}

#[test]
fn cuts_change_with_what_is_hidden() {
    let rules = rules(30, &[("{a=\"b\"}", 1, 10)]);
    let cut = |from, to| rules.cut(day(from), day(to), day(100));
    assert_eq!(cut(95, 96), Some(0));
    assert_eq!(cut(90, 91), Some(0));
    assert_eq!(cut(89, 91), None);
    let (short, all) = (cut(80, 81), cut(60, 61));
    assert!(short.is_some() && short != Some(0) && all.is_some() && all != short);
    assert_eq!(cut(85, 86), short);
    assert_eq!(Retention::forever().cut(day(1), day(2), day(9)), Some(0));
}

#[test]
fn a_bad_selector_is_named() {
    let stream = StreamRetention { selector: "{a=}".into(), priority: 1, period: Period::days(1) };
    let limits = Limits { retention_stream: vec![stream], ..Limits::default() };
    let error = Retention::new(&limits).unwrap_err().to_string();
    assert!(error.starts_with("retention_stream[0].selector '{a=}': "), "{error}");
}
