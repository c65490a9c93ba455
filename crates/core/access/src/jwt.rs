//! JSON Web Tokens: an identity provider signs a user's name, groups, tenants, rights and selectors.
//!
//! Only public keys are used, so no process of the cluster can issue a token.

mod claims;
mod error;
mod keys;

use std::collections::BTreeSet;

use serde_json::Value;

pub use error::JwtError;
pub use keys::Keys;

use crate::{
    Digest, Identity, Right,
    role::{Origin, Role},
    selectors::{Selectors, parse_tenant},
};
use claims::Claims;

/// Longest accepted token. Providers that list a user's groups issue long ones.
const TOKEN_BYTES_MAX: usize = 32 << 10;

/// Tolerated clock skew between the provider and this process.
const LEEWAY_SECS: f64 = 30.0;

/// Prefix of rights, for claims that hold the roles of several applications.
const RIGHT_PREFIX: &str = "skald:";

/// Values of the claim `typ` with which Keycloak marks tokens that are not meant for a login.
const FOREIGN_TYPES: [&str; 3] = ["Refresh", "Offline", "Logout"];

/// Accepted issuer and audience, and the claims that describe the user.
#[derive(Clone, Debug)]
pub struct Provider {
    /// The value of `iss`.
    pub issuer: String,
    /// `aud` must have one of these.
    pub audiences: Vec<String>,
    /// Whether `client_id` stands in for a missing `aud`.
    pub client_id_as_audience: bool,
    /// The accepted values of `azp`; empty for any.
    pub authorized_parties: Vec<String>,
    /// The claim with the name.
    pub name_claim: String,
    /// The claim with the groups.
    pub groups_claim: String,
    /// The claim with the tenants.
    pub tenants_claim: String,
    /// The claim with the rights.
    pub rights_claim: String,
    /// Whether only values with the prefix `skald:` are rights.
    pub require_rights_prefix: bool,
    /// The claim with a selector by tenant.
    pub selectors_claim: String,
}

/// A token that was valid when it was checked.
#[derive(Clone, Debug)]
pub struct Verified {
    /// The statements about its user.
    pub identity: Identity,
    /// Expiry of the token (exclusive), in seconds since the epoch.
    until_secs: f64,
    signer: Digest,
}

impl Verified {
    /// Checks that the token is still valid, without the cost of verifying its signature again.
    ///
    /// # Errors
    /// When it has expired, or its key is not among `keys`.
    pub fn recheck(&self, keys: &Keys, now_secs: f64) -> Result<(), JwtError> {
        if now_secs >= self.until_secs {
            return Err(JwtError::Expired);
        }
        if keys.contains(&self.signer) { Ok(()) } else { Err(JwtError::UnknownKey) }
    }
}

/// True when `token` has the three parts of a JWT and a length that is accepted.
pub fn has_form(token: &str) -> bool {
    token.len() <= TOKEN_BYTES_MAX && token.split('.').count() == 3
}

impl Provider {
    /// Checks `token` at `now_secs` since the epoch.
    ///
    /// # Errors
    /// The first failed check. The signature is checked before the claims.
    pub fn verify(&self, keys: &Keys, token: &str, now_secs: f64) -> Result<Verified, JwtError> {
        let (claims, signer) = keys.signed(token)?;
        let reject = |reason: &str| Err(JwtError::Claims(reason.to_owned()));
        if claims.text("iss") != Some(self.issuer.as_str()) {
            return reject("its issuer is not auth.jwt.issuer");
        }
        if !self.is_audience_of(&claims) {
            return reject("auth.jwt.audience is not among its audiences");
        }
        let parties = &self.authorized_parties;
        if !parties.is_empty() && !parties.iter().any(|party| claims.text("azp") == Some(party)) {
            return reject("it was not issued to auth.jwt.authorized_party");
        }
        // Logouts and other security events need no type in their header, but they have this claim.
        let is_event = claims.get("events").is_some_and(Value::is_object);
        if is_event || claims.text("typ").is_some_and(|kind| FOREIGN_TYPES.contains(&kind)) {
            return reject("it is neither an access token nor an ID token");
        }
        let Some(expires) = claims.get("exp").and_then(Value::as_f64) else {
            return reject("it has no expiry time (claim exp)");
        };
        let until_secs = expires + LEEWAY_SECS;
        if now_secs >= until_secs {
            return Err(JwtError::Expired);
        }
        if claims.get("nbf").is_some_and(|from| from.as_f64().is_none_or(|from| now_secs + LEEWAY_SECS < from)) {
            return reject("it is not valid yet (claim nbf)");
        }
        Ok(Verified { identity: self.identity(&claims).map_err(JwtError::Claims)?, until_secs, signer })
    }

    fn is_audience_of(&self, claims: &Claims) -> bool {
        let is_ours = |audience: &Value| self.audiences.iter().any(|ours| audience.as_str() == Some(ours));
        match claims.get("aud") {
            Some(Value::Array(all)) => all.iter().any(is_ours),
            Some(one) => is_ours(one),
            // Only without `aud`: the same client may also get tokens that are meant for other programs.
            None => self.client_id_as_audience && claims.get("client_id").is_some_and(is_ours),
        }
    }

    fn identity(&self, claims: &Claims) -> Result<Identity, String> {
        let name = claims.find(&self.name_claim)?.and_then(Value::as_str);
        let name = name.ok_or_else(|| {
            format!("its claim {:?} (auth.jwt.name_claim) is missing or not a string", self.name_claim)
        })?;
        let is_mail_verified = claims.get("email_verified").is_none_or(|value| *value == true || *value == "true");
        Ok(Identity {
            name: name.to_owned(),
            is_name_verified: self.name_claim != "email" || is_mail_verified,
            groups: claims.list(&self.groups_claim),
            role: self.role(claims)?,
            selectors: Selectors::parse(&claims.selectors(&self.selectors_claim)?)?,
        })
    }

    /// Reads the tenants and rights. Providers list groups and roles for all their programs, so others are skipped.
    fn role(&self, claims: &Claims) -> Result<Role, String> {
        let rights: BTreeSet<_> =
            claims.words(&self.rights_claim)?.iter().filter_map(|word| self.right(word)).collect();
        let mut tenants = claims.words(&self.tenants_claim)?;
        if self.tenants_claim == self.rights_claim {
            tenants.retain(|word| self.right(word).is_none());
        }
        let tenants = tenants.iter().filter_map(|word| parse_tenant(word).ok()).collect();
        Ok(Role {
            origin: Origin::Claims,
            tenants,
            rights,
            selectors: Selectors::default(),
            limits: Default::default(),
        })
    }

    fn right(&self, word: &str) -> Option<Right> {
        word.strip_prefix(RIGHT_PREFIX).or((!self.require_rights_prefix).then_some(word))?.parse().ok()
    }
}

#[cfg(test)]
mod tests;
