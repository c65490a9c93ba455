//! Rules that replace others: in time, and from the common block to a tenant's.

use skald_limits::{ByteSize, DeletionMode, LimitsTable};
use skald_model::TenantId;

use super::*;
use crate::{Cause, Configured, History, Moment, RETENTION_DELAY, RetentionRecord, StreamRules, Subject};

fn hour(number: i64) -> Moment {
    let trusted = Timestamp::from_secs(number * 3600);
    Moment { trusted, delay_end: trusted.later_by(RETENTION_DELAY) }
}

fn any_row(random: &mut Random) -> (Vec<(&'static str, &'static str)>, Vec<(&'static str, &'static str)>) {
    let labels = [random_pairs(random, &["", "", "a", "b", DEMOTED_VALUE]), vec![("job", "j")]].concat();
    (labels, random_pairs(random, &["", "a", "a", "b", "c"]))
}

/// Returns `limits` with one setting changed, as operators edit them.
fn edited(random: &mut Random, limits: &Limits) -> Limits {
    let (other, mut edited) = (random_limits(random), limits.clone());
    match random.one_of(&[0, 1, 2, 3, 4, 5, 6]) {
        0 => edited.retention_period = other.retention_period,
        1 => edited.retention_stream.push(other.retention_stream[0].clone()),
        2 => drop(edited.retention_stream.pop()),
        3 => edited.retention_stream.iter_mut().take(1).for_each(|rule| rule.period = other.retention_period),
        4 => edited.retention_stream.iter_mut().take(1).for_each(|rule| rule.priority = 1 - rule.priority),
        5 => edited.demote_labels = other.demote_labels,
        _ => edited = other,
    }
    edited
}

#[test]
fn a_row_stays_as_long_as_any_settings_of_the_last_day_keep_it() {
    let mut random = Random::xxh3(11);
    let (mut waiting, mut harmless) = (0, 0);
    for _ in 0..150 {
        let mut limits = random_limits(&mut random);
        let mut history = History::default();
        history.observe(&RuleSet::of(&limits), hour(-24));
        // The replaced limits, and the hour of their end.
        let (mut past, mut now) = (Vec::new(), 0);
        for _ in 0..8 {
            now += random.one_of(&[0, 1, 12, 23, 24]);
            history.observe(&RuleSet::of(&limits), hour(now));
            let next = edited(&mut random, &limits);
            past.push((std::mem::replace(&mut limits, next), now));
            let configured = RuleSet::of(&limits);
            let unobserved = history.for_removal(&configured, Keep::Forever).unwrap();
            history.observe(&configured, hour(now));
            harmless += usize::from(history.replaced().count() == 0);
            let age_max = random.one_of(&[Keep::Forever, Keep::Forever, days(2)]);
            let retention = history.for_removal(&configured, age_max).unwrap();
            for _ in 0..8 {
                let (labels, metadata) = any_row(&mut random);
                let case = format!("{labels:?} {metadata:?} {history:?}");
                let recent = past.iter().filter(|(_, end)| now < end + 24);
                let earlier = recent.map(|(limits, _)| reference(limits, &labels, &metadata)).max().unwrap();
                let shown = reference(&limits, &labels, &metadata);
                waiting += usize::from(earlier > shown);
                let rows = row(&labels, &metadata, day(0));
                let stream = &rows.runs[0].labels;
                assert_eq!(unobserved.of_rows(stream, &rows.metadata)(0), shown.max(earlier), "{case}");

                let expect = shown.max(earlier.min(age_max));
                assert!(retention.possible(stream).contains(&expect), "{case}");
                assert!((retention.shortest()..=retention.longest()).contains(&expect), "{case}");
                let demoted = metadata.iter().copied().filter(|(name, _)| stream.get(name) == Some(DEMOTED_VALUE));
                let demoted = Vec::from_iter(demoted);
                let mut visible = Visible::new(retention.clone(), day(5), Vec::new());
                for time in (0..=5).map(day) {
                    let loaded = if visible.needs_metadata((time, time.next())) { &metadata } else { &demoted };
                    let is_kept = !visible.keep(row(&labels, loaded, time)).unwrap().is_empty();
                    assert_eq!(is_kept, time >= expect.since(day(5)), "{time:?} {case}");
                }
            }
        }
    }
    assert!(waiting > 500 && harmless > 100, "{waiting} {harmless}");
}

#[test]
fn a_change_that_shortens_nothing_is_not_pending() {
    let (audit, dev, prod) = ((r#"{app="audit"}"#, 1, 365), (r#"{ns="dev"}"#, 1, 2), (r#"{ns="prod"}"#, 1, 90));
    // period and rules before and after | shortest shortened period
    type Rules<'a> = (u64, &'a [(&'a str, i64, u64)]);
    let cases: [(Rules<'_>, Rules<'_>, Option<u64>); 9] = [
        ((30, &[]), (90, &[]), None),
        ((0, &[]), (90, &[]), Some(90)),
        ((30, &[dev]), (30, &[dev, audit]), None),
        ((30, &[audit, dev]), (30, &[audit]), None),
        ((30, &[audit, dev]), (30, &[dev, audit]), None),
        ((30, &[audit]), (30, &[audit, dev]), Some(2)),
        ((30, &[audit, dev]), (30, &[dev]), Some(30)),
        ((30, &[audit, dev]), (7, &[audit, dev]), Some(7)),
        ((30, &[(r#"{ns="pay"}"#, 1, 365)]), (30, &[(r#"{ns="pay"}"#, 1, 365), prod]), None),
    ];
    for case @ (before, after, expect) in cases {
        let [before, after] = [before, after].map(|(period, rules)| RuleSet::of(&limits(period, rules, &[])));
        assert_eq!(after.shortened_period(&before), expect.map(days), "{case:?}");
    }
}

#[test]
fn only_the_first_return_to_recent_settings_counts_as_undoing_a_change() {
    let keeping = |app: &str| RuleSet::of(&limits(30, &[(&format!("{{app=\"{app}\"}}"), 1, 365)], &[]));
    let [right, misspelt, other, none] =
        [keeping("audit"), keeping("adit"), keeping("x"), RuleSet::of(&limits(30, &[], &[]))];
    let cases: [(&[&RuleSet], &[Cause]); 7] = [
        (&[&right, &misspelt], &[Cause::Changed]),
        (&[&right, &misspelt, &right], &[Cause::Undone]),
        (&[&right, &misspelt, &other, &right], &[Cause::Undone; 2]),
        (&[&right, &misspelt, &other, &misspelt], &[Cause::Changed, Cause::Undone]),
        (&[&right, &misspelt, &right, &misspelt], &[Cause::Changed]),
        (&[&none, &right, &none], &[Cause::Undone]),
        (&[&right, &none, &right, &none], &[Cause::Changed]),
    ];
    for (steps, expect) in cases {
        let mut history = History { current: Some(steps[0].clone()), replaced: Vec::new() };
        steps.iter().for_each(|rules| history.observe(rules, hour(0)));
        assert_eq!(Vec::from_iter(history.replaced().map(|it| it.cause)), expect, "{steps:?}");
    }
}

#[test]
fn very_many_changes_stay_bounded_and_lose_no_period_or_size() {
    let mut history = History::default();
    let rules = |days| RuleSet { size: days, ..RuleSet::of(&limits(1, &[(r#"{a="b"}"#, 1, days)], &[])) };
    history.observe(&rules(200), hour(-24));
    (100..=200).rev().for_each(|days| history.observe(&rules(days), hour(0)));
    assert_eq!(history.replaced().count(), 16);
    assert_eq!(history.for_removal(&rules(100), Keep::Forever).unwrap().longest(), days(200));
    assert_eq!(history.size_for_removal(100), 200);
    history.observe(&rules(100), hour(24));
    assert_eq!((history.replaced().count(), history.size_for_removal(100)), (0, 100));
}

#[test]
fn a_clock_that_was_ahead_delays_a_change_by_a_day_from_its_correction() {
    let (mut history, rules) = (History::default(), RuleSet::of(&limits(30, &[], &[])));
    history.observe(&rules, Moment { trusted: hour(0).trusted, ..hour(9000) });
    for (now, expect) in [(1, Keep::Forever), (24, Keep::Forever), (25, days(30))] {
        history.observe(&rules, hour(now));
        assert_eq!(history.longest_period(), expect, "{now}");
    }
}

#[test]
fn the_fingerprint_covers_all_periods_that_count() {
    let [long, short] = [9, 2].map(|days| limits(30, &[(r#"{a="b"}"#, 1, days)], &[]));
    let fingerprint = |earlier: &Limits, age_max| {
        let history = History { current: Some(RuleSet::of(earlier)), replaced: Vec::new() };
        history.for_removal(&RuleSet::of(&short), age_max).unwrap().fingerprint()
    };
    let [of_long, of_short] = [&long, &short].map(|limits| Retention::new(limits).unwrap().fingerprint());
    assert_eq!(fingerprint(&short, Keep::Forever), of_short);
    assert_eq!(fingerprint(&Limits { retention_size: ByteSize(9), ..short.clone() }, Keep::Forever), of_short);
    let all = [of_long, of_short, fingerprint(&long, Keep::Forever), fingerprint(&long, days(5))];
    assert_eq!(BTreeSet::from(all).len(), all.len());
}

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).unwrap()
}

#[test]
fn a_change_is_applied_only_for_its_subject_and_its_settings() {
    let configured = |default, of_a, of_b| {
        let tenants = [(tenant("a"), limits(of_a, &[], &[])), (tenant("b"), limits(of_b, &[], &[]))];
        Configured::new(&LimitsTable::with_tenants(limits(default, &[], &[]), tenants), 0)
    };
    let tenants = || BTreeSet::from(["a", "b", "c"].map(tenant));
    let periods = |record: &RetentionRecord| ["a", "b", "c"].map(|name| record.of(&tenant(name)).longest_period());
    let mut record = RetentionRecord::settled(&configured(30, 90, 90));
    record.observe(&configured(7, 20, 20), hour(0));
    let ids = ["a", "c"].map(|name| [record.change_id(&record.subject_of(&tenant(name)))]);
    assert_eq!(record.find(&ids[1], tenants()), Ok(vec![Subject::Defaults]));
    record.apply(&record.find(&ids[0], tenants()).unwrap()[0]);
    assert_eq!(periods(&record), [20, 90, 30].map(days));
    record.observe(&configured(1, 20, 20), hour(1));
    assert_eq!(record.find(&ids[1], tenants()), Err(ids[1][0].as_str()));
    record.observe(&configured(1, 20, 20), hour(24));
    assert_eq!(periods(&record), [20, 20, 7].map(days));
}

#[test]
fn the_stored_sample_of_the_record_is_read_and_written() {
    let sample = b"\x1e\0\0\0\0\0\x01\0\0\0\0\0\0\x0e\x01\0\0\x50\0\0\0\x01\0\0\0\0\0\0\x0e\x01\
          \x01\x01a\0\0\x09\x01\x01\x02{}\x02\x3c\0\x01\x01x\x01\0\0\0\0\0\0\x0e\x01";
    let rule = StreamRetention { selector: "{}".into(), priority: 1, period: Period::secs(60) };
    let mut own = Limits { retention_stream: vec![rule], retention_size: ByteSize(9), ..Limits::default() };
    own.demote_labels.metadata = vec!["x".into()];
    own.deletion_mode = DeletionMode::FilterOnly;
    let defaults = Limits { retention_period: Period::secs(30), ..Limits::default() };
    let configured = Configured::new(&LimitsTable::with_tenants(defaults, [(tenant("a"), own)]), 80);
    let mut record = RetentionRecord::default();
    record.observe(&configured, Moment { trusted: Timestamp(0), delay_end: Timestamp(7) });
    assert_eq!(record.encode(), sample);
    assert_eq!(RetentionRecord::decode(sample), Some(record));
    assert!((0..sample.len()).all(|end| RetentionRecord::decode(&sample[..end]).is_none()));
}

#[test]
fn common_rules_lengthen_the_lines_that_no_rule_of_the_tenant_matches() {
    let decide = |rules: &[StreamRetention], labels: &Labels| {
        let matches =
            |rule: &&StreamRetention| parse_matchers(&rule.selector).unwrap().iter().all(|it| it.matches(labels));
        let matching = rules.iter().filter(matches);
        matching.map(|rule| (std::cmp::Reverse(rule.priority), Keep::from_period(rule.period.0))).min().map(|it| it.1)
    };
    let mut random = Random::xxh3(3);
    let mut lengthened = 0;
    for _ in 0..400 {
        let [common, defaults, mut own] = [(); 3].map(|()| random_limits(&mut random));
        match random.one_of(&[0, 1, 2, 3, 4]) {
            0 => own.retention_stream.clear(),
            1 => own.retention_stream[0].selector.clone_from(&common.retention_stream[0].selector),
            2 => own.retention_stream[0].priority = i64::MIN,
            _ => {}
        }
        let layers = [&common, &defaults, &own].map(|limits| limits.retention_stream.clone());
        let rules = layers.iter().fold(StreamRules::default(), |rules, list| rules.replaced_by(list.clone()));
        let merged = Limits { retention_stream: rules.merged(own.retention_period), ..own.clone() };
        let (retention, period) = (Retention::new(&merged).unwrap(), Keep::from_period(own.retention_period.0));
        for _ in 0..8 {
            let labels = Labels::from_pairs([random_pairs(&mut random, &["", "a", "b"]), vec![("job", "j")]].concat());
            let inherited = decide(&layers[1], &labels).or(decide(&layers[0], &labels));
            let unmatched = inherited.filter(|_| !layers[2].is_empty()).map_or(period, |keep| keep.max(period));
            let expect = decide(&layers[2], &labels).unwrap_or(unmatched);
            lengthened += usize::from(expect == unmatched && unmatched > period);
            assert_eq!(retention.of_labels_alone(&labels), expect, "{labels:?} {layers:?} {period:?}");
        }
    }
    assert!(lengthened > 100, "{lengthened}");
}
