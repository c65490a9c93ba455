//! The Azure store against Azurite, including its error reporting.

use std::{
    assert_matches,
    future::pending,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use axum::{
    Router,
    extract::{Request, State},
    http::{Method, StatusCode},
};
use bytes::Bytes;
use futures::future::{join, join_all, try_join_all};
use parking_lot::Mutex;
use skald_blob::{AzureConfig, AzureLogin, AzureStore, BlobError, BlobStore, StoreTls};
use skald_conformance::blob::blob_suite;
use skald_testkit::emulators::{ACCOUNT, ACCOUNT_KEY, BUCKET, Emulator};

fn config(emulator: &Emulator) -> AzureConfig {
    AzureConfig {
        account: ACCOUNT.into(),
        container: BUCKET.into(),
        endpoint: format!("{}/{ACCOUNT}", emulator.url()),
        authority: None,
        login: AzureLogin::AccountKey(ACCOUNT_KEY.into()),
        tls: StoreTls::default(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn blob_azure() {
    let emulator = Emulator::azure().await.unwrap();
    let store = AzureStore::new(&config(&emulator)).unwrap();
    blob_suite(&store).await;
    // More keys than fit in one page or one delete request. Azurite ignores the start key of a listing, and the store
    // must compensate.
    let keys: Vec<String> = (0..1100).map(|i| format!("pages/{i:05}")).collect();
    for chunk in keys.chunks(50) {
        try_join_all(chunk.iter().map(|key| store.put(key, Bytes::from_static(b"x")))).await.unwrap();
    }
    for (after, limit) in [(9, 1085), (1050, 10), (1090, 100), (5, 1)] {
        let found = store.list("pages/", Some(&keys[after]), limit).await.unwrap();
        let expect = &keys[after + 1..keys.len().min(after + 1 + limit)];
        assert_eq!(found.iter().map(|m| &m.key).collect::<Vec<_>>(), expect.iter().collect::<Vec<_>>());
    }
    store.delete(&keys).await.unwrap();
    assert!(store.list("pages/", None, 1).await.unwrap().is_empty());
}

/// A shared access signature for the emulator's account, with all rights on containers and objects until 2099.
const SIGNATURE: &str = "sv=2020-12-06&ss=b&srt=co&sp=rwdlc&se=2099-01-01T00%3A00%3A00Z\
                         &sig=xqvbuQnDX6pV5NW3ub7LzGak6RXdrKffHLdaI62j1BM%3D";

#[tokio::test(flavor = "multi_thread")]
async fn blob_azure_with_a_shared_access_signature() {
    let emulator = Emulator::azure().await.unwrap();
    let login = AzureLogin::Signature(SIGNATURE.into());
    let store = AzureStore::new(&AzureConfig { login, ..config(&emulator) }).unwrap();
    blob_suite(&store).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_clients_of_one_container_race() {
    let emulator = Emulator::azure().await.unwrap();
    let open = || Arc::new(AzureStore::new(&config(&emulator)).unwrap());
    let stores = [open(), open()];
    for round in 0..20 {
        let key = format!("race/{round}");
        let results = join_all((0..8).map(|i| stores[i % 2].create(&key, Bytes::from(vec![0; 1000 + i])))).await;
        assert_eq!(results.iter().filter(|r| r.is_ok()).count(), 1, "{results:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn azure_errors_are_classified() {
    let emulator = Emulator::azure().await.unwrap();
    let good = config(&emulator);
    let body = || Bytes::from_static(b"x");
    let wrong = AzureLogin::AccountKey("d3Jvbmc=".into());
    let wrong = AzureStore::new(&AzureConfig { login: wrong, ..good.clone() }).unwrap();
    for error in [
        wrong.create("k", body()).await.unwrap_err(),
        wrong.put("k", body()).await.unwrap_err(),
        wrong.get("k").await.unwrap_err(),
        wrong.list("", None, 1).await.unwrap_err(),
    ] {
        assert_matches!(error, BlobError::Denied { .. }, "{error}");
        assert!(!error.to_string().contains("d3Jvbmc"), "{error}");
    }
    let missing = AzureStore::new(&AzureConfig { container: "missing".into(), ..good.clone() }).unwrap();
    for error in [missing.create("k", body()).await.unwrap_err(), missing.list("", None, 1).await.unwrap_err()] {
        assert_matches!(&error, BlobError::Other { reason, .. } if reason.contains("ContainerNotFound"), "{error}");
    }
    drop(emulator);
    let error = AzureStore::new(&good).unwrap().create("k", body()).await.unwrap_err();
    assert_matches!(error, BlobError::Unavailable { .. }, "{error}");
}

/// A service principal exchanges its secret for a token and sends the token with each request.
#[tokio::test(flavor = "multi_thread")]
async fn azure_gets_the_token_of_an_application() {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let answer = |State(seen): State<Arc<Mutex<Vec<String>>>>, request: Request| async move {
        let caller = request.headers().get("authorization").map_or("", |value| value.to_str().unwrap()).to_owned();
        let path = request.uri().path().to_owned();
        let body = axum::body::to_bytes(request.into_body(), 1 << 20).await.unwrap();
        seen.lock().push(format!("{path} {caller} {}", String::from_utf8_lossy(&body)));
        match path.ends_with("/token") {
            // <https://learn.microsoft.com/entra/identity-platform/v2-oauth2-client-creds-grant-flow>
            true => (StatusCode::OK, r#"{"token_type": "Bearer", "expires_in": 3599, "access_token": "TOKEN"}"#),
            false => (StatusCode::CREATED, ""),
        }
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let routes = Router::new().fallback(answer).with_state(seen.clone());
    tokio::spawn(async move { axum::serve(listener, routes).await });
    let login = AzureLogin::ServicePrincipal {
        tenant_id: "tenant".into(),
        client_id: "application".into(),
        client_secret: "secret".into(),
    };
    let (account, container) = (ACCOUNT.into(), BUCKET.into());
    let config = AzureConfig {
        account,
        container,
        endpoint: url.clone(),
        authority: Some(url),
        login,
        tls: StoreTls::default(),
    };
    let store = AzureStore::new(&config).unwrap();
    store.create("a/b", Bytes::from_static(b"x")).await.unwrap();
    store.create("a/c", Bytes::from_static(b"y")).await.unwrap();
    let seen = seen.lock();
    assert!(seen[0].starts_with("/tenant/oauth2/v2.0/token"), "{seen:?}");
    for part in ["client_id=application", "client_secret=secret", "grant_type=client_credentials"] {
        assert!(seen[0].contains(part), "{seen:?}");
    }
    assert_eq!(seen[1..], ["/logs/a/b Bearer TOKEN x", "/logs/a/c Bearer TOKEN y"]);
}

/// The point at which the first request to a [`hanging_container`] hangs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Hang {
    Before,
    AfterWriting,
}

/// Returns a store for a one-blob container that never responds to its first request, and the blob. Status codes:
/// <https://learn.microsoft.com/rest/api/storageservices/blob-service-error-codes>.
async fn hanging_container(hang: Hang, blob: Option<Bytes>) -> (AzureStore, Arc<Mutex<Option<Bytes>>>) {
    let (blob, is_first) = (Arc::new(Mutex::new(blob)), Arc::new(AtomicBool::new(true)));
    let stored = blob.clone();
    let answer = move |request: Request| async move {
        let hangs = is_first.swap(false, Ordering::Relaxed);
        if hangs && hang == Hang::Before {
            return pending().await;
        }
        let (head, body) = request.into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        let answer = match (head.method, &mut *stored.lock()) {
            (Method::PUT, Some(_)) if head.headers.contains_key("if-none-match") => {
                (StatusCode::CONFLICT, "<Error><Code>BlobAlreadyExists</Code></Error>")
            }
            (Method::PUT, blob) => {
                *blob = Some(body);
                (StatusCode::CREATED, "")
            }
            (Method::DELETE, blob) => (blob.take().map_or(StatusCode::NOT_FOUND, |_| StatusCode::ACCEPTED), ""),
            (other, _) => panic!("{other}"),
        };
        if hangs { pending().await } else { answer }
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, Router::new().fallback(answer)).await });
    let (account, container, login) = (ACCOUNT.into(), BUCKET.into(), AzureLogin::AccountKey(ACCOUNT_KEY.into()));
    let config = AzureConfig { account, container, endpoint, authority: None, login, tls: StoreTls::default() };
    (AzureStore::new(&config).unwrap(), blob)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hanging_write_to_azure_is_hedged() {
    // The long body stalls halfway, when the socket's buffers are full.
    let creates =
        [(4, Hang::Before), (12 << 20, Hang::Before), (4, Hang::AfterWriting)].map(|(len, hang)| async move {
            let (store, blob) = hanging_container(hang, None).await;
            let body: Bytes = (0..len).map(|i| (i % 251) as u8).collect();
            match (store.create("k", body.clone()).await, hang) {
                (Ok(()), Hang::Before) | (Err(BlobError::Ambiguous { .. }), Hang::AfterWriting) => {}
                other => panic!("{len} bytes: {other:?}"),
            }
            assert!(*blob.lock() == Some(body), "{len} bytes, {hang:?}");
        });
    let others = [Hang::Before, Hang::AfterWriting].map(|hang| async move {
        let (store, blob) = hanging_container(hang, Some("old".into())).await;
        store.put("k", "new".into()).await.unwrap();
        assert_eq!(*blob.lock(), Some("new".into()), "{hang:?}");
        let (store, blob) = hanging_container(hang, Some("old".into())).await;
        store.delete(&["k".to_owned()]).await.unwrap();
        assert_eq!(*blob.lock(), None, "{hang:?}");
    });
    let all = join(join_all(creates), join_all(others));
    tokio::time::timeout(Duration::from_secs(14), all).await.expect("before any request's timeout");
}
