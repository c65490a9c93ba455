//! Decides which files share a stream. Names propose a rotation (`origin`), and the content decides (`outline`).
//!
//! A file is compared with its neighbours on the disk or in its archive, whether or not those are pushed. So its stream
//! does not depend on the arguments, and neither a state nor a query is needed.
//!
//! Log rotation cuts one log into files, which belong in one stream. But `worker.log.1` may as well be the log of
//! another process. It joins `worker.log` only if their contents fit one log, which they do not if both were written at
//! the same time.

mod origin;
mod outline;

use std::{
    collections::HashMap,
    fs,
    ops::ControlFlow,
    path::{Path, PathBuf},
    rc::Rc,
};

use crate::{
    content::Content,
    entries::Entries,
    events::{Event, LogFile},
    names,
};
use origin::{FOLDERS_MAX, Origin, is_for_rotated};
use outline::Outline;

/// Limit on the cached outlines of files on the disk, of up to 256 kB each.
const OUTLINES_MAX: usize = 128;

/// If more files than this begin within the times of one, they ran side by side. Comparing all would take quadratic time.
const OVERLAPPING_MAX: usize = 32;

/// The files that may be rotations of one origin, each with [`Origin::is_usual`].
type Candidates = Vec<(PathBuf, bool)>;

/// A candidate with entries.
struct Sibling {
    first: i64,
    path: PathBuf,
    is_usual: bool,
}

pub(crate) struct Rotations<'a> {
    disk: Files<'a>,
    /// The archive that is being read.
    archive: Option<(PathBuf, Files<'a>)>,
}

impl<'a> Rotations<'a> {
    pub(crate) fn new(content: Content<'a>) -> Self {
        let content = Content { excluded: &[], holds_back: false, ..content };
        Self { disk: Files::new(content, None), archive: None }
    }

    /// Sets the origin of `file`, which is `source` or a member of it.
    pub(crate) fn identify(&mut self, source: &Path, file: &mut LogFile) {
        if !source.is_file() {
            // A pipe cannot be read twice.
            let origin = names::surely_unrotated(&file.path);
            file.has_assumed_origin = origin != names::uncompressed(&file.path);
            file.origin = Some(origin);
        } else if file.path.is_file() {
            self.disk.identify(file);
        } else if names::unrotated(&file.path).0 != file.path {
            self.archive.take_if(|(path, _)| path != source);
            let content = self.disk.content;
            let (_, members) =
                self.archive.get_or_insert_with(|| (source.to_owned(), Files::new(content, Some(source))));
            members.identify(file);
        }
    }
}

/// The files on the disk, or those in one archive.
struct Files<'a> {
    content: Content<'a>,
    is_archive: bool,
    /// All of an archive, or a cache.
    outlines: HashMap<PathBuf, Rc<Outline>>,
    /// By folder and origin. An archive is listed as one folder.
    candidates: HashMap<PathBuf, HashMap<PathBuf, Candidates>>,
    /// By origin: the time of its first entry, and its candidates in the order of theirs.
    siblings: HashMap<PathBuf, (Option<i64>, Rc<[Sibling]>)>,
}

impl<'a> Files<'a> {
    fn new(content: Content<'a>, archive: Option<&Path>) -> Self {
        let outlines = archive.map(|path| read_outlines(content, path, Extent::Members)).unwrap_or_default();
        Self { content, is_archive: archive.is_some(), outlines, candidates: HashMap::new(), siblings: HashMap::new() }
    }

    fn identify(&mut self, file: &mut LogFile) {
        let Some(origin) = self.origin(&file.path) else { return };
        if self.is_rotation(&file.path, &origin) {
            file.origin = Some(origin.path);
        } else {
            let plain = names::uncompressed(&file.path);
            let is_taken = plain == origin.path
                || plain != file.path && self.exists(&plain) && self.are_side_by_side(&file.path, &plain);
            file.origin = (!is_taken).then_some(plain);
        }
    }

    /// A file and its compressed copy are one file.
    fn are_side_by_side(&mut self, path: &Path, other: &Path) -> bool {
        let (own, theirs) = (self.outline(path), self.outline(other));
        let is_copy = own.is_start_of(&theirs) || theirs.is_start_of(&own);
        !(is_copy && names::uncompressed(other) == names::uncompressed(path)) && own.is_beside(&theirs)
    }

    fn exists(&self, path: &Path) -> bool {
        // A link to the newest file is no file that gets renamed.
        if self.is_archive {
            self.outlines.contains_key(path)
        } else {
            path.symlink_metadata().is_ok_and(|file| file.is_file())
        }
    }

    fn origin(&self, path: &Path) -> Option<Origin> {
        // An archive is read twice only for the usual names, so the others do not count in it.
        let usual = names::unrotated(path).0;
        Origin::of(path, |origin| self.exists(origin) && (!self.is_archive || origin == usual))
    }

    fn is_rotation(&mut self, path: &Path, origin: &Origin) -> bool {
        let (current_first, siblings) = self.siblings(&origin.path);
        if origin.is_usual && current_first.is_none() && siblings.len() <= 1 {
            return true;
        }
        let own = self.outline(path);
        let Some((start, end)) = own.range() else { return origin.is_usual };
        if !origin.is_usual && !own.is_dated {
            return false;
        }
        if let Some(first) = current_first.filter(|first| *first <= end) {
            let current = self.outline(&origin.path);
            // Numbered instances of a program may have logged nothing but the same lines.
            let digits = |path: &Path| names::name_of(&names::uncompressed(path)).matches(char::is_numeric).count();
            if own.is_start_of(&current) && (origin.is_usual || digits(path) == digits(&origin.path)) {
                return true;
            }
            if own.is_beside(&current) || !origin.is_usual && first <= start {
                return false;
            }
        }
        // A usual name does not give way to another. Of the files that begin earlier, only the last can still be in the
        // stream and reach this one.
        let counts = |other: &&Sibling| (other.is_usual || !origin.is_usual) && other.path != path;
        let (earlier, later) = siblings.split_at(siblings.partition_point(|other| other.first < start));
        let (during, after) = later.split_at(later.partition_point(|other| other.first <= end));
        if during.iter().filter(counts).nth(OVERLAPPING_MAX).is_some() {
            return false;
        }
        let before = [earlier.iter().rfind(counts), earlier.iter().rfind(|other| other.is_usual)];
        // Files that run backwards begin with their end.
        let next = if own.first() == Some(start) { None } else { after.iter().find(counts) };
        let mut others = during.iter().filter(counts).chain(before.into_iter().flatten()).chain(next);
        !others.any(|other| self.are_side_by_side(path, &other.path))
    }

    fn siblings(&mut self, origin: &Path) -> (Option<i64>, Rc<[Sibling]>) {
        if let Some(known) = self.siblings.get(origin) {
            return known.clone();
        }
        let folder = if self.is_archive { Path::new("") } else { origin.parent().unwrap_or(Path::new("")) };
        if !self.candidates.contains_key(folder) {
            self.candidates.insert(folder.to_owned(), self.list(folder));
        }
        let candidates = self.candidates.get_mut(folder).and_then(|all| all.remove(origin)).unwrap_or_default();
        let with_first =
            |(path, is_usual): (PathBuf, bool)| Some(Sibling { first: self.first(&path)?, path, is_usual });
        let mut siblings: Vec<_> = candidates.into_iter().filter_map(with_first).collect();
        siblings.sort_by(|a, b| (a.first, &a.path).cmp(&(b.first, &b.path)));
        let first = self.first(origin);
        self.siblings.entry(origin.to_owned()).or_insert((first, siblings.into())).clone()
    }

    fn list(&self, folder: &Path) -> HashMap<PathBuf, Candidates> {
        let paths =
            if self.is_archive { self.outlines.keys().cloned().collect() } else { files_below(folder, FOLDERS_MAX) };
        let mut all = HashMap::<_, Candidates>::new();
        for path in paths {
            if let Some(origin) = self.origin(&path) {
                all.entry(origin.path).or_default().push((path, origin.is_usual));
            }
        }
        all
    }

    fn first(&self, path: &Path) -> Option<i64> {
        match self.outlines.get(path) {
            Some(outline) => outline.first(),
            None if self.exists(path) => read_outlines(self.content, path, Extent::Start).get(path)?.first(),
            None => None,
        }
    }

    fn outline(&mut self, path: &Path) -> Rc<Outline> {
        if !self.is_archive && !self.outlines.contains_key(path) {
            if self.outlines.len() >= OUTLINES_MAX {
                self.outlines.clear();
            }
            self.outlines.extend(read_outlines(self.content, path, Extent::File));
        }
        self.outlines.get(path).cloned().unwrap_or_default()
    }
}

/// Lists the regular files in `folder`, and in its folders for rotated files.
fn files_below(folder: &Path, depth: usize) -> Vec<PathBuf> {
    let below = |entry: fs::DirEntry| match entry.file_type() {
        Ok(kind) if kind.is_file() => vec![entry.path()],
        Ok(kind) if kind.is_dir() && depth > 0 && is_for_rotated(&entry.path()) => {
            files_below(&entry.path(), depth - 1)
        }
        _ => Vec::new(),
    };
    fs::read_dir(folder).into_iter().flatten().flatten().flat_map(below).collect()
}

/// The extent to which a path is read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    Start,
    File,
    Members,
}

fn read_outlines(content: Content<'_>, path: &Path, extent: Extent) -> HashMap<PathBuf, Rc<Outline>> {
    let mut outlines = HashMap::new();
    let mut finish = |(mut entries, mut outline, path): (Entries, Outline, PathBuf)| {
        entries.take_all().iter().for_each(|entry| outline.add(entry));
        outline.is_dated = entries.is_dated();
        outlines.insert(path, Rc::new(outline));
    };
    let mut current = None;
    // Damage is reported when the file is pushed.
    content.read_until(path, |event| {
        match (event, &mut current) {
            // The path is an archive, and this is a member.
            (Event::Begin(file), _) if extent != Extent::Members && file.path != path => return ControlFlow::Break(()),
            (Event::Begin(file), _) => {
                current = Some((Entries::of_file(&file, content.options, 0), Outline::default(), file.path));
            }
            (Event::Records(chunk), Some((entries, outline, _))) => {
                for record in chunk {
                    if entries.add(&record, 0).is_err() {
                        return ControlFlow::Break(());
                    }
                    entries.take_complete().iter().for_each(|entry| outline.add(entry));
                    if extent == Extent::Start && outline.first().is_some() {
                        return ControlFlow::Break(());
                    }
                }
            }
            (Event::End, _) => current.take().into_iter().for_each(&mut finish),
            _ => {}
        }
        ControlFlow::Continue(())
    });
    current.into_iter().for_each(finish);
    outlines
}
