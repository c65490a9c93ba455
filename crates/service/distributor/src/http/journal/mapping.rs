//! Turns entries of the journal into rows, with the labels and the severity that syslog's have. A row depends on its entry
//! alone, so an upload that begins again stores nothing twice.

use std::{borrow::Cow, collections::HashMap, ops::Range, sync::Arc};

use skald_http_formats::{
    journal::{JournalEntry, MESSAGE},
    push::{Allowance, Origin, Pair, PushBody, PushEntry, PushStream, Records},
};
use skald_limits::{Limits, mask_urls};
use skald_model::Timestamp;
use skald_syslog::Severity;

use crate::admission::MetadataBudget;

const HOSTNAME: &str = "_HOSTNAME";
const IDENTIFIER: &str = "SYSLOG_IDENTIFIER";

/// The uploader logs its URL, with the credentials, whenever an upload fails.
const UPLOADER: &[u8] = b"systemd-journal-upload";

/// Consecutive entries that are stored together.
pub(super) struct Batch {
    pub(super) entries: Arc<[JournalEntry]>,
    pub(super) range: Range<usize>,
}

impl Records for Batch {
    fn bytes(&self) -> usize {
        self.entries[self.range.clone()].iter().map(JournalEntry::bytes).sum()
    }

    fn is_replayable(&self) -> bool {
        true
    }

    fn has_certain_unit(&self) -> bool {
        true
    }

    fn decode(&self, limits: &Limits, _now: Timestamp, _: &Allowance, consume: &mut dyn FnMut(&PushBody<'_>)) {
        let mut body = PushBody { origin: Origin::Syslog, ..PushBody::default() };
        let mut positions = HashMap::new();
        for entry in &self.entries[self.range.clone()] {
            let position = *positions.entry(labels(entry)).or_insert_with_key(|labels| {
                body.streams.push(PushStream { labels: labels.clone(), ..PushStream::default() });
                body.streams.len() - 1
            });
            add_entry(&mut body.streams[position], entry, limits);
        }
        consume(&body);
    }
}

/// The unit is no label, because each login and each container has one of its own.
fn labels(entry: &JournalEntry) -> Vec<Pair<'_>> {
    let program = entry.get(IDENTIFIER).or_else(|| entry.get("_COMM"));
    pairs([("job", Some(&b"journal"[..])), ("hostname", entry.get(HOSTNAME)), ("app_name", program)]).collect()
}

fn add_entry<'a>(stream: &mut PushStream<'a>, entry: &'a JournalEntry, limits: &Limits) {
    let start = stream.metadata.len();
    let severity =
        entry.get("PRIORITY").and_then(|digits| Severity::from_number(str::from_utf8(digits).ok()?.parse().ok()?));
    let mut cursor = entry.get("__CURSOR").unwrap_or_default().split(|byte| *byte == b';');
    stream.metadata.extend(pairs([
        ("severity", severity.map(|severity| severity.name().as_bytes())),
        // It tells equal entries of one microsecond apart.
        ("seqnum", cursor.find_map(|part| part.strip_prefix(b"i="))),
        ("truncated", entry.is_cut().then_some(&b"true"[..])),
    ]));
    let is_uploader = entry.get(IDENTIFIER) == Some(UPLOADER);
    let text = |value: &'a [u8]| match String::from_utf8_lossy(value) {
        text if is_uploader => Cow::Owned(mask_urls(&text).into_owned()),
        text => text,
    };
    let mut budget = MetadataBudget::left(limits, &stream.metadata[start..]);
    let others =
        entry.fields().filter(|(name, _)| !name.starts_with("__") && ![MESSAGE, HOSTNAME, IDENTIFIER].contains(name));
    stream.metadata.extend(others.filter_map(|(name, value)| budget.take((name.into(), text(value)))));

    let message = entry.get(MESSAGE).unwrap_or_default();
    let line = if is_uploader { Cow::Owned(text(message).into_owned().into_bytes()) } else { Cow::Borrowed(message) };
    let metadata = start as u32..stream.metadata.len() as u32;
    stream.entries.push(PushEntry { timestamp: entry.timestamp, line, metadata, shared: 0..0 });
}

fn pairs<'a>(fields: [(&'a str, Option<&'a [u8]>); 3]) -> impl Iterator<Item = Pair<'a>> {
    fields.into_iter().filter_map(|(name, value)| Some((name.into(), String::from_utf8_lossy(value?))))
}
