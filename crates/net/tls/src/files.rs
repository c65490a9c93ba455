//! TLS for clients that read their files once, when they are built.

use tokio::sync::watch;

use crate::{Authorities, ClientTls, Identity, Live, MinVersion, Source, TlsError};

/// The variable that replaces the system's CAs. It serves the clients that have no setting of their own.
pub const SYSTEM_CA_SETTING: &str = "SSL_CERT_FILE";

/// The TLS settings of a client.
#[derive(Clone)]
pub struct ClientFiles {
    /// The setting that names the trusted certificates, whether or not it is set.
    pub ca_setting: String,
    /// The trusted certificates. `None` trusts the system's CAs.
    pub ca: Option<Source>,
    /// Whether the system's CAs are trusted beside `ca`.
    pub keeps_system_cas: bool,
    /// The client's certificate chain and its key.
    pub identity: Option<(Source, Source)>,
    /// Whether any server is accepted unchecked.
    pub skips_verification: bool,
}

impl ClientFiles {
    /// The settings of a client without a certificate that trusts the file `path`, which is the value of `setting`. If
    /// it is empty, the client trusts the system's CAs.
    pub fn trusting(setting: &str, path: impl AsRef<std::path::Path>) -> Self {
        Self {
            ca_setting: setting.to_owned(),
            ca: Source::file(setting, path),
            keeps_system_cas: false,
            identity: None,
            skips_verification: false,
        }
    }

    /// Reads the files. Blocks.
    ///
    /// # Errors
    /// If a file is unreadable or invalid.
    pub fn load(&self) -> Result<ClientTls, TlsError> {
        let identity = self.identity.as_ref().map(|(chain, key)| {
            let location = format!("{} and {}", chain.describe(), key.describe());
            Identity::parse(&chain.read()?, &key.read()?).map_err(|reason| TlsError { location, reason })
        });
        let identity = identity.transpose()?.map(constant);
        let tls = ClientTls::with_authorities(&self.ca_setting, self.authorities()?);
        Ok(ClientTls { identity, skips_verification: self.skips_verification, ..tls })
    }

    fn authorities(&self) -> Result<Option<Authorities>, TlsError> {
        let Some(ca) = &self.ca else { return Ok(Authorities::from_system()) };
        let named = Authorities::parse(&ca.read()?);
        let all = if self.keeps_system_cas { named.and_then(Authorities::with_system) } else { named };
        all.map(Some).map_err(|reason| TlsError { location: ca.describe(), reason })
    }
}

impl ClientTls {
    /// A client that trusts the system's CAs. `ca_setting` is the setting that would name others. Blocks.
    pub fn system(ca_setting: &str) -> Self {
        Self::with_authorities(ca_setting, Authorities::from_system())
    }

    fn with_authorities(ca_setting: &str, authorities: Option<Authorities>) -> Self {
        Self { authorities: authorities.map(constant), ..Self::new(ca_setting, MinVersion::Tls12) }
    }
}

fn constant<T>(value: T) -> Live<T> {
    watch::channel(value).1
}
