// The control commands behind `hanse topic …`, `hanse pub` and `hanse sub`.
#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/crypto/bytes.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/node/clients/program_subscriptions.hpp"
#include "hanse/node/commands/await_disk.hpp"
#include "hanse/node/commands/await_domain.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/origin_teller.hpp"
#include "hanse/node/commands/paged_list.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/protocols/topics/named_topic.hpp"
#include "hanse/protocols/topics/topic_cursor.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

/// Programs look names up in these entries, so only the holder of a name shows it as "name".
topic_entry topic_entry_of(const topic_report& r, const std::set<identity>& holders) {
  const auto& advert = r.info.advert.value;
  const auto& counts = r.info.multicast;
  topic_entry e{.topic = advert.topic,
                .domain = advert.domain,
                .name = advert.name,
                .dissemination = r.dissemination,
                .version = advert.version,
                .tags = advert.tags,
                .publishers = advert.publishers,
                .nodes = r.info.nodes,
                .neighbours = r.info.neighbours,
                .eager = r.info.eager,
                .forked = r.forked,
                .awaited = r.awaited_keepers,
                .listed = r.info.standing.is_listed,
                .in_domain = r.in_domain,
                .here = r.info.here,
                .joined = r.info.joined,
                .kept = r.kept,
                .published = counts.published,
                .delivered = counts.delivered,
                .duplicates = counts.duplicates,
                .repaired = counts.repaired,
                .unauthorised = counts.unauthorised,
                .invalid = counts.invalid,
                .pending = counts.pending,
                .lost = r.lost,
                .unconfirmed = r.unconfirmed_events};
  if (r.why.code != errc::none) e.why = to_string(r.why);
  if (r.info.standing.creator) e.creator = r.info.standing.creator;
  if (!advert.name.empty() && !holders.contains(advert.topic)) e.wanted_name = std::exchange(e.name, {});
  if (r.archive) e.archive = topic_log_size{r.archive->events, r.archive->bytes, r.archive->lost};
  for (const auto& k : r.keepers)
    e.keepers.push_back({k.by, {k.retention.age_ms}, {k.retention.size_bytes}, k.has_disk, is_automatic(k.retention)});
  return e;
}

/// Makes the items of one reply to `topic_events`. It prints each identity once, because that is slow.
class fetched_items {
public:
  fetched_items(const topic_events_request& request, const node& host) : request_(request), origins_(host) {}

  /// `e` must live until the last call.
  void add(const topic_delivery& e) {
    if (!e.notice) return add_event(e);
    last_event_ = nullptr;
    if (e.notice->start) items_.push_back({.topic = text_of(e.topic), .start = to_string(*e.notice->start)});
    if (const auto& gap = e.notice->gap)
      items_.push_back({.topic = text_of(e.topic),
                        .kept = e.is_kept,
                        .missed = e.notice->is_missed,
                        .gap = gap_entry{text_of(gap->lost.chain.publisher), std::string{to_string(gap->reason)},
                                         gap->lost.chain.epoch, gap->lost.first, gap->lost.last}});
  }

  std::vector<subscription_item> take() { return std::move(items_); }

private:
  static bool continues(const topic_delivery& last, const topic_delivery& e) {
    return e.seq == last.seq + 1 && e.published_ms == last.published_ms && e.epoch == last.epoch &&
           e.is_causal == last.is_causal && e.publisher == last.publisher && e.topic == last.topic;
  }

  void add_event(const topic_delivery& e) {
    const auto arguments = arguments_of(e.body.view());
    if (const auto* last = std::exchange(last_event_, &e); request_.runs && last && continues(*last, e)) {
      auto& following = items_.back().following;
      if (!following) following.emplace();
      return following->push_back(to_bytes(arguments));
    }
    auto& item = items_.emplace_back(subscription_item{.topic = text_of(e.topic),
                                                       .publisher = text_of(e.publisher),
                                                       .epoch = e.epoch,
                                                       .seq = e.seq,
                                                       .published_ms = e.published_ms,
                                                       .causal = e.is_causal});
    if (request_.origins) item.origin = origins_.news_of(e.publisher, {});
    if (request_.msgpack)
      item.msgpack = to_bytes(arguments);
    else if (auto plain = body_as(arguments, false))
      item.body.emplace(*std::move(plain->body));
    else
      item.body.emplace("0x" + to_hex(e.body.view()));
  }

  const std::string& text_of(const identity& id) {
    auto& text = texts_[id];
    if (text.empty()) text = to_string(id);
    return text;
  }

  const topic_events_request& request_;
  origin_teller origins_;
  std::vector<subscription_item> items_;
  const topic_delivery* last_event_ = nullptr; ///< null after a notice
  std::map<identity, std::string> texts_;
};

expected<topic_entry> describe_topic(const node_parts& n, const identity& topic) {
  HANSE_TRY(const auto report, n.topics->report(topic));
  HANSE_TRY(const auto all, n.topics->reports());
  return topic_entry_of(report, holders_of_names(all));
}

expected<topic_entry> add_topic(const node_parts& n, const signed_topic_advert& advert) {
  HANSE_CHECK(n.topics->add(advert));
  HANSE_CHECK(await_disk(n));
  return describe_topic(n, advert.value.topic);
}

expected<topic_entry> topic_create(const node_parts& n, const topic_create_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  const auto known = n.domains->report(domain);
  HANSE_TRY(const auto advert, named_topic(known ? known->origin() : domain, r.name));
  if (!r.renews) return add_topic(n, advert);
  HANSE_CHECK(operate::renew_topic(n, advert.wire));
  return topic_entry{.topic = advert.value.topic, .is_brief = true};
}

expected<topic_entry> topic_add(const node_parts& n, const topic_add_request& r) {
  HANSE_TRY(const auto advert, decode_topic_advert(r.advert));
  return add_topic(n, advert);
}

expected<topic_list_request::reply> topic_list(const node_parts& n, const topic_list_request& r) {
  HANSE_TRY(const auto all, n.topics->reports());
  const auto key_of = [](const topic_report& t) { return to_hex(t.info.advert.value.topic.wire()); };
  const auto holders = holders_of_names(all);
  topic_list_request::reply reply;
  reply.continue_after =
      fill_page(reply.topics, all, r.after, key_of, [&holders](const auto& t) { return topic_entry_of(t, holders); });
  return reply;
}

expected<topic_entry> topic_show(const node_parts& n, const topic_show_request& r) {
  HANSE_TRY(const auto topic, resolve_topic(n, r.topic));
  return describe_topic(n, topic);
}

expected<topic_done> topic_remove(const node_parts& n, const topic_remove_request& r) {
  HANSE_TRY(const auto topic, resolve_topic(n, r.topic));
  if (const auto known = n.topics->report(topic)) await_domain(n, known->info.advert.value.domain);
  if (r.removal) {
    HANSE_TRY(const auto removal, decode_topic_ruling(*r.removal));
    if (removal.value.topic != topic) return error{errc::bad_value, "removal: it is that of another topic"};
    HANSE_CHECK(n.topics->erase(removal));
    return topic_done{topic, "remove"};
  }
  HANSE_CHECK(n.topics->remove(topic, r.force));
  return topic_done{topic, "remove"};
}

/// Keeps a topic with the request's limits. A missing limit stays as it is, so that changing the other one erases no
/// events.
expected<unit> keep_with_limits(const node_parts& n, const identity& topic, const topic_keep_request& r) {
  topic_retention retention;
  if (const auto report = n.topics->report(topic))
    for (const auto& keeping : report->keepers)
      if (keeping.by == n.node->id() && !is_automatic(keeping.retention)) retention = keeping.retention;
  if (r.age_ms) retention.age_ms = r.age_ms->value;
  if (r.size_bytes) retention.size_bytes = r.size_bytes->value;
  return n.topics->keep(topic, retention);
}

bool keeps_automatic_log(const node_parts& n, const identity& topic) {
  const auto report = n.topics->report(topic);
  return report && std::ranges::any_of(report->keepers, [&n](const topic_keeping& replica) {
           return replica.by == n.node->id() && is_automatic(replica.retention);
         });
}

expected<topic_done> topic_keep(const node_parts& n, const topic_keep_request& r) {
  const bool has_limits = r.age_ms || r.size_bytes;
  if (has_limits && !r.wanted)
    return error{errc::bad_value, R"(wanted: expected true, because "age_ms" or "bytes" is given)"};
  HANSE_TRY(const auto topic, resolve_topic(n, r.topic));
  const bool had_automatic_log = !r.wanted && keeps_automatic_log(n, topic);
  HANSE_CHECK(has_limits ? keep_with_limits(n, topic, r) : n.topics->keep(topic, r.wanted, r.force));
  if (had_automatic_log && keeps_automatic_log(n, topic))
    return error{errc::bad_value, "this node keeps the log for its durable subscribers, so the log stays; it ends by "
                                  "itself after the last of them has unsubscribed or has been deleted"};
  HANSE_CHECK(await_disk(n));
  return topic_done{topic, "keep"};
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

/// Publishes events in their order. A refusal after the first event has a code of its own, so that no client repeats
/// the whole batch. A progress line then says how many events are published.
expected<topic_published> publish_batch(const node_parts& n, const std::string& name, const std::string& from,
                                        std::vector<bytes> batch, control_request& context) {
  if (batch.size() > events_at_once_max)
    return error{errc::bad_value, "batch: expected at most " + std::to_string(events_at_once_max) + " events"};
  HANSE_TRY(const auto topic, resolve_topic(n, name));
  HANSE_TRY(const auto source, read_event_source(n, from));
  std::vector<shared_bytes> bodies;
  for (auto& body : batch) {
    if (const auto fits = check_body(body, event_content_max); !fits)
      return error{fits.code(), "batch[" + std::to_string(bodies.size()) + "]: " + to_string(fits.error())};
    bodies.emplace_back(std::move(body));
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
  if (done) return topic_published{{topic, "publish"}, published};
  context.progress(message_of(batch_progress{published}));
  return error{errc::truncated, "only the first " + std::to_string(published) + " of " + std::to_string(bodies.size()) +
                                    " events are published, because the next one was refused (" +
                                    to_string(done.error()) + "); send the rest again"};
}

expected<topic_published> topic_publish_batch(const node_parts& n, topic_publish_batch_request r,
                                              control_request& context) {
  return publish_batch(n, r.topic, {}, std::move(r.batch), context);
}

expected<topic_published> topic_publish(const node_parts& n, topic_publish_request r, control_request& context) {
  if (int{r.body.has_value()} + int{r.msgpack.has_value()} + int{r.batch.has_value()} != 1)
    return error{errc::bad_value, R"(expected exactly one of the keys "body", "msgpack" and "batch")"};
  if (r.batch && r.unreliable) return error{errc::bad_value, "unreliable: the events of a batch are always reliable"};
  if (r.batch) return publish_batch(n, r.topic, r.from, *std::move(r.batch), context);
  HANSE_TRY(const auto topic, resolve_topic(n, r.topic));
  if (r.body) {
    HANSE_TRY(r.msgpack, body_of({.body = std::move(r.body)}, event_content_max));
  } else {
    HANSE_CHECK(check_body(*r.msgpack, event_content_max));
  }
  HANSE_TRY(const auto source, read_event_source(n, r.from));
  const shared_bytes event{*std::move(r.msgpack)};
  const auto mode = r.unreliable ? event_mode::unreliable : event_mode::causal;
  HANSE_CHECK(publish_as_member(n, topic, [&] { return n.topics->publish(topic, event, source, mode); }));
  return topic_published{{topic, "publish"}};
}

expected<topic_cursor> cursor_in_topic(const std::string& text, const identity& topic) {
  auto cursor = parse_topic_cursor(text);
  if (!cursor) return error{errc::bad_value, "the cursor is damaged: " + to_string(cursor.error())};
  if (cursor->topic != topic)
    return error{errc::bad_value, "the cursor belongs to another topic, " + to_string(cursor->topic)};
  return cursor;
}

expected<topic_subscribe_request::reply> topic_subscribe(const node_parts& n, program_subscriptions& of_programs,
                                                         const topic_subscribe_request& r, control_request& context) {
  const bool is_by_tag = !r.tag.empty();
  if (is_by_tag ? r.domain.empty() || !r.topic.empty() || !r.cursor.empty() : r.topic.empty() || !r.domain.empty())
    return error{errc::bad_value, R"(expected either "topic" and perhaps "cursor", or "domain" and "tag")"};
  const auto now_ms = n.node->services().now_ms();
  subscribe_request request;
  request.tag = r.tag;
  request.history = r.history;
  request.began_ms = r.began_ms;
  request.takes_notices = r.notices;
  request.keeper_timeout_ms = r.keeper_timeout_ms;
  request.wait_for_replicas = r.wait_for_replicas;
  request.holder = context.connection;
  topic_subscribe_request::reply reply{.began_ms = r.began_ms == 0 ? now_ms : r.began_ms};
  if (is_by_tag) {
    HANSE_TRY(request.domain, resolve_domain(n, r.domain));
    reply.domain = request.domain;
    reply.tag = r.tag;
  } else {
    HANSE_TRY(request.topic, resolve_topic(n, r.topic));
    if (!r.cursor.empty()) {
      HANSE_TRY(request.cursor, cursor_in_topic(r.cursor, request.topic));
    }
    reply.topic = request.topic;
  }
  HANSE_TRY(reply.subscription, context.is_program ? of_programs.open(*n.topics, std::move(request), now_ms)
                                                   : n.topics->open(std::move(request)));
  return reply;
}

/// A topic whose advert has not come yet is not joined either.
expected<topic_joined_request::reply> wait_until_joined(const node_parts& n, const topic_joined_request& r) {
  HANSE_TRY(const auto topic, resolve_topic(n, r.topic));
  const auto joined = n.topics->await(topic, [](const topic_report& now) { return now.info.joined; }, r.wait_ms);
  if (!joined && joined.code() != errc::timed_out && joined.code() != errc::not_found) return joined.error();
  return topic_joined_request::reply{joined.has_value()};
}

expected<topic_events_request::reply> topic_events(const node_parts& n, program_subscriptions& of_programs,
                                                   const topic_events_request& r, control_request& context) {
  if (r.runs && !r.msgpack) return error{errc::bad_value, R"(msgpack: expected true, because "runs" is true)"};
  HANSE_TRY(const auto subscription, context.is_program ? of_programs.find(r.subscription, n.node->services().now_ms())
                                                        : expected<topic_subscription>{r.subscription});
  HANSE_CHECK(context.memory->in_transit.await_capacity()); // meanwhile the events stay in the topic's bounded queues
  auto found = n.topics->fetch(subscription, r.count, r.wait_ms);
  if (context.is_program && found.code() == errc::not_found) // the node has ended it
    of_programs.close(*n.topics, r.subscription);
  HANSE_TRY(const auto fetched, std::move(found));
  // Subscribers share the bodies of events. So a reply waits here, before it makes its copies, and is not refused
  // later.
  if (!fetched.events.empty()) HANSE_CHECK(context.memory->in_transit.await_capacity());
  fetched_items items{r, *n.node};
  for (const auto& e : fetched.events) items.add(e);
  return topic_events_request::reply{items.take(), fetched.missed};
}

expected<topic_unsubscribe_request::reply> topic_unsubscribe(const node_parts& n, program_subscriptions& of_programs,
                                                             const topic_unsubscribe_request& r,
                                                             control_request& context) {
  if (context.is_program)
    of_programs.close(*n.topics, r.subscription);
  else
    n.topics->unsubscribe(r.subscription);
  return topic_unsubscribe_request::reply{};
}

} // namespace

command_table topic_commands(const node_parts& n, program_subscriptions& subscriptions) {
  return {serve<topic_create_request>(topic_create, n),
          serve<topic_add_request>(topic_add, n),
          serve<topic_list_request>(topic_list, n),
          serve<topic_show_request>(topic_show, n),
          serve<topic_remove_request>(topic_remove, n),
          serve<topic_keep_request>(topic_keep, n),
          serve<topic_publish_request>(topic_publish, n),
          serve<topic_publish_batch_request>(topic_publish_batch, n),
          serve<topic_subscribe_request>(topic_subscribe, n, subscriptions),
          serve<topic_joined_request>(wait_until_joined, n),
          serve<topic_events_request>(topic_events, n, subscriptions),
          serve<topic_unsubscribe_request>(topic_unsubscribe, n, subscriptions)};
}

} // namespace hanse::app
