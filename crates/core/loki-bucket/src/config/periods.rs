//! `schema_config`: the schema periods.

use std::ops::RangeInclusive;

use jiff::civil::Date;
use skald_limits::Period as Length;
use yaml_serde::Value;

use super::{ConfigError, DEFAULT_PATH_PREFIX, at, directory, text};

/// The known schemas. Older ones have other index rows, which would be ignored without an error.
const SCHEMAS: RangeInclusive<u32> = 9..=14;

/// Format of a period's index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IndexKind {
    /// `tsdb`.
    Tsdb,
    /// `boltdb-shipper`.
    BoltdbShipper,
    /// An index that cannot be read. The text names the setting and the reason.
    Unsupported(String),
}

/// A schema period. It ends where the next one starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Period {
    /// First UTC day, counted from 1970.
    pub first_day: i64,
    /// Format of the index.
    pub index: IndexKind,
    /// Name of the store that holds chunks and index.
    pub object_store: String,
    /// Schema version: 13 for `v13`.
    pub schema: u32,
    /// Directory of the index tables, such as `index/`.
    pub path_prefix: String,
    /// Name of a table without its day, such as `index_`.
    pub table_prefix: String,
}

pub(super) fn parse(file: &Value) -> Result<Vec<Period>, ConfigError> {
    let configs = at(file, &["schema_config", "configs"]).and_then(Value::as_sequence);
    let configs = configs.filter(|configs| !configs.is_empty()).ok_or_else(|| {
        ConfigError("schema_config.configs is missing: the bucket cannot be read without its periods".to_owned())
    })?;
    let mut periods: Vec<Period> = Vec::new();
    for (number, config) in configs.iter().enumerate() {
        let problem = |text: &str| ConfigError(format!("schema_config.configs[{number}].{text}"));
        let period = parse_period(file, config).map_err(problem)?;
        if periods.last().is_some_and(|before| before.first_day >= period.first_day) {
            return Err(problem("from must be later than that of the period before"));
        }
        periods.push(period);
    }
    Ok(periods)
}

fn parse_period(file: &Value, config: &Value) -> Result<Period, &'static str> {
    let from = text(config, &["from"]).and_then(|date| date.get(..10)?.parse::<Date>().ok());
    let from = from.ok_or("from must be a date such as 2024-01-01")?;
    let schema = text(config, &["schema"]).and_then(|schema| schema.strip_prefix('v')?.parse().ok());
    let schema = schema.ok_or("schema must be a version such as v13")?;
    let store = text(config, &["store"]).ok_or("store is missing")?;
    let shipper = if store == "tsdb" { "tsdb_shipper" } else { "boltdb_shipper" };
    // Loki 2 kept the directory in the shipper's block.
    let path_prefix = text(config, &["index", "path_prefix"])
        .or_else(|| text(file, &["storage_config", shipper, "shared_store_key_prefix"]));
    Ok(Period {
        first_day: from.duration_since(Date::constant(1970, 1, 1)).as_hours() / 24,
        index: index_kind(store, schema, text(config, &["index", "period"])),
        object_store: text(config, &["object_store"]).unwrap_or(store).to_owned(),
        schema,
        path_prefix: directory(path_prefix.unwrap_or(DEFAULT_PATH_PREFIX)),
        table_prefix: text(config, &["index", "prefix"]).unwrap_or_default().to_owned(),
    })
}

fn index_kind(store: &str, schema: u32, table_length: Option<&str>) -> IndexKind {
    let kind = match store {
        "tsdb" => IndexKind::Tsdb,
        "boltdb-shipper" => IndexKind::BoltdbShipper,
        _ => return IndexKind::Unsupported(format!("store '{store}', whose index is not in the bucket")),
    };
    if !SCHEMAS.contains(&schema) {
        let (first, last) = SCHEMAS.into_inner();
        return IndexKind::Unsupported(format!("schema v{schema}, but only v{first} to v{last} can be read"));
    }
    // The number in a table's name is the day only if a table covers one day.
    match table_length.filter(|length| length.parse().ok() != Some(Length::days(1))) {
        Some(length) => IndexKind::Unsupported(format!("index.period {length}, but only tables of 24h can be read")),
        None => kind,
    }
}
