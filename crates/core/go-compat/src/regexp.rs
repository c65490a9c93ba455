//! Users' regular expressions, whose memory is reserved and whose searches can be interrupted.
//!
//! A search takes up to the size of the expression times the length of the text, which can be minutes, and the
//! library's engines cannot be stopped. They get the searches that are short even at worst, which are nearly all. The
//! others go to the engines in `stepwise`, which report their work to the current [job](skald_job).

mod groups;
mod matches;
mod pike_vm;
mod replacement;
mod size;
mod stepwise;
#[cfg(test)]
mod tests;
mod text_regex;

use std::{fmt, sync::Arc};

use regex_automata::{Input, PatternID, meta, nfa::thompson::WhichCaptures, util::pool::Pool};
use skald_job::Reservation;

use crate::regex_dialect::{COMPILED_BYTES_MAX, Translation, parse, too_large, translate};

pub use groups::Groups;
pub use matches::{Matches, NotLinear};
pub use replacement::{Replacement, backslash_mistake};
pub use size::size;
use stepwise::Stepwise;
pub use text_regex::TextRegex;

/// Maximum operations of a search that cannot be interrupted: about a tenth of a second.
const UNINTERRUPTED_MAX: usize = 16 << 20;
/// Maximum size of the tables in which a search keeps the position of each group for each state.
const GROUP_TABLES_BYTES_MAX: usize = 64 << 20;
/// Memory of a compiled expression that the library does not report.
const UNREPORTED_BYTES: usize = 16 << 10;
/// Maximum operations between two measurements of a cache.
const UNMEASURED_MAX: usize = 256 << 10;

/// A compiled pattern of Go's dialect. Invalid UTF-8 bytes never match. Clones share it.
#[derive(Clone)]
pub struct Regex(Arc<Compiled>);

struct Compiled {
    pattern: String,
    translated: Translation,
    captures: WhichCaptures,
    library: meta::Regex,
    weight: usize,
    match_bytes_max: Option<usize>,
    group_tables_bytes: usize,
    caches: Pool<Caches>,
    _reservation: Reservation,
}

/// The mutable state of one thread's searches.
#[derive(Default)]
struct Caches {
    library: Option<Box<meta::Cache>>,
    stepwise: Option<Box<Stepwise>>,
    /// Operations of the library's searches so far.
    operations: usize,
    /// The number of operations at which the library's cache is measured again.
    measure_at: usize,
    reservation: Reservation,
}

impl Regex {
    /// Compiles a pattern that may match anywhere. Its groups capture nothing.
    ///
    /// # Errors
    /// The pattern is invalid or too large.
    pub fn new(pattern: &str) -> Result<Self, String> {
        Self::compile(pattern, translate(pattern)?, WhichCaptures::Implicit)
    }

    /// Like [`Regex::new`], with capturing groups.
    ///
    /// # Errors
    /// The pattern is invalid or too large.
    pub fn with_groups(pattern: &str) -> Result<Self, String> {
        Self::compile(pattern, translate(pattern)?, WhichCaptures::All)
    }

    /// Like [`Regex::new`], for a pattern that must match the whole text.
    ///
    /// # Errors
    /// The pattern is invalid or too large.
    pub fn anchored(pattern: &str, dot_matches_newline: bool) -> Result<Self, String> {
        let flags = if dot_matches_newline { "(?s)" } else { "" };
        let mut translated = translate(pattern)?;
        translated.text = format!("{flags}^(?:{})$", translated.text);
        Self::compile(pattern, translated, WhichCaptures::Implicit)
    }

    fn compile(pattern: &str, translated: Translation, captures: WhichCaptures) -> Result<Self, String> {
        let tree = parse(pattern, &translated.text)?;
        let groups = if matches!(captures, WhichCaptures::All) { tree.properties().explicit_captures_len() } else { 0 };
        let group_tables_bytes = size::group_tables_bytes(&tree, groups);
        if group_tables_bytes > GROUP_TABLES_BYTES_MAX {
            return Err(too_large(pattern));
        }
        let mut reservation = size::reserve_for_compiling(&tree);
        let config =
            meta::Config::new().utf8_empty(false).which_captures(captures).nfa_size_limit(Some(COMPILED_BYTES_MAX));
        let library = meta::Builder::new().configure(config).build_from_hir(&tree).map_err(|_| too_large(pattern))?;
        reservation.resize(library.memory_usage() + UNREPORTED_BYTES);
        Ok(Self(Arc::new(Compiled {
            pattern: pattern.to_owned(),
            translated,
            captures,
            library,
            weight: size::weight(&tree, groups),
            match_bytes_max: tree.properties().maximum_len(),
            group_tables_bytes,
            caches: Pool::new(Caches::default as fn() -> Caches),
            _reservation: reservation,
        })))
    }

    /// Returns the operations that a search takes at worst for each byte.
    pub fn weight(&self) -> usize {
        self.0.weight
    }

    /// Returns whether `text` has a match.
    #[inline]
    pub fn is_match(&self, text: &[u8]) -> bool {
        match self.short_search(text.len()) {
            // The library's own `is_match` does not use inner literals.
            Some(cost) => self.library(cost, |regex, cache| regex.search_with(cache, &Input::new(text)).is_some()),
            None => self.stepwise(|engines| engines.is_match(text)),
        }
    }

    /// Returns the groups of the first match.
    pub fn captures(&self, text: &[u8]) -> Option<Groups> {
        let mut groups = Groups::new(self.groups_len());
        let is_found = match self.short_search(text.len()) {
            Some(cost) => self.find_with_library(cost, text, 0, &mut groups),
            None => self.stepwise(|engines| engines.is_match(text) && engines.find(text, 0, &mut groups).is_found),
        };
        is_found.then_some(groups)
    }

    /// Returns the names of the groups in index order, as [`Translation::text`] has them. Group 0 is the whole match.
    pub fn group_names(&self) -> impl Iterator<Item = Option<&str>> {
        self.0.library.group_info().pattern_names(PatternID::ZERO)
    }

    fn groups_len(&self) -> usize {
        self.0.library.group_info().group_len(PatternID::ZERO)
    }

    /// Returns the first name that two groups share.
    pub fn repeated_name(&self) -> Option<&str> {
        let written: Vec<Option<&str>> = self.group_names().collect();
        let repeated = self.0.translated.names.iter().find(|(group, _)| written.get(*group) == Some(&None));
        repeated.map(|(_, name)| name.as_str())
    }

    /// Returns the worst cost of searching `bytes`, if the library may do it.
    #[inline]
    fn short_search(&self, bytes: usize) -> Option<usize> {
        let cost = self.0.weight.saturating_mul(bytes + 1);
        (cost <= UNINTERRUPTED_MAX && !skald_job::is_limited()).then_some(cost)
    }

    fn find_with_library(&self, cost: usize, text: &[u8], start: usize, groups: &mut Groups) -> bool {
        let input = Input::new(text).range(start..);
        self.library(cost, |regex, cache| regex.search_slots_with(cache, &input, &mut groups.slots).is_some())
    }

    #[inline]
    fn library(&self, cost: usize, search: impl FnOnce(&meta::Regex, &mut meta::Cache) -> bool) -> bool {
        skald_job::spend(cost);
        let mut guard = self.0.caches.get();
        let caches = &mut *guard;
        let cache = caches.library.get_or_insert_with(|| {
            caches.reservation.resize(self.0.group_tables_bytes);
            Box::new(self.0.library.create_cache())
        });
        let is_found = search(&self.0.library, cache);
        caches.operations = caches.operations.saturating_add(cost);
        // A cache stays below some megabytes, but a query may have thousands.
        if caches.operations >= caches.measure_at {
            caches.measure_at = caches.operations.saturating_add(caches.operations.min(UNMEASURED_MAX));
            caches.reservation.resize(2 * cache.memory_usage() + self.0.group_tables_bytes);
        }
        is_found
    }

    #[cold]
    fn stepwise<T>(&self, search: impl FnOnce(&mut Stepwise) -> T) -> T {
        let Compiled { pattern, translated, captures, caches, .. } = &*self.0;
        let mut caches = caches.get();
        let engines = caches.stepwise.get_or_insert_with(|| {
            let tree = parse(pattern, &translated.text).expect("the pattern has been parsed before");
            Box::new(Stepwise::new(&tree, *captures))
        });
        search(engines)
    }
}

impl fmt::Debug for Regex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Regex").field(&self.0.pattern).finish()
    }
}
