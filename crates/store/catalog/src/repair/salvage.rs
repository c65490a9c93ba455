//! Reads what is left of a corrupt object, page by page. No I/O; blocks while it decodes.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::Rows;
use skald_segment::{Finding, ObjectWriter, SectionEntry, Walk, WriterOptions};

use crate::{
    error::CatalogError,
    state::{Entry, Extent},
};

/// The bytes of a corrupt object. A missing one has none.
pub(super) struct Remains {
    pub(super) key: String,
    pub(super) body: Bytes,
    /// The parts of `body` that the store does not serve.
    pub(super) holes: Vec<Range<u64>>,
}

/// A new object with all readable rows.
pub(super) struct Salvaged {
    pub(super) body: Bytes,
    pub(super) entries: Vec<Entry>,
    pub(super) lost: Vec<Extent>,
}

impl Remains {
    /// The rows of `sections` that cannot be read.
    pub(super) fn lost(&self, sections: &[SectionEntry]) -> Result<Vec<Extent>, CatalogError> {
        let lost = sections.iter().map(|section| self.read(section, |_| Ok(())));
        lost.filter_map(Result::transpose).collect()
    }

    /// Writes the readable rows of `entries` for the key `object`. Each section stays in its run.
    pub(super) fn salvage(
        &self,
        entries: &[Entry],
        object: &Arc<str>,
        options: WriterOptions,
    ) -> Result<Salvaged, CatalogError> {
        let mut writer = ObjectWriter::new(Vec::new(), options)?;
        let mut written = Vec::new();
        let mut lost = Vec::new();
        for entry in entries {
            let section = &entry.section;
            writer.begin_section(section.key.clone(), section.level, section.run_id, section.sources.clone())?;
            let unreadable = self.read(section, |rows| Ok(writer.push(rows)?))?;
            writer.end_section()?;
            written.resize(writer.section_count(), entry);
            lost.extend(unreadable);
        }
        let (body, directory) = writer.finish(None)?;
        let pairs = directory.sections.into_iter().zip(written);
        let entries = pairs.map(|(section, old)| Entry { object: object.clone(), section, ..old.clone() }).collect();
        Ok(Salvaged { body: body.into(), entries, lost })
    }

    /// Passes the readable pages of `section` to `visit`, and returns the extent of the others.
    fn read(
        &self,
        section: &SectionEntry,
        mut visit: impl FnMut(&Rows) -> Result<(), CatalogError>,
    ) -> Result<Option<Extent>, CatalogError> {
        let mut lost = Vec::new();
        let walk = Walk { object: &self.body, holes: &self.holes, checks_indexes: false };
        walk.section(section, |finding| {
            match finding {
                Finding::Rows(rows) => visit(&rows)?,
                Finding::DamagedRows(rows) => lost.push(Extent::of_damage(section, &rows)),
                Finding::NewerRows(source) => return Err(CatalogError::Segment { key: self.key.clone(), source }),
                Finding::UnreadableIndex { .. } => {}
            }
            Ok(())
        })?;
        Ok(lost.into_iter().reduce(Extent::widened))
    }
}
