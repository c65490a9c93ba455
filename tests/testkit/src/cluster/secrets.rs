//! The certificates, keys and users of a closed cluster, in one folder that all its processes read.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use skald_certificates::{Authority, random_key};

use crate::Access;

/// The TLS server name that processes expect of each other.
const SERVER_NAME: &str = "skald";

/// The token of the only user, which has all rights, and the token's SHA-256.
const TOKEN: &str = "skald-development";
const TOKEN_HASH: &str = "b0e88c19ee6e34429e9a662fd6b8eb5822038469d74307a25e95780942d4ed15";

/// The files of a closed cluster.
pub struct Secrets {
    folder: PathBuf,
    /// The addresses that the processes may get, for the certificate.
    addresses: Vec<String>,
    /// The authority that signed the initial certificate.
    pub authority: Authority,
    /// The initial gossip key.
    pub gossip_key: String,
}

impl Secrets {
    pub(super) fn new(folder: PathBuf, addresses: Vec<String>) -> Result<Self> {
        fs::create_dir_all(&folder).context("a folder for secrets")?;
        let this = Self { folder, addresses, authority: Authority::new("Skald tests")?, gossip_key: random_key()? };
        this.trust(&[&this.authority])?;
        this.certify(&this.authority)?;
        this.set_gossip_keys(&[&this.gossip_key])?;
        let user = format!("name: dev, tokens: ['sha256:{TOKEN_HASH}'], tenants: ['*']");
        this.write("users.yaml", &format!("users: [{{{user}, rights: [push, query, rules, delete, operate]}}]\n"))?;
        Ok(this)
    }

    /// Replaces the CA file.
    pub fn trust(&self, authorities: &[&Authority]) -> Result<()> {
        self.write("ca.crt", &authorities.iter().map(|authority| authority.pem.as_str()).collect::<String>())
    }

    /// Replaces the certificate and its key with new ones issued by `authority`.
    pub fn certify(&self, authority: &Authority) -> Result<()> {
        let names: Vec<&str> = self.addresses.iter().map(String::as_str).chain([SERVER_NAME]).collect();
        authority.issue(&names)?.write(&self.folder).map(drop)
    }

    /// Replaces the gossip keys.
    pub fn set_gossip_keys(&self, keys: &[&str]) -> Result<()> {
        self.write("gossip.keys", &keys.join("\n"))
    }

    /// The folder with `ca.crt`, `tls.crt`, `tls.key`, `gossip.keys` and `users.yaml`.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub(super) fn access(&self) -> Access {
        Access { ca_file: Some(self.folder.join("ca.crt")), token: Some(TOKEN.to_owned()) }
    }

    /// Settings that enable TLS, gossip encryption and authentication.
    pub(super) fn settings(&self) -> Vec<(String, String)> {
        let files = [
            ("server.http_tls_config.cert_file", "tls.crt"),
            ("server.http_tls_config.key_file", "tls.key"),
            ("cluster_tls.cert_file", "tls.crt"),
            ("cluster_tls.key_file", "tls.key"),
            ("cluster_tls.ca_file", "ca.crt"),
            ("memberlist.keys_file", "gossip.keys"),
            ("auth.users_file", "users.yaml"),
        ];
        let files = files.map(|(path, name)| (path, self.folder.join(name).display().to_string()));
        let others = [("cluster_tls.enabled", "true".to_owned()), ("cluster_tls.server_name", SERVER_NAME.to_owned())];
        files.into_iter().chain(others).map(|(path, value)| (path.to_owned(), value)).collect()
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        fs::write(self.folder.join(name), text).with_context(|| name.to_owned())
    }
}
