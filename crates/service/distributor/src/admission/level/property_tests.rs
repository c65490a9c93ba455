//! A stated level stays, whatever else an entry mentions.
//!
//! Each form states a level in one source. Only details of later sources are added, because an earlier one would be right
//! to win.

use std::borrow::Cow;

use rand::prelude::*;
use serde_json::Value;
use skald_http_formats::push::{AcceptedTimes, Origin, PushEntry, PushStream};
use skald_limits::Limits;
use skald_model::{Labels, Timestamp};

use super::LevelDetector;
use crate::admission::EntryRules;

const SEEDS: u64 = 60;

/// The name of each level, its letter, and its number for OTLP, syslog, pino and Windows.
const LEVELS: [(&str, char, u8, u8, u8, u8); 4] = [
    ("debug", 'D', 5, 7, 20, 0),
    ("info", 'I', 9, 6, 30, 4),
    ("warn", 'W', 13, 4, 40, 3),
    ("error", 'E', 17, 3, 50, 2),
];

/// Headers, which precede a message.
const HEADERS: [&str; 29] = [
    "{LEVEL}",
    "{level}:",
    "[{level}]",
    "{LEVEL}:shop.cart:",
    "2026-03-01 12:00:00 {LEVEL}",
    "2026-03-01T12:00:00.123Z {level} cannot",
    "2026-03-01T12:00:00.123Z\t{level}\tcart.go:7\t",
    "2026-03-01 12:00:00,123 - shop.cart - {LEVEL} -",
    "2026-03-01 12:00:00.123 | {LEVEL}    | shop:run:7 -",
    "2026-03-01 12:00:00.123  {LEVEL} 7 --- [main] a.b.Cart :",
    "12:00:00.123 [pool-1 worker thread] {LEVEL} a.b.Cart -",
    "2026-03-01 12:00:00,123 [task launch worker for task 3] {LEVEL} a.b.Cart -",
    "shop worker 2026-03-01 12:00:00 {LEVEL}",
    "[12:00:00] [Server thread/{LEVEL}]:",
    "[12:00:00][pid=7][{LEVEL}]",
    "2026/03/01 12:00:00 [{level}] 7#7:",
    "[Sun Mar 01 12:00:00.123456 2026] [proxy:{level}] [pid 7]",
    "[2026-03-01 12:00:00] production.{LEVEL}:",
    "[2026-03-01 12:00:00,123: {LEVEL}/MainProcess]",
    "2026-03-01 12:00:00.120 UTC [7] {LEVEL}: ",
    "Mar  1 12:00:00 web-1 shop[7]: {LEVEL}",
    "Mar  1 12:00:00 router daemon.{level} dnsmasq[7]:",
    "\u{1b}[90m12:00\u{1b}[0m \u{1b}[31m{level}\u{1b}[0m",
    "{letter}0301 12:00:00.123456       1 cart.go:7]",
    "03-01 12:00:00.123  1702  8671 {letter} Zygote  :",
    "2026-03-01T12:00:00Z {letter}! [agent]",
    "[{letter} 2026-03-01 12:00:00.123 ServerApp]",
    "Mar  1 12:00:00 sw1 81: %LINK-{syslog}-UPDOWN:",
    "2026.03.01 12:00:00 LOG{syslog}[7]:",
];

/// Members of JSON that state the level in an outer field.
const MEMBERS: [&str; 9] = [
    r#""level":"{level}""#,
    r#""Severity":"{LEVEL}""#,
    r#""log":{"level":"{level}"}"#,
    r#""log.level":"{level}""#,
    r#""levelname":"{LEVEL}""#,
    r#""level":{"name":"{LEVEL}"}"#,
    r#""level":{pino},"time":1,"pid":7"#,
    r#""level":{syslog},"short_message":"x""#,
    r#""Level":{windows},"EventID":7,"Channel":"System","Computer":"pc1""#,
];

/// Words of a message, in which `{level}` is a misleading one.
const WORDS: [&str; 11] = [
    "the {level} count",
    "{LEVEL}",
    "[{level}]",
    "{LEVEL}: x",
    "level={level}",
    "severity=\"{level}\"",
    "state = '{level}'",
    "err=\"disk full\"",
    r#"{"level":"{level}"}"#,
    "%SYS-{syslog}-X: y",
    "\n\tat a.B.c(B.java:1)",
];

/// Members of JSON that rank after a message.
const DETAILS: [&str; 8] = [
    r#""labels":{"severity":"{level}"}"#,
    r#""player":{"level":"{level}"}"#,
    r#""kubernetes":{"labels":{"level":"{level}"}}"#,
    r#""config":{"log_level":"{level}"}"#,
    r#""request":{"message":"{LEVEL} x"}"#,
    r#""items":[{"level":"{level}"}]"#,
    r#""status":"{level}""#,
    r#""error":"disk full""#,
];

struct Generator(StdRng);

impl Generator {
    /// Returns up to three of `templates`, each with any level.
    fn misleading(&mut self, templates: &[&str]) -> Vec<String> {
        let chosen = (0..self.0.random_range(0..=3))
            .map(|_| (self.0.random_range(0..templates.len()), self.0.random_range(0..LEVELS.len())));
        chosen.map(|(template, level)| filled(templates[template], level)).collect()
    }

    fn words(&mut self) -> String {
        self.misleading(&WORDS).join(" ")
    }

    /// Returns an object with `members` and some details, in any order.
    fn object(&mut self, members: &[String]) -> String {
        let mut all = [members, &self.misleading(&DETAILS)].concat();
        all.shuffle(&mut self.0);
        format!("{{{}}}", all.join(","))
    }

    /// Returns lines that state the level in their header, in a field or in their message.
    fn lines(&mut self, level: usize) -> Vec<String> {
        let mut lines = Vec::new();
        for header in HEADERS {
            let line = format!("{} apply {}", filled(header, level), self.words());
            lines.push(self.object(&[format!(r#""msg":{}"#, Value::from(&*line))]));
            lines.push(line);
        }
        for member in MEMBERS.iter().filter(|member| level > 0 || !member.contains("{windows}")) {
            let message = format!(r#""msg":{}"#, Value::from(self.words()));
            lines.push(self.object(&[filled(member, level), message]));
        }
        let mut pairs = self.misleading(&["severity={level}", "status={level}", "mode={level}", "err=timeout"]);
        pairs.extend([filled("level={level}", level), format!("msg={}", Value::from(self.words()))]);
        pairs.shuffle(&mut self.0);
        lines.push(pairs.join(" "));
        lines
    }

    /// Returns `line` alone, and in the envelopes of CRI, Docker and agents.
    fn envelopes(&mut self, line: &str) -> [String; 3] {
        let wrapper = self.object(&[format!(r#""log":{}"#, Value::from(line))]);
        [line.to_owned(), format!("2026-03-01T12:00:00.123456789Z stderr F {line}"), wrapper]
    }
}

fn filled(template: &str, level: usize) -> String {
    let (name, letter, otlp, syslog, pino, windows) = LEVELS[level];
    let numbers = [("{otlp}", otlp), ("{syslog}", syslog), ("{pino}", pino), ("{windows}", windows)];
    let text = template.replace("{level}", name).replace("{LEVEL}", &name.to_uppercase());
    numbers
        .iter()
        .fold(text.replace("{letter}", &letter.to_string()), |text, (key, n)| text.replace(key, &n.to_string()))
}

/// Returns the level that is stored under the default limits. Each pair is `name=value`.
fn stored_level(origin: Origin, labels: &[String], metadata: &[String], line: &str) -> String {
    let limits = Limits::default();
    let labels = Labels::from_pairs(labels.iter().map(|pair| pair.split_once('=').unwrap()));
    let pairs = metadata.iter().map(|pair| pair.split_once('=').unwrap());
    let stream = PushStream { metadata: pairs.map(|(n, v)| (n.into(), v.into())).collect(), ..PushStream::default() };
    let entry = PushEntry {
        timestamp: Timestamp(1_700_000_000_000_000_000),
        line: Cow::Borrowed(line.as_bytes()),
        metadata: 0..metadata.len() as u32,
        shared: 0..0,
    };
    let detector = LevelDetector::of_tenant(&limits, origin);
    let rules = EntryRules::new(&limits, detector.as_ref(), &labels, AcceptedTimes::ANY);
    let level = rules.admit(&stream, &entry, &mut Vec::new()).unwrap().level.unwrap();
    assert_eq!(rules.field(&stream, &entry, "detected_level"), level, "ingestion rules see another level: {line}");
    level.to_owned()
}

#[test]
fn details_do_not_change_the_level_of_a_line() {
    for seed in 0..SEEDS {
        let (mut generator, level) = (Generator(StdRng::seed_from_u64(seed)), seed as usize % LEVELS.len());
        let expected = LEVELS[level].0;
        for line in generator.lines(level) {
            for line in generator.envelopes(&line) {
                assert_eq!(stored_level(Origin::Lines, &[], &[], &line), expected, "seed {seed}: {line}");
            }
            let fields =
                generator.misleading(&["labels.severity={level}", "kubernetes.labels.level={level}", "type={level}"]);
            for origin in [Origin::Otlp, Origin::Documents] {
                assert_eq!(stored_level(origin, &[], &fields, &line), expected, "seed {seed}: {fields:?} {line}");
            }
            let of_journal = ["severity=informational", "PRIORITY=6", "_TRANSPORT=stdout"].map(str::to_owned);
            assert_eq!(stored_level(Origin::Syslog, &[], &of_journal, &line), expected, "seed {seed}: {line}");
        }
    }
}

#[test]
fn no_attribute_or_line_changes_a_severity() {
    let severities: [(Origin, &[&str]); 7] = [
        (Origin::Otlp, &["severity_number={otlp}", "severity_text={LEVEL}"]),
        (Origin::Otlp, &["severity_number={otlp}", "severity_text=stderr"]),
        (Origin::Otlp, &["severity_number={otlp}"]),
        (Origin::Otlp, &["severity_text={level}"]),
        (Origin::Lines, &["severity_number={otlp}", "severity_text={LEVEL}"]),
        (Origin::Syslog, &["severity={level}"]),
        (Origin::Syslog, &["severity={level}", "PRIORITY={syslog}", "_TRANSPORT=journal"]),
    ];
    for seed in 0..SEEDS {
        let (mut generator, level) = (Generator(StdRng::seed_from_u64(seed)), seed as usize % LEVELS.len());
        let lines = generator.lines((level + 1) % LEVELS.len());
        for (origin, severity) in severities {
            let mut metadata: Vec<_> = severity.iter().map(|pair| filled(pair, level)).collect();
            metadata.extend(generator.misleading(&[
                "level={level}",
                "Level=gold",
                "SEVERITY=low",
                "log.level={level}",
            ]));
            let labels = generator.misleading(&["level={level}", "lvl=audit"]);
            let line = lines.choose(&mut generator.0).unwrap();
            let stored = stored_level(origin, &labels[..labels.len().min(1)], &metadata, line);
            assert_eq!(stored, LEVELS[level].0, "seed {seed}: {labels:?} {metadata:?} {line}");
        }
    }
}

#[test]
fn no_line_changes_the_level_of_a_label_or_metadata() {
    let lines = Generator(StdRng::seed_from_u64(0)).lines(0);
    for (pair, level) in [("level=ERR", "error"), ("level=audit", "audit"), ("severity=Warning", "warn")] {
        for line in &lines {
            for origin in [Origin::Lines, Origin::Otlp, Origin::Documents] {
                assert_eq!(stored_level(origin, &[pair.to_owned()], &[], line), level, "{line}");
                assert_eq!(stored_level(origin, &[], &[pair.to_owned()], line), level, "{line}");
            }
        }
    }
    for origin in [Origin::Lines, Origin::Documents] {
        for own in ["severity_number=3", "severity_text=INFO"] {
            assert_eq!(stored_level(origin, &[], &[own.to_owned(), "level=error".to_owned()], "x"), "error", "{own}");
        }
        assert_eq!(stored_level(origin, &[], &["severity_number=17".to_owned()], "INFO x"), "error");
    }
    assert_eq!(stored_level(Origin::Otlp, &[], &["log.level=warn".to_owned()], "ERROR count reset"), "warn");
    assert_eq!(stored_level(Origin::Otlp, &[], &["severity_number=0".to_owned()], "ERROR x"), "error");
}
