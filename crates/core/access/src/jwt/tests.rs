use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{EncodingKey, Header};
use ring::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair},
};
use serde_json::json;

use super::*;

const NOW: f64 = 1_700_000_000.0;

/// A new key of P-256, and its public half.
fn key(id: &str) -> (EncodingKey, Value) {
    let (kind, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
    let private = EcdsaKeyPair::generate_pkcs8(kind, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(kind, private.as_ref(), &random).unwrap();
    let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
    let [x, y] = [x, y].map(|half| URL_SAFE_NO_PAD.encode(half));
    (EncodingKey::from_ec_der(private.as_ref()), json!({"kty": "EC", "crv": "P-256", "kid": id, "x": x, "y": y}))
}

fn claims(changes: &Value) -> Value {
    let mut claims = json!({
        "iss": "https://id", "aud": "skald", "exp": NOW + 60.0, "sub": "alice", "https://x.example/tenants": ["a"],
        "realm": {"roles": ["other", "skald:query", "push"]},
    });
    let all = claims.as_object_mut().unwrap();
    all.extend(changes.as_object().unwrap().clone());
    all.retain(|_, value| !value.is_null());
    claims
}

fn sign(algorithm: Algorithm, id: &str, key: &EncodingKey, claims: &Value) -> String {
    jsonwebtoken::encode(&Header { kid: Some(id.to_owned()), ..Header::new(algorithm) }, claims, key).unwrap()
}

fn verify(public: &Value, token: &str) -> Result<Verified, JwtError> {
    let provider = Provider {
        issuer: "https://id".into(),
        audience: "skald".into(),
        name_claim: "sub".into(),
        tenants_claim: "https://x.example/tenants".into(),
        rights_claim: "realm.roles".into(),
        selectors_claim: "selectors".into(),
    };
    provider.verify(&Keys::parse(&json!({"keys": [{"kty": "new"}, public]}).to_string()).unwrap(), token, NOW)
}

#[test]
fn claims_make_a_user_or_a_refusal() {
    let (private, public) = key("1");
    for (changes, expect) in [
        (json!({}), "alice [\"a\"] [Push, Query] 0"),
        (json!({"aud": ["x", "skald"], "nbf": NOW + 10.0, "exp": NOW - 10.0}), "alice"),
        (json!({"realm": {"roles": "openid rules"}, "selectors": {"a": "{b=\"c\"}"}}), "alice [\"a\"] [Rules] 1"),
        (json!({"realm": null, "https://x.example/tenants": null}), "alice [] [] 0"),
        (json!({"exp": NOW - 30.0}), "the token has expired"),
        (json!({"exp": null}), "no time of expiry"),
        (json!({"exp": "never"}), "no time of expiry"),
        (json!({"nbf": NOW + 31.0}), "not valid yet"),
        (json!({"nbf": "9999999999"}), "not valid yet"),
        (json!({"iss": "https://other"}), "auth.jwt.issuer"),
        (json!({"iss": null}), "auth.jwt.issuer"),
        (json!({"aud": "other skald"}), "auth.jwt.audience"),
        (json!({"aud": null}), "auth.jwt.audience"),
        (json!({"sub": null}), "auth.jwt.name_claim"),
        (json!({"selectors": "{b=\"c\"}"}), "must be an object"),
        (json!({"selectors": {"a": "b"}}), "the selector for \"a\""),
        (json!({"https://x.example/tenants": [1]}), "must be a list of texts"),
    ] {
        let got = match verify(&public, &sign(Algorithm::ES256, "1", &private, &claims(&changes))) {
            Ok(Verified { user, .. }) => {
                let (tenants, rights): (Vec<_>, Vec<_>) = (user.tenants().collect(), user.rights().collect());
                format!("{} {tenants:?} {rights:?} {}", user.name(), user.selectors().count())
            }
            Err(error) => error.to_string(),
        };
        assert!(got.contains(expect), "{changes}: {got}");
    }
}

#[test]
fn only_the_providers_signature_counts() {
    let ((private, public), (other, _)) = (key("1"), key("1"));
    let claims = claims(&json!({}));
    let unsigned = [json!({"alg": "none"}), claims.clone()].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    let public_as_secret = EncodingKey::from_secret(public.to_string().as_bytes());
    for (token, expect) in [
        (sign(Algorithm::ES256, "1", &other, &claims), JwtError::Signature),
        (sign(Algorithm::ES256, "2", &private, &claims), JwtError::UnknownKey),
        (sign(Algorithm::HS256, "1", &public_as_secret, &claims), JwtError::UnknownKey),
        (format!("{}.", unsigned.join(".")), JwtError::Malformed),
        ("a.b.c".to_owned(), JwtError::Malformed),
    ] {
        assert_eq!(verify(&public, &token).unwrap_err(), expect, "{token}");
    }
}

#[test]
fn a_set_needs_a_public_key_for_signatures() {
    let (_, mut public) = key("1");
    let many = json!({"keys": vec![public.clone(); KEYS_MAX + 1]});
    public["use"] = "enc".into();
    for (set, expect) in [
        (json!({"issuer": "x"}), "no JSON Web Key Set"),
        (json!({"keys": [public, {"kty": "oct", "k": "c2VjcmV0"}]}), "no public key"),
        (many, "at most 32"),
    ] {
        assert!(Keys::parse(&set.to_string()).err().unwrap().contains(expect), "{set}");
    }
}
