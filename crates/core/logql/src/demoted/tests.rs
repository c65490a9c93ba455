use skald_model::{RowsBuilder, Timestamp};

use super::*;
use crate::parse_matchers_allow_empty;

fn stored() -> Labels {
    Labels::from_pairs([("app", "a"), ("pod", DEMOTED_VALUE)])
}

/// Rows with the pods `x`, `y`, none and `x`. With `sparse`, other keys have taken all columns.
fn rows(sparse: bool) -> Rows {
    let keys: Vec<String> = (0..if sparse { 70 } else { 1 }).map(|i| format!("key{i}")).collect();
    let mut rows = RowsBuilder::new();
    for (i, pod) in ["x", "y", "", "x"].into_iter().enumerate() {
        let metadata = keys.iter().map(|key| (key.as_str(), &b"1"[..])).chain([("pod", pod.as_bytes())]);
        rows.push(&stored(), Timestamp(i as i64), 0, b"pod=inner", metadata);
    }
    let rows = rows.finish();
    assert_eq!(rows.metadata.column("pod").is_none(), sparse);
    rows
}

#[test]
fn matchers_test_the_values_of_rows() {
    let cases: [(&str, &[i64]); 7] = [
        (r#"{app="a"}"#, &[0, 1, 2, 3]),
        (r#"{pod="x"}"#, &[0, 3]),
        (r#"{pod!="x"}"#, &[1, 2]),
        (r#"{pod=~".+", pod!~"x|z"}"#, &[1]),
        (r#"{pod=""}"#, &[2]),
        (r#"{pod="__demoted__"}"#, &[]),
        (r#"{pod=~"_.*"}"#, &[]),
    ];
    for (selector, expect) in cases {
        let matchers = parse_matchers_allow_empty(selector).unwrap();
        assert!(may_match(&matchers, &stored()), "{selector}");
        for sparse in [false, true] {
            assert_eq!(keep_matching(&matchers, rows(sparse)).timestamps, expect, "{selector}");
        }
    }
    assert!(!may_match(&parse_matchers_allow_empty(r#"{app="b", pod="x"}"#).unwrap(), &stored()));
}

#[test]
fn stubs_keep_only_demoted_values() {
    let mut ordinary = RowsBuilder::new();
    ordinary.push(&Labels::from_pairs([("app", "b")]), Timestamp(0), 0, b"", [("pod", &b"metadata"[..])]);
    let stubs = stubs(&[rows(false), ordinary.finish()].into_iter().collect(), false);
    let values: Vec<Vec<_>> = (0..stubs.len()).map(|row| stubs.metadata.row(row).collect()).collect();
    let pod = |value: &'static str| vec![("pod", value.as_bytes())];
    assert_eq!(values, [pod("x"), pod("y"), vec![], pod("x"), vec![]]);
}

#[test]
fn a_full_listing_falls_back_to_the_stored_stream() {
    let restored = |i: usize| Labels::from_pairs([("app", "a"), ("pod", &i.to_string())]);
    for name in [None, Some("pod")] {
        let mut listing = Listing::new(name);
        for i in (0..Listing::RESTORED_MAX).chain([7]) {
            assert_eq!(listing.entry(&stored(), restored(i)).get("pod"), Some(&*i.to_string()));
        }
        assert_eq!(listing.entry(&stored(), restored(Listing::RESTORED_MAX)), stored());
    }
}
