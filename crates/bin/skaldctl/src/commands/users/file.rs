//! Edits of a users file, which keep its owner and mode, and the text around the changed entry.

use std::{
    fs,
    io::{self, Write},
    ops::Range,
    path::Path,
};

use anyhow::{Context, anyhow};
use skald_access::{Entry, Holder, Users};

use crate::secret;

/// A users file with its entries, which may be invalid.
pub(super) struct UsersFile<'a> {
    path: &'a Path,
    text: String,
    pub(super) entries: Vec<Entry>,
}

impl<'a> UsersFile<'a> {
    pub(super) fn read(path: &'a Path) -> anyhow::Result<Self> {
        let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        let is_empty = text.lines().map(str::trim).all(|line| matches!(line, "" | "---") || line.starts_with('#'));
        let entries = if is_empty { Ok(Vec::new()) } else { Entry::parse_all(&text) };
        Ok(Self { path, text, entries: entries.map_err(|error| anyhow!("{}: {error}", path.display()))? })
    }

    /// Checks the file as a server would.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        Users::parse(&self.text).map(drop).map_err(|error| anyhow!("{}: {error}", self.path.display()))
    }

    /// Appends `entry` to the file at `path`, which is created if it is missing.
    pub(super) fn append(path: &'a Path, entry: Entry) -> anyhow::Result<()> {
        if !path.exists() {
            return secret::write_private(path, &to_yaml(&[entry]));
        }
        let file = Self::read(path)?;
        let end = file.entries.len();
        file.replace(end..end, Some(entry))
    }

    /// Replaces the entry of `holder` with the result of `change`. `None` removes it.
    pub(super) fn edit(
        path: &'a Path,
        holder: Holder<'_>,
        change: impl FnOnce(Entry) -> Option<Entry>,
    ) -> anyhow::Result<()> {
        let file = Self::read(path)?;
        let index = file.position(holder)?;
        let entry = change(file.entries[index].clone());
        file.replace(index..index + 1, entry)
    }

    pub(super) fn position(&self, holder: Holder<'_>) -> anyhow::Result<usize> {
        let found = self.entries.iter().position(|entry| entry.holder() == Some(holder));
        found.with_context(|| format!("{} has no {holder}", self.path.display()))
    }

    fn replace(mut self, replaced: Range<usize>, entry: Option<Entry>) -> anyhow::Result<()> {
        let edited = with_item(&self.text, replaced.start, entry.as_ref());
        self.entries.splice(replaced, entry);
        // Files in JSON or with anchors cannot be edited line by line.
        let is_faithful = Entry::parse_all(&edited).is_ok_and(|entries| entries == self.entries);
        self.text = if is_faithful { edited } else { to_yaml(&self.entries) };
        self.check()?;
        self.write().with_context(|| format!("cannot write {}", self.path.display()))
    }

    /// Writes in place, because a container that mounts the file would not see a replacement.
    fn write(&self) -> io::Result<()> {
        let mut file = fs::OpenOptions::new().write(true).open(self.path)?;
        file.write_all(self.text.as_bytes())?;
        file.set_len(self.text.len() as u64)?;
        file.sync_all()
    }
}

/// Formats a whole file.
pub(super) fn to_yaml(entries: &[Entry]) -> String {
    format!("users:\n{}", entries.iter().map(Entry::to_yaml).collect::<String>())
}

/// Puts `entry` in place of the list item at `index`, or after the last item.
fn with_item(text: &str, index: usize, entry: Option<&Entry>) -> String {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let first = text.lines().find(|line| line.trim_start().starts_with("- ")).unwrap_or_default();
    let indent = &first[..first.len() - first.trim_start().len()];
    let marker = format!("{indent}- ");
    let mut starts = (0..lines.len()).filter(|&at| lines[at].starts_with(&marker)).skip(index);
    let start = starts.next().unwrap_or(lines.len());
    let next = starts.next().unwrap_or(lines.len());
    // Comments after an item describe the next one.
    let last = lines[start..next].iter().rposition(|line| !line.trim().is_empty() && !line.trim().starts_with('#'));
    let end = last.map_or(start, |last| start + last + 1);
    let item = entry.map(Entry::to_yaml).unwrap_or_default();
    lines.splice(start..end, item.lines().map(|line| format!("{indent}{line}")));
    lines.join("\n") + "\n"
}
