//! Client credentials and TLS settings, for servers behind a proxy or a private certificate authority.

use std::fs;

use anyhow::{Context, anyhow};
use base64::{Engine, engine::general_purpose::STANDARD};
use reqwest::{Certificate, ClientBuilder, Identity};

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
            Err(anyhow!(Usage("a user name and a bearer token are given, expected one of them".into())))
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
pub(crate) fn tls(args: &ServerArgs, mut client: ClientBuilder) -> anyhow::Result<ClientBuilder> {
    if args.tls_skip_verify {
        client = client.tls_danger_accept_invalid_certs(true);
    }
    if let Some(file) = non_empty(&args.ca_cert) {
        let trusted = Certificate::from_pem_bundle(&read(file)?);
        client = client.tls_certs_only(trusted.with_context(|| format!("{file} holds no certificates"))?);
    }
    if let Some(file) = non_empty(&args.cert) {
        let mut pem = read(file)?;
        if let Some(key) = non_empty(&args.key) {
            pem.push(b'\n');
            pem.extend(read(key)?);
        }
        let own = Identity::from_pem(&pem);
        client = client.identity(own.with_context(|| format!("{file} holds no certificate that --key fits"))?);
    }
    Ok(client)
}

/// Value of an option, unless it is empty.
pub(crate) fn non_empty(option: &Option<String>) -> Option<&str> {
    option.as_deref().filter(|text| !text.is_empty())
}

fn read(file: &str) -> anyhow::Result<Vec<u8>> {
    fs::read(file).with_context(|| format!("cannot read {file}"))
}
