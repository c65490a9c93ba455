//! Memcached's text protocol on one connection.
//!
//! After an error or a cancelled request, the position in the response is unknown and the connection must be dropped.

use std::{collections::HashMap, io, time::Duration};

use bytes::Bytes;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufStream};

use super::key::KEY_BYTES_MAX;
use crate::VALUE_BYTES_MAX;

/// Maximum length of a response line: a key and a few numbers.
const LINE_BYTES_MAX: u64 = KEY_BYTES_MAX as u64 + 100;

/// Memcached reads a longer lifetime as a Unix time.
const TTL_SECONDS_MAX: u64 = 30 * 24 * 60 * 60;

/// A stream with or without TLS.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A key and a value as they are sent.
pub(super) struct Item {
    pub(super) key: String,
    pub(super) value: Bytes,
}

/// The response to a `set`.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SetOutcome {
    Stored,
    /// The item exceeds the server's size limit.
    TooLarge,
    /// The server has another reason, such as a lack of memory.
    Rejected(String),
}

pub(super) struct Connection(BufStream<Box<dyn Stream>>);

impl Connection {
    pub(super) fn new(stream: impl Stream + 'static) -> Self {
        Self(BufStream::new(Box::new(stream)))
    }

    /// Reads `keys`, which must not be empty, and returns those that were found.
    pub(super) async fn get(&mut self, keys: &[String]) -> io::Result<HashMap<String, Bytes>> {
        self.0.write_all(format!("get {}\r\n", keys.join(" ")).as_bytes()).await?;
        self.0.flush().await?;
        let mut found = HashMap::new();
        for _ in 0..=keys.len() {
            let line = self.line().await?;
            if line == "END" {
                return Ok(found);
            }
            let (key, bytes) = value_header(&line).ok_or_else(|| unexpected(&line))?;
            let mut value = vec![0; bytes + 2];
            self.0.read_exact(&mut value).await?;
            if !value.ends_with(b"\r\n") {
                return Err(unexpected("a value of another length than announced"));
            }
            value.truncate(bytes);
            found.insert(key.to_owned(), value.into());
        }
        Err(unexpected("more values than keys"))
    }

    /// Writes `items` in one round trip. Their responses must fit in the socket's buffer.
    pub(super) async fn set(&mut self, items: &[Item], ttl: Duration) -> io::Result<Vec<SetOutcome>> {
        let seconds = ttl.as_secs().clamp(1, TTL_SECONDS_MAX);
        for Item { key, value } in items {
            self.0.write_all(format!("set {key} 0 {seconds} {}\r\n", value.len()).as_bytes()).await?;
            self.0.write_all(value).await?;
            self.0.write_all(b"\r\n").await?;
            // Memcached stalls on a command that follows a large value in the same TLS record.
            self.0.flush().await?;
        }
        let mut outcomes = Vec::with_capacity(items.len());
        for _ in items {
            let line = self.line().await?;
            outcomes.push(match line.as_str() {
                "STORED" => SetOutcome::Stored,
                "SERVER_ERROR object too large for cache" => SetOutcome::TooLarge,
                text if text == "NOT_STORED" || text.starts_with("SERVER_ERROR") => SetOutcome::Rejected(line),
                _ => return Err(unexpected(&line)),
            });
        }
        Ok(outcomes)
    }

    async fn line(&mut self) -> io::Result<String> {
        let mut line = Vec::new();
        (&mut self.0).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await?;
        match line.strip_suffix(b"\r\n") {
            Some(line) => Ok(String::from_utf8_lossy(line).into_owned()),
            None if line.is_empty() => Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the connection was closed")),
            None => Err(unexpected(&String::from_utf8_lossy(&line))),
        }
    }
}

/// The key and the length in `VALUE <key> <flags> <length>`.
fn value_header(line: &str) -> Option<(&str, usize)> {
    let mut words = line.strip_prefix("VALUE ")?.split(' ');
    let (key, bytes) = (words.next()?, words.nth(1)?.parse().ok()?);
    (bytes <= VALUE_BYTES_MAX).then_some((key, bytes))
}

fn unexpected(response: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("unexpected response: {}", response.escape_debug()))
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;

    #[tokio::test]
    async fn only_well_formed_responses_are_read() {
        let endless = "x".repeat(10_000);
        for (response, expect) in [
            ("END\r\n", Ok(None)),
            ("VALUE k 0 5\r\nEND\r\n\r\nEND\r\n", Ok(Some("END\r\n"))),
            ("VALUE k 7 0 99\r\n\r\nEND\r\n", Ok(Some(""))),
            ("", Err("closed")),
            ("CLIENT_ERROR unauthenticated\r\n", Err("unauthenticated")),
            ("VALUE k 0 1\r\nabc\r\nEND\r\n", Err("another length")),
            ("VALUE k 0 9\r\nabc", Err("eof")),
            ("VALUE k 0 99999999999\r\n", Err("unexpected response")),
            ("VALUE k 0 0\r\n\r\nVALUE j 0 0\r\n\r\nEND\r\n", Err("more values")),
            (&endless, Err("unexpected response")),
        ] {
            let mut connection = Connection::new(tokio::io::join(Cursor::new(response.to_owned()), tokio::io::sink()));
            match (connection.get(&["k".to_owned()]).await, expect) {
                (Ok(found), Ok(value)) => assert_eq!(found.get("k").map(|v| &v[..]), value.map(str::as_bytes)),
                (Err(error), Err(text)) => assert!(error.to_string().contains(text), "{response}: {error}"),
                (got, _) => panic!("{response}: {got:?}"),
            }
        }
    }
}
