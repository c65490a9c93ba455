//! Similar templates become one.

use std::hash::{BuildHasher, Hasher};

use crate::{
    align::aligned,
    template::{Template, merged_tokens},
    tokens::Kind,
};

/// The part of their words that templates have in common to become one, pass by pass. The first pass is for all; each
/// other one for rare ones, if there are more than so many: words that are different in each line are values.
const SIMILAR: [(f64, usize); 4] = [(0.6, 0), (0.4, 20), (0.2, 100), (0.0, 200)];

/// The part of their words that templates must have in common beyond [`SIMILAR`] when their words are not in the same
/// places.
const SIMILAR_EXTRA: f64 = 0.1;

/// A template is rare with less than this part of all lines.
const RARE: f64 = 0.01;

/// How many of the largest templates each is compared with: bounds the time for lines that have nothing in common.
const COMPARED_MAX: usize = 200;

struct Cluster<'a> {
    template: Template<'a>,
    /// Hashes of its words in ascending order.
    words: Vec<u64>,
    /// Hash of where it has words, spaces and which signs.
    form: u64,
}

/// Puts similar templates of one group together.
pub(crate) fn cluster<'a, E>(
    templates: Vec<Template<'a>>,
    check_cancelled: &mut impl FnMut() -> Result<(), E>,
) -> Result<Vec<Template<'a>>, E> {
    let hasher = rapidhash::fast::RandomState::default();
    let lines: usize = templates.iter().map(|template| template.lines.len()).sum();
    let is_rare = |cluster: &mut Cluster<'_>| (cluster.template.lines.len() as f64) < lines as f64 * RARE;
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
    clusters.sort_by_key(|cluster| std::cmp::Reverse(cluster.template.lines.len()));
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

    /// The part of the words that both must have to become one.
    fn needed(&self, other: &Self, similar: f64) -> f64 {
        if self.has_form_of(other) { similar } else { similar + SIMILAR_EXTRA }
    }

    /// Takes another one in, or gives it back where the words that they have in common are not in the same order.
    fn join(&mut self, other: Self, similar: f64, hasher: &rapidhash::fast::RandomState) -> Option<Self> {
        let tokens = if self.has_form_of(&other) {
            merged_tokens(&self.template.tokens, &other.template.tokens)
        } else {
            aligned(&self.template, &other.template)
        };
        let mut both = Self::new(Template { tokens, group: self.template.group, lines: Vec::new() }, hasher);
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

/// The part of the words of the longer one that both have, from 0 to 1, in whatever order.
fn common(a: &[u64], b: &[u64]) -> f64 {
    let (mut i, mut j, mut common) = (0, 0, 0);
    while let (Some(x), Some(y)) = (a.get(i), b.get(j)) {
        common += usize::from(x == y);
        (i, j) = (i + usize::from(x <= y), j + usize::from(y <= x));
    }
    common as f64 / a.len().max(b.len()).max(1) as f64
}
