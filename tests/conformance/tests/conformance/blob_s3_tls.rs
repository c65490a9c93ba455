//! The S3 store over TLS, with a private CA or a self-signed certificate, and client certificates. nginx terminates TLS
//! in front of the test kit's server.

use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use bytes::Bytes;
use skald_certificates::self_signed;
use skald_config::{Backend, S3HttpConfig, Secret, StorageConfig};
use skald_testkit::cluster::own_address;
use skald_testkit::s3::{ACCESS_KEY_ID, S3Server, SECRET_ACCESS_KEY};

const PORT: u16 = 9443;

/// Generates `.crt` and `.key` files for `ca`, and for `client` and `server` (at `address`), both signed by `ca`.
fn certificates(folder: &Path, address: Ipv4Addr) {
    let openssl = |arguments: &str| {
        let done = Command::new("openssl").args(arguments.split(' ')).current_dir(folder).output();
        let done = done.expect("this test needs openssl; `cargo xtask test` installs it");
        assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    };
    openssl(
        "req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=ca -keyout ca.key -out ca.crt \
         -addext basicConstraints=critical,CA:TRUE",
    );
    std::fs::write(folder.join("names"), format!("subjectAltName=IP:{address}")).unwrap();
    for name in ["server", "client"] {
        openssl(&format!("req -newkey rsa:2048 -nodes -subj /CN={name} -keyout {name}.key -out {name}.csr"));
        let sign = "x509 -req -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 -extfile names";
        openssl(&format!("{sign} -in {name}.csr -out {name}.crt"));
    }
}

/// A running nginx.
struct Proxy(Child);

impl Drop for Proxy {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn proxy(folder: &Path, address: Ipv4Addr, endpoint: &str) -> Proxy {
    let folders: String = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .iter()
        .map(|name| format!("{name}_temp_path {name};"))
        .collect();
    let config = format!(
        "daemon off; master_process off; pid nginx.pid; error_log stderr; events {{}}
         http {{ access_log off; {folders} server {{
           listen {address}:{PORT} ssl; ssl_certificate server.crt; ssl_certificate_key server.key;
           ssl_client_certificate ca.crt; ssl_verify_client on;
           location / {{ proxy_pass {endpoint}; proxy_set_header Host $http_host; }} }} }}"
    );
    std::fs::write(folder.join("nginx.conf"), config).unwrap();
    let mut command = Command::new("nginx");
    command.arg("-p").arg(folder).args(["-e", "stderr", "-c", "nginx.conf"]).stderr(Stdio::null());
    let mut proxy = Proxy(command.spawn().expect("this test needs nginx; `cargo xtask test` installs it"));
    while TcpStream::connect((address, PORT)).is_err() {
        assert!(proxy.0.try_wait().unwrap().is_none(), "nginx has ended");
        std::thread::yield_now();
    }
    proxy
}

/// Writes and reads an object with each of the settings. An expected error names a text that it must have.
async fn check(folder: &Path, address: Ipv4Addr, table: Vec<(S3HttpConfig, Result<(), &str>)>) {
    let server = S3Server::start((address, 9000).into()).await.unwrap();
    let _proxy = proxy(folder, address, &server.endpoint);
    for (i, (http_config, expect)) in table.into_iter().enumerate() {
        let mut storage = StorageConfig { backend: Backend::S3, ..StorageConfig::default() };
        storage.s3.bucketnames = vec!["logs".to_owned()];
        storage.s3.endpoint = format!("https://{address}:{PORT}");
        storage.s3.access_key_id = ACCESS_KEY_ID.into();
        storage.s3.secret_access_key = Secret::new(SECRET_ACCESS_KEY);
        storage.s3.http_config = http_config;
        let store = skald_storage::open(&storage).unwrap();
        let key = format!("k{i}");
        let written = store.create(&key, Bytes::from_static(b"body")).await;
        match (written, store.get(&key).await, expect) {
            (Ok(()), Ok(body), Ok(())) => assert_eq!(body, "body"),
            (Err(write), Err(read), Err(text)) => {
                for error in [write, read] {
                    assert!(error.to_string().contains(text) && !error.is_transient(), "case {i}: {error}");
                }
            }
            got => panic!("case {i}: {got:?}"),
        }
    }
}

/// The settings of a client that presents its certificate from `folder` and trusts `ca_file`.
fn client(folder: &Path, ca_file: PathBuf) -> S3HttpConfig {
    let (cert_file, key_file) = (folder.join("client.crt"), folder.join("client.key"));
    S3HttpConfig { ca_file, cert_file, key_file, ..S3HttpConfig::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn private_ca_and_client_certificates() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, address) = (folder.path(), own_address());
    certificates(folder, address);
    let trusting = client(folder, folder.join("ca.crt"));
    let anonymous = S3HttpConfig { ca_file: folder.join("ca.crt"), ..S3HttpConfig::default() };
    let table = vec![
        (trusting, Ok(())),
        (S3HttpConfig { insecure_skip_verify: true, ..client(folder, PathBuf::new()) }, Ok(())),
        (anonymous, Err("No required SSL certificate was sent")),
        (
            client(folder, PathBuf::new()),
            Err("its CA or the certificate itself in storage_config.s3.http_config.ca_file"),
        ),
    ];
    check(folder, address, table).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_self_signed_certificate_is_trusted_when_named() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, address) = (folder.path(), own_address());
    certificates(folder, address);
    let usual = self_signed(&[&address.to_string()]).unwrap();
    std::fs::write(folder.join("server.crt"), usual.cert).unwrap();
    std::fs::write(folder.join("server.key"), usual.key).unwrap();
    let table = vec![
        (client(folder, folder.join("server.crt")), Ok(())),
        (client(folder, folder.join("ca.crt")), Err("it is self-signed")),
    ];
    check(folder, address, table).await;
}
