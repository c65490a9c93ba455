//! Destinations of a tenant's alerts and recorded series. The `ruler` block uses the same types as defaults.

use std::{collections::BTreeMap, path::PathBuf};

use serde::{Deserialize, Serialize, de::IgnoredAny};

use crate::{Period, Relabeling, Secret};

/// Alertmanagers that receive alerts, and the settings for reaching them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct AlertmanagerConfig {
    /// Default empty: alerts are only shown by the API. URLs such as `http://alertmanager:9093`, separated by commas;
    /// each receives every alert. A host such as `_http-web._tcp.alertmanager.monitoring` expands to the targets of its
    /// SRV records.
    pub alertmanager_url: String,
    /// Default none. TLS settings and credentials.
    pub alertmanager_client: Option<AlertmanagerClientConfig>,
    /// Default none. Prometheus relabelling of alerts, applied after `external_labels`. Dropped alerts are not sent.
    pub alert_relabel_configs: Relabeling,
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

/// TLS and credentials towards Alertmanagers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AlertmanagerClientConfig {
    /// Default empty. A PEM file with the client certificate.
    pub tls_cert_path: PathBuf,
    /// Default empty. The key of that certificate.
    pub tls_key_path: PathBuf,
    /// Default empty: the system's certificate authorities. A PEM file with those to trust instead.
    pub tls_ca_path: PathBuf,
    /// Default empty. The expected certificate name; it must be the host of `alertmanager_url`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub tls_server_name: String,
    /// Default `false`. On: certificates are not verified.
    pub tls_insecure_skip_verify: bool,
    /// Default empty.
    pub basic_auth_username: String,
    /// Default empty.
    pub basic_auth_password: Secret,
    /// Default empty: `Bearer`. The authorization scheme.
    #[serde(rename = "type")]
    pub scheme: String,
    /// Default empty. A token, in place of a user name.
    pub credentials: Secret,
    /// Default empty. A file with the token, read for every request.
    pub credentials_file: PathBuf,
    /// Accepted from Loki's files but ignored: the TLS library's defaults apply.
    #[serde(skip_serializing)]
    pub tls_cipher_suites: IgnoredAny,
    /// As `tls_cipher_suites`.
    #[serde(skip_serializing)]
    pub tls_min_version: IgnoredAny,
}

/// A receiver of Prometheus remote write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RemoteWriteTarget {
    /// No default. Such as `http://prometheus:9090/api/v1/write`.
    pub url: String,
    /// Default `30s`. Timeout for the receiver's response.
    pub remote_timeout: Period,
    /// Default none. Further headers of every request.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, Secret>,
    /// Default none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub basic_auth: Option<BasicAuth>,
    /// Default none. A token, in place of a user name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authorization: Option<Authorization>,
    /// TLS towards the receiver.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_config: Option<TlsConfig>,
    /// Default none. Prometheus relabelling of recorded series. If several series get the same labels, the first is
    /// sent.
    #[serde(skip_serializing_if = "Relabeling::is_empty")]
    pub write_relabel_configs: Relabeling,
    /// Default none. Handling of samples that the receiver rejects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue_config: Option<QueueConfig>,
    /// Accepted from Loki's files, without effect: there is no metadata to send.
    #[serde(skip_serializing)]
    pub metadata_config: IgnoredAny,
    /// Also ignored: the key in `clients` is the name.
    #[serde(skip_serializing)]
    pub name: IgnoredAny,
    /// Also ignored: there are no exemplars.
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

/// Queue settings of a receiver. Prometheus' other queue settings are accepted but ignored, because each evaluation is
/// sent as one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueueConfig {
    /// Default `true`. Samples are retried after a 429 response; off: they are dropped.
    pub retry_on_http_429: bool,
}

impl Default for QueueConfig {
    fn default() -> Self {
        Self { retry_on_http_429: true }
    }
}

/// A user name and a password.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BasicAuth {
    /// The name.
    pub username: String,
    /// The password.
    pub password: Secret,
    /// Default empty. A file with the password, read for every request.
    pub password_file: PathBuf,
}

/// An `Authorization` header.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Authorization {
    /// Default empty: `Bearer`.
    #[serde(rename = "type")]
    pub scheme: String,
    /// The token.
    pub credentials: Secret,
    /// Default empty. A file with the token, read for every request.
    pub credentials_file: PathBuf,
}

/// TLS settings in Prometheus' format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsConfig {
    /// Default empty: the system's certificate authorities. A PEM file with those to trust instead.
    pub ca_file: PathBuf,
    /// Default empty. A PEM file with the client certificate.
    pub cert_file: PathBuf,
    /// Default empty. The key of that certificate.
    pub key_file: PathBuf,
    /// Default `false`. On: certificates are not verified.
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
