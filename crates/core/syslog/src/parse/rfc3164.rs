//! RFC 3164: `<PRI>TIMESTAMP HOSTNAME TAG[PID]: TEXT`. In practice, each part of the header may be missing.

use super::{
    cisco, timestamp,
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
    let message = time_and_host(&message).or_else(|| host_before_tag(&message)).unwrap_or(message);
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
    // A single word is the text. A level follows the timestamp in the lines of many applications.
    let host = tokens::word(rest.trim_ascii_start())
        .filter(|(word, text)| tokens::is_hostname(word) && !text.is_empty() && Severity::from_name(word).is_none());
    let (hostname, text) = host.map_or((None, rest), |(hostname, text)| (Some(hostname), text));
    Some(Message { time: Some(time), hostname, text, ..*message })
}

/// Without a timestamp, only a tag with a process id shows that the first word is a host name.
fn host_before_tag<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    let (hostname, text) = tokens::word(message.text).filter(|(word, _)| tokens::is_hostname(word))?;
    let (tag, rest) = tokens::tag(text)?;
    let is_header = message.facility.is_some() && tag.proc_id.is_some() && rest.starts_with(b":");
    is_header.then_some(Message { hostname: Some(hostname), text, ..*message })
}

fn tag<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    // Plain text, such as the second line of a stack trace, has no header.
    if message.facility.is_none() && message.time.is_none() {
        return None;
    }
    let input = message.text.trim_ascii_start();
    let input = tokens::word(input).filter(|(word, _)| precedes_tag(word)).map_or(input, |(_, rest)| rest);
    let (Tag { name, proc_id }, rest) = tokens::tag(input)?;
    let text = match (rest.strip_prefix(b":"), proc_id) {
        (Some(rest), Some(_)) => tokens::optional_space(rest),
        (Some(rest), None) => tokens::end_of_word(rest)?,
        (None, Some(_)) => tokens::end_of_word(rest)?,
        (None, None) => return None,
    };
    Some(Message { app_name: Some(name), proc_id, text, ..*message })
}

/// Returns true for BusyBox's `daemon.info`, and for UniFi's device id, such as `0418d6c0ffee,U6-Lite-6.5.28:`.
fn precedes_tag(word: &str) -> bool {
    let is_priority = |(facility, severity)| Facility::is_name(facility) && Severity::from_name(severity).is_some();
    let is_mac = |part: &str| part.len() == 12 && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    word.split_once('.').is_some_and(is_priority) || (word.contains(',') && word.split(',').any(is_mac))
}
