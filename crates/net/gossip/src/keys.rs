//! The keys with which memberlist encrypts gossip (AES-GCM), and their rotation at runtime.

use memberlist::{keyring::Keyring, proto::SecretKey};
use std::fmt;

/// Maximum number of keys, since a foreign packet is tried with each.
const KEYS_MAX: usize = 8;

/// The keys of a cluster. The first encrypts, all decrypt.
#[derive(Clone)]
pub struct GossipKeys {
    pub(crate) primary: SecretKey,
    pub(crate) others: Vec<SecretKey>,
}

impl GossipKeys {
    /// Parses a file with one base64 key per line. Skips empty lines and lines that start with `#`.
    ///
    /// # Errors
    /// A message that does not quote the file.
    pub fn parse(file: &[u8]) -> Result<Self, String> {
        let mut keys = Vec::new();
        for (number, line) in (1..).zip(String::from_utf8_lossy(file).lines().map(str::trim)) {
            if !line.is_empty() && !line.starts_with('#') {
                let wrong = |_| format!("line {number} is no key: one is 16, 24 or 32 bytes in base64");
                keys.push(line.parse::<SecretKey>().map_err(wrong)?);
            }
        }
        match keys.split_first() {
            Some((primary, others)) if keys.len() <= KEYS_MAX => {
                Ok(Self { primary: *primary, others: others.to_vec() })
            }
            _ => Err(format!("it has {} keys, and must have 1 to {KEYS_MAX}", keys.len())),
        }
    }

    /// Replaces the keys of `ring`. New keys are added before old ones are removed, so that decryption never lacks a
    /// key.
    pub(crate) fn install(&self, ring: &Keyring) {
        let all = || self.others.iter().chain([&self.primary]);
        all().filter(|key| **key != ring.primary_key()).for_each(|key| ring.insert(*key));
        // Neither call can fail: the first key is in the ring, and only the primary key cannot be removed.
        let _ = ring.use_key(self.primary.as_ref());
        for old in ring.keys().filter(|key| !all().any(|kept| kept == key)) {
            let _ = ring.remove(old.as_ref());
        }
    }
}

impl fmt::Debug for GossipKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} keys", 1 + self.others.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::keys;

    #[test]
    fn the_ring_has_exactly_the_keys_of_the_file() {
        let ring = Keyring::new(keys("A").primary);
        for letters in ["AB", "BA", "B", "CD", "CCD", "A"] {
            let keys = keys(letters);
            keys.install(&ring);
            let mut expect = [vec![keys.primary], keys.others].concat();
            expect.dedup();
            assert_eq!(ring.keys().collect::<Vec<_>>(), expect, "{letters}");
        }
    }

    #[test]
    fn mistakes_are_named_and_not_quoted() {
        let many = format!("{}\n", "A".repeat(32)).repeat(9);
        for (file, expect) in [
            ("# none\n\n", "it has 0 keys, and must have 1 to 8"),
            (&many, "it has 9 keys, and must have 1 to 8"),
            ("# a\nhunter2\n", "line 2 is no key: one is 16, 24 or 32 bytes in base64"),
            (&"A".repeat(100), "line 1 is no key: one is 16, 24 or 32 bytes in base64"),
        ] {
            assert_eq!(GossipKeys::parse(file.as_bytes()).unwrap_err(), expect);
        }
    }
}
