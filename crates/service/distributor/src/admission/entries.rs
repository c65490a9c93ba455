//! Validation of one entry against the tenant's limits, and assembly of its structured metadata.

use std::borrow::Cow;

use skald_http_formats::push::{AcceptedTimes, Origin, PushEntry, PushStream, TimeFault, stored_name};
use skald_ingestion::displaced_name;
use skald_limits::Limits;
use skald_model::{DETECTED_LEVEL, Labels, Timestamp};

use super::level::{LevelDetector, StreamLevel};
use crate::push::{Reason, excerpt};

/// Checks for the entries of one stream.
pub(crate) struct EntryRules<'l> {
    limits: &'l Limits,
    accepted: AcceptedTimes,
    levels: Option<(&'l LevelDetector<'l>, StreamLevel<'l>)>,
    labels: &'l Labels,
}

/// Structured metadata of the current entry. The buffer is reused.
pub(crate) type Metadata<'a> = Vec<(Cow<'a, str>, &'a str)>;

/// The line and level of an accepted entry.
pub(crate) struct Checked<'a> {
    /// The line, truncated if it is too long and the limits allow truncation.
    pub(crate) line: &'a [u8],
    /// Value for [`DETECTED_LEVEL`]. `None` if level detection is off or the entry already has that key.
    pub(crate) level: Option<&'a str>,
}

impl<'l> EntryRules<'l> {
    /// Creates the checks for entries of the stream `labels`. `levels` is `None` if the tenant has level detection off.
    pub(crate) fn new(
        limits: &'l Limits,
        levels: Option<&'l LevelDetector<'l>>,
        labels: &'l Labels,
        accepted: AcceptedTimes,
    ) -> Self {
        Self { limits, accepted, levels: levels.map(|detector| (detector, detector.of_stream(labels))), labels }
    }

    /// Checks `entry` and fills `metadata` with its pairs.
    ///
    /// # Errors
    /// The first check that fails. [`EntryRules::describe`] formats it for the client.
    pub(crate) fn admit<'a: 'r, 'r>(
        &self,
        stream: &'a PushStream<'a>,
        entry: &'a PushEntry<'a>,
        metadata: &mut Metadata<'a>,
    ) -> Result<Checked<'r>, Fault>
    where
        'l: 'r,
    {
        self.accepted.check(entry.timestamp).map_err(Fault::Time)?;
        let line = stored_line(&entry.line, self.limits).ok_or(Fault::LineTooLong)?;
        metadata.clear();
        if entry.metadata_len() > 0 {
            self.check_metadata(stream, entry)?;
            stream.name_metadata(entry, metadata);
        }
        let is_supplied = metadata.iter().any(|(name, _)| name == DETECTED_LEVEL);
        let level = if is_supplied { None } else { self.level(stream, entry, &*metadata, line) };
        Ok(Checked { line, level })
    }

    /// Returns the entry's value of a label or of structured metadata as a query would see it, or the empty string.
    pub(crate) fn field<'a>(&self, stream: &'a PushStream<'a>, entry: &'a PushEntry<'a>, name: &str) -> Cow<'a, str>
    where
        'l: 'a,
    {
        if let Some(value) = self.labels.get(name) {
            return Cow::Borrowed(value);
        }
        if let Some((_, value)) = stream.metadata_of(entry).find(|(own, _)| stored_name(own) == name) {
            return Cow::Borrowed(value);
        }
        if name != DETECTED_LEVEL {
            return Cow::Borrowed("");
        }
        let mut metadata = Metadata::new();
        stream.name_metadata(entry, &mut metadata);
        self.level(stream, entry, &metadata, &entry.line).unwrap_or_default().into()
    }

    /// Returns `None` if level detection is off.
    fn level<'a>(
        &self,
        stream: &'a PushStream<'a>,
        entry: &PushEntry<'a>,
        metadata: &Metadata<'a>,
        line: &[u8],
    ) -> Option<&'a str>
    where
        'l: 'a,
    {
        let (detector, of_stream) = self.levels?;
        let stored = metadata.iter().map(|(name, value)| (&**name, *value));
        let pushed = stream.metadata_of(entry).map(|(name, value)| (&**name, &**value));
        Some(detector.of_entry(of_stream, stored, pushed, line))
    }

    fn check_metadata(&self, stream: &PushStream<'_>, entry: &PushEntry<'_>) -> Result<(), Fault> {
        // Check the count first: it needs no scan of metadata that a million entries may share.
        if exceeds_count(entry, self.limits) {
            return Err(Fault::MetadataTooMany(entry.metadata_len()));
        }
        let bytes: usize = stream.metadata_of(entry).map(|(n, v)| n.len() + v.len()).sum();
        let bytes_max = self.limits.max_structured_metadata_size.as_usize();
        if bytes_max > 0 && bytes > bytes_max {
            return Err(Fault::MetadataTooLarge(bytes));
        }
        Ok(())
    }

    /// Error text for the client, with the value, the limit and the name of its setting.
    pub(crate) fn describe(&self, entry: &PushEntry<'_>, origin: Origin, fault: Fault) -> String {
        let (stream, limits) = (excerpt::labels(self.labels), self.limits);
        let at = rfc3339(entry.timestamp);
        match fault {
            Fault::Time(TimeFault::TooNew) => {
                let (newest, grace) = (rfc3339(self.accepted.newest), limits.creation_grace_period);
                format!(
                    "entry for stream '{stream}' has timestamp too new: {at}, newest acceptable timestamp is: {newest} (see limits_config.creation_grace_period: {grace})"
                )
            }
            Fault::Time(fault) => {
                let why = match fault {
                    // A document may have any unit, so the sender has converted the time wrongly.
                    TimeFault::OtherUnit(_) if origin == Origin::Documents => {
                        "it seems to be converted from the wrong unit, such as seconds taken for milliseconds"
                            .to_owned()
                    }
                    // The setting is not mentioned, because changing it would not help.
                    TimeFault::OtherUnit(unit) => format!("it seems to be in {unit}, and must be in nanoseconds"),
                    _ if entry.timestamp < AcceptedTimes::YEAR_1971 => "nanoseconds since 1970 are expected".to_owned(),
                    _ => format!("see limits_config.reject_old_samples_max_age: {}", limits.reject_old_samples_max_age),
                };
                let limit = match entry.timestamp < self.accepted.oldest {
                    true => format!(", oldest acceptable timestamp is: {}", rfc3339(self.accepted.oldest)),
                    false => String::new(),
                };
                format!("entry for stream '{stream}' has timestamp too old: {at}{limit} ({why})")
            }
            Fault::LineTooLong => {
                let (max, len) = (limits.max_line_size.as_usize(), entry.line.len());
                format!(
                    "max entry size '{max}' bytes exceeded for stream '{stream}' while adding an entry with length '{len}' bytes (see limits_config.max_line_size)"
                )
            }
            Fault::MetadataTooMany(count) => {
                let max = limits.max_structured_metadata_entries_count;
                format!(
                    "stream '{stream}' has too many structured metadata labels: '{count}', limit: '{max}'. Please see `limits_config.max_structured_metadata_entries_count` or contact your Skald administrator to increase it."
                )
            }
            Fault::MetadataTooLarge(bytes) => {
                let max = limits.max_structured_metadata_size.as_usize();
                format!(
                    "stream '{stream}' has structured metadata too large: '{bytes}' bytes, limit: '{max}' bytes. Please see `limits_config.max_structured_metadata_size` or contact your Skald administrator to increase it."
                )
            }
        }
    }
}

/// The check that an entry failed. Kept small, because a push may have a million of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Time(TimeFault),
    LineTooLong,
    /// Too many metadata pairs, with their number.
    MetadataTooMany(usize),
    /// Metadata too large, with its size in bytes.
    MetadataTooLarge(usize),
}

impl Fault {
    pub(crate) fn reason(self) -> Reason {
        match self {
            Self::Time(TimeFault::TooOld) => Reason::TooOld,
            Self::Time(TimeFault::OtherUnit(_)) => Reason::OtherUnit,
            Self::Time(TimeFault::TooNew) => Reason::TooFarInFuture,
            Self::LineTooLong => Reason::LineTooLong,
            Self::MetadataTooMany(_) => Reason::MetadataTooMany,
            Self::MetadataTooLarge(_) => Reason::MetadataTooLarge,
        }
    }
}

/// Returns `line` as it will be stored, truncated if necessary. Returns `None` if it is too long and truncation is off.
pub(crate) fn stored_line<'a>(line: &'a [u8], limits: &Limits) -> Option<&'a [u8]> {
    let max = limits.max_line_size.as_usize();
    match max == 0 || line.len() <= max {
        true => Some(line),
        false => limits.max_line_size_truncate.then(|| cut_at_character(line, max)),
    }
}

fn exceeds_count(entry: &PushEntry<'_>, limits: &Limits) -> bool {
    let count_max = limits.max_structured_metadata_entries_count as usize;
    count_max > 0 && entry.metadata_len() > count_max
}

/// Renames the pairs of `metadata` that have the name of a `demoted` label, whose value takes that name. They get the
/// suffix that queries show for metadata with the name of a label. `demoted` must be sorted by name.
pub(crate) fn rename_conflicts(metadata: &mut Metadata<'_>, demoted: &[(&str, &str)]) {
    let is_demoted = |name: &str| demoted.binary_search_by_key(&name, |&(name, _)| name).is_ok();
    for index in 0..metadata.len() {
        if is_demoted(&metadata[index].0) {
            let name = displaced_name(&metadata[index].0, |name| {
                is_demoted(name) || metadata.iter().any(|(other, _)| other == name)
            });
            metadata[index].0 = Cow::Owned(name);
        }
    }
}

/// Truncates `line` to at most `max` bytes, at a UTF-8 character boundary.
pub(crate) fn cut_at_character(line: &[u8], max: usize) -> &[u8] {
    let mut end = max;
    while end > 0 && max - end < 3 && line[end] & 0xc0 == 0x80 {
        end -= 1;
    }
    &line[..end]
}

/// Formats a timestamp as RFC 3339 in UTC, in whole seconds.
fn rfc3339(timestamp: Timestamp) -> String {
    let seconds = timestamp.as_nanos().div_euclid(1_000_000_000);
    jiff::Timestamp::from_second(seconds).map_or_else(|_| timestamp.to_string(), |at| at.to_string())
}

#[cfg(test)]
mod tests {
    use skald_limits::{ByteSize, Period};

    use super::*;

    const NOW: Timestamp = Timestamp(1_700_000_000_000_000_000);

    fn limits() -> Limits {
        Limits {
            max_line_size: ByteSize(8),
            max_structured_metadata_size: ByteSize(20),
            max_structured_metadata_entries_count: 2,
            reject_old_samples_max_age: Period::hours(1),
            creation_grace_period: Period::minutes(10),
            ..Limits::default()
        }
    }

    fn outcome(limits: &Limits, at: i64, line: &str, pairs: &[(&str, &str)]) -> String {
        let labels = Labels::from_pairs([("app", "x")]);
        let entry = PushEntry {
            timestamp: NOW.saturating_add(at * 1_000_000_000),
            line: Cow::Borrowed(line.as_bytes()),
            metadata: 0..pairs.len() as u32,
            shared: 0..0,
        };
        let metadata = pairs.iter().map(|&(n, v)| (Cow::Borrowed(n), Cow::Borrowed(v))).collect();
        let stream = PushStream { metadata, ..PushStream::default() };
        let mut out = Vec::new();
        let levels = LevelDetector::of_tenant(limits, Origin::Lines);
        let rules = EntryRules::new(limits, levels.as_ref(), &labels, AcceptedTimes::new(limits, NOW, NOW));
        match rules.admit(&stream, &entry, &mut out) {
            Ok(checked) => {
                let mut pairs: Vec<_> = out.iter().map(|(n, v)| format!("{n}={v}")).collect();
                pairs.extend(checked.level.map(|level| format!("{DETECTED_LEVEL}={level}")));
                format!("{} {}", String::from_utf8_lossy(checked.line), pairs.join(","))
            }
            Err(fault) => rules.describe(&entry, Origin::Lines, fault),
        }
    }

    #[test]
    fn a_wrong_unit_is_named() {
        let seconds = (NOW.as_nanos() / 1_000_000_000 - NOW.as_nanos()) / 1_000_000_000;
        let text = outcome(&limits(), seconds, "x", &[]);
        assert!(text.ends_with("(it seems to be in seconds, and must be in nanoseconds)"), "{text}");
        let text = outcome(&limits(), -NOW.as_nanos() / 1_000_000_000, "x", &[]);
        assert!(text.ends_with("(nanoseconds since 1970 are expected)"), "{text}");
    }

    #[test]
    fn entries() {
        let base = limits();
        let cut = Limits { max_line_size_truncate: true, ..limits() };
        let plain = Limits { discover_log_levels: false, ..limits() };
        type Case<'a> = (&'a Limits, i64, &'a str, &'a [(&'a str, &'a str)], &'a str);
        let cases: &[Case<'_>] = &[
            (&base, 0, "ok", &[], "ok detected_level=unknown"),
            (&base, 0, "ok", &[("a.b", "c"), ("Level", "ERR")], "ok a_b=c,Level=ERR,detected_level=error"),
            (
                &base,
                0,
                "123456789",
                &[],
                r#"max entry size '8' bytes exceeded for stream '{app="x"}' while adding an entry with length '9' bytes (see limits_config.max_line_size)"#,
            ),
            (&cut, 0, "123456789", &[], "12345678 detected_level=unknown"),
            (&cut, 0, "1234567é", &[], "1234567 detected_level=unknown"),
            (
                &base,
                -3601,
                "x",
                &[],
                r#"entry for stream '{app="x"}' has timestamp too old: 2023-11-14T21:13:19Z, oldest acceptable timestamp is: 2023-11-14T21:13:20Z (see limits_config.reject_old_samples_max_age: 1h)"#,
            ),
            (
                &base,
                601,
                "x",
                &[],
                r#"entry for stream '{app="x"}' has timestamp too new: 2023-11-14T22:23:21Z, newest acceptable timestamp is: 2023-11-14T22:23:20Z (see limits_config.creation_grace_period: 10m)"#,
            ),
            (&plain, 0, "x", &[], "x "),
        ];
        for (limits, at, line, pairs, expect) in cases {
            assert_eq!(outcome(limits, *at, line, pairs), *expect);
        }
        for (pairs, part) in [
            (&[("a", "12345678901234567890")][..], "has structured metadata too large: '21' bytes, limit: '20' bytes"),
            (&[("a", "1"), ("b", "2"), ("c", "3")], "has too many structured metadata labels: '3', limit: '2'"),
        ] {
            let text = outcome(&base, 0, "x", pairs);
            assert!(text.contains(part), "{text}");
        }
    }
}
