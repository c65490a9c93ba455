//! An alert on its way to a receiver.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use serde::{Deserialize, Serialize};
use skald_limits::AlertmanagerConfig;
use skald_logql::decolorized;
use skald_model::TenantId;
use skald_rules::{Message, Notification};

use super::delivery::Reporter;
use crate::rules::GroupKey;

/// Holds the tenant during relabelling. A rule cannot forge it. It is not sent, because labels identify an alert.
pub(super) const TENANT_LABEL: &str = "__tenant_id__";

/// An alert in the format of Alertmanager's API v2.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WireAlert {
    pub(super) labels: BTreeMap<String, String>,
    pub(super) annotations: BTreeMap<String, String>,
    pub(super) starts_at: String,
    pub(super) ends_at: String,
    #[serde(rename = "generatorURL")]
    pub(super) generator_url: String,
    #[serde(skip, default = "Instant::now")]
    pub(super) created: Instant,
    #[serde(skip)]
    pub(super) is_resolved: bool,
    /// Set for a test message, whose sender waits for the results.
    #[serde(skip)]
    pub(super) reporter: Option<Reporter>,
    /// Set for a message from the outbox of this group.
    #[serde(skip)]
    pub(super) stored: Option<(Arc<GroupKey>, Arc<Message>)>,
}

impl WireAlert {
    /// Builds an alert. Its own labels take precedence over `external_labels`. `generator_url` links to its query.
    pub(crate) fn new(notice: Notification, external_labels: &BTreeMap<String, String>, generator_url: String) -> Self {
        let mut labels = external_labels.clone();
        labels.extend(notice.labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())));
        Self {
            labels,
            annotations: notice.annotations,
            starts_at: rfc3339(notice.starts_at),
            ends_at: rfc3339(notice.ends_at),
            generator_url,
            created: Instant::now(),
            // Alertmanager judges by its clock too.
            is_resolved: i128::from(notice.ends_at) <= jiff::Timestamp::now().as_nanosecond(),
            reporter: None,
            stored: None,
        }
    }

    pub(super) fn of_message(group: Arc<GroupKey>, message: Arc<Message>) -> Self {
        let alert = Self::new(message.notification.clone(), &BTreeMap::new(), message.link.clone());
        Self { is_resolved: !message.is_firing(), stored: Some((group, message)), ..alert }
    }

    pub(super) fn status(&self) -> &'static str {
        if self.is_resolved { "resolved" } else { "firing" }
    }

    /// Returns the annotations for a text that may be cut. The summary comes first, so that long lines do not displace it.
    pub(super) fn annotations_for_text(&self) -> impl Iterator<Item = (&String, String)> {
        let others = self.annotations.iter().filter(|(name, _)| *name != "summary");
        let all = self.annotations.get_key_value("summary").into_iter().chain(others);
        all.map(|(name, value)| (name, without_colours(value)))
    }

    pub(super) fn labels_for_text(&self) -> impl Iterator<Item = (&String, String)> {
        self.labels.iter().map(|(name, value)| (name, without_colours(value)))
    }

    /// Applies the relabelling rules, which can read the tenant. Returns `None` if they drop the alert.
    pub(super) fn relabeled(mut self, tenant: &TenantId, config: &AlertmanagerConfig) -> Option<Self> {
        self.labels.insert(TENANT_LABEL.to_owned(), tenant.to_string());
        let is_kept = config.alert_relabel_configs.apply(&mut self.labels);
        self.labels.remove(TENANT_LABEL);
        (is_kept && !self.labels.is_empty()).then_some(self)
    }
}

/// `tput sgr0` resets the character set along with the colour.
fn without_colours(text: &str) -> String {
    decolorized(&text.replace("\u{1b}(B", ""))
}

/// Formats nanoseconds since the epoch as RFC 3339.
pub(crate) fn rfc3339(nanos: i64) -> String {
    jiff::Timestamp::from_nanosecond(nanos.into()).unwrap_or_default().to_string()
}
