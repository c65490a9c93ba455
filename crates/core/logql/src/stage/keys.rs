//! A parser's cache from keys to labels, which predicts each key from the one before it.
//!
//! Lines from one program have their keys in the same order, so one comparison usually finds the label. An optional key
//! costs a second comparison, and does not disturb the keys after it.

use hashbrown::HashMap;
use smallvec::SmallVec;

use super::Needed;
use crate::row::{NameId, Names};

/// Number of cached keys. Keys in lines may be random.
const KEYS_MAX: usize = 1024;
/// Maximum length of a cached token.
const TOKEN_BYTES_MAX: usize = 64;
/// Bytes of a token that are compared as integers.
const PREFIX_BYTES: usize = 32;

/// The position of a key in the cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct KeyId(u32);

impl KeyId {
    /// The line itself: the parent of its outermost keys, and the predecessor of its first one.
    pub(super) const LINE: Self = Self(0);
    /// A key that is not cached. Neither are the keys nested in it.
    pub(super) const UNCACHED: Self = Self(u32::MAX);
}

/// A key in a line.
#[derive(Clone, Copy, Debug)]
pub(super) struct Key {
    pub(super) id: KeyId,
    /// Its label before any `_extracted` suffix, or `None` if that is empty or not needed.
    pub(super) label: Option<NameId>,
}

/// The cached keys of one parser.
#[derive(Clone, Debug, Default)]
pub(super) struct Keys {
    cache: Vec<CachedKey>,
    /// The keys by parent and token.
    ids: HashMap<(KeyId, SmallVec<u8, TOKEN_BYTES_MAX>), KeyId, rapidhash::fast::RandomState>,
    /// Whether keys that are invalid UTF-8 are ignored.
    only_text: bool,
    /// The last cached key of the current line.
    previous: KeyId,
    /// [`Names::generation`] to which the labels belong.
    generation: u64,
}

#[derive(Clone, Debug)]
struct CachedKey {
    /// The key with its punctuation, up to the value.
    token: Token,
    /// The key of the object around it.
    parent: KeyId,
    label: Option<NameId>,
    /// Keys that have followed it.
    successors: [KeyId; 3],
}

impl CachedKey {
    fn new(token: &[u8], parent: KeyId, label: Option<NameId>) -> Self {
        Self { token: Token::new(token), parent, label, successors: [KeyId::UNCACHED; 3] }
    }
}

/// A string that is compared often. It is usually short, so an integer comparison avoids a call to `memcmp`.
#[derive(Clone, Debug)]
struct Token {
    bytes: Box<[u8]>,
    /// The first bytes as integers, and the masks of the bits they occupy.
    prefix: [u128; 2],
    mask: [u128; 2],
}

impl Token {
    fn new(bytes: &[u8]) -> Self {
        let len = bytes.len().min(PREFIX_BYTES);
        let mut prefix = [0; PREFIX_BYTES];
        prefix[..len].copy_from_slice(&bytes[..len]);
        let mut mask = [0; PREFIX_BYTES];
        mask[..len].fill(u8::MAX);
        Self { bytes: bytes.into(), prefix: halves(&prefix), mask: halves(&mask) }
    }

    /// Returns whether `text` starts with this token.
    #[inline(always)]
    fn is_prefix_of(&self, text: &[u8]) -> bool {
        match text.first_chunk() {
            Some(first) if self.bytes.len() <= PREFIX_BYTES => {
                let [low, high] = halves(first);
                ((low ^ self.prefix[0]) & self.mask[0]) | ((high ^ self.prefix[1]) & self.mask[1]) == 0
            }
            _ => text.starts_with(&self.bytes),
        }
    }
}

#[inline(always)]
fn halves(bytes: &[u8; PREFIX_BYTES]) -> [u128; 2] {
    let (halves, _) = bytes.as_chunks::<16>();
    [u128::from_le_bytes(halves[0]), u128::from_le_bytes(halves[1])]
}

impl Keys {
    /// Creates a cache that ignores keys that are invalid UTF-8.
    pub(super) fn of_text() -> Self {
        Self { only_text: true, ..Self::default() }
    }

    /// Starts a new line.
    #[inline]
    pub(super) fn begin(&mut self, names: &Names) {
        self.previous = KeyId::LINE;
        if self.cache.is_empty() || self.generation != names.generation() {
            self.cache = vec![CachedKey::new(b"", KeyId::UNCACHED, None)];
            self.ids = HashMap::default();
            self.generation = names.generation();
        }
    }

    /// If `rest` starts with the token of a predicted key in `parent`, returns the token's length and the key.
    #[inline(always)]
    pub(super) fn expected(&mut self, rest: &[u8], parent: KeyId) -> Option<(usize, Key)> {
        for id in self.cache[self.previous.0 as usize].successors {
            let cached = self.cache.get(id.0 as usize)?;
            if cached.parent == parent && cached.token.is_prefix_of(rest) {
                self.previous = id;
                return Some((cached.token.bytes.len(), Key { id, label: cached.label }));
            }
        }
        None
    }

    /// Looks up a key that was not predicted. `path` is its text, joined to that of the keys around it.
    ///
    /// `token` is cached for [`Keys::expected`]. It must be empty unless it determines the key.
    pub(super) fn find(&mut self, path: &[u8], token: &[u8], parent: KeyId, names: &mut Names, needed: &Needed) -> Key {
        if token.is_empty() || token.len() > TOKEN_BYTES_MAX || parent == KeyId::UNCACHED {
            return Key { id: KeyId::UNCACHED, label: self.label(path, names, needed) };
        }
        let place = (parent, SmallVec::from(token));
        if let Some(&id) = self.ids.get(&place) {
            return self.advance(id);
        }
        let label = self.label(path, names, needed);
        if self.cache.len() == KEYS_MAX {
            return Key { id: KeyId::UNCACHED, label };
        }
        // Both tables grow by doubling.
        names.make_room(2 * (size_of::<CachedKey>() + size_of_val(&place)));
        let id = KeyId(self.cache.len() as u32);
        self.cache.push(CachedKey::new(token, parent, label));
        self.ids.insert(place, id);
        self.advance(id)
    }

    /// Moves on to the key `id`, and predicts it in later lines.
    fn advance(&mut self, id: KeyId) -> Key {
        let successors = &mut self.cache[self.previous.0 as usize].successors;
        *successors = [id, successors[0], successors[1]];
        self.previous = id;
        Key { id, label: self.cache[id.0 as usize].label }
    }

    fn label(&self, path: &[u8], names: &mut Names, needed: &Needed) -> Option<NameId> {
        skald_job::spend(path.len());
        if !needed.may_come_from_key(path, names) || self.only_text && str::from_utf8(path).is_err() {
            return None;
        }
        names.key(path).filter(|label| needed.may_come_from(*label, names))
    }
}
