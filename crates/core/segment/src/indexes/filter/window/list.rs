//! The list of a day's units: the one object that a search reads before it knows where to look.

use std::ops::Range;

use skald_model::varint::{self, Reader};

use crate::{
    encoding::format,
    error::{Fault, SegmentError},
    indexes::filter::header::{STRIPES_MAX, Table},
};

const MAGIC: &[u8] = b"SKALDFLT";
const VERSION: u8 = 1;
const UNIT: u64 = 1;

/// The units of one tenant and day.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnitList {
    /// The units. Writers name each section in at most one.
    pub units: Vec<Unit>,
}

/// The transposed filters of some sections. Its bytes are in objects of their own, the *parts*.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unit {
    pub(super) id: u64,
    pub(super) sections: Vec<u64>,
    /// Number of pages in the header, with one more for the labels of each section.
    pub(super) pages: u64,
    /// Number of stripes of words, identifiers and values.
    pub(super) stripes: [u32; 3],
    /// The header, then all stripes.
    pub(super) extents: Vec<UnitExtent>,
}

/// The place of a unit's header or of one of its stripes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnitExtent {
    /// Number of the part.
    pub part: u32,
    /// Bytes of that part. Never empty.
    pub range: Range<u64>,
    /// Checksum of these bytes.
    pub crc: u32,
}

impl UnitExtent {
    /// Returns the number of bytes.
    pub fn bytes(&self) -> u64 {
        self.range.end - self.range.start
    }

    pub(super) fn check(&self, bytes: &[u8]) -> Result<(), Fault> {
        let is_intact = bytes.len() as u64 == self.bytes() && crc32fast::hash(bytes) == self.crc;
        if is_intact { Ok(()) } else { Err(Fault::Checksum) }
    }
}

impl UnitList {
    /// The name of the object in the folder of its day.
    pub const NAME: &str = "list";

    /// Returns true if one of the units has the section with this [id](crate::SectionSpan::id).
    pub fn names(&self, section: u64) -> bool {
        self.units.iter().any(|unit| unit.names(section))
    }

    /// Encodes the object.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        out.push(VERSION);
        for unit in &self.units {
            format::put_block(&mut out, UNIT, &unit.encode());
        }
        format::seal(&mut out);
        out
    }

    /// Decodes the object.
    ///
    /// # Errors
    /// If it is damaged or has an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, SegmentError> {
        decode(bytes).map_err(|fault| fault.at("list of window filters", 0))
    }

    /// Returns the approximate heap size, for caches.
    pub fn heap_bytes(&self) -> usize {
        let of_unit = |unit: &Unit| size_of::<Unit>() + size_of_val(unit.sections()) + size_of_val(&*unit.extents);
        self.units.iter().map(of_unit).sum()
    }
}

fn decode(bytes: &[u8]) -> Result<UnitList, Fault> {
    let body = format::unseal(bytes)?.strip_prefix(MAGIC).ok_or(Fault::Malformed("not a list of window filters"))?;
    let mut reader = Reader::new(body);
    let truncated = Fault::Malformed("ends early");
    let version = reader.u8().ok_or(truncated)?;
    if version != VERSION {
        return Err(Fault::UnknownVersion(version.into()));
    }
    let mut units = Vec::new();
    while reader.remaining() > 0 {
        match format::take_block(&mut reader).ok_or(truncated)? {
            (UNIT, content) => units.push(Unit::decode(content).ok_or(Fault::Malformed("unit"))?),
            (other, _) => format::unknown_block(other)?,
        }
    }
    Ok(UnitList { units })
}

impl Unit {
    /// The number in the names of its parts.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// The [ids](crate::SectionSpan::id) of its sections, ascending.
    pub fn sections(&self) -> &[u64] {
        &self.sections
    }

    /// Returns true if it has the section with this id.
    pub fn names(&self, section: u64) -> bool {
        self.sections.binary_search(&section).is_ok()
    }

    /// Returns the name of a part in the folder of its day.
    pub fn part_name(&self, part: u32) -> String {
        format!("{:016x}.{part}", self.id)
    }

    /// Returns the names of all parts.
    pub fn part_names(&self) -> Vec<String> {
        (0..).zip(self.parts()).map(|(part, _)| self.part_name(part)).collect()
    }

    /// Returns the size of each part.
    pub fn part_sizes(&self) -> Vec<u64> {
        self.parts().filter_map(|extents| Some(extents.last()?.range.end)).collect()
    }

    /// Checks the `bytes` of a whole part.
    ///
    /// # Errors
    /// If they are damaged, or the unit has no such part.
    pub fn verify_part(&self, part: u32, bytes: &[u8]) -> Result<(), SegmentError> {
        let extents = self.parts().nth(part as usize).unwrap_or_default();
        if extents.last().is_none_or(|last| last.range.end != bytes.len() as u64) {
            return Err(Fault::Malformed("another size than listed").at("window filter", 0));
        }
        for extent in extents {
            let content = &bytes[extent.range.start as usize..extent.range.end as usize];
            extent.check(content).map_err(|fault| fault.at("window filter", extent.range.start))?;
        }
        Ok(())
    }

    fn parts(&self) -> impl Iterator<Item = &[UnitExtent]> {
        self.extents.chunk_by(|a, b| a.part == b.part)
    }

    /// Returns the numbers of the extents in a part.
    pub(super) fn extents_in(&self, part: u32) -> Range<usize> {
        let start = self.extents.partition_point(|extent| extent.part < part);
        start..self.extents.partition_point(|extent| extent.part <= part)
    }

    /// Returns the number of the extent with a table's first stripe, and the count of its stripes.
    pub(super) fn stripes_of(&self, table: Table) -> (usize, u32) {
        let [words, ids, values] = self.stripes;
        match table {
            Table::Words => (1, words),
            Table::Ids => (1 + words as usize, ids),
            Table::Values => (1 + (words + ids) as usize, values),
        }
    }

    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        format::put_fixed_u64(&mut out, self.id);
        varint::put_u64(&mut out, self.sections.len() as u64);
        self.sections.iter().for_each(|&id| format::put_fixed_u64(&mut out, id));
        varint::put_u64(&mut out, self.pages);
        self.stripes.iter().for_each(|&count| varint::put_u64(&mut out, count.into()));
        varint::put_u64(&mut out, self.parts().count() as u64);
        for extents in self.parts() {
            varint::put_u64(&mut out, extents.len() as u64);
            for extent in extents {
                varint::put_u64(&mut out, extent.bytes());
                out.extend_from_slice(&extent.crc.to_le_bytes());
            }
        }
        out
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let reader = &mut Reader::new(bytes);
        let id = format::take_fixed_u64(reader)?;
        let sections: Vec<u64> = (0..reader.count()?).map(|_| format::take_fixed_u64(reader)).collect::<Option<_>>()?;
        let pages = reader.u64()?;
        let mut stripes = [0; 3];
        for count in &mut stripes {
            *count = reader.u32().filter(|&count| count as usize <= STRIPES_MAX)?;
        }
        let mut extents = Vec::new();
        for part in 0..reader.count()? as u32 {
            let mut start = 0;
            for _ in 0..reader.count().filter(|&count| count > 0)? {
                let end = start + u64::from(reader.u32().filter(|&len| len > 0)?);
                extents.push(UnitExtent { part, range: start..end, crc: format::take_fixed_u32(reader)? });
                start = end;
            }
        }
        let is_consistent =
            sections.is_sorted_by(|a, b| a < b) && extents.len() == 1 + stripes.iter().sum::<u32>() as usize;
        is_consistent.then_some(Self { id, sections, pages, stripes, extents })
    }
}
