// The control commands behind `hanse topic …`, `hanse pub` and `hanse sub`.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/crypto/bytes.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/node/clients/program_subscriptions.hpp"
#include "hanse/node/commands/await_disk.hpp"
#include "hanse/node/commands/await_domain.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/paged_list.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/protocols/topics/named_topic.hpp"
#include "hanse/protocols/topics/topic_cursor.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::uint32_t topic_batch_max = 4096; ///< events in one request or answer

json json_of_retention_limit(std::uint64_t limit) {
  return limit == topic_retention::unlimited ? json("unlimited") : json(limit);
}

/// Programs look names up in these reports, so only the holder of a name shows it as "name".
json json_of(const topic_report& r, const std::set<identity>& holders) {
  auto j = HANSE_MEMBERS(r.info.advert.value, topic, name, version, domain, tags, publishers);
  j.update(HANSE_MEMBERS(r.info, nodes, neighbours, eager, here, joined));
  j.update(HANSE_MEMBERS(r.info.multicast, published, delivered, duplicates, repaired, unauthorised, invalid, pending));
  j.update(HANSE_MEMBERS(r, in_domain, dissemination, kept, lost, forked));
  hanse::to_json(j["why"], r.why); // Clang may have decided in an earlier file of the unit that an error is no JSON
  j["creator"] = r.info.standing.creator ? json(r.info.standing.creator) : json(nullptr);
  j["listed"] = r.info.standing.is_listed;
  if (const auto& advert = r.info.advert.value; !advert.name.empty() && !holders.contains(advert.topic))
    j.update({{"name", ""}, {"wanted_name", advert.name}});
  j["archive"] = r.archive ? HANSE_MEMBERS(*r.archive, events, bytes, lost) : json(nullptr);
  auto& keepers = j["keepers"] = json::array();
  for (const auto& keeping : r.keepers)
    keepers.push_back({{"node", to_string(keeping.by)},
                       {"age_ms", json_of_retention_limit(keeping.retention.age_ms)},
                       {"bytes", json_of_retention_limit(keeping.retention.size_bytes)},
                       {"has_disk", keeping.has_disk},
                       {"automatic", is_automatic(keeping.retention)}});
  j["unconfirmed"] = r.unconfirmed_events;
  j["awaited"] = r.awaited_keepers;
  return j;
}

/// Makes the items of one answer to `topic_events`. It prints each identity once, because that is slow.
class fetched_items {
public:
  explicit fetched_items(bool as_msgpack) : as_msgpack_(as_msgpack) {}

  void add(const topic_delivery& e) {
    if (!e.notice) return add_event(e);
    if (e.notice->start) items_.push_back({{"start", to_string(*e.notice->start)}, {"topic", text_of(e.topic)}});
    if (const auto& gap = e.notice->gap)
      items_.push_back({{"gap",
                         {{"publisher", text_of(gap->lost.chain.publisher)},
                          {"epoch", gap->lost.chain.epoch},
                          {"first", gap->lost.first},
                          {"last", gap->lost.last},
                          {"reason", std::string{to_string(gap->reason)}}}},
                        {"topic", text_of(e.topic)},
                        {"kept", e.is_kept},
                        {"missed", e.notice->is_missed}});
  }

  json take() { return std::move(items_); }

private:
  void add_event(const topic_delivery& e) {
    auto& j = items_.emplace_back(HANSE_MEMBERS(e, epoch, seq, published_ms));
    j["topic"] = text_of(e.topic);
    j["publisher"] = text_of(e.publisher);
    j["causal"] = e.is_causal;
    if (!add_body(j, "body", arguments_of(e.body.view()), as_msgpack_)) j["body"] = "0x" + to_hex(e.body.view());
  }

  const std::string& text_of(const identity& id) {
    auto& text = texts_[id];
    if (text.empty()) text = to_string(id);
    return text;
  }

  bool as_msgpack_;
  json items_ = json::array();
  std::map<identity, std::string> texts_;
};

/// Reads the topic that a command is about, and checks all arguments.
expected<identity> read_topic(const node_parts& n, control_request& r) {
  const auto name = r.in.required_text("topic");
  HANSE_CHECK(r.check());
  return resolve_topic(n, name);
}

control_result describe_topic(const node_parts& n, const identity& topic) {
  HANSE_TRY(const auto report, n.topics->report(topic));
  HANSE_TRY(const auto all, n.topics->reports());
  return json_of(report, holders_of_names(all));
}

control_result add_topic(const node_parts& n, const signed_topic_advert& advert) {
  HANSE_CHECK(n.topics->add(advert));
  HANSE_CHECK(await_disk(n));
  return describe_topic(n, advert.value.topic);
}

control_result topic_create(const node_parts& n, control_request& r) {
  const auto name = r.in.required_text("name");
  const auto renews = r.in.flag("renews");
  HANSE_TRY(const auto domain, read_domain(n, r));
  const auto known = n.domains->report(domain);
  HANSE_TRY(const auto advert, named_topic(known ? known->origin() : domain, name));
  if (!renews) return add_topic(n, advert);
  HANSE_CHECK(internal::ask<unit>(*n.node->core(), n.topics->handle(), claim_atom_v, std::vector<bytes>{advert.wire}));
  return json{{"topic", advert.value.topic}};
}

control_result topic_add(const node_parts& n, control_request& r) {
  const auto text = r.in.required_text("advert");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto wire, from_hex(text));
  HANSE_TRY(const auto advert, decode_topic_advert(wire));
  return add_topic(n, advert);
}

control_result topic_list(const node_parts& n, control_request& r) {
  const auto after = r.in.text("after");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto all, n.topics->reports());
  const auto key_of = [](const topic_report& t) { return to_hex(t.info.advert.value.topic.wire()); };
  const auto holders = holders_of_names(all);
  return paged_list("topics", all, after, key_of, [&holders](const auto& t) { return json_of(t, holders); });
}

control_result topic_show(const node_parts& n, control_request& r) {
  HANSE_TRY(const auto topic, read_topic(n, r));
  return describe_topic(n, topic);
}

control_result topic_remove(const node_parts& n, control_request& r) {
  const auto force = r.in.flag("force");
  HANSE_TRY(const auto topic, read_topic(n, r));
  if (const auto known = n.topics->report(topic)) await_domain(n, known->info.advert.value.domain);
  HANSE_CHECK(n.topics->remove(topic, force));
  return json{{"topic", topic}, {"done", "remove"}};
}

/// Reads a number, or the word "unlimited". Returns 0 if the key is missing.
std::uint64_t read_retention_limit(object_reader& in, const std::string& key) {
  if (const auto* given = in.find(key); given && *given == "unlimited") return topic_retention::unlimited;
  return in.number(key, 1, topic_retention::unlimited, 0);
}

/// Keeps a topic with these limits. A limit of 0 stays as it is, so that changing the other one erases no events.
expected<unit> keep_with_limits(const node_parts& n, const identity& topic, time_ms age_ms, std::uint64_t size_bytes) {
  topic_retention retention;
  if (const auto report = n.topics->report(topic))
    for (const auto& keeping : report->keepers)
      if (keeping.by == n.node->id() && !is_automatic(keeping.retention)) retention = keeping.retention;
  if (age_ms != 0) retention.age_ms = age_ms;
  if (size_bytes != 0) retention.size_bytes = size_bytes;
  return n.topics->keep(topic, retention);
}

bool keeps_automatic_log(const node_parts& n, const identity& topic) {
  const auto report = n.topics->report(topic);
  return report && std::ranges::any_of(report->keepers, [&n](const topic_keeping& replica) {
           return replica.by == n.node->id() && is_automatic(replica.retention);
         });
}

control_result topic_keep(const node_parts& n, control_request& r) {
  const auto wanted = r.in.flag("wanted"), force = r.in.flag("force");
  const auto age_ms = read_retention_limit(r.in, "age_ms"), size_bytes = read_retention_limit(r.in, "bytes");
  const bool has_limits = age_ms != 0 || size_bytes != 0;
  if (has_limits && !wanted) r.in.problem("wanted", R"(expected true, because "age_ms" or "bytes" is given)");
  HANSE_TRY(const auto topic, read_topic(n, r));
  const bool had_automatic_log = !wanted && keeps_automatic_log(n, topic);
  HANSE_CHECK(has_limits ? keep_with_limits(n, topic, age_ms, size_bytes) : n.topics->keep(topic, wanted, force));
  if (had_automatic_log && keeps_automatic_log(n, topic))
    return error{errc::bad_value, "this node keeps the log for its durable subscribers, so the log stays; it ends by "
                                  "itself after the last of them has unsubscribed or has been deleted"};
  HANSE_CHECK(await_disk(n));
  return json{{"topic", topic}, {"done", "keep"}};
}

/// Calls `publish` a second time if the node has joined the topic's domain just now, and its topics did not know yet.
template <class Publish>
expected<unit> publish_as_member(const node_parts& n, const identity& topic, const Publish& publish) {
  auto published = publish();
  if (published.code() != errc::permission_denied) return published;
  const auto known = n.topics->report(topic);
  return known && await_domain(n, known->info.advert.value.domain) ? publish() : published;
}

/// Reads the identity that publishes. It is empty for the node.
expected<identity> read_event_source(const node_parts& n, const std::string& from) {
  if (from.empty()) return identity{};
  HANSE_TRY(const auto engine, local_engine(*n.node, from));
  return engine.id;
}

expected<shared_bytes> body_of_batch_item(const std::string& hex) {
  HANSE_TRY(auto body, from_hex(hex));
  HANSE_CHECK(check_body(body, event_content_max));
  return shared_bytes{std::move(body)};
}

/// Publishes events in their order. A refusal after the first event has a code of its own, so that no client repeats
/// the whole batch. A progress line then says how many events are published.
control_result topic_publish_batch(const node_parts& n, control_request& r) {
  const auto batch = r.in.texts("batch");
  const auto from = r.in.text("from");
  if (batch.size() > topic_batch_max)
    r.in.problem("batch", "expected at most " + std::to_string(topic_batch_max) + " events");
  HANSE_TRY(const auto topic, read_topic(n, r));
  HANSE_TRY(const auto source, read_event_source(n, from));
  std::vector<shared_bytes> bodies;
  for (const auto& hex : batch) {
    auto body = body_of_batch_item(hex);
    if (!body) return error{body.code(), "batch[" + std::to_string(bodies.size()) + "]: " + to_string(body.error())};
    bodies.push_back(*std::move(body));
  }
  std::size_t published = 0;
  const auto done = publish_as_member(n, topic, [&]() -> expected<unit> {
    std::vector<shared_bytes> rest(bodies.begin() + static_cast<std::ptrdiff_t>(published), bodies.end());
    if (rest.empty()) return ok();
    std::size_t more = 0;
    auto outcome = n.topics->publish_all(topic, std::move(rest), source, more);
    published += more;
    return outcome;
  });
  if (!done && (published == 0 || published == bodies.size() || done.code() == errc::in_doubt)) return done.error();
  if (done) return json{{"topic", topic}, {"done", "publish"}, {"published", published}};
  r.progress({{"published", published}});
  return error{errc::truncated, "only the first " + std::to_string(published) + " of " + std::to_string(bodies.size()) +
                                    " events are published, because the next one was refused (" +
                                    to_string(done.error()) + "); send the rest again"};
}

control_result topic_publish(const node_parts& n, control_request& r) {
  if (r.in.has("batch")) return topic_publish_batch(n, r);
  const auto& given = read_body_keys(r.in);
  const auto from = r.in.text("from");
  const auto mode = r.in.flag("unreliable") ? event_mode::unreliable : event_mode::causal;
  HANSE_TRY(const auto topic, read_topic(n, r));
  HANSE_TRY(auto body, body_in(given, event_content_max));
  HANSE_TRY(const auto source, read_event_source(n, from));
  const shared_bytes event{std::move(body)};
  HANSE_CHECK(publish_as_member(n, topic, [&] { return n.topics->publish(topic, event, source, mode); }));
  json answer;
  answer["topic"] = topic;
  answer["done"] = "publish";
  return answer;
}

expected<topic_cursor> cursor_in_topic(const std::string& text, const identity& topic) {
  auto cursor = parse_topic_cursor(text);
  if (!cursor) return error{errc::bad_value, "the cursor is damaged: " + to_string(cursor.error())};
  if (cursor->topic != topic)
    return error{errc::bad_value, "the cursor belongs to another topic, " + to_string(cursor->topic)};
  return cursor;
}

/// Subscribes to one topic, or to all topics of a domain that have a tag.
control_result topic_subscribe(const node_parts& n, program_subscriptions& of_programs, control_request& r) {
  const auto now_ms = n.node->services().now_ms();
  subscribe_request request;
  request.tag = r.in.text("tag");
  request.history = r.in.count("history", 0, topic_history_max, 0);
  request.began_ms = r.in.number("began_ms", 0, wire_number_max, 0);
  request.takes_notices = r.in.flag("notices");
  request.keeper_timeout_ms = r.in.number("keeper_timeout_ms", 0, wire_number_max, 0);
  request.wait_for_replicas = r.in.flag("wait_for_replicas", true);
  request.holder = r.connection;
  json answer{{"began_ms", request.began_ms == 0 ? now_ms : request.began_ms}};
  if (request.tag.empty()) {
    const auto cursor = r.in.text("cursor");
    HANSE_TRY(request.topic, read_topic(n, r));
    if (!cursor.empty()) {
      HANSE_TRY(request.cursor, cursor_in_topic(cursor, request.topic));
    }
    answer["topic"] = request.topic;
  } else {
    const auto name = r.in.required_text("domain");
    HANSE_CHECK(r.check());
    HANSE_TRY(request.domain, resolve_domain(n, name));
    answer.update({{"domain", request.domain}, {"tag", request.tag}});
  }
  HANSE_TRY(const auto subscription, r.is_program ? of_programs.open(*n.topics, std::move(request), now_ms)
                                                  : n.topics->open(std::move(request)));
  answer["subscription"] = subscription;
  return answer;
}

control_result topic_events(const node_parts& n, program_subscriptions& of_programs, control_request& r) {
  const auto number = r.in.number("subscription", 1, subscription_number_max, 1);
  const auto count = r.in.count("count", 1, topic_batch_max, 256), wait_ms = r.in.count("wait_ms", 0, 5000, 0);
  const auto as_msgpack = r.in.flag("msgpack");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto subscription, r.is_program ? of_programs.find(number, n.node->services().now_ms())
                                                  : expected<topic_subscription>{number});
  auto found = n.topics->fetch(subscription, count, wait_ms);
  if (r.is_program && found.code() == errc::not_found) of_programs.close(*n.topics, number); // the node has ended it
  HANSE_TRY(const auto fetched, std::move(found));
  fetched_items items{as_msgpack};
  for (const auto& e : fetched.events) items.add(e);
  json answer;
  answer["missed"] = fetched.missed;
  answer["events"] = items.take();
  return answer;
}

control_result topic_unsubscribe(const node_parts& n, program_subscriptions& of_programs, control_request& r) {
  const auto subscription = r.in.number("subscription", 1, subscription_number_max, 1);
  HANSE_CHECK(r.check());
  if (r.is_program)
    of_programs.close(*n.topics, subscription);
  else
    n.topics->unsubscribe(subscription);
  return json{{"done", "unsubscribe"}};
}

} // namespace

command_table topic_commands(const node_parts& n, program_subscriptions& subscriptions) {
  return {{"topic_create", command_of(topic_create, n)},
          {"topic_add", command_of(topic_add, n)},
          {"topic_list", command_of(topic_list, n)},
          {"topic_show", command_of(topic_show, n)},
          {"topic_remove", command_of(topic_remove, n)},
          {"topic_keep", command_of(topic_keep, n)},
          {"topic_publish", command_of(topic_publish, n)},
          {"topic_subscribe", command_of(topic_subscribe, n, subscriptions)},
          {"topic_events", command_of(topic_events, n, subscriptions)},
          {"topic_unsubscribe", command_of(topic_unsubscribe, n, subscriptions)}};
}

} // namespace hanse::app
