//! Tests of reading and printing instants.

use super::*;

fn written(write: impl Fn(&mut OutputBuffer) -> Option<()>) -> String {
    let mut out = OutputBuffer::new(64);
    write(&mut out).unwrap();
    let len = out.len();
    out.put(&[b' '; 64], 0, 64 - len).unwrap();
    String::from_utf8(out.finish(64).unwrap()).unwrap().trim_end().to_owned()
}

#[test]
fn instants_are_read_and_written() {
    let timestamp = 1_700_000_000_123_456_789;
    let cases = [
        ("1700000000", "", 0),
        ("1700000000123", "", 0),
        ("1700000001123456", "", 1_000_000),
        ("1700000000123456789", "", 0),
        ("2023-11-14T22:13:20.123Z", "Z", 0),
        ("2023-11-14 22:13:20,123456", "", 0),
        ("2023-11-14T23:13:20.123456789+01:00", "+01:00", 3_600_000_000_000),
        ("2024-02-29T00:00:00Z", "Z", 9_164_800),
        ("14/Nov/2023:22:13:19", "", -1),
        ("22:13:20.123456", "", 0),
        ("00:00:00", "", -80_000),
    ];
    for (text, rest, distance) in cases {
        let (format, len) = TimeFormat::of(text.as_bytes(), timestamp).unwrap_or_else(|| panic!("{text}"));
        assert_eq!(&text[len..], rest);
        let instant = format.read(&text.as_bytes()[..len]).unwrap();
        assert_eq!(instant - format.to_units(timestamp), distance, "{text}");
        assert_eq!(written(|out| format.write(instant, out)), text[..len]);
        let mut parts = (1..=len).flat_map(|part_len| text.as_bytes()[..len].windows(part_len));
        assert!(parts.all(|part| format.may_write(&part.to_ascii_lowercase())), "{text}");
        assert!(text.bytes().take(len).all(|byte| format.bytes().contains(byte)), "{text}");
        assert!(["bot", "10.0.7"].iter().all(|other| !format.may_write(other.as_bytes())), "{text}");
        let mut head = Vec::new();
        format.encode(&mut head);
        assert_eq!(TimeFormat::decode(&mut Reader::new(&head)), Some(format));
    }
}

#[test]
fn other_texts_are_not_instants() {
    for text in [
        "",
        "1234567890",
        "0700000000",
        "2024-02-30T10:00:00",
        "2024-13-01T10:00:00",
        "2024-00-01T10:00:00",
        "30/Feb/2024:10:00:00",
        "24:00:00",
        "10:60:00",
        "1:00:00",
        "10.0.0.7",
    ] {
        assert_eq!(TimeFormat::of(text.as_bytes(), 1_700_000_000_000_000_000), None, "{text}");
    }
}

#[test]
fn trimmed_fractions_have_no_zeros_at_their_end() {
    let format = TimeFormat::of(b"22:13:20.123", 0).unwrap().0.trimmed().unwrap().absolute();
    for (text, millis) in
        [("", Some(0)), (".1", Some(100)), (".012", Some(12)), (".10", None), (".", None), (".1234", None)]
    {
        let text = format!("00:00:01{text}");
        let instant = format.read(text.as_bytes());
        assert_eq!(instant, millis.map(|millis| 1000 + millis), "{text}");
        let Some(instant) = instant else { continue };
        assert_eq!((written(|out| format.write(instant, out)), format.len_of(instant)), (text.clone(), text.len()));
    }
    let mut head = Vec::new();
    format.encode(&mut head);
    assert_eq!(TimeFormat::decode(&mut Reader::new(&head)), Some(format));
}

#[test]
fn any_number_is_written() {
    for date in 0..4 {
        for digits in 0..10 {
            let format = TimeFormat::decode(&mut Reader::new(&[date, b'T', b'.', digits])).unwrap();
            for instant in [i64::MIN, -1, 0, i64::MAX] {
                written(|out| format.write(instant, out));
            }
        }
    }
    for (number, fraction, text) in
        [(0, 0, "0"), (7, 0, "7"), (100, 0, "100"), (1234, 2, "12.34"), (5, 3, "0.005"), (1000, 3, "1.000")]
    {
        assert_eq!(written(|out| decimal(number, fraction, out)), text);
    }
    assert_eq!(written(|out| decimal(u64::MAX, 18, out)), "18.446744073709551615");
    assert_eq!(written(|out| decimal(u64::MAX, 0, out)), u64::MAX.to_string());
}
