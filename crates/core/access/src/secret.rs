//! Hashes of passwords and tokens. Passwords are chosen by people and need a slow hash. Tokens are random, so SHA-256
//! is enough.

use std::{fmt, str::FromStr};

use argon2::{Algorithm, Argon2, Params, PasswordHasher, PasswordVerifier, password_hash::phc};
use aws_lc_rs::{digest, hmac};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};

/// The longest password.
pub const PASSWORD_BYTES_MAX: usize = 1024;

/// Limits on the cost of one hash, about a second. Logins queue behind each other, and hashing memory is not part of
/// the memory budget.
const ARGON2_KIB_MAX: u32 = 128 << 10;
const ARGON2_PASSES_MAX: u32 = 10;
const BCRYPT_COST_MAX: u32 = 14;

/// Prefix of every token, so that secret scanners can recognise a leaked one.
const TOKEN_PREFIX: &str = "skald_";
const SHA256_PREFIX: &str = "sha256:";

/// The result of SHA-256.
pub type Digest = [u8; 32];

/// A hash of Argon2 in the PHC format, or of bcrypt as `htpasswd -B` writes it.
#[derive(Clone, PartialEq, Eq)]
pub struct PasswordHash(String);

impl PasswordHash {
    /// Hashes with Argon2id, 19 MiB and two passes. Slow.
    ///
    /// # Errors
    /// When the password is empty or too long.
    pub fn new(password: &str, salt: [u8; 16]) -> Result<Self, String> {
        if password.is_empty() || password.len() > PASSWORD_BYTES_MAX {
            return Err(format!("a password must have 1 to {PASSWORD_BYTES_MAX} bytes"));
        }
        let hash = Argon2::default().hash_password_with_salt(password.as_bytes(), &salt);
        hash.map(|hash| Self(hash.to_string())).map_err(|error| error.to_string())
    }

    /// Compares in constant time. Slow.
    pub fn matches(&self, password: &[u8]) -> bool {
        match self.0.starts_with("$argon2") {
            true => Argon2::default().verify_password(password, self.0.as_str()).is_ok(),
            false => bcrypt::verify(password, &self.0).unwrap_or(false),
        }
    }

    /// The text for the users file.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Errors never quote the input, which may be an unhashed password.
impl FromStr for PasswordHash {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let none = || "it is not an Argon2 or bcrypt hash; `skaldctl users add` makes one".to_owned();
        if text.starts_with("$argon2") {
            let hash = phc::PasswordHash::new(text).ok().filter(|hash| hash.hash.is_some()).ok_or_else(none)?;
            Algorithm::new(hash.algorithm.as_str()).map_err(|_| none())?;
            let params = Params::try_from(&hash).map_err(|_| none())?;
            if params.m_cost() > ARGON2_KIB_MAX || params.t_cost() > ARGON2_PASSES_MAX {
                return Err(format!("its cost must be at most m={ARGON2_KIB_MAX} and t={ARGON2_PASSES_MAX}"));
            }
        } else if !(4..=BCRYPT_COST_MAX).contains(&bcrypt::HashParts::from_str(text).map_err(|_| none())?.get_cost()) {
            return Err(format!("its cost must be between 4 and {BCRYPT_COST_MAX}"));
        }
        Ok(Self(text.to_owned()))
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<secret>")
    }
}

/// A token made of `random` bytes.
pub fn new_token(random: [u8; 32]) -> String {
    format!("{TOKEN_PREFIX}{}", URL_SAFE_NO_PAD.encode(random))
}

/// The SHA-256 of a token. Comparison need not be constant-time, because part of a hash reveals nothing about the
/// token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TokenHash(pub Digest);

impl TokenHash {
    /// The hash of `token`.
    pub fn of(token: &[u8]) -> Self {
        Self(bytes(digest::digest(&digest::SHA256, token).as_ref()))
    }
}

impl fmt::Display for TokenHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(SHA256_PREFIX)?;
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl FromStr for TokenHash {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let none = || format!("it is not `{SHA256_PREFIX}` and 64 hex digits; `skaldctl users add --token` makes one");
        let digits = text.strip_prefix(SHA256_PREFIX).ok_or_else(none)?.chars().map(|c| c.to_digit(16));
        let digits = digits.collect::<Option<Vec<_>>>().filter(|digits| digits.len() == 64).ok_or_else(none)?;
        let hash = Self(std::array::from_fn(|i| (digits[2 * i] << 4 | digits[2 * i + 1]) as u8));
        // This results from hashing an unset shell variable.
        if hash == Self::of(b"") { Err("it is the hash of an empty token".to_owned()) } else { Ok(hash) }
    }
}

/// Keyed hashes that let a process recognise credentials without storing them.
pub struct Fingerprints(hmac::Key);

impl Fingerprints {
    /// `key` is random and never leaves the process.
    pub fn new(key: [u8; 32]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, &key))
    }

    /// Returns the HMAC of `parts`. Each is length-prefixed, so the boundaries are unambiguous.
    pub fn of(&self, parts: &[&[u8]]) -> Digest {
        let mut context = hmac::Context::with_key(&self.0);
        for part in parts {
            context.update(&part.len().to_le_bytes());
            context.update(part);
        }
        bytes(context.sign().as_ref())
    }
}

fn bytes(digest: &[u8]) -> Digest {
    digest.try_into().expect("SHA-256 has 32 bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_of_both_kinds() {
        let argon2 = PasswordHash::new("pässword", [7; 16]).unwrap();
        assert!(argon2.as_str().starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{}", argon2.as_str());
        let bcrypt = bcrypt::hash_with_salt("pässword", 4, [7; 16]).unwrap().format_for_version(bcrypt::Version::TwoY);
        for text in [argon2.as_str(), &bcrypt] {
            let hash: PasswordHash = text.parse().unwrap();
            assert!(hash.matches("pässword".as_bytes()) && !hash.matches(b"password"), "{text}");
        }
        for (text, expect) in [
            ("hunter2".to_owned(), "not an Argon2 or bcrypt hash"),
            ("$apr1$hunter2$x".to_owned(), "not an Argon2 or bcrypt hash"),
            ("$argon2id$v=19$m=8,t=1,p=1".to_owned(), "not an Argon2 or bcrypt hash"),
            (argon2.as_str().replace("argon2id", "argon2x"), "not an Argon2 or bcrypt hash"),
            (argon2.as_str().replace("m=19456", "m=4194304"), "at most m=131072"),
            (bcrypt.replace("$04$", "$31$"), "between 4 and 14"),
        ] {
            let error = text.parse::<PasswordHash>().unwrap_err();
            assert!(error.contains(expect) && !error.contains("hunter2"), "{text}: {error}");
        }
    }

    #[test]
    fn tokens_are_hashed_as_sha256sum_does() {
        let text = "sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(TokenHash::of(b"abc").to_string(), text);
        assert_eq!(text.parse(), Ok(TokenHash::of(b"abc")));
        for wrong in [&text[7..], &text[..70], &new_token([1; 32]), &TokenHash::of(b"").to_string()] {
            assert!(wrong.parse::<TokenHash>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn fingerprints_keep_parts_and_keys_apart() {
        let (one, other) = (Fingerprints::new([1; 32]), Fingerprints::new([2; 32]));
        assert_eq!(one.of(&[b"ab", b"c"]), one.of(&[b"ab", b"c"]));
        assert_ne!(one.of(&[b"ab", b"c"]), one.of(&[b"a", b"bc"]));
        assert_ne!(one.of(&[b"ab", b"c"]), other.of(&[b"ab", b"c"]));
    }
}
