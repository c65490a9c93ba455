//! Runs ingestion rules on sample lines, without a server.

use parking_lot::Mutex;
use skald_http_formats::push::{
    AcceptedTimes, Allowance, Bulk, BulkOptions, DocumentMapping, Origin, PushBody, PushEntry, PushStream,
};
use skald_ingestion::{Action, Rules, Throttle};
use skald_limits::Limits;
use skald_model::{DETECTED_LEVEL, Labels, Timestamp};

use crate::{
    admission::{EntryRules, LevelDetector},
    rules::{self, RuleOutput},
};

/// Bytes by which replacements may enlarge a sample.
const GROWTH_BYTES_MAX: usize = 16 << 20;

/// A tenant's rules, and the state of its throttles.
pub struct Trial {
    limits: Limits,
    rules: Rules,
    throttle: Mutex<Throttle>,
}

/// The effect of the rules on one sample.
pub struct TrialOutcome {
    /// The names of the rules that changed or dropped it, in order.
    pub rules: Vec<String>,
    /// The result, or `None` if the last of those rules dropped it.
    pub row: Option<TrialRow>,
}

/// A sample after the rules.
pub struct TrialRow {
    /// The labels of its stream.
    pub labels: Labels,
    /// Its line.
    pub line: String,
    /// Its structured metadata. If any rule sets levels, that includes the level under which the sample is stored.
    pub metadata: Labels,
}

impl Trial {
    /// Compiles the rules in `limits`.
    ///
    /// # Errors
    /// If one is invalid.
    pub fn new(limits: Limits) -> Result<Self, String> {
        let rules = Rules::compile(&limits.ingestion_rules).map_err(|problems| problems.join("\n"))?;
        Ok(Self { limits, rules, throttle: Mutex::default() })
    }

    /// Tries a line as Loki's clients push it.
    ///
    /// # Errors
    /// If the replacements are too large.
    pub fn line(
        &self,
        line: &[u8],
        labels: &Labels,
        metadata: &Labels,
        timestamp: Timestamp,
    ) -> Result<TrialOutcome, String> {
        let mut stream = PushStream::default();
        stream.metadata.extend(metadata.iter().map(|(name, value)| (name.into(), value.into())));
        let metadata = 0..stream.metadata.len() as u32;
        stream.entries.push(PushEntry { timestamp, line: line.into(), metadata, shared: 0..0 });
        self.run(PushBody { streams: vec![stream], ..PushBody::default() }, labels)
    }

    /// Tries a JSON document, whose stream also gets `labels`.
    ///
    /// # Errors
    /// If it cannot be read, or the replacements are too large.
    pub fn document(
        &self,
        source: &[u8],
        labels: &Labels,
        mapping: &DocumentMapping,
        now: Timestamp,
    ) -> Result<TrialOutcome, String> {
        let index = labels.get("index").unwrap_or("sample");
        let options = BulkOptions { index, mapping, accepted: AcceptedTimes::ANY, now };
        let bulk =
            Bulk::parse_single(source, "", options, Allowance::unlimited()).map_err(|error| error.to_string())?;
        bulk.items[0].entry.clone()?;
        self.run(bulk.body, labels)
    }

    /// Runs the rules on a body with one entry.
    fn run<'a>(&self, mut body: PushBody<'a>, labels: &'a Labels) -> Result<TrialOutcome, String> {
        let own = &mut body.streams[0].labels;
        own.retain(|(name, _)| labels.get(name).is_none());
        own.extend(labels.iter().map(|(name, value)| (name.into(), value.into())));
        let output =
            rules::apply(&self.rules, &body, &self.limits, &self.throttle, GROWTH_BYTES_MAX, Allowance::unlimited());
        let output = output.map_err(|_| format!("the replacements add more than {GROWTH_BYTES_MAX} bytes"))?;
        let applied = self
            .rules
            .iter()
            .zip(&output.effects)
            .filter(|(_, effect)| effect.changed_lines + effect.dropped_lines > 0);
        let rules = applied.map(|(rule, _)| rule.name.clone()).collect();
        Ok(TrialOutcome { rules, row: self.row(&output, body.origin) })
    }

    fn row(&self, output: &RuleOutput<'_>, origin: Origin) -> Option<TrialRow> {
        let stream = &output.streams[0];
        let entry = stream.entries.first()?;
        let labels = rules::label_set(&stream.labels, &self.limits);
        let rule_level = output.levels.first().and_then(|levels| levels[0]);
        let sets_levels = self.rules.iter().any(|rule| matches!(rule.action, Action::SetLevel(_)));
        let detector = if sets_levels { LevelDetector::of_tenant(&self.limits, origin) } else { None };
        let entries = EntryRules::new(&self.limits, detector.as_ref(), &labels, AcceptedTimes::ANY);
        let detected = entries.admit(stream, entry, &mut Vec::new()).ok().and_then(|checked| checked.level);
        let mut metadata = Vec::new();
        stream.name_metadata(entry, &mut metadata);
        metadata.extend(rule_level.or(detected).map(|level| (DETECTED_LEVEL.into(), level)));
        Some(TrialRow {
            labels: labels.clone(),
            line: String::from_utf8_lossy(&entry.line).into_owned(),
            metadata: Labels::from_pairs(metadata),
        })
    }
}
