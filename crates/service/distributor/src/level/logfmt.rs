//! A field of a logfmt line by its key: looks at what stands before each `=`.

use memchr::{memchr, memchr_iter};

/// The longest value without quotes that is read: a level in colours has some twenty bytes.
const VALUE_BYTES_MAX: usize = 64;

/// What `read` makes of the first value that it can read among those whose key `wanted` accepts. Keys are looked at
/// only if `endings` has their last byte: most are known by that.
pub(super) fn find<T>(
    line: &[u8],
    endings: &[bool; 256],
    accepts_key: impl Fn(&[u8]) -> bool,
    read: impl Fn(&[u8]) -> Option<T>,
) -> Option<T> {
    let mut after_previous = 0;
    memchr_iter(b'=', line).find_map(|equals| {
        // No key holds a `=`. Looking back further would cost the square of a line that is full of them.
        let start = std::mem::replace(&mut after_previous, equals + 1);
        let before = &line[start..equals];
        if !endings[usize::from(*before.last()?)] {
            return None;
        }
        let key = match before.iter().rposition(|&b| b <= b' ' || b == b'"') {
            Some(at) => &before[at + 1..],
            None if start == 0 => before,
            None => return None,
        };
        if !accepts_key(key) {
            return None;
        }
        let value = &line[equals + 1..];
        let value = match value.first() {
            Some(b'"') => &value[1..1 + memchr(b'"', &value[1..])?],
            _ => {
                let len = value.iter().take(VALUE_BYTES_MAX + 1).take_while(|&&b| b > b' ').count();
                (len <= VALUE_BYTES_MAX).then(|| &value[..len])?
            }
        };
        read(value)
    })
}

#[cfg(test)]
mod tests {
    use super::find;

    #[test]
    fn finds_by_key() {
        let cases: &[(&str, Option<&str>)] = &[
            ("k=v", Some("v")),
            ("a=b k=v c=d", Some("v")),
            ("a=b k=\"v w\" c=d", Some("v w")),
            ("kk=v k=", None),
            ("k=\"open", None),
            ("msg=\"k\" xk=v", None),
            ("no pairs", None),
            ("a=k=v", None),
            ("k==v", Some("=v")),
            ("a==k k=v", Some("v")),
        ];
        let endings = std::array::from_fn(|byte| byte == usize::from(b'k'));
        for (line, expect) in cases {
            let text = |value: &[u8]| (!value.is_empty()).then(|| String::from_utf8_lossy(value).into_owned());
            let got = find(line.as_bytes(), &endings, |key| key == b"k", text);
            assert_eq!(got.as_deref(), *expect, "{line}");
        }
    }
    /// Each byte is looked at a bounded number of times, whatever the line is made of.
    #[test]
    fn lines_full_of_pairs() {
        let endings = [true; 256];
        for part in ["k=", "\"k=vv", "k=\"", "\"k=\"v"] {
            let line = part.repeat(100_000);
            let (keys, values) = (std::cell::Cell::new(0), std::cell::Cell::new(0));
            let accepts_key = |key: &[u8]| {
                keys.set(keys.get() + key.len());
                key == b"k"
            };
            let read = |value: &[u8]| {
                values.set(values.get() + value.len());
                None::<()>
            };
            assert_eq!(find(line.as_bytes(), &endings, accepts_key, read), None);
            assert!(keys.get() <= line.len() && values.get() <= 64 * line.len(), "{part}: {keys:?} {values:?}");
        }
    }
}
