#include "hanse/actors/topics.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/change_signal.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"
#include "hanse/actors/migrations/topic_rows.hpp"
#include "hanse/actors/parts/internal/part_owner.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"

#include <algorithm>

namespace hanse {

using internal::ask;

namespace {

std::uint64_t number_of(byte_view data) {
  std::uint64_t n = 0;
  for (const auto b : data.first(std::min<std::size_t>(data.size(), 8))) n = n << 8 | std::to_integer<unsigned>(b);
  return n;
}

bytes bytes_of(std::uint64_t n) {
  bytes data;
  for (int shift = 56; shift >= 0; shift -= 8) data.push_back(static_cast<std::byte>(n >> shift));
  return data;
}

/// Returns the lowest epoch that may follow the stored life. It depends on the time, because an earlier start may have
/// read the same record before a backup was restored. It rises at half the pace of the clock, which thus catches up.
std::uint64_t epoch_after(byte_view stored, std::uint64_t now_us) {
  const auto unused = number_of(stored) + topic_epochs_max;
  const auto began_us = number_of(stored.last(std::min<std::size_t>(stored.size(), 8)));
  return unused + (now_us >= began_us ? (now_us - began_us) / 2 : now_us % topic_epochs_max);
}

/// Returns the first epoch after this start. It is higher than all that the store has seen, whatever the clock says.
expected<std::uint64_t> begin_life(const node_core& core, std::uint64_t now_us) {
  HANSE_TRY(auto before, ask<std::vector<record>>(core, core.store, load_atom_v, std::string{topic_life_table}));
  for (auto& row : before) internal::upgrade_life_row(row, now_us);
  auto life = before.empty() ? now_us : std::max(now_us, epoch_after(before.front().value, now_us));
  if (const auto own = core.services->incarnation(); own.is_new && life > now_us)
    life = internal::rising_number::after_restore(life, now_us, core.services->random().next_u64());
  HANSE_CHECK(ask<unit>(core, core.store, write_atom_v, std::vector<record>{life_record(life, now_us)}));
  return life;
}

} // namespace

record life_record(std::uint64_t first_epoch, std::uint64_t began_us) {
  auto value = bytes_of(first_epoch);
  append(value, bytes_of(began_us));
  return {std::string{topic_life_table}, to_bytes("life"), std::move(value)};
}

std::vector<protocol_id> topic_node_protocols() {
  return {{std::string{topics_protocol_name}, 1, 0}};
}

expected<std::unique_ptr<node_topics>> node_topics::start(node& n, node_domains& domains, topic_options options) {
  const auto core = n.core();
  topic_memory memory;
  const auto owner = core->parts.lock();
  memory.outlives_node = core->durable->has_disk() && !(owner && owner->is_temporary());
  memory.began_us = core->services->now_us();
  HANSE_TRY(memory.life, begin_life(*core, memory.began_us));
  HANSE_TRY(auto adverts, ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{topic_advert_table}));
  for (auto& r : adverts) memory.adverts.push_back(std::move(r.value));
  HANSE_TRY(memory.rulings, ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{topic_ruling_table}));
  HANSE_TRY(memory.kept, ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{topic_kept_table}));
  for (auto& row : memory.kept) internal::upgrade_kept_row(row);
  HANSE_TRY(memory.keepings,
            ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{topic_keeping_table}));
  HANSE_TRY(memory.replicas,
            ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{topic_replica_table}));
  HANSE_TRY(memory.archives,
            ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{topic_archive_table}));
  for (const auto table : internal::unlogged_tables) {
    HANSE_TRY(const auto rows, ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{table}));
    memory.unlogged.append_range(rows);
  }
  auto& cache_bytes_max = options.machine.cache_bytes_max;
  cache_bytes_max = std::min(cache_bytes_max, 4 * core->services->capacity().kept_event_bytes.size());
  auto machine = std::make_shared<topic_machine>(n.id(), core->services->random(), std::move(options.dissemination),
                                                 options.machine);
  auto actor = internal::spawn_on<topic_actor, topic_actor::stateful_impl<topic_shell>>(
      core->services->threads(), n.system(), core, domains.handle(),
      options.blocks ? options.blocks->handle() : block_actor{}, std::move(machine), std::move(memory));
  HANSE_CHECK(n.register_service(std::string{topics_protocol_name}, caf::actor_cast<service_actor>(actor)));
  domains.subscribe(caf::actor_cast<domain_listener_actor>(actor));
  return std::make_unique<node_topics>(core, std::move(actor));
}

expected<unit> node_topics::add(const signed_topic_advert& advert) {
  return ask<unit>(*core_, actor_, learn_atom_v, std::vector<bytes>{advert.wire});
}

expected<unit> node_topics::remove(const identity& topic, bool force) {
  return ask<unit>(*core_, actor_, remove_atom_v, topic, force);
}

expected<unit> node_topics::erase(const signed_topic_ruling& removal) {
  return ask<unit>(*core_, actor_, remove_atom_v, std::vector<bytes>{removal.wire});
}

expected<unit> node_topics::publish(const identity& topic, shared_bytes body, const identity& source, event_mode mode) {
  return ask<unit>(*core_, actor_, publish_atom_v, topic_publication{topic, source, std::move(body), mode});
}

expected<unit> node_topics::publish_all(const identity& topic, std::vector<shared_bytes> bodies, const identity& source,
                                        std::size_t& published) {
  published = 0;
  if (bodies.empty()) return ok();
  const auto count = std::make_shared<std::size_t>(0);
  auto first = std::move(bodies.front());
  bodies.erase(bodies.begin());
  auto done =
      ask<unit>(*core_, actor_, publish_atom_v,
                topic_publication{topic, source, std::move(first), event_mode::causal, std::move(bodies), count});
  if (done.code() != errc::timed_out) published = *count; // otherwise the topics may still be counting
  return done;
}

expected<topic_subscription> node_topics::open(subscribe_request wish) {
  return ask<std::uint64_t>(*core_, actor_, add_subscriber_atom_v, std::move(wish));
}

expected<topic_fetch> node_topics::fetch(topic_subscription s, std::uint32_t count, std::uint32_t wait_ms) {
  return ask<topic_fetch>(*core_, actor_, fetch_events_atom_v, s, count, std::min<std::uint32_t>(wait_ms, 20'000));
}

void node_topics::unsubscribe(topic_subscription s) {
  compat::anon_send(actor_, remove_subscriber_atom_v, s);
}

expected<unit> node_topics::keep(const identity& topic, bool wanted, bool force) {
  return ask<unit>(*core_, actor_, keep_topic_atom_v, topic, wanted, force);
}

expected<unit> node_topics::keep(const identity& topic, const topic_retention& retention) {
  return ask<unit>(*core_, actor_, keep_topic_atom_v, topic, retention.age_ms, retention.size_bytes);
}

expected<topic_report> node_topics::await(const identity& topic, const std::function<bool(const topic_report&)>& done,
                                          std::uint32_t timeout_ms) {
  expected<topic_report> last = errc::not_found;
  if (core_->changes->wait(*core_->services, timeout_ms, [&] { return (last = report(topic)) && done(*last); }) ||
      !last)
    return last;
  return error{errc::timed_out, "the topic did not reach the expected state in time"};
}

expected<unit> node_topics::await_joined(const identity& topic, std::uint32_t timeout_ms) {
  error missing;
  const auto joined = await(
      topic,
      [&](const topic_report& r) {
        if (r.why.code != errc::none)
          missing = r.why;
        else if (!r.in_domain)
          missing = {errc::timed_out, "this node is no member of the topic's domain"};
        else if (!r.info.here)
          missing = {errc::timed_out, "nobody here subscribes, and the topic is not kept"};
        else
          missing = {errc::timed_out, "no node of the topic has answered"};
        return r.info.joined && r.in_domain;
      },
      timeout_ms);
  if (joined) return ok();
  return joined.code() == errc::timed_out ? missing : joined.error();
}

expected<std::vector<topic_report>> node_topics::reports() {
  return ask<std::vector<topic_report>>(*core_, actor_, list_atom_v);
}

expected<topic_report> node_topics::report(const identity& topic) {
  HANSE_TRY(auto found, ask<std::vector<topic_report>>(*core_, actor_, list_atom_v, topic));
  if (!found.empty()) return std::move(found.front());
  return error{errc::not_found, "no topic of that identity is known here, or it was removed"};
}

} // namespace hanse
