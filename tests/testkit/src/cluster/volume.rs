//! A small file system for a process's data, which a test can fill.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use anyhow::{Context, Result, ensure};

/// Script that mounts the file system and keeps it until standard input closes at the end of the test.
const MOUNT_SCRIPT: &str = r#"mount -t tmpfs -o size="$1" skald "$2" && echo mounted && exec cat"#;

/// A tmpfs in its own mount namespace, which needs no privileges and leaves nothing behind. Like a persistent volume,
/// it survives restarts of the processes that use it.
pub(super) struct Volume {
    holder: Child,
    mount_point: PathBuf,
}

impl Volume {
    /// Mounts `bytes` of space at `place`, visible only to processes started with [`Volume::program`].
    pub(super) fn new(mount_point: &Path, bytes: u64) -> Result<Self> {
        std::fs::create_dir_all(mount_point).context("a folder to mount on")?;
        let mut holder = Command::new("unshare")
            .args(["--map-root-user", "--mount", "sh", "-c", MOUNT_SCRIPT, "sh", &bytes.to_string()])
            .arg(mount_point)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("starting unshare, of the package util-linux")?;
        let mut output_text = String::new();
        let stdout = holder.stdout.as_mut().context("a holder without output")?;
        BufReader::new(stdout).read_line(&mut output_text).context("waiting for a mount")?;
        let volume = Self { holder, mount_point: mount_point.to_owned() };
        ensure!(output_text == "mounted\n", "no file system can be mounted in a user namespace of this machine");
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
        let mut filler = File::options().create(true).append(true).open(self.filler()).context("a file of ballast")?;
        let mut piece = vec![0x5a; 1 << 20];
        while !piece.is_empty() {
            match filler.write_all(&piece) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::StorageFull => piece.truncate(piece.len() / 2),
                Err(error) => return Err(error).context("writing ballast"),
            }
        }
        Ok(())
    }

    /// Frees the space taken by [`Volume::fill`].
    pub(super) fn free(&self) -> Result<()> {
        std::fs::remove_file(self.filler()).context("removing the ballast")
    }

    /// Path of the filler file, as seen from outside the namespace.
    fn filler(&self) -> PathBuf {
        let root = PathBuf::from(format!("/proc/{}/root", self.holder.id()));
        root.join(self.mount_point.strip_prefix("/").unwrap_or(&self.mount_point)).join("ballast")
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
