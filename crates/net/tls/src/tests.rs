//! Tests of in-memory handshakes and of reloading.

use std::{fs, sync::Arc, time::Duration};

use prometheus_client::{encoding::text, registry::Registry};
use rustls::{pki_types::UnixTime, sign::CertifiedKey};
use skald_certificates::{Authority, DAYS, Issued, self_signed};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio_rustls::{TlsConnector, client, server};

use crate::*;

const TIMEOUT: Duration = Duration::from_secs(60);

async fn identity(issued: &Issued) -> Live<Identity> {
    let text = |text: &str| Source::Text("inline".to_owned(), text.to_owned());
    Reloader::default().identity(text(&issued.cert), text(&issued.key)).await.unwrap()
}

async fn trusting(bundle: &str) -> Option<Live<Authorities>> {
    Some(Reloader::default().authorities(Source::Text("inline".to_owned(), bundle.to_owned())).await.unwrap())
}

fn port(identity: Live<Identity>, clients: Option<ClientAuth>) -> ServerTls {
    ServerTls { identity, clients, min_version: MinVersion::Tls12 }
}

fn caller(identity: Option<Live<Identity>>, authorities: Option<Live<Authorities>>) -> ClientTls {
    let server_name = Some("skald".try_into().unwrap());
    ClientTls { identity, authorities, server_name, ..ClientTls::new("ca_file", MinVersion::Tls12) }
}

type Ends = (client::TlsStream<DuplexStream>, server::TlsStream<DuplexStream>);

/// Connects in memory as if dialling 127.0.0.9. Returns both ends, or the errors of both sides.
async fn connect(client: &ClientTls, server: &ServerTls) -> Result<Ends, String> {
    let (near, far) = tokio::io::duplex(1 << 16);
    let dialled = TlsConnector::from(Arc::new(client.config(&["h2"]))).connect("127.0.0.9".try_into().unwrap(), near);
    match tokio::join!(dialled, server.acceptor(&["h2"]).accept(far)) {
        (Ok(near), Ok(far)) => Ok((near, far)),
        (near, far) => Err(format!("{:?} {:?}", near.err(), far.err())),
    }
}

fn assert_outcome(outcome: Result<Ends, String>, expect_error: &str, case: usize) {
    let error = outcome.err().unwrap_or_default();
    assert!(error.contains(expect_error) && error.is_empty() == expect_error.is_empty(), "case {case}: {error}");
}

#[tokio::test]
async fn clients_verify_issuer_and_name() {
    let (ours, other) = (Authority::new("ours").unwrap(), Authority::new("other").unwrap());
    let server = port(identity(&ours.issue(&["skald"]).unwrap()).await, None);
    let good = caller(None, trusting(&ours.pem).await);
    let stranger = caller(None, trusting(&other.pem).await);
    let another = identity(&ours.issue(&["skald"]).unwrap()).await;
    let cases = [
        (good.clone(), ""),
        (caller(None, trusting(&format!("{}{}", other.pem, ours.pem)).await), ""),
        (stranger.clone(), "UnknownIssuer"),
        (caller(None, None), "UnknownIssuer"),
        (ClientTls { server_name: None, ..good.clone() }, "NotValidForName"),
        (ClientTls { server_name: Some("else".try_into().unwrap()), ..good }, "NotValidForName"),
        (ClientTls { own: Some(server.identity.clone()), ..stranger.clone() }, ""),
        (ClientTls { own: Some(another), ..stranger }, "UnknownIssuer"),
    ];
    for (case, (client, expect_error)) in cases.into_iter().enumerate() {
        assert_outcome(connect(&client, &server).await, expect_error, case);
    }
}

#[tokio::test]
async fn servers_verify_clients_as_configured() {
    let (ours, other) = (Authority::new("ours").unwrap(), Authority::new("other").unwrap());
    let own = identity(&ours.issue_for(&["skald"], "serverAuth").unwrap()).await;
    let friend = identity(&ours.issue(&["friend"]).unwrap()).await;
    let stranger = identity(&other.issue(&["friend"]).unwrap()).await;
    let misused = identity(&ours.issue_for(&["friend"], "serverAuth").unwrap()).await;
    let trusted = trusting(&ours.pem).await;
    // (certificate required, certificate verified, client certificate, expected error)
    let cases = [
        (true, true, Some(&friend), ""),
        (true, true, Some(&own), ""),
        (true, true, None, "NoCertificatesPresented"),
        (true, true, Some(&stranger), "UnknownIssuer"),
        (true, true, Some(&misused), "InvalidPurpose"),
        (false, true, None, ""),
        (false, true, Some(&stranger), "UnknownIssuer"),
        (true, false, Some(&stranger), ""),
        (true, false, None, "NoCertificatesPresented"),
    ];
    for (case, (required, verified, certificate, expect_error)) in cases.into_iter().enumerate() {
        let clients = ClientAuth { required, authorities: trusted.clone().filter(|_| verified) };
        let (client, server) = (caller(certificate.cloned(), trusted.clone()), port(own.clone(), Some(clients)));
        assert_outcome(connect(&client, &server).await, expect_error, case);
        // The port's own certificate is not valid for clients, so other ports would reject it.
        let is_own = certificate.is_some_and(|certificate| certificate.same_channel(&own));
        assert_eq!(client.problems(&server).is_empty(), expect_error.is_empty() && !is_own, "case {case}");
    }
}

#[tokio::test]
async fn expired_certificates_are_rejected() {
    let authority = Authority::new("ours").unwrap();
    let trusted = trusting(&authority.pem).await;
    let (valid, expired) = (authority.issue(&["skald"]).unwrap(), authority.issue_expired(&["skald"]).unwrap());
    // A port always accepts its own certificate, so clients get a different one.
    let valid_client = authority.issue(&["client"]).unwrap();
    // (server certificate, client certificate, expected error, expected startup warning)
    let cases = [
        (&valid, &valid_client, "", ""),
        (&expired, &valid_client, "InvalidCertificate(Expired", "callers refuse the port's certificate"),
        (&valid, &expired, "InvalidCertificate(Expired", "the port refuses callers' certificates"),
    ];
    for (case, (server_cert, client_cert, expect_error, warning)) in cases.into_iter().enumerate() {
        let clients = ClientAuth { required: true, authorities: trusted.clone() };
        let server = port(identity(server_cert).await, Some(clients));
        let client = caller(Some(identity(client_cert).await), trusted.clone());
        assert_outcome(connect(&client, &server).await, expect_error, case);
        let problems = client.problems(&server).concat();
        assert!(problems.starts_with(warning) && problems.is_empty() == warning.is_empty(), "case {case}: {problems}");
    }
}

#[tokio::test]
async fn a_certificate_that_is_itself_trusted_is_accepted() {
    let (usual, twin) = (self_signed(&["skald"]).unwrap(), self_signed(&["skald"]).unwrap());
    let misnamed = self_signed(&["else"]).unwrap();
    let authority = Authority::new("ours").unwrap();
    let (leaf, expired) = (authority.issue(&["skald"]).unwrap(), authority.issue_expired(&["skald"]).unwrap());
    let misused = authority.issue_for(&["skald"], "codeSigning").unwrap();
    let both = format!("{}{}", twin.cert, usual.cert);
    // (presented certificate, trusted bundle, expected error for a server, and for a client)
    let cases = [
        (&usual, &usual.cert, "", ""),
        (&usual, &both, "", ""),
        (&leaf, &leaf.cert, "", ""),
        (&usual, &twin.cert, "CaUsedAsEndEntity", "CaUsedAsEndEntity"),
        (&usual, &authority.pem, "CaUsedAsEndEntity", "CaUsedAsEndEntity"),
        (&misnamed, &misnamed.cert, "NotValidForName", ""),
        (&expired, &expired.cert, "Expired", "Expired"),
        (&misused, &misused.cert, "InvalidPurpose", "InvalidPurpose"),
    ];
    let other = identity(&authority.issue(&["skald"]).unwrap()).await;
    for (case, (presented, bundle, of_server, of_client)) in cases.into_iter().enumerate() {
        let (presented, trusted) = (identity(presented).await, trusting(bundle).await);
        let server = port(presented.clone(), None);
        assert_outcome(connect(&caller(None, trusted.clone()), &server).await, of_server, case);

        let server = port(other.clone(), Some(ClientAuth { required: true, authorities: trusted }));
        let client = caller(Some(presented), trusting(&authority.pem).await);
        assert_outcome(connect(&client, &server).await, of_client, case);
    }
}

#[tokio::test]
async fn a_trusted_certificate_needs_its_key_and_its_period() {
    let usual = self_signed(&["skald"]).unwrap();
    let client = caller(None, trusting(&usual.cert).await);
    let chain = identity(&usual).await.borrow().key.cert.clone();
    let wrong_key = Arc::clone(&identity(&self_signed(&["skald"]).unwrap()).await.borrow().key.key);
    let keyless = Identity { key: Arc::new(CertifiedKey::new(chain.clone(), wrong_key)), expiry: None };
    let server = port(tokio::sync::watch::channel(keyless).1, None);
    assert_outcome(connect(&client, &server).await, "BadSignature", 0);

    let now = UnixTime::now().as_secs();
    let check = |seconds: u64| {
        let time = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        let outcome = client.verifier().verify_server_cert(&chain[0], &[], &"skald".try_into().unwrap(), &[], time);
        outcome.err().map(|error| error.to_string()).unwrap_or_default()
    };
    assert_eq!(check(now), "");
    assert!(check(now - 3600).contains("it is not valid before 2"));
    assert!(check(now + u64::from(DAYS + 1) * 86_400).contains("it expired at 2"));
}

#[tokio::test]
async fn a_refusal_names_cause_and_setting() {
    let authority = Authority::new("ours").unwrap();
    let trusted =
        ClientFiles { ca: Some(Source::Text("ca".into(), authority.pem.clone())), ..ClientFiles::trusting("ca", "") };
    let stranger = Authority::new("other").unwrap().issue(&["127.0.0.9"]).unwrap();
    for (issued, expect) in [
        (stranger, "no trusted CA has signed it (UnknownIssuer); name its CA or the certificate itself in ca"),
        (self_signed(&["127.0.0.9"]).unwrap(), "and not trusted; name the certificate itself in ca"),
        (authority.issue_expired(&["127.0.0.9"]).unwrap(), "it expired at 2020-01-02T00:00:00Z; renew it (see ca)"),
        (authority.issue(&["else"]).unwrap(), "not valid for name \"127.0.0.9\""),
    ] {
        let server = port(identity(&issued).await, None);
        let (near, far) = tokio::io::duplex(1 << 16);
        let connector = TlsConnector::from(Arc::new(trusted.load().unwrap().config(&[])));
        let dialled = connector.connect("127.0.0.9".try_into().unwrap(), near);
        let (dialled, _) = tokio::join!(dialled, server.acceptor(&[]).accept(far));
        let error = std::io::Error::other(dialled.unwrap_err());
        let text = Refusal::find(&error).unwrap().to_string();
        assert!(text.starts_with("the server's certificate is refused: ") && text.contains(expect), "{text}");

        let careless = ClientFiles { skips_verification: true, ..trusted.clone() };
        connect(&careless.load().unwrap(), &server).await.unwrap();
    }
    assert!(Refusal::find(&std::io::Error::other("reset")).is_none());
}

#[tokio::test]
async fn bad_sources_are_named() {
    let authority = Authority::new("ours").unwrap();
    let (a, b) = (authority.issue(&["a"]).unwrap(), authority.issue(&["b"]).unwrap());
    let text = |setting: &str, text: &str| Source::Text(setting.to_owned(), text.to_owned());
    for (cert, key, expect) in [
        (text("c", &a.cert), text("k", &b.key), "c and k: the key does not belong to the certificate"),
        (text("c", &a.key), text("k", &a.key), "c and k: no certificate in PEM form is found"),
        (text("c", &a.cert[..200]), text("k", &a.key), "c and k: a certificate is cut off or damaged"),
        (text("c", &a.cert), text("k", &a.key[..90]), "c and k: no unencrypted private key in PEM form is found"),
        (text("c", &a.cert), Source::File("k".to_owned(), "/nowhere".into()), "k (/nowhere): No such file"),
    ] {
        let error = Reloader::default().identity(cert, key).await.unwrap_err().to_string();
        assert!(error.starts_with(expect), "{error}");
    }
}

#[tokio::test]
async fn files_are_reloaded_and_a_bad_pair_is_ignored() {
    let (old, new) = (Authority::new("old").unwrap(), Authority::new("new").unwrap());
    let folder = tempfile::tempdir().unwrap();
    let (cert, key) = old.issue(&["skald"]).unwrap().write(folder.path()).unwrap();
    let bundle = folder.path().join("ca.crt");
    fs::write(&bundle, &old.pem).unwrap();
    let (reloader, mut registry) = (Reloader::default(), Registry::default());
    reloader.register(&mut registry);
    let metric = |name: &str| -> i64 {
        let mut all = String::new();
        text::encode(&mut all, &registry).unwrap();
        let start = format!("skald_tls_{name}{{setting=\"cert\"}} ");
        all.lines().find_map(|line| line.strip_prefix(&start)).unwrap().parse().unwrap()
    };
    let file = |setting: &str, path: &std::path::Path| Source::File(setting.to_owned(), path.to_owned());
    let mut certificate = reloader.identity(file("cert", &cert), file("key", &key)).await.unwrap();
    let mut trusted = reloader.authorities(file("ca", &bundle)).await.unwrap();
    let (client, server) = (caller(None, Some(trusted.clone())), port(certificate.clone(), None));
    let (mut near, mut far) = connect(&client, &server).await.unwrap();
    let left = metric("certificate_expiry_timestamp_seconds") - jiff::Timestamp::now().as_second();
    assert!((left - i64::from(DAYS) * 86_400).abs() < 600, "{left}");

    let next = new.issue(&["skald"]).unwrap();
    fs::write(&cert, &next.cert).unwrap();
    let noticed = async {
        while metric("reload_failures_total") == 0 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, noticed).await.unwrap();
    assert_eq!(metric("last_reload_successful"), 0);
    connect(&client, &server).await.unwrap();

    fs::write(&key, &next.key).unwrap();
    tokio::time::timeout(TIMEOUT, certificate.changed()).await.unwrap().unwrap();
    assert_eq!((metric("last_reload_successful"), metric("reload_failures_total")), (1, 1));
    assert_outcome(connect(&client, &server).await, "UnknownIssuer", 0);
    fs::write(&bundle, &new.pem).unwrap();
    tokio::time::timeout(TIMEOUT, trusted.changed()).await.unwrap().unwrap();
    connect(&client, &server).await.unwrap();

    // The first connection still works after its certificate and CA were replaced.
    near.write_u8(7).await.unwrap();
    near.flush().await.unwrap();
    assert_eq!(far.read_u8().await.unwrap(), 7);
}
