//! The public keys of a provider, and the check of a token's header and signature.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{
    Algorithm, DecodingKey,
    jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyOperations, PublicKeyUse},
};
use serde_json::{Value, json};

use super::{claims::Claims, error::JwtError};
use crate::{Digest, TokenHash};

/// Maximum number of keys that a token without a key id is tried with.
const TRIED_KEYS_MAX: usize = 32;

const RSA: &[Algorithm] =
    &[Algorithm::RS256, Algorithm::RS384, Algorithm::RS512, Algorithm::PS256, Algorithm::PS384, Algorithm::PS512];

/// Values of `typ` in ID tokens and access tokens. Providers sign other messages, such as logouts, with the same keys.
const TYPES: [&str; 4] = ["jwt", "at+jwt", "application/jwt", "application/at+jwt"];

/// The public keys of a provider. The default has none.
#[derive(Default)]
pub struct Keys(Vec<Key>);

struct Key {
    id: Option<String>,
    algorithms: Vec<Algorithm>,
    key: DecodingKey,
    /// Identifies the key across reloads.
    fingerprint: Digest,
}

impl Keys {
    /// Parses a JSON Web Key Set. Keys for other uses and algorithms are ignored, as RFC 7517 recommends. A set without
    /// usable keys is valid: it withdraws all earlier ones.
    ///
    /// # Errors
    /// When `text` is not a key set.
    pub fn parse(text: &str) -> Result<Self, String> {
        let set: Value = serde_json::from_str(text).map_err(|error| format!("it is not valid JSON: {error}"))?;
        let listed = set["keys"].as_array().ok_or("it is not a JSON Web Key Set: the list \"keys\" is missing")?;
        Ok(Self(listed.iter().filter_map(Key::of).collect()))
    }

    /// True when it verifies no token.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn contains(&self, fingerprint: &Digest) -> bool {
        self.0.iter().any(|key| key.fingerprint == *fingerprint)
    }

    /// Returns the claims of `token`, and the fingerprint of the key that has signed it.
    pub(super) fn signed(&self, token: &str) -> Result<(Claims, Digest), JwtError> {
        let (message, signature) = token.rsplit_once('.').ok_or(JwtError::Malformed)?;
        let (header, payload) = message.split_once('.').ok_or(JwtError::Malformed)?;
        let header = decode(header)?;
        let algorithm: Algorithm = header.text("alg").and_then(|name| name.parse().ok()).ok_or(JwtError::Malformed)?;
        let mut keys = self.0.iter().filter(|key| key.fits(algorithm, header.text("kid"))).peekable();
        keys.peek().ok_or(JwtError::UnknownKey)?;
        let signer = keys.take(TRIED_KEYS_MAX).find(|key| {
            jsonwebtoken::crypto::verify(signature, message.as_bytes(), &key.key, algorithm).unwrap_or(false)
        });
        let signer = signer.ok_or(JwtError::Signature)?;
        check_header(&header).map_err(|reason| JwtError::Claims(reason.to_owned()))?;
        Ok((decode(payload)?, signer.fingerprint))
    }
}

fn decode(part: &str) -> Result<Claims, JwtError> {
    URL_SAFE_NO_PAD.decode(part).ok().and_then(|json| Claims::parse(&json)).ok_or(JwtError::Malformed)
}

fn check_header(header: &Claims) -> Result<(), &'static str> {
    // No extension is implemented, so every critical one is unknown.
    if header.get("crit").is_some() {
        return Err("its header requires an unknown extension (crit)");
    }
    match header.get("typ") {
        None => Ok(()),
        Some(Value::String(kind)) if TYPES.iter().any(|known| known.eq_ignore_ascii_case(kind)) => Ok(()),
        Some(_) => Err("its type (typ) is neither JWT nor at+jwt"),
    }
}

impl Key {
    fn of(listed: &Value) -> Option<Self> {
        let jwk: Jwk = serde_json::from_value(listed.clone()).ok()?;
        if jwk.common.public_key_use.as_ref().is_some_and(|purpose| *purpose != PublicKeyUse::Signature)
            || jwk.common.key_operations.as_ref().is_some_and(|all| !all.contains(&KeyOperations::Verify))
        {
            return None;
        }
        let possible: &[Algorithm] = match &jwk.algorithm {
            AlgorithmParameters::RSA(_) => RSA,
            AlgorithmParameters::EllipticCurve(key) if key.curve == EllipticCurve::P256 => &[Algorithm::ES256],
            AlgorithmParameters::EllipticCurve(key) if key.curve == EllipticCurve::P384 => &[Algorithm::ES384],
            AlgorithmParameters::OctetKeyPair(key) if key.curve == EllipticCurve::Ed25519 => &[Algorithm::EdDSA],
            _ => return None,
        };
        let algorithms = match listed["alg"].as_str() {
            Some(name) => vec![name.parse::<Algorithm>().ok().filter(|own| possible.contains(own))?],
            None => possible.to_vec(),
        };
        let members = ["kid", "alg", "n", "e", "x", "y"].map(|name| &listed[name]);
        let TokenHash(fingerprint) = TokenHash::of(json!(members).to_string().as_bytes());
        Some(Self { key: DecodingKey::from_jwk(&jwk).ok()?, id: jwk.common.key_id, algorithms, fingerprint })
    }

    fn fits(&self, algorithm: Algorithm, id: Option<&str>) -> bool {
        self.algorithms.contains(&algorithm) && (id.is_none() || self.id.is_none() || self.id.as_deref() == id)
    }
}
