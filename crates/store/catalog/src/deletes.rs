//! Delete requests as stored in roots. Their rows are hidden at once and removed later.

use skald_model::{
    TenantId, Timestamp,
    varint::{self, Reader},
};

/// One request to delete rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteRequest {
    /// The request's id: the generation of the root that added it, so later requests have higher numbers.
    pub number: u64,
    /// Owner of the rows.
    pub tenant: TenantId,
    /// LogQL selector and optional filters that match the rows.
    pub query: String,
    /// Start of the time range, inclusive.
    pub from: Timestamp,
    /// End of the time range, inclusive.
    pub through: Timestamp,
    /// Creation time by the bucket's clock.
    pub created_at: Timestamp,
    /// Sections rewritten or dropped for this request.
    pub sections: u64,
    /// Rows that were removed.
    pub rows: u64,
    /// Time by the bucket's clock at which the last row had left the catalog. `None` while pending.
    pub finished_at: Option<Timestamp>,
}

/// A change to the list of delete requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeleteChange {
    /// Adds a request. The commit assigns its number.
    Add(DeleteRequest),
    /// Counts rows removed for a request.
    Removed {
        /// Number of the request.
        number: u64,
        /// Sections rewritten or dropped.
        sections: u64,
        /// Rows removed.
        rows: u64,
    },
    /// Finishes a request that has no rows left.
    Finish {
        /// Number of the request.
        number: u64,
        /// Finish time.
        at: Timestamp,
    },
    /// Removes the request with this number from the list.
    Forget(u64),
}

impl DeleteRequest {
    /// Whether the request is unfinished and still hides rows.
    pub fn is_pending(&self) -> bool {
        self.finished_at.is_none()
    }

    /// Whether its time range overlaps `from..=through`.
    pub fn overlaps(&self, from: Timestamp, through: Timestamp) -> bool {
        self.from <= through && self.through >= from
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        varint::put_u64(out, self.number);
        varint::put_bytes(out, self.tenant.as_str().as_bytes());
        varint::put_bytes(out, self.query.as_bytes());
        for time in [self.from, self.through, self.created_at] {
            varint::put_i64(out, time.0);
        }
        varint::put_u64(out, self.sections);
        varint::put_u64(out, self.rows);
        varint::put_u64(out, self.finished_at.is_some().into());
        varint::put_i64(out, self.finished_at.unwrap_or_default().0);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            number: reader.u64()?,
            tenant: TenantId::new(reader.str()?).ok()?,
            query: reader.str()?.to_owned(),
            from: Timestamp(reader.i64()?),
            through: Timestamp(reader.i64()?),
            created_at: Timestamp(reader.i64()?),
            sections: reader.u64()?,
            rows: reader.u64()?,
            finished_at: match (reader.u64()?, reader.i64()?) {
                (0, _) => None,
                (_, at) => Some(Timestamp(at)),
            },
        })
    }
}

/// Applies the `changes` of root `generation` to `requests`. Changes to requests that no longer exist are ignored.
pub(crate) fn apply(requests: &mut Vec<DeleteRequest>, changes: Vec<DeleteChange>, generation: u64) {
    for change in changes {
        let number = match change {
            DeleteChange::Add(request) => {
                requests.push(DeleteRequest { number: generation, ..request });
                continue;
            }
            DeleteChange::Forget(number) => {
                requests.retain(|request| request.number != number);
                continue;
            }
            DeleteChange::Removed { number, .. } | DeleteChange::Finish { number, .. } => number,
        };
        let Some(request) = requests.iter_mut().find(|request| request.number == number) else { continue };
        match change {
            DeleteChange::Removed { sections, rows, .. } => {
                request.sections += sections;
                request.rows += rows;
            }
            DeleteChange::Finish { at, .. } => request.finished_at = Some(at),
            DeleteChange::Add(_) | DeleteChange::Forget(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::tenant;

    pub(crate) fn request(number: u64) -> DeleteRequest {
        DeleteRequest {
            number,
            tenant: tenant("t"),
            query: "{app=\"x\"} |= \"secret\"".into(),
            from: Timestamp(-5),
            through: Timestamp(100),
            created_at: Timestamp(200),
            sections: 0,
            rows: 0,
            finished_at: None,
        }
    }

    #[test]
    fn changes_follow_one_another() {
        let mut requests = vec![request(3)];
        let removed = |number, rows| DeleteChange::Removed { number, sections: 1, rows };
        let changes = vec![
            DeleteChange::Add(request(0)),
            removed(3, 10),
            removed(3, 5),
            removed(99, 1),
            DeleteChange::Finish { number: 3, at: Timestamp(7) },
        ];
        apply(&mut requests, changes, 8);
        let done = DeleteRequest { sections: 2, rows: 15, finished_at: Some(Timestamp(7)), ..request(3) };
        assert_eq!(requests, [done, request(8)]);
        apply(&mut requests, vec![DeleteChange::Forget(3)], 9);
        assert_eq!(requests, [request(8)]);
        assert!(requests[0].is_pending() && requests[0].overlaps(Timestamp(100), Timestamp(101)));
        assert!(!requests[0].overlaps(Timestamp(101), Timestamp(102)));
    }
}
