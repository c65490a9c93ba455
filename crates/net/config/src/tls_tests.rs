//! Tests of the TLS settings, under Skald's names and Loki's.

use crate::{ClientAuthType, ClusterTlsConfig, Loaded, as_yaml, load_tests::load};

const CLUSTER: &str = "cluster_tls: {enabled: true, cert_file: /c, key_file: /k, ca_file: /ca}\n";

fn loaded(flags: &str, file: &str) -> Loaded {
    load(&format!("-config.file=c.yaml {flags}"), file).unwrap_or_else(|error| panic!("{file}: {error}"))
}

#[test]
fn lokis_flags_set_port_tls() {
    for port in ["http", "grpc"] {
        let flags = ["cert-path=/c", "key-path=/k", "ca-path=/ca", "client-auth=RequireAndVerifyClientCert"];
        let flags = flags.map(|flag| format!("-server.{port}-tls-{flag}")).join(" ");
        let server = loaded(&format!("{flags} -server.tls-min-version=VersionTLS13"), "").config.server;
        let tls = if port == "http" { server.http_tls_config } else { server.grpc_tls_config };
        assert_eq!(
            [tls.cert_file, tls.key_file, tls.client_ca_file],
            ["/c", "/k", "/ca"].map(std::path::PathBuf::from)
        );
        assert_eq!(tls.client_auth_type, ClientAuthType::RequireAndVerifyClientCert);
        assert_eq!(server.tls_min_version, "VersionTLS13");
    }
}

#[test]
fn an_inline_key_is_shown_nowhere() {
    let config = loaded("", "server: {http_tls_config: {cert: c, key: hunter2}}").config;
    assert_eq!(config.server.http_tls_config.key.reveal(), "hunter2");
    assert!(!as_yaml(&config).contains("hunter2") && !format!("{config:?}").contains("hunter2"));
}

#[test]
fn lokis_clients_merge_into_one_block() {
    let file = "
ingester_client: {grpc_client_config: {tls_enabled: true, tls_cert_path: /c, tls_key_path: /k, tls_ca_path: /ca}}
frontend_worker: {grpc_client_config: {tls_enabled: true, tls_cert_path: '', tls_ca_path: /ca, tls_server_name: s}}
frontend: {grpc_client_config: {tls_enabled: false, tls_cert_path: /unused, max_send_msg_size: 1}}
";
    let (cert_file, key_file, ca_file) = ("/c".into(), "/k".into(), "/ca".into());
    let expect = ClusterTlsConfig { enabled: true, cert_file, key_file, ca_file, server_name: "s".to_owned() };
    assert_eq!(loaded("", file).config.cluster_tls, expect);
    let off = "-ingester.client.tls-enabled=false -querier.frontend-client.tls-enabled=false";
    assert_eq!(loaded(off, file).config.cluster_tls, ClusterTlsConfig::default());

    let other = "-ingester.client.tls-server-name=i";
    let error = load(&format!("-config.file=c.yaml {other}"), file).unwrap_err();
    assert!(error.contains("share one TLS configuration: set cluster_tls.server_name"), "{error}");
    assert_eq!(loaded(other, &format!("{file}cluster_tls: {{server_name: s}}")).config.cluster_tls, expect);
}

#[test]
fn an_incomplete_setup_is_rejected() {
    let http = |keys: &str| format!("server: {{http_tls_config: {{cert_file: /c, key_file: /k, {keys}}}}}");
    for (file, expect) in [
        ("server: {http_tls_config: {key_file: /k}}".to_owned(), "key_file must be set together"),
        (http("cert: c"), "exclude each other"),
        (http("client_auth_type: VerifyClientCertIfGiven"), "needs server.http_tls_config.client_ca_file"),
        (http("client_ca_file: /ca"), "needs server.http_tls_config.client_auth_type"),
        (http("client_auth_type: Always"), "RequireAndVerifyClientCert"),
        (format!("{CLUSTER}server: {{tls_min_version: '1.3'}}"), "server.tls_min_version must be"),
        ("cluster_tls: {cert_file: /c, key_file: /k}".to_owned(), "cluster_tls.enabled must be true"),
        ("cluster_tls: {enabled: true, cert_file: /c, key_file: /k}".to_owned(), "key_file and ca_file"),
        (
            "server: {grpc_tls_config: {cert: c, key: k}}\nmemberlist: {join_members: [a]}".to_owned(),
            "needs cluster_tls.enabled",
        ),
        ("frontend: {tail_proxy_url: 'https://q'}".to_owned(), "with https:// needs"),
        (format!("{CLUSTER}memberlist: {{tls_enabled: true}}"), "memberlist.keys_file"),
    ] {
        let error = load("-config.file=c.yaml", &file).err().unwrap_or_else(|| panic!("accepted: {file}"));
        assert!(error.contains(expect), "{file}: {error}");
    }
}

#[test]
fn ports_that_stay_open_are_warnings() {
    for (file, expect) in [
        ("memberlist: {join_members: [a], keys_file: /g, tls_enabled: true}", None),
        ("memberlist: {join_members: [a]}", Some("set memberlist.keys_file")),
        ("server: {tls_transition: send}", Some("still take clear text")),
        ("server: {grpc_tls_config: {cert: c, key: k}}", None),
        (
            "server: {grpc_tls_config: {cert: c, key: k}}\nmemberlist: {join_members: [a], keys_file: /g}",
            Some("as every tenant"),
        ),
        ("compactor_grpc_client: {tls_insecure_skip_verify: true}", Some("cluster_tls.server_name")),
    ] {
        let warnings: Vec<_> = loaded("", &format!("{CLUSTER}{file}")).warnings.iter().map(|w| w.to_string()).collect();
        assert_eq!(warnings.len(), usize::from(expect.is_some()), "{file}: {warnings:?}");
        assert!(warnings.iter().zip(expect).all(|(warning, part)| warning.contains(part)), "{file}: {warnings:?}");
    }
}

#[test]
fn users_beside_an_open_grpc_port_are_a_warning() {
    for (file, warnings) in [("", 1), (CLUSTER, 0), ("server: {grpc_listen_address: 127.0.0.1}", 0)] {
        let flags = "-auth.users_file=/u -memberlist.join_members=a -memberlist.keys_file=/g";
        assert_eq!(loaded(flags, file).warnings.len(), warnings, "{file}");
    }
    assert_eq!(loaded("-auth.users_file=/u", "").warnings, [], "without peers");
}
