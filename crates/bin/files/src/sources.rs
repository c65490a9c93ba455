//! Finds the files that the user has named, directly or by their folders.

use std::{
    collections::HashSet,
    fs::{self, File, Metadata},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use crate::names;

/// The argument that stands for stdin.
pub(crate) const STDIN: &str = "-";

#[derive(Debug)]
pub(crate) enum Source {
    /// An argument: a file, a pipe or stdin.
    Named(PathBuf),
    /// A regular file below a folder.
    Found(PathBuf),
    /// Something below a folder that is no log file, with the reason.
    Other(PathBuf, &'static str),
    Unreadable(PathBuf, io::Error),
}

/// The files to read, in order.
#[derive(Debug)]
pub struct Sources {
    pub(crate) all: Vec<Source>,
    /// Their size, unless one is a pipe.
    pub bytes: Option<u64>,
    /// Devices and inodes, so that a file with several paths counts once, and links form no loop.
    seen: HashSet<(u64, u64)>,
}

impl Sources {
    /// Lists `arguments`, with the files of each folder in its place. Hidden names below a folder are left out.
    ///
    /// # Errors
    /// If an argument cannot be opened, so that a typo does not leave a partial push.
    pub fn find(arguments: &[PathBuf]) -> Result<Self> {
        let mut sources = Self { all: Vec::new(), bytes: Some(0), seen: HashSet::new() };
        for path in arguments {
            sources.add_argument(path).with_context(|| format!("cannot read {}", path.display()))?;
        }
        Ok(sources)
    }

    fn add_argument(&mut self, path: &Path) -> io::Result<()> {
        match (path != STDIN).then(|| fs::metadata(path)).transpose()? {
            Some(metadata) if metadata.is_dir() => return self.add_found(path, &metadata),
            Some(metadata) if metadata.is_file() => {
                File::open(path)?;
                self.count(&metadata);
            }
            _ => self.bytes = None,
        }
        self.all.push(Source::Named(path.to_owned()));
        Ok(())
    }

    fn add_found(&mut self, path: &Path, metadata: &Metadata) -> io::Result<()> {
        if !self.seen.insert((metadata.dev(), metadata.ino())) {
            return Ok(());
        }
        if metadata.is_dir() {
            children(path)?.into_iter().for_each(|child| self.add_child(child));
        } else if !metadata.is_file() {
            self.all.push(Source::Other(path.to_owned(), "it is a pipe, a socket or a device"));
        } else if metadata.len() > 0 {
            self.count(metadata);
            self.all.push(Source::Found(path.to_owned()));
        }
        Ok(())
    }

    fn add_child(&mut self, path: PathBuf) {
        match fs::metadata(&path).and_then(|metadata| self.add_found(&path, &metadata)) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.all.push(Source::Other(path, "it leads nowhere"))
            }
            Err(error) => self.all.push(Source::Unreadable(path, error)),
        }
    }

    fn count(&mut self, file: &Metadata) {
        self.bytes = self.bytes.map(|bytes| bytes.saturating_add(file.len()));
    }
}

/// Lists a folder, with rotated files before their successors.
fn children(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| !names::is_hidden(path));
    paths.sort_by_cached_key(|path| names::unrotated(path));
    Ok(paths)
}
