//! Chooses the lines that are parsed for fields: ever fewer as they come, and all that have a new key.

use std::collections::HashSet;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Maximum number of tracked pairs of keys.
const KEYS_MAX: usize = 1 << 16;
/// Bytes at the end of a key that tell it from others.
const KEY_BYTES_MAX: usize = 32;
/// Up to this stride, every stored row is searched for new keys. Columns have far more rows than text has lines.
const SEARCHED_STRIDES: u64 = 64;

/// A sampling stride that grows with the bytes seen, so that the work is logarithmic in them.
#[derive(Debug, Default)]
pub struct Thinning {
    /// True if some values were not read.
    pub has_skipped: bool,
    bytes_per_stride: u64,
    /// The texts so far, their bytes, and hashes of their keys.
    texts: u64,
    bytes: u64,
    keys: HashSet<u64, rapidhash::fast::RandomState>,
}

impl Thinning {
    pub(super) fn new(bytes_per_stride: u64) -> Self {
        Self { bytes_per_stride: bytes_per_stride.max(1), ..Self::default() }
    }

    /// Returns the number of stored rows of which one is worth a search for new keys.
    pub fn stride_of_rows(&self) -> u64 {
        self.stride().div_ceil(SEARCHED_STRIDES)
    }

    fn stride(&self) -> u64 {
        1 + self.bytes / self.bytes_per_stride
    }

    /// Returns true for about one text in the stride, and for those with a key that is new in its `context`. It searches
    /// one in `searched` for such keys, or none.
    pub(super) fn takes(&mut self, text: &[u8], context: u64, searched: Option<u64>) -> bool {
        let stride = self.stride();
        self.texts += 1;
        self.bytes += text.len() as u64;
        // Programs write their lines in cycles, so every nth would be no sample.
        let random = xxh3_64(&self.texts.to_le_bytes());
        let is_searched = stride > 1 && searched.is_some_and(|searched| random.is_multiple_of(searched));
        let is_taken = is_searched && self.has_new_key(text, context) || random.is_multiple_of(stride);
        self.has_skipped |= !is_taken;
        is_taken
    }

    /// Notes the words that look like keys, each with the one before it, which may be its object. Returns whether one is new.
    fn has_new_key(&mut self, line: &[u8], mut previous: u64) -> bool {
        let before = self.keys.len();
        for at in memchr::memchr2_iter(b'=', b':', line) {
            let text = &line[at.saturating_sub(KEY_BYTES_MAX)..at];
            let text = if line[at] == b':' { text.trim_ascii_end().strip_suffix(b"\"") } else { Some(text) };
            let key = text.and_then(|text| text.rsplit(|byte| matches!(byte, b' ' | b'"' | b'=' | b'?' | b'&')).next());
            if let Some(key) = key
                && self.keys.len() < KEYS_MAX
            {
                let hash = xxh3_64(key);
                self.keys.insert(xxh3_64_with_seed(&hash.to_le_bytes(), previous));
                previous = hash;
            }
        }
        self.keys.len() > before
    }
}
