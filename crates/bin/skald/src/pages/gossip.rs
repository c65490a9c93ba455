//! The content of the ring pages and of `/memberlist`.

use skald_gossip::{MemberlistStatus, RingMemberStatus, RingStatus};
use skald_ring::Health;
use skald_ring_store::StoreStatus;
use skald_server::Markup;

/// The members of a ring, each with a button to forget it.
pub(super) fn ring(status: &RingStatus) -> Markup {
    let headers =
        ["Instance", "State", "Address", "Zone", "Registered", "Last heartbeat", "Read-only", "Ownership", "Action"];
    let members = Markup::table(&headers, status.shards.iter().map(member_row));
    Markup::from_iter([current_time(&status.now), members.in_form()])
}

fn member_row(member: &RingMemberStatus) -> Markup {
    let lost = if member.lost_rows { " (lost its log)" } else { "" };
    let sick = if member.health == Health::Sick.name() { " (sick)" } else { "" };
    let state = format!("{}{lost}{sick}", member.state);
    let ownership = format!("{:.2} %", member.ownership);
    let texts = [
        &member.id,
        &state,
        &member.address,
        &member.zone,
        &member.registered_timestamp,
        &member.timestamp,
        &member.read_only_updated_timestamp,
        &ownership,
    ];
    let question = format!("Forget {}? Do so only if it will not return.", member.id);
    let forget = Markup::button("forget", &member.id, "Yes, forget it").behind_question("Forget", &question);
    let cells = texts.into_iter().map(Markup::text).chain([forget]);
    Markup::row(Some(&member.state), cells)
}

/// The ring's stores, the gossiping processes, and the log watermarks and generations that have been announced.
pub(super) fn memberlist(status: &MemberlistStatus, stores: &[StoreStatus]) -> Markup {
    let members =
        status.members.iter().map(|node| Markup::row(None, [&node.name, &node.addr, &node.state].map(Markup::text)));
    Markup::from_iter([
        current_time(&status.now),
        if stores.is_empty() { Markup::text("") } else { store_table(stores) },
        Markup::table(&["Name", "Address", "State"], members),
        Markup::table(&["Log", "Newest object"], status.watermarks.iter().map(number_row)),
        Markup::table(&["Shard", "Generation"], status.generations.iter().map(number_row)),
    ])
}

/// The same as JSON. The field `stores` exists only if there are any.
pub(super) fn memberlist_json(status: &MemberlistStatus, stores: &[StoreStatus]) -> String {
    if stores.is_empty() {
        return status.json();
    }
    let mut json = serde_json::json!(status);
    json["stores"] = serde_json::json!(stores);
    json.to_string()
}

fn store_table(stores: &[StoreStatus]) -> Markup {
    let row = |store: &StoreStatus| {
        let state = store.problem.as_ref().map_or_else(|| "Running".to_owned(), |problem| format!("Failed: {problem}"));
        let (keys, silence) = (store.keys.to_string(), format!("{:.1} s ago", store.silent_seconds));
        let bridge = if store.is_bridge { "this process" } else { "" };
        Markup::row(None, [store.store, &store.endpoint, &state, &keys, &silence, bridge].map(Markup::text))
    };
    Markup::table(&["Store", "Address", "State", "Keys", "Last change", "Bridge"], stores.iter().map(row))
}

fn number_row((name, number): &(String, u64)) -> Markup {
    Markup::row(None, [Markup::text(name), Markup::text(number)])
}

fn current_time(now: &str) -> Markup {
    Markup::paragraph(&format!("Current time: {now}"))
}

#[cfg(test)]
mod tests {
    use skald_gossip::Gossip;
    use skald_ring::{Instance, RingConfig};
    use skald_runtime::Clock;

    use super::*;

    #[test]
    fn member_has_a_question_and_a_button_with_its_escaped_id() {
        let gossip = Gossip::in_process(Clock::fixed(1_000_000_000));
        gossip.update("ingester", Instance::new("ingester", "a<b>\"", "127.0.0.1:9095")).unwrap();
        let html = ring(&RingStatus::new(&gossip, "ingester", &RingConfig::default())).to_string();
        let (_, hidden) = html.split_once("<details><summary>Forget</summary>").unwrap();
        assert!(hidden.contains(r#"<button name="forget" value="a&lt;b&gt;&quot;">"#), "{html}");
        assert!(html.contains("<td>127.0.0.1:9095</td>") && !html.contains("a<b>"), "{html}");
    }
}
