//! `auth`: the users who may use the HTTP port.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Users and their rights. Without a file or an issuer nobody must log in.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct AuthConfig {
    /// Default empty. Users with hashed passwords or tokens, their tenants, rights and selectors. A changed file takes
    /// effect within seconds; a broken one changes nothing.
    pub users_file: PathBuf,
    /// Tokens of an identity provider.
    pub jwt: JwtConfig,
}

/// JSON Web Tokens of an identity provider, sent as bearer tokens.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct JwtConfig {
    /// Default empty: no such tokens are accepted. The value of their claim `iss`.
    pub issuer: String,
    /// Default empty. A value that their claim `aud` must have; needed with an issuer.
    pub audience: String,
    /// Default empty. The provider's public keys as a JSON Web Key Set; read again when it changes.
    pub jwks_file: PathBuf,
    /// Default empty. Instead of the file: the provider's `jwks_uri`. It is fetched every five minutes, and when a token
    /// names a new key.
    pub jwks_url: String,
    /// Default `sub`. The claim with the user's name. Dots in the name of a claim lead into objects.
    pub name_claim: String,
    /// Default `tenants`. The claim with the user's tenants: a list, or a text with blanks between them.
    pub tenants_claim: String,
    /// Default `rights`. The claim with the user's rights, each also as `skald:query`; other values are ignored.
    pub rights_claim: String,
    /// Default `selectors`. The claim with an object of selectors by tenant; without it the user sees all streams.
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
    /// True when requests must come from a user.
    pub fn has_users(&self) -> bool {
        !self.users_file.as_os_str().is_empty() || !self.jwt.issuer.is_empty()
    }

    pub(crate) fn validate(&self, check: &mut impl FnMut(bool, &str)) {
        let jwt = &self.jwt;
        if jwt.issuer.is_empty() {
            // Otherwise the port would stay open while its operator believes it closed.
            return check(
                *jwt == JwtConfig::default(),
                "auth.jwt.issuer must be set for the rest of auth.jwt to be used",
            );
        }
        check(!jwt.audience.is_empty(), "auth.jwt.audience must be set, or tokens for other programs would pass");
        check(
            jwt.jwks_file.as_os_str().is_empty() != jwt.jwks_url.is_empty(),
            "exactly one of auth.jwt.jwks_file and auth.jwt.jwks_url must be set",
        );
        check(jwt.jwks_url.is_empty() || crate::validate::is_url(&jwt.jwks_url), "auth.jwt.jwks_url must be a URL");
    }
}
