//! Tests of numbering, sharing and decoding shapes.

use super::*;
use crate::write::parse::shape_of;

#[test]
fn lines_of_a_shape_get_the_same_number() {
    let mut shapes = Shapes::default();
    let (number, is_new) = shapes.number(&shape_of(r#"{"status":200,"path":"/a"}"#)).unwrap();
    assert!(is_new);
    assert_eq!(shapes.number(&shape_of(r#"{"status":404,"path":""}"#)), Some((number, false)));
}

#[test]
fn stored_shapes_have_the_keys_of_their_slots() {
    // `a=_ b=_` with the keys 0 and 1, and `b=_` with the key 1.
    let stored = b"\x02\x0a\x02a=\xff\x04 b=\xff\x04\x00\x01\x05\x02b=\xff\x04\x01";
    let decoded = SectionShapes::decode(&mut Reader::new(stored)).unwrap();
    assert_eq!([decoded.keys(0), decoded.keys(1)], [&[0, 1][..], &[1]]);
    for len in 0..stored.len() {
        assert!(SectionShapes::decode(&mut Reader::new(&stored[..len])).is_none(), "cut at {len}");
    }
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
