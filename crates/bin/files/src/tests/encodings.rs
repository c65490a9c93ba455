//! The one encoding of a file, and the characters that are not in it.

use std::{io::Write, path::Path};

use encoding_rs::{EUC_KR, GBK, ISO_2022_JP, SHIFT_JIS, UTF_8, WINDOWS_1251, WINDOWS_1252};
use proptest::{prelude::*, sample::select, test_runner::RngSeed};

use super::{Folder, Read};
use crate::{Assumption, CodePage, Reader, Unreadable, lines::READ_BYTES};

/// An encoding, a sentence, and words that are valid or nearly valid UTF-8 in it.
const LANGUAGES: [(CodePage, &str, &[&str]); 6] = [
    (EUC_KR, "주문 결제에 실패했습니다", &["체크", "3회"]),
    (GBK, "订单支付失败，请稍后重试", &["系统失败", "状态", "未知"]),
    (SHIFT_JIS, "注文の支払いに失敗しました", &["ﾃｽ"]),
    (ISO_2022_JP, "注文の支払いに失敗しました", &["成功"]),
    (WINDOWS_1251, "Не удалось оплатить заказ", &["Её заказ"]),
    (WINDOWS_1252, "Die Größe wurde überschritten", &["„Gruß“", "«CAFÉ»", "café"]),
];

fn read(name: &str, bytes: &[u8], code_page: Option<CodePage>) -> Read {
    let mut read = Read::default();
    let reader = Reader { code_page, ..Reader::default() };
    let outcome = reader.read_bytes(Path::new(name), bytes, &mut |event| read.add(event, 0));
    read.notes.extend(outcome.err().map(|error| error.to_string()));
    read
}

fn guess(read: &Read) -> Option<&'static str> {
    read.assumptions.iter().find_map(|it| if let Assumption::Encoding(name) = it { Some(*name) } else { None })
}

fn unreadable(first: &str, encoding: CodePage, characters: usize) -> Vec<Unreadable> {
    vec![Unreadable { first: first.to_owned(), encoding: encoding.name(), characters: characters as u64 }]
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut out = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    out.write_all(bytes).unwrap();
    out.finish().unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn every_line_of_a_code_page_is_converted(
        (encoding, sentence, words) in select(&LANGUAGES[..]),
        // The text begins at the start, or around the end of a block.
        ascii_bytes in prop_oneof![0..200usize, READ_BYTES - 30..READ_BYTES + 30],
        picks in prop::collection::vec(0..8usize, 1..12),
        ending in select(&["\n", "\r\n"][..]),
        (is_given, is_compressed) in any::<(bool, bool)>(),
    ) {
        let mut lines = Vec::from_iter("x".repeat(ascii_bytes).as_bytes().chunks(9999).map(|xs| "x".repeat(xs.len())));
        lines.extend(picks.iter().map(|pick| format!("job {}", words.get(*pick).unwrap_or(&"done"))));
        lines.extend((0..12).map(|n| format!("job {n} {sentence}")));
        lines.extend(words.iter().map(|word| format!("job {word}")));
        let bytes = encoding.encode(&lines.join(ending)).0.into_owned();
        let read = read("a", &if is_compressed { gzip(&bytes) } else { bytes }, is_given.then_some(encoding));
        prop_assert!(read.texts() == lines, "{:?}", read.texts().last());
        prop_assert_eq!(guess(&read), (!is_given).then(|| encoding.name()));
        prop_assert_eq!(read.unreadable, []);
    }

    #[test]
    fn cut_characters_change_no_other_character(
        lines in prop::collection::vec(("[a-z]{1,5}", "[éö결実😀]{1,3}", any::<bool>()), 1..12),
        given in prop::option::of(select(vec![EUC_KR, GBK, WINDOWS_1252])),
    ) {
        let cut = |(start, end, is_cut): &(String, String, bool)| {
            [start.as_bytes(), &end.as_bytes()[..end.len() - usize::from(*is_cut)], b"..."].concat()
        };
        let cuts = lines.iter().filter(|(.., is_cut)| *is_cut).count();
        prop_assume!(lines.iter().map(|(_, end, _)| end.chars().count()).sum::<usize>() >= 2 * cuts);
        let bytes = Vec::from_iter(lines.iter().map(cut)).join(&b'\n');
        let read = read("a", &bytes, given);
        prop_assert_eq!(read.texts().join("\n"), String::from_utf8_lossy(&bytes));
        prop_assert_eq!(guess(&read), None);
        let first = lines.iter().position(|(.., is_cut)| *is_cut);
        let expected = first.map_or(Vec::new(), |first| unreadable(&format!("line {}", first + 1), UTF_8, cuts));
        prop_assert_eq!(read.unreadable, expected);
    }

    #[test]
    fn the_first_line_in_another_encoding_is_named(
        (encoding, sentence, _) in select(&LANGUAGES[..]),
        (before, after) in (0..20usize, 8..20usize),
        (is_given, is_mostly_utf8) in any::<(bool, bool)>(),
    ) {
        // An odd number of bytes before a space is invalid in the encodings with pairs of bytes.
        let (legacy, utf8) = (encoding.encode(sentence).0, "결제에 실패했다".as_bytes());
        let (usual, other) = if is_mostly_utf8 { (utf8, &*legacy) } else { (&*legacy, utf8) };
        let lines = [vec![usual; before], vec![other], vec![usual; after]].concat();
        let read = read("a", &lines.join(&b'\n'), is_given.then_some(encoding));
        // ISO-2022-JP has no invalid sequences, so one character of UTF-8 decides.
        let stays_utf8 = is_mostly_utf8 || encoding == ISO_2022_JP;
        let is_other_garbled = stays_utf8 == is_mostly_utf8;
        let first = if is_other_garbled { before + 1 } else { 1 + usize::from(before == 0) };
        prop_assert_eq!(&read.unreadable[0].first, &format!("line {first}"));
        let kept = if stays_utf8 { "결제에 실패했다" } else { sentence };
        let count = read.texts().iter().filter(|text| **text == kept).count();
        prop_assert_eq!(count, if is_other_garbled { before + after } else { 1 });
    }
}

#[test]
fn one_line_after_much_ascii_decides() {
    let ascii = format!("{}\n", "x".repeat(9999)).repeat(900);
    for (encoding, line, _) in LANGUAGES.into_iter().chain([(UTF_8, "주문 결제에 실패했습니다", &[][..])]) {
        let read = read("a", &[ascii.as_bytes(), &encoding.encode(line).0].concat(), None);
        assert_eq!((read.texts().last(), guess(&read)), (Some(&line), (encoding != UTF_8).then(|| encoding.name())));
    }
}

#[test]
fn one_word_may_be_all_the_evidence() {
    for text in ["café", "user José\nup", "Grüße aus Köln"] {
        let read = read("a", &WINDOWS_1252.encode(text).0, None);
        assert_eq!((&*read.texts().join("\n"), guess(&read)), (text, Some("windows-1252")));
    }
}

#[test]
fn the_option_replaces_the_guess_and_leaves_utf8_alone() {
    for (encoding, word) in [(EUC_KR, "실패"), (ISO_2022_JP, "失敗"), (WINDOWS_1252, "é")] {
        let folder = Folder::of(&[("a", &*encoding.encode(word).0), ("b", "성공\n".as_bytes())]);
        let reader = |keeps_named_text| Reader { code_page: Some(encoding), keeps_named_text, ..Reader::default() };
        let read = folder.read_with(reader(false), "", &[]);
        assert_eq!((read.texts(), guess(&read)), (vec![word, "성공"], None));
        assert_eq!(folder.read_with(reader(true), "a", &[]).texts(), [word]);
        assert_eq!(folder.read_with(reader(true), "b", &[]).texts(), ["성공"]);
    }
}

#[test]
fn colours_are_no_evidence() {
    let colours = "\x1b[31mfailed\x1b(B\x1b[m";
    for (encoding, line) in [(UTF_8, "주문 결제에 실패했습니다"), (ISO_2022_JP, "注文の支払いに失敗しました")]
    {
        let bytes = [colours.as_bytes(), b"\nup\n", &encoding.encode(line).0].concat();
        assert_eq!(read("a", &bytes, None).texts(), [colours, "up", line]);
    }
}

#[test]
fn records_count_invalid_bytes_but_no_written_replacement_character() {
    for (name, bytes, last, expected) in [
        ("a.csv", &b"a,b\n\xc3\xa9,\xef\xbf\xbd"[..], "{\"a\":\"é\",\"b\":\"\u{fffd}\"}", Vec::new()),
        (
            "a.csv",
            b"a,b\n\xc3\xa9,\xc3\xa9\n,\xc3\\\xc3",
            "{\"a\":\"\",\"b\":\"\u{fffd}\\\\\u{fffd}\"}",
            unreadable("record 2", UTF_8, 2),
        ),
        ("a.csv", b"a,\xc3\n\xc3\xa9,1", "{\"a\":\"é\",\"\u{fffd}\":\"1\"}", unreadable("record 1", UTF_8, 1)),
        ("a", b"[{\"a\":\"\xc3\xa9\"},{\"a\":\"\xc3\"}]", "{\"a\":\"\u{fffd}\"}", unreadable("record 2", UTF_8, 1)),
        ("a", b"\xef\xbf\xbd", "\u{fffd}", Vec::new()),
    ] {
        let read = read(name, bytes, None);
        assert_eq!((read.texts().last(), &read.unreadable), (Some(&last), &expected));
    }
}

#[test]
fn a_file_that_ends_too_early_keeps_its_whole_lines() {
    for (encoding, sentence) in [(UTF_8, "failed"), (SHIFT_JIS, "注文の支払いに失敗しました")] {
        let bytes = encoding.encode(&format!("{sentence}\n").repeat(20)).0.into_owned();
        assert_eq!(read("a", &bytes[..bytes.len() - 2], None).texts()[..19], [sentence; 19]);
        let packed = gzip(&bytes);
        let read = read("a", &packed[..packed.len() - 4], None);
        assert_eq!((read.texts(), read.notes.len()), (vec![sentence; 20], 1));
    }
}
