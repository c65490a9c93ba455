//! Reads a folder as `skaldctl push` does.

use std::path::Path;

use anyhow::Result;
use skald_files::{Entries, Entry, EntryOptions, Event, Reader, Reason, Sources};

use super::names::Names;

/// Longer lines are cut, because the servers reject those above 256 KB.
const LINE_BYTES_MAX: usize = 250_000;

/// Calls `each` with every line below `root`. Returns remarks on the files that were left out.
pub(super) fn each_line(root: &Path, mut each: impl FnMut(&Names, &str)) -> Result<Vec<String>> {
    let sources = Sources::find(&[root.to_owned()], &[])?;
    let root = root.canonicalize()?;
    let options = EntryOptions::default();
    let mut notes = Vec::new();
    let mut current = None;
    let mut pass_on = |names: &Names, entries: Vec<Entry>| {
        for Entry { text, .. } in entries {
            each(names, &text[..text.floor_char_boundary(LINE_BYTES_MAX)]);
        }
    };
    Reader::default().read(sources, &mut |event| {
        match (event, &mut current) {
            (Event::Begin(file), _) => {
                let path = file.unrotated_path();
                let names = Names::of(path.strip_prefix(&root).unwrap_or(&path));
                current = Some((names, Entries::of_file(&file, &options, 0)));
            }
            (Event::Records(chunk), Some((names, entries))) => {
                chunk.iter().try_for_each(|record| entries.add(record, 0))?;
                pass_on(names, entries.take_complete());
            }
            (Event::End, Some((names, entries))) => pass_on(names, entries.take_all()),
            (Event::LeftOut(file), _) if !matches!(file.reason, Reason::Empty | Reason::Hidden) => {
                notes.push(file.to_string())
            }
            _ => {}
        }
        Ok(())
    })?;
    Ok(notes)
}
