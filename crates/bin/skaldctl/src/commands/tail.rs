//! `tail`: follows lines over a websocket, and reconnects when the connection is lost.
//!
//! A new connection resumes at the cursor of the last message, and the lines that it repeats are not printed again. A
//! server without cursors resumes at the newest printed timestamp, which can miss lines.

mod position;

use std::{io::Write, time::Duration};

use anyhow::{Context, anyhow};
use futures::{SinkExt, StreamExt};
use skald_runtime::Backoff;
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::Message;

use crate::{
    cli::TailArgs,
    client::{WebSocket, is_permanent},
    notes,
    output::Printer,
    paging::lines,
    params::nanos_param,
    response::TailMessage,
    session::Session,
    time::rfc3339_millis,
    values::Moment,
};
use position::Position;

/// Idle time before a ping is sent. After the same time again, the connection counts as lost. Loki sends its own pings
/// every second.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// A connection that lasts this long, or delivers lines, resets the count of failures.
const STABLE_AFTER: Duration = Duration::from_secs(10);
/// Consecutive failures before giving up. With the backoff they take about a minute.
const FAILURES_MAX: u32 = 10;
/// Delay after the first failure. It doubles with each further failure, up to [`DELAY_MAX`].
const DELAY_MIN: Duration = Duration::from_millis(500);
const DELAY_MAX: Duration = Duration::from_secs(10);
/// Line limit after a reconnection, for servers without cursors.
const CATCH_UP_LINES: u64 = 1000;

/// Runs `tail` until interrupted.
///
/// # Errors
/// If the server is unreachable at first or for too long, rejects the request, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &TailArgs) -> anyhow::Result<()> {
    // Cancellation only drops the connection, since every message is printed in one step.
    tokio::select! {
        done = follow(session, args) => done,
        interrupted = tokio::signal::ctrl_c() => interrupted.context("cannot install the handler for Ctrl-C"),
    }
}

async fn follow(session: &Session, args: &TailArgs) -> anyhow::Result<()> {
    let from = args.from.clone().unwrap_or(Moment::BeforeNow(args.since));
    let mut position = Position::new(from.resolve(session.now, &session.zone)?);
    let mut printer = Printer::to_stdout(session, &args.output);
    let (mut failures, mut backoff) = (0, Backoff::new(DELAY_MIN, DELAY_MAX));
    let mut connected_once = false;
    loop {
        let started = Instant::now();
        let printed_before = position.printed();
        let lost = match session.client.websocket("loki/api/v1/tail", params(args, &position)).await {
            Ok(mut socket) => {
                connected_once = true;
                position.reconnected();
                let reason = read(session, &mut socket, &mut position, &mut printer).await?;
                if position.printed() > printed_before || started.elapsed() > STABLE_AFTER {
                    failures = 0;
                    backoff.reset();
                }
                reason
            }
            Err(error) if !connected_once || is_permanent(&error) => return Err(error),
            Err(error) => format!("{error:#}"),
        };
        failures += 1;
        if failures > FAILURES_MAX {
            return Err(anyhow!("{lost} (tried {FAILURES_MAX} times)"));
        }
        let delay = backoff.next_delay();
        session.notes.print(&format!("{lost}; reconnecting in {:.1} s", delay.as_secs_f64()));
        sleep(delay).await;
    }
}

/// Prints lines until the connection is lost, and returns the reason.
async fn read<W: Write>(
    session: &Session,
    socket: &mut WebSocket,
    position: &mut Position,
    printer: &mut Printer<W>,
) -> anyhow::Result<String> {
    let mut ping_sent = false;
    let mut is_resuming = position.cursor().is_some();
    loop {
        let message = match timeout(IDLE_TIMEOUT, socket.next()).await {
            Ok(Some(Ok(message))) => message,
            Ok(Some(Err(error))) => return Ok(format!("the connection was lost ({error})")),
            Ok(None) => return Ok("the server closed the connection".to_owned()),
            Err(_) if ping_sent => return Ok("the server did not answer a ping".to_owned()),
            Err(_) => {
                if let Err(error) = socket.send(Message::Ping(Default::default())).await {
                    return Ok(format!("the connection was lost ({error})"));
                }
                ping_sent = true;
                continue;
            }
        };
        ping_sent = false;
        let body = match message {
            Message::Text(text) => bytes::Bytes::from(text),
            Message::Binary(body) => body,
            Message::Close(Some(frame)) => {
                return Ok(format!("the server ended the tail ({} {})", u16::from(frame.code), frame.reason));
            }
            Message::Close(None) => return Ok("the server ended the tail".to_owned()),
            Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => continue,
        };
        let message: TailMessage =
            serde_json::from_slice(&body).context("cannot parse the server's live tail message")?;
        // Missing lines are reported even with --quiet.
        if std::mem::take(&mut is_resuming) && message.cursor.is_none() {
            notes::print("this server cannot resume a tail, so lines may be missing");
        }
        if let Some(note) = dropped_note(session, &message) {
            notes::print(&note);
        }
        let fresh = position.accept(lines(message.streams), message.cursor);
        if !fresh.is_empty() {
            printer.live_lines(&fresh)?;
        }
    }
}

fn dropped_note(session: &Session, message: &TailMessage) -> Option<String> {
    let listed = message.dropped_entries.as_ref()?;
    let example = listed.first()?;
    Some(format!(
        "{} lines were dropped, because this tail fell behind; one is of {} at {}",
        message.dropped_count.unwrap_or(listed.len() as u64),
        example.labels,
        rfc3339_millis(example.timestamp, &session.zone)
    ))
}

fn params<'a>(args: &TailArgs, position: &Position) -> Vec<(&'a str, String)> {
    let cursor = position.cursor();
    let limit = if cursor.is_some() { args.limit.max(CATCH_UP_LINES) } else { args.limit };
    let mut params = vec![("query", args.query.clone()), ("start", nanos_param(position.start()))];
    // Without a limit, the server's default applies.
    params.extend((limit > 0).then(|| ("limit", limit.to_string())));
    params.extend((args.delay_for > 0).then(|| ("delay_for", args.delay_for.to_string())));
    params.push(("cursor", cursor.unwrap_or_else(|| "new".to_owned())));
    params
}
