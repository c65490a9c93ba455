//! Turns messages into labels, lines and structured metadata.

use std::{borrow::Cow, collections::HashMap, ops::Range, sync::Arc};

use skald_http_formats::push::{Allowance, Origin, Pair, PushBody, PushEntry, PushStream, Records};
use skald_limits::Limits;
use skald_model::Timestamp;
use skald_syslog::{Facility, Message, Severity};

use super::listener::{Listener, Received};
use crate::admission::MetadataBudget;

/// Names of the fields that are labels, unless the listener has a label of the same name.
const FIELDS: [&str; 3] = ["hostname", "app_name", "facility"];

/// Values of [`FIELDS`].
type Fields<'a> = [Option<&'a str>; FIELDS.len()];

/// Label of the stream for messages beyond the listener's stream limit. It replaces [`FIELDS`].
const OVERFLOW_LABEL: (&str, &str) = ("syslog_overflow", "true");

/// A message with the decisions that must not change between attempts.
pub(super) struct Placed {
    pub(super) received: Received,
    pub(super) timestamp: Timestamp,
    /// Whether it goes to the overflow stream, with its fields as structured metadata.
    pub(super) is_overflow: bool,
}

/// Consecutive messages that are stored together.
#[derive(Clone)]
pub(super) struct Batch {
    pub(super) listener: Arc<Listener>,
    pub(super) messages: Arc<[Placed]>,
    pub(super) range: Range<usize>,
}

impl Records for Batch {
    fn bytes(&self) -> usize {
        self.messages[self.range.clone()].iter().map(|placed| placed.received.size()).sum()
    }

    fn decode(&self, limits: &Limits, _now: Timestamp, allowance: &Allowance, consume: &mut dyn FnMut(&PushBody<'_>)) {
        let (listener, mut body) = (&*self.listener, PushBody { origin: Origin::Syslog, ..PushBody::default() });
        let mut positions: HashMap<Option<Fields<'_>>, usize> = HashMap::new();
        for placed in &self.messages[self.range.clone()] {
            let message = skald_syslog::parse(&placed.received.raw.bytes);
            body.undated += u64::from(listener.use_incoming_timestamp && message.time.is_none());
            let labels = (!placed.is_overflow).then(|| label_fields(listener, &message, &placed.received));
            let position = *positions.entry(labels).or_insert_with(|| {
                body.streams.push(stream(listener, labels));
                body.streams.len() - 1
            });
            add_entry(&mut body.streams[position], listener, placed, &message, limits);
        }
        // The size of a batch and the limits on metadata bound this. After a failure, the push fails too.
        if allowance.reserve(body.streams.iter().map(PushStream::bytes).sum()).is_ok() {
            consume(&body);
        }
    }
}

fn fields<'a>(message: &Message<'a>, received: &'a Received) -> Fields<'a> {
    [message.hostname.or(Some(&received.source.ip_text)), message.app_name, message.facility.map(Facility::name)]
}

/// The values that `message` adds to the listener's labels.
pub(super) fn label_fields<'a>(listener: &Listener, message: &Message<'a>, received: &'a Received) -> Fields<'a> {
    let fields = fields(message, received);
    std::array::from_fn(|at| if listener.labels.contains_key(FIELDS[at]) { None } else { fields[at] })
}

/// Creates the stream with `fields`, or the overflow stream.
fn stream<'a>(listener: &'a Listener, fields: Option<Fields<'a>>) -> PushStream<'a> {
    let fixed = listener.labels.iter().filter(|(_, value)| !value.is_empty());
    let mut labels: Vec<Pair<'a>> = fixed.map(|(name, value)| (name.into(), value.into())).collect();
    match fields {
        Some(fields) => labels.extend(pairs(FIELDS.into_iter().zip(fields))),
        None => labels.push((OVERFLOW_LABEL.0.into(), OVERFLOW_LABEL.1.into())),
    }
    PushStream { labels, ..PushStream::default() }
}

fn add_entry<'a>(
    stream: &mut PushStream<'a>,
    listener: &Listener,
    placed: &'a Placed,
    message: &Message<'a>,
    limits: &Limits,
) {
    let Received { raw, source, .. } = &placed.received;
    let start = stream.metadata.len();
    let is_metadata = |name: &str| listener.labels.get(name).map_or(placed.is_overflow, String::is_empty);
    let fields = FIELDS.into_iter().zip(fields(message, &placed.received)).filter(|(name, _)| is_metadata(name));
    stream.metadata.extend(pairs(fields.chain([
        ("severity", message.severity.map(Severity::name)),
        ("proc_id", message.proc_id),
        ("msg_id", message.msg_id),
        ("source_ip", Some(&*source.ip_text)),
        // The port distinguishes equal messages that a load balancer has sent to different distributors.
        ("source_port", Some(&*source.port_text)),
        ("truncated", raw.truncated.then_some("true")),
    ])));

    // The remaining pairs can be large. They are omitted where they would get the line rejected.
    let mut budget = MetadataBudget::left(limits, &stream.metadata[start..]);
    let mut line = &*raw.bytes;
    if listener.strip_header
        && let Ok(header) = str::from_utf8(&line[..line.len() - message.text.len()])
        && let Some(pair) = budget.take(("syslog_header".into(), header.into()))
    {
        stream.metadata.push(pair);
        line = message.text;
    }
    stream.metadata.extend(replaced_bytes(line).and_then(|hex| budget.take(("replaced_bytes".into(), hex.into()))));
    let parameters = message.structured_data.parameters();
    let parameters = parameters.map(|p| (Cow::Owned(format!("sd_{}.{}", p.id, p.name)), p.value));
    stream.metadata.extend(parameters.map_while(|pair| budget.take(pair)));

    let metadata = start as u32..stream.metadata.len() as u32;
    stream.entries.push(PushEntry { timestamp: placed.timestamp, line: line.into(), metadata, shared: 0..0 });
}

/// Returns the bytes behind each U+FFFD that a JSON response shows for `line`, in hexadecimal. Returns `None` for valid
/// UTF-8, which responses leave unchanged.
fn replaced_bytes(line: &[u8]) -> Option<String> {
    str::from_utf8(line).err()?;
    let replaced = line.utf8_chunks().flat_map(|chunk| {
        let literal = chunk.valid().matches(char::REPLACEMENT_CHARACTER).map(str::as_bytes);
        literal.chain(chunk.invalid().chunks(1))
    });
    let hex = replaced.map(|bytes| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>());
    Some(hex.collect::<Vec<_>>().join(" "))
}

fn pairs<'a>(fields: impl Iterator<Item = (&'a str, Option<&'a str>)>) -> impl Iterator<Item = Pair<'a>> {
    fields.filter_map(|(name, value)| Some((name.into(), value?.into())))
}
