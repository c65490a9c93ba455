//! JSON that is not written with one record in each line. Records keep their text, less the white space between tokens.

use std::io::{BufRead, Read};

use anyhow::{Context, Result, ensure};
use serde::de::IgnoredAny;

use super::lookahead::Lookahead;
use crate::lines::{Chunks, LINE_BYTES_MAX, READ_BYTES};

/// The starts of the objects in which CloudTrail, Azure and CloudWatch deliver their lists of records.
const ENVELOPES: [&[u8]; 3] = [br#"{"Records":"#, br#"{"records":"#, br#"{"events":"#];

/// Returns whether `text` is one array of objects, as far as it can be looked ahead.
pub(super) fn is_one_array(text: &mut Lookahead<'_>) -> bool {
    begins_with(text, b"[{") && is_one_value(text)
}

/// Returns whether `text` has records in lists, or over several lines.
pub(super) fn has_records(text: &mut Lookahead<'_>) -> bool {
    let is_array = begins_with(text, b"[{\"");
    let is_list = is_array || ENVELOPES.iter().any(|start| begins_with(text, start));
    if is_list && is_one_value(text) {
        return true;
    }
    if !is_array && !begins_with(text, b"{\"") {
        return false;
    }
    let mut lines = text.replay().split(b'\n').map_while(Result::ok);
    let first_line = lines.find(|line| !line.trim_ascii().is_empty()).unwrap_or_default();
    drop(lines);
    if serde_json::from_slice::<IgnoredAny>(&first_line).is_ok() {
        return false;
    }
    // A download may be cut off.
    let first = serde_json::Deserializer::from_reader(text.replay()).into_iter::<IgnoredAny>().next();
    first.is_some_and(|first| first.err().is_none_or(|error| error.is_eof()))
}

fn begins_with(text: &mut Lookahead<'_>, start: &[u8]) -> bool {
    let mut bytes = text.replay().bytes().map_while(Result::ok).filter(|byte| !byte.is_ascii_whitespace());
    start.iter().all(|byte| bytes.next() == Some(*byte))
}

fn is_one_value(text: &mut Lookahead<'_>) -> bool {
    let parsed = serde_json::from_reader::<_, IgnoredAny>(text.replay());
    parsed.err().is_none_or(|error| error.is_eof() && text.is_full())
}

pub(super) fn split(mut text: impl Read, out: &mut Chunks<'_>) -> Result<()> {
    let mut splitter = Splitter::default();
    let mut buffer = vec![0; READ_BYTES];
    while let length @ 1.. = text.read(&mut buffer)? {
        buffer[..length].iter().try_for_each(|byte| splitter.add(*byte, out))?;
        out.flush()?;
    }
    ensure!(
        splitter.record.is_empty() && splitter.list.is_none(),
        "its JSON is cut off in record {}",
        splitter.done + 1
    );
    Ok(())
}

#[derive(Default)]
struct Splitter {
    record: Vec<u8>,
    /// The open brackets and braces of the record.
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    /// Within a list of records: the start of its envelope, which may be empty.
    list: Option<Vec<u8>>,
    done: u64,
}

impl Splitter {
    fn add(&mut self, byte: u8, out: &mut Chunks<'_>) -> Result<()> {
        ensure!(self.record.len() < LINE_BYTES_MAX, "record {} is longer than {LINE_BYTES_MAX} bytes", self.done + 1);
        if self.is_in_string {
            self.is_in_string = self.is_escaped || byte != b'"';
            self.is_escaped = !self.is_escaped && byte == b'\\';
            self.record.push(byte);
            return Ok(());
        }
        match byte {
            _ if byte.is_ascii_whitespace() => {}
            b'[' if self.list.is_none() && (self.record.is_empty() || ENVELOPES.contains(&&*self.record)) => {
                self.list = Some(std::mem::take(&mut self.record));
                self.depth = 0;
            }
            b',' if self.depth == 0 => self.end_record(out)?,
            b']' if self.depth == 0 => self.end_list(out)?,
            b'{' | b'[' => {
                self.record.push(byte);
                self.depth += 1;
            }
            b'}' | b']' => {
                self.record.push(byte);
                self.depth = self.depth.saturating_sub(1);
                if self.depth == 0 {
                    self.end_record(out)?;
                }
            }
            _ => {
                self.record.push(byte);
                self.is_in_string = byte == b'"';
            }
        }
        Ok(())
    }

    /// The other members of an envelope become one more record.
    fn end_list(&mut self, out: &mut Chunks<'_>) -> Result<()> {
        self.end_record(out)?;
        if let Some(envelope) = self.list.take().filter(|envelope| !envelope.is_empty()) {
            self.record = [&envelope, &b"[]"[..]].concat();
            self.depth = 1;
        }
        Ok(())
    }

    fn end_record(&mut self, out: &mut Chunks<'_>) -> Result<()> {
        let record = std::mem::take(&mut self.record);
        if record.is_empty() || record.strip_suffix(b"[]}").is_some_and(|start| ENVELOPES.contains(&start)) {
            return Ok(());
        }
        self.done += 1;
        serde_json::from_slice::<IgnoredAny>(&record)
            .with_context(|| format!("record {} is not valid JSON", self.done))?;
        out.add(record)
    }
}
