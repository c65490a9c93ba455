//! Generates test data with edge cases for queries.

use serde_json::{Value, json};
use skald_bench_corpus::{self as corpus, Kind, Random};

/// Time span of the data. It ends before the present, so that no line is in the future.
const SPAN_MINUTES: i64 = 40;
/// Minutes between the end of the data and now.
const AGE_MINUTES: i64 = 10;

/// Lines on which parsers may disagree: malformed, nested, repeated, empty, escaped or coloured.
const ODD: [&str; 34] = [
    "",
    " ",
    "plain words only",
    r#"{"a":"1","b":2,"c":true,"d":null,"e":1.50,"f":-0.0}"#,
    r#"{"a":{"b":{"c":"deep"}},"list":[1,2,{"x":"y"}],"empty":{},"none":[]}"#,
    r#"{"app":"clash","stream":"clash","dup":"one","dup":"two"}"#,
    r#"{"bad json": "unterminated"#,
    r#"{"broken":1,}"#,
    r#"["array","at","top"]"#,
    r#""just a string""#,
    "42",
    r#"{"escaped":"tab\there \"quoted\" \u00e9 \\ back","uni\u0063ode":"key"}"#,
    r#"{"weird key!":"v","1digit":"w","with.dot":"x","with-dash":"y","":"empty key"}"#,
    r#"{"value":"","space":" ","zero":0,"big":12345678901234567890,"exp":1e3}"#,
    r#"a=1 b=2 c="three words" d= e f="" g="esc\"aped" h=1.5s i=10KB"#,
    r#"dup=1 dup=2 app=clash level=warn"#,
    r#"bad="unterminated value a=1"#,
    "key with=equals=inside other==double",
    "=novalue x=1",
    r#"ip=10.0.0.1 peer=192.168.4.77 v6=2001:db8::1 port=8080"#,
    "from 10.0.0.17:443 to 192.168.0.0 via 2001:db8::ff00:42:8329",
    "\u{1b}[31mred\u{1b}[0m and \u{1b}[1;32mbold green\u{1b}[m text",
    "grüße aus Köln, ÄÖÜ ß ſ K",
    "日本語のログ 行",
    r#"{"_entry":"packed line a=1","pod":"p-1","container":"c"}"#,
    r#"{"_entry":"","pod":"p-2"}"#,
    r#"duration=1h30m size=1.5GiB ratio=0.75 count=7 took=250ms neg=-3"#,
    r#"duration=oops size=many count=NaN took=inf"#,
    r#"duration=2h size=512B ratio=1 count=12 took=1s"#,
    r#"duration=15s size=3MB ratio=0.5 count=40 took=3us"#,
    r#"192.168.1.9 - frank [10/Oct/2000:13:55:36 -0700] "GET /a.png HTTP/1.0" 200 2326"#,
    r#"10.1.2.3 - - [10/Oct/2000:13:55:37 -0700] "POST /b HTTP/1.1" 503 12"#,
    "ERROR something failed: code=E42",
    "trailing space ",
];

/// Generated push bodies, with the label and time range that select them.
pub(crate) struct Data {
    /// JSON push bodies.
    pub(crate) bodies: Vec<String>,
    /// The label value that marks this run.
    pub(crate) run: String,
    /// Time range of the lines, in seconds since the epoch, aligned to minutes.
    pub(crate) start: i64,
    pub(crate) end: i64,
}

/// Generates streams of every format. The lines are deterministic for a given seed and minute.
pub(crate) fn generate(seed: u64, now: i64) -> Data {
    let end = (now / 60 - AGE_MINUTES) * 60;
    let start = end - SPAN_MINUTES * 60;
    let run = format!("r{now}-{seed}");
    let mut random = Random::new(seed);
    let streams = [
        ("json", Some(Kind::Json), 150),
        ("logfmt", Some(Kind::Logfmt), 150),
        ("klog", Some(Kind::Klog), 60),
        ("text", Some(Kind::Text), 60),
        ("odd", None, 200),
        ("odd", None, 120),
    ];
    let mut bodies = Vec::new();
    for (n, (format, kind, count)) in streams.into_iter().enumerate() {
        let labels = json!({
            "run": run, "format": format, "app": format!("app-{}", n % 3), "pod": format!("{format}-{n}"), "service_name": "compare",
        });
        let mut times: Vec<i64> = (0..count).map(|_| start + random.below((SPAN_MINUTES * 60) as u64) as i64).collect();
        times.sort_unstable();
        let mut text = String::new();
        let values: Vec<Value> = times
            .iter()
            .enumerate()
            .map(|(i, seconds)| {
                match kind {
                    Some(kind) => corpus::line(&mut text, kind, *seconds, &mut random),
                    None => text = (*random.pick(&ODD)).to_owned(),
                }
                // Add a nanosecond per line to make timestamps unique. The order of equal timestamps is not compared.
                let time = (seconds * 1_000_000_000 + i as i64).to_string();
                match random.below(4) {
                    0 => json!([time, text, {"trace": format!("t{}", random.below(5)), "size": random.below(2000).to_string()}]),
                    1 => json!([time, text, {"detected_level": "info", "app": "shadow"}]),
                    _ => json!([time, text, {"detected_level": "unknown"}]),
                }
            })
            .collect();
        bodies.push(json!({"streams": [{"stream": labels, "values": values}]}).to_string());
    }
    Data { bodies, run, start, end }
}
