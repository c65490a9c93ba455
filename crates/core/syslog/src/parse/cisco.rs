//! Cisco's headers: fields that end with a colon, followed by `%FACILITY-SEVERITY-MNEMONIC:`.
//!
//! ```text
//! IOS     <189>52: core-1: 000049: *Mar  1 12:00:00.123 CET: %SYS-5-CONFIG_I: text
//! IOS XR  <189>52: core-1 RP/0/RP0/CPU0:Mar  1 12:00:00.123 UTC: config[65]: %MGBL-SYS-5-CONFIG_I : text
//! NX-OS   <189>: 2026 Mar  1 12:00:00 UTC: %ETHPORT-5-IF_UP: text
//! ASA     <166>Mar 01 2026 12:00:00: %ASA-6-302013: text
//! ```
//!
//! The device's configuration determines which fields are present. Arista and Juniper use the same kind of identifier.

use std::net::Ipv6Addr;

use skald_timestamps::Time;

use super::{host, timestamp, tokens};
use crate::{message::Message, priority::Severity};

/// Limit on the fields before the identifier. An uptime such as `00:01:02:` counts as three.
const FIELDS_MAX: usize = 8;

pub(super) fn parse<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    let is_cisco = message.facility.is_some() && message.time.is_none() && has_typical_start(message.text);
    // Debug output has no identifier. It is recognised by its start, and its text follows the timestamp.
    let mut debug_output = None;
    let mut message = message.clone();
    for position in 0..=FIELDS_MAX {
        // Firepower pads the fields that it leaves empty.
        message.text = message.text.trim_ascii_start();
        if let Some((msg_id, facility, severity)) = identifier(message.text) {
            let (app_name, severity) = (message.app_name.or(Some(facility)), message.severity.or(Some(severity)));
            return Some(Message { msg_id: Some(msg_id), app_name, severity, ..message });
        }
        let Some(rest) = field(&mut message, position) else { break };
        message.text = tokens::optional_space(rest);
        if is_cisco && message.time.is_some() {
            debug_output.get_or_insert_with(|| message.clone());
        }
    }
    debug_output
}

/// Returns true if the first field is a sequence number, or is followed by the year with which NX-OS begins a date.
fn has_typical_start(input: &[u8]) -> bool {
    let (first, rest) = tokens::optional(input, |input| address(input).or_else(|| name(input)));
    let Some(rest) = rest.strip_prefix(b": ") else { return false };
    first.unwrap_or_default().bytes().all(|byte| byte.is_ascii_digit()) || matches!(rest, [b'2', b'0', _, _, b' ', ..])
}

/// Reads the next field into `message`, and returns the bytes after its colon. Fields that a relay has set are kept.
fn field<'a>(message: &mut Message<'a>, position: usize) -> Option<&'a [u8]> {
    let input = message.text;
    if let Some((origin, rest)) = address(input) {
        message.hostname.get_or_insert(origin);
        return rest.trim_ascii_start().strip_prefix(b":");
    }
    // A star means that the clock was never set, and a dot that it has lost its time server.
    let unmarked = input.strip_prefix(b"*").or_else(|| input.strip_prefix(b".")).unwrap_or(input);
    if let Some((time, rest)) = timestamp::any(unmarked) {
        let rest = rest.trim_ascii_start();
        // Administrators give zones any name. After a timestamp that comes first, the word is a host.
        let rest = name(rest).filter(|(name, _)| position > 0 && !name.starts_with('%')).map_or(rest, |(_, rest)| rest);
        let has_identifier = position > 0 && rest.starts_with(b"%");
        let rest = if has_identifier { rest } else { rest.trim_ascii_start().strip_prefix(b":")? };
        message.time.get_or_insert(Time { is_unset: input.starts_with(b"*"), ..time });
        return Some(rest);
    }
    if let Some(rest) = input.strip_prefix(b":") {
        return Some(rest);
    }
    let (name, rest) = name(input)?;
    // The other fields are sequence numbers, uptimes, nodes and threads.
    let is_uptime = name.starts_with(|c: char| c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_digit() || "ywdh".contains(c));
    let is_name = !is_uptime && !name.contains('/');
    if message.hostname.is_none() && (is_name && host::is_name(name) || host::is_compound(name)) {
        message.hostname = Some(name);
    } else if let Some((tag, _)) = tokens::tag(input)
        && is_name
    {
        (message.app_name, message.proc_id) = (Some(tag.name), tag.proc_id);
    }
    let rest = rest.trim_ascii_start();
    // IOS XR puts the node after the host name, without a colon between them.
    let node = || self::name(rest).filter(|(node, _)| node.contains("/CPU"))?.1.strip_prefix(b":");
    rest.strip_prefix(b":").or_else(node)
}

/// Takes an IPv6 address, without the colon that ends its field.
fn address(input: &[u8]) -> Option<(&str, &[u8])> {
    let (word, _) = tokens::take(input, |byte| byte.is_ascii_hexdigit() || matches!(byte, b':' | b'.'))?;
    let ends_word = input.get(word.len()).is_none_or(|next| matches!(next, b' ' | b'%'));
    let mut candidates = word.strip_suffix(':').into_iter().chain([word]).filter(|_| ends_word);
    // `52::` is more likely a sequence number and an empty field.
    let is_distinct = |text: &str| text.matches(':').count() > 2 || !text.ends_with(':');
    let address = candidates.find(|text| is_distinct(text) && text.parse::<Ipv6Addr>().is_ok())?;
    Some((address, &input[address.len()..]))
}

fn name(input: &[u8]) -> Option<(&str, &[u8])> {
    tokens::take(input, |byte| byte.is_ascii_graphic() && byte != b':')
}

/// Parses `%SYS-5-CONFIG_I:`. Returns the identifier, its first part, and its severity.
fn identifier(input: &[u8]) -> Option<(&str, &str, Severity)> {
    let is_part = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    let (identifier, rest) = tokens::take(input.strip_prefix(b"%")?, is_part)?;
    let (facility, others) = identifier.split_once('-').filter(|(facility, _)| !facility.is_empty())?;
    let severity = others.split('-').find(|part| part.len() == 1)?.parse().ok().and_then(Severity::from_number)?;
    tokens::optional_space(rest).starts_with(b":").then_some((identifier, facility, severity))
}
