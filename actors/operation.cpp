// See operation.hpp.
#include "hanse/actors/operation.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/sockets/internal/socket_gauge.hpp"
#include "hanse/actors/store/internal/disk_reserve.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/protocols/routing/peer_book.hpp"

#include <ranges>

namespace hanse::operate {
namespace {

template <class Result, class... Ts>
expected<Result> ask_router(const node& n, Ts&&... xs) {
  return internal::ask<Result>(*n.core(), n.core()->router, std::forward<Ts>(xs)...);
}

} // namespace

void wait_as_fiber(std::function<void()> (*waker)(), void (*pause)()) {
  static thread_local internal::fiber_waits waits;
  waits = {waker, pause};
  internal::fibers_of_thread = &waits;
}

// --- the disk ---

expected<unit> await_store(const node& n) {
  return internal::ask<unit>(*n.core(), n.core()->store, write_atom_v, std::vector<record>{});
}

expected<unit> commit(const node& n) {
  return n.core()->durable->write_and_wait(*n.core(), {});
}

bool has_mirror(const node& n) {
  return n.core()->has_mirror;
}

void make_room_for_deleting(const node& n) {
  internal::disk_reserve{n.core()->data_dir}.make_room(internal::room_for_deleting_bytes);
}

expected<unit> read_database(const node& n, const std::function<expected<unit>(const std::vector<record>&)>& take) {
  HANSE_CHECK(commit(n));
  HANSE_TRY(const auto disk, n.core()->durable->disk());
  return disk.lock()->read_all(take);
}

// --- stopping ---

expected<unit> retire(const node& n) {
  return ask_router<unit>(n, retire_atom_v);
}

expected<std::size_t> count_open_requests(node& n) {
  std::size_t count = 0;
  HANSE_TRY(const auto engines, n.local_engines());
  for (const auto& e : engines) count += open_requests(e.gateway.as<caf::strong_actor_ptr>());
  return count;
}

expected<std::set<identity>> pause_after_queued(node& n) {
  HANSE_TRY(const auto hosted, n.local_engines());
  std::set<identity> paused;
  for (const auto& e : hosted) {
    const auto engine = n.core()->durable->find(e.id);
    if (!engine) continue;
    paused.insert(e.id);
    engine->machine()->after_queued([weak = std::weak_ptr{engine}] {
      if (const auto alive = weak.lock()) alive->machine()->pause();
    });
  }
  return paused;
}

bool has_turns_left(const node& n, const identity& engine) {
  const auto running = n.core()->durable->find(engine);
  if (!running) return false;
  const auto state = running->state();
  return !state.is_closed && (state.may_begin || !state.is_idle);
}

bool stop_turns(const node& n, const identity& engine) {
  const auto running = n.core()->durable->find(engine);
  if (running) (void)internal::drain(*n.core(), *running); // a disk that fails confirms nothing more
  return running != nullptr;
}

// --- engines ---

expected<engine_entry> hosted_engine(const node& n, const identity& engine) {
  return ask_router<engine_entry>(n, get_engine_atom_v, engine);
}

expected<std::shared_ptr<const engine_access>> access_of(const node& n, access_rules rules, const identity& engine,
                                                         const std::vector<identity>& serves) {
  return internal::access_of(*n.core(), std::move(rules), engine, serves);
}

std::vector<internal::declared_engine> declared_engines(const node& n) {
  return n.core()->catalog->declared();
}

std::shared_ptr<internal::quorum_run> start_quorum(const node& n, const caf::strong_actor_ptr& actor,
                                                   internal::quorum_request request, internal::quorum_run::reader read,
                                                   internal::quorum_run::ending end) {
  return internal::quorum_run::start(*n.core(), actor, std::move(request), std::move(read), std::move(end));
}

void certify(const node& n, const caf::strong_actor_ptr& actor, internal::quorum_request request,
             std::function<void(expected<evidence>)> end) {
  internal::certify_in(*n.core(), actor, std::move(request), std::move(end));
}

bool has_default_rule(const node& n) {
  return n.core()->has_default_rule;
}

std::vector<identity> grantees_of(const node& n, const identity& engine) {
  const auto grants = n.core()->peers->grants_of(engine);
  return {std::from_range, std::views::keys(grants)};
}

std::uint64_t count_unsent(const node& n, const identity& engine) {
  const auto running = n.core()->durable->find(engine);
  if (!running) return 0;
  const auto machine = running->machine();
  std::uint64_t count = 0;
  for (const auto& receiver : machine->outbox().destinations()) count += machine->outbox().count_to(receiver);
  return count;
}

expected<std::uint64_t> count_workflows(const node& n, const identity& engine) {
  HANSE_TRY(const auto weak, n.core()->durable->disk());
  const auto disk = weak.lock();
  if (!disk) return error{errc::cancelled, "the node has stopped"};
  const auto first = internal::record_key_of(engine, internal::workflow_key(0));
  const auto end = internal::record_key_of(engine, internal::workflow_key(UINT64_MAX));
  HANSE_TRY(const auto keys, disk->scan_keys(internal::state_table, first, end, workflows_counted_max));
  return keys.size();
}

// --- other nodes ---

std::optional<std::string> host_with_small_packets(const node& n, const identity& peer) {
  const auto gauge = std::dynamic_pointer_cast<const internal::socket_gauge>(n.services().gauge_of(peer));
  return gauge && gauge->sends_small_packets ? std::optional{gauge->ends().remote.host} : std::nullopt;
}

identity host_of(node& n, const identity& party) {
  const auto why = n.why(party);
  const bool is_engine = why && why->kind == destination_kind::engine && !why->candidates.empty();
  return is_engine && why->candidates.front().node ? why->candidates.front().node : party;
}

bool has_forgotten(const node& n, const identity& peer) {
  return n.core()->peers->is_forgotten(peer);
}

expected<route> route_to(const node& n, const identity& destination) {
  route_request request;
  request.destination = destination;
  return ask_router<route>(n, resolve_atom_v, request);
}

expected<std::vector<internal::missing_cause>> missing_causes(const node& n) {
  return ask_router<std::vector<internal::missing_cause>>(n, list_missing_causes_atom_v);
}

expected<unit> serve_in_background(node& n, const std::string& protocol,
                                   std::function<expected<unit>(const identity& caller)> admit,
                                   std::function<bytes(const envelope&)> answer) {
  const auto take = [core = n.core(), admit = std::move(admit), answer = std::move(answer)](const envelope& m) {
    const auto send = [core](post p) { compat::anon_send(core->router, std::vector{std::move(p)}); };
    const auto self = core->services->self;
    if (const auto admitted = admit(m.source); !admitted)
      return send(refusal_of(self, m, {admitted.code(), admitted.error().detail}));
    internal::run_in_background(core->system, [=] { send(reply_to(self, m, shared_bytes{answer(m)})); });
  };
  const auto service = [take](service_actor::pointer self) -> service_actor::behavior_type {
    return {
        [take](std::vector<inbound>& messages) {
          for (const auto& in : messages)
            if (in.message.kind == message_kind::ask) take(in.message);
        },
        [](link_up_atom, const identity&) {},
        [](link_down_atom, const identity&) {},
        [self](stop_atom) { self->quit(); },
    };
  };
  return n.register_service(protocol, n.system().spawn(service));
}

expected<identity> dial_engine(const node& n, std::string_view address) {
  return internal::dial_engine(*n.core(), address);
}

/// A path could lead to any server on this machine, so only a node that listens at one dials one for a program.
expected<unit> dial_for_program(const node& n, const engine_address& where) {
  if (where.node == n.id()) return ok();
  const auto is_path = [](const std::string& text) {
    const auto address = parse_transport_address(text);
    return address && classify(*address) == address_range::local_machine;
  };
  if (is_path(where.at) && std::ranges::none_of(n.advert().addresses, is_path, &weighted_address::address))
    return error{errc::permission_denied, "a program cannot have a path dialled; add that node by its ticket"};
  auto kept = ask_router<unit>(n, keep_program_link_atom_v, where.node, where.at);
  if (kept || kept.error() != errc::permission_denied) return kept;
  return error{errc::permission_denied, "this node does not dial " + where.at + " for a program (" +
                                            kept.error().detail +
                                            "); add that node by its ticket, or see \"allow_private\""};
}

// --- domains and topics ---

std::uint8_t level_of(const node& n, const identity& domain, const identity& member) {
  return n.core()->level_of(domain, member);
}

identity node_of(const node& n, const identity& sender) {
  return n.core()->node_of(sender);
}

std::uint64_t member_changes(const node& n) {
  return n.core()->member_changes();
}

std::vector<node_core::place_in_domain> places_of(const node& n, const identity& member) {
  return n.core()->places_of(member);
}

expected<unit> renew_topic(const node_parts& n, const bytes& advert) {
  return internal::ask<unit>(*n.node->core(), n.topics->handle(), claim_atom_v, std::vector<bytes>{advert});
}

expected<std::vector<topic_advert>> stored_topic_adverts(const node& n) {
  const auto& core = *n.core();
  HANSE_TRY(const auto stored,
            internal::ask<std::vector<record>>(core, core.store, load_atom_v, std::string{topic_advert_table}));
  std::vector<topic_advert> adverts;
  for (const auto& r : stored)
    if (auto advert = decode_topic_advert(r.value)) adverts.push_back(std::move(advert->value));
  return adverts;
}

} // namespace hanse::operate
