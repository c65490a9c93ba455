//! Client credentials and TLS settings, for servers behind a proxy or a private certificate authority.

use std::fs;

use anyhow::{Context, anyhow};
use base64::{Engine, engine::general_purpose::STANDARD};
use reqwest::ClientBuilder;
use skald_tls::{ClientFiles, Source};

use crate::{cli::ServerArgs, error::Usage};

/// Value of the `Authorization` header, if credentials are given.
///
/// # Errors
/// If both a user name and a token are given (a usage error), or the token file cannot be read.
pub(crate) fn authorization(args: &ServerArgs) -> anyhow::Result<Option<String>> {
    let token = match non_empty(&args.bearer_token_file) {
        Some(file) => Some(String::from_utf8_lossy(&read(file)?).trim().to_owned()),
        None => non_empty(&args.bearer_token).map(str::to_owned),
    };
    match (non_empty(&args.username), token) {
        (Some(_), Some(_)) => {
            Err(anyhow!(Usage("both a user name and a bearer token are given; give only one of them".into())))
        }
        (Some(name), None) => {
            let password = args.password.as_deref().unwrap_or_default();
            Ok(Some(format!("Basic {}", STANDARD.encode(format!("{name}:{password}")))))
        }
        (None, token) => Ok(token.map(|token| format!("Bearer {token}"))),
    }
}

/// Configures the trusted certificates and the client certificate.
///
/// # Errors
/// If a file cannot be read or has the wrong content.
pub(crate) fn tls(args: &ServerArgs, client: ClientBuilder) -> anyhow::Result<ClientBuilder> {
    let file = |option: &str, path: &Option<String>| Source::file(option, non_empty(path)?);
    // Without --key, the certificate's file also holds the key.
    let identity = file("--cert", &args.cert).map(|cert| (cert.clone(), file("--key", &args.key).unwrap_or(cert)));
    let files = ClientFiles::trusting("--ca-cert", args.ca_cert.as_deref().unwrap_or_default());
    let tls = ClientFiles { identity, skips_verification: args.tls_skip_verify, ..files }.load()?;
    Ok(client.tls_backend_preconfigured(tls.config(&["http/1.1"])))
}

/// Value of an option, unless it is empty.
pub(crate) fn non_empty(option: &Option<String>) -> Option<&str> {
    option.as_deref().filter(|text| !text.is_empty())
}

fn read(file: &str) -> anyhow::Result<Vec<u8>> {
    fs::read(file).with_context(|| format!("cannot read {file}"))
}
