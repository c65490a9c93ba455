//! Validation of the `memcached` settings.

use crate::Config;

impl Config {
    pub(super) fn validate_memcached(&self, _check: &mut impl FnMut(bool, &str)) {}
}
