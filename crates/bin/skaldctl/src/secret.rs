//! Secrets on their way from a person, and files that hold some.

use std::{
    fs,
    io::{self, IsTerminal, Write},
    path::Path,
};

use anyhow::{Context, ensure};

/// Asks for a secret without showing it; where stdin is no terminal, takes its first line.
///
/// # Errors
/// When there is none.
pub(crate) fn ask(what: &str) -> anyhow::Result<String> {
    let mut text = String::new();
    if io::stdin().is_terminal() {
        text = rpassword::prompt_password(format!("{what}: ")).context("cannot ask on the terminal")?;
    } else {
        io::stdin().read_line(&mut text).context("cannot read stdin")?;
    }
    let text = text.trim_end_matches(['\r', '\n']);
    ensure!(!text.is_empty(), "{what}: nothing was given");
    Ok(text.to_owned())
}

/// Puts `text` at `path` at once, readable for its owner only.
///
/// # Errors
/// When the file cannot be written.
pub(crate) fn write_private(path: &Path, text: &str) -> anyhow::Result<()> {
    let write = || {
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        fs::create_dir_all(folder)?;
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        file.write_all(text.as_bytes())?;
        file.persist(path).map(drop).map_err(|error| error.error)
    };
    write().with_context(|| format!("cannot write {}", path.display()))
}
