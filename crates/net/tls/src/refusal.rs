//! The error with which a client refuses a server's certificate.

use std::{error::Error as StdError, fmt, io, sync::Arc};

use jiff::Timestamp;
use rustls::{CertificateError, Error, OtherError, pki_types::UnixTime};

/// The reason why a server's certificate is refused. Trying again does not help.
///
/// Its text does not change while the cause lasts, so that callers can log it once.
#[derive(Clone, Debug)]
pub struct Refusal {
    pub(crate) cause: Error,
    /// The setting that names the trusted certificates.
    pub(crate) setting: String,
}

impl Refusal {
    /// The refusal among `error` and its causes, if there is one.
    pub fn find<'a>(error: &'a (dyn StdError + 'static)) -> Option<&'a Self> {
        if let Some(Error::Other(OtherError(inner))) = error.downcast_ref::<Error>() {
            return inner.downcast_ref();
        }
        // The `source` of an I/O error skips the error that it wraps.
        match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            Some(wrapped) => Self::find(wrapped),
            None => Self::find(error.source()?),
        }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::Other(OtherError(Arc::new(refusal)))
    }
}

impl StdError for Refusal {}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cause, setting } = self;
        // `skald-blob` recognises a refusal by these words.
        f.write_str("the server's certificate is refused: ")?;
        let Error::InvalidCertificate(reason) = cause else { return write!(f, "{cause} (see {setting})") };
        match reason {
            CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                write!(f, "no trusted CA has signed it ({reason}); name its CA or the certificate itself in {setting}")
            }
            _ if is_marked_as_ca(cause) => {
                write!(f, "it is self-signed or a CA's, and not trusted; name the certificate itself in {setting}")
            }
            CertificateError::ExpiredContext { not_after, .. } => {
                write!(f, "it expired at {}; renew it (see {setting})", timestamp(*not_after))
            }
            CertificateError::NotValidYetContext { not_before, .. } => {
                write!(f, "it is not valid before {}; check the clocks (see {setting})", timestamp(*not_before))
            }
            _ => write!(f, "{reason} (see {setting})"),
        }
    }
}

/// Whether `error` says that a peer's own certificate is marked as a CA. `rustls` has no variant for that.
pub(crate) fn is_marked_as_ca(error: &Error) -> bool {
    let Error::InvalidCertificate(CertificateError::Other(other)) = error else { return false };
    other.to_string() == "CaUsedAsEndEntity"
}

fn timestamp(time: UnixTime) -> Timestamp {
    let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
    Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX)
}
