//! The rows that messages become.

use std::time::Duration;

use skald_config::SyslogListener;
use skald_limits::{ByteSize, Limits, Period};

use super::{Row, SECOND, START, World, send};

const MESSAGE: &str = r#"<11>1 2026-03-01T11:00:00Z web shop 42 ORDER [cart@1 id="7" id="8"] {"level":"info"}"#;

/// Sends `bytes` over TCP, and returns the rows without their source address.
async fn store(config: SyslogListener, limits: Limits, bytes: impl AsRef<[u8]>) -> Vec<Row> {
    let mut world = World::new(limits);
    let port = send(world.open(config), bytes).await.local_addr().unwrap().port();
    world.shutdown().await;
    let mut rows = world.rows();
    for row in &mut rows {
        let source: Vec<_> = row.metadata.extract_if(.., |pair| pair.starts_with("source_")).collect();
        assert_eq!(source, ["source_ip=127.0.0.1".to_owned(), format!("source_port={port}")]);
    }
    rows
}

#[tokio::test]
async fn a_rule_overrules_the_severity() {
    let rules = r#"[{"name": "r", "action": "set_level", "field": "status", "mapping": {"5xx": "error"}}]"#;
    let limits = Limits { ingestion_rules: serde_json::from_str(rules).unwrap(), ..Limits::default() };
    let message = r#"<14>Mar  1 11:00:00 web nginx: ::1 - - [01/Mar/2026:11:00:00 +0000] "GET / HTTP/1.1" 502 5"#;
    let rows = store(SyslogListener::default(), limits, message).await;
    assert_eq!(rows[0].metadata, ["detected_level=error", "severity=informational"]);
}

#[tokio::test]
async fn labels_metadata_and_line() {
    let default = SyslogListener::default;
    let labels = [("site", "oslo"), ("app_name", "fixed"), ("hostname", "")].map(|(n, v)| (n.into(), v.into())).into();
    let long = "x".repeat(480);
    let cases: [(SyslogListener, &[u8], &str, &str, Option<&str>); 5] = [
        (
            default(),
            MESSAGE.as_bytes(),
            r#"{app_name="shop", facility="user", hostname="web", job="syslog", service_name="shop"}"#,
            "detected_level=error msg_id=ORDER proc_id=42 sd_cart_1_id=7 sd_cart_1_id_2=8 severity=error",
            None,
        ),
        (
            default(),
            b"WARN gr\xfcn \xef\xbf\xbd \xe2\x82",
            r#"{hostname="127.0.0.1", job="syslog", service_name="syslog"}"#,
            "detected_level=warn replaced_bytes=fc efbfbd e2 82",
            None,
        ),
        (
            SyslogListener { labels, ..default() },
            b"<15>Mar  1 11:00:00 web shop: text",
            r#"{app_name="fixed", facility="user", service_name="fixed", site="oslo"}"#,
            "detected_level=debug hostname=web severity=debug",
            None,
        ),
        (
            SyslogListener { strip_header: true, ..default() },
            b"<15>shop: {}",
            r#"{app_name="shop", facility="user", hostname="127.0.0.1", job="syslog", service_name="shop"}"#,
            "detected_level=debug severity=debug syslog_header=<15>shop: ",
            Some("{}"),
        ),
        (
            SyslogListener { max_message_length: ByteSize(480), ..default() },
            &[b'x'; 100_000],
            r#"{hostname="127.0.0.1", job="syslog", service_name="syslog"}"#,
            "detected_level=unknown truncated=true",
            Some(&long),
        ),
    ];
    for (config, message, labels, metadata, line) in cases {
        let [row] = &store(config, Limits::default(), message).await[..] else { panic!("not one row: {metadata}") };
        assert_eq!((&*row.labels, &*row.metadata.join(" ")), (labels, metadata));
        assert_eq!(row.line, line.map_or(message, str::as_bytes));
    }
}

#[tokio::test]
async fn each_severity_has_its_level() {
    let messages: String = (0..8).map(|severity| format!("<{severity}>level=trace\n")).collect();
    let rows = store(SyslogListener::default(), Limits::default(), messages).await;
    let levels: Vec<_> = rows.iter().map(|row| row.metadata[0].trim_start_matches("detected_level=")).collect();
    assert_eq!(levels, ["critical", "critical", "critical", "error", "warn", "info", "info", "debug"]);
}

#[tokio::test]
async fn metadata_limits_lose_no_line() {
    let few = Limits { max_structured_metadata_entries_count: 6, ..Limits::default() };
    let small = Limits { max_structured_metadata_size: ByteSize(90), ..Limits::default() };
    for (limits, strip_header) in [(few, false), (small, true)] {
        let rows = store(SyslogListener { strip_header, ..SyslogListener::default() }, limits, MESSAGE).await;
        assert_eq!(
            rows[0].metadata.join(" "),
            "detected_level=error msg_id=ORDER proc_id=42 sd_cart_1_id=7 severity=error"
        );
        assert_eq!(rows[0].line, MESSAGE.as_bytes());
    }
}

#[tokio::test]
async fn wrong_clocks_lose_no_line() {
    const HOUR: i64 = 3600 * SECOND;
    let (listener, limits) = (SyslogListener::default, Limits::default);
    let any_age = || Limits { reject_old_samples: false, ..limits() };
    // `None` stands for the time of receipt.
    for (config, limits, sent, expect) in [
        (listener(), limits(), "Mar  1 11:00:00", Some(-HOUR)),
        (listener(), limits(), "Mar  1 12:05:00", Some(HOUR / 12)),
        (listener(), limits(), "Mar  1 13:00:00", None),
        (SyslogListener { timezone: "Asia/Tokyo".into(), ..listener() }, limits(), "Mar  1 20:00:00", Some(-HOUR)),
        (SyslogListener { use_incoming_timestamp: false, ..listener() }, limits(), "Mar  1 11:00:00", None),
        (listener(), limits(), "Feb 23 12:00:00", Some(-6 * 24 * HOUR)),
        (listener(), limits(), "Feb 22 12:01:00", None),
        (listener(), limits(), "Feb 30 12:00:00", None),
        (listener(), any_age(), "Feb  1 12:00:00", Some(-28 * 24 * HOUR)),
        (listener(), Limits { retention_period: Period::days(14), ..any_age() }, "Feb  1 12:00:00", None),
        (listener(), Limits { retention_period: Period::minutes(3), ..any_age() }, "Mar  1 11:00:00", Some(-HOUR)),
        (listener(), any_age(), "1970-01-01T00:00:07Z", None),
    ] {
        let after_start = store(config, limits, format!("<13>{sent} web app: text")).await[0].timestamp - START;
        match expect {
            Some(expect) => assert_eq!(after_start, expect, "{sent}"),
            None => assert!((0..59 * SECOND).contains(&after_start), "{sent}: {after_start}"),
        }
    }
}

#[tokio::test]
async fn streams_beyond_the_limit_share_one() {
    let messages: String = ["a", "b", "c", "d", "e", "a"].map(|host| format!("<14>{host} app[1]: text\n")).concat();
    let mut limits = Limits { max_global_streams_per_user: 4, ..Limits::default() };
    let is_overflow = |row: &Row| row.labels == r#"{job="syslog", service_name="syslog", syslog_overflow="true"}"#;
    let rows = store(SyslogListener::default(), limits.clone(), &messages).await;
    assert_eq!(rows.iter().map(is_overflow).collect::<Vec<_>>(), [false, false, false, true, true, false]);
    assert_eq!(
        rows[4].metadata.join(" "),
        "app_name=app detected_level=info facility=user hostname=e proc_id=1 severity=informational"
    );

    limits.demote_labels.names = vec!["hostname".to_owned()];
    let rows = store(SyslogListener::default(), limits, &messages).await;
    assert_eq!((rows.len(), rows.iter().any(is_overflow)), (6, false));
}

#[tokio::test]
async fn a_timestamp_that_another_clock_allows_is_kept() {
    let mut world = World::new(Limits::default());
    let distributor = &world.listeners.as_ref().unwrap().distributor;
    distributor.set_clock_readings(Box::new(|now| now..=now.later_by(Duration::from_mins(12))));
    let address = world.open(SyslogListener::default());
    send(address, "<14>1 2026-03-01T12:12:00Z web shop - - - paid\n").await;
    world.until(|world| !world.rows().is_empty()).await;
    assert_eq!(world.rows()[0].timestamp, START + 720 * SECOND);
    world.shutdown().await;
}
