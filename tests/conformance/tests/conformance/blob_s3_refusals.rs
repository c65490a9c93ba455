//! The S3 store and the startup probe against servers that lack a feature. A minimal mock server returns the responses
//! from each service's documentation.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};
use std::{assert_matches, collections::BTreeMap};

use bytes::Bytes;
use skald_blob::{
    BlobError, BlobStore, MeteredStore, ProbeResult, S3Checksum, S3Config, S3Encryption, S3Options, S3Store,
    probe_create_only,
};

/// A mock's errors for `PUT` with `If-None-Match` and for any request, and whether it supports suffix ranges.
#[derive(Clone, Copy)]
struct Service {
    conditional: Option<(u16, &'static str)>,
    any: Option<(u16, &'static str)>,
    suffix: bool,
    /// Whether it takes one write a second to a key, as Cloudflare R2 does.
    throttles: bool,
}

const GOOD: Service = Service { conditional: None, any: None, suffix: true, throttles: false };

#[derive(Clone, Debug, Default)]
struct Request {
    line: String,
    headers: BTreeMap<String, String>,
    body: Vec<u8>,
}

/// The body of each object, and the time of its write.
type Objects = Mutex<BTreeMap<String, (Vec<u8>, Instant)>>;

type Log = Arc<Mutex<Vec<Request>>>;

/// Serves one in-memory bucket, one request per connection, until the process exits.
fn serve(service: Service) -> (S3Config, Log) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let log = Log::default();
    let (objects, seen) = (Arc::new(Mutex::new(BTreeMap::new())), log.clone());
    thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let (objects, seen) = (objects.clone(), seen.clone());
            thread::spawn(move || respond(stream, service, &objects, &seen));
        }
    });
    let config = S3Config {
        bucket: "logs".into(),
        endpoint: Some(endpoint),
        access_key_id: Some("id".into()),
        secret_access_key: Some("secret".into()),
        allow_http: true,
        ..S3Config::default()
    };
    (config, log)
}

fn respond(mut stream: TcpStream, service: Service, objects: &Objects, seen: &Log) {
    let mut reader = BufReader::new(stream.try_clone().unwrap());
    let mut request = Request::default();
    reader.read_line(&mut request.line).unwrap();
    let mut line = String::new();
    while reader.read_line(&mut line).is_ok() && line.trim() != "" {
        let (name, value) = line.trim().split_once(": ").unwrap_or((line.trim(), ""));
        request.headers.insert(name.to_lowercase(), value.to_owned());
        line.clear();
    }
    let length = request.headers.get("content-length").map_or(0, |length| length.parse().unwrap());
    request.body.resize(length, 0);
    reader.read_exact(&mut request.body).unwrap();
    let conditional = request.headers.contains_key("if-none-match");
    let path = request.line.split([' ', '?']).nth(1).unwrap().to_owned();
    let method = request.line.split(' ').next().unwrap().to_owned();
    let range = request.headers.get("range").cloned();
    let body = request.body.clone();
    seen.lock().unwrap().push(request);
    let mut objects = objects.lock().unwrap();
    let rejection = service.any.or(service.conditional.filter(|_| conditional));
    let is_recent = objects.get(&path).is_some_and(|(_, written)| written.elapsed() < Duration::from_secs(1));
    let (status, head, body) = match (method.as_str(), rejection) {
        (_, Some((status, code))) => {
            let text = format!("<Error><Code>{code}</Code><Message>No.</Message></Error>");
            (status, String::new(), text.into_bytes())
        }
        ("PUT", None) if service.throttles && is_recent => (429, String::new(), Vec::new()),
        ("PUT", None) if conditional && objects.contains_key(&path) => (412, String::new(), Vec::new()),
        ("PUT", None) => {
            objects.insert(path, (body, Instant::now()));
            (200, String::new(), Vec::new())
        }
        ("GET", None) => match (objects.get(&path).map(|(body, _)| body.clone()), range) {
            (None, _) => (404, String::new(), b"<Error><Code>NoSuchKey</Code></Error>".to_vec()),
            (Some(body), Some(range)) if service.suffix => {
                let last: usize = range.strip_prefix("bytes=-").unwrap().parse().unwrap();
                let (start, size) = (body.len() - last, body.len());
                (206, format!("Content-Range: bytes {start}-{}/{size}\r\n", size - 1), body[start..].to_vec())
            }
            (Some(body), _) => (200, String::new(), body),
        },
        ("POST", None) => {
            (200, String::new(), delete_all(&String::from_utf8(body).unwrap(), &mut objects).into_bytes())
        }
        _ => (204, String::new(), Vec::new()),
    };
    let modified = "Last-Modified: Tue, 01 Dec 2026 00:00:00 GMT\r\nETag: \"1\"\r\nConnection: close\r\n";
    let length = body.len();
    write!(stream, "HTTP/1.1 {status} X\r\n{modified}{head}Content-Length: {length}\r\n\r\n").unwrap();
    stream.write_all(&body).unwrap();
}

/// Answers `DeleteObjects` as Garage does, which lists a missing key as an error. The key `locked` is denied.
fn delete_all(request: &str, objects: &mut BTreeMap<String, (Vec<u8>, Instant)>) -> String {
    let keys = request.split("<Key>").skip(1).filter_map(|rest| rest.split('<').next());
    let results = keys.map(|key| {
        let error = |code| format!("<Error><Code>{code}</Code><Key>{key}</Key><Message>No.</Message></Error>");
        match objects.remove(&format!("/logs/{key}")) {
            Some(_) => format!("<Deleted><Key>{key}</Key></Deleted>"),
            None if key == "locked" => error("AccessDenied"),
            None => error("NoSuchKey"),
        }
    });
    format!("<DeleteResult>{}</DeleteResult>", results.collect::<String>())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_key_among_the_errors_of_a_delete_is_no_failure() {
    let store = S3Store::new(&serve(GOOD).0).unwrap();
    store.put("a", Bytes::from_static(b"x")).await.unwrap();
    store.delete(&["missing".into(), "a".into()]).await.unwrap();
    assert_eq!(store.get("a").await, Err(BlobError::NotFound { key: "a".into() }));
    let error = store.delete(&["locked".into(), "missing".into()]).await.unwrap_err();
    assert!(error.to_string().contains("AccessDenied"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_probe_classifies_missing_features() {
    let refusing = |status, code| Service { conditional: Some((status, code)), ..GOOD };
    let broken = |status, code| Service { any: Some((status, code)), ..GOOD };
    let table = [
        (GOOD, "atomic", ""),
        (Service { throttles: true, ..GOOD }, "atomic", ""),
        // https://www.backblaze.com/docs/cloud-storage-s3-compatible-api: unknown headers are rejected.
        (refusing(501, "NotImplemented"), "unfit", "501 Not Implemented: NotImplemented: No."),
        (refusing(404, "NoSuchKey"), "unfit", "only where there is none"),
        (refusing(403, "AccessDenied"), "unfit", "docs/object-stores.md lists others, with their conditions"),
        (Service { suffix: false, ..GOOD }, "unfit", "the end of an object"),
        // https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
        (broken(404, "NoSuchBucket"), "unreachable", "NoSuchBucket"),
        (broken(403, "InvalidAccessKeyId"), "unreachable", "InvalidAccessKeyId"),
        (broken(503, "ServiceUnavailable"), "unreachable", "ServiceUnavailable"),
    ];
    for (service, expect, text) in table {
        let (config, _) = serve(service);
        let found = probe_create_only(&S3Store::new(&config).unwrap()).await;
        let (name, message) = match &found {
            ProbeResult::Atomic => ("atomic", String::new()),
            ProbeResult::Unsuitable { .. } => ("unfit", found.problem().unwrap()),
            ProbeResult::Unreachable(error) => ("unreachable", error.to_string()),
            _ => ("other", String::new()),
        };
        assert!(name == expect && message.contains(text), "{expect} {text}: {found:?}");
    }
}

/// The headers are those of <https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html>.
#[tokio::test(flavor = "multi_thread")]
async fn each_write_says_how_it_is_stored() {
    let (config, log) = serve(GOOD);
    let encryption = S3Encryption::Kms { key: "k1".into(), context: Some(r#"{"a":"b"}"#.into()) };
    let options = S3Options { encryption, ..S3Options::default() };
    let store = S3Store::new(&S3Config { options, ..config }).unwrap();
    store.create("a", Bytes::from_static(b"x")).await.unwrap();
    store.put("b", Bytes::from_static(b"x")).await.unwrap();
    store.get("b").await.unwrap();
    let seen = log.lock().unwrap().clone();
    assert_eq!(seen.len(), 3);
    for (request, writes) in seen.iter().zip([true, true, false]) {
        for (header, value) in [
            ("x-amz-server-side-encryption", "aws:kms"),
            ("x-amz-server-side-encryption-aws-kms-key-id", "k1"),
            ("x-amz-server-side-encryption-context", "eyJhIjoiYiJ9"),
            ("x-amz-checksum-crc32", "jNwWgw=="),
        ] {
            assert_eq!(request.headers.get(header).map(String::as_str), writes.then_some(value), "{request:?}");
            assert_eq!(request.headers["authorization"].contains(header), writes, "signed: {request:?}");
        }
        // A bucket's policy may deny signatures in the URL.
        assert!(!request.line.contains('?'), "{}", request.line);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_endpoint_fails_immediately() {
    for endpoint in ["https://${S3_ENDPOINT}", "http://minio:port", "minio:9000", "http://my minio:9000", ""] {
        let config = S3Config { bucket: "logs".into(), endpoint: Some(endpoint.into()), ..S3Config::default() };
        let error = S3Store::new(&config).err().unwrap();
        assert_matches!(error, BlobError::Other { .. }, "{endpoint}: {error}");
    }
}

/// Azure's responses pass through the same mapping.
#[tokio::test(flavor = "multi_thread")]
async fn archived_objects_are_recognised() {
    for (status, code, expect) in [
        (403, "InvalidObjectState", "is archived"),
        (409, "BlobArchived", "is archived"),
        (403, "AccessDenied", "denies access"),
        (403, "AccessDenied", "/a responds with 403 Forbidden: AccessDenied: No."),
        (409, "OperationAborted", "object store failed"),
    ] {
        let (config, _) = serve(Service { any: Some((status, code)), ..GOOD });
        let error = S3Store::new(&config).unwrap().get("a").await.unwrap_err();
        assert!(error.to_string().contains(expect), "{code}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_large_long_lived_objects_get_the_storage_class() {
    let (config, log) = serve(GOOD);
    let options =
        S3Options { storage_class: Some("STANDARD_IA".into()), checksum: S3Checksum::Md5, ..S3Options::default() };
    let store = MeteredStore::new(Arc::new(S3Store::new(&S3Config { options, ..config }).unwrap()));
    let large = Bytes::from(vec![0; 300_000]);
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(&large).unwrap();
    store.put("a", large.clone()).await.unwrap();
    store.create_from_file("b", file.path()).await.unwrap();
    store.put_long_lived("c", large.clone()).await.unwrap();
    store.create_long_lived("d", file.path()).await.unwrap();
    store.put_long_lived("e", large.slice(..100_000)).await.unwrap();
    let seen = log.lock().unwrap().clone();
    let classes: Vec<_> =
        seen.iter().map(|request| request.headers.get("x-amz-storage-class").map(String::as_str)).collect();
    assert_eq!(classes, [None, None, Some("STANDARD_IA"), Some("STANDARD_IA"), None]);
    for request in &seen[..4] {
        assert_eq!(request.headers["content-md5"], "SiHeelj7jsuaGx8IowaCaQ==");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_are_repeated_after_every_status_that_may_pass() {
    for any in [(408, "RequestTimeout"), (500, "InternalError"), (502, "BadGateway")] {
        let (config, seen) = serve(Service { any: Some(any), ..GOOD });
        let error = S3Store::new(&config).unwrap().get("k").await.unwrap_err();
        assert_matches!(error, BlobError::Unavailable { .. }, "{error}");
        assert_eq!(seen.lock().unwrap().len(), 4, "{any:?}");
    }
}

/// Queries wait such an error out, and so survive the restart of a node.
#[tokio::test(flavor = "multi_thread")]
async fn minio_without_a_read_quorum_counts_as_throttling() {
    let (config, _) = serve(Service { any: Some((503, "SlowDownRead")), ..GOOD });
    let error = S3Store::new(&config).unwrap().get("k").await.unwrap_err();
    assert_matches!(error, BlobError::Throttled { .. }, "{error}");
}

/// Fewer requests would not help, and a lowered rate would excuse the failing probes of writes.
#[tokio::test(flavor = "multi_thread")]
async fn minio_without_a_write_quorum_is_an_outage_that_does_not_lower_the_rate() {
    let (config, _) = serve(Service { any: Some((503, "SlowDownWrite")), ..GOOD });
    let pacer = skald_blob::Pacer::default();
    let store = skald_blob::open_paced(&skald_blob::StoreConfig::S3(config.into()), pacer.clone()).unwrap();
    for key in ["a", "b", "c", "d", "e"] {
        let error = store.create(key, Bytes::from_static(b"v")).await.unwrap_err();
        assert_matches!(&error, BlobError::Ambiguous { reason, .. } if reason.contains("no write quorum"), "{error}");
    }
    assert!(!pacer.status().is_lowered);
}

/// This depends on the words of the HTTP library.
#[tokio::test(flavor = "multi_thread")]
async fn refused_connections_do_not_lower_the_rate() {
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let config = S3Config { endpoint: Some(format!("http://{}", closed.local_addr().unwrap())), ..serve(GOOD).0 };
    let pacer = skald_blob::Pacer::default();
    let store = skald_blob::open_paced(&skald_blob::StoreConfig::S3(config.into()), pacer.clone()).unwrap();
    for key in ["a", "b", "c", "d", "e"] {
        assert!(store.get(key).await.unwrap_err().is_transient());
    }
    assert!(!pacer.status().is_lowered);
}
