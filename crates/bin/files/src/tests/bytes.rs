//! Encodings, zeros and archives.

use std::io::Write;

use encoding_rs::{EUC_KR, GBK, ISO_2022_JP, SHIFT_JIS, UTF_8, WINDOWS_1251, WINDOWS_1252};

use super::{Folder, Read, tar_of, zip_of};
use crate::{Assumption, Reader, lines::LINE_BYTES_MAX};

#[test]
fn each_file_has_its_own_encoding() {
    let ascii = format!("{}\n", "x".repeat(9999)).repeat(30);
    for (encoding, line) in [
        (EUC_KR, "주문 결제에 실패했습니다"),
        (GBK, "订单支付失败，请稍后重试"),
        (SHIFT_JIS, "注文の支払いに失敗しました"),
        (ISO_2022_JP, "注文の支払いに失敗しました"),
        (WINDOWS_1251, "Не удалось оплатить заказ"),
        (WINDOWS_1252, "Grüße aus Köln"),
        (UTF_8, "주문 결제에 실패했습니다"),
    ] {
        let folder = Folder::of(&[("a", encoding.encode(&format!("{ascii}{line}\n")).0)]);
        let read = folder.read("");
        assert_eq!(read.texts().last(), Some(&line), "{encoding:?}");
        assert_eq!(read.assumptions.contains(&Assumption::Encoding(encoding.name())), encoding != UTF_8);
    }
}

#[test]
fn the_option_replaces_the_guess_and_leaves_utf8_alone() {
    for (encoding, word) in [(EUC_KR, "실패"), (ISO_2022_JP, "失敗"), (WINDOWS_1252, "é")] {
        let mixed = [&*encoding.encode(word).0, "\n성공\n".as_bytes(), &*encoding.encode(word).0].concat();
        let folder = Folder::of(&[("a", &*mixed), ("b", "성공\n".as_bytes())]);
        let reader = |keeps_named_text| Reader { code_page: Some(encoding), keeps_named_text, ..Reader::default() };
        let read = folder.read_with(reader(false), "", &[]);
        assert_eq!(read.texts(), [word, "성공", word, "성공"]);
        assert!(!read.assumptions.iter().any(|assumption| matches!(assumption, Assumption::Encoding(_))));
        assert_eq!(folder.read_with(reader(true), "a", &[]).texts(), [word, "성공", word]);
    }
}

#[test]
fn a_bad_byte_changes_no_other_line_and_the_guess_is_named() {
    let line = "주문 \x1b[31m결제\x1b(B\x1b[m";
    for bad in [&b"user \xff"[..], &"실패".as_bytes()[..2]] {
        let read = Folder::of(&[("a", [line.as_bytes(), bad, line.as_bytes()].join(&b'\n'))]).read("");
        assert!(matches!(read.texts()[..], [first, _, last] if first == line && last == line), "{:?}", read.texts());
        assert!(read.assumptions.iter().any(|assumption| matches!(assumption, Assumption::Encoding(_))));
    }
}

#[test]
fn a_cut_character_changes_no_other_character_of_its_line() {
    for word in ["결제에 실패", "Grüße aus Kö", "José Mü", "실패"] {
        let cut = &word.as_bytes()[..word.len() - 1];
        let shown = String::from_utf8_lossy(cut);
        let read = Read::of("a", cut, false);
        assert_eq!((read.texts(), &*read.assumptions), (vec![&*shown], &[Assumption::NoTimes][..]));
        let array = [br#"[{"a":""#, word.as_bytes(), br#""},{"a":""#, cut, br#""}]"#].concat();
        assert_eq!(Read::of("a", &array, false).texts(), [word, &*shown].map(|text| format!(r#"{{"a":"{text}"}}"#)));
        let read = Read::of("a", &[cut, b"\nGr\xfc\xdfe aus K\xf6ln"].concat(), false);
        assert_eq!(read.texts(), [&*shown, "Grüße aus Köln"]);
    }
}

#[test]
fn a_line_of_a_code_page_may_look_like_damaged_utf8() {
    let lines = ["订单支付失败，请稍后重试", "系统失败"];
    let chunks = Vec::from_iter(GBK.encode(lines[1]).0.utf8_chunks().map(|chunk| chunk.valid().chars().count()));
    assert_eq!(chunks, [3, 0]);
    assert_eq!(Read::of("a", &GBK.encode(&lines.join("\n")).0, false).texts(), lines);
    let lines = ["Die Größe wurde überschritten", "„Gruß“", "«CAFÉ»"];
    assert_eq!(Read::of("a", &WINDOWS_1252.encode(&lines.join("\n")).0, false).texts(), lines);
}

#[test]
fn a_long_line_of_json_is_not_cut_within_a_character() {
    let record = format!(r#"{{"a":"{}"}}"#, "결".repeat(50_000));
    let records = vec![&*record; LINE_BYTES_MAX / record.len() + 9];
    // At least one of these shifts puts the limit within a character.
    for shift in ["", " "] {
        let read = Read::of("a", format!("[{shift}{}]", records.join(",")).as_bytes(), false);
        assert!(read.texts() == records, "{:?}", read.notes);
    }
}

#[test]
fn runs_of_zeros_are_no_part_of_a_log() {
    for zeros in [4, 300, 100_000] {
        let text =
            "~the first line\nhalf of the sec~the third line\nthe fourth line\n~".replace('~', &"\0".repeat(zeros));
        let expected = ["the first line", "half of the sec", "the third line", "the fourth line"];
        assert_eq!(Read::of("a", text.as_bytes(), false).texts(), expected);
    }
    let padded = format!("{:\0<32}{:\0<256}", "pts/0", "a.host.with.a.long.name.example.com").repeat(9);
    assert_eq!(Read::of("a", padded.as_bytes(), false).notes, ["a is left out: it is binary"]);
}

#[test]
fn all_that_is_left_out_is_named() {
    let members = [".pm2/logs/a.log", ".ssh/key", ".git/logs/HEAD", "proc/1/maps", "src/a.py", "process.log"];
    let archive = tar_of(&members.map(|name| (name, name.as_bytes())));
    let folder =
        Folder::of(&[("a.tar", &*archive), ("b.py", b"x"), ("empty", b""), ("etc/x/y", b"x"), ("proc/z", b"x")]);
    let read = folder.read_with(Reader::default(), "", &["proc/", "*.py", "etc/*", "*tmp*"]);
    assert_eq!((read.texts(), read.notes.len()), (vec![".pm2/logs/a.log", "process.log"], 8));
}

#[test]
fn archives_are_read_and_checked_to_their_end() {
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    let tars = [tar_of(&[("a", b"one")]), tar_of(&[("b.zip", &zip_of("c", b"two"))])].concat();
    gzip.write_all(&zstd::decode_all(&*tars).unwrap()).unwrap();
    let tars = gzip.finish().unwrap();
    // Without long matches, Deflate is also Deflate64.
    let mut zip = zip_of("a", b"one\ntwo\n");
    let directory = zip.windows(4).position(|mark| mark == b"PK\x01\x02").unwrap();
    (zip[8], zip[directory + 10]) = (9, 9);
    for (checksum, mut bytes) in [(tars.len() - 8, tars), (directory + 16, zip)] {
        let read = Read::of("x", &bytes, false);
        assert_eq!((read.texts(), &*read.notes), (vec!["one", "two"], &[][..]));
        bytes[checksum] ^= 1;
        assert_eq!(Read::of("x", &bytes, false).notes.len(), 1);
    }
}

#[test]
fn lines_of_utf8_survive_in_a_code_page() {
    for (encoding, text, later) in [
        (WINDOWS_1252, "user José\n", "größe"),
        (WINDOWS_1251, "Не вдалося оплатити замовлення\n", "Так"),
        (SHIFT_JIS, "注文の支払いに失敗しました\n", "成功"),
        (ISO_2022_JP, "注文の支払いに失敗しました\n", "成功"),
    ] {
        let text = text.repeat(9);
        let folder = Folder::of(&[("a", [&*encoding.encode(&text).0, later.as_bytes()].concat())]);
        assert_eq!(folder.read("").texts().join("\n"), text + later);
    }
}
