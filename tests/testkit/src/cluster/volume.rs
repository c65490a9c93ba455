//! A small file system for a process's data, which a test can fill.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use anyhow::{Context, Result, ensure};

/// Script that mounts the file system and keeps it until standard input closes at the end of the test.
const HOLD: &str = r#"mount -t tmpfs -o size="$1" skald "$2" && echo mounted && exec cat"#;

/// A tmpfs in its own mount namespace, which needs no privileges and leaves nothing behind. Like a persistent volume,
/// it survives restarts of the processes that use it.
pub(super) struct Volume {
    holder: Child,
    place: PathBuf,
}

impl Volume {
    /// Mounts `bytes` of space at `place`, visible only to processes started with [`Volume::program`].
    pub(super) fn new(place: &Path, bytes: u64) -> Result<Self> {
        std::fs::create_dir_all(place).context("a folder to mount on")?;
        let mut holder = Command::new("unshare")
            .args(["--map-root-user", "--mount", "sh", "-c", HOLD, "sh", &bytes.to_string()])
            .arg(place)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("starting unshare, of the package util-linux")?;
        let mut said = String::new();
        let stdout = holder.stdout.as_mut().context("a holder without output")?;
        BufReader::new(stdout).read_line(&mut said).context("waiting for a mount")?;
        let volume = Self { holder, place: place.to_owned() };
        ensure!(said == "mounted\n", "no file system can be mounted in a user namespace of this machine");
        Ok(volume)
    }

    /// Returns a command that runs `program` in the volume's namespace. The child's process ID is that of `program`.
    pub(super) fn program(&self, program: &Path) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--user", "--mount", "--preserve-credentials", "--target", &self.holder.id().to_string()]);
        command.arg("--").arg(program);
        command
    }

    /// Fills all remaining space.
    pub(super) fn fill(&self) -> Result<()> {
        let mut ballast =
            File::options().create(true).append(true).open(self.ballast()).context("a file of ballast")?;
        let mut piece = vec![0x5a; 1 << 20];
        while !piece.is_empty() {
            match ballast.write_all(&piece) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::StorageFull => piece.truncate(piece.len() / 2),
                Err(error) => return Err(error).context("writing ballast"),
            }
        }
        Ok(())
    }

    /// Frees the space taken by [`Volume::fill`].
    pub(super) fn free(&self) -> Result<()> {
        std::fs::remove_file(self.ballast()).context("removing the ballast")
    }

    /// Path of the filler file, as seen from outside the namespace.
    fn ballast(&self) -> PathBuf {
        let root = PathBuf::from(format!("/proc/{}/root", self.holder.id()));
        root.join(self.place.strip_prefix("/").unwrap_or(&self.place)).join("ballast")
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
