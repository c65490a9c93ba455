//! Formats whose header has the level in a form of their own. It comes before any word of the message.

use std::{ops::ControlFlow, sync::LazyLock};

use memchr::memmem::Finder;
use skald_logql::stage::line_fields::json;

use super::{HEADER_BYTES_MAX, after_shape, java, keyword, named, numbered::of_syslog};

pub(super) fn find(line: &[u8]) -> Option<&'static str> {
    let level = match line.first()? {
        b'{' => return mongodb(line).or_else(|| nextcloud(line)),
        b'(' => return qbittorrent(line),
        b'!' => return eclipse(line),
        b'[' => {
            let known = celery(line).or_else(|| redis(line)).or_else(|| jupyter(line));
            let known = known.or_else(|| xorg(line)).or_else(|| samba(line)).or_else(|| websphere(line));
            return known.or_else(|| letter_after_time(line)).or_else(|| letter_after_source(line));
        }
        b'0'..=b'9' => {
            let known = redis(line).or_else(|| letter_after_time(line)).or_else(|| java::of_tomcat(line));
            let known = known.or_else(|| snapper(line)).or_else(|| zoneminder(line)).or_else(|| stunnel(line));
            known.or_else(|| letter_after_source(line))
        }
        b'A'..=b'Z' => {
            klog(line).or_else(|| brief_logcat(line)).or_else(|| cups(line)).or_else(|| java::at_start(line))
        }
        b'd' => cups(line),
        0x80.. => java::at_start(line),
        _ => None,
    };
    level.or_else(|| java::on_second_line(line))
}

/// `E0301 12:00:00.123456       1 file.go:7] text`
fn klog(line: &[u8]) -> Option<&'static str> {
    let (letter, rest) = line.split_first()?;
    after_shape(rest, b"#### ##:##:##.###").or_else(|| after_shape(rest, b"######## ##:##:##.###"))?;
    of_letter(*letter)
}

/// `{"t":{"$date":"…"},"s":"E",…`
fn mongodb(line: &[u8]) -> Option<&'static str> {
    let rest = line.strip_prefix(br#"{"t":{"$date":"#)?;
    let rest = rest[memchr::memchr(b'}', rest)?..].strip_prefix(br#"},"s":""#)?;
    of_letter(*rest.first()?)
}

/// `{"reqId":"…","level":3,…`, on a scale of its own.
fn nextcloud(line: &[u8]) -> Option<&'static str> {
    let id = line.strip_prefix(br#"{"reqId":""#)?;
    let (digit, rest) = skip(id, |byte| byte != b'"').strip_prefix(br#"","level":"#)?.split_first()?;
    skip(rest.strip_prefix(br#","time":""#)?, |byte| byte != b'"').strip_prefix(br#"","remoteAddr":"#)?;
    ["debug", "info", "warn", "error", "fatal"].get(usize::from(digit.wrapping_sub(b'0'))).copied()
}

/// `{"level":"info",…,"msg":"record","record":{"error_severity":"ERROR",…`. The wrapper's own level is always `info`.
pub(super) fn cloud_native_pg(line: &[u8]) -> Option<&'static str> {
    static RECORD: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(br#""record""#));
    RECORD.find(&line[..line.len().min(HEADER_BYTES_MAX)])?;
    let (mut logger, mut severity) = (&b""[..], &b""[..]);
    _ = json::members(line, &mut |member| {
        match (member.parent, member.key) {
            (b"", b"logger") => logger = member.value.text,
            (b"record", b"error_severity") => severity = member.value.text,
            _ => {}
        }
        if logger.is_empty() || severity.is_empty() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    matches!(logger, b"postgres" | b"pgaudit").then_some(())?;
    // PostgreSQL has `DEBUG1` to `DEBUG5`.
    named(if severity.starts_with(b"DEBUG") { b"debug" } else { severity })
}

/// `(W) 2026-03-01T12:00:00 - text`
fn qbittorrent(line: &[u8]) -> Option<&'static str> {
    let [b'(', letter, b')', time @ ..] = line else { return None };
    after_shape(time, b" ####-##-##T##:##:## - ")?;
    if *letter == b'N' { Some("info") } else { of_bracketed(*letter) }
}

/// `2026-03-01 12:00:00 WAR libsnapper(812) File.cc(open):7 - text`
fn snapper(line: &[u8]) -> Option<&'static str> {
    let (name, rest) = after_shape(line, b"####-##-## ##:##:## ")?.split_first_chunk()?;
    rest.starts_with(b" libsnapper(").then(|| of_three_letters(name))?
}

/// `03/01/26 12:00:00.123456 zmc_m1[812].WAR-zm_monitor.cpp/7 [text]`. The date is in the form of the locale.
fn zoneminder(line: &[u8]) -> Option<&'static str> {
    let time = after_shape(line, b"##/##/##").or_else(|| after_shape(line, b"##.##.##"))?;
    let program = &time[memchr::memchr(b'z', &time[..time.len().min(32)])?..];
    let pid = skip(program.strip_prefix(b"zm")?, |byte| !matches!(byte, b' ' | b'[')).strip_prefix(b"[")?;
    of_three_letters(skip(pid, |byte| byte.is_ascii_digit()).strip_prefix(b"].")?.first_chunk()?)
}

/// `E [01/Mar/2026:12:00:00 +0000] text`
fn cups(line: &[u8]) -> Option<&'static str> {
    let (letter, rest) = line.split_first()?;
    after_shape(after_shape(rest, b" [##/")?.get("Mar".len()..)?, b"/####:##:")?;
    match letter {
        b'X' | b'A' => Some("critical"),
        b'N' => Some("info"),
        _ => of_bracketed(letter.to_ascii_uppercase()),
    }
}

/// `[    44.946] (EE) text`
fn xorg(line: &[u8]) -> Option<&'static str> {
    match skip(&line[1..], |byte| matches!(byte, b' ' | b'.' | b'0'..=b'9')).strip_prefix(b"] (")?.first_chunk()? {
        b"EE)" => Some("error"),
        b"WW)" => Some("warn"),
        b"II)" | b"--)" | b"**)" | b"==)" | b"++)" | b"!!)" => Some("info"),
        _ => None,
    }
}

/// `[2026/03/01 12:00:00.123456,  0] file.c:7(function)`, on a scale of its own.
fn samba(line: &[u8]) -> Option<&'static str> {
    let time = after_shape(line, b"[####/##/## ##:##:##")?;
    match after_shape(time, b".######").unwrap_or(time).strip_prefix(b",")?.trim_ascii_start() {
        [b'0', b']' | b',', ..] => Some("error"),
        [b'1', b']' | b',', ..] => Some("warn"),
        [b'2'..=b'5', b']' | b',', ..] => Some("info"),
        [b'6'..=b'9', b']' | b',', ..] | [b'1', b'0', b']' | b',', ..] => Some("debug"),
        _ => None,
    }
}

/// `[3/1/26 12:00:00:123 UTC] 00000031 com.example.Class E text`
fn websphere(line: &[u8]) -> Option<&'static str> {
    let (thread, rest) = skip(line, |byte| byte != b']').strip_prefix(b"] ")?.split_first_chunk::<8>()?;
    (line[1].is_ascii_digit() && thread[0] == b'0' && thread.iter().all(u8::is_ascii_hexdigit)).then_some(())?;
    match skip(rest.strip_prefix(b" ")?, |byte| byte != b' ').trim_ascii_start() {
        [b'A', b' ', ..] => Some("info"),
        [letter @ (b'I' | b'W' | b'E' | b'F'), b' ', ..] => of_letter(*letter),
        _ => None,
    }
}

/// `2026.03.01 12:00:00 LOG3[7]: text`, with syslog's severity.
fn stunnel(line: &[u8]) -> Option<&'static str> {
    let [digit, b'[', ..] = after_shape(line, b"####.##.## ##:##:## LOG")? else { return None };
    of_syslog(digit.wrapping_sub(b'0'))
}

/// `!ENTRY org.eclipse.ui 4 0 2026-03-01 12:00:00.123`
fn eclipse(line: &[u8]) -> Option<&'static str> {
    let plugin = line.strip_prefix(b"!ENTRY ").or_else(|| after_shape(line, b"!SUBENTRY # "))?;
    match skip(plugin, |byte| byte != b' ').first_chunk()? {
        b" 4 " => Some("error"),
        b" 2 " => Some("warn"),
        b" 0 " | b" 1 " => Some("info"),
        _ => None,
    }
}

fn of_three_letters(name: &[u8; 3]) -> Option<&'static str> {
    match name {
        b"DEB" | [b'D', b'B', b'1'..=b'9'] => Some("debug"),
        b"MIL" => Some("info"),
        b"WAR" => Some("warn"),
        b"FAT" => Some("fatal"),
        b"PNC" => Some("critical"),
        _ => named(name),
    }
}

/// A letter in brackets, behind a time and one field that names the source. Gitea: `2026/03/01 12:00:00 pull.go:88:Merge() [E]
/// text`. Docker Desktop: `[2026-03-01T12:00:00.123Z][com.docker.backend][E] text`.
fn letter_after_source(line: &[u8]) -> Option<&'static str> {
    let is_letter = |&end: &usize| end > 2 && line[end - 2] == b'[';
    let end = memchr::memchr_iter(b']', &line[..line.len().min(HEADER_BYTES_MAX)]).find(is_letter)?;
    let (level, before) = (of_bracketed(line[end - 1])?, &line[..end - 2]);
    let after_seconds = (0..before.len()).find_map(|at| after_shape(&before[at..], b"##:##:##"))?;
    let source = skip(after_seconds, |byte| byte.is_ascii_digit() || b".,+-:Z] ".contains(&byte));
    // In `Press [E] to exit`, the word before the letter is no source.
    let is_source = match source.trim_ascii_end() {
        b"HTTPRequest" => true,
        [b'[', name @ .., b']'] => !name.contains(&b']'),
        name @ [.., b')' | b':' | b'0'..=b'9'] => !name.contains(&b' ') && name.contains(&b':'),
        _ => false,
    };
    // A level word next to the letter shows that the letter is something else, such as a thread.
    let next = line[end + 1..].strip_prefix(b" ")?.split(|byte| *byte == b' ').next()?;
    let is_level =
        next.starts_with(b"level=") || !next.iter().any(u8::is_ascii_lowercase) && keyword::find(next).is_some();
    (is_source && !is_level && keyword::find(before).is_none()).then_some(level)
}

fn of_bracketed(letter: u8) -> Option<&'static str> {
    match letter {
        b'T' => Some("trace"),
        b'C' => Some("critical"),
        _ => of_letter(letter),
    }
}

/// `[2026-03-01 12:00:00,123: ERROR/MainProcess] text`
fn celery(line: &[u8]) -> Option<&'static str> {
    let rest = after_shape(line, b"[####-##-## ##:##:##,###: ")?;
    named(&rest[..memchr::memchr(b'/', rest)?])
}

/// `7:M 01 Mar 2026 12:00:00.123 # text`, or before version 3 `[7] 01 Mar 12:00:00 # text`
fn redis(line: &[u8]) -> Option<&'static str> {
    let after_pid = skip(line.strip_prefix(b"[").unwrap_or(line), |byte| byte.is_ascii_digit());
    let ([b':', b'M' | b'S' | b'C' | b'X', date @ ..] | [b']', date @ ..]) = after_pid else { return None };
    let time = after_shape(date, b" ## ")?.get("Mar".len()..)?;
    let rest = after_shape(after_shape(time, b" ####").unwrap_or(time), b" ##:##:##")?;
    match after_shape(rest, b".###").unwrap_or(rest) {
        [b' ', b'.' | b'-', b' ', ..] => Some("debug"),
        [b' ', b'*', b' ', ..] => Some("info"),
        // Redis has no higher level, so only the text tells its errors from its warnings.
        [b' ', b'#', b' ', text @ ..] => {
            keyword::find(text).filter(|level| ["error", "critical", "fatal"].contains(level)).or(Some("warn"))
        }
        _ => None,
    }
}

/// `[E 2026-03-01 12:00:00.123 ServerApp] text`
fn jupyter(line: &[u8]) -> Option<&'static str> {
    let [b'[', letter, b' ', time @ ..] = line else { return None };
    let shapes: [&[u8]; 3] = [b"####-##-## ##:", b"###### ##:", b"##:##:##"];
    let level = of_bracketed(*letter)?;
    shapes.iter().any(|shape| after_shape(time, shape).is_some()).then_some(level)
}

/// `E/Tag( 812): text`
fn brief_logcat(line: &[u8]) -> Option<&'static str> {
    let [letter, b'/', tag @ ..] = line else { return None };
    let pid = skip(tag, |byte| !matches!(byte, b' ' | b'(')).trim_ascii_start().strip_prefix(b"(")?;
    skip(pid.trim_ascii_start(), |byte| byte.is_ascii_digit()).starts_with(b"):").then(|| of_letter(*letter))?
}

/// A single letter behind a numeric time. Both sides must show that it is neither a word nor a unit, as in `72 F`.
fn letter_after_time(line: &[u8]) -> Option<&'static str> {
    let rest = skip(line, |byte| byte <= b':' || matches!(byte, b'T' | b'Z' | b'[' | b']'));
    let [letter, after @ ..] = rest else { return None };
    let level = of_letter(*letter)?;
    if !matches!(after, [b']' | b'!' | b'/' | b' ', ..]) {
        return None;
    }
    let (opening, before) = line[..line.len() - rest.len()].split_last()?;
    let after_seconds = (0..before.len()).find_map(|at| after_shape(&before[at..], b"##:##:##"))?;
    let has_fraction = after_seconds.starts_with(b".");
    let numbers = after_seconds.split(|byte| *byte == b' ').skip(1).filter(|number| !number.is_empty()).count();
    let after_name = skip(after.trim_ascii_start(), |byte| !matches!(byte, b' ' | b':')).trim_ascii_start();
    let is_level = match (numbers, opening, after) {
        // Gitea: `[E]`. Telegraf: `E!`.
        (_, b'[', [b']', ..]) | (0, b' ', [b'!', b' ', ..]) => true,
        (_, b' ', [b'/', ..]) => brief_logcat(rest).is_some(),
        // Santa: `[time] E santad:`.
        (0, b' ', [b' ', ..]) if before.ends_with(b"Z]") => after_name.starts_with(b":"),
        // Rook: `E |`. MongoDB before 4.4: `E STORAGE [thread]`.
        (0, b' ', [b' ', next, ..]) => has_fraction && (*next == b'|' || after_name.starts_with(b"[")),
        // logcat, behind the process and the thread: `E Tag:`.
        (2 | 3, b' ', [b' ', ..]) => has_fraction && after_name.starts_with(b":"),
        _ => false,
    };
    is_level.then_some(level)
}

/// `%LINK-3-UPDOWN: text`, with syslog's severity. Unlike the other headers, it can follow any text, so the
/// result includes its offset.
pub(super) fn cisco(line: &[u8]) -> Option<(usize, &'static str)> {
    let (before, code) = line.split_at(memchr::memchr(b'%', &line[..line.len().min(HEADER_BYTES_MAX)])?);
    let rest = skip(&code[1..], |byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_' | b'-'));
    let mut parts = code[..code.len() - rest.len()].rsplitn(3, |byte| *byte == b'-');
    match (rest, parts.next()?, parts.next()?, parts.next()?) {
        ([b':', ..] | [b' ', b':', ..], [_, ..], [digit @ b'0'..=b'7'], [b'%', b'A'..=b'Z', ..]) => {
            Some((before.len(), of_syslog(digit - b'0')?))
        }
        _ => None,
    }
}

/// Returns `text` without the bytes at its start that pass `test`, of which a header has a limited number.
fn skip(text: &[u8], test: impl Fn(u8) -> bool) -> &[u8] {
    &text[text.iter().take(HEADER_BYTES_MAX).take_while(|byte| test(**byte)).count()..]
}

fn of_letter(letter: u8) -> Option<&'static str> {
    match letter {
        b'V' => Some("trace"),
        b'D' => Some("debug"),
        b'I' => Some("info"),
        b'W' => Some("warn"),
        b'E' => Some("error"),
        b'F' => Some("fatal"),
        _ => None,
    }
}
