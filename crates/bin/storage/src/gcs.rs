//! Conversion of `storage_config.gcs` into the client's configuration.

use anyhow::{Result, ensure};
use skald_blob::{GcsConfig, GcsLogin, StoreTls};

use crate::non_empty;

/// The variable in which Google's clients find an emulator, as `host:port` or a URL.
const EMULATOR: &str = "STORAGE_EMULATOR_HOST";

pub(crate) fn config(gcs: &skald_config::GcsConfig, variable: impl Fn(&str) -> Option<String>) -> Result<GcsConfig> {
    let emulator = || variable(EMULATOR).filter(|host| !host.is_empty());
    let (endpoint, name) = match non_empty(&gcs.endpoint) {
        Some(endpoint) => (endpoint, "storage_config.gcs.endpoint"),
        None => match emulator() {
            Some(host) if host.contains("://") => (host, EMULATOR),
            Some(host) => (format!("http://{host}"), EMULATOR),
            None => (GcsConfig::ENDPOINT.to_owned(), ""),
        },
    };
    let web = endpoint.strip_prefix("http://").or_else(|| endpoint.strip_prefix("https://"));
    let host = web.is_some_and(|rest| !rest.is_empty() && !rest.starts_with('/') && !rest.contains(['?', '#']));
    ensure!(host, "{name}: '{endpoint}' is not of the form https://host:port");
    let account = gcs.service_account.reveal().trim();
    let login = if endpoint.starts_with("http://") {
        GcsLogin::Anonymous
    } else if account.is_empty() {
        GcsLogin::Environment
    } else if account.starts_with('{') {
        GcsLogin::ServiceAccount(account.to_owned())
    } else {
        GcsLogin::File(account.into())
    };
    Ok(GcsConfig { bucket: gcs.bucket_name.clone(), endpoint, login, tls: StoreTls::default() })
}

#[cfg(test)]
mod tests {
    use skald_config::Secret;

    use super::*;

    #[test]
    fn endpoints_and_accounts() {
        use GcsLogin::{Anonymous, Environment, File, ServiceAccount};
        let google = GcsConfig::ENDPOINT;
        // endpoint | service account | emulator of the environment | URL | login
        let table = [
            ("", "", "", google, Environment),
            (
                "",
                " {\"type\": \"service_account\"}\n",
                "",
                google,
                ServiceAccount("{\"type\": \"service_account\"}".into()),
            ),
            ("", "/etc/key.json", "", google, File("/etc/key.json".into())),
            ("", "/etc/key.json", "gcs:4443", "http://gcs:4443", Anonymous),
            ("", "", "http://gcs:4443", "http://gcs:4443", Anonymous),
            ("https://storage-x.p.googleapis.com", "", "gcs:1", "https://storage-x.p.googleapis.com", Environment),
        ];
        for (endpoint, account, emulator, url, login) in table {
            let gcs = skald_config::GcsConfig {
                bucket_name: "b".into(),
                service_account: Secret::new(account),
                endpoint: endpoint.into(),
            };
            let got = config(&gcs, |name| (name == EMULATOR).then(|| emulator.to_owned())).unwrap();
            assert_eq!(
                got,
                GcsConfig { bucket: "b".into(), endpoint: url.into(), login, tls: StoreTls::default() },
                "{endpoint} {account}"
            );
        }
        for endpoint in ["gcs:4443", "http://", "https:///b", "ftp://gcs"] {
            let gcs = skald_config::GcsConfig { endpoint: endpoint.into(), ..Default::default() };
            let error = config(&gcs, |_| None).unwrap_err().to_string();
            assert!(error.contains("storage_config.gcs.endpoint") && error.contains(endpoint), "{error}");
        }
    }
}
