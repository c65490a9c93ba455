//! `auth`: users of the HTTP port.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Users and their rights. Without a users file or a JWT issuer, no login is required.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct AuthConfig {
    /// Default empty. This file lists the users with their hashed passwords or tokens, tenants, rights and selectors.
    /// Changes take effect within seconds. An invalid file leaves the previous users in place.
    pub users_file: PathBuf,
    /// Tokens of an identity provider.
    pub jwt: JwtConfig,
}

/// JSON Web Tokens of an identity provider, sent as bearer tokens.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct JwtConfig {
    /// Default empty. A JSON Web Token (JWT) is accepted only if its `iss` claim has this value. If empty, JWTs are not
    /// accepted.
    pub issuer: String,
    /// Default empty. A token's `aud` claim must contain this value. It is required if `issuer` is set.
    pub audience: String,
    /// Default empty. This file holds the identity provider's public keys as a JSON Web Key Set. It is reloaded when it
    /// changes.
    pub jwks_file: PathBuf,
    /// Default empty. The provider's public keys are fetched from this URL (its `jwks_uri`) every five minutes, and
    /// when a token names an unknown key. Set either this or `jwks_file`.
    pub jwks_url: String,
    /// Default `sub`. This claim holds the user's name. In claim names, dots select nested fields.
    pub name_claim: String,
    /// Default `tenants`. This claim holds the user's tenants, as a list or a space-separated string.
    pub tenants_claim: String,
    /// Default `rights`. This claim holds the user's rights. Each may have a prefix, as in `skald:query`. Other values
    /// are ignored.
    pub rights_claim: String,
    /// Default `selectors`. This claim maps tenants to selectors, which restrict the streams that the user sees. A
    /// token without it sees all streams of its tenants.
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
