//! Live tails end either permanently with a reason, or so that clients reconnect.

use std::{io::ErrorKind::ConnectionReset, time::Duration};

use futures::{SinkExt, StreamExt};
use skald_memory::Part;
use tokio_tungstenite::tungstenite::{Error, Message, error::ProtocolError};
use tokio_util::sync::CancellationToken;

use super::{
    fakes::World,
    live::{Socket, connect, serve_until},
};

const LONG: Duration = Duration::from_secs(3_600);

/// Returns the close code and reason that a client sees. Clients report a missing close frame as 1006.
async fn end(socket: &mut Socket) -> (u16, String) {
    loop {
        match socket.next().await {
            Some(Ok(Message::Close(Some(frame)))) => return (frame.code.into(), frame.reason.to_string()),
            Some(Ok(Message::Close(None))) => return (1005, String::new()),
            Some(Ok(_)) => {}
            Some(Err(Error::Protocol(ProtocolError::ResetWithoutClosingHandshake))) => return (1006, String::new()),
            // The test server does not wait for the client's last messages, such as a pong.
            Some(Err(Error::Io(error))) if error.kind() == ConnectionReset => return (1006, String::new()),
            other => panic!("{other:?}"),
        }
    }
}

/// Reads until the first ping, which shows that the tail has started.
async fn begun(socket: &mut Socket) {
    while !matches!(socket.next().await.unwrap().unwrap(), Message::Ping(_)) {}
}

#[tokio::test]
async fn user_errors_end_a_tail_with_a_reason() {
    let world = World::new(&[]).await;
    let address = serve_until(&world, LONG, CancellationToken::new()).await;
    assert_eq!(connect(&address, "query={app=%22a%22}&delay_for=9").await.unwrap_err(), 400);
    assert_eq!(connect(&address, "query=rate({app=%22a%22}[1m])").await.unwrap_err(), 400);

    let mut open = Vec::new();
    for _ in 0..10 {
        open.push(connect(&address, "query={app=%22a%22}").await.unwrap());
    }
    let mut socket = connect(&address, "query={app=%22a%22}").await.unwrap();
    let reason = "max concurrent tail requests limit exceeded, count > limit (11 > 10): max_concurrent_tail_requests";
    assert_eq!(end(&mut socket).await, (1011, reason.into()));
}

#[tokio::test]
async fn healthy_tails_end_so_that_clients_reconnect() {
    let world = World::new(&[]).await;
    let address = serve_until(&world, Duration::from_millis(1), CancellationToken::new()).await;
    let mut socket = connect(&address, "query={app=%22a%22}").await.unwrap();
    assert_eq!(end(&mut socket).await, (1006, String::new()));

    let stop = CancellationToken::new();
    let address = serve_until(&world, LONG, stop.clone()).await;
    let mut socket = connect(&address, "query={app=%22a%22}").await.unwrap();
    begun(&mut socket).await;
    stop.cancel();
    assert_eq!(end(&mut socket).await, (1006, String::new()));
    // A client that reconnects during shutdown is rejected.
    assert_eq!(connect(&address, "query={app=%22a%22}").await.unwrap_err(), 503);

    (0..3).for_each(|i| world.kill(i));
    let address = serve_until(&world, LONG, CancellationToken::new()).await;
    assert_eq!(connect(&address, "query={app=%22a%22}").await.unwrap_err(), 503);
}

#[tokio::test]
async fn a_large_message_of_the_client_or_a_lack_of_memory_ends_a_tail() {
    let world = World::new(&[]).await;
    let address = serve_until(&world, LONG, CancellationToken::new()).await;
    let mut socket = connect(&address, "query={app=%22a%22}").await.unwrap();
    socket.send(Message::Text("x".repeat(5000).into())).await.unwrap();
    // The test server resets a connection with unread input, which may lose the reason.
    let (code, reason) = end(&mut socket).await;
    assert!(code == 1006 || reason.contains("5000 > 4096"), "{code} {reason}");

    let others = world.executor.memory.share(Part::Tails);
    others.force_hold(world.executor.memory.limit() / 2);
    let mut socket = connect(&address, "query={app=%22a%22}").await.unwrap();
    let (_, reason) = end(&mut socket).await;
    assert!(reason.starts_with("no memory for more tails") && reason.contains("common.memory_limit"), "{reason}");
}

#[tokio::test]
async fn a_tail_without_a_quorum_ends_so_that_its_client_reconnects() {
    let world = World::new(&[]).await;
    world.kill(0);
    let address = serve_until(&world, LONG * 24, CancellationToken::new()).await;
    let mut socket = connect(&address, "query={app=%22a%22}&cursor=new").await.unwrap();
    // The first cursor follows the stored lines.
    while !socket.next().await.unwrap().unwrap().is_text() {}
    let open = || world.executor.metrics.tail_active.get();
    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(90)).await;
    world.kill(1);
    tokio::time::sleep(Duration::from_secs(25)).await;
    assert_eq!(open(), 1, "it outlasts one failed replica, and the restart of another");
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(open(), 0);
    tokio::time::resume();
    let mut rest = Vec::new();
    // Read as bytes, because the client's pongs would fail first.
    let _ = tokio::io::AsyncReadExt::read_to_end(socket.get_mut(), &mut rest).await;
    assert!(!rest.windows(2).any(|code| code == 1011u16.to_be_bytes()), "a close frame is final");
    assert_eq!(connect(&address, "query={app=%22a%22}").await.unwrap_err(), 503);
}
