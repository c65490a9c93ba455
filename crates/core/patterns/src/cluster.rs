//! Merging of similar templates.

use std::hash::{BuildHasher, Hasher};

use indexmap::IndexMap;

use crate::{
    Line, PATTERNS_MAX,
    align::aligned,
    template::{Template, merged_tokens},
    tokens::Kind,
    wording::wordings,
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

/// The wordings of a cluster are different messages if there are at most this many, and if each has this many lines on
/// average. Otherwise they are free text, such as names or search terms.
const MESSAGES_MAX: usize = 32;
pub(crate) const MESSAGE_LINES_MIN: u64 = 3;

struct Cluster<'a> {
    template: Template<'a>,
    /// Indexes of the templates that it has merged.
    members: Vec<usize>,
    /// Hashes of its words in ascending order.
    words: Vec<u64>,
    /// Hash of its sequence of words, spaces and specific signs.
    form: u64,
}

/// Merges the similar `templates` of `lines` within each group.
pub(crate) fn cluster<'a, E>(
    lines: &[Line<'a>],
    templates: &[Template<'a>],
    check_cancelled: &mut impl FnMut() -> Result<(), E>,
) -> Result<Vec<Template<'a>>, E> {
    let hasher = rapidhash::fast::RandomState::default();
    let weight: u64 = templates.iter().map(|template| template.weight).sum();
    let is_rare = |cluster: &mut Cluster<'_>| (cluster.template.weight as f64) < weight as f64 * RARE;
    let alone = |member: usize| Cluster { members: vec![member], ..Cluster::new(templates[member].clone(), &hasher) };
    let mut rest: Vec<Cluster<'_>> = (0..templates.len()).map(alone).collect();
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

    // A long header makes all messages of a program similar, and a new one would hide in the pattern of another.
    let wordings = wordings(templates);
    let mut room = PATTERNS_MAX.saturating_sub(done.len());
    let mut merged = Vec::new();
    for Cluster { template, members, .. } in done {
        let mut messages = IndexMap::<u64, Vec<usize>>::new();
        members.into_iter().for_each(|member| messages.entry(wordings[member]).or_default().push(member));
        let are_repeated = template.count(lines) >= MESSAGE_LINES_MIN * messages.len() as u64;
        if !are_repeated || !(2..=MESSAGES_MAX.min(room + 1)).contains(&messages.len()) {
            merged.push(template);
            continue;
        }
        room -= messages.len() - 1;
        for members in messages.into_values() {
            let mut message = alone(members[0]);
            for &member in &members[1..] {
                check_cancelled()?;
                let other = alone(member);
                message.absorb(message.common_with(&other, &hasher), other);
            }
            merged.push(message.template);
        }
    }
    Ok(merged)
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
        Self { template, members: Vec::new(), words, form: form.finish() }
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
        let both = self.common_with(&other, hasher);
        let longer = self.words.len().max(other.words.len()).max(1);
        if (both.words.len() as f64) < self.needed(&other, similar) * longer as f64 {
            return Some(other);
        }
        self.absorb(both, other);
        None
    }

    /// Returns a cluster of the tokens that the two share, without lines.
    fn common_with(&self, other: &Self, hasher: &rapidhash::fast::RandomState) -> Self {
        let tokens = if self.has_form_of(other) {
            merged_tokens(&self.template.tokens, &other.template.tokens)
        } else {
            aligned(&self.template, &other.template)
        };
        let weight = self.template.weight + other.template.weight;
        Self::new(Template { tokens, group: self.template.group, lines: Vec::new(), weight }, hasher)
    }

    /// Takes the lines of `other`, and the tokens of `both`.
    fn absorb(&mut self, mut both: Self, other: Self) {
        both.template.lines = std::mem::take(&mut self.template.lines);
        both.template.lines.extend(other.template.lines);
        both.members = std::mem::take(&mut self.members);
        both.members.extend(other.members);
        *self = both;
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
