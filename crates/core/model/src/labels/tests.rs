use super::*;

#[test]
fn canonical_form() {
    let cases: &[(&[(&str, &str)], &str)] = &[
        (&[], "{}"),
        (&[("b", "2"), ("a", "1")], r#"{a="1", b="2"}"#),
        (&[("a", "1"), ("a", "2")], r#"{a="2"}"#),
        (&[("a", ""), ("b", "x")], r#"{b="x"}"#),
        (&[("a", "q\"\\\n\u{1}é")], "{a=\"q\\\"\\\\\\n\\x01é\"}"),
    ];
    for (pairs, expect) in cases {
        assert_eq!(Labels::from_pairs(pairs.iter().copied()).to_string(), *expect);
    }
}

#[test]
fn identity_does_not_depend_on_the_order_of_pairs() {
    let a = Labels::from_pairs([("x", "1"), ("service_name", "s")]);
    let b = Labels::from_pairs([("service_name", "s"), ("x", "1")]);
    assert_eq!(a, b);
    assert_eq!(a.hash64(), b.hash64());
    assert_ne!(Labels::from_pairs([("ab", "c")]).hash64(), Labels::from_pairs([("a", "bc")]).hash64());
}

/// The hash is stored and sent: it is that of the text and the ends of names and values, each in four bytes.
#[test]
fn the_hash_is_that_of_text_and_ends() {
    for len in [0, 1, 600] {
        let value = "v".repeat(len);
        let labels = Labels::from_pairs([("ab", "c"), ("d", &value)]);
        let mut bytes = format!("abc{}{value}", if len > 0 { "d" } else { "" }).into_bytes();
        let ends: &[u32] = if len > 0 { &[2, 3, 4, 4 + len as u32] } else { &[2, 3] };
        bytes.extend(ends.iter().flat_map(|end| end.to_le_bytes()));
        assert_eq!(labels.hash64(), xxh3_64(&bytes), "{len}");
    }
}

#[test]
fn merging_is_adding_one_to_the_other() {
    let sets: [&[(&str, &str)]; 5] = [
        &[],
        &[("a", "1")],
        &[("a", "2"), ("b", "1")],
        &[("c", "1"), ("service_name", "s")],
        &[("b", "2"), ("z", "1")],
    ];
    for a in sets {
        for b in sets {
            let expect = Labels::from_pairs(a.iter().chain(b).copied());
            let merged = Labels::from_pairs(a.iter().copied()).merged(&Labels::from_pairs(b.iter().copied()));
            assert_eq!((merged.to_string(), merged.service()), (expect.to_string(), expect.service()));
            assert_eq!(merged, expect);
        }
    }
}

#[test]
fn services_lie_side_by_side() {
    let mut all = [
        Labels::from_pairs([("a", "1"), ("service_name", "z")]),
        Labels::from_pairs([("b", "1"), ("service_name", "a")]),
        Labels::from_pairs([("a", "2"), ("service_name", "z")]),
    ];
    all.sort();
    let services: Vec<_> = all.iter().map(|l| l.get("service_name").unwrap_or("")).collect();
    assert_eq!(services, ["a", "z", "z"]);
}

#[test]
fn order_is_that_of_service_and_pairs() {
    let sets: &[&[(&str, &str)]] = &[
        &[],
        &[("a", "1")],
        &[("a", "10")],
        &[("a", "1"), ("b", "2")],
        &[("a", "1"), ("b", "3"), ("c", "1")],
        &[("a1", "")],
        &[("a1", "x")],
        &[("aa", "b")],
        &[("a", "ab")],
        &[("a", "1"), ("service_name", "s")],
        &[("a", "2"), ("service_name", "s")],
        &[("a", "12"), ("service_name", "s")],
        &[("service_name", "r"), ("z", "1")],
        &[("a", "\u{e9}")],
        &[("a", "1\0")],
        &[("a", "1\0"), ("b", "2")],
        &[("a", "1\u{0}1")],
        &[("a", "1"), ("b", "2"), ("c", "3"), ("d", "4"), ("e", "5"), ("f", "6"), ("g", "7"), ("h", "8")],
        &[("a", "1"), ("b", "2"), ("c", "3"), ("d", "4"), ("e", "5"), ("f", "6"), ("g", "7"), ("h", "9")],
    ];
    let sets: Vec<Labels> = sets.iter().map(|pairs| Labels::from_pairs(pairs.iter().copied())).collect();
    for a in &sets {
        for b in &sets {
            let service = |l: &Labels| l.get("service_name").unwrap_or("").to_owned();
            let expect = service(a).cmp(&service(b)).then_with(|| a.iter().cmp(b.iter()));
            assert_eq!(a.cmp(b), expect, "{a} {b}");
            let key = |labels: &Labels| {
                let mut key = Vec::new();
                labels.sort_key(&mut key);
                key
            };
            assert_eq!(key(a).cmp(&key(b)), expect, "{a} {b}");
        }
    }
}

#[test]
fn encoding_round_trips() {
    let labels = Labels::from_pairs([("app", "x"), ("ns", "y")]);
    let mut out = Vec::new();
    labels.encode(&mut out);
    assert_eq!(Labels::decode(&mut Reader::new(&out)), Some(labels.clone()));
    assert_eq!(Labels::decode(&mut Reader::new(&out[..out.len() - 1])), None);
    let in_another_order = b"\x03\x02ns\x01y\x03app\x01w\x03app\x01x";
    assert_eq!(Labels::decode(&mut Reader::new(in_another_order)), Some(labels));
}

#[test]
fn a_character_that_spans_name_and_value_is_not_decoded() {
    let [first, second] = *"é".as_bytes() else { panic!("two bytes") };
    assert!(Labels::decode(&mut Reader::new(&[1, 1, first, 1, second])).is_none());
    assert!(Labels::decode(&mut Reader::new(&[1, 1, b'a', 2, first, second])).is_some());
}
