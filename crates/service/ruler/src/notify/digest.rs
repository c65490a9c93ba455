//! A digest of alerts: the text of one chat message, within a size.
//!
//! Every rule appears with its counts, so a storm in one rule never hides another. The remaining room describes as many
//! alerts as fit. Labels and annotations can hold log lines, so a format must show `text` without markup.

use std::{collections::HashSet, fmt::Write as _, sync::Arc};

use skald_model::{Labels, NO_AUTH_TENANT, TenantId};

use super::WireAlert;

/// Limit on a title, in addition to the size of the digest.
const TITLE_BYTES_MAX: usize = 200;

/// Limit on a rule's name.
const NAME_BYTES_MAX: usize = 60;

/// Least room for a rule. After the links have taken a third, the rest holds its name and counts.
const RULE_BYTES_MIN: usize = 180;

/// Links may take all room beyond this much for each rule, and always a third.
const RULE_BYTES_FAIR: usize = 400;

/// An alert is cut no shorter than this to make room for others.
const ALERT_BYTES_FAIR: usize = 240;

/// An alert with less room is only counted.
const ALERT_BYTES_MIN: usize = 60;

/// Room for the line `and 10000 more`.
const MORE_BYTES: usize = 16;

/// Room for the markup around a link.
const LINK_MARKUP_BYTES: usize = 10;

/// The parts of a message.
pub(super) struct Digest {
    /// Counts and names of rules. It has no characters that are markup anywhere.
    pub(super) title: String,
    /// Lines of text, each with its line break.
    pub(super) text: String,
    pub(super) links: Vec<Link>,
}

/// The link of a rule. Neither part can end the markup around it.
pub(super) struct Link {
    pub(super) name: String,
    pub(super) url: String,
}

/// The alerts of one rule, in the order of their events.
struct Rule<'a> {
    name: &'a str,
    alerts: Vec<&'a WireAlert>,
}

impl Digest {
    /// Describes `alerts`, from which [`remove_surplus`] has removed those that do not fit. Text and links take at
    /// most `bytes_max`. `escape` is applied to all that comes from alerts.
    pub(super) fn new(
        tenant: &TenantId,
        alerts: &[Arc<WireAlert>],
        bytes_max: usize,
        escape: fn(&str) -> String,
    ) -> Self {
        let rules = by_rule(alerts);
        let links = links(alerts, bytes_max);
        let share = (bytes_max - links.iter().map(Link::bytes).sum::<usize>()) / rules.len().max(1);
        let text = rules.iter().map(|rule| rule.describe(share, escape)).collect();
        let owner =
            if tenant.as_str() == NO_AUTH_TENANT { String::new() } else { format!("{}: ", plain(tenant.as_str())) };
        let names: Vec<String> = rules.iter().map(|rule| plain(rule.name)).collect();
        let title = format!("{owner}{} ({})", counts(alerts.iter().map(|alert| &**alert)), names.join(", "));
        Self { title: cut(title, TITLE_BYTES_MAX), text, links }
    }
}

/// Keeps the alerts of as many rules as fit in a digest of `bytes_max`.
pub(super) fn remove_surplus(alerts: &mut Vec<Arc<WireAlert>>, bytes_max: usize) {
    let mut names: HashSet<String> = HashSet::new();
    alerts.retain(|alert| {
        if names.len() < bytes_max / RULE_BYTES_MIN {
            names.insert(name_of(alert).to_owned());
        }
        names.contains(name_of(alert))
    });
}

/// The first link of each rule, as far as they fit in a message of `bytes_max`. One that is too long even alone loses its
/// query, and so opens only the page.
pub(super) fn links(alerts: &[Arc<WireAlert>], bytes_max: usize) -> Vec<Link> {
    let rules = by_rule(alerts);
    let whole_room = bytes_max.saturating_sub(rules.len() * RULE_BYTES_FAIR).max(bytes_max / 3);
    let mut room = whole_room;
    let mut links = Vec::new();
    for rule in rules {
        let mut link = Link { name: plain(rule.name), url: rule.alerts[0].generator_url.clone() };
        if link.bytes() > whole_room {
            link.url.truncate(link.url.find('?').unwrap_or(link.url.len()));
        }
        if link.is_safe() && link.bytes() <= room {
            room -= link.bytes();
            links.push(link);
        }
    }
    links
}

impl Link {
    fn bytes(&self) -> usize {
        self.name.len() + self.url.len() + LINK_MARKUP_BYTES
    }

    /// `ruler.external_url` can be a bare path or have these signs, and services refuse a whole message over one bad link.
    fn is_safe(&self) -> bool {
        let is_http = self.url.starts_with("http://") || self.url.starts_with("https://");
        is_http && self.url.bytes().all(|byte| byte.is_ascii_graphic() && !b"<>|()".contains(&byte))
    }
}

impl Rule<'_> {
    fn describe(&self, bytes_max: usize, escape: fn(&str) -> String) -> String {
        let name = cut(escape(&one_line(self.name)), NAME_BYTES_MAX);
        let mut text = format!("{name}: {}\n", counts(self.alerts.iter().copied()));
        let mut room = bytes_max.saturating_sub(text.len() + MORE_BYTES);
        let share = (room / self.alerts.len()).max(ALERT_BYTES_FAIR);
        for (shown, alert) in self.alerts.iter().enumerate() {
            if room < ALERT_BYTES_MIN {
                if shown > 0 {
                    let _ = writeln!(text, "and {} more", self.alerts.len() - shown);
                }
                break;
            }
            let description = cut(escape(&describe(alert)), share.min(room) - 1);
            room -= description.len() + 1;
            let _ = writeln!(text, "{description}");
        }
        text
    }
}

fn by_rule(alerts: &[Arc<WireAlert>]) -> Vec<Rule<'_>> {
    let mut rules: Vec<Rule<'_>> = Vec::new();
    for alert in alerts {
        match rules.iter_mut().find(|rule| rule.name == name_of(alert)) {
            Some(rule) => rule.alerts.push(alert),
            None => rules.push(Rule { name: name_of(alert), alerts: vec![alert] }),
        }
    }
    rules
}

pub(super) fn name_of(alert: &WireAlert) -> &str {
    alert.labels.get("alertname").map_or("alert", String::as_str)
}

fn counts<'a>(alerts: impl Iterator<Item = &'a WireAlert> + Clone) -> String {
    let resolved = alerts.clone().filter(|alert| alert.is_resolved).count();
    match (alerts.count() - resolved, resolved) {
        (firing, 0) => format!("{firing} firing"),
        (0, resolved) => format!("{resolved} resolved"),
        (firing, resolved) => format!("{firing} firing, {resolved} resolved"),
    }
}

/// The lines of annotations are indented, so that none passes for another alert.
fn describe(alert: &WireAlert) -> String {
    let labels = Labels::from_pairs(alert.labels_for_text().filter(|(name, _)| *name != "alertname"));
    let status = alert.status();
    let mut text = if labels.is_empty() { status.to_owned() } else { one_line(&format!("{status} {labels}")) };
    for (name, value) in alert.annotations_for_text() {
        for line in format!("{name}: {value}").lines() {
            let _ = write!(text, "\n  {}", one_line(line));
        }
    }
    text
}

fn one_line(text: &str) -> String {
    text.replace(|c: char| c.is_control() || c.is_whitespace(), " ")
}

/// A name for places where markup and mentions take effect.
fn plain(name: &str) -> String {
    let words = name.split(|c: char| !c.is_alphanumeric() && c != '-').filter(|word| !word.is_empty());
    let name = words.collect::<Vec<_>>().join(" ");
    if name.is_empty() { "alert".to_owned() } else { cut(name, NAME_BYTES_MAX) }
}

pub(super) fn cut(mut text: String, bytes_max: usize) -> String {
    if text.len() > bytes_max {
        text.truncate(text.floor_char_boundary(bytes_max - '…'.len_utf8()));
        text.push('…');
    }
    text
}
