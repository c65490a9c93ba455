//! `auth`: users of the HTTP port.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Users and their rights. Without a users file or a JWT issuer, no login is required.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct AuthConfig {
    /// Default empty. File of users with their hashed passwords or tokens, tenants, rights and selectors. Changes take
    /// effect within seconds. An invalid file leaves the previous users in place.
    pub users_file: PathBuf,
    /// Tokens of an identity provider.
    pub jwt: JwtConfig,
}

/// JSON Web Tokens of an identity provider, sent as bearer tokens.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct JwtConfig {
    /// Default empty. Required value of the `iss` claim. If empty, JWTs are not accepted.
    pub issuer: String,
    /// Default empty. A value that the `aud` claim must contain. Required if `issuer` is set.
    pub audience: String,
    /// Default empty. File with the provider's public keys as a JSON Web Key Set. Reloaded when it changes.
    pub jwks_file: PathBuf,
    /// Default empty. The provider's `jwks_uri`, as an alternative to `jwks_file`. It is fetched every five minutes,
    /// and when a token names an unknown key.
    pub jwks_url: String,
    /// Default `sub`. Claim with the user's name. In claim names, dots select nested fields.
    pub name_claim: String,
    /// Default `tenants`. Claim with the user's tenants, as a list or a space-separated string.
    pub tenants_claim: String,
    /// Default `rights`. Claim with the user's rights. Each may have a prefix, as in `skald:query`. Other values are
    /// ignored.
    pub rights_claim: String,
    /// Default `selectors`. Claim with an object that maps tenants to selectors. Without it, the user sees all streams.
    pub selectors_claim: String,
}

impl Default for JwtConfig {
    fn default() -> Self {
        Self {
            issuer: String::new(),
            audience: String::new(),
            jwks_file: PathBuf::new(),
            jwks_url: String::new(),
            name_claim: "sub".to_owned(),
            tenants_claim: "tenants".to_owned(),
            rights_claim: "rights".to_owned(),
            selectors_claim: "selectors".to_owned(),
        }
    }
}

impl AuthConfig {
    /// Whether requests must be authenticated.
    pub fn has_users(&self) -> bool {
        !self.users_file.as_os_str().is_empty() || !self.jwt.issuer.is_empty()
    }
}
