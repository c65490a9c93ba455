//! Compares paths with the names that a query wants, one key at a time.

use std::ops::Range;

use skald_model::{Wanted, WantedPaths, escapes};

use super::ValueType;

/// The wanted names that begin with the keys of a path, as a range of [`Matching::candidates`].
pub(super) type Candidates = Range<usize>;

/// One name, of which a path has matched the first `done` bytes or keys.
#[derive(Clone, Copy)]
struct Candidate {
    wanted: usize,
    done: usize,
}

/// The comparison of one path index with one query.
pub(super) struct Matching<'w> {
    wanted: &'w [(Wanted, u64)],
    candidates: Vec<Candidate>,
    /// The candidates of an outermost object, and the candidates of a line of `logfmt`.
    pub(super) of_json: Candidates,
    pub(super) of_pairs: Candidates,
    unescaped: Vec<u8>,
}

impl<'w> Matching<'w> {
    pub(super) fn new(wanted: &'w WantedPaths) -> Self {
        let wanted = wanted.all();
        let all = || (0..wanted.len()).map(|wanted| Candidate { wanted, done: 0 });
        let mut candidates: Vec<_> = all().filter(|it| !matches!(wanted[it.wanted].0, Wanted::Pair(_))).collect();
        let pairs = candidates.len();
        candidates.extend(all().filter(|it| matches!(wanted[it.wanted].0, Wanted::Pair(_) | Wanted::Field(_))));
        Self { wanted, of_json: 0..pairs, of_pairs: pairs..candidates.len(), candidates, unescaped: Vec::new() }
    }

    /// Returns the candidates of the path that has `key`, as it is written, below one with the candidates `parent`.
    #[inline]
    pub(super) fn step(&mut self, parent: Candidates, key: &[u8]) -> Candidates {
        if parent.is_empty() {
            return 0..0;
        }
        let mut key = key;
        // The keys of `logfmt` have no escapes.
        if parent != self.of_pairs && key.contains(&b'\\') {
            self.unescaped.clear();
            if escapes::unescape(key, &mut self.unescaped).is_ok() {
                key = &self.unescaped;
            }
        }
        let start = self.candidates.len();
        for at in parent {
            let Candidate { wanted, done } = self.candidates[at];
            let done = match &self.wanted[wanted].0 {
                Wanted::Label(name) | Wanted::Field(name) | Wanted::Pair(name) => after_key(name, done, key),
                Wanted::Path(keys) => keys.get(done).filter(|next| next.as_bytes() == key).map(|_| done + 1),
                Wanted::Wrapper(only) => (done == 0 && only.as_bytes() == key).then_some(1),
            };
            self.candidates.extend(done.map(|done| Candidate { wanted, done }));
        }
        start..self.candidates.len()
    }

    /// Returns the bits of the labels that may come from a value of a path. The value is a member if there are any.
    pub(super) fn labels(&self, candidates: &Candidates, value: ValueType) -> u64 {
        let all = || self.candidates[candidates.clone()].iter();
        let is_selected = |candidate: &Candidate| self.is_complete(candidate) && self.is_path(candidate);
        let reads = |candidate: &&Candidate| match (value, &self.wanted[candidate.wanted].0) {
            (ValueType::Scalar, _) => self.is_complete(candidate),
            (ValueType::Array, Wanted::Field(_)) => true,
            (ValueType::Null | ValueType::Array, _) => is_selected(candidate),
            (ValueType::ObjectSlot, wanted) => !matches!(wanted, Wanted::Wrapper(_)),
            (ValueType::Object, _) => false,
        };
        // A path selects all of an object, and then the other parsers see all of it too.
        let is_whole = value == ValueType::Object && all().any(is_selected);
        all().filter(|it| is_whole || reads(it)).fold(0, |labels, candidate| labels | self.wanted[candidate.wanted].1)
    }

    /// Returns the numbers of the wanted names that may be within an object with these `candidates`.
    pub(super) fn within(&self, candidates: &Candidates) -> impl Iterator<Item = usize> {
        let is_outside = |candidate: &&Candidate| match self.wanted[candidate.wanted].0 {
            Wanted::Wrapper(_) | Wanted::Path(_) => self.is_complete(candidate),
            Wanted::Label(_) | Wanted::Field(_) | Wanted::Pair(_) => false,
        };
        self.candidates[candidates.clone()].iter().filter(move |it| !is_outside(it)).map(|candidate| candidate.wanted)
    }

    /// Returns the numbers of the wanted names that a path with these `candidates` has.
    pub(super) fn complete(&self, candidates: &Candidates) -> impl Iterator<Item = usize> {
        self.candidates[candidates.clone()].iter().filter(|it| self.is_complete(it)).map(|candidate| candidate.wanted)
    }

    fn is_complete(&self, candidate: &Candidate) -> bool {
        candidate.done
            == match &self.wanted[candidate.wanted].0 {
                Wanted::Label(name) | Wanted::Field(name) | Wanted::Pair(name) => name.len(),
                Wanted::Path(keys) => keys.len(),
                Wanted::Wrapper(_) => 1,
            }
    }

    fn is_path(&self, candidate: &Candidate) -> bool {
        matches!(self.wanted[candidate.wanted].0, Wanted::Path(_))
    }
}

/// Returns the offset in `name` after the letters and digits of `key`, if they follow its first `done` bytes.
#[inline]
fn after_key(name: &str, mut done: usize, key: &[u8]) -> Option<usize> {
    if key.is_ascii() || name.is_ascii() {
        for byte in key.iter().filter(|byte| byte.is_ascii_alphanumeric()) {
            (name.as_bytes().get(done) == Some(byte)).then_some(())?;
            done += 1;
        }
        return Some(done);
    }
    let rest = name.get(done..)?.strip_prefix(&Wanted::letters(&String::from_utf8_lossy(key)))?;
    Some(name.len() - rest.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_shown_if_a_wanted_name_can_come_from_it() {
        use ValueType::{Array, Null, Object, ObjectSlot, Scalar};
        let label = |name: &str| Wanted::Label(Wanted::letters(name));
        let field = |name: &str| Wanted::Field(Wanted::letters(name));
        let path = |keys: &[&str]| Wanted::Path(keys.iter().map(|&key| key.to_owned()).collect());
        let cases: [(Wanted, &[&str], &[ValueType]); 15] = [
            (label("a_b"), &["a", "b"], &[Scalar, ObjectSlot]),
            (label("a_b"), &["a.b"], &[Scalar, ObjectSlot]),
            (label("a_b"), &["", r"\u0061", "-b"], &[Scalar, ObjectSlot]),
            (label("a_b"), &["a"], &[ObjectSlot]),
            (label("a_b"), &["a", "bc"], &[]),
            (label("__"), &["결과"], &[Scalar, ObjectSlot]),
            (field("a_b"), &["a"], &[Array, ObjectSlot]),
            (field("결과_a"), &[r"\uacb0\uacfc", "a"], &[Scalar, Array, ObjectSlot]),
            (field("결과"), &["지역"], &[]),
            (path(&["a", "b"]), &["a", "b"], &[Scalar, Null, Array, ObjectSlot, Object]),
            (path(&["a", "b"]), &["a"], &[ObjectSlot]),
            (path(&["a", "b"]), &["a.b"], &[]),
            (Wanted::Wrapper("log".to_owned()), &["log"], &[Scalar]),
            (Wanted::Wrapper("log".to_owned()), &["log", "log"], &[]),
            (Wanted::Pair("a".to_owned()), &["a"], &[]),
        ];
        for (one, keys, expect) in cases {
            let mut wanted = WantedPaths::default();
            wanted.add("label", one.clone());
            let mut matching = Matching::new(&wanted);
            let root = matching.of_json.clone();
            let candidates = keys.iter().fold(root, |parent, key| matching.step(parent, key.as_bytes()));
            let mut shown = vec![Scalar, Null, Array, ObjectSlot, Object];
            shown.retain(|&value| matching.labels(&candidates, value) != 0);
            assert_eq!(shown, expect, "{one:?} at {keys:?}");
        }
    }
}
