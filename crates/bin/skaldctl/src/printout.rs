//! The results of commands on stdout: text for people, or JSON lines with `--output jsonl`.
//!
//! A command gives each result in both forms, so it cannot ignore the option. Log lines and series go through `output`.

use std::io::{self, Write};

use serde::Serialize;

use crate::{error::mark_closed_output, terminal, values::Mode};

/// The records of a text that scripts do not need, such as a heading.
pub(crate) const NO_RECORDS: [(); 0] = [];

/// Results in the form that the user has asked for.
#[derive(Debug, Default)]
#[must_use]
pub(crate) struct Printout(String);

impl Printout {
    /// Takes the `records`, each of which is a JSON object, if `mode` asks for them, and else the `text`.
    pub(crate) fn new(mode: Mode, records: impl IntoIterator<Item: Serialize>, text: impl Into<String>) -> Self {
        if mode != Mode::Jsonl {
            return Self(text.into());
        }
        let line = |record| serde_json::to_string(&record).expect("the keys of a record are strings") + "\n";
        Self(records.into_iter().map(line).collect())
    }

    /// Writes to stdout. A reader that has closed the pipe ends the command with success.
    pub(crate) fn print(&self) -> anyhow::Result<()> {
        Ok(self.write().map_err(mark_closed_output)?)
    }

    /// Writes to stdout, for a command that must not succeed if its reader has closed the pipe.
    pub(crate) fn write(&self) -> io::Result<()> {
        terminal::stdout().write_all(self.0.as_bytes())
    }
}

impl FromIterator<Self> for Printout {
    fn from_iter<I: IntoIterator<Item = Self>>(parts: I) -> Self {
        Self(parts.into_iter().map(|part| part.0).collect())
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    /// These write a format that the user has chosen otherwise: an export, part files, and a shell's script.
    const WITH_OWN_FORMAT: [&str; 3] = ["export.rs", "query/parts.rs", "help.rs"];

    #[test]
    fn no_command_prints_past_the_output_mode() {
        let mut paths = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("src/commands")];
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                paths.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
                continue;
            }
            let code = fs::read_to_string(&path).unwrap();
            let prints =
                ["terminal::stdout", "io::stdout", " println!", " print!"].iter().any(|call| code.contains(call));
            let may_print = WITH_OWN_FORMAT.iter().any(|name| path.ends_with(name));
            assert_eq!(prints, may_print, "{}: results go through a Printout", path.display());
        }
    }
}
