//! A proxy that adds TLS and SASL to the mock broker, which has neither.
//!
//! Kafka's protocol: <https://kafka.apache.org/protocol>. SCRAM: RFC 5802.

use std::{
    io,
    net::SocketAddr,
    num::NonZeroU32,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::{Engine, prelude::BASE64_STANDARD};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};
use tokio_rustls::TlsAcceptor;

pub(super) const USER: &str = "skald";
pub(super) const PASSWORD: &str = "open sesame";

const METADATA: u16 = 3;
const FIND_COORDINATOR: u16 = 10;
const SASL_HANDSHAKE: u16 = 17;
const API_VERSIONS: u16 = 18;
const SASL_AUTHENTICATE: u16 = 36;
const SASL_AUTHENTICATION_FAILED: u16 = 58;

const SALT: &[u8] = b"salt";
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).unwrap();

/// A running proxy.
pub(super) struct Front {
    pub(super) address: SocketAddr,
    broker: SocketAddr,
    tls: Option<TlsAcceptor>,
    /// The SASL mechanism that clients must use, if any.
    mechanism: Option<&'static str>,
    /// Number of failed handshakes and logins.
    pub(super) rejected: AtomicUsize,
}

impl Front {
    pub(super) async fn start(broker: &str, tls: Option<TlsAcceptor>, mechanism: Option<&'static str>) -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, broker) = (listener.local_addr().unwrap(), broker.parse().unwrap());
        let front = Arc::new(Self { address, broker, tls, mechanism, rejected: AtomicUsize::new(0) });
        let serving = Arc::clone(&front);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(Arc::clone(&serving).accept(client));
            }
        });
        front
    }

    async fn accept(self: Arc<Self>, client: TcpStream) -> io::Result<()> {
        match &self.tls {
            None => self.serve(client).await,
            Some(tls) => self.serve(tls.accept(client).await.inspect_err(|_| self.reject())?).await,
        }
    }

    fn reject(&self) {
        self.rejected.fetch_add(1, Ordering::Relaxed);
    }

    async fn serve(&self, mut client: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
        let mut broker = TcpStream::connect(self.broker).await?;
        let mut login = Login { is_done: self.mechanism.is_none(), ..Login::default() };
        loop {
            let request = read(&mut client).await?;
            let number = |at: usize| u16::from_be_bytes([request[at], request[at + 1]]);
            // The header has the API key, the version, the correlation ID and the client ID.
            let (key, id, body) = (number(0), &request[4..8], &request[10 + usize::from(number(8))..]);
            let response = match (key, self.mechanism) {
                (SASL_HANDSHAKE, Some(mechanism)) if &body[2..] == mechanism.as_bytes() => [id, &[0; 6]].concat(),
                (SASL_AUTHENTICATE, Some(mechanism)) => {
                    match login.step(mechanism, &String::from_utf8_lossy(&body[4..])) {
                        Some(reply) => [id, &[0; 4], &(reply.len() as u32).to_be_bytes(), reply.as_bytes()].concat(),
                        None => {
                            self.reject();
                            [id, &SASL_AUTHENTICATION_FAILED.to_be_bytes(), &[0; 6]].concat()
                        }
                    }
                }
                _ if key == API_VERSIONS || login.is_done => {
                    write(&mut broker, &request).await?;
                    self.adapt(key, read(&mut broker).await?)
                }
                _ => return Err(io::ErrorKind::PermissionDenied.into()),
            };
            write(&mut client, &response).await?;
        }
    }

    /// Makes a response of the broker announce SASL, and the address of this proxy.
    fn adapt(&self, key: u16, mut response: Vec<u8>) -> Vec<u8> {
        match key {
            // The mock rejects the versions that have another layout.
            API_VERSIONS if response[4..6] == [0, 0] => {
                response[9] += 2;
                let added = [SASL_HANDSHAKE, 0, 1, SASL_AUTHENTICATE, 0, 0];
                response.splice(10..10, added.into_iter().flat_map(u16::to_be_bytes));
            }
            METADATA | FIND_COORDINATOR => {
                let encode = |address: SocketAddr| [&b"127.0.0.1\0\0"[..], &address.port().to_be_bytes()].concat();
                let (from, to) = (encode(self.broker), encode(self.address));
                if let Some(at) = response.windows(from.len()).position(|window| window == from) {
                    response[at..at + to.len()].copy_from_slice(&to);
                }
            }
            _ => {}
        }
        response
    }
}

/// The server's side of a SASL exchange.
#[derive(Default)]
struct Login {
    /// SCRAM's first two messages.
    transcript: Option<String>,
    is_done: bool,
}

impl Login {
    /// Returns the reply to `message`, or `None` if the login fails.
    fn step(&mut self, mechanism: &str, message: &str) -> Option<String> {
        let (derivation, algorithm) = match mechanism {
            "SCRAM-SHA-256" => (pbkdf2::PBKDF2_HMAC_SHA256, hmac::HMAC_SHA256),
            "SCRAM-SHA-512" => (pbkdf2::PBKDF2_HMAC_SHA512, hmac::HMAC_SHA512),
            _ => {
                self.is_done = message == format!("\0{USER}\0{PASSWORD}");
                return self.is_done.then(String::new);
            }
        };
        let Some(transcript) = self.transcript.take() else {
            let bare = message.strip_prefix("n,,")?;
            let nonce = bare.strip_prefix(&format!("n={USER},r="))?;
            let reply = format!("r={nonce}server,s={},i={ITERATIONS}", BASE64_STANDARD.encode(SALT));
            self.transcript = Some(format!("{bare},{reply}"));
            return Some(reply);
        };
        let (without_proof, proof) = message.rsplit_once(",p=")?;
        let transcript = format!("{transcript},{without_proof}");
        let sign = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(algorithm, key), text.as_bytes());
        let mut salted = vec![0; algorithm.digest_algorithm().output_len()];
        pbkdf2::derive(derivation, ITERATIONS, SALT, PASSWORD.as_bytes(), &mut salted);
        let client_key = sign(&salted, "Client Key");
        let signature = sign(digest::digest(algorithm.digest_algorithm(), client_key.as_ref()).as_ref(), &transcript);
        let expected: Vec<u8> = client_key.as_ref().iter().zip(signature.as_ref()).map(|(a, b)| a ^ b).collect();
        self.is_done = BASE64_STANDARD.encode(expected) == proof;
        let server_signature = sign(sign(&salted, "Server Key").as_ref(), &transcript);
        self.is_done.then(|| format!("v={}", BASE64_STANDARD.encode(server_signature)))
    }
}

async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut message = vec![0; stream.read_u32().await? as usize];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

async fn write(stream: &mut (impl AsyncWrite + Unpin), message: &[u8]) -> io::Result<()> {
    stream.write_all(&[&(message.len() as u32).to_be_bytes(), message].concat()).await?;
    stream.flush().await
}
