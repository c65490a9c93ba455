//! Tests of framing. In expected messages, a final `…` marks truncation.

use proptest::{prelude::*, test_runner::RngSeed};

use super::*;

const BYTES_MAX: usize = 12;

fn describe(message: &RawMessage) -> String {
    format!("{}{}", String::from_utf8_lossy(&message.bytes), if message.truncated { "…" } else { "" })
}

fn decode_all(stream: &[u8], read_bytes: usize) -> Vec<String> {
    messages_within(BYTES_MAX, stream, read_bytes)
}

fn messages_within(bytes_max: usize, stream: &[u8], read_bytes: usize) -> Vec<String> {
    let mut decoder = Decoder::new(bytes_max);
    let mut messages = Vec::new();
    for bytes in stream.chunks(read_bytes) {
        decoder.push(bytes);
        messages.extend(drain(&mut decoder));
        assert!(decoder.compact(0) <= 2 * bytes_max + 2);
    }
    decoder.close(false);
    messages.extend(drain(&mut decoder));
    messages
}

fn drain(decoder: &mut Decoder) -> Vec<String> {
    std::iter::from_fn(|| decoder.next_message()).map(|message| describe(&message)).collect()
}

/// Replaces `@` and `#` with the headers of two hosts, of 28 bytes each, and `*` with 60 letters.
fn expand(text: &str) -> String {
    let text = text.replace('@', "<13>Mar  1 12:00:00 web a1: ").replace('#', "<14>Mar  1 12:00:00 db1 a2: ");
    text.replace('*', &"x".repeat(60))
}

#[test]
fn messages_with_several_lines_or_without_terminators() {
    let cases: &[(&str, &[&str])] = &[
        ("@a\n  at b\r\n\nError: c\n#d\n", &["@a\n  at b\n\nError: c", "#d"]),
        ("@a\n b\0c\0@d\n\0e", &["@a\n b", "c", "@d", "e"]),
        ("a\n b\n", &["a", " b"]),
        ("@a\nCEF:0|A|B|1|2|C|3|\n", &["@a", "CEF:0|A|B|1|2|C|3|"]),
        ("@*\n*\n*\nb\n", &["@*\n*", "@*\nb"]),
        // No terminators.
        ("@a@b#c@*@*@*@d", &["@a", "@b", "#c", "@*", "@*", "@*", "@d"]),
        ("<14>a<11>b <14> c", &["<14>a", "<11>b <14> c"]),
        ("@a@b\n c: 'd'@e", &["@a", "@b\n c: 'd'", "@e"]),
        ("@a\n b@c@d", &["@a\n b", "@c", "@d"]),
        ("@*******@a", &["@***…", "@a"]),
        ("<11>a\n<14>**<14>**<14>b", &["<11>a", "<14>**", "<14>**", "<14>b"]),
        // Headers within the text.
        ("@a@b#c\n", &["@a", "@b#c"]),
        ("@got#a\n@got@b\n", &["@got#a", "@got@b"]),
        ("@got \"#a\"", &["@got \"#a\""]),
        (" @a", &[" @a"]),
    ];
    for (stream, expect) in cases {
        let expect: Vec<_> = expect.iter().map(|message| expand(message)).collect();
        for read_bytes in [1, 7, 100, 1000] {
            let messages = messages_within(208, expand(stream).as_bytes(), read_bytes);
            assert_eq!(messages, expect, "{stream:?} in reads of {read_bytes}");
        }
    }
}

#[test]
fn silence_ends_a_message() {
    // Each message is preceded by the tick that completes it.
    let cases: &[(&str, &[(u32, &str)])] = &[
        ("@a\0", &[(0, "@a")]),
        ("4 <1>a9 <1>", &[(0, "<1>a")]),
        ("@a\n b\n", &[(LINE_TICKS, "@a\n b")]),
        ("@a@b", &[(1, "@a"), (TERMINATOR_TICKS, "@b")]),
        ("@a\0@b#c", &[(0, "@a"), (TERMINATOR_TICKS, "@b"), (TERMINATOR_TICKS, "#c")]),
        ("@a\n@half a mess", &[(TERMINATOR_TICKS, "@a")]),
    ];
    for (stream, expect) in cases {
        let mut decoder = Decoder::new(200);
        decoder.push(expand(stream).as_bytes());
        let mut messages = Vec::new();
        for tick in 0..=TERMINATOR_TICKS {
            messages.extend(drain(&mut decoder).into_iter().map(|message| (tick, message)));
            decoder.tick();
        }
        assert!(!decoder.needs_ticks());
        assert_eq!(messages, expect.iter().map(|(tick, message)| (*tick, expand(message))).collect::<Vec<_>>());
    }
}

#[test]
fn streams() {
    let cases: &[(&str, &[&str])] = &[
        ("<1>a\n<2>b\r\n<3>c\0<4>d\n\0\n\r\n<5>e", &["<1>a", "<2>b", "<3>c", "<4>d", "<5>e"]),
        ("4 <1>a7 <2>b\n\0c5 <3>d\n", &["<1>a", "<2>b\n\0c", "<3>d"]),
        ("4 <1>a\n<2>b\n4 <3>c\r\n4 <4>d", &["<1>a", "<2>b", "<3>c", "<4>d"]),
        // Lines without a priority.
        ("2026 Mar 1\n12: x\n7\n3 <a>\n0 <1>a\n12", &["2026 Mar 1", "12: x", "7", "3 <a>", "0 <1>a", "12"]),
        ("123456789 <1\n", &["123456789 <1"]),
        ("4 <1>a4 bare", &["<1>a", "bare"]),
        // The length limit.
        ("<1>456789012\r\n14 <1>456789012\r\n", &["<1>456789012", "<1>456789012"]),
        ("<1>4567890123\n<1>45678901234567890\n<2>b\n", &["<1>456789012…", "<1>456789012…", "<2>b"]),
        ("13 <1>456789012320 <1>4567890123\n56789\n4 <2>b", &["<1>456789012…", "<1>456789012…", "<2>b"]),
        ("<1>45678901ä\n", &["<1>45678901…"]),
        // The stream ends within a message.
        ("4 <1>a9 <2>b", &["<1>a", "<2>b…"]),
        ("99999999 <1>45678901234567890", &["<1>456789012…"]),
        ("4 <1>a9 ", &["<1>a"]),
    ];
    for (stream, expect) in cases {
        for read_bytes in 1..=stream.len() {
            assert_eq!(decode_all(stream.as_bytes(), read_bytes), *expect, "{stream:?} in reads of {read_bytes}");
        }
    }
}

#[test]
fn datagrams() {
    let cases: &[(&str, &[&str])] = &[
        ("<1>a", &["<1>a"]),
        ("<1>a\r\n\0", &["<1>a"]),
        ("<1>a\n b\n<c>", &["<1>a\n b\n<c>"]),
        ("<1>a\n<2>b\n", &["<1>a", "<2>b"]),
        ("4 <1>a", &["<1>a"]),
        ("5 <1>a", &["5 <1>a"]),
        ("<1>4567890123", &["<1>456789012…"]),
        ("\n", &[]),
        ("", &[]),
    ];
    for (datagram, expect) in cases {
        let messages: Vec<_> =
            datagram_messages(datagram.as_bytes(), BYTES_MAX).map(|message| describe(&message)).collect();
        assert_eq!(messages, *expect, "{datagram:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_mix_of_framings_yields_its_messages(
        messages in prop::collection::vec(("<[0-9]>[0-9 <a]{0,20}", 0..5_usize), 0..20),
        read_bytes in 1..40_usize,
    ) {
        let framed = |(text, framing): &(String, usize)| match framing {
            0 => format!("{} {text}", text.len()),
            1 => format!("{} {text}\n", text.len() + 1),
            _ => format!("{text}{}", ["\n", "\r\n", "\0"][framing - 2]),
        };
        let limited = |(text, _): &(String, usize)| match text.len() > BYTES_MAX {
            true => format!("{}…", &text[..BYTES_MAX]),
            false => text.clone(),
        };
        let stream: String = messages.iter().map(framed).collect();
        prop_assert_eq!(decode_all(stream.as_bytes(), read_bytes), messages.iter().map(limited).collect::<Vec<_>>());
    }
}
