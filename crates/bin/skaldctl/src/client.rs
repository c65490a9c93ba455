//! The HTTP client: requests and error responses. All requests go through this module.

mod options;

use std::{
    fmt,
    sync::{Mutex, Once},
    time::Duration,
};

use anyhow::{Context, anyhow};
use bytes::Bytes;
use reqwest::{
    Method, RequestBuilder, Response, StatusCode, Upgraded, Url,
    header::{self, HeaderMap, HeaderValue},
    redirect::{Action, Attempt, Policy},
};
use serde::de::DeserializeOwned;
use skald_http_formats::{NO_OPTIMIZATIONS, WARNING};
use skald_model::ErrorCode;
use skald_tls::Refusal;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        handshake::{client::generate_key, derive_accept_key},
        protocol::Role,
    },
};

pub(crate) use self::options::base;
use self::options::{headers, with_proxy};
use crate::{access, cli::ServerArgs, notes, retry};

/// Longer parameters are sent as a form body. Many servers and proxies reject URLs of 8 KiB or more, while Loki accepts
/// queries of 128 KiB.
const QUERY_STRING_BYTES_MAX: usize = 6 * 1024;
/// Error bodies are truncated to this size, so that a proxy's error page does not flood the terminal.
const ERROR_TEXT_BYTES_MAX: usize = 4 * 1024;

const ENCODING_FLAGS: &str = "x-loki-response-encoding-flags";

const PUSH_PATH: &str = "loki/api/v1/push";

/// The operators' routes, and the component that answers each. A gateway may not route them.
const OPERATOR_ROUTES: [(&str, &str); 6] = [
    ("/tenants/usage", "a query frontend"),
    ("/tenants/refusals", "a query frontend"),
    ("/compactor/retention", "a compactor"),
    ("/compactor/run", "a compactor"),
    ("/compactor/rewrite", "a compactor"),
    ("/ring", "any process"),
];

const STILL_OPTIMIZED: &str = "warning: the server did not confirm --no-optimizations, so it may have used them. \
                               The option needs Skald 1.1.1 or newer, and applies only to queries of stored lines";

/// Parameters of a request; names may repeat.
pub(crate) type Params<'a> = Vec<(&'a str, String)>;

/// A websocket to the server.
pub(crate) type WebSocket = WebSocketStream<Upgraded>;

/// A client for one server.
pub(crate) struct Client {
    http: reqwest::Client,
    base: Url,
    timeout: Duration,
    retries: u32,
    /// The shortest and the longest delay between retries, as the user gave them.
    delays: (Option<Duration>, Option<Duration>),
    no_optimizations: bool,
}

/// An error response.
#[derive(Debug)]
pub(crate) struct ServerError {
    /// The HTTP status.
    pub(crate) status: StatusCode,
    /// The kind of error.
    pub(crate) code: ErrorCode,
    /// The body, truncated.
    pub(crate) text: String,
    /// The path of the request.
    path: String,
}

impl fmt::Display for ServerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the server answered {}", self.status)?;
        let is_not_found = self.status == StatusCode::NOT_FOUND;
        // A proxy's error page says no more than the status.
        let is_page = self.text.starts_with('<') && (is_not_found || self.text.to_ascii_lowercase().contains("<html"));
        if !self.text.is_empty() && !is_page {
            write!(f, ": {}", self.text)?;
        }
        match self.code {
            ErrorCode::TenantRequired => f.write_str(" (name the tenant with --org-id)"),
            ErrorCode::LoginRequired => f.write_str(" (see `skaldctl login`)"),
            _ if is_not_found => match OPERATOR_ROUTES.iter().find(|(route, _)| self.path.ends_with(route)) {
                Some((_, component)) => write!(
                    f,
                    " (point --addr at {component}; the chart's gateway routes {} only with closed.enabled)",
                    self.path
                ),
                None => f.write_str(" (check that --addr is the address of Skald or Loki)"),
            },
            _ if self.status.is_redirection() => f.write_str(" (a redirect, perhaps to a login page)"),
            _ if is_page => self.explain_page(f),
            _ => Ok(()),
        }
    }
}

impl ServerError {
    /// Says what a proxy's HTML error page means. Skald's API answers with plain text or JSON.
    fn explain_page(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        let is_for_compactor = path.contains("/compactor/") || path.ends_with("/loki/api/v1/delete");
        let target = if is_for_compactor { "a compactor" } else { "Skald" };
        write!(f, " (a proxy's error page for {path}: ")?;
        match self.status {
            StatusCode::BAD_GATEWAY => write!(f, "the proxy got no valid response from {target}")?,
            StatusCode::GATEWAY_TIMEOUT => write!(f, "the proxy timed out waiting for {target}")?,
            status if status.is_server_error() => write!(f, "the proxy could not serve the request from {target}")?,
            _ => return f.write_str("the proxy rejected the request; check the login, and the proxy's rules and log)"),
        }
        if path.ends_with("/status") {
            return f
                .write_str("; check that a query frontend runs, or send the command to another process with --addr)");
        }
        f.write_str("; run `skaldctl status` to find a failing process, or read the proxy's log)")
    }
}

impl std::error::Error for ServerError {}

/// Returns true for a permanent error, such as an invalid query or tenant, or a refused certificate.
pub(crate) fn is_permanent(error: &anyhow::Error) -> bool {
    let status = error.downcast_ref::<ServerError>().map(|e| e.status);
    error.is::<Refusal>()
        || status.is_some_and(|status| status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS)
}

impl Client {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// If the address or a header is invalid (usage errors), or a file named by an option is unusable.
    pub(crate) fn new(args: &ServerArgs) -> anyhow::Result<Self> {
        let headers = headers(args)?;
        let http = access::tls(args, with_proxy(args)?)?
            .user_agent(concat!("skaldctl/", env!("CARGO_PKG_VERSION")))
            .default_headers(headers)
            .redirect(Policy::custom(redirect))
            // Websockets start as HTTP/1.1, and sequential requests gain nothing from HTTP/2.
            .http1_only()
            .connect_timeout(args.timeout)
            .build()
            .context("cannot set up the HTTP client")?;
        let delays = (args.min_backoff, args.max_backoff);
        Ok(Self {
            http,
            base: base(&args.addr())?,
            timeout: args.timeout,
            retries: args.retries,
            delays,
            no_optimizations: args.no_optimizations,
        })
    }

    /// Requests `path` and decodes the JSON response. Retries up to `--retries` times.
    ///
    /// # Errors
    /// If the server is unreachable, or returns an error ([`ServerError`]) or unexpected JSON.
    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str, params: Params<'_>) -> anyhow::Result<T> {
        self.decode(&self.get_bytes(path, params).await?)
    }

    /// Like [`Client::get`], but asks for metadata and parsed labels beside each line. Otherwise the server splits a stream
    /// by them, which loses the order of lines with equal timestamps.
    ///
    /// # Errors
    /// As for [`Client::get`].
    pub(crate) async fn get_categorized<T: DeserializeOwned>(
        &self,
        path: &str,
        params: Params<'_>,
    ) -> anyhow::Result<T> {
        // Without the second flag, the server takes the client for Grafana, and may add an empty series for a warning.
        let request = self.get_request(path, &params).header(ENCODING_FLAGS, "categorize-labels,no-empty-series");
        self.decode(&self.read_with_retries(request).await?)
    }

    fn decode<T: DeserializeOwned>(&self, body: &[u8]) -> anyhow::Result<T> {
        serde_json::from_slice(body)
            .with_context(|| format!("{} sent an unexpected response (check --addr): {}", self.base, excerpt(body)))
    }

    /// Like [`Client::get`], but returns the body as it is.
    ///
    /// # Errors
    /// If the server is unreachable or returns an error ([`ServerError`]).
    pub(crate) async fn get_bytes(&self, path: &str, params: Params<'_>) -> anyhow::Result<Bytes> {
        self.read_with_retries(self.get_request(path, &params)).await
    }

    fn get_request(&self, path: &str, params: &Params<'_>) -> RequestBuilder {
        let mut url = self.url(path);
        let request = match query_string(params) {
            query if query.len() <= QUERY_STRING_BYTES_MAX => {
                url.set_query((!query.is_empty()).then_some(&query));
                self.http.get(url)
            }
            query => {
                let form = HeaderValue::from_static("application/x-www-form-urlencoded");
                self.http.request(Method::POST, url).header(header::CONTENT_TYPE, form).body(query)
            }
        };
        request.header(header::ACCEPT, "application/json").timeout(self.timeout)
    }

    async fn read_with_retries(&self, request: RequestBuilder) -> anyhow::Result<Bytes> {
        let (mut retries, mut backoff) = (0, retry::backoff_within(self.delays.0, self.delays.1));
        loop {
            let attempt = request.try_clone().expect("a body in memory can be sent again");
            match self.read(attempt).await {
                Err(error) if retries < self.retries && !is_permanent(&error) => {
                    retries += 1;
                    backoff.sleep().await;
                }
                outcome => return outcome,
            }
        }
    }

    /// Requests `path` and returns once the response begins. Its body has no timeout.
    ///
    /// # Errors
    /// If the server is unreachable or returns an error ([`ServerError`]).
    pub(crate) async fn download(&self, path: &str, params: Params<'_>) -> anyhow::Result<Response> {
        let request = self.http.post(self.url(path)).header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        let response = tokio::time::timeout(self.timeout, self.send(request.body(query_string(&params))))
            .await
            .map_err(|_| anyhow!("{} did not answer within {:?}", self.base, self.timeout))??;
        self.query_result(response).await
    }

    /// Like [`error_for_status`], and warns once if the server has ignored `--no-optimizations`, or the result may lack
    /// lines. `--quiet` suppresses neither.
    async fn query_result(&self, response: Response) -> anyhow::Result<Response> {
        static IGNORED: Once = Once::new();
        static LAST_WARNING: Mutex<String> = Mutex::new(String::new());
        let response = error_for_status(response).await?;
        if self.no_optimizations && !response.headers().contains_key(NO_OPTIMIZATIONS) {
            IGNORED.call_once(|| notes::print(STILL_OPTIMIZED));
        }
        if let Some(Ok(warning)) = response.headers().get(WARNING).map(HeaderValue::to_str)
            && let Ok(mut last) = LAST_WARNING.lock()
            && *last != warning
        {
            warning.clone_into(&mut last);
            notes::print(&format!("warning: {warning}"));
        }
        Ok(response)
    }

    async fn read(&self, request: RequestBuilder) -> anyhow::Result<Bytes> {
        let response = self.query_result(self.send(request).await?).await?;
        response.bytes().await.with_context(|| format!("the response from {} was cut off; try again", self.base))
    }

    /// Requests `path` and returns the response as text. Takes at most `timeout`.
    ///
    /// # Errors
    /// If the server is unreachable or returns an error ([`ServerError`]).
    pub(crate) async fn text(&self, path: &str, timeout: Duration) -> anyhow::Result<String> {
        let request = self.http.get(self.url(path)).timeout(timeout.min(self.timeout));
        let response = error_for_status(self.send(request).await?).await?;
        response.text().await.with_context(|| format!("the response from {} was cut off; try again", self.base))
    }

    /// Sends `body` to `path` and ignores the response body.
    ///
    /// # Errors
    /// If the server is unreachable or returns an error ([`ServerError`]).
    pub(crate) async fn write(&self, method: Method, path: &str, body: String) -> anyhow::Result<()> {
        let request = self.http.request(method, self.url(path)).body(body).timeout(self.timeout);
        error_for_status(self.send(request).await?).await.map(|_| ())
    }

    /// Sends a request whose parameters are in the URL, and returns the headers of the response.
    ///
    /// # Errors
    /// If the server is unreachable or returns an error ([`ServerError`]).
    pub(crate) async fn call(&self, method: Method, path: &str, params: Params<'_>) -> anyhow::Result<HeaderMap> {
        let url = self.url(&format!("{path}?{}", query_string(&params)));
        let request = self.http.request(method, url).body(String::new()).timeout(self.timeout);
        Ok(error_for_status(self.send(request).await?).await?.headers().clone())
    }

    /// Posts an empty body to `path` and returns the response as text. There is no timeout.
    ///
    /// # Errors
    /// If the server is unreachable or returns an error ([`ServerError`]).
    pub(crate) async fn post(&self, path: &str) -> anyhow::Result<String> {
        let response = error_for_status(self.send(self.http.post(self.url(path))).await?).await?;
        response.text().await.with_context(|| format!("the response from {} was cut off; try again", self.base))
    }

    /// Like [`Client::post`], with parameters in the URL.
    ///
    /// # Errors
    /// If the server is unreachable or returns an error ([`ServerError`]).
    pub(crate) async fn post_with(&self, path: &str, params: &Params<'_>) -> anyhow::Result<String> {
        self.post(&format!("{path}?{}", query_string(params))).await
    }

    /// Posts `body`, a compressed protobuf push, and returns the response regardless of its status.
    ///
    /// # Errors
    /// If the server is unreachable.
    pub(crate) async fn push(&self, body: Bytes) -> anyhow::Result<Response> {
        let request = self
            .http
            .post(self.url(PUSH_PATH))
            .header(header::CONTENT_TYPE, "application/x-protobuf")
            .header(header::CONTENT_ENCODING, "snappy")
            .body(body)
            .timeout(self.timeout);
        self.send(request).await
    }

    /// Opens a websocket to `path`. It has no timeout once it is open.
    ///
    /// # Errors
    /// If the server is unreachable, returns an error ([`ServerError`]) or does not upgrade the connection.
    pub(crate) async fn websocket(&self, path: &str, params: Params<'_>) -> anyhow::Result<WebSocket> {
        let key = generate_key();
        let mut url = self.url(path);
        url.set_query(Some(&query_string(&params)));
        let request = self
            .http
            .get(url)
            .header(header::CONNECTION, "Upgrade")
            .header(header::UPGRADE, "websocket")
            .header(header::SEC_WEBSOCKET_VERSION, "13")
            .header(header::SEC_WEBSOCKET_KEY, &key);
        // reqwest's timeout would keep running while lines arrive.
        let response = tokio::time::timeout(self.timeout, self.send(request))
            .await
            .map_err(|_| anyhow!("{} did not answer within {:?}", self.base, self.timeout))??;
        let response = self.query_result(response).await?;
        let accept = response.headers().get(header::SEC_WEBSOCKET_ACCEPT).map(HeaderValue::as_bytes);
        if response.status() != StatusCode::SWITCHING_PROTOCOLS
            || accept != Some(derive_accept_key(key.as_bytes()).as_bytes())
        {
            return Err(anyhow!(
                "{} did not open a WebSocket (it answered {}); check that proxies pass on upgrade requests",
                self.base,
                response.status()
            ));
        }
        let upgraded = response.upgrade().await.context("cannot upgrade the connection to a WebSocket")?;
        Ok(WebSocket::from_raw_socket(upgraded, Role::Client, None).await)
    }

    /// The address of the web UI, without any login.
    pub(crate) fn page_url(&self) -> Url {
        let mut url = self.base.clone();
        // These fail only for an address without a host.
        let _ = url.set_password(None).and(url.set_username(""));
        url
    }

    fn url(&self, path: &str) -> Url {
        self.base.join(path).expect("a path joined to an http address is one")
    }

    async fn send(&self, request: RequestBuilder) -> anyhow::Result<Response> {
        // The context names the address. reqwest's error would repeat it with the whole query.
        request.send().await.map_err(|error| {
            let context = match error.is_timeout() {
                true => format!("{} did not answer within {:?}", self.base, self.timeout),
                false => format!("cannot reach {}", self.base),
            };
            root_cause(error.without_url()).context(context)
        })
    }
}

/// Most redirects turn a push into a GET without its lines, whose success would pass for the push's.
fn redirect(attempt: Attempt<'_>) -> Action {
    let is_push = attempt.previous().first().is_some_and(|url| url.path().ends_with(PUSH_PATH));
    let keeps_body = matches!(attempt.status(), StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT);
    if is_push && !(keeps_body && attempt.url().path().ends_with("/push")) {
        return attempt.stop();
    }
    Policy::default().redirect(attempt)
}

/// The innermost cause. The layers added by reqwest and hyper say only that something failed.
fn root_cause(error: reqwest::Error) -> anyhow::Error {
    if let Some(refusal) = Refusal::find(&error) {
        return refusal.clone().into();
    }
    let mut root: &dyn std::error::Error = &error;
    while let Some(source) = root.source() {
        root = source;
    }
    anyhow!(root.to_string())
}

/// Passes a successful response through.
///
/// # Errors
/// A [`ServerError`] for any other response.
pub(crate) async fn error_for_status(response: Response) -> anyhow::Result<Response> {
    let status = response.status();
    if status.is_success() || status == StatusCode::SWITCHING_PROTOCOLS {
        return Ok(response);
    }
    let name = response.headers().get(ErrorCode::HEADER).and_then(|name| name.to_str().ok()).unwrap_or("").to_owned();
    let path = response.url().path().to_owned();
    let text = excerpt(&response.bytes().await.unwrap_or_default());
    Err(ServerError { status, code: ErrorCode::received(&name, status.as_u16(), &text), text, path }.into())
}

fn excerpt(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(&body[..body.len().min(ERROR_TEXT_BYTES_MAX)]);
    let more = if body.len() > ERROR_TEXT_BYTES_MAX { " …" } else { "" };
    format!("{}{more}", text.trim())
}

/// Form-encodes the parameters. The API accepts this encoding in query strings, too.
fn query_string(params: &Params<'_>) -> String {
    let mut scratch = Url::parse("http://x").expect("a constant address");
    if !params.is_empty() {
        scratch.query_pairs_mut().extend_pairs(params);
    }
    scratch.query().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_route_for_operators_names_its_component() {
        let message = |path: &str, text: &str| {
            let (status, code) = (StatusCode::NOT_FOUND, ErrorCode::received("", 404, text));
            ServerError { status, code, text: text.to_owned(), path: path.to_owned() }.to_string()
        };
        assert_eq!(
            message("/tenants/usage", "<html><h1>404 Not Found</h1></html>"),
            "the server answered 404 Not Found (point --addr at a query frontend; the chart's gateway routes \
             /tenants/usage only with closed.enabled)"
        );
        assert!(message("/prefix/compactor/run", "").contains("at a compactor;"));
        assert!(message("/compactor/ring", "").contains("at any process;"));
        assert_eq!(
            message("/loki/api/v1/labels", "no route"),
            "the server answered 404 Not Found: no route (check that --addr is the address of Skald or Loki)"
        );
    }

    #[test]
    fn an_error_page_of_a_proxy_becomes_one_line() {
        let message = |status: u16, path: &str, text: &str| {
            let (code, status) = (ErrorCode::received("", status, text), StatusCode::from_u16(status).unwrap());
            ServerError { status, code, text: text.to_owned(), path: path.to_owned() }.to_string()
        };
        let page = "<html>\r\n<head><title>Error</title></head>\r\n<body><center>nginx</center></body>\r\n</html>";
        assert_eq!(
            message(502, "/loki/api/v1/delete", page),
            "the server answered 502 Bad Gateway (a proxy's error page for /loki/api/v1/delete: the proxy got no valid \
             response from a compactor; run `skaldctl status` to find a failing process, or read the proxy's log)"
        );
        for (status, expect) in [(503, "could not serve"), (504, "timed out waiting for Skald"), (403, "rejected")] {
            let text = message(status, "/loki/api/v1/labels", &format!("<!DOCTYPE HTML>\n{}", page.to_uppercase()));
            assert!(text.contains(expect) && !text.contains(['<', '\n']), "{text}");
            assert_eq!(text.contains("skaldctl status"), status >= 500, "{text}");
        }
        for text in ["empty ring", "<nil> is not a number", "parse error in <html>"] {
            assert!(message(500, "/loki/api/v1/labels", text).ends_with(text));
        }
    }

    #[test]
    fn parameters_are_encoded() {
        let params = vec![("query", "{a=\"b c\"} |~ `x+&%`".to_owned()), ("match[]", "é".to_owned())];
        assert_eq!(query_string(&params), "query=%7Ba%3D%22b+c%22%7D+%7C%7E+%60x%2B%26%25%60&match%5B%5D=%C3%A9");
        assert_eq!(query_string(&vec![]), "");
    }
}
