//! Encoding of one instance record. [`crate::codec`] describes the layout.

use crate::{Health, Incarnation, Instance, LostLog, Process, State};
use skald_model::{
    LogPosition, Writer,
    varint::{Reader, put_bytes, put_u64},
};

/// Largest accepted stamp. No clock produces a larger one, and it would leave no room for increments.
const STAMP_MAX: u64 = u64::MAX / 2;

const FLAG_READ_ONLY: u8 = 1;
const FLAG_WRITER: u8 = 2;
const FLAG_FORGOTTEN: u8 = 4;
const FLAG_SEALED: u8 = 8;
const FLAG_EARLIER: u8 = 16;
const FLAG_FLUSHED: u8 = 32;
const FLAG_LOST: u8 = 64;
const FLAG_LOGIN: u8 = 128;

/// In the second byte of flags.
const FLAG_HOLDS_NOTHING: u8 = 1;
const FLAG_SHARD_SIZES: u8 = 2;
const FLAG_PROCESS: u8 = 4;

/// Encodes one record, without a length prefix.
pub(crate) fn encode_record(ring: &str, instance: &Instance) -> Vec<u8> {
    let mut out = Vec::with_capacity(160);
    for text in [ring, &instance.id, &instance.addr, &instance.http_addr, &instance.zone] {
        put_bytes(&mut out, text.as_bytes());
    }
    out.push(instance.state as u8);
    let flag = |on: bool, bit: u8| if on { bit } else { 0 };
    out.push(
        flag(instance.read_only_since_ms.is_some(), FLAG_READ_ONLY)
            | flag(instance.writer.is_some(), FLAG_WRITER)
            | flag(instance.forgotten, FLAG_FORGOTTEN)
            | flag(instance.sealed, FLAG_SEALED)
            | flag(instance.earlier.is_some(), FLAG_EARLIER)
            | flag(instance.flushed_ms != 0, FLAG_FLUSHED)
            | flag(instance.lost.is_some(), FLAG_LOST)
            | flag(instance.login.is_some(), FLAG_LOGIN),
    );
    out.extend_from_slice(&instance.token.to_le_bytes());
    for number in [instance.registered_ms, instance.stamp, instance.heartbeat_ms] {
        put_u64(&mut out, number);
    }
    if let Some(since) = instance.read_only_since_ms {
        put_u64(&mut out, since);
    }
    if let Some(writer) = &instance.writer {
        put_bytes(&mut out, writer.as_str().as_bytes());
        put_u64(&mut out, instance.last_seq);
    }
    put_bytes(&mut out, instance.wire_version().as_bytes());
    put_u64(&mut out, u64::from(instance.protocol));
    if let Some(LogPosition { writer, seq }) = &instance.earlier {
        put_bytes(&mut out, writer.as_str().as_bytes());
        put_u64(&mut out, *seq);
    }
    if instance.flushed_ms != 0 {
        put_u64(&mut out, instance.flushed_ms);
    }
    if let Some(LostLog { flushed_ms, ended_ms }) = instance.lost {
        put_u64(&mut out, flushed_ms);
        put_u64(&mut out, ended_ms);
    }
    out.extend(instance.login.iter().flatten());
    put_u64(&mut out, instance.wal_position);
    let more_flags = flag(instance.holds_nothing, FLAG_HOLDS_NOTHING)
        | flag(instance.shard_sizes != 0, FLAG_SHARD_SIZES)
        | flag(instance.process.is_some(), FLAG_PROCESS);
    if more_flags != 0 {
        out.push(more_flags);
    }
    if instance.shard_sizes != 0 {
        put_u64(&mut out, u64::from(instance.shard_sizes));
    }
    if let Some(Process { name, roles }) = &instance.process {
        put_bytes(&mut out, name.as_bytes());
        put_u64(&mut out, u64::from(*roles));
    }
    out
}

pub(crate) fn decode_record(bytes: &[u8]) -> Option<(&str, Instance)> {
    let mut reader = Reader::new(bytes);
    let ring = reader.str()?;
    let mut text = || reader.str().map(str::to_owned);
    let (id, addr, http_addr, zone) = (text()?, text()?, text()?, text()?);
    let state = State::from_wire(reader.u8()?)?;
    let flags = reader.u8()?;
    let token = u32::from_le_bytes(reader.take(4)?.try_into().ok()?);
    let (registered_ms, stamp, heartbeat_ms) = (reader.u64()?, reader.u64()?, reader.u64()?);
    let read_only_since_ms = if flags & FLAG_READ_ONLY != 0 { Some(reader.u64()?) } else { None };
    let (writer, last_seq) =
        if flags & FLAG_WRITER != 0 { (Some(Writer::new(reader.str()?)?), reader.u64()?) } else { (None, 0) };
    let (version, incarnation) = split_version(reader.str()?);
    let (version, health) = split_health(version);
    let protocol = reader.u32()?;
    let earlier = match flags & FLAG_EARLIER {
        0 => None,
        _ => Some(LogPosition { writer: Writer::new(reader.str()?)?, seq: reader.u64()? }),
    };
    let flushed_ms = if flags & FLAG_FLUSHED != 0 { reader.u64()? } else { 0 };
    let lost = match flags & FLAG_LOST {
        0 => None,
        _ => Some(LostLog { flushed_ms: reader.u64()?, ended_ms: reader.u64()? }),
    };
    let login = if flags & FLAG_LOGIN != 0 { Some(reader.take(32)?.try_into().ok()?) } else { None };
    // Older versions end the record here, also when they pass on a newer one.
    let wal_position = if reader.remaining() > 0 { reader.u64()? } else { 0 };
    let more_flags = reader.u8().unwrap_or(0);
    let shard_sizes = if more_flags & FLAG_SHARD_SIZES != 0 { reader.u32()? } else { 0 };
    let process = match more_flags & FLAG_PROCESS {
        0 => None,
        _ => Some(Process { name: reader.str()?.to_owned(), roles: reader.u32()? }),
    };
    let instance = Instance {
        id,
        incarnation,
        addr,
        http_addr,
        zone,
        state,
        health,
        token,
        registered_ms,
        stamp,
        heartbeat_ms,
        read_only_since_ms,
        writer,
        last_seq,
        earlier,
        flushed_ms,
        wal_position,
        lost,
        forgotten: flags & FLAG_FORGOTTEN != 0,
        sealed: flags & FLAG_SEALED != 0,
        login,
        version: version.to_owned(),
        protocol,
        holds_nothing: more_flags & FLAG_HOLDS_NOTHING != 0,
        shard_sizes,
        process,
    };
    (stamp <= STAMP_MAX && instance.validate(ring).is_ok()).then_some((ring, instance))
}

/// Takes the incarnation off the end of [`Instance::wire_version`].
fn split_version(text: &str) -> (&str, Option<Incarnation>) {
    match text.rsplit_once('+').map(|(version, build)| (version, Incarnation::parse(build))) {
        Some((version, Some(incarnation))) => (version, Some(incarnation)),
        _ => (text, None),
    }
}

/// Takes the health off the end of what [`split_version`] leaves.
fn split_health(text: &str) -> (&str, Health) {
    let Some((version, name)) = text.rsplit_once('+') else { return (text, Health::Unknown) };
    let health = [Health::Well, Health::Sick].into_iter().find(|health| health.name() == name);
    health.map_or((text, Health::Unknown), |health| (version, health))
}
