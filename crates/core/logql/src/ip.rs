//! `ip("…")`: matches addresses in text against an address, a range `a-b` or a network `a/n`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use skald_go_compat::literal::quote;

#[derive(Clone, Debug, PartialEq)]
pub struct IpMatcher {
    low: IpAddr,
    high: IpAddr,
}

impl IpMatcher {
    pub fn compile(pattern: &str) -> Result<Self, String> {
        let error = || format!("ip: invalid pattern: {}", quote(pattern));
        if let Some((address, bits)) = pattern.split_once('/') {
            let address: IpAddr = address.trim().parse().map_err(|_| error())?;
            let bits: u32 = bits.trim().parse().map_err(|_| error())?;
            return network(address, bits).ok_or_else(error);
        }
        if let Some((low, high)) = pattern.split_once('-') {
            let low: IpAddr = low.trim().parse().map_err(|_| error())?;
            let high: IpAddr = high.trim().parse().map_err(|_| error())?;
            let ordered = low.is_ipv4() == high.is_ipv4() && low <= high;
            return if ordered { Ok(Self { low, high }) } else { Err(error()) };
        }
        let address: IpAddr = pattern.trim().parse().map_err(|_| error())?;
        Ok(Self { low: address, high: address })
    }

    /// Returns whether `address` matches.
    #[inline]
    pub fn holds(&self, address: IpAddr) -> bool {
        address.is_ipv4() == self.low.is_ipv4() && self.low <= address && address <= self.high
    }

    /// Returns a text that every matching address has: the first numbers of IPv4, or else a separator.
    pub fn literal(&self) -> String {
        let (IpAddr::V4(low), IpAddr::V4(high)) = (self.low, self.high) else { return ":".to_owned() };
        if low == high {
            return low.to_string();
        }
        let shared = low.octets().into_iter().zip(high.octets()).take_while(|(low, high)| low == high);
        let numbers: Vec<String> = shared.map(|(number, _)| number.to_string()).collect();
        numbers.join(".") + "."
    }

    /// Returns whether `byte` belongs to a word that may be an address.
    #[inline]
    pub fn is_in_word(&self, byte: u8) -> bool {
        byte.is_ascii_digit() || byte == b'.' || self.low.is_ipv6() && (byte.is_ascii_hexdigit() || byte == b':')
    }

    /// Returns whether any address in `text` matches.
    pub(crate) fn finds(&self, text: &[u8]) -> bool {
        skald_job::spend(text.len());
        let (separator, separators_min) = if self.low.is_ipv4() { (b'.', 3) } else { (b':', 2) };
        // Parsing a word costs far more than counting its separators, and nearly all words have too few.
        let has_separators = |word: &&[u8]| word.iter().filter(|&&byte| byte == separator).count() >= separators_min;
        text.split(|&byte| !self.is_in_word(byte)).filter(has_separators).any(|word| {
            // An address may be followed by a full stop or by `:port`.
            let Ok(word) = std::str::from_utf8(word) else { return false };
            let plain = word.trim_matches('.');
            let candidates = [Some(plain), plain.rsplit_once(':').map(|(address, _)| address)];
            candidates.into_iter().flatten().any(|c| c.parse().is_ok_and(|address| self.holds(address)))
        })
    }
}

fn network(address: IpAddr, bits: u32) -> Option<IpMatcher> {
    Some(match address {
        IpAddr::V4(v4) => {
            let host = (bits <= 32).then(|| u32::MAX.checked_shr(bits).unwrap_or(0))?;
            let base = u32::from(v4) & !host;
            IpMatcher { low: Ipv4Addr::from(base).into(), high: Ipv4Addr::from(base | host).into() }
        }
        IpAddr::V6(v6) => {
            let host = (bits <= 128).then(|| u128::MAX.checked_shr(bits).unwrap_or(0))?;
            let base = u128::from(v6) & !host;
            IpMatcher { low: Ipv6Addr::from(base).into(), high: Ipv6Addr::from(base | host).into() }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_addresses() {
        let cases = [
            ("192.168.0.1", "from 192.168.0.1:80 to x", true),
            ("192.168.0.1", "from 192.168.0.10", false),
            ("192.168.0.0/16", "a 192.168.99.7.", true),
            ("10.0.0.1-10.0.0.9", "10.0.0.5", true),
            ("10.0.0.1-10.0.0.9", "10.0.0.10", false),
            ("0.0.0.0/0", "no address 1.2.3", false),
            ("8.0.0.0/6", "..11.2.3.4", true),
            ("10.0.0.0/8", "010.0.0.1", false),
            ("::1", "at ::1 now", true),
            ("2001:db8::/32", "[2001:db8::42]:443", true),
        ];
        for (pattern, text, expect) in cases {
            let matcher = IpMatcher::compile(pattern).unwrap();
            assert_eq!(matcher.finds(text.as_bytes()), expect, "{pattern} in {text}");
            assert!(!expect || text.contains(&matcher.literal()), "{pattern} in {text}");
        }
        for (pattern, literal) in
            [("1.2.3.4", "1.2.3.4"), ("66.249.64.0/19", "66.249."), ("0.0.0.0/1", "."), ("::1", ":")]
        {
            assert_eq!(IpMatcher::compile(pattern).unwrap().literal(), literal);
        }
        for pattern in ["x", "1.2.3.4/33", "1.2.3.4-::1", "9.9.9.9-1.1.1.1", ""] {
            assert!(IpMatcher::compile(pattern).is_err(), "{pattern}");
        }
    }
}
