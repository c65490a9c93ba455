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

use std::net::Ipv4Addr;

use super::{timestamp, tokens};
use crate::{message::Message, priority::Severity};

/// Limit on the fields before the identifier. An uptime such as `00:01:02:` counts as three.
const FIELDS_MAX: usize = 8;

pub(super) fn parse<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    let is_numbered = message.facility.is_some()
        && message.time.is_none()
        && tokens::take(message.text, |byte| byte.is_ascii_digit()).is_some_and(|(_, rest)| rest.starts_with(b": "));
    // Debug output has no identifier. It is recognised by its sequence number, and its text follows the timestamp.
    let mut debug_output = None;
    let mut message = message.clone();
    for _ in 0..=FIELDS_MAX {
        if let Some((msg_id, facility, severity)) = identifier(message.text) {
            let (app_name, severity) = (message.app_name.or(Some(facility)), message.severity.or(Some(severity)));
            return Some(Message { msg_id: Some(msg_id), app_name, severity, ..message });
        }
        let Some(rest) = field(&mut message) else { break };
        message.text = tokens::optional_space(rest);
        if is_numbered && message.time.is_some() {
            debug_output.get_or_insert_with(|| message.clone());
        }
    }
    debug_output
}

/// Reads the next field into `message`, and returns the bytes after its colon. Fields that a relay has set are kept.
fn field<'a>(message: &mut Message<'a>) -> Option<&'a [u8]> {
    let input = message.text;
    // These marks mean that the clock is not synchronised.
    let unmarked = input.strip_prefix(b"*").or_else(|| input.strip_prefix(b".")).unwrap_or(input);
    if let Some((time, rest)) = timestamp::any(unmarked) {
        let rest = tokens::optional_space(rest).strip_prefix(b":")?;
        message.time.get_or_insert(time);
        return Some(rest);
    }
    if let Some(rest) = input.strip_prefix(b":") {
        return Some(rest);
    }
    let (name, rest) = name(input)?;
    // The other fields are sequence numbers, uptimes, nodes and threads.
    let is_name = (name.starts_with(char::is_alphabetic) && !name.contains('/')) || name.parse::<Ipv4Addr>().is_ok();
    if is_name && message.hostname.is_none() && tokens::is_hostname(name) {
        message.hostname = Some(name);
    } else if let Some((tag, _)) = tokens::tag(input).filter(|_| is_name) {
        (message.app_name, message.proc_id) = (Some(tag.name), tag.proc_id);
    }
    let rest = tokens::optional_space(rest);
    // IOS XR puts the node after the host name, without a colon between them.
    let node = || self::name(rest).filter(|(node, _)| node.contains("/CPU"))?.1.strip_prefix(b":");
    rest.strip_prefix(b":").or_else(node)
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
