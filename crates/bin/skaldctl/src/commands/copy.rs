//! `copy`: reads lines page by page, oldest first, and pushes them to another tenant or server.
//!
//! [`source`] reads a page, [`batches`] divides it into pushes, and [`state`] saves the position once the target has
//! answered them all. A copy that resumes therefore sends at most one page again, and skips nothing.

mod batches;
mod source;
mod state;

use anyhow::{Context, anyhow, bail, ensure};
use skald_http_formats::MAY_LACK_LINES;
use skald_logql::syntax::ast::Stage;

use self::{
    batches::Batch,
    source::{Page, Source},
    state::State,
};
use crate::{
    cli::{CopyArgs, ServerArgs},
    client::Client,
    error::Usage,
    notes,
    progress::Progress,
    pushing::{self, Outcome},
    session::Session,
    table::{self, counted},
    time::rfc3339_nanos,
};

/// Attempts of a push that the target answers with 429. They take about an hour.
const LIMITED_TRIES_MAX: u32 = 120;

/// Attempts of a query, unless `--retries` asks for more. They outlast the restart of a server.
const SOURCE_RETRIES_MIN: u32 = 9;

/// Number of streams that the report of a refused push names.
const STREAMS_NAMED_MAX: usize = 20;

/// Runs `copy`.
///
/// # Errors
/// If a server fails for good, or the copy has ended but may differ from the source.
pub(crate) async fn run(session: &Session, server: &ServerArgs, args: &CopyArgs) -> anyhow::Result<()> {
    check_query(&args.query)?;
    let target_args = target_args(server, args);
    let target = Client::new(&target_args)?;
    let place =
        |client: &Client, args: &ServerArgs| format!("{} {}", client.page_url(), args.org_id().unwrap_or_default());
    let (from, to) = (place(&session.client, server), place(&target, &target_args));
    ensure!(from != to, Usage("the target is the source; give --target-addr or --target-org-id another value".into()));

    let job = format!("{} {:?} from {from} to {to}", args.query, args.range);
    let mut state = match State::load(&args.state, &job)? {
        Some(state) => {
            let at = rfc3339_nanos(state.reached_ns, &session.zone);
            session.notes.print(&format!("resuming at {at}, after {}", counted(state.lines, "line")));
            state
        }
        None => State::new(job, args.range.resolve(session.now, &session.zone)?),
    };
    // With this tag, the source fails a query instead of answering without its ingesters.
    let tags = server.query_tags.iter().map(String::as_str).chain(["source=copy"]).collect::<Vec<_>>().join(",");
    let retries = server.retries.max(SOURCE_RETRIES_MIN);
    let mut source =
        Source::connect(ServerArgs { query_tags: Some(tags), retries, ..server.clone() }, &args.query).await?;
    state.save(&args.state)?;

    let copy = Copy { session, target, progress: Progress::new(session.notes, false) };
    let copied = copy.pages(&mut source, &mut state, args).await;
    copy.progress.finish();
    copied.with_context(|| format!("stopped after {}; the same command resumes", counted(state.lines, "line")))?;
    State::remove(&args.state)?;
    session.notes.print(&format!("sent {} ({})", counted(state.lines, "line"), table::bytes(state.bytes)));
    let faults = state.faults();
    ensure!(faults.is_empty(), "the copy may differ from the source: {}", faults.join("; "));
    Ok(())
}

/// Refuses stages that change lines or labels, because the result would be no copy.
fn check_query(query: &str) -> anyhow::Result<()> {
    let expr = skald_logql::parse_log_selector(query).map_err(|error| anyhow!(Usage(error.to_string())))?;
    let changes = |stage: &&Stage| {
        use Stage::{Decolorize, Drop, Keep, LabelFormat, LineFormat, Unpack};
        matches!(stage, Decolorize | Drop(_) | Keep(_) | LabelFormat(_) | LineFormat(_) | Unpack)
    };
    match expr.stages.iter().find(changes) {
        Some(stage) => bail!(Usage(format!("a copy keeps lines and labels as they are, so it cannot have `{stage}`"))),
        None => Ok(()),
    }
}

fn target_args(source: &ServerArgs, args: &CopyArgs) -> ServerArgs {
    let org_id = args.target_org_id.clone().or(source.org_id());
    let Some(addr) = args.target_addr.clone() else {
        let mut same = ServerArgs { org_id, ..source.clone() };
        same.headers.retain(|header| !header.trim_start().to_ascii_lowercase().starts_with("x-scope-orgid"));
        return same;
    };
    ServerArgs {
        addr: Some(addr),
        org_id,
        headers: args.target_headers.clone(),
        username: args.target_username.clone(),
        password: args.target_username.as_ref().and(args.target_password.clone()),
        bearer_token_file: args.target_bearer_token_file.clone(),
        ca_cert: args.target_ca_cert.clone(),
        timeout: source.timeout,
        ..ServerArgs::default()
    }
}

struct Copy<'a> {
    session: &'a Session,
    target: Client,
    progress: Progress,
}

impl Copy<'_> {
    /// Copies from the position in `state` to its end. Each page is read while the one before it is sent.
    async fn pages(&self, source: &mut Source, state: &mut State, args: &CopyArgs) -> anyhow::Result<()> {
        let (resumed_ns, resumed_bytes, end_ns) = (state.reached_ns, state.bytes, state.end_ns);
        let mut read = source.page(state.position.clone(), end_ns).await;
        while let Some(page) = read.context("the source")? {
            let (next, before) = (page.next.clone(), state.bytes);
            let sent;
            (sent, read) = tokio::join!(self.send(page, state), source.page(next.clone(), end_ns));
            sent.context("the target")?;
            state.position = next;
            state.save(&args.state)?;

            let share_left =
                end_ns.abs_diff(state.reached_ns) as f64 / state.reached_ns.abs_diff(resumed_ns).max(1) as f64;
            self.progress.advance(state.bytes - before);
            let left = ((state.bytes - resumed_bytes) as f64 * share_left) as u64;
            self.progress.continue_with(format!("up to {}", self.time(state.reached_ns)), left);
        }
        Ok(())
    }

    /// Sends the lines of `page`, and counts them and all faults in `state`.
    async fn send(&self, page: Page, state: &mut State) -> anyhow::Result<()> {
        // The client has printed these warnings.
        state.has_gaps |= page.warnings.iter().any(|warning| warning.starts_with(MAY_LACK_LINES));
        for (labels, timestamp) in &page.changed {
            let time = self.time(*timestamp);
            self.print(&format!(
                "warning: a line of {labels} at {time} is no UTF-8, and is sent with U+FFFD for its invalid bytes"
            ));
        }
        state.changed_lines += page.changed.len() as u64;
        let (mut lines, mut bytes) = (0, 0);
        for batch in batches::of(page.streams) {
            let body = pushing::encode(&batch.request)?;
            let note = |text: &str| self.progress.suspend(|| self.session.notes.print(text));
            match pushing::send(&self.target, body, LIMITED_TRIES_MAX, note).await? {
                Outcome::Stored => {}
                Outcome::Rejected(error) => {
                    state.refused_pushes += 1;
                    self.report(&batch, &error);
                }
                Outcome::GivenUp(error, tries) => return Err(error.context(format!("given up after {tries} tries"))),
            }
            lines += batch.request.streams.iter().map(|stream| stream.entries.len() as u64).sum::<u64>();
            bytes += batch.line_bytes;
        }
        (state.lines, state.bytes, state.reached_ns) = (state.lines + lines, state.bytes + bytes, page.reached_ns);
        Ok(())
    }

    /// The target stores the valid part of a push, and its message need not name all that it refused. So this names the
    /// whole push.
    fn report(&self, batch: &Batch, error: &anyhow::Error) {
        let mut text = format!("warning: the target refused some or all lines of this push: {error:#}");
        for (stream, (first, last)) in batch.request.streams.iter().zip(&batch.times).take(STREAMS_NAMED_MAX) {
            let lines = counted(stream.entries.len() as u64, "line");
            text += &format!("\n  {}: {lines} from {} to {}", stream.labels, self.time(*first), self.time(*last));
        }
        if let Some(others @ [_, ..]) = batch.times.get(STREAMS_NAMED_MAX..) {
            let (first, last) = others.iter().fold(others[0], |all, times| (all.0.min(times.0), all.1.max(times.1)));
            let streams = counted(others.len() as u64, "more stream");
            text += &format!("\n  {streams} from {} to {}", self.time(first), self.time(last));
        }
        self.print(&text);
    }

    fn time(&self, nanos: i64) -> String {
        rfc3339_nanos(nanos, &self.session.zone)
    }

    fn print(&self, text: &str) {
        self.progress.suspend(|| notes::print(text));
    }
}
