use super::*;
use crate::{INCREMENT_ID_MIN, Meter};

fn tenant() -> TenantId {
    TenantId::new("t").unwrap()
}

/// A table with a byte for each stream `team/user` and for each selector.
fn table(streams: &[&str], selectors: &[&str]) -> Table {
    let meter = Meter::new(1 << 30);
    for (team, user) in streams.iter().map(|stream| stream.split_once('/').unwrap()) {
        meter.received(&tenant(), vec![(Labels::from_pairs([("team", team), ("user", user)]), 1)]);
    }
    selectors.iter().for_each(|selector| meter.read(&tenant(), selector, 1));
    meter.take()
}

fn users(names: &[&str]) -> LabelValues {
    let mut values = LabelValues::default();
    names.iter().for_each(|name| values.insert("user", name));
    values
}

fn assert_same_counts(table: &Table, expected: &Table) {
    let mut rows = table.accounts[&tenant()].rows.clone();
    rows.retain(|_, hours| *hours != Hours::default());
    assert_eq!(rows, expected.accounts[&tenant()].rows);
}

#[test]
fn candidates_are_the_values_that_no_spared_stream_has() {
    let table = table(&["a/ann", "a/bob", "b/eve", "c/__demoted__"], &["{user=~`bob|old`}"]);
    for (selector, takes_whole_streams, has_expired, expected) in [
        ("{user=`ann`}", true, false, "c ann old"),
        ("{team=`a`}", false, false, "a ann bob old"),
        ("{team=`a`}", false, true, ""),
        ("{user=`eve`}", true, true, "b eve"),
        ("{user=`old`}", true, true, "old"),
    ] {
        let requests = [Erasure { matchers: &matchers(selector), takes_whole_streams }];
        let found = table.candidates(&tenant(), &requests, &requests, |_| has_expired);
        let found: Vec<&str> = found.iter().map(|(_, value)| value).collect();
        assert_eq!(found.join(" "), expected, "{selector} {takes_whole_streams} {has_expired}");
    }
}

#[test]
fn selectors_lose_only_the_erased_values() {
    for (selector, expected) in [
        ("{user=`ann`,team=`ann`}", r#"{user="__demoted__", team="ann"}"#),
        ("{user!=`ann`}", r#"{user!="__demoted__"}"#),
        ("{user=~`(ann|bob)`}", r#"{user=~"bob|__demoted__"}"#),
        (r"{user!~`e@x\.org|e@x.org|anna`}", r#"{user!~"anna|__demoted__"}"#),
        (r"{user=~`(?i)^e@x\.org.*`}", r#"{user=~"__demoted__"}"#),
        ("{user=~`anna.*`}", "{user=~`anna.*`}"),
        ("{user=~`.+`}", "{user=~`.+`}"),
    ] {
        assert_eq!(selectors::without(selector.to_owned(), &users(&["ann", "e@x.org"])), expected);
    }
}

#[test]
fn erasure_does_not_change_which_labels_expire() {
    for (count, has_few) in [(3, true), (250, true), (251, false)] {
        let streams: Vec<String> = (0..count).map(|number| format!("a/{number}")).collect();
        let mut table = table(&Vec::from_iter(streams.iter().map(String::as_str)), &[]);
        table.erase(&tenant(), &users(&["0"]));
        assert_eq!(table.expire(&tenant(), |_| true), !has_few, "{count}");
    }
}

#[test]
fn the_sample_has_all_counts_and_a_mark_that_lapses_with_new_ones() {
    const REQUEST: u64 = 0x5bef_7623_0770_1a31;
    let mut erased = table(&["a/ann", "a/bob", "a/eve"], &["{user=`ann`}"]);
    erased.erase(&tenant(), &users(&["ann", "eve"]));
    assert_same_counts(&erased, &table(&["a/__demoted__", "a/bob", "a/__demoted__"], &[r#"{user="__demoted__"}"#]));

    let sample = include_bytes!("../../samples/erased-v1.bin");
    let mut stored = Table::decode(sample, |_| true).unwrap();
    assert_eq!(stored.accounts[&tenant()].rows, erased.accounts[&tenant()].rows);
    assert_eq!(Table::contained(sample), [INCREMENT_ID_MIN, stored.marks(&tenant())(REQUEST)]);
    stored.merge(table(&["a/ann"], &[]), 0);
    assert!(!Table::contained(sample).contains(&stored.marks(&tenant())(REQUEST)));
}
