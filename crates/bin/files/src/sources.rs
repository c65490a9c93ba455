//! Finds the files that the user has named, directly or by their folders.

use std::{
    collections::HashSet,
    fs::{self, File, Metadata},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use crate::{
    events::Reason,
    exclude::{Exclude, is_excluded},
    names,
};

/// The argument that stands for stdin.
pub(crate) const STDIN: &str = "-";

#[derive(Debug)]
pub(crate) enum Source {
    /// An argument: a file, a pipe or stdin.
    Named(PathBuf),
    /// A regular file below a folder.
    Found(PathBuf),
    LeftOut(PathBuf, Reason),
}

/// The files to read, in order.
#[derive(Debug)]
pub struct Sources {
    pub(crate) all: Vec<Source>,
    pub(crate) excluded: Vec<Exclude>,
    /// Their size, unless one is a pipe.
    pub bytes: Option<u64>,
    /// Devices and inodes, so that a file with several paths counts once, and links form no loop.
    seen: HashSet<(u64, u64)>,
}

impl Sources {
    /// Lists `arguments`, with the files of each folder in its place. Hidden names below a folder are left out, and
    /// all that is `excluded`.
    ///
    /// # Errors
    /// If an argument cannot be opened, so that a typo does not leave a partial push.
    pub fn find(arguments: &[PathBuf], excluded: &[Exclude]) -> Result<Self> {
        let mut sources = Self { all: Vec::new(), excluded: excluded.to_vec(), bytes: Some(0), seen: HashSet::new() };
        for path in arguments {
            sources.add_argument(path).with_context(|| format!("cannot read {}", path.display()))?;
        }
        Ok(sources)
    }

    fn add_argument(&mut self, path: &Path) -> io::Result<()> {
        if path != STDIN && !path.is_dir() && is_excluded(&self.excluded, path, 1) {
            self.all.push(Source::LeftOut(path.to_owned(), Reason::Excluded));
            return Ok(());
        }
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
            self.all.push(Source::LeftOut(path.to_owned(), Reason::NoLog("it is a pipe, a socket or a device")));
        } else if metadata.len() > 0 {
            self.count(metadata);
            self.all.push(Source::Found(path.to_owned()));
        } else {
            self.all.push(Source::LeftOut(path.to_owned(), Reason::Empty));
        }
        Ok(())
    }

    fn add_child(&mut self, path: PathBuf) {
        let reason = if is_excluded(&self.excluded, &path, 1) {
            Reason::Excluded
        } else if names::is_hidden(&path) {
            Reason::Hidden
        } else {
            match fs::metadata(&path).and_then(|metadata| self.add_found(&path, &metadata)) {
                Ok(()) => return,
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    Reason::NoLog("it is a broken link, or no longer exists")
                }
                Err(error) => Reason::Unreadable(error.to_string()),
            }
        };
        self.all.push(Source::LeftOut(path, reason));
    }

    fn count(&mut self, file: &Metadata) {
        self.bytes = self.bytes.map(|bytes| bytes.saturating_add(file.len()));
    }
}

/// Lists a folder, with rotated files before their successors.
fn children(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort_by_cached_key(|path| names::unrotated(path));
    Ok(paths)
}
