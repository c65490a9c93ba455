//! Generates realistic mixed logs: JSON access logs, logfmt, klog and plain text. Most lines carry a random 128-bit ID,
//! as real lines do, which is incompressible.
//!
//! [`Sources`] generates a second corpus: the logs of well-known programs, which public dashboards read. [`Pods`]
//! generates a third: many streams with few lines.

mod grammar;
mod pods;
mod sources;

use std::fmt::Write;

pub use pods::Pods;
pub use skald_effort::Random;
pub use sources::{Entry, Sources, Stream};

const METHODS: [&str; 5] = ["GET", "GET", "GET", "POST", "PUT"];
const PATHS: [&str; 8] = [
    "/api/v1/users",
    "/api/v1/orders",
    "/healthz",
    "/static/app.js",
    "/login",
    "/api/v2/cart/items",
    "/search",
    "/metrics",
];
const AGENTS: [&str; 4] =
    ["Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36", "curl/8.5.0", "okhttp/4.12.0", "kube-probe/1.31"];
const LEVELS: [&str; 10] = ["info", "info", "info", "info", "info", "info", "debug", "debug", "warn", "error"];
const MESSAGES: [&str; 8] = [
    "request completed",
    "cache miss, loading from database",
    "retrying upstream call",
    "connection pool exhausted, waiting for a free slot",
    "user session refreshed",
    "published event to queue",
    "slow query detected",
    "payment authorised",
];
const PODS: [&str; 6] = ["checkout", "catalog", "frontend", "payments", "search", "shipping"];

/// Line format of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Access logs, one JSON object per line.
    Json,
    /// `key=value`.
    Logfmt,
    /// Kubernetes components.
    Klog,
    /// Prose with a level and numbers.
    Text,
}

impl Kind {
    /// Assigns a format to a stream: half are JSON, a quarter logfmt, the rest klog and plain text.
    pub fn of_stream(stream: u64) -> Self {
        match stream % 8 {
            0..=3 => Self::Json,
            4 | 5 => Self::Logfmt,
            6 => Self::Klog,
            _ => Self::Text,
        }
    }
}

/// Writes one line into `out`, which is cleared first.
pub fn line(out: &mut String, kind: Kind, seconds: i64, random: &mut Random) {
    out.clear();
    let (second, minute, hour) = (seconds % 60, seconds / 60 % 60, seconds / 3600 % 24);
    let micros = random.below(1_000_000);
    let id = (u128::from(random.next()) << 64) | u128::from(random.next());
    let _ = match kind {
        Kind::Json => {
            let (method, path, agent) = (random.pick(&METHODS), random.pick(&PATHS), random.pick(&AGENTS));
            let status = *random.pick(&[200, 200, 200, 200, 201, 204, 304, 404, 500]);
            let (bytes, took) = (random.skewed(90_000), random.skewed(2_000_000));
            let (a, b, c) = (random.below(256), random.below(256), random.below(256));
            write!(
                out,
                r#"{{"time":"2026-01-01T{hour:02}:{minute:02}:{second:02}.{micros:06}Z","remote_addr":"10.{a}.{b}.{c}","method":"{method}","path":"{path}","status":{status},"bytes":{bytes},"request_time":{}.{:06},"trace_id":"{id:032x}","agent":"{agent}"}}"#,
                took / 1_000_000,
                took % 1_000_000,
            )
        }
        Kind::Logfmt => {
            let (level, message) = (random.pick(&LEVELS), random.pick(&MESSAGES));
            let (user, took) = (random.below(50_000), random.skewed(900));
            write!(
                out,
                r#"ts=2026-01-01T{hour:02}:{minute:02}:{second:02}.{micros:06}Z level={level} caller=handler.go:{} msg="{message}" user_id={user} latency={took}ms trace_id={id:032x}"#,
                random.below(400),
            )
        }
        Kind::Klog => {
            let letter = random.pick(&["I", "I", "I", "W", "E"]);
            let (pod, message) = (random.pick(&PODS), random.pick(&MESSAGES));
            write!(
                out,
                r#"{letter}0101 {hour:02}:{minute:02}:{second:02}.{micros:06}       1 controller.go:{}] "{message}" pod="default/{pod}-{:08x}" uid="{id:032x}" attempt={}"#,
                random.below(900),
                random.next() as u32,
                random.below(9),
            )
        }
        Kind::Text => {
            let (message, pod) = (random.pick(&MESSAGES), random.pick(&PODS));
            write!(
                out,
                "2026-01-01 {hour:02}:{minute:02}:{second:02},{:03} {} [{pod}-worker-{}] com.example.{pod}.Service - {message} (id {id:032x}, {} bytes from 10.0.{}.{}:{})",
                micros / 1000,
                random.pick(&LEVELS).to_uppercase(),
                random.below(16),
                random.skewed(1_000_000),
                random.below(256),
                random.below(256),
                1024 + random.below(60_000),
            )
        }
    };
}
