//! Selection of patterns: runs each template as a filter on all lines and keeps the most specific ones.

use std::{cmp::Reverse, collections::HashMap};

use skald_logql::PatternFilter;

use crate::{
    LINES_PER_CHECK, Line, PATTERNS_MAX, Pattern, PatternSet, cluster::MESSAGE_LINES_MIN, template::Template, weight_of,
};

/// A pattern is broad if it matches more than this many lines of other templates for each line of its own.
const BROAD: f64 = 0.5;

/// A broad pattern is kept only while more than this fraction of the lines has no pattern.
const REST_MAX: f64 = 0.05;

/// A broad pattern replaces another if it matches all of its lines and has at least this fraction of its words.
const SUBSUMING_WORDS_MIN: f64 = 0.6;

/// Total number of literal searches over all patterns and lines. It bounds the time to about a second. The rarest
/// patterns are skipped first.
const SEARCHES_MAX: usize = 30_000_000;

/// An untested pattern of one or more templates.
struct Proposal {
    text: String,
    /// Lines of the templates.
    lines: Vec<u32>,
    /// Number of words.
    words: usize,
}

/// Owner of the lines whose templates were dropped.
const NO_OWNER: usize = usize::MAX;

struct Candidate {
    pattern: Pattern,
    /// Of the lines that it matches.
    weight: u64,
    words: usize,
    /// True if it matches many lines that have a more specific template.
    is_broad: bool,
}

/// Chooses among the `merged` templates. The `shapes` that they were merged from stand in for those that are too broad.
pub(crate) fn choose<E>(
    lines: &[Line<'_>],
    merged: Vec<Template<'_>>,
    mut shapes: Vec<Template<'_>>,
    check_cancelled: &mut impl FnMut() -> Result<(), E>,
) -> Result<Vec<Pattern>, E> {
    let mut proposals = propose(lines, merged);
    // The proposal that owns each line.
    let mut owners = vec![NO_OWNER; lines.len()];
    for (owner, proposal) in proposals.iter().enumerate() {
        proposal.lines.iter().for_each(|line| owners[*line as usize] = owner);
    }
    proposals.truncate(PATTERNS_MAX);
    let mut searches = 0;
    let candidates = run(lines, proposals, &owners, &mut searches, check_cancelled)?;
    // Number of patterns that match each line.
    let mut found = vec![0u32; lines.len()];
    let (broad, mut kept): (Vec<_>, Vec<_>) = candidates.into_iter().partition(|candidate| candidate.is_broad);
    kept.iter().for_each(|candidate| candidate.count_in(&mut found));
    // Drop a pattern if others match all of its lines, starting with the one that matches the fewest.
    kept.sort_by_key(|candidate| candidate.weight);
    kept.retain(|candidate| {
        let lines = &candidate.pattern.lines;
        let is_needed = lines.iter().any(|line| found[*line as usize] < 2);
        if !is_needed {
            lines.iter().for_each(|line| found[*line as usize] -= 1);
        }
        is_needed
    });
    // A message must not vanish only because it was merged into a broad pattern.
    shapes.retain(|shape| {
        shape.count(lines) >= MESSAGE_LINES_MIN && shape.lines.iter().all(|line| found[*line as usize] == 0)
    });
    let mut proposals = propose(lines, shapes);
    proposals.truncate(PATTERNS_MAX - kept.len() - broad.len());
    for candidate in run(lines, proposals, &owners, &mut searches, check_cancelled)? {
        if !candidate.is_broad && candidate.adds_to(&found) {
            candidate.count_in(&mut found);
            kept.push(candidate);
        }
    }
    let total: u64 = lines.iter().map(|line| line.weight).sum();
    for candidate in broad {
        check_cancelled()?;
        let rest: u64 = lines.iter().zip(&found).filter(|(_, count)| **count == 0).map(|(line, _)| line.weight).sum();
        if candidate.adds_to(&found) && rest as f64 > total as f64 * REST_MAX {
            candidate.count_in(&mut found);
            kept.retain(|other| !candidate.subsumes(other));
            kept.push(candidate);
        }
    }
    kept.sort_by(|a, b| (b.weight, &a.pattern.text).cmp(&(a.weight, &b.pattern.text)));
    Ok(kept.into_iter().map(|candidate| candidate.pattern).collect())
}

/// Returns the proposals of `templates`, the heaviest first.
fn propose(lines: &[Line<'_>], templates: Vec<Template<'_>>) -> Vec<Proposal> {
    let mut proposals: HashMap<String, Proposal> = HashMap::new();
    for template in templates {
        let text = template.pattern(lines);
        let words = template.tokens.iter().filter(|token| token.is_fixed_word()).count();
        let proposal = proposals.entry(text.clone()).or_insert(Proposal { text, lines: Vec::new(), words });
        proposal.lines.extend(template.lines);
    }
    let mut proposals: Vec<Proposal> = proposals.into_values().collect();
    proposals.sort_by_cached_key(|proposal| (Reverse(weight_of(lines, &proposal.lines)), proposal.text.clone()));
    proposals
}

/// Runs as many `proposals` on all lines as [`SEARCHES_MAX`] allows after the `searches` so far.
fn run<E>(
    lines: &[Line<'_>],
    proposals: Vec<Proposal>,
    owners: &[usize],
    searches: &mut usize,
    check_cancelled: &mut impl FnMut() -> Result<(), E>,
) -> Result<Vec<Candidate>, E> {
    let affordable = proposals.into_iter().take_while(|proposal| {
        *searches += lines.len() * (proposal.text.matches("<_>").count() + 1);
        *searches <= SEARCHES_MAX
    });
    let valid: Vec<Proposal> = affordable.filter(|it| PatternFilter::compile(&it.text).is_ok()).collect();
    if valid.is_empty() {
        return Ok(Vec::new());
    }
    let texts: Vec<String> = valid.iter().map(|proposal| proposal.text.clone()).collect();
    let Ok(patterns) = PatternSet::new(&texts) else { return Ok(Vec::new()) };
    let mut matches = vec![Vec::new(); valid.len()];
    for (line, index) in lines.iter().zip(0..) {
        if (index as usize).is_multiple_of(LINES_PER_CHECK / 16) {
            check_cancelled()?;
        }
        patterns.each_match(line.text, |pattern| matches[pattern].push(index));
    }
    let candidates = valid.into_iter().zip(matches);
    Ok(candidates.filter_map(|(proposal, matched)| Candidate::new(proposal, matched, lines, owners)).collect())
}

impl Candidate {
    /// Returns `None` if the proposal has `matched` fewer of the `lines` than it was built from.
    fn new(proposal: Proposal, matched: Vec<u32>, lines: &[Line<'_>], owners: &[usize]) -> Option<Self> {
        let Proposal { text, lines: own, words } = proposal;
        let owner = owners[*own.first()? as usize];
        let is_foreign = |line: &&u32| ![owner, NO_OWNER].contains(&owners[**line as usize]);
        let foreign = weight_of(lines, matched.iter().filter(is_foreign));
        let (own, weight) = (weight_of(lines, &own), weight_of(lines, &matched));
        let is_broad = foreign > 0 && (words == 0 || foreign as f64 > own as f64 * BROAD);
        (weight >= own).then_some(Self { pattern: Pattern { text, lines: matched }, weight, words, is_broad })
    }

    fn subsumes(&self, other: &Self) -> bool {
        let mut lines = self.pattern.lines.iter();
        self.words as f64 >= other.words as f64 * SUBSUMING_WORDS_MIN
            // The lines of both are in ascending order, so one pass is enough.
            && other.pattern.lines.iter().all(|line| lines.any(|mine| mine == line))
    }

    /// Returns whether it matches a line that no pattern has `found`.
    fn adds_to(&self, found: &[u32]) -> bool {
        self.pattern.lines.iter().any(|line| found[*line as usize] == 0)
    }

    fn count_in(&self, found: &mut [u32]) {
        self.pattern.lines.iter().for_each(|line| found[*line as usize] += 1);
    }
}
