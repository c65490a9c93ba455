//! Validation of the `syslog` settings.

use crate::Config;

impl Config {
    pub(super) fn validate_syslog(&self, _check: &mut impl FnMut(bool, &str)) {}
}
