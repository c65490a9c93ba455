//! Tests of numbering, sharing and decoding shapes.

use super::*;
use crate::columns::parse::shape_of;

#[test]
fn lines_of_a_shape_get_the_same_number() {
    let mut shapes = Shapes::default();
    let (number, is_new) = shapes.number(&shape_of(r#"{"status":200,"path":"/a"}"#)).unwrap();
    assert!(is_new);
    assert_eq!(shapes.number(&shape_of(r#"{"status":404,"path":""}"#)), Some((number, false)));
}

#[test]
fn shapes_share_the_columns_of_their_keys() {
    let (mut page, mut section) = (Shapes::default(), SectionShapes::default());
    let lines = [
        r#"{"a":1,"b":{"a":2},"c":[3,4]}"#,
        r#"{"c":[3,4],"b":{"a":2}}"#,
        "a=1 b=2 a=3",
        "b=1 a=2",
        "took 5 of 7",
        "took 5 of x",
    ];
    let keys = lines.map(|line| {
        let (number, _) = page.number(&shape_of(line)).unwrap();
        let interned = section.intern(&page, number, 0).unwrap();
        section.keys(interned).to_vec()
    });
    let expect: [&[u32]; 6] = [&[0, 1, 2, 3], &[2, 3, 0], &[4, 5, 6], &[5, 4], &[7, 8], &[7]];
    assert_eq!(keys, expect.map(<[u32]>::to_vec));
    let mut out = Vec::new();
    section.encode(&mut out);
    let decoded = SectionShapes::decode(&mut Reader::new(&out)).unwrap();
    assert!((0..lines.len()).all(|shape| decoded.keys(shape) == section.keys(shape)));
    for len in 0..out.len() {
        assert!(SectionShapes::decode(&mut Reader::new(&out[..len])).is_none(), "cut at {len}");
    }
}

#[test]
fn text_shares_columns_by_the_place_of_a_word_within_its_family() {
    let (mut page, mut section) = (Shapes::default(), SectionShapes::default());
    let lines = [("1 INFO x (2) 3", 0), ("1 7 x (2) 3", 0), ("1 WARN   x (2) 3", 0), ("1 - x (2) 3", 1)];
    let keys = lines.map(|(line, family)| {
        let (number, _) = page.number(&shape_of(line)).unwrap();
        let interned = section.intern(&page, number, family).unwrap();
        section.keys(interned).to_vec()
    });
    let expect: [&[u32]; 4] = [&[0, 1, 2], &[0, 3, 4, 2], &[0, 5, 2], &[6, 7, 8]];
    assert_eq!(keys, expect.map(<[u32]>::to_vec));
}

#[test]
fn invalid_shapes_are_rejected() {
    for written in [&b""[..], b"\0text", b"\x01text\xff", b"\x01text\xff\x0a", b"\x02a=\xff\x06"] {
        assert_eq!(Shapes::default().number(written), None, "{written:?}");
    }
    // One shape with one slot: format 1 has the endings up to 5.
    for ending in 1..=9 {
        let decoded = SectionShapes::decode(&mut Reader::new(&[1, 3, 1, MARK, ending, 0]));
        assert_eq!(decoded.is_some(), ending <= 5, "{ending}");
    }
}

#[test]
fn stored_endings_keep_their_meaning() {
    use Ending::*;
    let cases: [(&[u8], LineKind, &[Ending]); 4] = [
        (
            b"\x01{\"a\":\"\xff\x01\",\"b\":\"{\\\"c\\\":[\xff\x03,\\\"\xff\x05\\\"]}\"}",
            LineKind::Json,
            &[Quoted, Bare, Nested],
        ),
        (b"\x02a=\"\xff\x02\" b=\xff\x04", LineKind::Logfmt, &[Filled, Word]),
        (
            b"\x03\xff\x05 \"\xff\x03 \xff\x03 \xff\x03\" \"\xff\x01\" \"\xff\x02\"",
            LineKind::Text,
            &[Digits, Token, Token, Token, Phrase, OddPhrase],
        ),
        (b"\x03{\"a\":\"\xff\x01\",\"headers\":\xff\x04}", LineKind::Json, &[Quoted, Object]),
    ];
    for (written, kind, endings) in cases {
        let mut shapes = Shapes::default();
        shapes.number(written).unwrap();
        let shape = shapes.get(0).unwrap();
        assert_eq!(shape.kind, kind);
        assert_eq!(shape.slots.iter().map(|slot| slot.ending).collect::<Vec<_>>(), endings);
    }
    let lines = [r#"{"a":"x","b":"{\"c\":[1,\"y\"]}"}"#, r#"a="x" b=y"#, r#"1 "GET / HTTP/1.1" "x y" " z""#];
    for (line, (written, ..)) in lines.into_iter().zip(cases) {
        assert_eq!(shape_of(line), written, "{line}");
    }
}
