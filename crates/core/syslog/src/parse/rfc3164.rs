//! RFC 3164: `<PRI>TIMESTAMP HOSTNAME TAG[PID]: TEXT`. In practice, each part of the header may be missing.

use super::{
    cisco, host, timestamp,
    tokens::{self, Tag},
    vendors,
};
use crate::{
    message::Message,
    priority::{Facility, Severity},
};

pub(super) fn parse(mut message: Message<'_>) -> Message<'_> {
    if message.facility.is_some() {
        message.text = message.text.trim_ascii_start();
    }
    if let Some(parsed) = cisco::parse(&message) {
        return parsed;
    }
    let message = time_and_host(&message).or_else(|| leading_host(&message)).unwrap_or(message);
    let parsed = cisco::parse(&message).or_else(|| vendors::parse(&message)).or_else(|| {
        let tagged = tag(&message)?;
        Some(vendors::parse(&tagged).unwrap_or(tagged))
    });
    parsed.unwrap_or(message)
}

fn time_and_host<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    // Meraki and others send the version of RFC 5424, but not its header.
    let (time, rest) = timestamp::any(message.text.strip_prefix(b"1 ").unwrap_or(message.text))?;
    let rest = tokens::optional_space(rest.strip_prefix(b":").unwrap_or(rest));
    // UniFi repeats the time with its zone, and so do applications whose sender names no host.
    let (time, rest) = match timestamp::any(rest) {
        Some((second, [b' ', rest @ ..])) => (if second.offset.is_some() { second } else { time }, rest),
        _ => (time, rest),
    };
    let host = host::parse(rest.trim_ascii_start());
    let (hostname, text) = host.map_or((None, rest), |(hostname, text)| (Some(hostname), text));
    Some(Message { time: Some(time), hostname, text, ..*message })
}

/// Without a timestamp before it, only what follows shows that the first word is a host name.
fn leading_host<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    message.facility?;
    let (hostname, text) = host::parse(message.text)?;
    // A name with a digit or a dot is no ordinary word.
    let is_distinct = hostname.contains(|c: char| c.is_ascii_digit() || c == '.');
    if is_distinct && let Some((time, [b' ', text @ ..])) = timestamp::any(text) {
        return Some(Message { time: Some(time), hostname: Some(hostname), text, ..*message });
    }
    let with_host = Message { hostname: Some(hostname), text, ..*message };
    let has_process_id = tokens::tag(text).is_some_and(|(tag, rest)| tag.proc_id.is_some() && rest.starts_with(b":"));
    let has_format = cisco::parse(&with_host).or_else(|| vendors::parse(&with_host)).is_some();
    (has_process_id || has_format || host::has_device_id(text)).then_some(with_host)
}

fn tag<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    // Plain text, such as the second line of a stack trace, has no header.
    if message.facility.is_none() && message.time.is_none() {
        return None;
    }
    let input = message.text.trim_ascii_start();
    if let Some((severity, rest)) = host::after_severity(input)
        && message.hostname.is_some_and(host::is_compound)
    {
        return tag_at(&Message { severity: message.severity.or(Some(severity)), ..*message }, rest);
    }
    let input = match tokens::word(input) {
        // Some of UniFi's programs leave a field empty after it.
        Some((_, rest)) if host::has_device_id(input) => rest.strip_prefix(b": ").unwrap_or(rest),
        Some((word, rest)) if Some(word) == message.hostname || is_priority(word) => rest,
        _ => input,
    };
    // After a host, a process id shows the tag even behind an unknown word, such as ESXi's `In(166)`.
    tag_at(message, input).or_else(|| {
        message.hostname?;
        let (_, rest) = tokens::word(input)?;
        tokens::name_before_process_id(rest)?;
        tag_at(message, rest)
    })
}

fn tag_at<'a>(message: &Message<'a>, input: &'a [u8]) -> Option<Message<'a>> {
    let (Tag { name, proc_id }, rest) = tokens::tag(input)?;
    let text = match (rest.strip_prefix(b":"), proc_id) {
        (Some(rest), Some(_)) => tokens::optional_space(rest),
        (Some(rest), None) => tokens::end_of_word(rest)?,
        (None, Some(_)) => tokens::end_of_word(rest)?,
        (None, None) => return None,
    };
    Some(Message { app_name: Some(name), proc_id, text, ..*message })
}

/// Returns true for BusyBox's `daemon.info` or FreeBSD's `<daemon.info>`.
fn is_priority(word: &str) -> bool {
    let are_names = |(facility, severity)| Facility::is_name(facility) && Severity::from_name(severity).is_some();
    word.trim_matches(['<', '>']).split_once('.').is_some_and(are_names)
}
