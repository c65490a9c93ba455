//! `copy`: reads lines page by page, oldest first, and pushes them to another tenant or server.
//!
//! [`identity`] makes sure that the target is not the source. [`source`] reads a page, [`batches`] divides it into pushes,
//! and [`state`] saves the position once the target has answered them all. A copy that resumes therefore sends at most one
//! page again, and skips nothing. At the end, [`check`] counts the lines in the target.

mod batches;
mod check;
mod identity;
mod source;
mod state;

use std::collections::BTreeSet;

use anyhow::{Context, anyhow, bail, ensure};
use skald_logql::{
    LogExpr, Matcher,
    syntax::ast::{LabelFilter, Stage},
};
use skald_model::{DETECTED_LEVEL, SERVICE_NAME_LABEL};

use self::{
    batches::Batch,
    check::Target,
    identity::Identity,
    source::{Page, Reader, Source},
    state::State,
};
use crate::{
    cli::{CopyArgs, ServerArgs},
    client::Client,
    error::Usage,
    notes,
    progress::Progress,
    pushing::{self, Expired, Outcome},
    session::Session,
    table::counted,
    time::{Range, rfc3339_nanos},
};

/// Attempts of a push that the target answers with 429. They take about an hour.
const LIMITED_TRIES_MAX: u32 = 120;

/// Retries of a query, unless `--retries` asks for more. Those of the source outlast the restart of a server. The target
/// may serve no queries at all.
const SOURCE_RETRIES_MIN: u32 = 9;
const TARGET_RETRIES_MIN: u32 = 2;

/// Number of streams that the report of a refused push names.
const STREAMS_NAMED_MAX: usize = 20;

/// Without this header, VictoriaLogs takes a line of JSON apart and does not keep its text.
const KEEP_LINES_WHOLE: &str = "VL-Loki-Disable-Message-Parsing: true";

/// Runs `copy`.
///
/// # Errors
/// If a server fails for good, or the copy has ended but may differ from the source.
pub(crate) async fn run(session: &Session, server: &ServerArgs, args: &CopyArgs) -> anyhow::Result<()> {
    let expr = check_query(&args.query)?;
    let source_args = for_queries(server.clone(), SOURCE_RETRIES_MIN);
    let mut target_args = for_queries(target_args(server, args), TARGET_RETRIES_MIN);
    target_args.headers.push(KEEP_LINES_WHOLE.to_owned());
    let (source_client, target_client) = (Client::new(&source_args)?, Client::new(&target_args)?);
    let place =
        |client: &Client, args: &ServerArgs| format!("{} {}", client.page_url(), args.org_id().unwrap_or_default());
    let (from, to) = (place(&source_client, server), place(&target_client, &target_args));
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
    // The session's client lacks the added retries, so a mistyped address fails at once.
    let own = Identity::of_source(&session.client).await?;
    let other = Identity::of(&target_client).await.context("request to the target failed")?;
    if let Some(other) = &other {
        own.check_target(other, source_client.page_url() == target_client.page_url())?;
    }

    let metadata_names = &source::metadata_names(&source_client).await.context("cannot read from the source")?;
    let source = Source { client: &source_client, query: &args.query, metadata_names, retries: source_args.retries };
    let unselected = unselected_names(&expr, metadata_names);
    let selector = target_selector(expr, metadata_names);
    let streams = Source { client: &target_client, query: &selector, retries: target_args.retries, ..source };
    let target = Target { streams, unselected, has_exports: other.is_some() };
    let copy = Copy { session, args, target, progress: Progress::new(session.notes, false) };
    let copied = copy.pages(source.read(Range { start: state.reached_ns, end: state.end_ns }), &mut state).await;
    copy.progress.finish();
    copied?;
    session.notes.print(&state.summary());

    let mut faults = state.faults();
    if args.unchecked {
        session.notes.print("the target's lines were not counted");
        faults.extend((state.refused_lines > 0).then(|| "the target refused lines".to_owned()));
    } else {
        // The count also decides about refused pushes: Loki refuses old lines that it already has.
        copy.count(source, &state).await?;
    }
    State::remove(&args.state)?;
    ensure!(faults.is_empty(), "the copy may differ from the source: {}", faults.join("; "));
    Ok(())
}

/// Refuses stages that change lines or labels, because the result would be no copy.
fn check_query(query: &str) -> anyhow::Result<LogExpr> {
    let expr = skald_logql::parse_log_selector(query).map_err(|error| anyhow!(Usage(error.to_string())))?;
    let changes = |stage: &&Stage| {
        use Stage::{Decolorize, Drop, Keep, LabelFormat, LineFormat, Unpack};
        matches!(stage, Decolorize | Drop(_) | Keep(_) | LabelFormat(_) | LineFormat(_) | Unpack)
    };
    match expr.stages.iter().find(changes) {
        Some(stage) => bail!(Usage(format!("a copy keeps lines and labels as they are, so it cannot have `{stage}`"))),
        None => Ok(expr),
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
        retries: source.retries,
        ..ServerArgs::default()
    }
}

/// Adds the options of the queries of a copy. With the tag, Skald fails a query instead of answering without its ingesters.
fn for_queries(args: ServerArgs, retries_min: u32) -> ServerArgs {
    let tags = args.query_tags.iter().map(String::as_str).chain(["source=copy"]).collect::<Vec<_>>().join(",");
    ServerArgs { query_tags: Some(tags), retries: args.retries.max(retries_min), nocache: true, ..args }
}

/// Returns a selector for at least the streams that `expr` creates in the target, whose selectors need not test the level
/// or `metadata_names`.
fn target_selector(mut expr: LogExpr, metadata_names: &[String]) -> String {
    const ANY_STREAM: &str = r#"{service_name=~".+"}"#;
    expr.stages.clear();
    expr.matchers.retain(|it| it.name() != DETECTED_LEVEL && metadata_names.iter().all(|name| name != it.name()));
    let selector = expr.to_string();
    if skald_logql::parse_log_selector(&selector).is_ok() { selector } else { ANY_STREAM.to_owned() }
}

/// Returns the labels and metadata that `expr` tests and its [`target_selector`] does not. The target sets the level and the
/// service itself if a line lacks them.
fn unselected_names(expr: &LogExpr, metadata_names: &[String]) -> BTreeSet<String> {
    let filters =
        expr.stages.iter().filter_map(|stage| if let Stage::LabelFilter(it) = stage { Some(it) } else { None });
    // Without the matchers on metadata, the selector may have to take all streams.
    let has_metadata = expr
        .matchers
        .iter()
        .any(|it| it.name() == DETECTED_LEVEL || metadata_names.iter().any(|name| name == it.name()));
    let of_matchers = expr.matchers.iter().filter(|_| has_metadata).map(Matcher::name);
    let names = of_matchers.chain(filters.flat_map(LabelFilter::names));
    names.filter(|name| ![DETECTED_LEVEL, SERVICE_NAME_LABEL].contains(name)).map(str::to_owned).collect()
}

struct Copy<'a> {
    session: &'a Session,
    args: &'a CopyArgs,
    target: Target<'a>,
    progress: Progress,
}

impl Copy<'_> {
    /// Copies from the position in `state` to its end.
    async fn pages(&self, mut reader: Reader<'_>, state: &mut State) -> anyhow::Result<()> {
        let (resumed_ns, resumed_bytes) = (state.reached_ns, state.bytes);
        let stopped =
            |state: &State| format!("stopped after {}; the same command resumes", counted(state.lines, "line"));
        // A range that the source refuses leaves no state behind.
        let mut next = reader.page().await.context("cannot read from the source")?;
        state.save(&self.args.state)?;
        let mut expired = Expired::default();
        while let Some(page) = next {
            let before = state.bytes;
            self.send(page, state, &mut expired)
                .await
                .context("request to the target failed")
                .with_context(|| stopped(state))?;
            state.save(&self.args.state)?;

            let share_left =
                state.end_ns.abs_diff(state.reached_ns) as f64 / state.reached_ns.abs_diff(resumed_ns).max(1) as f64;
            self.progress.advance(state.bytes - before);
            let left = ((state.bytes - resumed_bytes) as f64 * share_left) as u64;
            self.progress.continue_with(format!("up to {}", self.time(state.reached_ns)), left);
            next = reader.page().await.context("cannot read from the source").with_context(|| stopped(state))?;
        }
        Ok(())
    }

    /// Sends the lines of `page`, and counts them and all faults in `state`.
    async fn send(&self, page: Page, state: &mut State, expired: &mut Expired) -> anyhow::Result<()> {
        state.has_gaps |= page.has_gaps;
        for (labels, timestamp) in &page.changed {
            let time = self.time(*timestamp);
            self.print(&format!(
                "warning: a line of {labels} at {time} is not valid UTF-8, and is sent with U+FFFD for its invalid \
                 bytes"
            ));
        }
        state.changed_lines += page.changed.len() as u64;
        self.target.tally(&mut state.tallies, &page.lines, state.end_ns, !self.args.unchecked).await;
        for batch in batches::of(page.lines) {
            let body = pushing::encode(&batch.request)?;
            let lines = batch.request.streams.iter().map(|stream| stream.entries.len() as u64).sum::<u64>();
            let note = |text: &str| self.progress.suspend(|| self.session.notes.print(text));
            let (outcome, expired_lines) =
                pushing::send(self.target.streams.client, body, LIMITED_TRIES_MAX, note).await?;
            if let Some(warning) = expired.add(expired_lines) {
                self.print(&format!("warning: {warning}"));
            }
            match outcome {
                Outcome::Stored => (state.lines, state.bytes) = (state.lines + lines, state.bytes + batch.line_bytes),
                Outcome::Rejected(error) => {
                    state.refused_lines += lines;
                    self.report(&batch, &error);
                }
                Outcome::GivenUp(error, tries) => return Err(error.context(format!("given up after {tries} tries"))),
            }
        }
        state.reached_ns = page.end_ns;
        Ok(())
    }

    /// Fails unless the target has every line. The state stays then, so that the same command only counts again.
    async fn count(&self, source: Source<'_>, state: &State) -> anyhow::Result<()> {
        let (mut missing, file) = (0, self.args.state.display());
        for tally in &state.tallies {
            let lacked = self.target.missing(tally, source).await.map_err(|error| {
                anyhow!(
                    "the target's lines cannot be counted: {error:#}. The same command counts again, and with \
                     --unchecked it ends without a count. To send the lines again, remove {file}"
                )
            })?;
            if lacked > 0 {
                let (lines, first, last) =
                    (counted(lacked, "line"), self.time(tally.first_ns), self.time(tally.last_ns));
                self.print(&format!("warning: the target lacks {lines} from {first} to {last}"));
            }
            missing += lacked;
        }
        let all = counted(state.tallies.iter().map(|tally| tally.lines).sum::<u64>(), "line");
        ensure!(
            missing == 0,
            "the target lacks {missing} of {all}. Loki shows old lines only after its flush, so the same command counts \
             again. To send the lines again, remove {file}"
        );
        self.session.notes.print(&format!("counted {all} in the target"));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_target_is_selected_by_labels_alone() {
        for (query, expect) in [
            (r#"{app="a", env!="b"} |= "x" | json"#, r#"{app="a", env!="b"}"#),
            (r#"{app="a", pod="p", detected_level="error"}"#, r#"{app="a"}"#),
            (r#"{pod="p", env!="b"}"#, r#"{service_name=~".+"}"#),
            (r#"{pod="p"}"#, r#"{service_name=~".+"}"#),
        ] {
            assert_eq!(target_selector(check_query(query).unwrap(), &["pod".to_owned()]), expect);
        }
    }
}
