#include "hanse/actors/domains.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/change_signal.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"
#include "hanse/actors/domains/domain_shell.hpp"
#include "hanse/actors/domains/internal/expelled_nodes.hpp"
#include "hanse/actors/domains/internal/kept_keys.hpp"
#include "hanse/actors/domains/internal/value_batch.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/store/spilling_memory.hpp"
#include "hanse/domains/membership/internal/bounded_lattice.hpp"
#include "hanse/protocols/routing/internal/value_write.hpp"

namespace hanse {

using internal::ask;

std::vector<protocol_id> domain_node_protocols() {
  return {join_protocol(), domain_advert_protocol(), advertised_domain_protocol(), protocol_stack{}.membership.id};
}

std::vector<bytes> introducer_adverts(const enrolment& e, const identity& self) {
  auto near = e.advert.value.introducers;
  const auto* instance = find_instance(e.advert.value, e.instance);
  if (instance) near.insert(near.end(), instance->introducers.begin(), instance->introducers.end());
  std::vector<bytes> adverts;
  for (auto& i : near)
    if (i.node != self) adverts.push_back(std::move(i.advert));
  adverts.append_range(e.moved_introducers);
  return adverts;
}

/// Reads a few rows at a time, because the values of a domain may not fit into memory.
static expected<unit> for_each_row(const node_core& core, std::string_view table,
                                   const std::function<void(const record&)>& take) {
  constexpr std::size_t rows_at_once = 256;
  if (!core.durable->has_disk()) return ok();
  HANSE_TRY(const auto disk, core.durable->disk());
  const bytes beyond_all{std::byte{0xff}}; // each key begins with an identity
  for (bytes from; const auto store = disk.lock(); from.emplace_back()) {
    HANSE_TRY(const auto rows, store->scan(table, from, beyond_all, rows_at_once));
    std::ranges::for_each(rows, take);
    if (rows.size() < rows_at_once) return ok();
    from = rows.back().key;
  }
  return error{errc::cancelled, "the node has stopped"};
}

expected<std::unique_ptr<node_domains>> node_domains::start(node& n, domain_options options) {
  const auto core = n.core();
  options.machine.follows_overlays = follows_overlays(core->advert.value);
  options.machine.first_version = core->durable->has_disk() ? core->first_version : 0;
  const auto given = std::exchange(options.protocols.membership, {});
  const auto waiting_bytes_max = core->services->capacity().piece_bytes.size() / 4; // a 16th of a bound on memory
  for (const auto& id : given.known()) {
    HANSE_TRY(const auto found, given.find(id));
    HANSE_CHECK(
        options.protocols.membership.add(id, internal::with_waiting_blocks_within(*found.factory, waiting_bytes_max)));
  }
  options.machine.clock_lead_ms = [services = core->services] { return services->clock_lead_ms(); };
  if (core->memory_bytes != 0 && !core->data_dir.empty() && !core->services->is_simulated())
    options.machine.value_memory = internal::make_spilling_memory(
        core->data_dir, core->memory_bytes / 16, [services = core->services](const error& why) {
          services->log(log_level::warning, "operation_failed",
                        {{"reason", "the values of domains stay in memory: " + to_string(why)}});
        });
  auto machine = std::make_shared<domain_node>(*core->key, core->services->random(), std::move(options.protocols),
                                               options.machine, core->services->capacity().nodes);
  for (const auto table : domain_tables)
    HANSE_CHECK(for_each_row(*core, table, [&](const record& r) {
      if (const auto done = machine->restore(table, r.key, r.value); !done)
        core->services->log(log_level::error, "domain_not_restored", {{"reason", to_string(done.error())}});
    }));
  HANSE_CHECK(internal::restore_keys(*core, *machine));
  auto actor = internal::spawn_on<domain_actor, domain_actor::stateful_impl<domain_shell>>(
      core->services->threads(), n.system(), core, std::move(machine));
  const auto service = caf::actor_cast<service_actor>(actor);
  for (const auto& p : domain_node_protocols()) HANSE_CHECK(n.register_service(p.name, service));
  HANSE_CHECK(n.register_service(overlay_protocol().name, service));
  HANSE_CHECK(n.register_service(internal::value_write_protocol().name, service));
  return std::unique_ptr<node_domains>{new node_domains{core, std::move(actor)}};
}

expected<unit> node_domains::enter(enrolment e) {
  if (!e.key_file.empty() && e.keys.empty()) {
    HANSE_TRY(e.keys, load_psk_file(e.key_file));
  }
  auto adverts = introducer_adverts(e, core_->services->self);
  if (!adverts.empty())
    HANSE_CHECK(ask<std::uint64_t>(*core_, core_->router, learn_atom_v, identity{}, std::move(adverts)));
  return ask<unit>(*core_, actor_, enter_atom_v, std::move(e));
}

expected<unit> node_domains::leave(const identity& domain) {
  return ask<unit>(*core_, actor_, leave_atom_v, domain);
}

expected<unit> node_domains::publish(const signed_domain_advert& advert) {
  return ask<unit>(*core_, actor_, publish_atom_v, std::vector<bytes>{advert.wire});
}

expected<unit> node_domains::expel(const identity& domain, const identity& member, bool erases_content) {
  HANSE_CHECK(ask<unit>(*core_, actor_, expel_atom_v, domain, member, erases_content));
  return internal::set_expelled(*core_, member, true);
}

expected<unit> node_domains::promote(const identity& domain, const identity& member, member_level level) {
  const auto before = core_->services->expelled->covers(member, {}) ? report(domain) : errc::not_found;
  HANSE_CHECK(ask<unit>(*core_, actor_, promote_atom_v, domain, member, std::uint8_t{level}));
  const bool readmits = before && std::ranges::contains(before->expelled, member);
  return readmits ? internal::set_expelled(*core_, member, false) : ok();
}

expected<unit> node_domains::replace(const identity& domain, const identity& member, const identity& successor) {
  HANSE_CHECK(ask<unit>(*core_, actor_, expel_atom_v, domain, member, successor));
  return internal::set_expelled(*core_, member, true);
}

expected<unit> node_domains::put(const identity& domain, std::string key, bytes value) {
  return ask<unit>(*core_, actor_, put_atom_v, domain, std::move(key), std::vector<bytes>{std::move(value)});
}

expected<unit> node_domains::write(const identity& domain, value_change change, std::uint32_t wait_ms) {
  return ask<unit>(*core_, actor_, write_value_atom_v, domain, std::move(change),
                   std::min<std::uint32_t>(wait_ms, 20'000));
}

expected<unit> node_domains::write_all(const identity& domain, std::vector<value_change> changes,
                                       std::uint32_t wait_ms) {
  auto make_writer = [domains = actor_, domain, changes = std::move(changes),
                      wait_ms](caf::event_based_actor* self) mutable -> caf::behavior {
    return {[self, domains, domain, changes = std::move(changes), wait_ms](write_value_atom) mutable {
      auto promise = self->make_response_promise<void>();
      internal::write_values(self, domains, domain, std::move(changes), std::min<std::uint32_t>(wait_ms, 20'000),
                             [promise](const expected<unit>& done) mutable {
                               if (done) return promise.deliver();
                               promise.deliver(to_caf(done.error()));
                             });
      return promise;
    }};
  };
  return ask<unit>(*core_, core_->system.spawn(std::move(make_writer)), write_value_atom_v);
}

expected<std::string> node_domains::get(const identity& domain, std::string key) {
  return ask<std::string>(*core_, actor_, get_value_atom_v, domain, std::move(key));
}

expected<key_page> node_domains::keys(key_query query) {
  return ask<key_page>(*core_, actor_, list_keys_atom_v, std::move(query));
}

expected<change_page> node_domains::changes(change_query query) {
  query.wait_ms = std::min<std::uint32_t>(query.wait_ms, 20'000);
  return ask<change_page>(*core_, actor_, watch_values_atom_v, std::move(query));
}

expected<unit> node_domains::assume_current(const identity& domain) {
  return ask<unit>(*core_, actor_, assume_complete_atom_v, domain);
}

expected<checkpoint_proposal> node_domains::propose_checkpoint(const identity& domain) {
  return ask<checkpoint_proposal>(*core_, actor_, propose_checkpoint_atom_v, domain);
}

expected<unit> node_domains::checkpoint(const identity& domain, const checkpoint_request& request,
                                        const message_signature& signature, std::uint32_t replicas) {
  return ask<unit>(*core_, actor_, make_checkpoint_atom_v, domain,
                   std::vector<bytes>{encode(request), encode(signature)}, replicas);
}

expected<signed_domain_advert> node_domains::advert(const identity& domain) {
  HANSE_TRY(const auto wires, ask<std::vector<bytes>>(*core_, actor_, get_advert_atom_v, domain));
  if (wires.empty()) return errc::not_found;
  return decode_domain_advert(wires.front());
}

expected<enrolment> node_domains::enrolment_of(const identity& domain) {
  return ask<enrolment>(*core_, actor_, get_enrolment_atom_v, domain);
}

expected<signed_domain_advert> node_domains::find(const identity& domain) {
  HANSE_TRY(const auto wires, ask<std::vector<bytes>>(*core_, actor_, find_domain_atom_v, domain));
  if (wires.empty()) return errc::not_found;
  return decode_domain_advert(wires.front());
}

expected<std::vector<domain_report>> node_domains::reports() {
  return ask<std::vector<domain_report>>(*core_, actor_, list_atom_v);
}

expected<std::vector<domain_report>> node_domains::summaries() {
  return ask<std::vector<domain_report>>(*core_, actor_, list_summaries_atom_v);
}

expected<domain_report> node_domains::report(const identity& domain) {
  HANSE_TRY(auto all, reports());
  for (auto& r : all)
    if (r.domain == domain) return std::move(r);
  return error{errc::not_found, "that domain is not known here; `hanse domain find` asks other nodes"};
}

expected<std::vector<domain_member>> node_domains::members(const identity& domain) {
  return ask<std::vector<domain_member>>(*core_, actor_, list_members_atom_v, domain);
}

expected<identity> node_domains::present_of(const identity& domain) {
  return ask<identity>(*core_, actor_, resolve_atom_v, domain);
}

expected<lace_drawing> node_domains::drawing(const identity& domain, std::size_t blocks_max) {
  return ask<lace_drawing>(*core_, actor_, draw_lace_atom_v, domain, static_cast<std::uint64_t>(blocks_max));
}

expected<domain_report> node_domains::await(const identity& domain,
                                            const std::function<bool(const domain_report&)>& done,
                                            std::uint32_t timeout_ms) {
  expected<domain_report> last = errc::not_found;
  if (core_->changes->wait(*core_->services, timeout_ms, [&] { return !(last = report(domain)) || done(*last); }))
    return last;
  return error{errc::timed_out, "this node is " + std::string{to_string(last->role)} + ", and sees " +
                                    std::to_string(last->members) + " members" +
                                    (last->lacks.empty() ? "" : "; it lacks " + last->lacks)};
}

expected<unit> node_domains::await_members(const identity& domain, std::size_t members, std::uint32_t timeout_ms) {
  error refused;
  HANSE_CHECK(await(
      domain,
      [&](const domain_report& r) {
        if (r.role != domain_role::member && r.role != domain_role::joining) refused = r.why;
        return refused.code != errc::none || (r.role == domain_role::member && r.members >= members && r.lacks.empty());
      },
      timeout_ms));
  return refused.code == errc::none ? ok() : expected<unit>{refused};
}

void node_domains::subscribe(const domain_listener_actor& listener) {
  compat::anon_send(actor_, watch_domains_atom_v, caf::actor_cast<caf::strong_actor_ptr>(listener));
}

} // namespace hanse
