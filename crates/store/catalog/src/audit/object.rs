//! Checks a single object against the entries that reference it.

use bytes::Bytes;
use skald_blob::{BlobError, NOT_SERVED};
use skald_segment::{Directory, DirectoryRead, SectionEntry, verify};

use crate::{
    client::Catalog,
    error::CatalogError,
    state::{decode_seal, is_seal},
    view::LogObject,
};

/// An object that readers need, and the sections that they expect in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveObject {
    /// Its key.
    pub key: String,
    /// Its size in bytes.
    pub size: u64,
    /// The sections that the root references. Empty for a flushed object, which has only its own directory.
    pub sections: Vec<SectionEntry>,
}

/// Result of checking one object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectCheck {
    /// Rows that can be read.
    pub rows: u64,
    /// All faults found.
    pub faults: Vec<String>,
    /// True if all of them are in parts that only make queries faster.
    pub is_harmless: bool,
}

impl ObjectCheck {
    /// The result for an object that the store does not serve, for this `reason`.
    pub fn not_served(reason: &str) -> Self {
        let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ");
        Self { rows: 0, faults: vec![format!("{NOT_SERVED}; it may come back: {reason}")], is_harmless: false }
    }
}

impl Catalog {
    /// Reads the footer of `live` and compares its directory with the root's entries. The row count comes from the
    /// directory. Returns `None` if the object does not exist.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn check_footer(&self, live: &LiveObject) -> Result<Option<ObjectCheck>, CatalogError> {
        let fault = match self.end_of(&live.key).await {
            Ok(None) => return Ok(None),
            Ok(Some(LogObject::Seal)) => return Ok(Some(ObjectCheck::default())),
            Ok(Some(LogObject::Flushed(directory))) => {
                let rows = directory.sections.iter().map(|section| section.rows).sum();
                return Ok(Some(ObjectCheck { rows, faults: missing_sections(live, &directory), is_harmless: false }));
            }
            Err(CatalogError::Segment { source, .. }) => source.to_string(),
            Err(CatalogError::Format { source, .. }) => source.to_string(),
            Err(CatalogError::Blob(BlobError::NotServed { reason, .. })) => {
                return Ok(Some(ObjectCheck::not_served(&reason)));
            }
            Err(error) => return Err(error),
        };
        Ok(Some(ObjectCheck { rows: 0, faults: vec![fault], is_harmless: false }))
    }
}

/// Verifies `body`, the bytes of `live`: every checksum, every page, and the presence of the sections that the root
/// references. Blocks while it decodes.
pub fn check_object(live: &LiveObject, body: &Bytes) -> ObjectCheck {
    if is_seal(body) {
        let faults = decode_seal(body).err().map(|error| error.to_string());
        return ObjectCheck { rows: 0, faults: faults.into_iter().collect(), is_harmless: false };
    }
    let found = verify(body);
    let mut faults: Vec<String> = found.faults.iter().map(ToString::to_string).collect();
    if let Ok(DirectoryRead::Directory(directory)) = Directory::locate(body, body.len() as u64) {
        faults.extend(missing_sections(live, &directory));
    }
    ObjectCheck { rows: found.rows, is_harmless: faults.len() == found.harmless_faults, faults }
}

/// Reports the sections that the root references but the object's directory lacks.
fn missing_sections(live: &LiveObject, directory: &Directory) -> Vec<String> {
    // A recovery may have put a section into another run than the directory says.
    let missing = live.sections.iter().filter(|section| {
        let mut held = directory.sections.iter().filter(|held| held.data == section.data);
        !held.any(|held| **section == SectionEntry { run_id: section.run_id, level: section.level, ..held.clone() })
    });
    missing.map(|section| format!("the root names section {}, which it does not hold", section.key)).collect()
}
