//! The path that a file may have had before its rotation, by its name and the names around it.

use std::{
    path::{Path, PathBuf},
    sync::LazyLock,
};

use regex::Regex;

use crate::names;

/// Rotated files lie at most this many folders below the current one, as in `archive/2026/01`.
pub(super) const FOLDERS_MAX: usize = 3;

/// One of the pieces that a rotation adds to a name.
const PIECE: &str = concat!(
    r"(?i-u:[-._ ~()]|[0-9]{4}-?W|[0-9]+(?:[TZ]|[-_]?(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))?",
    r"|old|backup|bak|prev(?:ious)?|rotated|archived?|last|save)",
);

/// The current files of programs that name the rotated ones only by their time.
const CURRENT_NAMES: [&str; 3] = ["current", "current.log", "latest.log"];

#[derive(Debug)]
pub(super) struct Origin {
    pub(super) path: PathBuf,
    /// True for names like `shop.log.1`, which are rotations unless the content objects. Others, like `shop-1.log`,
    /// need the content to agree.
    pub(super) is_usual: bool,
}

impl Origin {
    pub(super) fn of(path: &Path, exists: impl Fn(&Path) -> bool) -> Option<Self> {
        let usual = |origin: PathBuf| (origin != path).then_some(Self { path: origin, is_usual: true });
        let (plain, unrotated) = (names::uncompressed(path), names::unrotated(path).0);
        if unrotated != plain && exists(&unrotated) {
            return usual(unrotated);
        }
        let base = names::surely_unrotated(path);
        let candidates = earlier_names(&names::name_of(&base), base == plain);
        let above = path.ancestors().skip(1).take(FOLDERS_MAX).take_while(|folder| is_for_rotated(folder));
        let folders = path.parent().into_iter().chain(above.filter_map(Path::parent));
        let mut paths = folders.flat_map(|folder| candidates.iter().map(|name| folder.join(name)));
        let found = paths.find(|origin| *origin != base && exists(origin));
        found.map(|path| Self { path, is_usual: false }).or_else(|| usual(base))
    }
}

/// True for folders such as `old`, `archive` and `2026-01`.
pub(super) fn is_for_rotated(folder: &Path) -> bool {
    static NAME: LazyLock<Regex> = LazyLock::new(|| {
        let pattern = r"(?i-u)(?:^|[-._]|logs?)(?:old|archiv|backup|bak|rotat|hist|prev)|^(?:20\d\d[-_\d]*|\d\d)$";
        Regex::new(pattern).expect("a constant pattern")
    });
    NAME.is_match(&names::name_of(folder))
}

/// Returns `name`, and what is left of it without the pieces that a rotation may have added, the longest first.
fn earlier_names(name: &str, may_lose_numbers: bool) -> Vec<String> {
    static PATTERNS: LazyLock<[Regex; 2]> =
        LazyLock::new(|| ["", "+"].map(|repeat| Regex::new(&format!("{PIECE}{repeat}")).expect("a constant pattern")));
    let [piece, run] = &*PATTERNS;
    let mut all = vec![name.to_owned()];
    if !may_lose_numbers {
        all.push(format!("{name}.log"));
    }
    for run in run.find_iter(name) {
        let added = match run.as_str().strip_suffix('.') {
            Some(added) if run.start() > 0 => added,
            _ => run.as_str(),
        };
        let after = &name[run.start() + added.len()..];
        if run.start() == 0 && added.len() >= "20260131".len() && after.len() <= "json".len() {
            all.extend(CURRENT_NAMES.map(str::to_owned));
        }
        for start in piece.find_iter(added).map(|piece| piece.start()) {
            let before = &name[..run.start() + start];
            let is_at_edge = before.is_empty() || after.is_empty() || after.starts_with('.');
            if is_at_edge && (may_lose_numbers || !added[start..].contains(|c: char| c.is_ascii_digit())) {
                all.push(format!("{before}{after}"));
                all.extend(before.ends_with(after).then(|| before.to_owned()));
                all.extend(after.is_empty().then(|| format!("{before}.log")));
            }
        }
    }
    if name.starts_with("@4000") {
        all.push(CURRENT_NAMES[0].to_owned());
    }
    all.retain(|name| !name.is_empty() && !name.starts_with('.'));
    all.sort_by_key(|name| std::cmp::Reverse(name.len()));
    all
}
