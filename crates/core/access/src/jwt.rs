//! JSON Web Tokens: an identity provider signs a user's name, tenants, rights and selectors.
//!
//! Only public keys are used, so no process of the cluster can issue a token.

use std::collections::BTreeMap;

use jsonwebtoken::{
    Algorithm, DecodingKey, Validation,
    jwk::{AlgorithmParameters, EllipticCurve, Jwk, PublicKeyUse},
};
use serde_json::{Map, Value};

use crate::{Right, User};

/// Longest accepted token. Providers that list a user's groups issue long ones.
const TOKEN_BYTES_MAX: usize = 32 << 10;

/// Maximum number of keys in a set. A token without a key id is tried with each.
const KEYS_MAX: usize = 32;

/// Tolerated clock skew between the provider and this process.
const LEEWAY_SECS: f64 = 30.0;

/// Optional prefix of rights, for claims that hold the roles of several applications.
const RIGHT_PREFIX: &str = "skald:";

const RSA: &[Algorithm] =
    &[Algorithm::RS256, Algorithm::RS384, Algorithm::RS512, Algorithm::PS256, Algorithm::PS384, Algorithm::PS512];

type Claims = Map<String, Value>;

/// Accepted issuer and audience, and the claims that describe the user.
#[derive(Clone, Debug)]
pub struct Provider {
    /// The value of `iss`.
    pub issuer: String,
    /// A value of `aud`.
    pub audience: String,
    /// The claim with the name.
    pub name_claim: String,
    /// The claim with the tenants.
    pub tenants_claim: String,
    /// The claim with the rights.
    pub rights_claim: String,
    /// The claim with a selector by tenant.
    pub selectors_claim: String,
}

/// Reason for rejecting a token. It never quotes the token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JwtError {
    /// The token cannot be decoded.
    #[error("the token is not valid")]
    Malformed,
    /// No key has its id and algorithm; the provider may have a new one.
    #[error("the token is signed with a key that is not among those of auth.jwt")]
    UnknownKey,
    /// The signature does not verify.
    #[error("the signature of the token is wrong")]
    Signature,
    /// `exp` has passed.
    #[error("the token has expired")]
    Expired,
    /// The signature is valid, but the claims are not.
    #[error("the token is refused: {0}")]
    Claims(String),
}

/// The user of a token.
#[derive(Clone, Debug)]
pub struct Verified {
    /// Name, tenants, rights and selectors.
    pub user: User,
    /// Expiry of the token (exclusive), in seconds since the epoch.
    pub until_secs: f64,
}

/// The public keys of a provider.
pub struct Keys(Vec<Key>);

struct Key {
    id: Option<String>,
    algorithms: &'static [Algorithm],
    key: DecodingKey,
}

impl Keys {
    /// Parses a JSON Web Key Set. Keys for other uses and algorithms are ignored, as RFC 7517 recommends.
    ///
    /// # Errors
    /// When `text` is not a key set, or has no signature key or too many.
    pub fn parse(text: &str) -> Result<Self, String> {
        let set: Value = serde_json::from_str(text).map_err(|error| format!("it is no JSON: {error}"))?;
        let listed = set["keys"].as_array().ok_or("it is no JSON Web Key Set: the list \"keys\" is missing")?;
        let keys: Vec<Key> = listed.iter().filter_map(Key::of).collect();
        match keys.len() {
            0 => Err("it has no public key for signatures of RSA, P-256, P-384 or Ed25519".to_owned()),
            1..=KEYS_MAX => Ok(Self(keys)),
            count => Err(format!("it has {count} keys, at most {KEYS_MAX} are possible")),
        }
    }

    /// The claims of `token`, if one of the keys has signed it.
    fn signed(&self, token: &str) -> Result<Claims, JwtError> {
        let header = jsonwebtoken::decode_header(token).map_err(|_| JwtError::Malformed)?;
        let is_named = |key: &Key| header.kid.is_none() || key.id.is_none() || key.id == header.kid;
        let mut keys = self.0.iter().filter(|key| key.algorithms.contains(&header.alg) && is_named(key)).peekable();
        keys.peek().ok_or(JwtError::UnknownKey)?;
        // The library would read the system's clock, so claims are checked by the caller.
        let mut signature = Validation::new(header.alg);
        (signature.validate_exp, signature.validate_aud) = (false, false);
        signature.required_spec_claims.clear();
        let decoded = keys.find_map(|key| jsonwebtoken::decode(token, &key.key, &signature).ok());
        decoded.map(|decoded| decoded.claims).ok_or(JwtError::Signature)
    }
}

impl Key {
    fn of(listed: &Value) -> Option<Self> {
        let jwk: Jwk = serde_json::from_value(listed.clone()).ok()?;
        if jwk.common.public_key_use.as_ref().is_some_and(|purpose| *purpose != PublicKeyUse::Signature) {
            return None;
        }
        let algorithms: &[Algorithm] = match &jwk.algorithm {
            AlgorithmParameters::RSA(_) => RSA,
            AlgorithmParameters::EllipticCurve(key) if key.curve == EllipticCurve::P256 => &[Algorithm::ES256],
            AlgorithmParameters::EllipticCurve(key) if key.curve == EllipticCurve::P384 => &[Algorithm::ES384],
            AlgorithmParameters::OctetKeyPair(key) if key.curve == EllipticCurve::Ed25519 => &[Algorithm::EdDSA],
            _ => return None,
        };
        Some(Self { key: DecodingKey::from_jwk(&jwk).ok()?, id: jwk.common.key_id, algorithms })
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
        let claims = keys.signed(token)?;
        let reject = |reason: &str| Err(JwtError::Claims(reason.to_owned()));
        if claims.get("iss").and_then(Value::as_str) != Some(self.issuer.as_str()) {
            return reject("its issuer is not auth.jwt.issuer");
        }
        let is_ours = |audience: &Value| audience.as_str() == Some(self.audience.as_str());
        if !claims
            .get("aud")
            .is_some_and(|aud| is_ours(aud) || aud.as_array().is_some_and(|all| all.iter().any(is_ours)))
        {
            return reject("auth.jwt.audience is not among its audiences");
        }
        let Some(expires) = claims.get("exp").and_then(Value::as_f64) else {
            return reject("it has no time of expiry");
        };
        let until_secs = expires + LEEWAY_SECS;
        if now_secs >= until_secs {
            return Err(JwtError::Expired);
        }
        if claims.get("nbf").is_some_and(|from| from.as_f64().is_none_or(|from| now_secs + LEEWAY_SECS < from)) {
            return reject("it is not valid yet");
        }
        Ok(Verified { user: self.user(&claims).map_err(JwtError::Claims)?, until_secs })
    }

    fn user(&self, claims: &Claims) -> Result<User, String> {
        let name = claim(claims, &self.name_claim).and_then(Value::as_str);
        let name = name.ok_or_else(|| format!("it has no text in {:?} (auth.jwt.name_claim)", self.name_claim))?;
        let right = |name: &String| name.strip_prefix(RIGHT_PREFIX).unwrap_or(name).parse().ok();
        let rights: Vec<Right> = words(claims, &self.rights_claim)?.iter().filter_map(right).collect();
        // A malformed claim must not be treated as having no selectors.
        let selectors = claim(claims, &self.selectors_claim).cloned().map(serde_json::from_value).transpose();
        let selectors: Option<BTreeMap<String, String>> = selectors
            .map_err(|_| format!("{:?} must be an object with a selector for each tenant", self.selectors_claim))?;
        User::new(name, &words(claims, &self.tenants_claim)?, &rights, &selectors.unwrap_or_default())
    }
}

/// Looks up a claim by its name, or else by treating the name as a dotted path.
fn claim<'a>(claims: &'a Claims, name: &str) -> Option<&'a Value> {
    claims.get(name).or_else(|| {
        let (first, rest) = name.split_once('.')?;
        claim(claims.get(first)?.as_object()?, rest)
    })
}

/// Reads a claim as a list of strings, or as one space-separated string like OAuth's `scope`.
fn words(claims: &Claims, name: &str) -> Result<Vec<String>, String> {
    match claim(claims, name) {
        None => Ok(Vec::new()),
        Some(Value::String(text)) => Ok(text.split_whitespace().map(str::to_owned).collect()),
        Some(list) => serde_json::from_value(list.clone()).map_err(|_| format!("{name:?} must be a list of texts")),
    }
}

#[cfg(test)]
mod tests;
