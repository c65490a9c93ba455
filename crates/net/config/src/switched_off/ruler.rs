//! The ruler's links, and its receivers of alerts and samples.

use std::collections::BTreeMap;

use skald_limits::{AlertmanagerClientConfig, AlertmanagerConfig, RemoteWriteTarget};

use super::Found;
use crate::{Config, RulerConfig};

pub(super) fn check(found: &mut Found<'_>, config: &Config) {
    let ruler = &config.ruler;
    if ruler.external_url.is_empty() {
        off!(found, "ruler.", ruler, [datasource_uid], "without ruler.external_url");
    } else {
        off!(found, "ruler.", ruler, [search_page_url], "while ruler.external_url is set");
    }
    if ruler.enabled_tenants.iter().any(|tenant| !tenant.is_empty() && ruler.disabled_tenants.contains(tenant)) {
        found.add("ruler.", "enabled_tenants", "on the tenants that are also in ruler.disabled_tenants");
    }
    if config.limits_config.ruler_alertmanager_config.is_some() {
        let reason = "while limits_config.ruler_alertmanager_config is set";
        off!(found, "ruler.", &ruler.alertmanager, [alertmanager_url, webhook_url], reason);
    }
    alert_receivers(found, "ruler.", &ruler.alertmanager);
    sample_receivers(found, "ruler.remote_write.clients", &ruler.remote_write.clients, ruler);
}

pub(super) fn alert_receivers(found: &mut Found<'_>, path: &str, receivers: &AlertmanagerConfig) {
    if receivers.webhook_url.is_empty() {
        off!(found, path, receivers, [webhook_format, webhook_headers], &format!("without {path}webhook_url"));
    }
    if receivers.webhook_url.is_empty() && receivers.alertmanager_url.is_empty() {
        off!(found, path, receivers, [alert_relabel_configs], "without alertmanager_url or webhook_url");
    }
    let Some(client) = &receivers.alertmanager_client else { return };
    if !receivers.alertmanager_url.is_empty() {
        let has_tls = receivers.alertmanager_url.contains("https://");
        alertmanager_client(found, &format!("{path}alertmanager_client."), client, has_tls);
    } else if *client != AlertmanagerClientConfig::default() {
        found.add(path, "alertmanager_client", "without alertmanager_url");
    }
}

fn alertmanager_client(found: &mut Found<'_>, path: &str, client: &AlertmanagerClientConfig, has_tls: bool) {
    if client.basic_auth_username.is_empty() {
        off!(found, path, client, [basic_auth_password], "without basic_auth_username");
        if !client.credentials_file.as_os_str().is_empty() {
            off!(found, path, client, [credentials], "while credentials_file is set");
        } else if client.credentials.is_empty() && !matches!(client.scheme.as_str(), "" | "Bearer") {
            found.add(path, "type", "without credentials or credentials_file");
        }
    } else {
        off!(found, path, client, [credentials, credentials_file], "while basic_auth_username is set");
    }
    if !has_tls {
        let reason = "while alertmanager_url uses plain HTTP";
        off!(found, path, client, [tls_ca_path, tls_cert_path, tls_insecure_skip_verify], reason);
    } else if client.tls_insecure_skip_verify {
        off!(found, path, client, [tls_ca_path], "while tls_insecure_skip_verify is true");
    }
    if client.tls_cert_path.as_os_str().is_empty() {
        off!(found, path, client, [tls_key_path], "without tls_cert_path");
    }
}

/// Checks the `targets` of the setting `key`.
pub(super) fn sample_receivers(
    found: &mut Found<'_>,
    key: &str,
    targets: &BTreeMap<String, RemoteWriteTarget>,
    ruler: &RulerConfig,
) {
    if !ruler.remote_write.enabled && !targets.is_empty() {
        return found.add("", key, "while ruler.remote_write.enabled is false");
    }
    for (name, target) in targets {
        let path = &format!("{key}.{name}.");
        if let Some(login) = &target.basic_auth {
            off!(found, path, target, [authorization], "while basic_auth is set");
            if !login.password_file.as_os_str().is_empty() {
                off!(found, &format!("{path}basic_auth."), login, [password], "while password_file is set");
            }
        } else if let Some(token) =
            target.authorization.as_ref().filter(|it| !it.credentials_file.as_os_str().is_empty())
        {
            off!(found, &format!("{path}authorization."), token, [credentials], "while credentials_file is set");
        }
        let Some(tls) = &target.tls_config else { continue };
        let path = &format!("{path}tls_config.");
        if target.url.starts_with("http://") {
            off!(found, path, tls, [ca_file, cert_file, insecure_skip_verify], "while url uses plain HTTP");
        } else if tls.insecure_skip_verify {
            off!(found, path, tls, [ca_file], "while insecure_skip_verify is true");
        }
        if tls.cert_file.as_os_str().is_empty() {
            off!(found, path, tls, [key_file], "without cert_file");
        }
    }
}
