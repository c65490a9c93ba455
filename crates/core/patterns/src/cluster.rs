//! Merging of similar templates.

use std::hash::{BuildHasher, Hasher};

use crate::{
    align::aligned,
    template::{Template, merged_tokens},
    tokens::Kind,
};

/// For each pass: the fraction of words that templates must share to merge, and the number of templates above which the
/// pass runs. The first pass covers all templates and later ones only rare templates, so words that differ in every
/// line become values.
const SIMILAR: [(f64, usize); 4] = [(0.6, 0), (0.4, 20), (0.2, 100), (0.0, 200)];

/// Fraction of shared words required on top of [`SIMILAR`] when the words are in different positions.
const SIMILAR_EXTRA: f64 = 0.1;

/// A template is rare if it has less than this fraction of all lines.
const RARE: f64 = 0.01;

/// Each template is compared with at most this many of the largest. This bounds the time for unrelated lines.
const COMPARED_MAX: usize = 200;

struct Cluster<'a> {
    template: Template<'a>,
    /// Hashes of its words in ascending order.
    words: Vec<u64>,
    /// Hash of its sequence of words, spaces and specific signs.
    form: u64,
}

/// Merges similar templates within each group.
pub(crate) fn cluster<'a, E>(
    templates: Vec<Template<'a>>,
    check_cancelled: &mut impl FnMut() -> Result<(), E>,
) -> Result<Vec<Template<'a>>, E> {
    let hasher = rapidhash::fast::RandomState::default();
    let weight: u64 = templates.iter().map(|template| template.weight).sum();
    let is_rare = |cluster: &mut Cluster<'_>| (cluster.template.weight as f64) < weight as f64 * RARE;
    let mut rest: Vec<Cluster<'_>> = templates.into_iter().map(|template| Cluster::new(template, &hasher)).collect();
    let mut done = Vec::new();
    for (similar, many) in SIMILAR {
        if rest.len() <= many {
            break;
        }
        let mut clusters = pass(rest, similar, &hasher, check_cancelled)?;
        rest = clusters.extract_if(.., is_rare).collect();
        done.append(&mut clusters);
    }
    done.append(&mut rest);
    Ok(done.into_iter().map(|cluster| cluster.template).collect())
}

fn pass<'a, E>(
    mut clusters: Vec<Cluster<'a>>,
    similar: f64,
    hasher: &rapidhash::fast::RandomState,
    check_cancelled: &mut impl FnMut() -> Result<(), E>,
) -> Result<Vec<Cluster<'a>>, E> {
    clusters.sort_by_key(|cluster| std::cmp::Reverse(cluster.template.weight));
    let mut out: Vec<Cluster<'a>> = Vec::new();
    for new in clusters {
        check_cancelled()?;
        let mut best: Option<(f64, &mut Cluster<'a>)> = None;
        for cluster in out.iter_mut().take(COMPARED_MAX).filter(|c| c.template.group == new.template.group) {
            let more = common(&cluster.words, &new.words) - cluster.needed(&new, similar);
            if more >= 0.0 && best.as_ref().is_none_or(|(best, _)| more > *best) {
                best = Some((more, cluster));
            }
        }
        let left = match best {
            Some((_, cluster)) => cluster.join(new, similar, hasher),
            None => Some(new),
        };
        out.extend(left);
    }
    Ok(out)
}

impl<'a> Cluster<'a> {
    fn new(template: Template<'a>, hasher: &rapidhash::fast::RandomState) -> Self {
        let words = template.tokens.iter().filter(|token| token.is_fixed_word());
        let mut words: Vec<u64> = words.map(|token| hasher.hash_one(token.text)).collect();
        words.sort_unstable();
        let mut form = hasher.build_hasher();
        for token in &template.tokens {
            match token.kind {
                Kind::Word | Kind::Value => form.write_u16(256),
                Kind::Space => form.write_u16(257),
                Kind::Sign => form.write_u16(u16::from(token.text[0])),
            }
        }
        Self { template, words, form: form.finish() }
    }

    fn has_form_of(&self, other: &Self) -> bool {
        self.form == other.form && self.template.tokens.len() == other.template.tokens.len()
    }

    /// Fraction of words that the two must share to merge.
    fn needed(&self, other: &Self, similar: f64) -> f64 {
        if self.has_form_of(other) { similar } else { similar + SIMILAR_EXTRA }
    }

    /// Merges `other` into this cluster, or returns it if too few shared words are in the same order.
    fn join(&mut self, other: Self, similar: f64, hasher: &rapidhash::fast::RandomState) -> Option<Self> {
        let tokens = if self.has_form_of(&other) {
            merged_tokens(&self.template.tokens, &other.template.tokens)
        } else {
            aligned(&self.template, &other.template)
        };
        let weight = self.template.weight + other.template.weight;
        let mut both = Self::new(Template { tokens, group: self.template.group, lines: Vec::new(), weight }, hasher);
        let longer = self.words.len().max(other.words.len()).max(1);
        if (both.words.len() as f64) < self.needed(&other, similar) * longer as f64 {
            return Some(other);
        }
        both.template.lines = std::mem::take(&mut self.template.lines);
        both.template.lines.extend(other.template.lines);
        *self = both;
        None
    }
}

/// Fraction of the longer list's words that both share in any order, from 0 to 1.
fn common(a: &[u64], b: &[u64]) -> f64 {
    let (mut i, mut j, mut common) = (0, 0, 0);
    while let (Some(x), Some(y)) = (a.get(i), b.get(j)) {
        common += usize::from(x == y);
        (i, j) = (i + usize::from(x <= y), j + usize::from(y <= x));
    }
    common as f64 / a.len().max(b.len()).max(1) as f64
}
