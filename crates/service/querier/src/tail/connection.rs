//! Runs a session for a client until one of them, or the querier, ends it.

use std::time::Duration;

use axum::extract::ws::Message;
use futures::{Sink, SinkExt};
use skald_model::TenantId;
use skald_server::{TailClient, TailEnd};
use tokio::{
    sync::mpsc,
    time::{MissedTickBehavior, interval, sleep, timeout},
};

use super::{CLOSE_TIMEOUT, TailHub, feed::Feed, memory::TailMemory, request::TailParams, session::Session};

/// Pings keep proxies from closing a quiet tail.
const PING_PERIOD: Duration = Duration::from_secs(1);

/// Number of encoded messages queued for the client.
const MESSAGES_AHEAD: usize = 1;

pub(super) async fn serve(
    hub: &TailHub,
    tenant: TenantId,
    params: TailParams,
    feed: Feed,
    memory: TailMemory,
    mut client: TailClient,
) {
    let (messages, outgoing) = mpsc::channel(MESSAGES_AHEAD);
    let session = Session::new(hub, tenant, params, feed, memory, messages);
    let mut writer = Box::pin(write(&mut client.sink, outgoing));
    // The session can be dropped at any point, since each message has the cursor that is valid after it.
    let end = tokio::select! {
        result = session.run() => match result {
            // Another querier may have a quorum. If none has, the client's next attempt gets the reason.
            Ok(()) => TailEnd::Reconnect,
            Err(failure) => TailEnd::with_reason(&failure.to_string()),
        },
        () = hub.sent_away.notified() => TailEnd::Reconnect,
        () = &mut writer => TailEnd::ClientClosed,
        end = &mut client.ended => end,
        // The client may reconnect to a less loaded querier.
        () = sleep(hub.max_duration) => TailEnd::Reconnect,
        () = hub.shutdown.cancelled() => TailEnd::Reconnect,
    };
    if end != TailEnd::ClientClosed {
        // The writer stops after the queued messages.
        let _ = timeout(CLOSE_TIMEOUT, &mut writer).await;
    }
    drop(writer);
    end.send(&mut client.sink).await;
}

/// Writes messages and pings until the channel closes or the client disconnects.
async fn write(sink: &mut (impl Sink<Message> + Unpin), mut messages: mpsc::Receiver<String>) {
    let mut pings = interval(PING_PERIOD);
    pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let message = tokio::select! {
            text = messages.recv() => match text {
                Some(text) => Message::Text(text.into()),
                None => return,
            },
            _ = pings.tick() => Message::Ping(Default::default()),
        };
        if sink.send(message).await.is_err() {
            return;
        }
    }
}
