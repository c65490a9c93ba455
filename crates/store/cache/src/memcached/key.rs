//! Keys as Memcached accepts them: at most 250 bytes, without spaces or control characters.

use aws_lc_rs::digest::{SHA256, digest};

pub(super) const KEY_BYTES_MAX: usize = 250;

/// Prefix of readable keys. It separates them from those of other users of the server.
const PLAIN: &str = "skald/";

/// Prefix of hashed keys, which no readable key has.
const HASHED: &str = "skald#";

/// A key that is never written.
pub(super) const PROBE: &str = "skald#probe";

/// The Memcached key for `key`. The hash is cryptographic, because tenants choose parts of their keys.
pub(super) fn encode(key: &str) -> String {
    if PLAIN.len() + key.len() <= KEY_BYTES_MAX && key.bytes().all(|byte| byte.is_ascii_graphic()) {
        return format!("{PLAIN}{key}");
    }
    let hex: String = digest(&SHA256, key.as_bytes()).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{HASHED}{hex}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unfit_keys_are_hashed() {
        let (longest, too_long) = ("k".repeat(244), "k".repeat(245));
        for (key, is_plain) in
            [("page/t/1", true), (&longest, true), (&too_long, false), ("a b", false), ("a\r\nb", false), ("ä", false)]
        {
            let encoded = encode(key);
            assert_eq!(encoded == format!("skald/{key}"), is_plain, "{key}");
            assert!(encoded.len() <= KEY_BYTES_MAX && encoded.bytes().all(|byte| byte.is_ascii_graphic()), "{key}");
        }
    }
}
