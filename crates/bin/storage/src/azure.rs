//! Conversion of `storage_config.azure` into the client's configuration.

use anyhow::{Context, Result, ensure};
use skald_blob::{AzureConfig, AzureLogin, StoreTls};
use skald_config::AzureEnvironment;

use crate::non_empty;

/// Default container, as in Loki.
const CONTAINER: &str = "loki";

pub(crate) fn config(azure: &skald_config::AzureConfig) -> Result<AzureConfig> {
    let container = non_empty(&azure.container_name).unwrap_or_else(|| CONTAINER.to_owned());
    let (suffix, authority) = cloud(azure.environment);
    let authority = authority.map(str::to_owned);
    if let Some(text) = non_empty(azure.connection_string.reveal()) {
        let connection = Connection::parse(&text).context("storage_config.azure.connection_string")?;
        let Connection { account, endpoint, login } = connection;
        return Ok(AzureConfig { account, container, endpoint, authority, login, tls: StoreTls::default() });
    }
    let suffix = non_empty(&azure.endpoint_suffix).unwrap_or_else(|| suffix.to_owned());
    let login = if azure.use_federated_token {
        AzureLogin::WorkloadIdentity
    } else if azure.use_service_principal {
        AzureLogin::ServicePrincipal {
            tenant_id: azure.tenant_id.clone(),
            client_id: azure.client_id.clone(),
            client_secret: azure.client_secret.reveal().to_owned(),
        }
    } else if azure.use_managed_identity || !azure.user_assigned_id.is_empty() {
        AzureLogin::ManagedIdentity { client_id: non_empty(&azure.user_assigned_id) }
    } else {
        non_empty(azure.account_key.reveal()).map_or(AzureLogin::Environment, AzureLogin::AccountKey)
    };
    let account = azure.account_name.clone();
    Ok(AzureConfig {
        endpoint: format!("https://{account}.{suffix}"),
        account,
        container,
        authority,
        login,
        tls: StoreTls::default(),
    })
}

/// The blob endpoint suffix of a cloud, and its token authority unless it is the public cloud.
fn cloud(environment: AzureEnvironment) -> (&'static str, Option<&'static str>) {
    match environment {
        AzureEnvironment::AzureGlobal => ("blob.core.windows.net", None),
        AzureEnvironment::AzureChinaCloud => ("blob.core.chinacloudapi.cn", Some("https://login.chinacloudapi.cn")),
        AzureEnvironment::AzureGermanCloud => ("blob.core.cloudapi.de", Some("https://login.microsoftonline.de")),
        AzureEnvironment::AzureUSGovernment => {
            ("blob.core.usgovcloudapi.net", Some("https://login.microsoftonline.us"))
        }
    }
}

/// A parsed [connection string](https://learn.microsoft.com/azure/storage/common/storage-configure-connection-string).
#[derive(Debug, PartialEq)]
struct Connection {
    account: String,
    endpoint: String,
    login: AzureLogin,
}

impl Connection {
    /// Parses `text`. Errors omit its values other than the endpoint, since most are secret.
    fn parse(text: &str) -> Result<Self> {
        let parts = text.split(';').map(str::trim).filter(|part| !part.is_empty());
        let parts = parts.map(|part| part.split_once('=')).collect::<Option<Vec<_>>>();
        let parts = parts.context("it is not of the form AccountName=…;AccountKey=…")?;
        let value = |name: &str| {
            let part = parts.iter().find(|(key, _)| key.trim().eq_ignore_ascii_case(name));
            part.and_then(|(_, value)| non_empty(value.trim()))
        };
        let scheme = value("DefaultEndpointsProtocol").unwrap_or_else(|| "https".to_owned());
        let suffix = value("EndpointSuffix").unwrap_or_else(|| "core.windows.net".to_owned());
        let account = value("AccountName");
        let usual = || account.as_ref().map(|account| format!("{scheme}://{account}.blob.{suffix}"));
        let endpoint = value("BlobEndpoint").or_else(usual).context("AccountName or BlobEndpoint is missing")?;
        let host = endpoint.strip_prefix("http://").or_else(|| endpoint.strip_prefix("https://"));
        let host = host.filter(|host| !host.is_empty() && !host.starts_with('/'));
        let host = host.with_context(|| format!("'{endpoint}' is not of the form https://host:port"))?;
        let login = match (value("AccountKey"), value("SharedAccessSignature")) {
            (Some(key), _) => AzureLogin::AccountKey(key),
            (None, Some(signature)) => AzureLogin::Signature(signature),
            (None, None) => anyhow::bail!("AccountKey or SharedAccessSignature is missing"),
        };
        // A signature comes without an account name, so take the name from the host.
        let account = account.or_else(|| host.split('.').next().map(str::to_owned)).unwrap_or_default();
        ensure!(!account.is_empty(), "AccountName is missing");
        Ok(Self { account, endpoint, login })
    }
}

#[cfg(test)]
mod tests {
    use skald_config::{AzureConfig as Block, Secret};

    use super::*;

    #[test]
    fn credentials_and_endpoints() {
        let text = |text: &str| text.to_owned();
        let public = "https://a.blob.core.windows.net";
        let table = [
            (Block::default(), public, AzureLogin::Environment),
            (Block { account_key: Secret::new("k"), ..Block::default() }, public, AzureLogin::AccountKey(text("k"))),
            (
                Block { use_managed_identity: true, ..Block::default() },
                public,
                AzureLogin::ManagedIdentity { client_id: None },
            ),
            (
                Block { user_assigned_id: text("u"), account_key: Secret::new("k"), ..Block::default() },
                public,
                AzureLogin::ManagedIdentity { client_id: Some(text("u")) },
            ),
            (Block { use_federated_token: true, ..Block::default() }, public, AzureLogin::WorkloadIdentity),
            (
                Block {
                    environment: AzureEnvironment::AzureUSGovernment,
                    use_service_principal: true,
                    tenant_id: text("t"),
                    client_id: text("c"),
                    client_secret: Secret::new("s"),
                    ..Block::default()
                },
                "https://a.blob.core.usgovcloudapi.net",
                AzureLogin::ServicePrincipal { tenant_id: text("t"), client_id: text("c"), client_secret: text("s") },
            ),
            (
                Block { endpoint_suffix: text("blob.azurestack.local"), ..Block::default() },
                "https://a.blob.azurestack.local",
                AzureLogin::Environment,
            ),
        ];
        for (block, endpoint, login) in table {
            let got = config(&Block { account_name: text("a"), ..block }).unwrap();
            assert_eq!((got.endpoint.as_str(), got.container.as_str(), got.login), (endpoint, "loki", login));
        }
    }

    #[test]
    fn connection_strings() {
        let key = |key: &str| AzureLogin::AccountKey(key.to_owned());
        let sas = AzureLogin::Signature("sv=2&sig=x%3D".to_owned());
        // text | account | endpoint | login
        let table = [
            (
                "DefaultEndpointsProtocol=https;AccountName=a;AccountKey=aw==;EndpointSuffix=core.windows.net",
                ("a", "https://a.blob.core.windows.net", key("aw==")),
            ),
            ("AccountName=a;AccountKey=k;", ("a", "https://a.blob.core.windows.net", key("k"))),
            (
                "DefaultEndpointsProtocol=http;AccountName=dev;AccountKey=k;BlobEndpoint=http://azurite:10000/dev;",
                ("dev", "http://azurite:10000/dev", key("k")),
            ),
            (
                "BlobEndpoint=https://b.blob.core.windows.net/;SharedAccessSignature=sv=2&sig=x%3D",
                ("b", "https://b.blob.core.windows.net/", sas),
            ),
        ];
        for (text, (account, endpoint, login)) in table {
            let got = Connection::parse(text).unwrap();
            assert_eq!(got, Connection { account: account.into(), endpoint: endpoint.into(), login }, "{text}");
        }
        for (text, expect) in [
            ("hunter2", "not of the form"),
            ("AccountKey=hunter2", "AccountName or BlobEndpoint"),
            ("AccountName=a", "AccountKey or SharedAccessSignature"),
            ("AccountName=a;AccountKey=hunter2;BlobEndpoint=azurite:10000", "'azurite:10000' is not of the form"),
        ] {
            let azure = Block { connection_string: Secret::new(text), ..Block::default() };
            let error = format!("{:#}", config(&azure).unwrap_err());
            assert!(error.contains("azure.connection_string") && error.contains(expect), "{error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
