//! Prompts for secrets, and files that store them.

use std::{
    fs,
    io::{self, IsTerminal, Write},
    path::Path,
};

use anyhow::{Context, ensure};

/// Prompts for a secret without echo. If stdin is not a terminal, reads its first line instead.
///
/// # Errors
/// If the secret cannot be read or is empty.
pub(crate) fn prompt(label: &str) -> anyhow::Result<String> {
    let mut text = String::new();
    if io::stdin().is_terminal() {
        text = rpassword::prompt_password(format!("{label}: ")).context("cannot read the secret from the terminal")?;
    } else {
        io::stdin().read_line(&mut text).context("cannot read stdin")?;
    }
    let text = text.trim_end_matches(['\r', '\n']);
    ensure!(!text.is_empty(), "{label}: nothing was given");
    Ok(text.to_owned())
}

/// Atomically writes `text` to `path`, readable only by its owner.
///
/// # Errors
/// If the file cannot be written.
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
