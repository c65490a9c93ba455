//! Validation of `auth`.

use super::is_url;
use crate::{Config, JwtConfig};

/// The audience that Keycloak gives to the tokens of all clients.
const SHARED_AUDIENCE: &str = "account";

impl Config {
    pub(super) fn validate_auth(&self, check: &mut impl FnMut(bool, &str)) {
        let jwt = &self.auth.jwt;
        if jwt.issuer.is_empty() {
            // Otherwise the port would stay open while the operator believes that it is protected.
            return check(
                *jwt == JwtConfig::default(),
                "auth.jwt.issuer must be set for the rest of auth.jwt to be used",
            );
        }
        let (audiences, parties) = (jwt.audience.as_slice(), jwt.authorized_party.as_slice());
        check(
            !audiences.iter().chain(parties).any(String::is_empty),
            "the lists auth.jwt.audience and auth.jwt.authorized_party must have no empty entry",
        );
        let is_of_scope = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\\');
        check(
            jwt.scopes.iter().all(|scope| !scope.is_empty() && scope.bytes().all(is_of_scope)),
            "auth.jwt.scopes must be a list of words without spaces, quotes and backslashes",
        );
        check(
            !audiences.is_empty(),
            "auth.jwt.audience must be set, or tokens issued for other applications would be accepted",
        );
        check(
            jwt.jwks_file.as_os_str().is_empty() != jwt.jwks_url.is_empty(),
            "exactly one of auth.jwt.jwks_file and auth.jwt.jwks_url must be set",
        );
        check(jwt.jwks_url.is_empty() || is_url(&jwt.jwks_url), "auth.jwt.jwks_url must be a URL");
        check(
            jwt.token_header.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')),
            "auth.jwt.token_header must be the name of a header, such as X-ID-Token",
        );
        let url_files = [&jwt.jwks_ca_file, &jwt.jwks_bearer_token_file];
        check(
            !jwt.jwks_url.is_empty() || url_files.iter().all(|path| path.as_os_str().is_empty()),
            "auth.jwt.jwks_ca_file and auth.jwt.jwks_bearer_token_file need auth.jwt.jwks_url",
        );
    }

    /// Warnings about settings that protect less than they seem to.
    pub(crate) fn auth_hints(&self) -> Vec<&'static str> {
        let jwt = &self.auth.jwt;
        let mut hints = Vec::new();
        if self.auth.has_users() && !self.auth_enabled {
            hints.push(
                "auth_enabled is false although there are users: tenants are not kept apart, and every request \
                 belongs to the tenant \"fake\"",
            );
        }
        if jwt.jwks_url.starts_with("http://") {
            hints.push("auth.jwt.jwks_url uses http://: whoever can change its response can log in as anyone");
        }
        let is_shared = jwt.audience.as_slice().iter().any(|audience| audience == SHARED_AUDIENCE);
        if is_shared && jwt.authorized_party.as_slice().is_empty() {
            hints.push("auth.jwt.audience admits the tokens of all clients of Keycloak: set auth.jwt.authorized_party");
        }
        hints
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weak_settings_get_a_warning() {
        for (auth_enabled, url, audience, expect) in [
            (true, "https://id", "skald", None),
            (false, "https://id", "skald", Some("auth_enabled")),
            (true, "http://id", "skald", Some("auth.jwt.jwks_url")),
            (true, "https://id", "account", Some("auth.jwt.audience")),
        ] {
            let mut config = Config { auth_enabled, ..Config::default() };
            assert!(config.auth_hints().is_empty());
            config.auth.jwt.issuer = "i".into();
            config.auth.jwt.jwks_url = url.into();
            config.auth.jwt.audience = audience.into();
            assert_eq!(config.auth_hints().first().and_then(|hint| hint.split(' ').next()), expect);
        }
    }
}
