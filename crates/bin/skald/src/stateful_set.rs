//! Asks Kubernetes whether this pod stops for a scale-down or only for a restart. Both come as the same SIGTERM.

use std::{
    env, fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result};
use reqwest::{Client, StatusCode};
use serde_json::Value;
use skald_runtime::blocking;
use skald_tls::ClientFiles;

/// It names a folder with the files `token`, `ca.crt`, `namespace` and `pod`. Unlike a setting, a variable lets the chart
/// run older images too.
const FOLDER_VARIABLE: &str = "SKALD_KUBERNETES_DIR";

/// A restart is delayed for this many attempts while the API is down.
const ATTEMPTS: u32 = 4;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Returns true if this is a pod that its StatefulSet no longer wants. In doubt it is expected back.
pub(crate) async fn is_surplus() -> bool {
    let Some(folder) = env::var_os(FOLDER_VARIABLE).map(PathBuf::from) else { return false };
    let answer = async { blocking(move || Pod::read(&folder)).await??.is_surplus().await };
    answer.await.unwrap_or_else(|error| {
        tracing::warn!(
            error = format!("{error:#}"),
            "cannot learn from Kubernetes whether this is a scale-down; assuming a restart, so the ingester may leave \
             lines in its WAL"
        );
        false
    })
}

struct Pod {
    client: Client,
    /// The URL of its StatefulSet.
    url: String,
    token: String,
    ordinal: u64,
}

impl Pod {
    fn read(folder: &Path) -> Result<Self> {
        let file = |name: &str| {
            let text = fs::read_to_string(folder.join(name)).with_context(|| format!("{name} in {FOLDER_VARIABLE}"))?;
            anyhow::Ok(text.trim().to_owned())
        };
        let variable = |name: &'static str| env::var(name).context(name);
        let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        let (namespace, name) = (file("namespace")?, file("pod")?);
        let numbered = name.rsplit_once('-').and_then(|(set, ordinal)| Some((set, ordinal.parse().ok()?)));
        let (set, ordinal) = numbered.with_context(|| format!("{name} is not a pod of a StatefulSet"))?;
        let tls = ClientFiles::trusting(FOLDER_VARIABLE, folder.join("ca.crt")).load()?.config(&["http/1.1"]);
        Ok(Self {
            client: Client::builder().tls_backend_preconfigured(tls).no_proxy().timeout(REQUEST_TIMEOUT).build()?,
            url: format!("https://{host}:{port}/apis/apps/v1/namespaces/{namespace}/statefulsets/{set}"),
            token: file("token")?,
            ordinal,
        })
    }

    async fn is_surplus(&self) -> Result<bool> {
        for _ in 1..ATTEMPTS {
            if let Ok(is_surplus) = self.ask().await {
                return Ok(is_surplus);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        self.ask().await
    }

    async fn ask(&self) -> Result<bool> {
        let response = self.client.get(&self.url).bearer_auth(&self.token).send().await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Ok(true);
        }
        let set = serde_json::from_slice(&response.error_for_status()?.bytes().await?)?;
        is_surplus_in(&set, self.ordinal).context("the response is no StatefulSet")
    }
}

fn is_surplus_in(set: &Value, ordinal: u64) -> Option<bool> {
    let first = set["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
    let wanted = first..first.saturating_add(set["spec"]["replicas"].as_u64()?);
    Some(set["metadata"]["deletionTimestamp"].is_string() || !wanted.contains(&ordinal))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_pod_that_its_set_does_not_want_is_surplus() {
        for (set, expected) in [
            (json!({"spec": {"replicas": 4}}), Some(false)),
            (json!({"spec": {"replicas": 3}}), Some(true)),
            (json!({"spec": {"replicas": 0}}), Some(true)),
            (json!({"spec": {"replicas": 3, "ordinals": {"start": 1}}}), Some(false)),
            (json!({"spec": {"replicas": 4}, "metadata": {"deletionTimestamp": "2027-01-01T00:00:00Z"}}), Some(true)),
            (json!({"kind": "Status"}), None),
        ] {
            assert_eq!(is_surplus_in(&set, 3), expected, "{set}");
        }
    }
}
