//! Float formatting: shortest or fixed precision, with or without an exponent.

use super::spec::Spec;

/// Appends a float formatted with `verb`. Returns false if the verb does not apply to floats.
pub(super) fn write(n: f64, verb: char, spec: &Spec, out: &mut String) -> bool {
    let digits = match verb {
        'v' => general(n, spec.precision, 'e'),
        'g' => general(n, spec.precision, 'e'),
        'G' => general(n, spec.precision, 'E'),
        'e' | 'E' => exponential(n, Some(spec.precision.unwrap_or(6)), verb),
        'f' | 'F' => plain(n, Some(spec.precision.unwrap_or(6))),
        'x' | 'X' => hexadecimal(n, spec.precision, verb == 'X'),
        'b' => binary(n),
        _ => return false,
    };
    let mut text = digits;
    if !text.starts_with(['-', '+']) {
        text.insert(0, '+');
    }
    if spec.space && text.starts_with('+') && !spec.plus {
        text.replace_range(..1, " ");
    }
    if !n.is_finite() {
        if n.is_nan() && !spec.space && !spec.plus {
            text.remove(0);
        }
        spec.pad_blank(&text, out);
        return true;
    }
    if spec.sharp && verb != 'b' {
        text = with_point(&text, verb, spec.precision);
    }
    if spec.plus || !text.starts_with('+') {
        let missing = spec.width.unwrap_or(0).saturating_sub(text.len());
        if spec.zero && !spec.minus && missing > 0 {
            // The sign precedes the zero padding.
            out.push_str(&text[..1]);
            out.extend(std::iter::repeat_n('0', missing));
            out.push_str(&text[1..]);
        } else {
            spec.pad(&text, out);
        }
        return true;
    }
    spec.pad(&text[1..], out);
    true
}

fn special(n: f64) -> Option<&'static str> {
    if n.is_nan() {
        return Some("NaN");
    }
    n.is_infinite().then_some(if n > 0.0 { "+Inf" } else { "-Inf" })
}

/// `%f`; shortest without a precision.
fn plain(n: f64, precision: Option<usize>) -> String {
    match (special(n), precision) {
        (Some(name), _) => name.to_owned(),
        (None, Some(precision)) => format!("{n:.precision$}"),
        (None, None) => format!("{n}"),
    }
}

/// `%e`; shortest without a precision.
fn exponential(n: f64, precision: Option<usize>, e: char) -> String {
    if let Some(name) = special(n) {
        return name.to_owned();
    }
    let text = match precision {
        Some(precision) => format!("{n:.precision$e}"),
        None => format!("{n:e}"),
    };
    let (mantissa, power) = text.split_once('e').expect("`{:e}` always writes an exponent");
    let (sign, power) = power.strip_prefix('-').map_or(('+', power), |power| ('-', power));
    format!("{mantissa}{e}{sign}{power:0>2}")
}

/// `%g`: uses an exponent if the number is small or has more integer digits than the precision.
fn general(n: f64, precision: Option<usize>, e: char) -> String {
    if let Some(name) = special(n) {
        return name.to_owned();
    }
    let precision = precision.map(|p| p.max(1));
    let text = match precision {
        Some(precision) => format!("{n:.*e}", precision - 1),
        None => format!("{n:e}"),
    };
    let (mantissa, power) = text.split_once('e').expect("`{:e}` always writes an exponent");
    let power: i64 = power.parse().expect("a small number");
    let mantissa = if mantissa.contains('.') { mantissa.trim_end_matches('0').trim_end_matches('.') } else { mantissa };
    let shown = mantissa.bytes().filter(u8::is_ascii_digit).count() as i64;
    let most = match precision {
        // The shortest form chooses the notation as if the precision were six.
        None => 6,
        Some(precision) if precision as i64 > shown && shown > power => shown,
        Some(precision) => precision as i64,
    };
    if power < -4 || power >= most {
        let (sign, power) = if power < 0 { ('-', -power) } else { ('+', power) };
        return format!("{mantissa}{e}{sign}{power:02}");
    }
    let decimals = (shown - 1 - power).max(0) as usize;
    match precision {
        Some(_) => format!("{n:.decimals$}"),
        None => format!("{n}"),
    }
}

/// `%x`: hexadecimal mantissa and power-of-two exponent.
fn hexadecimal(n: f64, precision: Option<usize>, upper: bool) -> String {
    if let Some(name) = special(n) {
        return name.to_owned();
    }
    let bits = n.to_bits();
    let sign = if n.is_sign_negative() { "-" } else { "" };
    let mut fraction = bits & ((1 << 52) - 1);
    let mut exponent = (bits >> 52 & 0x7ff) as i64;
    let mut lead = 1u64;
    if exponent == 0 {
        if fraction == 0 {
            lead = 0;
            exponent = 1023;
        } else {
            // Subnormal: shift until the leading one is before the point.
            let shift = i64::from(fraction.leading_zeros()) - 11;
            fraction = fraction << shift & ((1 << 52) - 1);
            exponent = 1 - shift;
        }
    }
    let mut power = exponent - 1023;
    let mut digits = format!("{fraction:013x}");
    match precision {
        None => digits.truncate(digits.trim_end_matches('0').len()),
        Some(precision) if precision < 13 => {
            let drop = 4 * (13 - precision) as u32;
            let whole = lead << 52 | fraction;
            // Round to nearest, ties to even.
            let half = 1u64 << (drop - 1);
            let low = whole & ((1 << drop) - 1);
            let mut kept = whole >> drop;
            if low > half || (low == half && kept & 1 == 1) {
                kept += 1;
            }
            lead = kept >> (52 - drop);
            let rest = kept & ((1u64 << (52 - drop)) - 1);
            digits = if precision == 0 { String::new() } else { format!("{rest:0precision$x}") };
            if lead == 2 {
                lead = 1;
                power += 1;
            }
        }
        Some(precision) => digits = format!("{digits:0<precision$}"),
    }
    let point = if digits.is_empty() { "" } else { "." };
    let text = format!("{sign}0x{lead}{point}{digits}p{power:+03}");
    if upper { text.to_uppercase() } else { text }
}

/// `%b`: integer mantissa and power-of-two exponent.
fn binary(n: f64) -> String {
    if let Some(name) = special(n) {
        return name.to_owned();
    }
    let bits = n.to_bits();
    let sign = if n.is_sign_negative() { "-" } else { "" };
    let fraction = bits & ((1 << 52) - 1);
    let exponent = (bits >> 52 & 0x7ff) as i64;
    let (mantissa, power) = if exponent == 0 { (fraction, -1074) } else { (fraction | 1 << 52, exponent - 1075) };
    format!("{sign}{mantissa}p{power:+}")
}

/// Applies the `#` flag: always prints a decimal point, and keeps trailing zeros for `%g`.
fn with_point(text: &str, verb: char, precision: Option<usize>) -> String {
    let split = text.find(['e', 'E', 'p', 'P']).unwrap_or(text.len());
    let (digits, suffix) = text.split_at(split);
    let mut out = digits.to_owned();
    let point = digits.contains('.');
    if !point {
        out.push('.');
    }
    if matches!(verb, 'v' | 'g' | 'G') {
        let significant = digits.bytes().filter(u8::is_ascii_digit).skip_while(|b| *b == b'0').count();
        // A lone zero counts as one significant digit.
        let significant = if !point && digits.len() == 2 && digits.ends_with('0') { 1 } else { significant };
        let missing = precision.unwrap_or(6).saturating_sub(significant);
        out.extend(std::iter::repeat_n('0', missing));
    }
    out + suffix
}
