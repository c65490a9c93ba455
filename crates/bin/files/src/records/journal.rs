//! The output of `journalctl --output export`.

use std::io::Read;

use anyhow::{Result, ensure};
use skald_http_formats::journal::JournalParser;

use super::object::object;
use crate::lines::{Chunks, READ_BYTES};

pub(super) fn split(mut text: impl Read, out: &mut Chunks<'_>) -> Result<()> {
    let mut parser = JournalParser::default();
    let mut buffer = vec![0; READ_BYTES];
    loop {
        let length = text.read(&mut buffer)?;
        if length == 0 {
            parser.finish()
        } else {
            parser.feed(&buffer[..length])
        }
        for entry in parser.take_entries() {
            out.add(object(entry.fields().map(|(name, value)| (name.as_bytes(), value))))?;
        }
        out.flush()?;
        if length == 0 {
            ensure!(parser.unreadable() == 0, "{} of its entries are incomplete or have no time", parser.unreadable());
            return Ok(());
        }
    }
}
