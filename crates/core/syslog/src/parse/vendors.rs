//! Formats whose text holds fields that the header lacks. The text is left unchanged.

use skald_timestamps::{Time, formats};

use super::{
    timestamp,
    tokens::{self, FIELD_BYTES_MAX},
    zone::{self, Zone},
};
use crate::{message::Message, priority::Severity};

/// Limit on the `key=value` pairs that are searched for header fields. Firewalls put those first.
const PAIRS_MAX: usize = 24;

/// The first keys in the messages of Fortinet, Sophos and SonicWall.
const FIREWALL_STARTS: [&[u8]; 6] =
    [b"date=", b"logver=", b"devname=", b"device=\"SFW", b"device_name=", b"id=firewall "];

pub(super) fn parse<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    cef(message)
        .or_else(|| firewall(message))
        .or_else(|| mikrotik(message))
        .or_else(|| juniper(message))
        .or_else(|| huawei(message))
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
fn firewall<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    let text = message.text;
    if !FIREWALL_STARTS.iter().any(|start| text.starts_with(start)) {
        return None;
    }
    Some(Message {
        time: event_time(text).or_else(|| stated_time(text)).or(message.time),
        hostname: value(text, &["devname"]).and_then(field).or(message.hostname),
        msg_id: value(text, &["logid", "log_id", "m"]).and_then(field),
        ..*message
    })
}

/// Fortinet's `eventtime`, whose unit is anything from seconds to nanoseconds, depending on the version.
fn event_time(text: &[u8]) -> Option<Time<'_>> {
    let digits = value(text, &["eventtime"]).filter(|digits| matches!(digits.len(), 10 | 13 | 16 | 19))?;
    let units: i64 = field(digits)?.parse().ok()?;
    Time::from_unix_nanos(units.checked_mul(10_i64.pow(19 - digits.len() as u32))?)
}

fn stated_time(text: &[u8]) -> Option<Time<'_>> {
    if let Some((time, _)) = value(text, &["time", "timestamp"]).and_then(timestamp::any) {
        return Some(time);
    }
    let (date, _) = formats::date(value(text, &["date"])?)?;
    let (clock, _) = formats::clock(value(text, &["time"])?)?;
    let offset = match value(text, &["tz", "timezone"]).and_then(zone::parse) {
        Some((Zone::Offset(offset), _)) => Some(offset),
        _ => None,
    };
    Some(Time { clock, offset, ..date })
}

/// The first value of any of the `keys`.
fn value<'a>(text: &'a [u8], keys: &[&str]) -> Option<&'a [u8]> {
    pairs(text).take(PAIRS_MAX).find(|(key, _)| keys.contains(key)).map(|(_, value)| value)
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

/// `%%01SHELL/5/LOGIN(s)[7]: text`: Huawei and H3C name a module, a severity and the type of the message.
fn huawei<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    let (_version, rest) = tokens::number::<u8>(message.text.strip_prefix(b"%%")?, 2..=2)?;
    let (msg_id, _) = tokens::take(rest, |byte| byte.is_ascii_alphanumeric() || b"/_-".contains(&byte))?;
    let (module, _) = msg_id.split_once('/').filter(|(module, _)| !module.is_empty())?;
    Some(Message { app_name: message.app_name.or(Some(module)), msg_id: Some(msg_id), ..*message })
}

/// Returns `bytes` as text if they are suitable for a header field.
fn field(bytes: &[u8]) -> Option<&str> {
    (1..=FIELD_BYTES_MAX).contains(&bytes.len()).then(|| str::from_utf8(bytes).ok())?
}
