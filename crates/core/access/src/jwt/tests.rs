use aws_lc_rs::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair},
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde_json::json;

use super::*;
use crate::{User, Users};

const NOW: f64 = 1_700_000_000.0;

/// A new key of P-256, and its public half.
fn key(id: &str) -> (EncodingKey, Value) {
    let (kind, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
    let private = EcdsaKeyPair::generate_pkcs8(kind, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(kind, private.as_ref()).unwrap();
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

fn provider() -> Provider {
    Provider {
        issuer: "https://id".into(),
        audiences: vec!["https://logs/mcp".into(), "skald".into()],
        client_id_as_audience: false,
        authorized_parties: Vec::new(),
        name_claim: "sub".into(),
        groups_claim: "groups".into(),
        tenants_claim: "https://x.example/tenants".into(),
        rights_claim: "realm.roles".into(),
        require_rights_prefix: false,
        selectors_claim: "selectors".into(),
    }
}

fn set_of(public: &Value) -> Keys {
    Keys::parse(&json!({"keys": [{"kty": "new"}, public]}).to_string()).unwrap()
}

fn verify(public: &Value, token: &str) -> Result<User, JwtError> {
    let verified = provider().verify(&set_of(public), token, NOW)?;
    Users::default().with_identity(&verified.identity).map_err(JwtError::Claims)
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
        (json!({"exp": null}), "no expiry time"),
        (json!({"exp": "never"}), "no expiry time"),
        (json!({"nbf": NOW + 31.0}), "not valid yet"),
        (json!({"nbf": "9999999999"}), "not valid yet"),
        (json!({"iss": "https://other"}), "auth.jwt.issuer"),
        (json!({"iss": null}), "auth.jwt.issuer"),
        (json!({"aud": "other skald"}), "auth.jwt.audience"),
        (json!({"aud": null}), "auth.jwt.audience"),
        (json!({"sub": null}), "auth.jwt.name_claim"),
        (json!({"selectors": "{b=\"c\"}"}), "must be an object"),
        (json!({"selectors": r#"{"a": "{b=`c`}"}"#}), "[Push, Query] 1"),
        (json!({"selectors": r#"{"a": "{b=`c`}", "a": "{b=`d`}"}"#}), "must be an object"),
        (json!({"selectors": {}}), "not empty"),
        (json!({"selectors": ""}), "not empty"),
        (json!({"selectors": {"x": "{b=`c`}"}}), "not among the user's tenants"),
        (json!({"_claim_names": {"selectors": "src1"}}), "has left out"),
        (json!({"realm": [{"roles": []}]}), "not an object"),
        (json!({"realm.roles": []}), "appears twice"),
        (json!({"groups": [{"id": 1}]}), "alice"),
        (json!({"typ": "Refresh"}), "neither an access token"),
        (json!({"events": {"logout": {}}}), "neither an access token"),
        (json!({"https://x.example/tenants": ["/x/y", "a", "Domain Users", "b:c"]}), "alice [\"a\"] "),
        (json!({"selectors": {"a": "b"}}), "the selector for \"a\""),
        (json!({"https://x.example/tenants": [1]}), "must be a list of strings"),
    ] {
        let got = match verify(&public, &sign(Algorithm::ES256, "1", &private, &claims(&changes))) {
            Ok(user) => {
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
    let public_as_secret = EncodingKey::from_secret(public.to_string().as_bytes()).unwrap();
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
fn foreign_headers_and_repeated_keys_are_refused() {
    let (private, public) = key("1");
    let good = claims(&json!({})).to_string();
    for (in_header, in_payload, is_valid) in [
        ("", "", true),
        (r#""typ": "application/AT+JWT","#, r#""selectors": {"a": "{b=`c`}"},"#, true),
        (r#""typ": "logout+jwt","#, "", false),
        (r#""crit": ["x"], "x": 1,"#, "", false),
        ("", r#""sub": "bob","#, false),
        ("", r#""selectors": null,"#, false),
        ("", r#""selectors": {"a": "{b=`c`}", "\u0061": "{b=`d`}"},"#, false),
    ] {
        let parts = [format!(r#"{{{in_header} "alg": "ES256"}}"#), format!("{{{in_payload}{}", &good[1..])];
        let message = parts.map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
        let signature = jsonwebtoken::crypto::sign(message.as_bytes(), &private, Algorithm::ES256).unwrap();
        assert_eq!(verify(&public, &format!("{message}.{signature}")).is_ok(), is_valid, "{in_header}{in_payload}");
    }
}

#[test]
fn a_key_is_tried_only_for_its_own_algorithm() {
    let public = json!({"kty": "RSA", "alg": "RS256", "n": "AQAB", "e": "AQAB"});
    for (algorithm, expect) in [("RS256", JwtError::Signature), ("PS256", JwtError::UnknownKey)] {
        let token = format!("{}.e30.AQAB", URL_SAFE_NO_PAD.encode(json!({"alg": algorithm}).to_string()));
        assert_eq!(verify(&public, &token).unwrap_err(), expect);
    }
}

#[test]
fn a_verified_token_ends_with_its_time_or_its_key() {
    let (private, public) = key("1");
    let token = sign(Algorithm::ES256, "1", &private, &claims(&json!({})));
    let verified = provider().verify(&set_of(&public), &token, NOW).unwrap();
    assert_eq!(verified.recheck(&set_of(&public), NOW + 89.0), Ok(()));
    assert_eq!(verified.recheck(&set_of(&public), NOW + 90.0), Err(JwtError::Expired));
    for (member, value) in [("use", json!("enc")), ("key_ops", json!(["wrapKey"])), ("x", key("1").1["x"].clone())] {
        let mut changed = public.clone();
        changed[member] = value;
        assert_eq!(verified.recheck(&set_of(&changed), NOW), Err(JwtError::UnknownKey), "{member}");
    }
    assert!(Keys::parse(r#"{"keys": []}"#).unwrap().is_empty());
    assert!(Keys::parse(r#"{"issuer": "x"}"#).is_err());
}

const USERS: &str = "users:
- {group: /staff, tenants: [shop], rights: [query], selectors: {shop: '{env=`prod`}'}}
- {group: Test Team, tenants: [shop], rights: [query], selectors: {shop: '{env=`test`}'}}
- {group: admins, tenants: [shop], rights: [query]}
- {group: legal, tenants: [mail], rights: [delete]}
- {group: '*', rights: [push]}
- {subject: jo@example.com, tenants: [shop], rights: [query], selectors: {shop: '{app=`web`}'}}";

/// Returns the bound of a token with `changes` for `right` in the tenant `shop`, or the refusal.
fn access(provider: &Provider, changes: &Value, right: Right) -> Result<String, Box<dyn std::error::Error>> {
    let (private, public) = key("1");
    let verified = provider.verify(&set_of(&public), &sign(Algorithm::ES256, "1", &private, &claims(changes)), NOW)?;
    let user = Users::parse(USERS)?.with_identity(&verified.identity)?;
    Ok(user.authorize(right, vec![parse_tenant("shop")?])?[0].1.to_string())
}

#[test]
fn the_file_gives_roles_to_subjects_and_groups() {
    use Right::{Delete, Push, Query};
    let plain = provider();
    let keycloak = Provider {
        audiences: vec!["account".into()],
        authorized_parties: vec!["assistant".into(), "grafana".into()],
        ..provider()
    };
    let entra = Provider { tenants_claim: "roles".into(), rights_claim: "roles".into(), ..provider() };
    let prefixed = Provider { require_rights_prefix: true, ..entra.clone() };
    let google = Provider { name_claim: "email".into(), ..provider() };
    let kubernetes =
        Provider { tenants_claim: "kubernetes.io.namespace".into(), rights_claim: "x".into(), ..provider() };
    for (provider, changes, right, expect) in [
        (&plain, json!({}), Query, "no access"),
        (&plain, json!({"groups": "Test Team"}), Query, r#"{env="test"}"#),
        (&plain, json!({"groups": ["/staff", "admins"]}), Query, "{}"),
        (&plain, json!({"groups": ["/staff", "Test Team"]}), Query, "different selectors"),
        (&plain, json!({"groups": ["/staff", "legal"]}), Delete, "no access"),
        (&plain, json!({"groups": ["admins"], "sub": "jo@example.com"}), Query, r#"{app="web"}"#),
        (&plain, json!({"groups": ["admins"], "selectors": {"shop": "{a=`b`}"}}), Query, r#"{a="b"}"#),
        (&keycloak, json!({"aud": "account", "azp": "grafana", "groups": ["/staff"]}), Query, r#"{env="prod"}"#),
        (&keycloak, json!({"aud": "account", "azp": "wiki", "groups": ["/staff"]}), Query, "authorized_party"),
        (&entra, json!({"roles": ["query", "shop"]}), Query, "{}"),
        (&entra, json!({"roles": ["query", "shop"], "groups": ["/staff"]}), Query, r#"{env="prod"}"#),
        (&entra, json!({"roles": ["query", "shop"], "_claim_names": {"groups": "src1"}}), Query, "has left out"),
        (&entra, json!({"roles": ["delete", "shop"], "groups": ["/staff"]}), Delete, r#"{env="prod"}"#),
        (&prefixed, json!({"roles": ["query", "shop"]}), Query, "lacks the right"),
        (&prefixed, json!({"roles": ["skald:query", "shop"]}), Query, "{}"),
        (&google, json!({"email": "jo@example.com", "email_verified": true}), Query, r#"{app="web"}"#),
        (&google, json!({"email": "jo@example.com", "email_verified": false}), Query, "not verified"),
        (&kubernetes, json!({"kubernetes.io": {"namespace": "shop"}}), Push, "{}"),
        (&kubernetes, json!({"kubernetes.io": {"namespace": "mail"}}), Push, "no access"),
    ] {
        let got = access(provider, &changes, right).unwrap_or_else(|error| error.to_string());
        assert!(got.contains(expect), "{changes}: {got}");
    }
}

#[test]
fn the_client_stands_in_for_a_missing_audience_on_request() {
    let (private, public) = key("1");
    // The claims, and whether they pass without and with the setting.
    for (changes, expect) in [
        (json!({"aud": null, "client_id": "skald"}), [false, true]),
        (json!({"aud": null, "client_id": "other"}), [false, false]),
        (json!({"aud": null}), [false, false]),
        (json!({"aud": "other", "client_id": "skald"}), [false, false]),
        (json!({"client_id": "other"}), [true, true]),
        (json!({"aud": "https://logs/mcp"}), [true, true]),
    ] {
        let token = sign(Algorithm::ES256, "1", &private, &claims(&changes));
        let passes = [false, true].map(|client_id_as_audience| {
            Provider { client_id_as_audience, ..provider() }.verify(&set_of(&public), &token, NOW).is_ok()
        });
        assert_eq!(passes, expect, "{changes}");
    }
}
