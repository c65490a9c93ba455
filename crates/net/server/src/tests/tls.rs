//! Tests of TLS ports on loopback.

use std::time::Duration;

use reqwest::{Certificate, Client, ClientBuilder, Identity, Version, tls};
use skald_certificates::{Authority, Issued, handshake_error};
use skald_config::{ClientAuthType, ClusterTlsConfig, Config, Secret, TlsTransition};
use skald_runtime::blocking;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::Instant,
};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

use super::Fixture;
use crate::{GrpcPool, Metrics, Server, Tls};

fn https(issued: &Issued) -> impl FnOnce(&mut Config) {
    let Issued { cert, key } = issued.clone();
    move |config| {
        let tls = &mut config.server.http_tls_config;
        (tls.cert, tls.key) = (cert, Secret::new(key));
    }
}

async fn server(change: impl FnOnce(&mut Config)) -> Fixture {
    Fixture::mounted(change, axum::Router::new()).await
}

fn trusting(authority: &Authority) -> ClientBuilder {
    Client::builder().tls_certs_only([Certificate::from_pem(authority.pem.as_bytes()).unwrap()])
}

async fn ready(client: ClientBuilder, scheme: &str, server: &Server) -> Result<(u16, Version, String), String> {
    let url = format!("{scheme}://{}/ready", server.http_addr());
    let response = client.build().unwrap().get(url).send().await.map_err(|error| format!("{error:?}"))?;
    Ok((response.status().as_u16(), response.version(), response.text().await.unwrap()))
}

async fn health(pool: GrpcPool, server: &Server) -> Result<(), String> {
    let mut client = HealthClient::new(pool.get(&server.grpc_addr().to_string()).unwrap());
    client.check(HealthCheckRequest::default()).await.map(drop).map_err(|status| format!("{status:?}"))
}

/// The `cluster_tls` block of a member signed by `signer` that trusts `trusted`, and the folder with its files.
fn member(signer: &Authority, trusted: &Authority, name: &str) -> (tempfile::TempDir, ClusterTlsConfig) {
    let folder = tempfile::tempdir().unwrap();
    let (cert_file, key_file) = signer.issue(&["skald"]).unwrap().write(folder.path()).unwrap();
    let ca_file = folder.path().join("ca.crt");
    std::fs::write(&ca_file, &trusted.pem).unwrap();
    (folder, ClusterTlsConfig { enabled: true, cert_file, key_file, ca_file, server_name: name.to_owned() })
}

#[tokio::test]
async fn both_http_versions_are_served_and_clear_text_is_rejected() {
    let authority = Authority::new("ours").unwrap();
    let fixture = server(https(&authority.issue(&["127.0.0.1"]).unwrap())).await;
    for (client, version) in [
        (trusting(&authority), Version::HTTP_11),
        (trusting(&authority).tls_version_max(tls::Version::TLS_1_2), Version::HTTP_11),
        (trusting(&authority).http2_prior_knowledge(), Version::HTTP_2),
    ] {
        assert_eq!(ready(client, "https", &fixture.server).await, Ok((200, version, "ready\n".to_owned())));
    }
    let refusal = "this port speaks TLS: use https://\n".to_owned();
    assert_eq!(ready(Client::builder(), "http", &fixture.server).await, Ok((400, Version::HTTP_11, refusal)));
    let counted = r#"skald_tls_handshake_failures_total{port="http",reason="clear_text"} 1"#;
    assert!(fixture.metrics.encode().contains(counted));
}

#[tokio::test]
async fn client_certificates_and_the_minimum_version_are_enforced() {
    let (ours, other) = (Authority::new("ours").unwrap(), Authority::new("other").unwrap());
    // Neither the certificate's name nor its issuer would let the process call itself.
    let fixture = server(|config| {
        https(&other.issue(&["127.0.0.1"]).unwrap())(config);
        config.server.tls_min_version = "VersionTLS13".to_owned();
        let tls = &mut config.server.http_tls_config;
        (tls.client_auth_type, tls.client_ca) = (ClientAuthType::RequireAndVerifyClientCert, ours.pem.clone());
    })
    .await;
    let (agent, untrusted) = (ours.issue(&["agent"]).unwrap(), other.issue(&["agent"]).unwrap());
    let identity = Identity::from_pem(format!("{}{}", agent.cert, agent.key).as_bytes()).unwrap();
    let dialer = fixture.server.tls().dialer();
    for client in [trusting(&other).identity(identity), dialer.http_client()] {
        assert_eq!(ready(client, dialer.scheme(), &fixture.server).await.unwrap().0, 200);
    }
    for (certificate, version, alert) in [
        (None, "-tls1_3", "alert certificate required"),
        (Some(untrusted), "-tls1_3", "alert unknown ca"),
        (Some(agent), "-tls1_2", "alert protocol version"),
    ] {
        let port = fixture.server.http_addr();
        let output = blocking(move || handshake_error(port, certificate.as_ref(), &[version]));
        let output = output.await.unwrap().unwrap();
        assert!(output.contains(alert), "{output}");
    }
}

#[tokio::test]
async fn the_grpc_port_is_for_members() {
    let (ours, other) = (Authority::new("ours").unwrap(), Authority::new("other").unwrap());
    let (_files, own) = member(&ours, &ours, "skald");
    let fixture = server(|config| config.cluster_tls = own).await;
    assert_eq!(fixture.server.tls().warnings(), [""; 0]);
    // (caller, whether its call succeeds, its startup warning)
    for ((_files, cluster_tls), passes, warning) in [
        (member(&ours, &ours, "skald"), true, ""),
        (member(&ours, &ours, "another"), false, "not valid for name \"another\""),
        (member(&other, &ours, "skald"), false, "UnknownIssuer"),
        (member(&other, &other, "skald"), false, ""),
    ] {
        let tls = Tls::load(&Config { cluster_tls, ..Config::default() }, &Metrics::default()).await.unwrap();
        assert_eq!(health(tls.grpc_pool(), &fixture.server).await.is_ok(), passes, "{warning}");
        let warnings = tls.warnings().concat();
        assert!(warnings.contains(warning) && warnings.is_empty() == warning.is_empty(), "{warnings}");
    }
    health(GrpcPool::new(), &fixture.server).await.unwrap_err();
    let (mut clear, mut response) = (TcpStream::connect(fixture.server.grpc_addr()).await.unwrap(), Vec::new());
    clear.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.unwrap();
    clear.read_to_end(&mut response).await.unwrap();
    // SETTINGS, and a GOAWAY of 43 bytes.
    let frames = b"\0\0\0\x04\0\0\0\0\0\0\0\x2b\x07\0\0\0\0\0\0\0\0\0\0\0\0\x0cthis port speaks TLS: use https://\n";
    assert_eq!(response, frames);
}

/// Each step of a rollout can call the adjacent steps and be called by them.
#[tokio::test]
async fn neighbouring_steps_of_a_transition_reach_each_other() {
    let authority = Authority::new("ours").unwrap();
    let ((_files, cluster), certificate) =
        (member(&authority, &authority, "skald"), authority.issue(&["skald"]).unwrap());
    let mut steps = vec![server(|_| {}).await];
    for transition in [TlsTransition::Accept, TlsTransition::Send, TlsTransition::None] {
        let step = server(|config| {
            https(&certificate)(config);
            (config.cluster_tls, config.server.tls_transition) = (cluster.clone(), transition);
        });
        steps.push(step.await);
    }
    for (from, caller) in steps.iter().enumerate() {
        for (to, called) in steps.iter().enumerate() {
            let (tls, expect) = (caller.server.tls(), if from < 2 { to < 3 } else { to > 0 });
            assert_eq!(health(tls.grpc_pool(), &called.server).await.is_ok(), expect, "{from} to {to}");
            let response = ready(tls.dialer().http_client(), tls.dialer().scheme(), &called.server).await;
            assert_eq!(response.is_ok_and(|(status, ..)| status == 200), expect, "{from} to {to}");
        }
    }
}

#[tokio::test]
async fn a_stalled_handshake_times_out_without_blocking_others() {
    let authority = Authority::new("ours").unwrap();
    let fixture = server(https(&authority.issue(&["127.0.0.1"]).unwrap())).await;
    let begin = Instant::now();
    let mut stalled = TcpStream::connect(fixture.server.http_addr()).await.unwrap();
    stalled.write_all(&[0x16, 3, 1]).await.unwrap();
    assert_eq!(ready(trusting(&authority), "https", &fixture.server).await.unwrap().0, 200);
    tokio::time::pause();
    assert_eq!(stalled.read(&mut [0]).await.unwrap(), 0);
    assert!(begin.elapsed() >= Duration::from_secs(10));
    assert!(fixture.metrics.encode().contains(r#"{port="http",reason="timeout"} 1"#));
}
