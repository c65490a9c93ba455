//! TLS and SASL, through a proxy in front of the mock broker.

use std::{
    fs,
    sync::{Arc, atomic::Ordering},
};

use futures::future::join_all;
use rustls::{
    RootCertStore, ServerConfig,
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::WebPkiClientVerifier,
};
use skald_certificates::Authority;
use tokio_rustls::TlsAcceptor;

use super::{
    Kafka, Member, Store,
    front::{Front, PASSWORD, USER},
    until,
};

/// TLS with a certificate for `name`.
fn acceptor(authority: &Authority, name: &str, requires_certificate: bool) -> Option<TlsAcceptor> {
    let (issued, provider) = (authority.issue(&[name]).unwrap(), Arc::new(default_provider()));
    let parse = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(parse(&authority.pem)).unwrap();
    let verifier = match requires_certificate {
        true => WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone()).build().unwrap(),
        false => WebPkiClientVerifier::no_client_auth(),
    };
    let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let key = PrivateKeyDer::from_pem_slice(issued.key.as_bytes()).unwrap();
    let config = config.with_client_cert_verifier(verifier).with_single_cert(vec![parse(&issued.cert)], key);
    Some(Arc::new(config.unwrap()).into())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_valid_certificates_and_passwords_connect() {
    let kafka = Kafka::with_topics(&[("logs", 1)]);
    kafka.produce("logs", 0, "l", 3, "none");
    let (authority, folder) = (Authority::new("kafka").unwrap(), tempfile::tempdir().unwrap());
    fs::write(folder.path().join("ca"), &authority.pem).unwrap();
    let (cert, key) = authority.issue(&["client"]).unwrap().write(folder.path()).unwrap();
    let (tls, mutual) = (acceptor(&authority, "127.0.0.1", false), acceptor(&authority, "127.0.0.1", true));
    let misnamed = acceptor(&authority, "other", false);

    let ca = format!("ca_file: {:?}", folder.path().join("ca"));
    let ssl = |settings: &str| format!("type: ssl, tls_config: {{{settings}}}");
    let sasl = |mechanism: &str, password: &str, use_tls: bool| {
        let login = format!("mechanism: {mechanism}, user: {USER}, password: {password}, use_tls: {use_tls}");
        format!("type: sasl, sasl_config: {{{login}}}, tls_config: {{{}}}", if use_tls { &ca } else { "" })
    };
    let (plain, sha256, sha512) = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512");
    // The broker's TLS and mechanism, the client's settings, and the kind of error that is logged.
    let cases = [
        (&tls, None, ssl(&ca), None),
        (&mutual, None, ssl(&format!("{ca}, cert_file: {cert:?}, key_file: {key:?}")), None),
        (&misnamed, None, ssl("insecure_skip_verify: true"), None),
        (&None, Some(plain), sasl(plain, PASSWORD, false), None),
        (&tls, Some(plain), sasl(plain, PASSWORD, true), None),
        (&tls, Some(sha256), sasl(sha256, PASSWORD, true), None),
        (&tls, Some(sha512), sasl(sha512, PASSWORD, true), None),
        (&tls, None, ssl(""), Some("SSL")),
        (&misnamed, None, ssl(&ca), Some("SSL")),
        (&mutual, None, ssl(&ca), Some("AllBrokersDown")),
        (&tls, Some(plain), sasl(plain, "wrong", true), Some("Authentication")),
        (&tls, Some(sha512), sasl(sha512, "wrong", true), Some("Authentication")),
    ];
    let broker = &kafka.0.bootstrap_servers();
    join_all(cases.into_iter().enumerate().map(async |(group, (tls, mechanism, settings, error))| {
        let (front, store) = (Front::start(broker, tls.clone(), mechanism).await, Arc::<Store>::default());
        let yaml = format!("topics: [{{name: logs, tenant: t}}], group_id: g{group}, authentication: {{{settings}}}");
        let member = Member::start(&front.address.to_string(), &yaml, &store);
        match error {
            None => until(&settings, || store.count("t") == 3).await,
            Some(kind) => {
                until(&settings, || member.has_logged(kind) && front.rejected.load(Ordering::Relaxed) > 1).await;
                assert!(member.consumer.health().is_err() && store.count("t") == 0, "{settings}");
            }
        }
        member.consumer.shutdown().await;
    }))
    .await;
}

#[test]
fn invalid_settings_are_named_without_their_values() {
    for (yaml, expect) in [
        ("topics: []", "kafka.topics must be set"),
        (
            "topics: [a], properties: [sasl.pasword=hunter2]",
            r#"kafka.properties: No such configuration property: "sasl.pas"#,
        ),
        ("topics: [a], authentication: {type: ssl, tls_config: {ca_file: /none}}", "tls_config.ca_file: /none: "),
    ] {
        let error = crate::verify(&yaml_serde::from_str(&format!("{{{yaml}}}")).unwrap()).unwrap_err().to_string();
        assert!(error.contains(expect) && !error.contains("hunter2"), "{yaml}: {error}");
    }
}
