//! Extents: the tenants and times of lost rows.

use std::fmt;

use skald_model::{
    TenantId, Timestamp,
    varint::{self, Reader},
};
use skald_segment::{DamagedRows, SectionEntry};

/// A time range of one tenant, or of all.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Extent {
    /// The tenant, or `None` if it may be any.
    pub tenant: Option<TenantId>,
    /// The earliest timestamp.
    pub from: Timestamp,
    /// The latest timestamp.
    pub through: Timestamp,
    /// Number of lost rows, if known.
    pub rows: Option<u64>,
}

impl Extent {
    /// The extent of rows about which nothing is known.
    pub const UNKNOWN: Self = Self { tenant: None, from: Timestamp::MIN, through: Timestamp::MAX, rows: None };

    /// The extent of all rows of `section`.
    pub fn of_section(section: &SectionEntry) -> Self {
        let tenant = Some(section.key.tenant.clone());
        Self { tenant, from: section.tmin, through: section.tmax, rows: Some(section.rows) }
    }

    /// The extent of some damaged `rows` of `section`.
    pub fn of_damage(section: &SectionEntry, rows: &DamagedRows) -> Self {
        let (from, through) = rows.span;
        Self { from, through, rows: Some(rows.count), ..Self::of_section(section) }
    }

    /// Whether a row can lie in both extents.
    pub fn overlaps(&self, other: &Self) -> bool {
        let same_tenant = self.tenant.is_none() || other.tenant.is_none() || self.tenant == other.tenant;
        same_tenant && self.from.max(other.from) <= self.through.min(other.through)
    }

    /// The part that both extents share.
    pub fn intersection(&self, other: &Self) -> Option<Self> {
        self.overlaps(other).then(|| Self {
            tenant: self.tenant.clone().or_else(|| other.tenant.clone()),
            from: self.from.max(other.from),
            through: self.through.min(other.through),
            rows: None,
        })
    }

    /// The smallest extent with the rows of both, which must be distinct rows of one tenant.
    #[must_use]
    pub fn widened(self, other: Self) -> Self {
        let rows = self.rows.zip(other.rows).map(|(own, more)| own + more);
        Self { tenant: self.tenant, from: self.from.min(other.from), through: self.through.max(other.through), rows }
    }

    pub(crate) fn encode_all(extents: &[Self], out: &mut Vec<u8>) {
        varint::put_u64(out, extents.len() as u64);
        for extent in extents {
            varint::put_bytes(out, extent.tenant.as_ref().map_or("", TenantId::as_str).as_bytes());
            varint::put_i64(out, extent.from.0);
            varint::put_i64(out, extent.through.0);
            varint::put_u64(out, extent.rows.unwrap_or(0));
        }
    }

    pub(crate) fn decode_all(reader: &mut Reader<'_>) -> Option<Vec<Self>> {
        (0..reader.count()?).map(|_| Self::decode(reader)).collect()
    }

    fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        let tenant = match reader.str()? {
            "" => None,
            name => Some(TenantId::new(name).ok()?),
        };
        let from = Timestamp(reader.i64()?);
        let through = Timestamp(reader.i64()?);
        let rows = reader.u64()?;
        Some(Self { tenant, from, through, rows: (rows > 0).then_some(rows) })
    }
}

impl fmt::Display for Extent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.tenant {
            Some(tenant) => write!(f, "tenant {tenant}")?,
            None => f.write_str("any tenant")?,
        }
        if self.from == Timestamp::MIN && self.through == Timestamp::MAX {
            return f.write_str(" at unknown times");
        }
        write!(f, " from {} to {}", utc(self.from), utc(self.through))
    }
}

fn utc(at: Timestamp) -> jiff::Timestamp {
    jiff::Timestamp::from_nanosecond(i128::from(at.0)).expect("every i64 of nanoseconds is in jiff's range")
}
