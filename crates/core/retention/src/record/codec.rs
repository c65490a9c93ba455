//! The body of the retention record, as specified in `docs/format/catalog.md`.

use std::{collections::BTreeMap, time::Duration};

use skald_limits::{Period, StreamRetention};
use skald_model::{
    TenantId, Timestamp,
    varint::{self, Reader},
};

use super::RetentionRecord;
use crate::{Cause, History, Replaced, RuleSet};

impl RetentionRecord {
    /// Encodes the record.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put_history(&mut out, &self.defaults);
        put_history(&mut out, &self.disk);
        varint::put_u64(&mut out, self.tenants.len() as u64);
        for (tenant, history) in &self.tenants {
            varint::put_bytes(&mut out, tenant.as_str().as_bytes());
            put_history(&mut out, history);
        }
        out
    }

    /// Decodes the output of [`Self::encode`]. Returns `None` if `body` is malformed.
    pub fn decode(body: &[u8]) -> Option<Self> {
        let reader = &mut Reader::new(body);
        let (defaults, disk) = (read_history(reader)?, read_history(reader)?);
        let mut tenants = BTreeMap::new();
        for _ in 0..reader.count()? {
            tenants.insert(TenantId::new(reader.str()?).ok()?, read_history(reader)?);
        }
        Some(Self { defaults, tenants, disk })
    }
}

fn put_history(out: &mut Vec<u8>, history: &History) {
    put_rules(out, history.current().unwrap_or(&RuleSet::default()));
    varint::put_u64(out, history.replaced.len() as u64);
    for replaced in &history.replaced {
        put_rules(out, &replaced.rules);
        varint::put_i64(out, replaced.until.0);
        varint::put_u64(out, replaced.cause as u64);
    }
}

fn read_history(reader: &mut Reader<'_>) -> Option<History> {
    let mut history = History { current: Some(read_rules(reader)?), replaced: Vec::new() };
    for _ in 0..reader.count()? {
        let (rules, until) = (read_rules(reader)?, Timestamp(reader.i64()?));
        let cause = *Cause::ALL.get(reader.u32()? as usize)?;
        history.replaced.push(Replaced { rules, until, cause });
    }
    Some(history)
}

pub(super) fn put_rules(out: &mut Vec<u8>, rules: &RuleSet) {
    put_period(out, rules.period);
    varint::put_u64(out, rules.size);
    varint::put_u64(out, rules.keeps_deleted.into());
    varint::put_u64(out, rules.streams.len() as u64);
    for rule in &rules.streams {
        varint::put_bytes(out, rule.selector.as_bytes());
        varint::put_i64(out, rule.priority);
        put_period(out, rule.period);
    }
    varint::put_u64(out, rules.metadata.len() as u64);
    for name in &rules.metadata {
        varint::put_bytes(out, name.as_bytes());
    }
}

fn read_rules(reader: &mut Reader<'_>) -> Option<RuleSet> {
    let (period, size, keeps_deleted) = (read_period(reader)?, reader.u64()?, reader.u64()? != 0);
    let mut rules = RuleSet { period, size, keeps_deleted, ..RuleSet::default() };
    for _ in 0..reader.count()? {
        let (selector, priority, period) = (reader.str()?.to_owned(), reader.i64()?, read_period(reader)?);
        rules.streams.push(StreamRetention { selector, priority, period });
    }
    for _ in 0..reader.count()? {
        rules.metadata.push(reader.str()?.to_owned());
    }
    Some(rules)
}

/// Seconds and nanoseconds are apart, because 64 bits of nanoseconds do not hold `1000y`.
fn put_period(out: &mut Vec<u8>, period: Period) {
    varint::put_u64(out, period.0.as_secs());
    varint::put_u64(out, period.0.subsec_nanos().into());
}

fn read_period(reader: &mut Reader<'_>) -> Option<Period> {
    Duration::from_secs(reader.u64()?).checked_add(Duration::from_nanos(reader.u64()?)).map(Period)
}
