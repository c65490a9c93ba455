//! The S3 store over TLS, with a private CA and client certificates. nginx terminates TLS in front of the test kit's
//! server.

use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use bytes::Bytes;
use skald_blob::{BlobStore, S3Config, S3Options, S3Store};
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

#[tokio::test(flavor = "multi_thread")]
async fn private_ca_and_client_certificates() {
    let folder = tempfile::tempdir().unwrap();
    let address = own_address();
    let server = S3Server::start((address, 9000).into()).await.unwrap();
    certificates(folder.path(), address);
    let _proxy = proxy(folder.path(), address, &server.endpoint);

    let file = |name: &str| -> PathBuf { folder.path().join(name) };
    let ca_file = Some(file("ca.crt"));
    let identity_files = Some((file("client.crt"), file("client.key")));
    let none = S3Options::default;
    let table = [
        (S3Options { ca_file: ca_file.clone(), identity_files: identity_files.clone(), ..none() }, Ok(())),
        (S3Options { accept_any_certificate: true, identity_files: identity_files.clone(), ..none() }, Ok(())),
        (S3Options { ca_file, ..none() }, Err("No required SSL certificate was sent")),
        (S3Options { identity_files, ..none() }, Err("certificate")),
    ];
    for (i, (options, expect)) in table.into_iter().enumerate() {
        let config = S3Config {
            bucket: "logs".into(),
            endpoint: Some(format!("https://{address}:{PORT}")),
            access_key_id: Some(ACCESS_KEY_ID.into()),
            secret_access_key: Some(SECRET_ACCESS_KEY.into()),
            options,
            ..S3Config::default()
        };
        let store = S3Store::new(&config).unwrap();
        let key = format!("k{i}");
        match (store.create(&key, Bytes::from_static(b"body")).await, expect) {
            (Ok(()), Ok(())) => assert_eq!(store.get(&key).await.unwrap(), Bytes::from_static(b"body")),
            (Err(error), Err(text)) => assert!(error.to_string().contains(text), "case {i}: {error}"),
            (got, _) => panic!("case {i}: {got:?}"),
        }
    }
}
