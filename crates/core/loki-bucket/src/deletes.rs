//! Loki's files of delete requests, in bbolt's or SQLite's format.

use std::io::{Read, Seek};

use skald_model::Timestamp;

use crate::{
    FormatError, bbolt,
    primitives::BoundedFile,
    sqlite::{self, Value},
};

/// Limit of the memory that all requests take together.
const REQUEST_BYTES_MAX: u64 = 64 << 20;

/// A delete request of Loki, pending or processed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LokiDelete {
    /// The tenant.
    pub tenant: String,
    /// A LogQL selector with optional filters.
    pub query: String,
    /// First deleted instant.
    pub from: Timestamp,
    /// Last deleted instant.
    pub through: Timestamp,
}

/// Reads all requests of an unpacked `delete_requests.gz` or `delete_requests.sqlite.gz`.
///
/// # Errors
/// If any part is damaged: skipping a request would bring deleted lines back.
pub fn read_delete_requests(file: impl Read + Seek) -> Result<Vec<LokiDelete>, FormatError> {
    let (mut requests, mut bytes) = (Vec::new(), 0);
    let mut add = |request: Option<LokiDelete>| {
        let request = request.ok_or(FormatError::Malformed("delete request"))?;
        bytes += (size_of::<LokiDelete>() + request.tenant.len() + request.query.len()) as u64;
        if bytes > REQUEST_BYTES_MAX {
            return Err(FormatError::TooLarge("the size of all delete requests", REQUEST_BYTES_MAX));
        }
        requests.push(request);
        Ok(())
    };
    let mut file = BoundedFile::new(file)?;
    if file.read(0, sqlite::MAGIC.len() as u64, "file header")? == sqlite::MAGIC {
        let columns = ["user_id", "query", "start_time", "end_time"];
        sqlite::for_each_row(file, "requests", &columns, &mut |row| add(parse_row(row)))?;
    } else {
        // The other keys hold the status of requests and cache generations.
        bbolt::for_each_pair(file, &mut |key, value| {
            key.strip_prefix(b"2:").map_or(Ok(()), |key| add(parse_pair(key, value)))
        })?;
    }
    Ok(requests)
}

fn parse_row(row: &[Value<'_>]) -> Option<LokiDelete> {
    let [Value::Text(tenant), Value::Text(query), Value::Integer(from_ms), Value::Integer(through_ms)] = *row else {
        return None;
    };
    Some(LokiDelete {
        tenant: str::from_utf8(tenant).ok()?.to_owned(),
        query: str::from_utf8(query).ok()?.to_owned(),
        from: Timestamp::from_millis(from_ms),
        through: Timestamp::from_millis(through_ms),
    })
}

/// Parses `<tenant>:<id>[:<part>]` NUL `<created>:<start>:<end>` and the query.
fn parse_pair(key: &[u8], query: &[u8]) -> Option<LokiDelete> {
    let (name, times) = str::from_utf8(key).ok()?.split_once('\0')?;
    let (tenant, _id) = name.split_once(':')?;
    let mut times = times.split(':').skip(1).map(|hex| i64::from_str_radix(hex, 16).ok().map(Timestamp::from_millis));
    let (from, through) = (times.next()??, times.next()??);
    Some(LokiDelete { tenant: tenant.to_owned(), query: str::from_utf8(query).ok()?.to_owned(), from, through })
}
