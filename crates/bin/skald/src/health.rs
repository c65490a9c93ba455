//! `-health`: a health check for containers, whose image has no shell and no curl.

use std::{process::ExitCode, time::Duration};

use anyhow::{Context, Result, ensure};
use reqwest::{Client, StatusCode, Url};
use skald_config::mask_urls;
use skald_tls::{ClientTls, SYSTEM_CA_SETTING};

const DEFAULT_URL: &str = "http://localhost:3100/ready";

const TIMEOUT: Duration = Duration::from_secs(5);

/// Succeeds if `url` responds with 200.
pub(crate) fn run(url: Option<&str>) -> ExitCode {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start the runtime");
    match runtime.and_then(|runtime| runtime.block_on(check(url.unwrap_or(DEFAULT_URL)))) {
        Ok(()) => {
            println!("Skald is healthy");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("Skald is unhealthy: {}", mask_urls(&format!("{error:#}")));
            ExitCode::FAILURE
        }
    }
}

async fn check(url: &str) -> Result<()> {
    let url = Url::parse(url).context("-health.url")?;
    let tls = ClientTls::system(SYSTEM_CA_SETTING).config(&["http/1.1"]);
    let client = Client::builder().tls_backend_preconfigured(tls).timeout(TIMEOUT).no_proxy();
    let status = client.build()?.get(url.clone()).send().await?.status();
    ensure!(status == StatusCode::OK, "{url} responds with {status}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use axum::{Router, routing::get};

    use super::*;

    #[tokio::test]
    async fn only_200_is_healthy() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let router =
            Router::new().route("/ready", get(async || "ready")).fallback(async || StatusCode::SERVICE_UNAVAILABLE);
        tokio::spawn(async move { axum::serve(listener, router).await });
        check(&format!("http://{address}/ready")).await.unwrap();
        for (url, expect) in [(format!("http://{address}/other"), "with 503"), ("ready".to_owned(), "-health.url")] {
            let error = check(&url).await.unwrap_err();
            assert!(error.to_string().contains(expect), "{error}");
        }
    }
}
