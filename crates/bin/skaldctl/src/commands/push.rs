//! `push`: sends the lines of files, folders, archives or stdin, in requests of about a megabyte.
//!
//! A thread reads the input while the command batches the lines. Requests are sent one at a time, which keeps the lines
//! in order. A retry has the same timestamps, so the server deduplicates it.

mod batch;
mod preview;
mod pusher;
mod signals;
mod streams;
mod summary;

use std::{
    io::{self, IsTerminal},
    path::Path,
    time::Duration,
};

use anyhow::{Result, anyhow, ensure};
use skald_files::{
    Assumption, Chunk, Entries, Entry, EntryOptions, Event, LeftOut, LogFile, Reader, Reason, Sources, Stop,
};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};

use crate::{cli::PushArgs, error::Usage, session, session::Session, table::counted};
use preview::{Preview, zone_name};
use pusher::Pusher;
use streams::Streams;
use summary::{Remark, Summary};

/// Maximum time that a line of a slow source waits for its batch to fill.
const LINGER: Duration = Duration::from_secs(1);
/// Capacity of the channel from the reader, whose chunks have about 64 kB. It keeps both sides busy and takes at most a
/// few megabytes.
const EVENTS_MAX: usize = 32;

/// Runs `push`. `tenant` is for the link to the lines.
///
/// # Errors
/// If a file cannot be read, or the server rejects lines or stays unreachable or busy for too long.
pub(crate) async fn run(session: &Session, tenant: Option<&str>, args: &PushArgs) -> Result<()> {
    if args.labels.is_none() && args.files == [Path::new("-")] && io::stdin().is_terminal() {
        return Err(anyhow!(Usage("name files or folders, as in `skaldctl push /var/log`".to_owned())));
    }
    let stop = Stop::default();
    signals::run(send(session, tenant, args, stop.clone()), &stop).await
}

async fn send(session: &Session, tenant: Option<&str>, args: &PushArgs, stop: Stop) -> Result<()> {
    let sources = Sources::find(&args.files, &args.exclude)?;
    let mut push = Push::new(session, args, sources.bytes);
    let reader = Reader {
        stop,
        code_page: args.encoding,
        keeps_named_text: args.labels.is_some(),
        options: push.options.clone(),
    };
    let mut events = read_in_background(reader, sources);
    let failure = loop {
        let next = match push.pusher.flush_at {
            Some(at) => timeout_at(at, events.recv()).await,
            None => Ok(events.recv().await),
        };
        match next {
            Ok(None) => break None,
            Ok(Some(Err(error))) => break Some(error),
            Ok(Some(Ok(event))) => push.handle(event).await?,
            Err(_elapsed) => push.send_waiting().await?,
        }
    };
    // The next push of an interrupted file must give the same entries, so its open one is not sent.
    push.current.take_if(|(file, _)| !file.is_verbatim && file.modified.is_some());
    let ended = push.end_file().await;
    push.pusher.flush().await?;
    match failure {
        Some(error) if push.pusher.sent_lines() == 0 => Err(error),
        Some(error) => Err(push.pusher.stopped_by(error)),
        None => ended.and_then(|()| push.finish(tenant)),
    }
}

fn read_in_background(reader: Reader, sources: Sources) -> mpsc::Receiver<Result<Event>> {
    let (sender, events) = mpsc::channel(EVENTS_MAX);
    // A plain thread, because the runtime would wait at exit for a read of stdin that never returns.
    std::thread::spawn(move || {
        if let Err(error) = reader.read(sources, &mut |event| Ok(sender.blocking_send(Ok(event))?)) {
            // The receiver is gone only if the push has failed already.
            let _ = sender.blocking_send(Err(error));
        }
    });
    events
}

/// The state between the events of the reader.
struct Push<'a> {
    session: &'a Session,
    args: &'a PushArgs,
    options: EntryOptions,
    pusher: Pusher<'a>,
    streams: Streams,
    /// Verbatim files share their entries, since they are one stream.
    current: Option<(LogFile, Entries)>,
    last_read: Instant,
    /// Those about the current file, beside its assumptions.
    remarks: Vec<Remark>,
    /// The number of unreadable characters that a warning about the current pipe has named.
    warned_characters: u64,
    summary: Summary,
    /// The table of a dry run, which gets the entries in place of the server.
    preview: Option<Preview>,
    has_entries: bool,
    /// True if a file is left out that may be the one that the user meant.
    lacks_wanted: bool,
}

impl<'a> Push<'a> {
    fn new(session: &'a Session, args: &'a PushArgs, bytes: Option<u64>) -> Self {
        let options = EntryOptions {
            parse_time: args.parse_time,
            time_format: args.time_format.clone(),
            time_field: args.time_field.clone(),
            zone: Some(session.zone.clone()),
            multiline: args.multiline,
            firstline: args.firstline.clone(),
            year: args.year,
        };
        let (pusher, streams) = (Pusher::new(session, bytes), Streams::new(args.labels.as_ref()));
        Self {
            session,
            args,
            options,
            pusher,
            streams,
            current: None,
            last_read: Instant::now(),
            remarks: Vec::new(),
            warned_characters: 0,
            summary: Summary::default(),
            preview: args.dry_run.then(Preview::default),
            has_entries: false,
            lacks_wanted: false,
        }
    }

    async fn handle(&mut self, event: Event) -> Result<()> {
        match event {
            Event::Begin(file) => self.begin_file(file).await?,
            Event::Records(chunk) => self.add(&chunk).await?,
            Event::End if self.is_verbatim() && !self.args.dry_run => {}
            Event::End => self.end_file().await?,
            Event::Progress(bytes) => self.pusher.read_bytes = bytes,
            Event::Charset(charset) => self.current.iter_mut().for_each(|(_, entries)| entries.set_charset(charset)),
            Event::Unfinished(start) => {
                self.current.iter_mut().for_each(|(_, entries)| entries.drop_unfinished(&start));
                self.remarks.push(Remark::unfinished());
            }
            Event::LeftOut(file) => self.leave_out(&file),
        }
        Ok(())
    }

    fn leave_out(&mut self, file: &LeftOut) {
        let is_named = || self.args.files.iter().any(|path| *path == Path::new(&file.name) || *path == Path::new("-"));
        self.lacks_wanted = self.lacks_wanted
            || file.reason == Reason::HiddenMember
            || matches!(file.reason, Reason::NoLog(_)) && is_named();
        self.summary.leave_out(file);
        if let Some(preview) = &mut self.preview {
            preview.leave_out(file);
        }
    }

    fn is_verbatim(&self) -> bool {
        self.current.as_ref().is_some_and(|(file, _)| file.is_verbatim)
    }

    async fn begin_file(&mut self, file: LogFile) -> Result<()> {
        if let Some((previous, mut entries)) =
            self.current.take_if(|(previous, _)| previous.is_verbatim && file.is_verbatim)
        {
            self.report(&previous, &entries);
            entries.continue_with(&file, &self.options, session::now());
            self.current = Some((file, entries));
            return Ok(());
        }
        self.end_file().await?;
        let labels = self.streams.begin(&file);
        self.pusher.begin_stream(&labels, file.is_verbatim);
        if let Some(preview) = &mut self.preview {
            preview.service = streams::service(&labels).map(str::to_owned);
        }
        let entries = Entries::of_file(&file, &self.options, session::now());
        self.current = Some((file, entries));
        Ok(())
    }

    async fn add(&mut self, chunk: &Chunk) -> Result<()> {
        let Some((file, entries)) = &mut self.current else { return Ok(()) };
        chunk.iter().try_for_each(|line| entries.add(line, session::now()))?;
        let has_lone_returns = file.is_plain_text()
            && chunk.last().is_some_and(|line| !line.contains(&b'\n') && line.trim_ascii().contains(&b'\r'));
        self.remarks.extend(has_lone_returns.then(Remark::lone_returns));
        // A pipe may never end.
        if file.modified.is_none() && file.is_named {
            if let Some(unreadable) = entries.unreadable.as_ref()
                && self.warned_characters == 0
            {
                self.warned_characters = unreadable.characters;
                self.remarks.push(Remark::unreadable(unreadable));
            }
            self.remarks.drain(..).for_each(|remark| self.pusher.warn(&remark.full()));
        }
        let complete = entries.take_complete();
        self.send(complete).await?;
        self.last_read = Instant::now();
        self.pusher.flush_at.get_or_insert(self.last_read + LINGER);
        Ok(())
    }

    async fn send(&mut self, entries: Vec<Entry>) -> Result<()> {
        self.has_entries |= !entries.is_empty();
        if let Some(preview) = &mut self.preview {
            preview.count(&entries);
            self.pusher.show_read_bytes();
            return Ok(());
        }
        self.streams.cover(&entries);
        self.pusher.add(entries).await
    }

    /// Sends the lines that fill no batch.
    async fn send_waiting(&mut self) -> Result<()> {
        // A stack trace may still be arriving.
        let is_quiet = self.last_read.elapsed() >= LINGER;
        if let Some((file, entries)) = &mut self.current
            && is_quiet
            && (file.is_verbatim || file.modified.is_none())
        {
            let all = entries.take_all();
            self.send(all).await?;
        }
        self.pusher.flush().await?;
        self.pusher.flush_at = (!is_quiet).then(|| self.last_read + LINGER);
        Ok(())
    }

    async fn end_file(&mut self) -> Result<()> {
        let Some((file, mut entries)) = self.current.take() else { return Ok(()) };
        self.send(entries.take_all()).await?;
        entries.check_times()?;
        // With `--multiline`, only a header has no time.
        if entries.undated > 0 && file.is_verbatim && !self.args.multiline {
            let lines = counted(entries.undated, "line");
            self.pusher.warn(&format!(
                "{lines} got the time of a neighbouring line, because no timestamp was recognised; see --multiline \
                 and --time-format"
            ));
        }
        self.report(&file, &entries);
        Ok(())
    }

    /// Adds a file that is read to the summary, or to the table.
    fn report(&mut self, file: &LogFile, entries: &Entries) {
        let (mut remarks, zone) = (std::mem::take(&mut self.remarks), &self.session.zone);
        let warned = std::mem::take(&mut self.warned_characters);
        remarks.extend(entries.unreadable.iter().filter(|all| all.characters > warned).map(Remark::unreadable));
        if let Some(preview) = &mut self.preview {
            return preview.end_file(&file.name, entries, &remarks, zone);
        }
        let mut assumptions = entries.assumptions();
        assumptions.retain(|assumption| *assumption != Assumption::Zone || self.session.is_zone_local);
        remarks.extend(assumptions.iter().map(|assumption| Remark::assumed(assumption, zone_name(zone))));
        self.summary.add(&file.name, &remarks);
    }

    fn finish(self, tenant: Option<&str>) -> Result<()> {
        if let Some(preview) = self.preview {
            // This clears the progress bar.
            drop(self.pusher);
            preview.print(self.session)?;
        } else {
            for (is_warning, line) in self.summary.lines() {
                if is_warning { self.pusher.warn(&line) } else { self.pusher.note(&line) }
            }
            let link = if self.pusher.shows_nothing() {
                None
            } else {
                self.streams.link(self.session.client.page_url(), tenant)
            };
            let outcome = self.pusher.finish(self.streams.files());
            if let Some(link) = link {
                self.session.notes.print(&format!("see them at {link}"));
            }
            outcome?;
        }
        let failed = self.summary.failed_files();
        ensure!(failed == 0, "{} could not be read", counted(failed, "file"));
        ensure!(self.has_entries || !self.lacks_wanted, "nothing was pushed: none of the files is a log");
        Ok(())
    }
}
