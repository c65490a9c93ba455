//! Tests against servers with a self-signed certificate, which may require the same certificate from clients.

use std::{
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    process::Command,
    sync::Arc,
};

use rustls::{
    NamedGroup, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::{Acceptor, WebPkiClientVerifier},
};

use crate::support::{command, finish};

/// Creates a self-signed certificate for 127.0.0.1, and its key.
fn make_certificate(certificate: &str, key: &str, constraints: &str) {
    let made = Command::new("openssl")
        .args(["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2"])
        .args(["-config", "/dev/null", "-subj", "/CN=skaldctl", "-addext", "subjectAltName=IP:127.0.0.1"])
        .args(["-addext", &format!("basicConstraints=critical,{constraints}"), "-keyout", key, "-out", certificate])
        .output()
        .expect("openssl cannot be started; `cargo xtask test` installs it");
    assert!(made.status.success(), "no certificate: {}", String::from_utf8_lossy(&made.stderr));
}

/// Starts a server that responds with a list of one label, and returns its address.
fn serve(certificate: &str, key: &str, checks_clients: bool) -> String {
    let own = CertificateDer::from_pem_file(certificate).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(own.clone()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let verifier = match checks_clients {
        true => WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone()).build().unwrap(),
        false => WebPkiClientVerifier::no_client_auth(),
    };
    let config = ServerConfig::builder_with_provider(provider);
    let config = config.with_safe_default_protocol_versions().unwrap().with_client_cert_verifier(verifier);
    let config = Arc::new(config.with_single_cert(vec![own], PrivateKeyDer::from_pem_file(key).unwrap()).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = format!("https://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for socket in listener.incoming() {
            let tls = ServerConnection::new(config.clone()).unwrap();
            let mut stream = BufReader::new(StreamOwned::new(tls, socket.unwrap()));
            // A read fails if the client rejected the certificate or presented none.
            if (&mut stream).lines().map_while(Result::ok).any(|line| line.is_empty()) {
                let response = "HTTP/1.1 200 OK\r\ncontent-length: 14\r\nconnection: close\r\n\r\n{\"data\":[\"a\"]}";
                stream.get_mut().write_all(response.as_bytes()).unwrap();
            }
        }
    });
    addr
}

#[tokio::test]
async fn private_authorities_are_trusted_when_named() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name).display().to_string();
    let (certificate, key) = (&*path("certificate.pem"), &*path("key.pem"));
    make_certificate(certificate, key, "CA:FALSE");
    let addr = serve(certificate, key, true);
    let own = ["--cert", certificate, "--key", key];
    // Environment, options, whether the request succeeds.
    let cases: &[(&[(&str, &str)], &[&str], bool)] = &[
        (&[], &[&own[..], &["--ca-cert", certificate]].concat(), true),
        (&[], &[&own[..], &["--tls-skip-verify"]].concat(), true),
        (&[("LOKI_TLS_SKIP_VERIFY", "true")], &own, true),
        (
            &[
                ("LOKI_CA_CERT_PATH", certificate),
                ("LOKI_CLIENT_CERT_PATH", certificate),
                ("LOKI_CLIENT_KEY_PATH", key),
            ],
            &[],
            true,
        ),
        (&[("LOKI_TLS_SKIP_VERIFY", "false")], &own, false),
        (&[], &["--ca-cert", certificate], false),
        (&[], &["--ca-cert", key], false),
        (&[], &["--cert", certificate, "--tls-skip-verify"], false),
    ];
    for (env, options, succeeds) in cases {
        let mut command = command(&["labels", "--addr", &addr]);
        command.args(*options).envs(env.iter().copied());
        let run = finish(command, b"").await;
        let expect = if *succeeds { (Some(0), "a\n") } else { (Some(1), "") };
        assert_eq!((run.code, &*run.stdout), expect, "{env:?} {options:?}: {}", run.stderr);
    }
}

#[tokio::test]
async fn the_usual_self_signed_certificate_is_trusted_when_named_and_else_refused_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name).display().to_string();
    let (certificate, key) = (&*path("certificate.pem"), &*path("key.pem"));
    make_certificate(certificate, key, "CA:TRUE");
    let addr = serve(certificate, key, false);

    let by_option = command(&["labels", "--addr", &addr, "--ca-cert", certificate]);
    let mut by_variable = command(&["labels", "--addr", &addr]);
    by_variable.env("SSL_CERT_FILE", certificate);
    for named in [by_option, by_variable] {
        let run = finish(named, b"").await;
        assert_eq!((run.code, &*run.stdout), (Some(0), "a\n"), "{}", run.stderr);
    }

    let run = finish(command(&["push", "--addr", &addr, "--labels", "app=a"]), b"line\n").await;
    assert_eq!(run.code, Some(1), "{}", run.stderr);
    assert!(run.stderr.contains("name the certificate itself in --ca-cert"), "{}", run.stderr);
    assert!(!run.stderr.contains("trying again"), "{}", run.stderr);
}

#[tokio::test]
async fn one_variable_turns_off_the_post_quantum_key_exchange() {
    /// The payload of a packet on any IPv6 path.
    const PACKET_BYTES: usize = 1220;
    let labels = |addr: &str, value: &str| {
        let mut labels = command(&["labels", "--addr", addr, "--tls-skip-verify"]);
        labels.env("SKALD_TLS_POST_QUANTUM", value);
        finish(labels, b"")
    };
    for (value, is_offered) in [("", true), ("true", true), ("false", false)] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = format!("https://{}", listener.local_addr().unwrap());
        let hello = std::thread::spawn(move || {
            let (mut socket, mut acceptor, mut bytes) = (listener.accept().unwrap().0, Acceptor::default(), 0);
            loop {
                let read = acceptor.read_tls(&mut socket).unwrap();
                assert!(read > 0, "the client has left");
                bytes += read;
                if let Some(accepted) = acceptor.accept().map_err(|(error, _)| error).unwrap() {
                    return (accepted.client_hello().named_groups().unwrap().to_vec(), bytes);
                }
            }
        });
        labels(&addr, value).await;
        let (groups, bytes) = hello.join().unwrap();
        assert_eq!(groups.contains(&NamedGroup::X25519MLKEM768), is_offered, "{value}: {groups:?}");
        assert!(groups.contains(&NamedGroup::X25519) && (bytes > PACKET_BYTES) == is_offered, "{value}: {bytes}");
    }
    let run = labels("https://127.0.0.1:1", "off").await;
    assert!(run.code == Some(2) && run.stderr.contains("set it to true or false"), "{}", run.stderr);
}
