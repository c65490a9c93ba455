//! Messages for chat services, each in its format and within its limits.
//!
//! Sizes are counted in bytes, which are never fewer than the characters that some services count.

use std::{sync::Arc, time::Duration};

use http::header::CONTENT_TYPE;
use reqwest::RequestBuilder;
use serde_json::{Value, json};
use skald_limits::WebhookFormat;
use skald_model::TenantId;

use super::{
    WireAlert,
    digest::{Digest, Link, remove_surplus},
};

/// Teams shows no more buttons on a card.
const TEAMS_ACTIONS_MAX: usize = 6;

/// A chat service.
#[derive(Clone, Copy)]
pub(super) struct Chat {
    /// Least time between two messages. Alerts that come meanwhile share the next one.
    pub(super) interval: Duration,
    /// Size of a digest. It leaves room for the title and the markup.
    digest_bytes_max: usize,
    escape: fn(&str) -> String,
    write: fn(RequestBuilder, &Digest) -> RequestBuilder,
}

/// Slack splits a text above 4000 characters, and takes one message a second.
const SLACK: Chat = Chat { interval: Duration::from_secs(1), digest_bytes_max: 3700, escape: for_slack, write: slack };

/// Discord takes 4096 characters in an embed, and 30 messages a minute in a channel.
const DISCORD: Chat =
    Chat { interval: Duration::from_secs(2), digest_bytes_max: 4000, escape: for_code_block, write: discord };

/// Teams takes 28 KB, which JSON and UTF-16 may each double, and a workflow posts 25 cards in five minutes.
const TEAMS: Chat = Chat { interval: Duration::from_secs(12), digest_bytes_max: 6000, escape: for_teams, write: teams };

/// ntfy takes less than 4096 bytes as a message, and after a burst one request in five seconds.
const NTFY: Chat =
    Chat { interval: Duration::from_secs(5), digest_bytes_max: 3700, escape: str::to_owned, write: ntfy };

impl Chat {
    /// The service of `format`, unless that is for programs.
    pub(super) fn of(format: WebhookFormat) -> Option<Self> {
        match format {
            WebhookFormat::Alertmanager => None,
            WebhookFormat::Slack => Some(SLACK),
            WebhookFormat::Discord => Some(DISCORD),
            WebhookFormat::Teams => Some(TEAMS),
            WebhookFormat::Ntfy => Some(NTFY),
        }
    }

    /// Keeps the alerts that one message covers.
    pub(super) fn remove_surplus(&self, alerts: &mut Vec<Arc<WireAlert>>) {
        remove_surplus(alerts, self.digest_bytes_max);
    }

    /// Adds the message about `alerts` to `request`.
    pub(super) fn message(
        &self,
        request: RequestBuilder,
        tenant: &TenantId,
        alerts: &[Arc<WireAlert>],
    ) -> RequestBuilder {
        (self.write)(request, &Digest::new(tenant, alerts, self.digest_bytes_max, self.escape))
    }
}

fn for_code_block(text: &str) -> String {
    text.replace('`', "'")
}

/// Slack reads mentions and links in angle brackets even in a block of code.
pub(super) fn for_slack(text: &str) -> String {
    for_code_block(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// A run of text has no Markdown, but `{{DATE(…)}}` and `{{TIME(…)}}` are replaced in it.
fn for_teams(text: &str) -> String {
    text.replace("{{", "{ {").replace("{{", "{ {")
}

/// One line for each link, in Slack's markup.
pub(super) fn slack_links(links: &[Link]) -> String {
    links.iter().map(|Link { name, url }| format!("\n<{url}|{name}>")).collect()
}

fn slack(request: RequestBuilder, Digest { title, text, links }: &Digest) -> RequestBuilder {
    let text = format!("*{title}*\n```\n{text}```{}", slack_links(links));
    request.json(&json!({"text": text, "unfurl_links": false, "unfurl_media": false}))
}

fn discord(request: RequestBuilder, Digest { title, text, links }: &Digest) -> RequestBuilder {
    let links: String = links.iter().map(|Link { name, url }| format!("\n[{name}]({url})")).collect();
    request.json(&json!({
        "content": title,
        "embeds": [{"description": format!("```\n{text}```{links}")}],
        "allowed_mentions": {"parse": []},
    }))
}

fn teams(request: RequestBuilder, Digest { title, text, links }: &Digest) -> RequestBuilder {
    let button = |Link { name, url }: &Link| json!({"type": "Action.OpenUrl", "title": name, "url": url});
    let buttons: Vec<Value> = links.iter().take(TEAMS_ACTIONS_MAX).map(button).collect();
    let card = json!({
        "type": "AdaptiveCard",
        "version": "1.2",
        "msteams": {"width": "Full"},
        "body": [
            {"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": title, "weight": "Bolder"}]},
            {"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": text, "fontType": "Monospace"}]},
        ],
        "actions": buttons,
    });
    let attachment = json!({"contentType": "application/vnd.microsoft.card.adaptive", "content": card});
    request.json(&json!({"type": "message", "attachments": [attachment]}))
}

/// A tap on the notification opens the first link.
fn ntfy(request: RequestBuilder, Digest { title, text, links }: &Digest) -> RequestBuilder {
    let further: String = links.iter().skip(1).map(|Link { name, url }| format!("{name}: {url}\n")).collect();
    let mut request = request.header(CONTENT_TYPE, "text/plain; charset=utf-8").header("title", title.as_bytes());
    if let Some(link) = links.first() {
        request = request.header("click", &link.url);
    }
    request.body(format!("{text}{further}"))
}
