//! Formats whose text holds fields that the header lacks. The text is left unchanged.

use super::{
    timestamp,
    tokens::{self, FIELD_BYTES_MAX},
};
use crate::{message::Message, priority::Severity, time::Time};

/// Limit on the `key=value` pairs that are searched for header fields. Firewalls put those first.
const PAIRS_MAX: usize = 12;

pub(super) fn parse<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    cef(message).or_else(|| fortinet(message)).or_else(|| mikrotik(message)).or_else(|| juniper(message))
}

/// `CEF:0|vendor|product|version|event|name|severity|…`. LEEF has the same fields up to the event.
fn cef<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    let header = message.text.strip_prefix(b"CEF:").or_else(|| message.text.strip_prefix(b"LEEF:"))?;
    let mut is_escaped = false;
    let is_separator = |&byte: &u8| {
        let was_escaped = is_escaped;
        is_escaped = !was_escaped && byte == b'\\';
        !was_escaped && byte == b'|'
    };
    let mut fields = header.split(is_separator).map(field);
    let (product, event) = (fields.nth(2)?, fields.nth(1)?);
    let severity = fields.nth(1).flatten().and_then(|severity| match severity {
        "0" | "1" | "2" | "3" | "Low" => Some(Severity::Informational),
        "4" | "5" | "6" | "Medium" => Some(Severity::Warning),
        "7" | "8" | "High" => Some(Severity::Error),
        "9" | "10" | "Very-High" => Some(Severity::Critical),
        _ => None,
    });
    let (app_name, severity) = (message.app_name.or(product), message.severity.or(severity));
    Some(Message { app_name, msg_id: event, severity, ..*message })
}

/// `date=2026-03-01 time=12:00:00 devname="fw-1" eventtime=1772362800123456789 tz="+0100" logid="0000000013" …`
fn fortinet<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    if !message.text.starts_with(b"date=") && !message.text.starts_with(b"logver=") {
        return None;
    }
    let value = |key: &str| pairs(message.text).take(PAIRS_MAX).find(|(name, _)| *name == key).map(|(_, value)| value);
    let precise = || {
        // Before FortiOS 6.2, the unit is seconds.
        let digits = value("eventtime").filter(|digits| digits.len() == 19)?;
        Time::from_unix_nanos(field(digits)?.parse().ok()?)
    };
    let local = || {
        let ((date, _), (clock, _)) = (timestamp::date(value("date")?)?, timestamp::clock(value("time")?)?);
        Some(Time { clock, offset: value("tz").and_then(timestamp::offset).map(|(offset, _)| offset), ..date })
    };
    Some(Message {
        time: precise().or_else(local).or(message.time),
        hostname: value("devname").and_then(field).or(message.hostname),
        msg_id: value("logid").and_then(field),
        ..*message
    })
}

/// The leading pairs of `input`, which are separated by spaces or commas. Values may be quoted.
fn pairs(mut input: &[u8]) -> impl Iterator<Item = (&str, &[u8])> {
    std::iter::from_fn(move || {
        let (key, rest) = tokens::take(input, |byte| byte.is_ascii_alphanumeric() || byte == b'_')?;
        let (value, rest) = match rest.strip_prefix(b"=")? {
            [b'"', quoted @ ..] => memchr::memchr(b'"', quoted).map(|end| (&quoted[..end], &quoted[end + 1..]))?,
            bare => bare.split_at(memchr::memchr2(b' ', b',', bare).unwrap_or(bare.len())),
        };
        input = rest.get(1..).unwrap_or_default();
        Some((key, value))
    })
}

/// `system,info,account text`: RouterOS starts with a list of topics, one of which is the severity.
fn mikrotik<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    let is_topic = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b',' | b'-');
    let (topics, rest) = tokens::take(message.text, is_topic)?;
    let (topic, others) = topics.split_once(',').filter(|(topic, _)| !topic.is_empty() && rest.starts_with(b" "))?;
    let severity = others.split(',').find_map(Severity::from_name)?;
    let (app_name, severity) = (message.app_name.or(Some(topic)), message.severity.or(Some(severity)));
    Some(Message { app_name, severity, ..*message })
}

/// `UI_COMMIT: text`: Junos puts the type of the message after the tag.
fn juniper<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    let is_part = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_';
    let (msg_id, rest) = tokens::take(message.text, is_part)?;
    let is_type = message.app_name.is_some() && msg_id.contains('_') && rest.starts_with(b": ");
    is_type.then_some(Message { msg_id: Some(msg_id), ..*message })
}

/// Returns `bytes` as text if they are suitable for a header field.
fn field(bytes: &[u8]) -> Option<&str> {
    (1..=FIELD_BYTES_MAX).contains(&bytes.len()).then(|| str::from_utf8(bytes).ok())?
}
