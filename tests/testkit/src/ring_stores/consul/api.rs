//! Consul's `/v1/kv` with blocking queries, and `/v1/txn` with one conditional operation.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use anyhow::{Context, Result, bail};
use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use tokio::sync::watch;

type Reply = Response<Full<Bytes>>;

pub(super) struct Api {
    token: &'static str,
    data: watch::Sender<Data>,
}

struct Data {
    /// The index of the latest write.
    index: u64,
    /// The index and the value of each key.
    pairs: BTreeMap<String, (u64, Vec<u8>)>,
}

impl Data {
    /// Writes a key, and returns its index. An unchanged value keeps its index.
    fn put(&mut self, key: &str, value: Vec<u8>) -> u64 {
        if let Some((index, _)) = self.pairs.get(key).filter(|(_, known)| *known == value) {
            return *index;
        }
        self.index += 1;
        self.pairs.insert(key.to_owned(), (self.index, value));
        self.index
    }
}

impl Api {
    pub(super) fn new(token: &'static str) -> Self {
        Self { token, data: watch::Sender::new(Data { index: 1, pairs: BTreeMap::new() }) }
    }

    /// Responds to a request. An error closes the connection.
    pub(super) async fn respond(self: Arc<Self>, request: Request<Incoming>) -> Result<Reply> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let is_allowed = match head.headers.get("x-consul-token") {
            Some(token) if token != self.token => return reply(StatusCode::FORBIDDEN, None, "ACL not found"),
            token => token.is_some(),
        };
        let path = percent_decode_str(head.uri.path()).decode_utf8()?;
        let pairs = head.uri.query().unwrap_or_default().split('&');
        let query: BTreeMap<&str, &str> = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, ""))).collect();
        match (head.method, path.strip_prefix("/v1/kv/")) {
            (Method::GET, Some(key)) => self.read(key, &query, is_allowed).await,
            (Method::PUT, Some(key)) if is_allowed => {
                self.data.send_modify(|data| _ = data.put(key, body.to_vec()));
                reply(StatusCode::OK, None, "true")
            }
            (Method::PUT, None) if path == "/v1/txn" && is_allowed => self.transact(&serde_json::from_slice(&body)?),
            (Method::PUT, None) if path == "/v1/txn" => rollback("Permission denied"),
            _ => reply(StatusCode::NOT_FOUND, None, ""),
        }
    }

    /// Reads keys. Those that the client may not read are left out without an error.
    async fn read(&self, key: &str, query: &BTreeMap<&str, &str>, is_allowed: bool) -> Result<Reply> {
        if let Some(after) = query.get("index") {
            let after: u64 = after.parse()?;
            let wait = query.get("wait").and_then(|wait| wait.strip_suffix("ms")).context("wait in ms")?.parse()?;
            let mut data = self.data.subscribe();
            let _ = tokio::time::timeout(Duration::from_millis(wait), data.wait_for(|data| data.index > after)).await;
        }
        let data = self.data.borrow();
        let matches = |name: &str| if query.contains_key("recurse") { name.starts_with(key) } else { name == key };
        let pairs = data.pairs.iter().filter(|(name, _)| is_allowed && matches(name));
        let pairs: Vec<Value> = pairs.map(|(name, (index, value))| pair(name, *index, value)).collect();
        match pairs.is_empty() {
            true => reply(StatusCode::NOT_FOUND, Some(data.index), ""),
            false => reply(StatusCode::OK, Some(data.index), Value::from(pairs)),
        }
    }

    fn transact(&self, operations: &Value) -> Result<Reply> {
        let operation = &operations[0]["KV"];
        let (key, expected) =
            (operation["Key"].as_str().context("Key")?, operation["Index"].as_u64().context("Index")?);
        let value = match operation["Verb"].as_str() {
            Some("cas") => Some(STANDARD.decode(operation["Value"].as_str().unwrap_or_default())?),
            Some("delete-cas") => None,
            verb => bail!("unknown verb {verb:?}"),
        };
        let mut results = None;
        self.data.send_modify(|data| {
            let current = data.pairs.get(key).map(|(index, _)| *index);
            results = match value {
                Some(value) if current.unwrap_or(0) == expected => {
                    Some(json!([{"KV": pair(key, data.put(key, value), &[])}]))
                }
                None if current.is_none_or(|index| index == expected) => {
                    data.index += u64::from(data.pairs.remove(key).is_some());
                    Some(json!([]))
                }
                _ => None,
            };
        });
        match results {
            Some(results) => reply(StatusCode::OK, None, json!({"Results": results, "Errors": null})),
            None => rollback(&format!("failed to set key {key:?}, index is stale")),
        }
    }
}

fn pair(key: &str, index: u64, value: &[u8]) -> Value {
    let value = (!value.is_empty()).then(|| STANDARD.encode(value));
    json!({"LockIndex": 0, "Key": key, "Flags": 0, "Value": value, "ModifyIndex": index})
}

fn rollback(reason: &str) -> Result<Reply> {
    reply(StatusCode::CONFLICT, None, json!({"Results": null, "Errors": [{"OpIndex": 0, "What": reason}]}))
}

fn reply(status: StatusCode, index: Option<u64>, body: impl ToString) -> Result<Reply> {
    let response =
        index.into_iter().fold(Response::builder(), |response, index| response.header("x-consul-index", index));
    Ok(response.status(status).body(body.to_string().into())?)
}
