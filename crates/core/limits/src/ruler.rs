//! Destinations of a tenant's alerts and recorded series. The `ruler` block uses the same types as defaults.

use std::{collections::BTreeMap, path::PathBuf};

use serde::{Deserialize, Serialize, de::IgnoredAny};

use crate::{Period, Relabeling, Secret};

/// This block names the Alertmanagers that receive alerts, and says how to reach them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct AlertmanagerConfig {
    /// Default empty. Every alert is sent to each of these comma-separated URLs, such as `http://alertmanager:9093`. A
    /// host such as `_http-web._tcp.alertmanager.monitoring` expands to the targets of its SRV records. If empty,
    /// alerts are only shown by the API.
    pub alertmanager_url: String,
    /// Default empty. Alerts are also posted to this [webhook](rules.md#a-webhook-without-alertmanager) when they fire
    /// and when they resolve. It needs no Alertmanager.
    pub webhook_url: Secret,
    /// Default `alertmanager`. The webhook gets the messages of this service: `slack`, `discord`, `teams` or `ntfy`.
    /// `alertmanager` is the JSON of Alertmanager's webhooks.
    pub webhook_format: WebhookFormat,
    /// Default none. These HTTP headers are added to every request to the webhook, such as `Authorization: Bearer …`.
    pub webhook_headers: BTreeMap<String, Secret>,
    /// Default none. Connections to the Alertmanagers use these TLS settings and credentials.
    pub alertmanager_client: Option<AlertmanagerClientConfig>,
    /// Default none. These [relabelling steps](rules.md#relabelling) change or drop alerts before they are sent, after
    /// `external_labels` are added.
    pub alert_relabel_configs: Relabeling,
}

/// Format of the messages to a webhook.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WebhookFormat {
    /// Version 4 of Alertmanager's message.
    #[default]
    Alertmanager,
    /// Slack's incoming webhooks.
    Slack,
    /// Discord's webhooks.
    Discord,
    /// Workflows of Microsoft Teams.
    Teams,
    /// A topic of ntfy.
    Ntfy,
}

impl AlertmanagerConfig {
    /// True if `tls_server_name` differs from the host of an HTTPS URL.
    pub fn has_foreign_server_name(&self) -> bool {
        let name = self.alertmanager_client.as_ref().map_or("", |client| client.tls_server_name.as_str());
        let hosts = self.alertmanager_url.split(',').filter_map(|url| url.trim().strip_prefix("https://"));
        let mut hosts = hosts.filter_map(|rest| rest.split(['/', '?']).next()?.rsplit('@').next());
        !name.is_empty() && !hosts.all(|host| host.split(':').next() == Some(name))
    }
}

/// This block holds the TLS settings and credentials for Alertmanagers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AlertmanagerClientConfig {
    /// Default empty. This PEM file holds the client certificate, for servers that request one.
    pub tls_cert_path: PathBuf,
    /// Default empty. This PEM file holds the private key of `tls_cert_path`.
    pub tls_key_path: PathBuf,
    /// Default empty. Servers are verified against the CA certificates in this PEM file. If empty, the system's are
    /// used.
    pub tls_ca_path: PathBuf,
    /// Default empty. If set, this must be the host of `alertmanager_url`, because certificates are always checked
    /// against that host.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub tls_server_name: String,
    /// Default `false`. If true, the server's certificate is not verified. Use this only for tests.
    pub tls_insecure_skip_verify: bool,
    /// Default empty. If set, the ruler logs in as this user, with HTTP basic authentication.
    pub basic_auth_username: String,
    /// Default empty. The ruler logs in with this password.
    pub basic_auth_password: Secret,
    /// Default empty. This word precedes the token in the `Authorization` header. If empty, it is `Bearer`.
    #[serde(rename = "type")]
    pub scheme: String,
    /// Default empty. This token is sent in the `Authorization` header, unless `basic_auth_username` is set.
    pub credentials: Secret,
    /// Default empty. The token is read from this file for every request, instead of from `credentials`.
    pub credentials_file: PathBuf,
    /// This Loki key is accepted but ignored: the TLS library's defaults apply.
    #[serde(skip_serializing)]
    pub tls_cipher_suites: IgnoredAny,
    /// This Loki key is accepted but ignored: TLS 1.2 is the minimum.
    #[serde(skip_serializing)]
    pub tls_min_version: IgnoredAny,
}

/// Each entry is a server that receives recorded samples by Prometheus' remote write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RemoteWriteTarget {
    /// Required. Samples are sent to this URL, such as `http://prometheus:9090/api/v1/write`.
    pub url: String,
    /// Default `30s`. The ruler waits this long for the receiver's response.
    pub remote_timeout: Period,
    /// Default none. These HTTP headers are added to every request.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, Secret>,
    /// Default none. The ruler logs in with this user name and password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub basic_auth: Option<BasicAuth>,
    /// Default none. The ruler logs in with this token, unless `basic_auth` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authorization: Option<Authorization>,
    /// Default none. HTTPS connections to the receiver use these certificates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_config: Option<TlsConfig>,
    /// Default none. These [relabelling steps](rules.md#relabelling) change or drop series before they are sent. If
    /// several series get the same labels, the first is sent.
    #[serde(skip_serializing_if = "Relabeling::is_empty")]
    pub write_relabel_configs: Relabeling,
    /// Default none. This block decides whether samples are retried after a 429 response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue_config: Option<QueueConfig>,
    /// This Loki key is accepted but ignored, because there is no metadata to send.
    #[serde(skip_serializing)]
    pub metadata_config: IgnoredAny,
    /// This Loki key is accepted but ignored, because the receiver's key in the map is its name.
    #[serde(skip_serializing)]
    pub name: IgnoredAny,
    /// This Loki key is accepted but ignored, because there are no exemplars.
    #[serde(skip_serializing)]
    pub send_exemplars: IgnoredAny,
}

impl Default for RemoteWriteTarget {
    fn default() -> Self {
        Self {
            url: String::new(),
            remote_timeout: Period::secs(30),
            headers: BTreeMap::new(),
            basic_auth: None,
            authorization: None,
            tls_config: None,
            write_relabel_configs: Relabeling::default(),
            queue_config: None,
            metadata_config: IgnoredAny,
            name: IgnoredAny,
            send_exemplars: IgnoredAny,
        }
    }
}

/// Only one of Prometheus' queue settings applies. The others are accepted but ignored, because each evaluation is sent
/// as one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueueConfig {
    /// Default `true`. If true, samples are sent again after a 429 response. If false, they are dropped.
    pub retry_on_http_429: bool,
}

impl Default for QueueConfig {
    fn default() -> Self {
        Self { retry_on_http_429: true }
    }
}

/// This block holds the credentials for HTTP basic authentication.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BasicAuth {
    /// Default empty. The ruler logs in as this user.
    pub username: String,
    /// Default empty. The ruler logs in with this password.
    pub password: Secret,
    /// Default empty. The password is read from this file for every request, instead of from `password`.
    pub password_file: PathBuf,
}

/// This block sets the `Authorization` header.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Authorization {
    /// Default empty. This word precedes the token in the header. If empty, it is `Bearer`.
    #[serde(rename = "type")]
    pub scheme: String,
    /// Default empty. This token is sent with every request.
    pub credentials: Secret,
    /// Default empty. The token is read from this file for every request, instead of from `credentials`.
    pub credentials_file: PathBuf,
}

/// This block configures a TLS client with Prometheus' keys.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsConfig {
    /// Default empty. Servers are verified against the CA certificates in this PEM file. If empty, the system's are
    /// used.
    pub ca_file: PathBuf,
    /// Default empty. This PEM file holds the client certificate, for servers that request one.
    pub cert_file: PathBuf,
    /// Default empty. This PEM file holds the private key of `cert_file`.
    pub key_file: PathBuf,
    /// Default `false`. If true, the server's certificate is not verified. Use this only for tests.
    pub insecure_skip_verify: bool,
}

#[cfg(test)]
mod tests {
    use super::{AlertmanagerClientConfig, AlertmanagerConfig};

    #[test]
    fn names_of_servers() {
        for (url, name, expect) in [
            ("http://10.0.0.1:9093", "am", false),
            ("https://am:9093/x", "am", false),
            ("https://10.0.0.1:9093", "am", true),
            ("https://am, https://user@other", "am", true),
            ("https://10.0.0.1:9093", "", false),
        ] {
            let client = AlertmanagerClientConfig { tls_server_name: name.to_owned(), ..Default::default() };
            let config = AlertmanagerConfig {
                alertmanager_url: url.to_owned(),
                alertmanager_client: Some(client),
                ..AlertmanagerConfig::default()
            };
            assert_eq!(config.has_foreign_server_name(), expect, "{url} {name}");
        }
    }
}
