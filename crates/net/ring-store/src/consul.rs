//! Consul's key-value store, through the HTTP interface of an agent.
//!
//! Writes are transactions of one operation, because only those return the new index. A watch is a series of blocking
//! queries, each of which returns all keys.

mod messages;

use std::time::Duration;

use async_trait::async_trait;
use reqwest::{
    Client, RequestBuilder, StatusCode, Url,
    header::{HeaderMap, HeaderValue},
    redirect::Policy,
};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep_until};

use self::messages::{Operation, Outcome, Pair};
use crate::{
    config::{quiet_max, read_interval, request_timeout},
    keys,
    store::{Change, Entry, Listing, RESPONSE_BYTES_MAX, Revision, Store, StoreError},
};

/// Port of an address that has neither a scheme nor a port.
const PORT_DEFAULT: u16 = 8500;

/// Maximum number of characters of a response in an error message.
const QUOTE_CHARS_MAX: usize = 200;

/// Settings of a [`Consul`] client.
pub struct ConsulConfig<'a> {
    /// `host:port` of the agent, or its URL.
    pub host: &'a str,
    /// The ACL token, or an empty string.
    pub token: &'a str,
    /// The configured key prefix.
    pub prefix: &'a str,
    /// The TLS settings for an `https://` URL.
    pub tls: Option<rustls::ClientConfig>,
    /// Interval between heartbeats, from which the timeouts follow.
    pub heartbeat_period: Duration,
}

/// A client of Consul.
pub struct Consul {
    client: Client,
    url: Url,
    namespace: String,
    period: Duration,
}

struct Response {
    status: StatusCode,
    headers: HeaderMap,
    body: Vec<u8>,
}

impl Consul {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// If the address or the token is malformed.
    pub fn new(config: ConsulConfig<'_>) -> Result<Self, StoreError> {
        let url = match config.host.trim_end_matches('/') {
            url if url.contains("://") => url.to_owned(),
            host if host.ends_with(']') || !host.contains(':') => format!("http://{host}:{PORT_DEFAULT}"),
            host => format!("http://{host}"),
        };
        let url =
            Url::parse(&url).ok().filter(Url::has_host).ok_or_else(|| StoreError::new("host is not an address"))?;
        let mut headers = HeaderMap::new();
        if !config.token.is_empty() {
            // A token from a file often ends with a newline.
            let token = HeaderValue::from_str(config.token.trim());
            let mut token = token.map_err(|_| StoreError::new("acl_token contains a control character"))?;
            token.set_sensitive(true);
            headers.insert("x-consul-token", token);
        }
        // A redirect would carry the token to another server.
        let client = Client::builder().default_headers(headers).redirect(Policy::none()).no_proxy();
        let client = match config.tls {
            Some(tls) => client.tls_backend_preconfigured(tls),
            None => client.tls_certs_only([]),
        };
        let client = client.build().map_err(|error| StoreError::caused_by(config.host, &error))?;
        // Consul's keys cannot begin with a slash.
        let namespace = keys::namespace(config.prefix.trim_start_matches('/'));
        Ok(Self { client, url, namespace, period: config.heartbeat_period })
    }

    /// Reads `key`, or all keys if it is empty. With `after`, waits a while for a change after that revision.
    async fn read(&self, key: &str, after: Option<Revision>) -> Result<Listing, StoreError> {
        let mut url = self.url_of(&format!("kv/{}{key}", self.namespace));
        let mut timeout = request_timeout(self.period);
        if key.is_empty() {
            url.query_pairs_mut().append_pair("recurse", "true");
        }
        if let Some(Revision(index)) = after {
            let wait = quiet_max(self.period);
            let wait_ms = format!("{}ms", wait.as_millis());
            // An index of 0 would not block.
            url.query_pairs_mut().append_pair("index", &index.max(1).to_string()).append_pair("wait", &wait_ms);
            // Consul adds up to a sixteenth.
            timeout += wait + wait / 16;
        }
        let response = self.send(self.client.get(url).timeout(timeout)).await?;
        let header = |name| response.headers.get(name).and_then(|value| value.to_str().ok());
        if header("x-consul-results-filtered-by-acls") == Some("true") {
            return Err(self.error(format!("the ACL token may not read the keys below {}", self.namespace)));
        }
        let (index, pairs): (u64, Vec<Pair>) = match (response.status, header("x-consul-index").map(str::parse)) {
            (StatusCode::OK, Some(Ok(index))) => (index, self.parse(&response)?),
            (StatusCode::NOT_FOUND, Some(Ok(index))) => (index, Vec::new()),
            _ => return Err(self.unexpected(&response)),
        };
        let entries = pairs.into_iter().filter_map(|pair| pair.into_entry(&self.namespace));
        Ok(Listing { revision: Revision(index), entries: entries.collect() })
    }

    /// Runs one conditional operation. Returns `None` on a conflict.
    async fn transact(&self, operation: Operation) -> Result<Option<Outcome>, StoreError> {
        let request = self.client.put(self.url_of("txn")).json(&[operation]).timeout(request_timeout(self.period));
        let response = self.send(request).await?;
        match response.status {
            StatusCode::OK => self.parse(&response).map(Some),
            // A missing permission has this status, too.
            StatusCode::CONFLICT => match self.parse::<Outcome>(&response)?.failure() {
                Some(reason) => Err(self.error(reason)),
                None => Ok(None),
            },
            _ => Err(self.unexpected(&response)),
        }
    }

    fn url_of(&self, path: &str) -> Url {
        let mut url = self.url.clone();
        url.path_segments_mut().expect("a URL with a host has a path").clear().push("v1").extend(path.split('/'));
        url
    }

    async fn send(&self, request: RequestBuilder) -> Result<Response, StoreError> {
        let failed = |error: reqwest::Error| StoreError::caused_by(&self.endpoint(), &error);
        let mut response = request.send().await.map_err(failed)?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(failed)? {
            if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
                return Err(self.error(format!("the response is larger than {RESPONSE_BYTES_MAX} bytes")));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(Response { status: response.status(), headers: std::mem::take(response.headers_mut()), body })
    }

    fn parse<T: DeserializeOwned>(&self, response: &Response) -> Result<T, StoreError> {
        serde_json::from_slice(&response.body).map_err(|_| self.unexpected(response))
    }

    fn unexpected(&self, response: &Response) -> StoreError {
        let quote: String = String::from_utf8_lossy(&response.body).chars().take(QUOTE_CHARS_MAX).collect();
        self.error(format!("unexpected response {}: {quote}", response.status))
    }

    fn error(&self, text: String) -> StoreError {
        StoreError::new(format!("{}: {text}", self.endpoint()))
    }
}

#[async_trait]
impl Store for Consul {
    fn name(&self) -> &'static str {
        "consul"
    }

    fn endpoint(&self) -> String {
        self.url.origin().ascii_serialization()
    }

    async fn list(&self) -> Result<Listing, StoreError> {
        self.read("", None).await
    }

    async fn watch(&self, since: Listing, report: &(dyn Fn(Vec<Change>) + Sync)) -> Result<(), StoreError> {
        let mut known = since;
        loop {
            let next_read = Instant::now() + read_interval(self.period);
            let listing = self.read("", Some(known.revision)).await?;
            let Some(changes) = changes(&known, &listing) else { return Ok(()) };
            if !changes.is_empty() {
                report(changes);
            }
            known = listing;
            sleep_until(next_read).await;
        }
    }

    async fn get(&self, key: &str) -> Result<Option<Entry>, StoreError> {
        Ok(self.read(key, None).await?.entries.remove(key))
    }

    async fn put(&self, key: &str, value: &[u8], expected: Revision) -> Result<Option<Revision>, StoreError> {
        let outcome = self.transact(Operation::put(format!("{}{key}", self.namespace), value, expected)).await?;
        let revision = |outcome: Outcome| outcome.revision().ok_or_else(|| self.error("no index returned".to_owned()));
        outcome.map(revision).transpose()
    }

    async fn delete(&self, key: &str, expected: Revision) -> Result<bool, StoreError> {
        Ok(self.transact(Operation::delete(format!("{}{key}", self.namespace), expected)).await?.is_some())
    }
}

/// The changes between two listings. `None` if an index went backwards, as it does when Consul loses data.
fn changes(old: &Listing, new: &Listing) -> Option<Vec<Change>> {
    let mut changes = Vec::new();
    for (key, entry) in &new.entries {
        match old.entries.get(key) {
            Some(known) if known == entry => {}
            Some(known) if known.revision >= entry.revision => return None,
            _ => changes.push(Change::Put(key.clone(), entry.clone())),
        }
    }
    let deleted = old.entries.keys().filter(|key| !new.entries.contains_key(*key));
    changes.extend(deleted.map(|key| Change::Delete(key.clone(), new.revision)));
    (new.revision >= old.revision).then_some(changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listings_are_compared_unless_the_history_restarted() {
        let entry = |revision| Entry { revision: Revision(revision), value: Vec::new() };
        let listing = |revision, entries: &[(&str, u64)]| Listing {
            revision: Revision(revision),
            entries: entries.iter().map(|(key, revision)| ((*key).to_owned(), entry(*revision))).collect(),
        };
        let old = listing(5, &[("a", 4), ("b", 5)]);
        for (new, expect) in [
            (old.clone(), Some(vec![])),
            (
                listing(7, &[("a", 6)]),
                Some(vec![Change::Put("a".into(), entry(6)), Change::Delete("b".into(), Revision(7))]),
            ),
            (listing(1, &[]), None),
            (listing(9, &[("a", 2), ("b", 9)]), None),
        ] {
            assert_eq!(changes(&old, &new), expect, "{new:?}");
        }
    }
}
