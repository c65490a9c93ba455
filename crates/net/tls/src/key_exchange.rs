//! The key exchanges of a process.
//!
//! A post-quantum key makes the first message of a handshake longer than a packet, and some firewalls drop such a message.

use std::{ffi::OsStr, sync::Arc};

use rustls::{
    NamedGroup,
    crypto::{CryptoProvider, SupportedKxGroup, aws_lc_rs},
};

const VARIABLE: &str = "SKALD_TLS_POST_QUANTUM";

/// Chooses the key exchanges by the environment. Libraries that configure TLS themselves follow this choice too, so a
/// program calls it before its first use of TLS.
///
/// # Errors
/// If the variable has an invalid value, or a library has already chosen.
pub fn choose_key_exchanges() -> Result<(), String> {
    let chosen = provider_for(std::env::var_os(VARIABLE).as_deref())?;
    chosen.install_default().map_err(|_| format!("{VARIABLE} cannot apply, because TLS is already in use"))
}

/// Whether the process may use a post-quantum key exchange.
pub fn allows_post_quantum() -> bool {
    !provider().kx_groups.iter().all(is_classical)
}

pub(crate) fn provider() -> Arc<CryptoProvider> {
    CryptoProvider::get_default().cloned().unwrap_or_else(|| Arc::new(aws_lc_rs::default_provider()))
}

fn provider_for(value: Option<&OsStr>) -> Result<CryptoProvider, String> {
    let mut provider = aws_lc_rs::default_provider();
    match &*value.unwrap_or_default().to_string_lossy() {
        "" | "true" => {}
        "false" => provider.kx_groups.retain(is_classical),
        other => return Err(format!("{VARIABLE} is {other:?}: set it to true or false")),
    }
    Ok(provider)
}

/// The classical groups are listed, because a later `rustls` may add post-quantum ones.
fn is_classical(group: &&dyn SupportedKxGroup) -> bool {
    matches!(group.name(), NamedGroup::X25519 | NamedGroup::secp256r1 | NamedGroup::secp384r1)
}
