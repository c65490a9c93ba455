//! Syslog. The input is the bytes of a connection or a datagram.

use jiff::tz::TimeZone;
use skald_model::Timestamp;
use skald_syslog::{Decoder, RawMessage, datagram_messages};

/// Limit on the length of a message. It is small, so that inputs reach it.
const BYTES_MAX: usize = 200;

pub(crate) const SEEDS: [&[u8]; 8] = [
    b"<165>1 2026-03-01T12:00:00.003-07:00 h a 1 ID [a@1 b=\"\\\"c\\]\" d=\"\"][e] \xef\xbb\xbfgr\xfcn\r\n",
    b"20 <13>1 - - - - - - a\n9 <13>b\nc\0d99999999 <13>e",
    b"<38>Sun Mar  1 12:00:00 CET 2026 web sshd[42]: a\0<30>Mar 1 2026 12:00:60,5+05:30 daemon.info b: c\n",
    b"<189>52: r1: 049: *Mar  1 12:00:00.123 EST: %SYS-5-CONFIG_I: a\n<189>: 2026 Mar  1 12:00:00 UTC: %A-5-B: c\n",
    b"<189>52: r1 RP/0/RP0/CPU0:Mar  1 12:00:00.123 : config[65]: %MGBL-SYS-5-CONFIG_I : a\n<191>1: 00:01:02: b\n",
    b"<189>date=2026-03-01 time=12:00:00 devname=\"fw\" eventtime=1772366400123456789 tz=\"+0100\" logid=13\n",
    b"CEF:0|A\\|B|IDS|1|100|Scan|9|src=10.0.0.1\nsystem,error,critical a\n<134>1 1772366400.5 MX84 flows\n",
    b"<30>Mar  1 12:00:00 ap 0418d6c0ffee,U6: mgd[7]: UI_COMMIT: a\n<14>web app[1]: b\n2026-03-01 12:00:00 ERROR c",
];

/// Checks that messages do not depend on the sizes of reads, and parses each of them.
pub fn syslog(data: &[u8]) {
    let messages = stream_messages(data, data.len().max(1));
    for read_bytes in [1, 7] {
        assert_eq!(stream_messages(data, read_bytes), messages);
    }
    for raw in messages.into_iter().chain(datagram_messages(data, BYTES_MAX)) {
        assert!((1..=BYTES_MAX).contains(&raw.bytes.len()));
        parse(&raw.bytes);
    }
    parse(data);
}

fn stream_messages(data: &[u8], read_bytes: usize) -> Vec<RawMessage> {
    let (mut decoder, mut messages) = (Decoder::new(BYTES_MAX), Vec::new());
    for bytes in data.chunks(read_bytes) {
        decoder.push(bytes);
        messages.extend(std::iter::from_fn(|| decoder.next_message()));
    }
    decoder.close(false);
    messages.extend(std::iter::from_fn(|| decoder.next_message()));
    messages
}

fn parse(bytes: &[u8]) {
    let message = skald_syslog::parse(bytes);
    assert!(bytes.ends_with(message.text), "header and text make up the original");
    for field in [message.hostname, message.app_name, message.proc_id, message.msg_id].into_iter().flatten() {
        assert!((1..=255).contains(&field.len()), "{field:?} is suitable for a label");
    }
    assert!(message.structured_data.parameters().all(|parameter| !parameter.id.is_empty()));
    let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
    for now in [Timestamp::MIN, Timestamp::from_secs(1_772_366_400), Timestamp::MAX] {
        message.time.and_then(|time| time.resolve(&zone, now));
    }
}
