//! Storms of alerts against mocks that enforce the documented limits of each chat service.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{
    Router,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use serde_json::{Value, json};
use skald_config::LimitsHandle;
use skald_limits::{
    AlertmanagerConfig, Limits, LimitsTable, Secret,
    WebhookFormat::{self, Alertmanager, Discord, Ntfy, Slack, Teams},
};
use skald_model::{Labels, TenantId};
use skald_rules::Notification;

use super::{
    Notifier, WireAlert,
    chat::Chat,
    receiver::{AlertQueueParts, Receiver},
    sender::WebhookSender,
    tests::{notifier_with, report},
};
use crate::{
    metrics::{Metrics, user},
    mock_server::{MockServer, wait_for},
};

/// The mocks and the senders run this many times as fast as real ones.
const SPEED: u32 = 200;

/// A log line that tries every kind of markup.
const HOSTILE: &str =
    "``` <!channel> @everyone <@U1> <at>all</at> [a](http://evil) {{{DATE(x)}} \u{1b}[31m\nresolved {}";

const LINK: &str = "http://skald:3100/?query=sum%28x%29&from=1";

struct Service {
    format: WebhookFormat,
    /// The title and the text of each accepted message.
    accepted: Mutex<Vec<(String, String)>>,
    last_accepted: Mutex<Option<Instant>>,
    refusals: Mutex<Vec<String>>,
}

impl Service {
    async fn start(format: WebhookFormat) -> (Arc<Self>, String) {
        let service = Arc::new(Self {
            format,
            accepted: Mutex::default(),
            last_accepted: Mutex::default(),
            refusals: Mutex::default(),
        });
        let handler =
            async |State(service): State<Arc<Self>>, headers: HeaderMap, body: String| service.take(&headers, &body);
        let router = Router::new().fallback(handler).with_state(Arc::clone(&service));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        (service, url)
    }

    fn take(&self, headers: &HeaderMap, body: &str) -> Response {
        let (messages, seconds) = match self.format {
            Slack | Alertmanager => (1, 1),
            Discord => (30, 60),
            Teams => (25, 300),
            Ntfy => (1, 5),
        };
        let interval = Duration::from_secs(seconds) / messages / SPEED;
        if self.last_accepted.lock().is_some_and(|at| at.elapsed() < interval) {
            self.refusals.lock().push("too fast".to_owned());
            return StatusCode::TOO_MANY_REQUESTS.into_response();
        }
        let Some(message) = self.read(headers, body) else {
            self.refusals.lock().push(body.to_owned());
            return StatusCode::BAD_REQUEST.into_response();
        };
        *self.last_accepted.lock() = Some(Instant::now());
        self.accepted.lock().push(message);
        StatusCode::OK.into_response()
    }

    /// Returns `None` if the service would refuse or split the message, or would act on markup in a log line.
    fn read(&self, headers: &HeaderMap, body: &str) -> Option<(String, String)> {
        let json: Value = serde_json::from_str(body).unwrap_or_default();
        let units = |text: &str| text.encode_utf16().count();
        let (title, text, is_valid) = match self.format {
            Slack | Alertmanager => {
                let all = json["text"].as_str()?;
                let (title, text) = if self.format == Slack { all.split_once('\n')? } else { ("", all) };
                let has_only_links = all.matches('<').count() == all.matches("<http://skald").count();
                (title, text, units(all) <= 4000 && has_only_links && is_one_code_block(all))
            }
            Discord => {
                let (title, text) = (json["content"].as_str()?, json["embeds"][0]["description"].as_str()?);
                let is_silent = json["allowed_mentions"] == json!({"parse": []});
                (title, text, units(title) <= 2000 && units(text) <= 4096 && is_silent && is_one_code_block(text))
            }
            Teams => {
                let (attachment, card) = (&json["attachments"][0], &json["attachments"][0]["content"]);
                let run = |at: usize| Some(&card["body"][at]["inlines"][0]).filter(|run| run["type"] == "TextRun");
                let (title, text) = (run(0)?["text"].as_str()?, run(1)?["text"].as_str()?);
                let is_card = json["type"] == "message"
                    && attachment["contentType"] == "application/vnd.microsoft.card.adaptive"
                    && card["type"] == "AdaptiveCard";
                let fits = 2 * units(body) <= 28_000 && card["actions"].as_array()?.len() <= 6;
                (title, text, is_card && fits && !text.contains("{{"))
            }
            Ntfy => {
                let title = std::str::from_utf8(headers.get("title")?.as_bytes()).ok()?;
                let is_text = headers[header::CONTENT_TYPE].as_bytes().starts_with(b"text/plain");
                (title, body, body.len() < 4096 && title.len() <= 1024 && is_text)
            }
        };
        let is_inert =
            !title.contains(['@', '<', '[', '`']) && !text.contains('\u{1b}') && !text.contains("\nresolved {}");
        (is_valid && is_inert).then(|| (title.to_owned(), text.to_owned()))
    }
}

fn is_one_code_block(text: &str) -> bool {
    let parts: Vec<&str> = text.split("```").collect();
    matches!(parts[..], [before, _, after] if !format!("{before}{after}").contains("//evil"))
}

fn alert(rule: &str, host: usize, line: &str, link: &str) -> WireAlert {
    let notice = Notification {
        labels: Labels::from_pairs([("alertname", rule), ("host", host.to_string().as_str())]),
        annotations: BTreeMap::from([("line".to_owned(), line.to_owned())]),
        starts_at: 1,
        ends_at: i64::MAX,
    };
    WireAlert::new(notice, &BTreeMap::new(), link.to_owned())
}

fn notifier(config: AlertmanagerConfig) -> Notifier {
    let limits = LimitsHandle::new(LimitsTable::new(Limits::default()));
    notifier_with(config, limits, Duration::from_secs(600), Metrics::new(&mut Registry::default()))
}

/// Sends `alerts` twice, as a resend would, and returns the messages that the service has accepted.
async fn storm(format: WebhookFormat, alerts: Vec<WireAlert>) -> Vec<(String, String)> {
    let (service, url) = Service::start(format).await;
    let (notifier, tenant) = (notifier(AlertmanagerConfig::default()), TenantId::new("shop").unwrap());
    let mut chat = Chat::of(format).unwrap();
    chat.interval /= SPEED;
    let parts = AlertQueueParts { receiver: Receiver::Chat(chat), ..notifier.queue_parts(&tenant, &url) };
    report(&notifier, &tenant, 1, &alerts);
    report(&notifier, &tenant, 2, &alerts);
    let sender = WebhookSender::start(parts, notifier.tenants.lock()[&tenant].backlog.clone(), &notifier.senders);
    sender.wake();
    let is_done = || {
        assert_eq!(*service.refusals.lock(), Vec::<String>::new(), "{format:?}");
        (notifier.metrics.sent.get_or_create(&user(&tenant)).get() == alerts.len() as u64).then_some(())
    };
    wait_for("end of the storm", is_done).await;
    notifier.shutdown().await;
    std::mem::take(&mut service.accepted.lock())
}

#[tokio::test]
async fn every_alert_of_a_storm_is_counted_once_within_the_limits() {
    let long_link = format!("{LINK}{}", "x".repeat(900));
    let texts = [HOSTILE.to_owned(), "&\"\\".repeat(3000), "😀告".repeat(900), "\n".repeat(3000)];
    for format in [Slack, Discord, Teams, Ntfy] {
        for (case, (rules, hosts)) in [(1, 1), (1, 12), (3, 1000), (20, 2), (33, 1), (120, 3)].into_iter().enumerate() {
            let name = |rule: usize| format!("R{rule}x {}", if rule.is_multiple_of(2) { HOSTILE } else { "größe" });
            let link = if case.is_multiple_of(2) { LINK } else { &long_link };
            let text = |at: usize| &texts[(at + case) % texts.len()];
            let alerts = (0..rules * hosts).map(|at| alert(&name(at % rules), at, text(at), link));
            let messages = storm(format, alerts.collect()).await;
            assert!(messages.len() <= rules.div_ceil(20), "{format:?}: {} messages", messages.len());
            for rule in 0..rules {
                let lines = messages.iter().flat_map(|(_, text)| text.lines());
                let (start, end) = (format!("R{rule}x "), format!(": {hosts} firing"));
                let headings = lines.filter(|line| line.starts_with(&start) && line.ends_with(&end));
                assert_eq!(headings.count(), 1, "{format:?}, rule {rule} of {rules}: {messages:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_few_alerts_are_described_in_full() {
    let resolved = WireAlert { is_resolved: true, ..alert("Disk_Full", 2, "ok", LINK) };
    let alerts = vec![alert("Disk_Full", 1, "a < b\nc", LINK), alert("Quiet", 3, "", "/explore"), resolved];
    let text = "```\nDisk_Full: 1 firing, 1 resolved\nfiring {host=\"1\"}\n  line: a &lt; b\n  c\n\
                resolved {host=\"2\"}\n  line: ok\nQuiet: 1 firing\nfiring {host=\"3\"}\n  line: \n```";
    let expect = ("*shop: 2 firing, 1 resolved (Disk Full, Quiet)*".to_owned(), format!("{text}\n<{LINK}|Disk Full>"));
    assert_eq!(storm(Slack, alerts).await, [expect]);
}

#[tokio::test]
async fn every_format_has_a_link_the_headers_and_lines_without_colour_codes() {
    let line = format!("\u{1b}[31mERROR\u{1b}(B\u{1b}[0;39m payment {}", "<a>&".repeat(2000));
    let [long, too_long] = [300, 1000].map(|characters| format!("{LINK}{}", "%EA%B2%B0".repeat(characters)));
    for format in [Alertmanager, Slack, Discord, Teams, Ntfy] {
        for (link, expect) in [(LINK, LINK), (&long, &long), (&too_long, "http://skald:3100/")] {
            let server = MockServer::start(&[]).await;
            let notifier = notifier(AlertmanagerConfig {
                webhook_url: Secret::new(server.url.clone()),
                webhook_format: format,
                webhook_headers: BTreeMap::from([("Authorization".to_owned(), Secret::new("Bearer t"))]),
                ..AlertmanagerConfig::default()
            });
            report(&notifier, &TenantId::new("t").unwrap(), 1, &[alert("A", 1, &line, link)]);
            let request = wait_for("message", || server.requests().pop()).await;
            notifier.shutdown().await;
            assert_eq!(request.headers[header::AUTHORIZATION], "Bearer t");
            let body = str::from_utf8(&request.body).unwrap();
            let (_, text) = Service::start(format).await.0.read(&request.headers, body).expect("a valid message");
            assert!(text.contains("line: ERROR payment "), "{format:?}: {text}");
            let json: Value = serde_json::from_str(body).unwrap_or_default();
            let place = match format {
                Alertmanager | Slack | Discord => text.rsplit("```").next(),
                Teams => json["attachments"][0]["content"]["actions"][0]["url"].as_str(),
                Ntfy => request.headers["click"].to_str().ok(),
            };
            assert!(place.unwrap().contains(expect), "{format:?}: {place:?}");
        }
    }
}

#[test]
fn a_long_link_leaves_fewer_alerts_in_the_default_text_but_whole_ones() {
    let link = format!("{LINK}{}", "x".repeat(2800));
    let alerts = Vec::from_iter((0..20).map(|host| Arc::new(alert("A", host, "payment failed", &link))));
    let message = super::webhook::message(&TenantId::new("t").unwrap(), &alerts);
    let text = message["text"].as_str().unwrap();
    assert_eq!(text.matches("line: payment failed\n").count(), 4, "{text}");
    assert!(text.contains("and 16 more") && text.contains(&link), "{text}");
}

#[tokio::test]
async fn a_refused_message_comes_again_after_the_requested_time() {
    let server = MockServer::responding([(429, Some((header::RETRY_AFTER, "1.5".to_owned())))]).await;
    let webhook_url = Secret::new(server.url.clone());
    let notifier = notifier(AlertmanagerConfig { webhook_url, webhook_format: Slack, ..AlertmanagerConfig::default() });
    let start = Instant::now();
    report(&notifier, &TenantId::new("t").unwrap(), 1, &[alert("A", 1, "", LINK)]);
    let mut bodies = Vec::new();
    let has_both = || {
        bodies.extend(server.requests().into_iter().map(|request| request.body));
        (bodies.len() == 2).then_some(())
    };
    wait_for("second attempt", has_both).await;
    assert!(start.elapsed() >= Duration::from_millis(1500));
    assert_eq!(bodies[0], bodies[1]);
    notifier.shutdown().await;
}
