//! Configuration of the container and its credentials.

use std::fmt;

use object_store::azure::{AzureConfigKey as Key, MicrosoftAzureBuilder};

use crate::StoreTls;

/// A container of Azure Blob Storage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AzureConfig {
    /// Name of the storage account.
    pub account: String,
    /// Name of the container, which must exist.
    pub container: String,
    /// URL of the account's blobs, such as `https://account.blob.core.windows.net`. Use plain HTTP only on a trusted
    /// network.
    pub endpoint: String,
    /// URL of the token authority. Defaults to the environment's, or else the public cloud's.
    pub authority: Option<String>,
    /// Credentials.
    pub login: AzureLogin,
    /// TLS for the container.
    pub tls: StoreTls,
}

/// Credentials for Azure.
#[derive(Clone, PartialEq, Eq)]
pub enum AzureLogin {
    /// Any credentials in the environment: a key, a signature, an application or a workload token. Falls back to the
    /// machine's identity.
    Environment,
    /// The account's key.
    AccountKey(String),
    /// A shared access signature, as the portal shows it.
    Signature(String),
    /// The identity that Azure gives the machine or pod.
    ManagedIdentity {
        /// Selects the identity if there are several.
        client_id: Option<String>,
    },
    /// A token that Kubernetes puts into a file named by the environment.
    WorkloadIdentity,
    /// An application with a secret.
    ServicePrincipal {
        /// Directory of the application.
        tenant_id: String,
        /// The application.
        client_id: String,
        /// Its secret.
        client_secret: String,
    },
}

impl fmt::Debug for AzureLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Environment => f.write_str("Environment"),
            Self::AccountKey(_) => f.write_str("AccountKey(***)"),
            Self::Signature(_) => f.write_str("Signature(***)"),
            Self::ManagedIdentity { client_id } => write!(f, "ManagedIdentity({client_id:?})"),
            Self::WorkloadIdentity => f.write_str("WorkloadIdentity"),
            Self::ServicePrincipal { tenant_id, client_id, .. } => {
                write!(f, "ServicePrincipal({tenant_id}, {client_id}, ***)")
            }
        }
    }
}

/// Settings that may come from the environment. They cover only credentials, because a container or an endpoint would
/// override the configuration.
const LOGIN_KEYS: [Key; 13] = [
    Key::AccessKey,
    Key::SasKey,
    Key::Token,
    Key::ClientId,
    Key::ClientSecret,
    Key::AuthorityId,
    Key::AuthorityHost,
    Key::FederatedTokenFile,
    Key::MsiEndpoint,
    Key::ObjectId,
    Key::MsiResourceId,
    Key::UseAzureCli,
    Key::CredentialType,
];

impl AzureConfig {
    /// A client builder without timeouts and retries. `environment` is a builder made from the environment variables.
    pub(super) fn builder(&self, environment: &MicrosoftAzureBuilder) -> MicrosoftAzureBuilder {
        let with = |keys: &[Key]| {
            keys.iter().fold(MicrosoftAzureBuilder::new(), |builder, key| match environment.get_config_value(key) {
                Some(value) => builder.with_config(*key, value),
                None => builder,
            })
        };
        let builder = match &self.login {
            AzureLogin::Environment => with(&LOGIN_KEYS),
            AzureLogin::AccountKey(key) => with(&[]).with_access_key(key),
            AzureLogin::Signature(signature) => with(&[]).with_config(Key::SasKey, signature),
            AzureLogin::ManagedIdentity { client_id } => {
                let builder = with(&[Key::MsiEndpoint]).with_credential_type("managed_identity");
                client_id.iter().fold(builder, |builder, id| builder.with_client_id(id))
            }
            AzureLogin::WorkloadIdentity => {
                let keys = [Key::ClientId, Key::AuthorityId, Key::AuthorityHost, Key::FederatedTokenFile];
                with(&keys).with_credential_type("workload_identity")
            }
            AzureLogin::ServicePrincipal { tenant_id, client_id, client_secret } => with(&[Key::AuthorityHost])
                .with_tenant_id(tenant_id)
                .with_client_id(client_id)
                .with_client_secret(client_secret)
                .with_credential_type("client_secret"),
        };
        let builder = self.authority.iter().fold(builder, |builder, url| builder.with_authority_host(url));
        let endpoint = self.endpoint.trim_end_matches('/').to_owned();
        builder.with_account(&self.account).with_container_name(&self.container).with_endpoint(endpoint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environment_applies_only_to_the_chosen_login() {
        let environment = [
            (Key::AccessKey, "their-key"),
            (Key::SasKey, "their-signature"),
            (Key::ClientId, "their-id"),
            (Key::AuthorityId, "their-tenant"),
            (Key::FederatedTokenFile, "their-file"),
            (Key::MsiEndpoint, "their-identities"),
            (Key::ContainerName, "their-container"),
            (Key::Endpoint, "their-endpoint"),
        ];
        let environment = environment
            .into_iter()
            .fold(MicrosoftAzureBuilder::new(), |builder, (key, value)| builder.with_config(key, value));
        let principal = AzureLogin::ServicePrincipal {
            tenant_id: "tenant".into(),
            client_id: "id".into(),
            client_secret: "secret".into(),
        };
        let managed = |client_id: Option<&str>| AzureLogin::ManagedIdentity { client_id: client_id.map(str::to_owned) };
        // login | type | key | signature | application or identity | tenant | token file | identities
        let table = [
            (
                AzureLogin::Environment,
                ["", "their-key", "their-signature", "their-id", "their-tenant", "their-file", "their-identities"],
            ),
            (AzureLogin::AccountKey("key".into()), ["", "key", "", "", "", "", ""]),
            (AzureLogin::Signature("sig".into()), ["", "", "sig", "", "", "", ""]),
            (managed(None), ["managed_identity", "", "", "", "", "", "their-identities"]),
            (managed(Some("id")), ["managed_identity", "", "", "id", "", "", "their-identities"]),
            (AzureLogin::WorkloadIdentity, ["workload_identity", "", "", "their-id", "their-tenant", "their-file", ""]),
            (principal, ["client_secret", "", "", "id", "tenant", "", ""]),
        ];
        for (login, expect) in table {
            let config = AzureConfig {
                account: "account".into(),
                container: "logs".into(),
                endpoint: "https://account.blob.core.windows.net/".into(),
                authority: None,
                login,
                tls: StoreTls::default(),
            };
            let builder = config.builder(&environment);
            let value = |key: Key| builder.get_config_value(&key).unwrap_or_default();
            let got = [
                Key::CredentialType,
                Key::AccessKey,
                Key::SasKey,
                Key::ClientId,
                Key::AuthorityId,
                Key::FederatedTokenFile,
                Key::MsiEndpoint,
            ];
            assert_eq!(got.map(value), expect, "{:?}", config.login);
            let location = [Key::ContainerName, Key::Endpoint].map(value);
            assert_eq!(location, ["logs", "https://account.blob.core.windows.net"]);
        }
    }

    #[test]
    fn secrets_are_not_printed() {
        let secret = || "hunter2".to_owned();
        let logins = [
            AzureLogin::AccountKey(secret()),
            AzureLogin::Signature(secret()),
            AzureLogin::ServicePrincipal { tenant_id: "t".into(), client_id: "c".into(), client_secret: secret() },
        ];
        for login in logins {
            let text = format!("{login:?}");
            assert!(text.contains("***") && !text.contains("hunter2"), "{text}");
        }
    }
}
