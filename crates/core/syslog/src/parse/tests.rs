//! Tests of the parser. An expected message is written as `priority|time|hostname|app_name|proc_id|msg_id|text`.

use jiff::tz::TimeZone;
use proptest::{prelude::*, sample::select, test_runner::RngSeed};
use skald_model::Timestamp;

use super::parse;

/// The time of receipt. The listener's zone, Berlin, is one hour ahead of UTC then.
const NOW: &str = "2026-03-01T12:00:00Z";

fn time_of(bytes: &[u8], now: &str) -> String {
    let now = Timestamp(now.parse::<jiff::Timestamp>().unwrap().as_nanosecond() as i64);
    let time = parse(bytes).time.and_then(|time| time.resolve(&TimeZone::get("Europe/Berlin").unwrap(), now));
    time.map(|time| jiff::Timestamp::from_nanosecond(time.as_nanos().into()).unwrap().to_string()).unwrap_or_default()
}

/// Checks a table in which each message is followed by its expected fields. Lines that start with `#` are comments.
fn check(table: &str) {
    let lines: Vec<_> = table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    for case in lines.chunks(2) {
        let message = parse(case[0].as_bytes());
        let priority = [message.facility.map(|facility| facility.name()), message.severity.map(|s| s.name())];
        let priority: Vec<_> = priority.into_iter().flatten().collect();
        let time = time_of(case[0].as_bytes(), NOW);
        let time = time.strip_prefix("2026-03-01T").unwrap_or(&time);
        let fields =
            [message.hostname, message.app_name, message.proc_id, message.msg_id].map(Option::unwrap_or_default);
        let text = String::from_utf8_lossy(message.text);
        assert_eq!(format!("{}|{time}|{}|{text}", priority.join("."), fields.join("|")), case[1].trim(), "{}", case[0]);
    }
}

#[test]
fn rfc5424() {
    check(
        r#"
<165>1 2026-03-01T12:00:00.003-07:00 web.example.com shop 42 ORDER [a@1 b="c"][d] text
    local4.notice|19:00:00.003Z|web.example.com|shop|42|ORDER|text
<0>1 - - - - - -
    kern.emergency||||||
<191>1 2026-03-01T12:00:00.123456789123Z h a - - - [not="data"]
    local7.debug|12:00:00.123456789Z|h|a|||[not="data"]
# Heroku, without structured data
<190>1 2026-03-01T12:00:00+00:00 host app web.1 - State changed
    local7.informational|12:00:00Z|host|app|web.1||State changed
# Check Point
<134>1 2026-03-01T12:00:00Z gw CheckPoint 7 - [action:"Accept"; flags:"4"]
    local0.informational|12:00:00Z|gw|CheckPoint|7||[action:"Accept"; flags:"4"]
# Meraki
<134>1 1772366400.5 MX84 flows src=10.0.0.1 dst=10.0.0.2
    local0.informational|12:00:00.5Z|MX84||||flows src=10.0.0.1 dst=10.0.0.2
<14>1 2026-03-01T12:00:00Z nas backup[7]: one two three
    user.informational|12:00:00Z|nas|backup|7||one two three
"#,
    );
}

#[test]
fn f5() {
    check(
        "
<133>Mar  1 13:00:00 slot1/LB-01 notice mcpd[1]: 01070638:5: Pool is down
    local0.notice|12:00:00Z|slot1/LB-01|mcpd|1||01070638:5: Pool is down
Mar  1 13:00:00 slot2/lb.example.com err logger: text
    error|12:00:00Z|slot2/lb.example.com|logger|||text
",
    );
}

#[test]
fn rfc3164() {
    check(
        r#"
<38>Mar  1 12:00:00 web sshd[42]: Accepted key
    auth.informational|11:00:00Z|web|sshd|42||Accepted key
<22>Mar 1 12:00:00 fe80::1 postfix/smtpd[7]:connect
    mail.informational|11:00:00Z|fe80::1|postfix/smtpd|7||connect
<4> Mar 01 12:00:00 10.0.0.1 kernel:   indented
    kern.warning|11:00:00Z|10.0.0.1|kernel|||  indented
<13>2026-03-01T12:00:00.25+02:00 web app: iso
    user.notice|10:00:00.25Z|web|app|||iso
<13>Mar  1 12:00:00 web see http://example.com
    user.notice|11:00:00Z|web||||see http://example.com
<13>Mar  1 12:00:00 web last message repeated 3 times
    user.notice|11:00:00Z|web||||last message repeated 3 times
<13>Mar  1 12:00:00 web app: 12: Jan  2 03:04:05: text
    user.notice|11:00:00Z|web|app|||12: Jan  2 03:04:05: text
# BusyBox and UniFi
<86>Mar  1 12:00:00 dropbear[9]: Exit
    authpriv.informational|11:00:00Z||dropbear|9||Exit
<78>Mar  1 12:00:00 CRON: job
    cron.informational|11:00:00Z||CRON|||job
Mar  1 12:00:00 router daemon.info dnsmasq[3]: started
    |11:00:00Z|router|dnsmasq|3||started
<30>Mar  1 12:00:00 ap-1 0418d6c0ffee,U6-Lite-6.5.28+14491: hostapd[5]: ath0: associated
    daemon.informational|11:00:00Z|ap-1|hostapd|5||ath0: associated
<30>Mar  1 12:00:00 ("U7PG2,0418d6c0ffee,v4.0.80") hostapd: ath0
    daemon.informational|11:00:00Z||hostapd|||ath0
<15>Parking 0418d6c0ffee,U6-Lite-6.5.28: hostapd[5]: ath0
    user.debug||Parking|hostapd|5||ath0
<15>ap-1 0418d6c0ffee,UAP-AC-Pro-6.6.55+15189: : wevent: up
    user.debug||ap-1|wevent|||up
<15>ap-1 0418d6c0ffee,U6-Lite-6.5.28: link up
    user.debug||ap-1||||0418d6c0ffee,U6-Lite-6.5.28: link up
# syslog-ng's chained names
<38>Mar  1 12:00:00 s_local@web/10.0.0.1 sshd[42]: a
    auth.informational|11:00:00Z|s_local@web/10.0.0.1|sshd|42||a
<4>Mar  1 12:00:00 web/relay kernel: a
    kern.warning|11:00:00Z|web/relay|kernel|||a
<38>src@web sshd[42]: a
    auth.informational||src@web|sshd|42||a
# ESXi
<166>2026-03-01T12:00:00.123Z esx-1 Hostd: info hostd[20] [Originator@6876 sub=Default] ok
    local4.informational|12:00:00.123Z|esx-1|Hostd|||info hostd[20] [Originator@6876 sub=Default] ok
# Palo Alto
<14>Mar  1 12:00:00 pa-1 1,2026/03/01 12:00:00,0012,TRAFFIC
    user.informational|11:00:00Z|pa-1||||1,2026/03/01 12:00:00,0012,TRAFFIC
# No timestamp
<14>app: 2026-03-01 12:00:00 started
    user.informational|||app|||2026-03-01 12:00:00 started
<14>web app[1]: text
    user.informational||web|app|1||text
<11>connection failed: timeout
    user.error||||||connection failed: timeout
# No priority
2026-03-01 12:00:00,500 ERROR disk full
    |11:00:00.5Z|||||ERROR disk full
ValueError: bad
    ||||||ValueError: bad
<192>text
    ||||||<192>text
<>text
    ||||||<>text
"#,
    );
}

#[test]
fn cisco() {
    check(
        "
# IOS
<189>52: *Mar  1 12:00:00.123: %SYS-5-CONFIG_I: Configured
    local7.notice|||SYS||SYS-5-CONFIG_I|%SYS-5-CONFIG_I: Configured
<189>52: *Mar  1 12:59:00: %SYS-5-X: unset, but close
    local7.notice|11:59:00Z||SYS||SYS-5-X|%SYS-5-X: unset, but close
<189>52: 3750-core: Mar  1 12:00:00 Berlin: %SYS-5-X: a
    local7.notice|11:00:00Z|3750-core|SYS||SYS-5-X|%SYS-5-X: a
<189>52: r1: Mar  1 12:00:00 pst: %SYS-5-X: a
    local7.notice|20:00:00Z|r1|SYS||SYS-5-X|%SYS-5-X: a
<189>52: r1: Mar  1 12:00:00 WEST: %SYS-5-X: a
    local7.notice|11:00:00Z|r1|SYS||SYS-5-X|%SYS-5-X: a
<189>leaf-1: 2026 Mar  1 12:00:00 UTC: last message repeated 2 times
    local7.notice|12:00:00Z|leaf-1||||last message repeated 2 times
<166>fw %ASA-6-302013: Built
    local4.informational||fw|ASA||ASA-6-302013|%ASA-6-302013: Built
<187>52: core-1: 000049: .Mar  1 2026 06:00:00.123 EST: %LINK-3-UPDOWN: down
    local7.error|11:00:00.123Z|core-1|LINK||LINK-3-UPDOWN|%LINK-3-UPDOWN: down
<189>52: 10.0.0.1: 00:01:02: %SYS-5-RESTART: up
    local7.notice||10.0.0.1|SYS||SYS-5-RESTART|%SYS-5-RESTART: up
<189>52: 1w2d: %SYS-5-RESTART: up
    local7.notice|||SYS||SYS-5-RESTART|%SYS-5-RESTART: up
<191>53: Mar  1 12:00:00.123 UTC: ICMP: echo reply sent
    local7.debug|12:00:00.123Z|||||ICMP: echo reply sent
Mar  1 12:00:00 relayed 82: Mar  1 11:59:59.872 BRT: %SYS-4-X: text
    warning|11:00:00Z|relayed|SYS||SYS-4-X|%SYS-4-X: text
# IOS XR
<189>52: core-1 RP/0/RP0/CPU0:Mar  1 12:00:00.123 UTC: config[65]: %MGBL-SYS-5-CONFIG_I : done
    local7.notice|12:00:00.123Z|core-1|config|65|MGBL-SYS-5-CONFIG_I|%MGBL-SYS-5-CONFIG_I : done
<189>52: RP/0/RSP0/CPU0:Mar  1 12:00:00.123 : bgp[7]: %ROUTING-BGP-5-ADJCHANGE : up
    local7.notice|11:00:00.123Z||bgp|7|ROUTING-BGP-5-ADJCHANGE|%ROUTING-BGP-5-ADJCHANGE : up
# NX-OS
<189>: 2026 Mar  1 12:00:00 UTC: %ETHPORT-5-IF_UP: up
    local7.notice|12:00:00Z||ETHPORT||ETHPORT-5-IF_UP|%ETHPORT-5-IF_UP: up
<189>leaf-1: 2026 Mar  1 12:00:00.5 CET: %ETHPORT-5-IF_UP: up
    local7.notice|11:00:00.5Z|leaf-1|ETHPORT||ETHPORT-5-IF_UP|%ETHPORT-5-IF_UP: up
<189>2026 Mar  1 12:00:00 leaf-1 %ETHPORT-5-IF_UP: up
    local7.notice|11:00:00Z|leaf-1|ETHPORT||ETHPORT-5-IF_UP|%ETHPORT-5-IF_UP: up
# ASA
<166>%ASA-6-302013: Built
    local4.informational|||ASA||ASA-6-302013|%ASA-6-302013: Built
<166>Mar 01 2026 12:00:00: %ASA-6-302013: Built
    local4.informational|11:00:00Z||ASA||ASA-6-302013|%ASA-6-302013: Built
<166>Mar 01 2026 12:00:00 FW : %ASA-6-302013: Built
    local4.informational|11:00:00Z|FW|ASA||ASA-6-302013|%ASA-6-302013: Built
<166>Mar 01 2026 12:00:00 fw-1: %ASA-6-302013: Built
    local4.informational|11:00:00Z|fw-1|ASA||ASA-6-302013|%ASA-6-302013: Built
<166>:2026-03-01T12:00:00Z: %ASA-session-6-302013: Built
    local4.informational|12:00:00Z||ASA||ASA-session-6-302013|%ASA-session-6-302013: Built
<166>Mar 01 2026 12:00:00 fw/admin : %ASA-6-302013: Built
    local4.informational|11:00:00Z|fw/admin|ASA||ASA-6-302013|%ASA-6-302013: Built
# IPv6 origins
<189>52: 2001:db8::1: 000049: Mar  1 12:00:00 UTC: %SYS-5-X: a
    local7.notice|12:00:00Z|2001:db8::1|SYS||SYS-5-X|%SYS-5-X: a
<189>52: FE80:0:0:0:1:2:3:A: %SYS-5-X: a
    local7.notice||FE80:0:0:0:1:2:3:A|SYS||SYS-5-X|%SYS-5-X: a
<189>fd00::7: 2026 Mar  1 12:00:00 UTC: last message repeated
    local7.notice|12:00:00Z|fd00::7||||last message repeated
<166>Mar 01 2026 12:00:00 2001:db8::1: %ASA-6-302013: Built
    local4.informational|11:00:00Z|2001:db8::1|ASA||ASA-6-302013|%ASA-6-302013: Built
<166>2001:db8::1 : %ASA-6-302013: Built
    local4.informational||2001:db8::1|ASA||ASA-6-302013|%ASA-6-302013: Built
# Firepower
<166>2026-03-01T12:00:00Z firepower  %FTD-6-430002: EventPriority: Low
    local4.informational|12:00:00Z|firepower|FTD||FTD-6-430002|%FTD-6-430002: EventPriority: Low
<166>2026-03-01T12:00:00Z    %FTD-6-430002: a
    local4.informational|12:00:00Z||FTD||FTD-6-430002|%FTD-6-430002: a
<166>Mar 01 2026 12:00:00 fw-1   :  %FTD-6-430002: a
    local4.informational|11:00:00Z|fw-1|FTD||FTD-6-430002|%FTD-6-430002: a
<166>fw-1   %FTD-6-430002: a
    local4.informational||fw-1|FTD||FTD-6-430002|%FTD-6-430002: a
# Arista
<165>Mar  1 12:00:00 spine-1 Ebra: %LINEPROTO-5-UPDOWN: up
    local4.notice|11:00:00Z|spine-1|Ebra||LINEPROTO-5-UPDOWN|%LINEPROTO-5-UPDOWN: up
",
    );
}

#[test]
fn other_vendors() {
    check(
        r#"
# Fortinet
<189>date=2026-03-01 devname="fw 1" eventtime=1772366400123456789 logid="13"
    local7.notice|12:00:00.123456789Z|fw 1|||13|date=2026-03-01 devname="fw 1" eventtime=1772366400123456789 logid="13"
<189>date=2026-03-01,time=14:00:00,devname=fw,tz="+0200"
    local7.notice|12:00:00Z|fw||||date=2026-03-01,time=14:00:00,devname=fw,tz="+0200"
<189>date=2026-03-01 time=07:00:00 eventtime=1772366400
    local7.notice|12:00:00Z|||||date=2026-03-01 time=07:00:00 eventtime=1772366400
# Sophos, SonicWall, NetScaler and Huawei
<30>2026:03:01-12:00:00 utm ulogd[4]: a
    daemon.informational|11:00:00Z|utm|ulogd|4||a
<30>device="SFW" date=2026-03-01 time=12:00:00 timezone="EET" log_id=7
    daemon.informational|10:00:00Z||||7|device="SFW" date=2026-03-01 time=12:00:00 timezone="EET" log_id=7
<30>id=firewall sn=1 time="2026-03-01 12:00:00 UTC" m=98
    daemon.informational|12:00:00Z||||98|id=firewall sn=1 time="2026-03-01 12:00:00 UTC" m=98
<30> 03/01/2026:12:00:00 GMT ns 0-PPE-0 : default
    daemon.informational|12:00:00Z|ns||||0-PPE-0 : default
<189>Mar  1 2026 12:00:00 sw %%01SHELL/5/LOGIN(s)[7]: a
    local7.notice|11:00:00Z|sw|SHELL||SHELL/5/LOGIN|%%01SHELL/5/LOGIN(s)[7]: a
# UniFi OS, ESXi 8, Docker and AIX
Mar  1 12:00:00 2026-03-01T12:00:00.5Z gw CEF:0|U|OS|5|1000|Login|1|
    informational|12:00:00.5Z|gw|OS||1000|CEF:0|U|OS|5|1000|Login|1|
<30>Mar  1 12:00:00 UDM UDM kernel: a
    daemon.informational|11:00:00Z|UDM|kernel|||a
<30>2026-03-01T12:00:00Z esx In(166) Hostd[20]: a
    daemon.informational|12:00:00Z|esx|Hostd|20||a
<30>Mar  1 12:00:00 web nginx:1.27/shop[7]: a
    daemon.informational|11:00:00Z|web|nginx:1.27/shop|7||a
<30>Mar  1 12:00:00 Message forwarded from aix: su: a
    daemon.informational|11:00:00Z|aix|su|||a
# Juniper
<189>Mar  1 12:00:00.5 2026 mx-1 mgd[7]: UI_COMMIT: User 'a'
    local7.notice|11:00:00.5Z|mx-1|mgd|7|UI_COMMIT|UI_COMMIT: User 'a'
<28>Mar  1 12:00:00  mx-1 rpd[7]: %DAEMON-4-RPD_BGP_DOWN: peer
    daemon.warning|11:00:00Z|mx-1|rpd|7|DAEMON-4-RPD_BGP_DOWN|%DAEMON-4-RPD_BGP_DOWN: peer
# MikroTik
system,error,critical login failure
    error|||system|||system,error,critical login failure
<30>Mar  1 12:00:00 MikroTik dhcp,info assigned
    daemon.informational|11:00:00Z|MikroTik|dhcp|||dhcp,info assigned
# CEF and LEEF
<134>Mar 01 2026 12:00:00 ids CEF:0|Acme|Net IDS|1.0|100|Scan|9|src=10.0.0.1
    local0.informational|11:00:00Z|ids|Net IDS||100|CEF:0|Acme|Net IDS|1.0|100|Scan|9|src=10.0.0.1
CEF:0|A\|B|IDS|1\\|100|Scan|9|src=10.0.0.1
    critical|||IDS||100|CEF:0|A\|B|IDS|1\\|100|Scan|9|src=10.0.0.1
<13>Mar  1 12:00:00 LEEF:1.0|Acme|IDS|1|Scan|src=10.0.0.1
    user.notice|11:00:00Z||IDS||Scan|LEEF:1.0|Acme|IDS|1|Scan|src=10.0.0.1
"#,
    );
}

#[test]
fn timestamps() {
    for (sent, now, expect) in [
        ("Dec 31 23:59:59", "2027-01-01T00:00:05Z", "2026-12-31T22:59:59Z"),
        ("Jan  1 00:30:00", "2026-12-31T23:30:00Z", "2026-12-31T23:30:00Z"),
        ("Feb 29 12:00:00", "2028-03-01T00:00:00Z", "2028-02-29T11:00:00Z"),
        ("Feb 29 12:00:00", NOW, ""),
        ("Mar  1 24:00:00", NOW, ""),
        ("2026-13-01T00:00:00Z", NOW, ""),
        ("9999-01-01T00:00:00Z", NOW, ""),
        ("Jul  1 12:00:00", NOW, "2026-07-01T10:00:00Z"),
        // Daylight saving time ends, and this hour occurs twice.
        ("Oct 25 02:30:00", "2026-10-25T00:30:01Z", "2026-10-25T00:30:00Z"),
        ("Oct 25 02:30:00", "2026-10-25T01:30:01Z", "2026-10-25T01:30:00Z"),
        ("2016-12-31T23:59:60Z", NOW, "2016-12-31T23:59:59Z"),
        ("Sun Mar  1 12:00:00 PST 2020", NOW, "2020-03-01T20:00:00Z"),
        ("MAR 1 2:00:00 2020 GMT+05:30", NOW, "2020-02-29T20:30:00Z"),
        ("Mar  1 2026 12:00:00+08:00", NOW, "2026-03-01T04:00:00Z"),
        ("2026-03-01 12:00:00 -0330", NOW, "2026-03-01T15:30:00Z"),
        ("Mar  1 12:00:00 AKST", NOW, "2026-03-01T21:00:00Z"),
        ("Mar  1 12:00:00 ACST", NOW, "2026-03-01T02:30:00Z"),
        ("Mar  1 12:00:00 GMT+8", NOW, "2026-03-01T04:00:00Z"),
        ("Mar  1 12:00:00 America/New_York", NOW, "2026-03-01T17:00:00Z"),
        ("2026/03/01 12:00:00 +0800 CST", NOW, "2026-03-01T04:00:00Z"),
        ("Mar  1 12:00:00 CST", NOW, "2026-03-01T11:00:00Z"),
    ] {
        let message = format!("<13>{sent} host app: text");
        assert_eq!(time_of(message.as_bytes(), now), expect, "{sent}");
        assert!(expect.is_empty() || parse(message.as_bytes()).hostname == Some("host"), "{sent}");
    }
}

#[test]
fn only_hosts_are_hosts() {
    for (after_time, expect) in [
        ("198.51.100.7:50001 [01/Mar/2026:12:00:00.161] web", None),
        ("198.51.100.7 - - [01/Mar/2026:12:00:00 +0000] GET", None),
        ("last message repeated 3 times", None),
        ("Connection failed: timeout", None),
        ("Reloading the rules", None),
        ("4711 bytes written", None),
        ("12:00:00.123 done", None),
        ("req-6f1d2c3e-8a4b-4c5d-9e6f-0a1b2c3d4e5f done", None),
        ("ann@example.com logged in", None),
        ("HTTP/1.1 error: closed", None),
        ("/var/log full: 99%", None),
        ("Forwarded from bsd: a", Some("bsd")),
        ("198.51.100.7 link up", Some("198.51.100.7")),
        ("0a1b2c3d4e5f link up", Some("0a1b2c3d4e5f")),
        ("staging link up", Some("staging")),
        ("WEST sshd[1]: a", Some("WEST")),
        ("post sshd[1]: a", Some("post")),
    ] {
        assert_eq!(parse(format!("<13>Mar  1 12:00:00 {after_time}").as_bytes()).hostname, expect, "{after_time}");
    }
}

#[test]
fn structured_data() {
    for (data, expect, text) in [
        (r#"[a x="1" y=""][b][c@1.2 x="2" x="3"] t"#, "a.x=1 a.y= c@1.2.x=2 c@1.2.x=3", "t"),
        (r#"[a x="\"q\" \] \\" y="C:\dir ] ä"]"#, r#"a.x="q" ] \ a.y=C:\dir ] ä"#, ""),
        (r#"[a  x="1" ]t"#, "a.x=1", "t"),
        (r#"[a x="1"] [b y="2"]"#, "a.x=1", r#"[b y="2"]"#),
        (r#"[a x="1"][b y="2\"#, "a.x=1", r#"[b y="2\"#),
        ("[a x=1] t", "", "[a x=1] t"),
        ("-5 degrees", "", "-5 degrees"),
    ] {
        let input = format!("<13>1 - - - - - {data}");
        let message = parse(input.as_bytes());
        let parameters = message.structured_data.parameters();
        let parameters: Vec<_> = parameters.map(|p| format!("{}.{}={}", p.id, p.name, p.value)).collect();
        assert_eq!((parameters.join(" ").as_str(), message.text), (expect, text.as_bytes()), "{data}");
    }
}

#[test]
fn byte_order_marks_and_other_encodings() {
    let cases: [(&[u8], &[u8]); 3] = [
        (b"<13>1 - h a - - - \xef\xbb\xbfgr\xc3\xbcn", b"gr\xc3\xbcn"),
        (b"\xef\xbb\xbf<13>Mar  1 12:00:00 h a: text", b"text"),
        (b"<13>Mar  1 12:00:00 h a: gr\xfcn", b"gr\xfcn"),
    ];
    for (input, text) in cases {
        let message = parse(input);
        assert_eq!((message.hostname, message.app_name, message.text), (Some("h"), Some("a"), text));
    }
}

/// Parts of headers, separated by `~`.
const PARTS: &str = "<13>~1 ~- ~ ~:~: ~52~*~Mar  1 ~12:00:00~2026-03-01T~9999-12-31 23:59:60~9999999999~.5~+99:99~-25:59~Z~ \
                     UTC~ 2026~web~[7]~[a ~b=\"~\"~]~\\~%A-5-B~ R/0/CPU0~CEF:~|~date=~time=~tz=~eventtime=~a,info~ä~\u{feff}";

proptest! {
    #![proptest_config(ProptestConfig { cases: 20_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_header_leaves_a_suffix_as_the_text(
        start in select(vec!["", "<13>", "<13>1 - - - - - ", "<13>Mar  1 12:00:00"]),
        parts in prop::collection::vec(select(PARTS.split('~').collect::<Vec<_>>()), 0..12),
    ) {
        let input = format!("{start}{}", parts.concat());
        let message = parse(input.as_bytes());
        prop_assert!(input.as_bytes().ends_with(message.text));
        prop_assert!(message.structured_data.parameters().all(|parameter| input.contains(parameter.name)));
        // No date may overflow.
        time_of(input.as_bytes(), NOW);
    }
}
