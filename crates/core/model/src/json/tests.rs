use proptest::{prelude::*, test_runner::RngSeed};
use serde_json::value::RawValue;

use super::*;

fn unescaped(content: &str) -> Option<String> {
    let mut out = Vec::new();
    unescape(content.as_bytes(), Dialect::STANDARD, &mut out).ok()?;
    Some(String::from_utf8(out).unwrap())
}

/// Contents of strings with all kinds of escapes but lone surrogates, which `serde_json` rejects.
fn valid_content() -> impl Strategy<Value = String> {
    let piece = prop_oneof![
        "[a-z é😀'#\\]]{0,9}",
        (30..90usize).prop_map(|len| "x".repeat(len)),
        r#"\\["\\/bfnrt]"#,
        r"\\u[0-9a-cefA-CEF][0-9a-fA-F]{3}",
        r"\\ud[89ab][0-9a-f]{2}\\uD[C-F][0-9A-F]{2}",
    ];
    prop::collection::vec(piece, 0..8).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn strings_end_where_serde_json_ends_them(content in valid_content(), after in r#"["\\, a]{0,12}"#) {
        let text = format!("\"{content}\"{after}");
        let mut values = serde_json::Deserializer::from_str(&text).into_iter::<String>();
        prop_assert_eq!(unescaped(&content), Some(values.next().unwrap().unwrap()));
        let end = StringEnd { quote: values.byte_offset() - 1, has_escapes: content.contains('\\') };
        for len in 0..=text.len() {
            prop_assert_eq!(string_end(&text.as_bytes()[..len], 1), (len > end.quote).then_some(end));
        }
    }

    #[test]
    fn escapes_are_rejected_as_by_serde_json(
        before in valid_content(),
        suspect in r"(\\[\\nx'U]?|\\u[0a+g]{0,5}){1,2}",
    ) {
        let content = before + &suspect;
        let expect = serde_json::from_str::<String>(&format!("\"{content}\"")).ok();
        prop_assert_eq!(escapes_are_valid(content.as_bytes(), Dialect::STANDARD), expect.is_some());
        prop_assert_eq!(unescaped(&content), expect);
    }

    #[test]
    fn lone_surrogates_are_replaced(units in prop::collection::vec(0xd700..0xe100u16, 0..6)) {
        let content: String = units.iter().map(|unit| format!("\\u{unit:04x}")).collect();
        prop_assert!(escapes_are_valid(content.as_bytes(), Dialect::STANDARD));
        prop_assert_eq!(unescaped(&content), Some(String::from_utf16_lossy(&units)));
    }
}

#[test]
fn an_invalid_escape_is_located_and_the_text_before_it_is_kept() {
    for (content, at, before) in [(r"\", 0, ""), (r"a\n\x", 3, "a\n"), (r"\ud83d\u12", 6, "\u{fffd}")] {
        let mut out = Vec::new();
        assert_eq!(unescape(content.as_bytes(), Dialect::STANDARD, &mut out), Err(InvalidEscape { at }), "{content}");
        assert_eq!(out, before.as_bytes(), "{content}");
    }
}

#[test]
fn all_short_numbers_are_judged_as_by_serde_json() {
    let mut texts = vec![String::new()];
    for _ in 0..6 {
        texts = texts.iter().flat_map(|text| "01-+.e".chars().map(move |next| format!("{text}{next}"))).collect();
        for text in &texts {
            // A raw value has no limit on its magnitude.
            let is_number = serde_json::from_str::<&RawValue>(text).is_ok();
            assert_eq!(number_end(text.as_bytes(), 0) == Some(text.len()), is_number, "{text}");
        }
    }
}

#[test]
fn numbers_end_before_other_text() {
    let cases =
        [("[-0.25E+19,", Some(10)), ("[1-2", Some(2)), ("[0]", Some(2)), ("[07", None), ("[1.]", None), ("", None)];
    for (text, expect) in cases {
        assert_eq!(number_end(text.as_bytes(), 1), expect, "{text}");
    }
}

#[test]
fn whitespace_is_that_of_serde_json() {
    for byte in 0..=u8::MAX {
        let text = [b'[', b']', byte, byte];
        let expect = if serde_json::from_slice::<&RawValue>(&text).is_ok() { 4 } else { 2 };
        assert_eq!(whitespace_end(&text, 2), expect, "{byte}");
    }
}
