//! `storage_config.azure`.

use serde::{Deserialize, Serialize};

use crate::Secret;

/// Azure Blob Storage. Without a key or a `use_` setting, credentials come from the environment or the machine's
/// identity.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct AzureConfig {
    /// Default `AzureGlobal`. The account is in this cloud: `AzureGlobal`, `AzureChinaCloud`, `AzureGermanCloud` or
    /// `AzureUSGovernment`.
    pub environment: AzureEnvironment,
    /// Default empty. The container belongs to this storage account. The backend `azure` requires either this or
    /// `connection_string`.
    pub account_name: String,
    /// Default empty. Requests are signed with this key of the storage account. Without it and without a `use_`
    /// setting, credentials come from the environment or the machine's identity.
    pub account_key: Secret,
    /// Default empty. This connection string, from Azure's portal or an emulator, overrides the account's name, key and
    /// endpoint suffix.
    pub connection_string: Secret,
    /// Default empty. All data is stored in this container, which must exist. If empty, it is `loki`.
    pub container_name: String,
    /// Default empty. The store's host name is the account's name followed by this suffix, such as
    /// `blob.core.windows.net`. If empty, it follows from `environment`.
    pub endpoint_suffix: String,
    /// Default `false`. If true, Skald logs in with the managed identity of the machine or pod.
    pub use_managed_identity: bool,
    /// Default empty. This client ID selects one of several managed identities. If empty, the only identity or the
    /// machine's own is used.
    pub user_assigned_id: String,
    /// Default `false`. If true, Skald logs in with a workload identity, using the token file in
    /// `AZURE_FEDERATED_TOKEN_FILE`.
    pub use_federated_token: bool,
    /// Default `false`. If true, Skald logs in as a service principal, which requires `client_id`, `client_secret` and
    /// `tenant_id`.
    pub use_service_principal: bool,
    /// Default empty. The service principal has this application ID.
    pub client_id: String,
    /// Default empty. The service principal logs in with this secret.
    pub client_secret: Secret,
    /// Default empty. The service principal belongs to the Azure directory with this ID.
    pub tenant_id: String,
}

/// Azure's clouds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AzureEnvironment {
    /// The public cloud.
    #[default]
    AzureGlobal,
    /// Azure China.
    AzureChinaCloud,
    /// The former Azure Germany.
    AzureGermanCloud,
    /// Azure for the US government.
    AzureUSGovernment,
}

impl AzureConfig {
    /// Whether this block names a store. An account is enough, since the container has a default.
    pub(crate) fn is_set(&self) -> bool {
        !self.container_name.is_empty() || !self.account_name.is_empty() || !self.connection_string.is_empty()
    }

    /// Messages about contradictory or missing settings.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        let mut check = |ok: bool, text: &str| {
            if !ok {
                problems.push(format!("storage_config.azure{text}"));
            }
        };
        let principal = !self.client_id.is_empty() && !self.client_secret.is_empty() && !self.tenant_id.is_empty();
        check(
            !self.use_service_principal || principal,
            ": client_id, client_secret and tenant_id must be set while use_service_principal is true",
        );
        let logins = [self.use_managed_identity, self.use_federated_token, self.use_service_principal];
        check(
            logins.iter().filter(|on| **on).count() <= 1,
            ": only one of use_managed_identity, use_federated_token and use_service_principal can be true",
        );
        check(
            !self.account_name.is_empty() || !self.connection_string.is_empty(),
            ".account_name or connection_string must be set for backend azure",
        );
        let letters = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
        check(
            self.account_name.bytes().all(letters),
            &format!(".account_name: '{}' may contain only lowercase letters and digits", self.account_name),
        );
        let container = &self.container_name;
        let named = container.bytes().all(|b| letters(b) || b == b'-' || b == b'$');
        check(named, &format!(".container_name: '{container}' may contain only lowercase letters, digits and hyphens"));
        check(
            container.is_empty() || (3..=63).contains(&container.len()),
            &format!(".container_name: '{container}' must have 3 to 63 characters"),
        );
        let suffix = &self.endpoint_suffix;
        let host = suffix.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.' | b':'));
        check(
            host,
            &format!(
                ".endpoint_suffix: '{suffix}' is not a domain suffix such as blob.core.windows.net; the URL of an \
                 emulator belongs in connection_string, as BlobEndpoint"
            ),
        );
        problems
    }
}
