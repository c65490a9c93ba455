//! Certificate authorities and certificates for tests and the dev cluster. They are generated with `openssl`, so that
//! no private key is committed.

use std::{
    fs,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

/// Validity period of certificates, in days.
pub const DAYS: u32 = 30;

/// A minimal configuration for `openssl ca` that keeps the extensions of a request.
const CA_CONFIG: &str = "\
[ca]
default_ca = authority
[authority]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
copy_extensions = copy
policy = policy
[policy]
commonName = supplied
";

/// A certificate authority.
pub struct Authority {
    folder: TempDir,
    /// The CA certificate, as PEM.
    pub pem: String,
}

/// A certificate and its private key, both PEM.
#[derive(Clone)]
pub struct Issued {
    /// The certificate.
    pub cert: String,
    /// The private key.
    pub key: String,
}

impl Authority {
    /// Creates an authority called `name`.
    pub fn new(name: &str) -> Result<Self> {
        let folder = tempfile::tempdir().context("a folder for an authority")?;
        let own = request(folder.path(), name, &["basicConstraints=critical,CA:TRUE", "keyUsage=keyCertSign"], None)?;
        Ok(Self { folder, pem: own.cert })
    }

    /// Issues a server and client certificate for `names`, which are host names or IP addresses.
    pub fn issue(&self, names: &[&str]) -> Result<Issued> {
        self.issue_for(names, "serverAuth,clientAuth")
    }

    /// Like [`Authority::issue`], with an extended key usage in `openssl` syntax.
    pub fn issue_for(&self, names: &[&str], usage: &str) -> Result<Issued> {
        let names = alternative_names(names);
        let extensions = ["basicConstraints=critical,CA:FALSE", &format!("extendedKeyUsage={usage}"), &names];
        let folder = tempfile::tempdir().context("a folder for a certificate")?;
        request(folder.path(), "skald", &extensions, Some(self.folder.path()))
    }

    /// Like [`Authority::issue`], but the certificate was valid only on 1 January 2020.
    pub fn issue_expired(&self, names: &[&str]) -> Result<Issued> {
        let Issued { cert, key } = self.issue(names)?;
        let folder = tempfile::tempdir().context("a folder for a certificate")?;
        for (name, content) in [("cert", cert.as_str()), ("key", &key), ("ca.cnf", CA_CONFIG), ("index", "")] {
            fs::write(folder.path().join(name), content).context("a file for openssl")?;
        }
        // Before OpenSSL 3.4, only `openssl ca` can set past dates. It signs requests, so convert the certificate.
        let mut to_request = Command::new("openssl");
        to_request.current_dir(folder.path()).args(["x509", "-x509toreq", "-copy_extensions", "copy"]);
        run(to_request.args(["-in", "cert", "-key", "key", "-out", "request"]))?;

        let mut sign = Command::new("openssl");
        sign.current_dir(folder.path()).args(["ca", "-batch", "-notext", "-config", "ca.cnf", "-in", "request"]);
        sign.args(["-startdate", "200101000000Z", "-enddate", "200102000000Z"]);
        sign.arg("-cert").arg(self.folder.path().join("cert")).arg("-keyfile").arg(self.folder.path().join("key"));
        Ok(Issued { cert: run(&mut sign)?, key })
    }
}

impl Issued {
    /// Writes `tls.crt` and then `tls.key` into `folder`, and returns their paths.
    pub fn write(&self, folder: &Path) -> Result<(PathBuf, PathBuf)> {
        let (cert, key) = (folder.join("tls.crt"), folder.join("tls.key"));
        fs::write(&cert, &self.cert).and_then(|()| fs::write(&key, &self.key)).context("writing a certificate")?;
        Ok((cert, key))
    }
}

/// Creates a self-signed certificate for `names` that is marked as a CA, as the usual `openssl req -x509` does.
pub fn self_signed(names: &[&str]) -> Result<Issued> {
    let folder = tempfile::tempdir().context("a folder for a certificate")?;
    request(folder.path(), "self-signed", &["basicConstraints=critical,CA:TRUE", &alternative_names(names)], None)
}

/// The extension for `names`, which are host names or IP addresses.
fn alternative_names(names: &[&str]) -> String {
    let entry = |name: &&str| format!("{}:{name}", if name.parse::<IpAddr>().is_ok() { "IP" } else { "DNS" });
    format!("subjectAltName={}", names.iter().map(entry).collect::<Vec<_>>().join(","))
}

/// Generates a gossip key: 32 random bytes in base64.
pub fn random_key() -> Result<String> {
    Ok(run(Command::new("openssl").args(["rand", "-base64", "32"]))?.trim().to_owned())
}

/// Runs `openssl s_client` with `identity` and extra `arguments` against a port that rejects it, and returns its error
/// output. HTTP clients are unsuitable here: in TLS 1.3 the alert follows the handshake, so they may report only a
/// closed connection.
pub fn handshake_error(port: SocketAddr, identity: Option<&Issued>, arguments: &[&str]) -> Result<String> {
    let folder = tempfile::tempdir().context("a folder for a certificate")?;
    let mut command = Command::new("openssl");
    command.args(["s_client", "-quiet", "-connect", &port.to_string()]).args(arguments).stdin(Stdio::null());
    if let Some(identity) = identity {
        let (cert, key) = identity.write(folder.path())?;
        command.arg("-cert").arg(cert).arg("-key").arg(key);
    }
    Ok(String::from_utf8_lossy_owned(command.output().context("openssl cannot be started")?.stderr))
}

/// Generates a key and a certificate in `folder`. The certificate is signed by the authority in the directory `signer`,
/// or self-signed.
fn request(folder: &Path, name: &str, extensions: &[&str], signer: Option<&Path>) -> Result<Issued> {
    let mut command = Command::new("openssl");
    command.current_dir(folder).args(["req", "-x509", "-config", "/dev/null", "-nodes", "-days", &DAYS.to_string()]);
    command.args(["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-keyout", "key", "-out", "cert"]);
    command.args(["-subj", &format!("/CN={name}")]).args(extensions.iter().flat_map(|line| ["-addext", line]));
    if let Some(signer) = signer {
        command.arg("-CA").arg(signer.join("cert")).arg("-CAkey").arg(signer.join("key"));
    }
    run(&mut command)?;
    let read = |name: &str| fs::read_to_string(folder.join(name)).context("a file of openssl");
    Ok(Issued { cert: read("cert")?, key: read("key")? })
}

fn run(command: &mut Command) -> Result<String> {
    let output = command.output().context("openssl cannot be started")?;
    ensure!(output.status.success(), "openssl: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy_owned(output.stdout))
}
